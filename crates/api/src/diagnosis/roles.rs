//! Reports the work that stops with one region.
//!
//! Lost backups and unwritable home keys are separate findings. Work that is only delayed becomes evidence in the region's own
//! finding. Hubs, consensus leaders and anti-entropy partners are replaced automatically, and are not reported.

use std::collections::{BTreeMap, BTreeSet};

use crate::http::{BackupStatus, MemberState, RulesStatus, Status};
use crate::manifest::WhenAway;

use super::world::{World, life_of};
use super::{Found, Kind, PATIENCE_SECONDS, Subject, named};

/// The findings that keep a region from doing its work, with the most conclusive first.
const OUTAGES: &[(Kind, &str)] = &[
    (Kind::RegionLetGo, "was evicted"),
    (Kind::MajorityLost, "has lost its Raft quorum"),
    (Kind::LeaderMissing, "has no leader"),
    (Kind::RegionSilent, "is unreachable"),
    (Kind::RolledBack, "has a stale data directory"),
];

#[derive(Clone, Copy)]
struct Outage {
    /// Completes a sentence that starts with the region's name.
    cause: &'static str,
    seconds: Option<f64>,
}

/// By region.
type Outages = BTreeMap<String, Outage>;

pub(super) fn add_consequences(world: &World<'_>, found: &mut Vec<Found>) {
    let mut outages = Outages::new();
    for &(kind, cause) in OUTAGES {
        for finding in found.iter_mut().filter(|finding| finding.kind == kind) {
            outages
                .entry(finding.subject.to_string())
                .or_insert_with_key(|region| {
                    finding.evidence.extend(delayed_work(world, region, kind));
                    Outage {
                        cause,
                        seconds: finding.seconds,
                    }
                });
        }
    }
    // A region reports through its leader if it has one, so a follower's stalled disk is no outage.
    for status in world.statuses() {
        if let Some(stopped) = &status.writes_stopped
            && stopped.reason == Kind::DiskStalled.as_str()
        {
            outages.entry(status.region.clone()).or_insert(Outage {
                cause: "has a stalled disk",
                seconds: stopped.seconds,
            });
        }
    }
    found.extend(failed_homes(world, &outages));
    if let Some(stopped) = stopped_backups(world, &outages) {
        // Every surviving region would report the same stale archive.
        found.retain(|finding| finding.kind != Kind::BackupBehind);
        found.push(stopped);
    }
}

fn rules<'a>(world: &World<'a>) -> impl Iterator<Item = &'a RulesStatus> {
    let collections = world.statuses().flat_map(|status| &status.collections);
    collections.filter_map(|collection| collection.rules.as_ref())
}

fn delayed_work(world: &World<'_>, region: &str, kind: Kind) -> Vec<String> {
    if world.statuses().all(|status| status.region == region) {
        return Vec::new();
    }
    let mut delayed = vec![if kind == Kind::RegionLetGo {
        format!(
            "deleted and expired data that {region} may need is kept until the region rejoins or leaves the manifest"
        )
    } else {
        format!(
            "log truncation and garbage collection of deleted and expired keys wait for {region}"
        )
    }];
    let counters: BTreeSet<&str> = rules(world)
        .filter(|rules| rules.definition.min.is_some() && !rules.is_by_majority())
        .map(|rules| rules.definition.name.as_str())
        .collect();
    if !counters.is_empty() {
        delayed.push(format!(
            "any escrow share that {region} holds in {} cannot be spent, so decrements can fail with BoundReached",
            named(&Vec::from_iter(counters))
        ));
    }
    let levels = world.statuses().filter_map(|status| status.level.as_ref());
    let blocked = levels
        .filter(|level| level.waiting_for.iter().any(|name| life_of(name) == region))
        .find_map(|level| level.next);
    delayed.extend(blocked.map(|next| format!("feature level {next} waits for {region}")));
    delayed
}

fn failed_homes(world: &World<'_>, outages: &Outages) -> Vec<Found> {
    let mut found = BTreeMap::new();
    for rules in rules(world).filter(|rules| !rules.is_by_majority()) {
        let writes = rules.definition.writes.as_ref();
        if writes.and_then(|writes| writes.when_away) == Some(WhenAway::WriteHere) {
            continue;
        }
        let name = rules.definition.name.as_str();
        for (home, outage) in rules
            .homes
            .iter()
            .filter_map(|home| outages.get_key_value(home))
        {
            let summary = format!(
                "collection {name} rejects writes to keys whose home region is {home}, which {}",
                outage.cause
            );
            let finding = Found::new(Kind::HomeAway, Subject::Collection(name.to_owned()), summary)
                .lasting(outage.seconds)
                .remedy(format!(
                    "recover {home}; its keys move to any remaining home regions only after the region is evicted or force-removed"
                ));
            found.insert((name, home), finding);
        }
    }
    found.into_values().collect()
}

/// Uses only the reports of working regions, so that the finding does not depend on the failed one.
fn stopped_backups(world: &World<'_>, outages: &Outages) -> Option<Found> {
    let is_working = |status: &&Status| {
        !outages.contains_key(&status.region) && status.state != Some(MemberState::Joining)
    };
    let reports: Vec<(&Status, &BackupStatus)> = world
        .statuses()
        .filter(is_working)
        .filter_map(|status| Some((status, status.backup.as_ref()?)))
        .collect();
    let has_writer = reports.iter().any(|(status, backup)| {
        backup.from.is_some() || backup.settings.region.as_str() == status.region
    });
    let (survivor, backup) = reports.first().filter(|_| !has_writer)?;
    let writer = backup.settings.region.as_str();
    let outage = outages.get(writer).copied();
    // Contact with a running writer says nothing about the archive.
    let is_age_known = outage.is_some() || !world.answers(writer);
    let Outage { cause, seconds } =
        outage.or_else(|| misconfigured_writer(world, survivor, backup))?;
    // Each leader counts from its last contact with the writer, or from its own election if that came later.
    let ages = reports.iter().filter_map(|(_, backup)| backup.age_seconds);
    let age = match ages
        .chain(seconds)
        .reduce(f64::max)
        .filter(|_| is_age_known)
    {
        Some(age) => format!(
            "the last restorable point is about {} old, or older",
            duration(age)
        ),
        None => "the age of the last restorable point is unknown".to_owned(),
    };
    let summary =
        format!("backups have stopped, because the archiving region {writer} {cause}; {age}");
    let servers: Vec<&str> = world
        .regions()
        .filter(|region| {
            region
                .status
                .as_ref()
                .is_some_and(|status| is_working(&status))
        })
        .map(|region| region.server.as_str())
        .collect();
    Some(
        Found::new(Kind::BackupBehind, Subject::Regions(vec![writer.to_owned()]), summary)
            .seen([format!(
                "no responding region writes {}; `atoll backup list` reads the exact restorable range from the archive",
                backup.settings.to
            )])
            .lasting(seconds)
            .remedy(format!(
                "move the backups to a working region: `atoll settings backup.region={} --server {}`",
                survivor.region,
                servers.join(",")
            ))
            .remedy("on Kubernetes, change spec.backup.region instead; without that field, another region takes over automatically"),
    )
}

/// Why a region without an outage will not write the archive that `reporter` expects from it.
fn misconfigured_writer(
    world: &World<'_>,
    reporter: &Status,
    backup: &BackupStatus,
) -> Option<Outage> {
    // A region that has just started may not have received the members and the settings yet.
    let has_started = |status: &Status| {
        status
            .uptime_seconds
            .is_none_or(|seconds| seconds >= PATIENCE_SECONDS)
            && status.state != Some(MemberState::Joining)
    };
    let name = backup.settings.region.as_str();
    let cause = match world.regions().find(|region| region.region == name) {
        None => "is not a member of the store",
        Some(writer) if has_started(writer.status.as_ref()?) && backup.problem.is_none() => {
            "has different backup settings"
        }
        Some(_) => return None,
    };
    has_started(reporter).then_some(Outage {
        cause,
        seconds: None,
    })
}

fn duration(seconds: f64) -> String {
    if seconds < 120.0 {
        format!("{seconds:.0} seconds")
    } else if seconds < 7200.0 {
        format!("{:.0} minutes", seconds / 60.0)
    } else {
        format!("{:.1} hours", seconds / 3600.0)
    }
}
