//! Regions that are not declared any more: proved to be safe to remove, one by one.
//!
//! drain (no new writes) → everything that it wrote is elsewhere, by vectors → retired → linked without it →
//! its objects go. The store itself makes the proof; a region that does not answer cannot be proved. One that is
//! declared again after it retired loses them, too, and begins anew.

use atoll_api::http::{MemberState, RecoveryPhase};
use atoll_api::manifest::RegionName;
use atoll_api::manifest::conditions::ConditionReason;

use super::{Action, Next, World};
use crate::observe::RECOVERS_FROM_LEVEL;

/// The next step of the region that leaves, or of one that was leaving and is declared again.
pub(super) fn next(world: &World<'_>) -> Next {
    let by = world.speaker();
    if let (Some(by), Some(region)) = (by, called_back(world)) {
        let message = format!("region {region} is declared again: cancelling the drain");
        let by = by.clone();
        let action = Action::CancelDrain { by, region };
        return Next::act(action, ConditionReason::RegionDraining, message);
    }
    let leavers = world.leavers();
    let mut steps = leavers.iter().map(|region| of_region(world, by, region));
    steps
        .find(|next| *next != Next::Nothing)
        .unwrap_or(Next::Nothing)
}

fn called_back(world: &World<'_>) -> Option<RegionName> {
    let is_draining = |region: &RegionName| {
        let member = world.observed.member(region);
        member.is_some_and(|member| member.state == MemberState::Draining)
    };
    let mut here = world.declared.here().map(|region| &region.name);
    here.find(|region| is_draining(region)).cloned()
}

fn of_region(world: &World<'_>, by: Option<&RegionName>, region: &RegionName) -> Next {
    let Some(member) = world.observed.member(region) else {
        if !world.seen(region).is_some_and(|seen| seen.has_volumes) {
            // It never ran.
            return Next::Nothing;
        }
        return Next::wait(
            ConditionReason::RegionDraining,
            format!("region {region} is being removed, but no reachable region knows of it yet"),
        );
    };
    match member.state {
        MemberState::Joining | MemberState::Active if world.observed.said(region).is_none() => {
            Next::blocked(
                ConditionReason::RegionHoldsData,
                format!(
                    "region {region} cannot be drained: it is unreachable and may have unreplicated writes. Bring it back online. If its \
                     disks are permanently lost, see `atoll doctor explain RegionSilent`"
                ),
            )
        }
        MemberState::Joining | MemberState::Active if !leads(world, region) => Next::wait(
            ConditionReason::RegionDraining,
            format!(
                "region {region} cannot be drained yet: it has no leader to replicate its writes"
            ),
        ),
        MemberState::Joining | MemberState::Active => match by {
            Some(by) => Next::act(
                Action::DrainRegion {
                    by: by.clone(),
                    region: region.clone(),
                },
                ConditionReason::RegionDraining,
                format!(
                    "region {region} is draining: it rejects new writes and replicates its remaining writes"
                ),
            ),
            None => Next::wait(
                ConditionReason::RegionDraining,
                format!(
                    "region {region} cannot be removed yet: no region has a leader to commit the removal"
                ),
            ),
        },
        MemberState::Draining => {
            let waits = member.drain.iter().flat_map(|drain| &drain.waiting_for);
            let waits: Vec<String> = waits
                .map(|wait| format!("{} is missing {} entries", wait.region, wait.missing))
                .collect();
            let far = if waits.is_empty() {
                "all its writes are replicated".to_owned()
            } else {
                waits.join(", ")
            };
            Next::wait(
                ConditionReason::RegionDraining,
                format!("region {region} is draining: {far}"),
            )
        }
        MemberState::Retired if world.has_left(region) => Next::Nothing,
        MemberState::Retired if world.stranded(region) > 0 => Next::blocked(
            ConditionReason::RegionHoldsData,
            format!(
                "region {region} was force-removed during a network partition, and has {} entries that no other region accepts: export the \
                 data that you need, remove the region from `regions`, wait until it is deleted, and add it again",
                world.stranded(region)
            ),
        ),
        MemberState::Retired => Next::wait(
            ConditionReason::RegionDraining,
            format!("region {region} is retired; waiting for the other regions to acknowledge"),
        ),
    }
}

fn leads(world: &World<'_>, region: &RegionName) -> bool {
    let said = world.observed.said(region);
    said.is_some_and(|said| said.leader.is_some())
}

impl World<'_> {
    fn is_declared(&self, region: &RegionName) -> bool {
        self.declared.manifest.region(region.as_str()).is_some()
    }

    /// Whether a region is declared and goes on. One that retired does not: it may have been declared again too late, or
    /// was given up before level 3. From then on it comes back by itself, and needs its volumes for that.
    pub(super) fn stays(&self, region: &RegionName) -> bool {
        let said = self.observed.said(region);
        let is_retired = said.is_some_and(|said| {
            let comes_back = said
                .recovery
                .as_ref()
                .is_some_and(|recovery| recovery.phase != RecoveryPhase::Done);
            // One that has lost its majority can never hear of it.
            said.state == Some(MemberState::Retired) && !comes_back
                || said.has_lost_its_majority() && self.is_retired(region)
        });
        self.is_declared(region) && !is_retired
    }

    /// Regions with objects here that do not stay.
    pub(super) fn leavers(&self) -> Vec<RegionName> {
        let seen = self.observed.regions.iter();
        let gone = seen.filter(|(name, seen)| seen.objects.is_some() && !self.stays(name));
        gone.map(|(name, _)| name.clone()).collect()
    }

    /// Whether a region is retired and does not stay: nobody tells it any more what becomes of others.
    fn is_out(&self, region: &RegionName) -> bool {
        self.is_retired(region) && !self.stays(region)
    }

    /// Whether the others count on a region no more.
    pub(super) fn is_retired(&self, region: &RegionName) -> bool {
        let member = self.observed.member(region);
        member.is_some_and(|member| member.state == MemberState::Retired)
    }

    /// Entries of a region that was given up and came back, which only it has: it wrote them while it was cut off. Who
    /// takes it out of the manifest gives them up, too.
    fn stranded(&self, region: &RegionName) -> u64 {
        let said = self
            .observed
            .said(region)
            .filter(|_| self.is_declared(region));
        let mut members = said.into_iter().flat_map(|said| &said.members);
        let own = members.rfind(|member| member.region == region.as_str());
        // One without a leader never hears of it, and may have been let go without a person.
        let may_be_let_go = said.is_some_and(|said| said.level >= RECOVERS_FROM_LEVEL);
        let elsewhere = self.observed.member(region).filter(|_| may_be_let_go);
        let last = own
            .into_iter()
            .chain(elsewhere)
            .find_map(|member| member.last);
        own.map_or(0, |own| own.held.saturating_sub(last.unwrap_or(own.held)))
    }

    /// Whether a region that leaves is retired, or never was, and everybody who answers links without it. One that is
    /// declared stays linked, as it is to come back.
    pub(super) fn has_left(&self, region: &RegionName) -> bool {
        if self.stranded(region) > 0 {
            return false;
        }
        let has_volumes = self.seen(region).is_some_and(|seen| seen.has_volumes);
        let mut others = self
            .observed
            .answering()
            .filter(|(name, _)| *name != region && !self.is_out(name))
            .peekable();
        others.peek().is_some()
            && others.all(|(_, said)| {
                let knows = said.members.iter().rfind(|m| m.region == region.as_str());
                let links = said.topology.as_ref().map(|topology| &topology.regions);
                let is_gone = match knows {
                    Some(member) => member.state == MemberState::Retired,
                    None => !has_volumes && !self.is_member(region),
                };
                let is_linked =
                    links.is_none_or(|all| all.iter().any(|linked| linked.name == *region));
                is_gone && (!is_linked || self.is_declared(region))
            })
    }
}

#[cfg(test)]
mod tests {
    use atoll_api::manifest::RegionName;

    use super::super::plan;
    use super::super::scenarios::{
        STORE, at_rest, declared, declared_in, links, next, region, settings, told, world,
    };
    use crate::settings::Settings;

    /// Caught: two regions that left together, each of which was to hear from the other that it is retired: nobody tells
    /// a region anything any more that is retired itself, so both stayed for ever.
    #[test]
    fn regions_that_left_together_need_not_hear_of_each_other() {
        let without = declared(&STORE.replace("    - { name: us }\n", ""));
        let knows =
            |ap: &str, us: &str| links(&[("eu", 3)], &[("eu", "Active"), ("ap", ap), ("us", us)]);
        let with = |eu: &str| {
            let regions = [
                region("eu", 3, &[], eu),
                region("ap", 1, &[], &knows("Retired", "Draining")),
                region("us", 1, &[], &knows("Draining", "Retired")),
            ];
            plan(&without, &world(&format!("regions:\n{}", regions.concat())))
        };
        let both = with(&knows("Retired", "Retired"));
        let dropped = both.dropped.iter().map(RegionName::as_str);
        assert_eq!(dropped.collect::<Vec<_>>(), ["ap", "us"]);
        assert_eq!(told(&both.next), "nothing");
        // One that stays is to hear of it.
        assert!(with(&knows("Draining", "Draining")).dropped.is_empty());
    }

    /// Caught: a store whose regions were all replaced, or the last one of a cluster, had nobody left to speak for it.
    #[test]
    fn the_last_region_here_lets_itself_go() {
        let other = STORE
            .replace("    - { name: us }\n", "")
            .replace("name: eu, replicas: 3", "name: ap");
        let rest = format!("{}  ap: {{}}\n", at_rest());
        assert_eq!(
            next(&other, &rest),
            "DeclareTopology ChangingTopology: applying the topology AllToAll with ap"
        );
        let elsewhere = other.replace(
            "name: ap",
            "name: ap, location: { cluster: west, endpoint: 'https://ap:7401' }",
        );
        let settings = Settings {
            cluster: Some("east".to_owned()),
            ..settings()
        };
        let plan = plan(&declared_in(&elsewhere, &settings), &world(&rest));
        assert!(
            told(&plan.next).starts_with("DrainRegion"),
            "{:?}",
            plan.next
        );
        assert_eq!((plan.regions.len(), plan.kept.len()), (0, 2));
    }

    /// Caught: a region that was declared again after it had retired, and before its objects were gone: it took no
    /// writes any more, and the store was Ready.
    #[test]
    fn a_region_declared_again_after_it_retired_begins_anew() {
        let all = [("eu", 3), ("us", 1)];
        let knows = |us: &str| links(&all, &[("eu", "Active"), ("us", us)]);
        let with = |eu: &str, us: &str| {
            let text = format!("regions:\n{}{us}", region("eu", 3, &[], eu));
            let plan = plan(&declared(STORE), &world(&text));
            let made = plan.regions.iter().map(|region| region.name.to_string());
            (
                told(&plan.next),
                made.collect::<Vec<_>>(),
                plan.dropped.len(),
            )
        };
        let retired = |more: &str| {
            let us = region("us", 1, &[], more);
            us.replace(
                "state: Active\n      leader",
                "state: Retired\n      leader",
            )
        };
        let us = retired(&knows("Retired"));
        let (next, made, dropped) = with(&knows("Draining"), &us);
        assert!(
            next.contains("us is retired; waiting for the other regions to acknowledge"),
            "{next}"
        );
        assert_eq!((made, dropped), (vec!["eu".to_owned()], 0));
        let (next, made, dropped) = with(&knows("Retired"), &us);
        assert_eq!(
            (next.as_str(), made, dropped),
            ("nothing", vec!["eu".to_owned()], 1)
        );

        let (next, made, _) = with(&knows("Retired"), "  us: {remains: Pod shop-us-0}\n");
        assert!(
            next.starts_with("wait RegionJoining: region us is joining (Pod shop-us-0"),
            "{next}"
        );
        assert_eq!(made, ["eu"]);
        assert_eq!(with(&knows("Retired"), "  us: {}\n").1, ["eu", "us"]);

        // Given up while it was cut off, and back with what it wrote meanwhile.
        let more = knows("Retired").replace("held: 0", "held: 9, last: 7");
        let (next, _, dropped) = with(&knows("Retired"), &retired(&more));
        assert!(
            next.starts_with("blocked RegionHoldsData") && next.contains("has 2 entries"),
            "{next}"
        );
        assert_eq!(dropped, 0);

        // From level 3 on it comes back by itself, also with entries of others that only it has.
        let recovery = "recovery: { phase: Removed, bytes: 0, keys: 0, returned: 0, conflicts: 0 }\n      leader";
        let (_, made, dropped) = with(&knows("Retired"), &us.replacen("leader", recovery, 1));
        assert_eq!((made.len(), dropped), (2, 0));
    }
}
