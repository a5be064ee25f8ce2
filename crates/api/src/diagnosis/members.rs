//! Regions that were let go, and regions that join or leave and wait for one that is away.

use crate::http::{LinkStatus, Status, fault};

use super::world::{World, life_of};
use super::{Found, Kind, Subject, named};

pub(super) fn look(world: &World<'_>) -> Vec<Found> {
    let waiting = |status| [leaving(world, status), joining(world, status)];
    let mut found = Vec::from_iter(world.statuses().flat_map(waiting).flatten());
    let mut removed = Vec::from_iter(world.links().filter(|link| is_from_removed(link)));
    removed.sort_by_key(|link| &link.from);
    removed.dedup_by_key(|link| (link.from.clone(), link.fault.clone()));
    found.extend(removed.into_iter().map(let_go));
    found
}

pub(super) fn is_from_removed(link: &LinkStatus) -> bool {
    matches!(
        link.fault.as_deref(),
        Some(fault::LET_GO | fault::TWO_STORES)
    )
}

fn let_go(link: &LinkStatus) -> Found {
    let LinkStatus { from, to, .. } = link;
    if link.fault.as_deref() == Some(fault::TWO_STORES) {
        let summary = format!(
            "split brain: {from} and {to} have removed each other and now run as two stores"
        );
        let subject = Subject::Regions(vec![from.clone(), to.clone()]);
        return Found::new(Kind::TwoStores, subject, summary)
            .seen(link.detail.clone())
            .remedy(
                "keep all regions running and keep their disks, then see `atoll doctor explain TwoStores`",
            );
    }
    let summary = format!(
        "{from} was evicted: the store continues without the region and may be missing an unknown number of its latest writes"
    );
    Found::new(
        Kind::RegionLetGo,
        Subject::Regions(vec![from.clone()]),
        summary,
    )
    .lasting(link.silent_seconds)
    .remedy(format!(
        "start {from} with its existing disks and enough free space: the region rejoins and replicates its missing writes"
    ))
    .remedy(format!(
        "if {from} is permanently lost, remove it from the manifest and apply the manifest"
    ))
}

fn leaving(world: &World<'_>, status: &Status) -> Option<Found> {
    let (name, drain) = (&status.region, status.drain.as_ref()?);
    let waits = drain.waiting_for.iter();
    let away = Away::of(world, waits.clone().map(|wait| &*wait.region))?;
    let who = &away.who;
    let summary =
        format!("{name} cannot finish draining: its writes have not reached {who} (unreachable)");
    let lacks = waits.map(|wait| {
        format!(
            "{} is missing {} entries from {name}",
            wait.region, wait.missing
        )
    });
    let found = away.found(Kind::CannotLeave, name, summary);
    let found = found.seen(lacks);
    Some(found.remedy(format!(
        "to cancel the drain: `atoll region drain {name} --cancel`"
    )))
}

fn joining(world: &World<'_>, status: &Status) -> Option<Found> {
    let (name, join) = (&status.region, status.join.as_ref()?);
    let waits = join.waiting_for.iter();
    if let Some(former) = waits
        .clone()
        .find(|region| life_of(region) == name.as_str())
    {
        let summary = format!("{name} cannot join: its old incarnation is still a member");
        let found = Found::new(
            Kind::JoinWaits,
            Subject::Regions(vec![name.clone()]),
            summary,
        );
        let found = found.seen([format!("{name} lost its disk and is waiting for {former}")]);
        return Some(found.remedy(format!(
            "remove the old incarnation by running this against another region: `atoll region remove {name} --force`"
        )));
    }
    let away = Away::of(world, waits.map(|region| &**region))?;
    let who = &away.who;
    let summary =
        format!("{name} cannot join: the join has not been acknowledged by {who} (unreachable)");
    let has = format!("{name} has {} of {} entries", join.applied, join.known);
    Some(away.found(Kind::JoinWaits, name, summary).seen([has]))
}

/// Regions that are waited for, and are away.
struct Away {
    regions: Vec<String>,
    /// The same, as people name them.
    who: String,
}

impl Away {
    /// Of those that are waited for; `None` when none is away.
    fn of<'a>(world: &World<'_>, waited_for: impl Iterator<Item = &'a str>) -> Option<Away> {
        let regions = waited_for.map(life_of);
        let regions = regions.filter(|region| world.silent_seconds(region).is_some());
        let regions: Vec<String> = regions.map(str::to_owned).collect();
        let who = named(&regions);
        (!regions.is_empty()).then_some(Away { regions, who })
    }

    /// A region that waits for them. They may be in a crash loop, so no remedy is a command that discards writes.
    fn found(&self, kind: Kind, name: &str, summary: String) -> Found {
        let who = &self.who;
        let mut found = Found::new(kind, Subject::Regions(vec![name.to_owned()]), summary)
            .remedy(format!("bring {who} back online"))
            .remedy(format!(
                "if the disks of {who} are permanently lost, see `atoll doctor explain {kind:?}`"
            ));
        found.waits_for.clone_from(&self.regions);
        found
    }
}
