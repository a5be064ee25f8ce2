//! `atoll status`: what is wrong, then regions, links, lag and conflicts on one screen.

use std::collections::BTreeSet;
use std::time::Duration;

use atoll_api::http::{
    ClockState, CollectionStatus, ConnectivityState, LevelStatus, LinkRole, LinkState, LinkStatus,
    NodeRole, NodeStatus, Overview, RegionOverview, Status, Vector,
};
use atoll_api::manifest::{DataType, Policy, Role};
use clap::Args;

use crate::dev::signals::{Signal, Signals};
use crate::failure::Failure;
use crate::findings;
use crate::output::{self, Format};
use crate::overview;
use crate::target::{Place, TargetArguments};
use crate::wording;

const REDRAW_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(crate) struct StatusCommand {
    /// Refresh the display every second
    #[arg(short, long)]
    watch: bool,
}

impl StatusCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let places = target.places()?;
        if !self.watch {
            let overview = look(&places, target).await?;
            let access = match target.format() {
                Format::Table => access(&places, &overview).await,
                Format::Json | Format::Yaml => "",
            };
            output::show(target.format(), &overview, |overview| {
                table(overview) + access
            })?;
            return overview::check(&overview);
        }
        if target.format() != Format::Table || !output::is_watched() {
            return Err(
                Failure::usage("--watch requires a terminal and table output")
                    .help("omit --watch to print the status once, for example with -o json"),
            );
        }
        let mut signals = Signals::new()?;
        loop {
            output::redraw(&table(&look(&places, target).await?));
            tokio::select! {
                () = tokio::time::sleep(REDRAW_INTERVAL) => {}
                signal = signals.next() => if signal == Signal::End { return Ok(()) },
            }
        }
    }
}

/// A last line, by the first region that has answered.
async fn access(places: &[Place], overview: &Overview) -> &'static str {
    let has_answered = |place: &&Place| {
        statuses(overview).any(|status| {
            place
                .region
                .as_ref()
                .is_none_or(|region| *region == status.region)
        })
    };
    let Some(place) = places.iter().find(has_answered) else {
        return "";
    };
    match tokio::time::timeout(REDRAW_INTERVAL, place.client.access_status()).await {
        Ok(Ok(Some(access))) if access.closed => "\n\nAccess: closed (authentication required)",
        Ok(Ok(Some(_))) => "\n\nAccess: open (authentication disabled)",
        _ => "",
    }
}

/// All regions, or the one that was asked for; what is wrong is said of the whole store.
async fn look(places: &[Place], target: &TargetArguments) -> Result<Overview, Failure> {
    let mut overview = overview::ask(places, target.pending()).await;
    let Some(wanted) = target.region() else {
        return Ok(overview);
    };
    let known: Vec<String> = overview.regions.iter().map(|r| r.region.clone()).collect();
    overview.regions.retain(|region| region.region == wanted);
    if overview.regions.is_empty() {
        return Err(
            Failure::usage(format!("no server found for region {wanted}"))
                .help(format!("available regions: {}", known.join(", "))),
        );
    }
    Ok(overview)
}

fn table(overview: &Overview) -> String {
    let mut parts = vec![findings::text(&overview.findings), heading(overview)];
    parts.extend(level(statuses(overview).filter_map(|s| s.level.as_ref())));
    parts.extend(topology(overview));
    parts.extend([
        regions_table(overview),
        nodes_table(overview),
        links_table(overview.regions.iter().flat_map(|region| &region.links)),
    ]);
    parts.extend(errors(overview));
    parts.push(collections_table(overview));
    parts.extend(statuses(overview).next().and_then(rules));
    parts.extend(archives(overview));
    parts.retain(|part| !part.is_empty());
    parts.join("\n\n")
}

fn statuses(overview: &Overview) -> impl Iterator<Item = &Status> {
    let regions = overview.regions.iter();
    regions.filter_map(|region| region.status.as_ref())
}

fn heading(overview: &Overview) -> String {
    let Some(first) = statuses(overview).next() else {
        return "No region is reachable.".to_owned();
    };
    let (answering, all) = (statuses(overview).count(), overview.regions.len());
    let known = known(overview);
    let lacking = statuses(overview).map(|status| lacks(&known, status));
    let state = match lacking.max() {
        // `--region` hides the other regions.
        Some(0) if all == 1 && !first.peers.is_empty() => {
            "not compared with other regions".to_owned()
        }
        Some(0) if answering == all => "all regions are in sync".to_owned(),
        Some(0) | None => "the reachable regions are in sync".to_owned(),
        Some(most) => format!(
            "up to {} not yet replicated",
            wording::counted(most, "entry", "entries")
        ),
    };
    format!(
        "Store {} · {answering} of {all} regions answer · {state}",
        first.store
    )
}

/// The level that holds, and what the next one waits for; nothing when no region knows of levels.
fn level<'a>(levels: impl Iterator<Item = &'a LevelStatus>) -> Option<String> {
    let levels: Vec<_> = levels.collect();
    let LevelStatus { now, next, .. } =
        levels.iter().max_by_key(|level| (level.now, level.next))?;
    let Some(next) = next else {
        return Some(format!("Feature level {now}"));
    };
    let names = levels.iter().flat_map(|level| &level.waiting_for);
    let names: BTreeSet<&str> = names.map(String::as_str).collect();
    let left = levels.iter().filter_map(|level| level.seconds_left);
    let when = if !names.is_empty() {
        let names = Vec::from_iter(names).join(", ");
        format!("is waiting for {names} (older version or unreachable)")
    } else if let Some(left) = left.reduce(f64::min) {
        let left = wording::seconds(left);
        format!("activates in {left}; rollback to the previous version is possible until then")
    } else {
        "is waiting for leaders to run the new version".to_owned()
    };
    Some(format!("Feature level {now} · level {next} {when}"))
}

/// The entries that some region has.
fn known(overview: &Overview) -> Vector {
    let mut most = Vector::new();
    for (origin, sequence) in statuses(overview).flat_map(|status| &status.vector) {
        let known = most.entry(origin.clone()).or_default();
        *known = (*known).max(*sequence);
    }
    most
}

/// How many of the known entries a region has not: also of those that it cannot hear of.
fn lacks(known: &Vector, status: &Status) -> u64 {
    let has = |origin| status.vector.get(origin).copied().unwrap_or_default();
    let lacked = known.iter().map(|(origin, most)| most - has(origin));
    lacked.sum::<u64>().max(status.convergence.lag_entries)
}

/// What the regions say of the ways between them; only what is not as it should be, and once.
fn topology(overview: &Overview) -> Option<String> {
    let known = statuses(overview).filter_map(|status| status.topology.as_ref());
    let worst = known.max_by_key(|topology| match topology.state {
        ConnectivityState::Redundant => 0,
        ConnectivityState::Connected => 1,
        ConnectivityState::Partitioned => 2 + topology.sides.len(),
    })?;
    match worst.state {
        ConnectivityState::Redundant => None,
        ConnectivityState::Connected => {
            Some("Topology: connected, but at least one link has no redundant path".into())
        }
        ConnectivityState::Partitioned => {
            let sides: Vec<String> = worst.sides.iter().map(|side| side.join(" ")).collect();
            Some(format!(
                "✗ Topology: partitioned into {}",
                sides.join(" | ")
            ))
        }
    }
}

fn regions_table(overview: &Overview) -> String {
    let known = known(overview);
    let rows: Vec<_> = overview
        .regions
        .iter()
        .map(|region| region_row(&known, region))
        .collect();
    output::table(
        [
            "REGION",
            "ADDRESS",
            "ROLE",
            "LEADER",
            "CLOCK",
            "HAS",
            "LACKS",
            "LAG",
            "OPEN CONFLICTS",
        ],
        &rows,
    )
}

/// Regions of one node have nothing to show here.
fn nodes_table(overview: &Overview) -> String {
    let several = overview
        .regions
        .iter()
        .filter(|region| region.nodes.len() > 1);
    let rows: Vec<_> = several
        .flat_map(|region| region.nodes.iter().map(|node| node_row(region, node)))
        .collect();
    if rows.is_empty() {
        return String::new();
    }
    let mut table = output::table(["NODE", "ADDRESS", "ROLE", "LACKS"], &rows);
    let changing =
        |region: &RegionOverview| super::nodes::changing(&region.nodes, region.changing.as_ref());
    table.extend(overview.regions.iter().filter_map(changing));
    table
}

pub(super) fn errors(overview: &Overview) -> impl Iterator<Item = String> + '_ {
    let regions = overview.regions.iter();
    regions.filter_map(|region| Some(format!("✗ {}: {}", region.region, region.error.as_ref()?)))
}

fn collections_table(overview: &Overview) -> String {
    let Some(status) = statuses(overview).next() else {
        return String::new();
    };
    let rows: Vec<_> = status
        .collections
        .iter()
        .map(|collection| {
            let conflicts = collection.conflicts.as_ref();
            let policy = conflicts.map(|conflicts| policy_word(conflicts.policy));
            let has_function = collection
                .rules
                .iter()
                .flat_map(|rules| &rules.definition.conflicts)
                .any(|declared| declared.merge.is_some());
            let update_delete = conflicts.and_then(|conflicts| conflicts.update_delete);
            [
                collection.name.clone(),
                collection.data_type.name().to_owned(),
                if has_function {
                    "Custom"
                } else {
                    policy.unwrap_or("merges")
                }
                .to_owned(),
                update_delete.map_or(String::new(), |word| format!("{word:?}")),
            ]
        })
        .collect();
    let mut table = output::table(
        [
            "COLLECTION",
            "TYPE",
            "CONCURRENT WRITES",
            "UPDATE AND DELETE",
        ],
        &rows,
    );
    for CollectionStatus { name, indexing, .. } in status
        .collections
        .iter()
        .filter(|one| one.data_type == DataType::Revisions)
    {
        let state = if *indexing {
            format!("; {} is building the index", status.region)
        } else {
            String::new()
        };
        table.push_str(&format!(
            "\nCouchDB endpoint for {name}: /couch/{name} on each region's client address{state}"
        ));
    }
    for CollectionStatus { name, .. } in status
        .collections
        .iter()
        .filter(|one| one.data_type == DataType::Text)
    {
        table.push_str(&format!(
            "\nYjs endpoint for {name}: /live/{name} on each region's client address"
        ));
    }
    table
}

/// What the store's archive has, and how far a store is that begins with one.
fn archives(overview: &Overview) -> impl Iterator<Item = String> {
    statuses(overview).filter_map(|status| {
        let restoring = status
            .restoring
            .as_ref()
            .map(|how_far| format!("{}: {how_far}", status.region));
        restoring.or_else(|| {
            let backup = status.backup.as_ref()?;
            Some(format!(
                "Archive {} · written by {} · restorable from {} to {}",
                backup.settings.to, status.region, backup.from?, backup.until?
            ))
        })
    })
}

/// A line for each collection with homes or constraints.
fn rules(status: &Status) -> Option<String> {
    let lines = status
        .collections
        .iter()
        .flat_map(|collection| &collection.rules)
        .filter_map(|rules| {
            let homes = match (rules.is_by_majority(), rules.homes.join(", ")) {
                _ if rules.lacks_majority() => Some("no quorum of regions".to_owned()),
                (_, names) if names.is_empty() => None,
                (true, leader) => Some(format!("cross-region consensus, led by {leader}")),
                (false, homes) => Some(format!("home region: {homes}")),
            };
            let told: Vec<_> = homes
                .into_iter()
                .chain(rules.constraints.iter().map(ToString::to_string))
                .chain(rules.pending.clone())
                .collect();
            (!told.is_empty()).then(|| format!("{}: {}", rules.definition.name, told.join("; ")))
        });
    lines.reduce(|all, line| format!("{all}\n{line}"))
}

/// The leader by name, when it is known.
fn leader(region: &RegionOverview, status: &Status) -> String {
    let mut nodes = region.nodes.iter();
    match nodes.find(|node| node.role == NodeRole::Leader) {
        Some(node) if status.leaderless_seconds.is_none() => node.name.clone(),
        Some(_) => "none".to_owned(),
        None => status.leader.clone().unwrap_or_else(|| "none".to_owned()),
    }
}

fn region_row(known: &Vector, region: &RegionOverview) -> [String; 9] {
    let Some(status) = &region.status else {
        let mut row: [String; 9] = Default::default();
        row[0].clone_from(&region.region);
        row[1].clone_from(&region.server);
        row[2] = "no answer".to_owned();
        return row;
    };
    let convergence = &status.convergence;
    let entries = status.vector.values().sum();
    [
        status.region.clone(),
        region.server.clone(),
        role(status),
        leader(region, status),
        clock(status),
        wording::counted(entries, "entry", "entries"),
        wording::count(lacks(known, status)),
        // Only the leader has links, and measures their lag.
        match status.leads {
            Some(false) => "unknown".to_owned(),
            Some(true) | None => wording::seconds(convergence.lag_seconds),
        },
        wording::count(convergence.open_conflicts),
    ]
}

fn role(status: &Status) -> String {
    match (status.role, &status.writes_stopped) {
        (Role::ReadOnly, _) => "read-only".to_owned(),
        (Role::Leader, None) => "leader".to_owned(),
        (Role::Leader, Some(stopped)) => format!("no writes: {}", stopped.reason),
    }
}

fn node_row(region: &RegionOverview, node: &NodeStatus) -> [String; 4] {
    let role = match node.role {
        NodeRole::Leader => "leader",
        NodeRole::Follower => "follower",
        NodeRole::Learner => "learner",
    };
    let (role, lacks) = match node.silent_seconds {
        Some(seconds) => (
            format!("{role}, unreachable for {}", wording::seconds(seconds)),
            "unknown".to_owned(),
        ),
        None if node.commands_behind.is_none() && node.role != NodeRole::Leader => {
            (role.to_owned(), "unknown".to_owned())
        }
        None => {
            let behind = node.commands_behind.unwrap_or_default();
            (
                role.to_owned(),
                wording::counted(behind, "command", "commands"),
            )
        }
    };
    [
        format!("{} of {}", node.name, region.region),
        node.address.clone(),
        role,
        lacks,
    ]
}

fn clock(status: &Status) -> String {
    let offsets = status.clock.offset_seconds.values();
    let offset = offsets.copied().fold(0.0_f64, |most, offset| {
        if offset.abs() > most.abs() {
            offset
        } else {
            most
        }
    });
    match status.clock.state {
        ClockState::Good => "good".to_owned(),
        ClockState::Unknown => "unknown".to_owned(),
        ClockState::Skewed => format!("off by {}", wording::seconds(offset.abs())),
    }
}

pub(crate) fn links_table<'a>(links: impl IntoIterator<Item = &'a LinkStatus>) -> String {
    let rows: Vec<_> = links.into_iter().map(link_row).collect();
    if rows.is_empty() {
        return String::new();
    }
    output::table(
        [
            "LINK",
            "STATE",
            "ROUND TRIP",
            "LAG",
            "LACKS",
            "QUEUE",
            "DETAIL",
        ],
        &rows,
    )
}

fn link_row(link: &LinkStatus) -> [String; 7] {
    let state = match link.state {
        LinkState::Connecting => "connecting",
        LinkState::CatchingUp => "catching up",
        LinkState::Streaming => "streaming",
        LinkState::BackingOff => "backing off",
        LinkState::Standby => "standby",
        LinkState::Paused => "paused",
        LinkState::Stopped => "STOPPED",
    };
    [
        format!("{} → {}", link.from, link.to),
        state.to_owned(),
        link.rtt_seconds
            .map_or_else(|| "-".to_owned(), wording::seconds),
        wording::seconds(link.lag_seconds),
        wording::count(link.lag_entries),
        wording::count(link.queue),
        link_detail(link),
    ]
}

/// Why it is there if it is not declared, for how long it is silent, and what to do.
fn link_detail(link: &LinkStatus) -> String {
    let lasted = link.role_seconds.map_or(String::new(), |seconds| {
        format!(" (for {})", wording::seconds(seconds))
    });
    let role = match link.role {
        Some(LinkRole::StandsIn) => {
            let down = link.stands_in_for.join(", ");
            Some(format!("failover for {down}{lasted}"))
        }
        Some(LinkRole::Tried) => Some("probing: the source region is unreachable".to_owned()),
        Some(LinkRole::Kept) => Some(format!("kept until the other links have caught up{lasted}")),
        Some(LinkRole::Declared) | None => None,
    };
    let silent = link
        .silent_seconds
        .map(|seconds| format!("no response for {}", wording::seconds(seconds)));
    let parts: Vec<String> = [role, silent, link.detail.clone()]
        .into_iter()
        .flatten()
        .collect();
    parts.join("; ")
}

fn policy_word(policy: Option<Policy>) -> &'static str {
    match policy {
        Some(Policy::LastWriterWins) => "LastWriterWins",
        Some(Policy::OriginPriority) => "OriginPriority",
        Some(Policy::KeepSiblings) => "KeepSiblings",
        // Servers always name the policy, and the client omits one that it does not know.
        None => "unknown",
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use serde_json::json;

    use super::*;

    #[test]
    fn the_level_is_shown_with_what_the_next_one_waits_for() {
        let at = |now, waiting_for: &[&str], seconds_left| LevelStatus {
            now,
            next: (now == 1).then_some(2),
            waiting_for: waiting_for.iter().map(ToString::to_string).collect(),
            seconds_left,
            rollback_window: "1h".parse().unwrap(),
        };
        let shown = |levels: &[LevelStatus]| level(levels.iter()).unwrap_or_default();
        assert_eq!(shown(&[]), "");
        assert_eq!(
            shown(&[at(2, &[], None), at(1, &["eu"], None)]),
            "Feature level 2"
        );
        assert_eq!(
            shown(&[at(1, &["us", "eu-1"], None), at(1, &["us"], None)]),
            "Feature level 1 · level 2 is waiting for eu-1, us (older version or unreachable)"
        );
        assert!(
            shown(&[at(1, &[], Some(30.0))])
                .starts_with("Feature level 1 · level 2 activates in 30")
        );
    }

    #[test]
    fn a_region_that_is_cut_off_lacks_what_it_cannot_hear_of() {
        let region = |name: &str, vector: serde_json::Value| {
            let status = json!({
                "store": "shop", "region": name, "replica": "0", "role": "Leader", "vector": vector, "version": "",
                "peers": [], "collections": [],
                "clock": {"state": "Unknown", "offsetSeconds": {}, "maxSkewSeconds": 0.5},
                "convergence": {"converged": true, "lagSeconds": 0.0, "lagEntries": 0, "openConflicts": 0},
            });
            json!({"region": name, "server": "", "status": status})
        };
        let regions = [
            region("eu", json!({"eu": 5, "ap": 1})),
            region("ap", json!({"eu": 2, "ap": 3})),
        ];
        let overview: Overview = serde_json::from_value(json!({ "regions": regions })).unwrap();
        let known = known(&overview);
        let lacking = statuses(&overview).map(|status| lacks(&known, status));
        assert_eq!(lacking.collect::<Vec<_>>(), [2, 3]);
    }

    #[test]
    fn the_lag_is_unknown_unless_the_leader_reports_it() {
        for leads in [true, false] {
            let status = json!({
                "store": "shop", "region": "eu", "replica": "0", "role": "Leader", "vector": {}, "version": "",
                "peers": [], "collections": [], "leads": leads,
                "clock": {"state": "Unknown", "offsetSeconds": {}, "maxSkewSeconds": 0.5},
                "convergence": {"converged": true, "lagSeconds": 0.0, "lagEntries": 0, "openConflicts": 0},
            });
            let region = json!({"region": "eu", "server": "", "status": status});
            let region: RegionOverview = serde_json::from_value(region).unwrap();
            let [.., lag, _] = region_row(&Vector::new(), &region);
            assert_eq!(lag != "unknown", leads);
        }
    }
}
