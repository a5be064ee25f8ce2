//! Regions that do not answer, have no leader, are cut off, or take no writes.

use crate::http::{
    ClockState, LinkState, NodeRole, NodeStatus, Reason, RegionOverview, Status, fault,
};

use super::world::World;
use super::{Found, Kind, PATIENCE_SECONDS, Subject, members, named};

pub(super) fn look(world: &World<'_>) -> Vec<Found> {
    let mut found = Vec::new();
    for region in world.regions() {
        found.extend(unreachable(world, region));
        found.extend(lost(world, region).or_else(|| leaderless(region)));
        if let Some(status) = &region.status {
            found.extend(stopped(world, status));
        }
    }
    found.extend(strange_ca(world));
    found.extend(cut_off(world));
    found
}

fn of(region: &str) -> Subject {
    Subject::Regions(vec![region.to_owned()])
}

/// Somebody else than the region may speak at its address.
fn unreachable(world: &World<'_>, region: &RegionOverview) -> Option<Found> {
    let name = &region.region;
    let is_elsewhere = |fault: Option<&str>| {
        matches!(
            fault,
            Some(fault::WRONG_ENDPOINT | "other-region" | "other-store")
        )
    };
    let told = if is_elsewhere(region.fault.as_deref()) {
        region.error.clone()
    } else {
        let mut links = world.links().filter(|link| link.from == *name);
        let Some(link) = links.find(|link| is_elsewhere(link.fault.as_deref())) else {
            return silent(world, region);
        };
        link.detail.clone()
    };
    let summary = format!("a different region responds at the address of {name}");
    let found = Found::new(Kind::WrongEndpoint, of(name), summary).seen(told);
    Some(found.remedy(format!(
        "correct the endpoint of {name} in its peers' configuration, or with `atoll topology apply --file MANIFEST`"
    )))
}

/// Of all connections that fail for their CA, most have the node at one end that shows the wrong certificate.
fn strange_ca(world: &World<'_>) -> Option<Found> {
    let is_strange = |fault: &Option<String>| fault.as_deref() == Some(fault::UNKNOWN_CA);
    let links = || world.links().filter(|link| is_strange(&link.fault));
    let times = |region: &RegionOverview| {
        let name = &region.region;
        let ends = links().filter(|link| link.from == *name || link.to == *name);
        ends.count() + usize::from(is_strange(&region.fault))
    };
    let suspects = world.regions().map(|region| (times(region), region));
    // Of equal ones the first.
    let (times, region) = suspects.reduce(|a, b| if b.0 > a.0 { b } else { a })?;
    if times == 0 {
        return None;
    }
    let name = &region.region;
    let subject = match &region.status {
        Some(status) => Subject::Node {
            node: status.node.clone(),
            region: name.clone(),
        },
        None => of(name),
    };
    let told = region.error.clone();
    let told = told.or_else(|| links().find_map(|link| link.detail.clone()));
    let summary =
        format!("{subject} presents a certificate signed by a CA that its peers do not trust");
    let found = Found::new(Kind::UnknownCa, subject, summary).seen(told);
    Some(found.remedy(format!(
        "give the nodes of {name} certificates signed by the store's CA; during a CA rotation, `ca` must contain both CAs"
    )))
}

fn silent(world: &World<'_>, region: &RegionOverview) -> Option<Found> {
    let name = &region.region;
    let seconds = world.silent_seconds(name)?;
    let summary = format!("{name} is unreachable, both from here and from the other regions");
    let found = Found::new(Kind::RegionSilent, of(name), summary).lasting(Some(seconds));
    let found = found
        .seen(region.error.clone())
        .remedy(format!("restart the region's nodes: {}", region.server))
.remedy("if they die after each start, keep their data and see `atoll doctor explain CrashLoop`");
    if world
        .links()
        .any(|link| link.from == *name && members::is_from_removed(link))
    {
        return Some(found);
    }
    let silent = world.regions().filter(|region| region.status.is_none());
    if silent.count() > world.statuses().count() {
        return Some(found.remedy(
            "most regions are unreachable, so the responding regions may be the isolated side of a network partition: check the other \
             regions from their own networks before you remove any",
        ));
    }
    // A crash loop looks the same from outside, so no remedy is a command that discards writes.
    Some(found.remedy(
        "if the region's disks are permanently lost, see `atoll doctor explain RegionSilent`",
    ))
}

/// Whether a region has no majority of nodes any more that have its data: then it never has a leader again.
#[must_use]
pub fn has_lost_its_majority(emptied: &[String], nodes: &[NodeStatus]) -> bool {
    let voters = nodes.iter().filter(|node| node.role != NodeRole::Learner);
    let (voters, emptied) = (voters.count(), emptied.len());
    emptied > 0 && voters.saturating_sub(emptied) <= voters / 2
}

/// Of most of its nodes the data is gone.
fn lost(world: &World<'_>, region: &RegionOverview) -> Option<Found> {
    let status = region.status.as_ref()?;
    if !has_lost_its_majority(&status.emptied, &region.nodes) {
        return None;
    }
    let name = &status.region;
    let emptied = named(&status.emptied);
    let summary = format!("{name} has lost its Raft quorum: the data of {emptied} is gone");
    let found =
        Found::new(Kind::MajorityLost, of(name), summary).lasting(status.leaderless_seconds);
    let found = found
        .seen([format!(
            "{} still has its data, but cannot form a quorum",
            status.node
        )])
        .remedy("if the old disks still exist, restart the nodes with those disks");
    let other = world.statuses().find(|other| other.region != *name);
    let Some(other) = other else {
        return Some(found.remedy(format!(
            "if the disks are lost, restore a backup, or save the data on {} and import it into a new store: see `atoll doctor explain MajorityLost`",
            status.node
        )));
    };
    Some(found.remedy(format!(
        "if the disks are lost, `atoll region remove {name} --force --region {}` reports how many entries exist only on {} and \
         discards them, but cannot count entries that were only on the lost disks; the region then rejoins with the other regions' data",
        other.region, status.node
    )))
}

/// A node answers, and knows of no leader.
fn leaderless(region: &RegionOverview) -> Option<Found> {
    let status = region.status.as_ref()?;
    let seconds = status.leaderless_seconds?;
    if seconds < PATIENCE_SECONDS {
        return None;
    }
    let name = &status.region;
    let answer: Vec<&str> = region
        .status
        .iter()
        .chain(&region.others)
        .map(|status| status.node.as_str())
        .collect();
    let summary = format!("{name} has no leader and rejects writes");
    let found = Found::new(Kind::LeaderMissing, of(name), summary).lasting(Some(seconds));
    let found = found.seen([format!("only {} is reachable", named(&answer))]);
    Some(found.remedy("restart the region's other nodes with their disks: a Raft quorum needs more than half of the nodes"))
}

/// Why the region takes no writes, when nobody has declared that.
fn stopped(world: &World<'_>, status: &Status) -> Option<Found> {
    let name = &status.region;
    let stopped = status.writes_stopped.as_ref();
    let reason = stopped.and_then(|stopped| stopped.reason.parse::<Reason>().ok());
    let told = stopped.map(|stopped| stopped.detail.clone());
    let seconds = stopped.and_then(|stopped| stopped.seconds);
    let found = |kind, summary: String| {
        Found::new(kind, of(name), summary)
            .lasting(seconds)
            .seen(told.clone())
    };
    if status.clock.state == ClockState::Skewed {
        let offsets = status.clock.offset_seconds.values().copied();
        let most = offsets.fold(0.0_f64, |a, b| if b.abs() > a.abs() { b } else { a });
        let way = if most > 0.0 { "ahead" } else { "behind" };
        let summary = format!(
            "the clock of {name} is {:.1} s {way}: the region rejects writes",
            most.abs()
        );
        let found = found(Kind::ClockSkew, summary);
        return Some(found.remedy("synchronize the clocks of the region's machines with NTP; check with `chronyc tracking`"));
    }
    match reason? {
        Reason::RolledBack => {
            let summary =
                format!("{name} rejects writes: it was started from a stale data directory");
            let other = world.statuses().find(|other| other.region != *name);
            let other = other.map_or("OTHER", |other| other.region.as_str());
            let found = found(Kind::RolledBack, summary);
            if status.level.as_ref().is_some_and(|level| level.now >= 3) {
                return Some(found.remedy(format!(
                    "the region rejoins automatically once it reaches {other}: check its peer addresses"
                )));
            }
            let found = found.remedy(
                "if the newer disk still exists, stop the region and restart it with that disk",
            );
            Some(found.remedy(format!(
                "otherwise stop the region, run `atoll region remove {name} --force --region {other}`, and start the region with an empty data \
                 directory and `join: true`"
            )))
        }
        Reason::StorageFailed | Reason::DiskFull => {
            let summary = format!("{name} rejects writes");
            let found = found(Kind::WritesStopped, summary);
            Some(found.remedy(
                "check the logs of the region's nodes; in the meantime, write to another region",
            ))
        }
        _ => None,
    }
}

/// Regions that answer here, and do not hear of others, or are not heard.
fn cut_off(world: &World<'_>) -> Option<Found> {
    let all: Vec<&str> = world
        .statuses()
        .map(|status| status.region.as_str())
        .collect();
    let hears = |status: &Status, other: &str| {
        let sides = status.topology.as_ref().map(|topology| &topology.sides[..]);
        let own = sides.and_then(|sides| sides.first());
        own.is_none_or(|own| own.iter().any(|region| region == other))
            && !is_paused_off(world, &status.region)
            && !is_paused_off(world, other)
    };
    let status = |region: &str| world.statuses().find(|status| status.region == region);
    let together = |a: &str, b: &str| {
        let both = status(a).zip(status(b));
        both.is_some_and(|(first, second)| hears(first, b) && hears(second, a))
    };
    let mut groups: Vec<Vec<&str>> = Vec::new();
    for region in all {
        let fits = |group: &&mut Vec<&str>| group.iter().any(|other| together(other, region));
        match groups.iter_mut().find(fits) {
            Some(group) => group.push(region),
            None => groups.push(vec![region]),
        }
    }
    // The largest is where most clients are; of equal ones the first.
    let most = groups.iter().map(Vec::len).max()?;
    let main = groups.iter().position(|group| group.len() == most)?;
    groups.remove(main);
    let away: Vec<String> = groups.concat().iter().map(ToString::to_string).collect();
    if away.is_empty() {
        return None;
    }
    let between = |from: &str, to: &str| {
        away.iter().any(|region| region == from) != away.iter().any(|region| region == to)
    };
    let links = world.links().filter(|link| between(&link.from, &link.to));
    let links: Vec<_> = links.collect();
    let seconds = links.iter().filter_map(|link| link.silent_seconds);
    let who = named(&away);
    let is = if away.len() == 1 { "is" } else { "are" };
    let summary =
        format!("network partition: {who} {is} running but cannot reach the other regions");
    let found = Found::new(Kind::RegionsCutOff, Subject::Regions(away.clone()), summary)
        .lasting(seconds.reduce(f64::min));
    let paused = links.iter().filter(|link| link.state == LinkState::Paused);
    let paused: Vec<&str> = paused.map(|link| link.name.as_str()).collect();
    if paused.is_empty() {
        let found = found.seen(links.iter().find_map(|link| link.detail.clone()));
        return Some(found.remedy(
            "repair the network between the regions; Atoll needs no changes, so do not remove a region",
        ));
    }
    let found = found.seen([format!("paused by an administrator: {}", paused.join(", "))]);
    let found = found.remedy(format!(
        "if the store runs under `atoll dev`: `atoll dev heal {}`",
        away[0]
    ));
    Some(found.remedy(format!(
        "otherwise resume each of these links: `atoll links resume {}`",
        paused[0]
    )))
}

/// Whether a person has paused every link from and to a region.
fn is_paused_off(world: &World<'_>, region: &str) -> bool {
    let mut links = world
        .links()
        .filter(|link| link.from == region || link.to == region)
        .peekable();
    links.peek().is_some() && links.all(|link| link.state == LinkState::Paused)
}
