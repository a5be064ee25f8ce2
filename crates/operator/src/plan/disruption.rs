//! Decides how many single-node regions may be stopped on purpose, by an eviction or a rolling restart.
//!
//! A region of three or five nodes keeps its Raft quorum when one pod stops. A single-node region goes down with its pod, so these
//! regions share one allowance, which preserves the cross-region majority. Every active region votes, including read-only ones.

use std::collections::BTreeSet;

use atoll_api::http::MemberState;
use atoll_api::manifest::RegionName;
use atoll_api::manifest::conditions::ConditionReason;

use super::{Next, RegionPlan, World};

/// The disruption budget that this cluster's single-node regions share.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SharedBudget {
    /// The regions that the budget covers. They have no budget of their own.
    pub regions: BTreeSet<RegionName>,
    /// How many of their pods must stay ready.
    pub min_available: usize,
}

pub(super) fn shared_budget(
    world: &World<'_>,
    planned: &[RegionPlan],
    leaving: &BTreeSet<RegionName>,
) -> SharedBudget {
    let manifest = &world.declared.manifest;
    let planned = planned.iter().filter_map(|plan| {
        let replicas = manifest.region(plan.name.as_str())?.replicas.get();
        (replicas == 1).then_some((&plan.name, plan.nodes))
    });
    let leaving = leaving.iter().filter_map(|name| {
        let replicas = world.seen(name)?.objects.as_ref()?.replicas;
        (replicas == 1).then_some((name, replicas))
    });
    let (mut regions, mut pods) = (BTreeSet::new(), 0_usize);
    for (name, nodes) in planned.chain(leaving) {
        regions.insert(name.clone());
        pods += usize::from(nodes);
    }

    let voters = voters(world);
    // Kubernetes counts the failures inside the budget.
    let failed_outside = voters
        .iter()
        .filter(|name| !regions.contains(**name) && !is_serving(world, name))
        .count();
    // One or two regions tolerate no failure, but a drain must be able to finish.
    let spare = tolerated_failures(voters.len()).max(1);
    let spare = spare.saturating_sub(failed_outside);
    let allowed = if pods > regions.len() {
        // A region is shrinking to one node, and on the way has a Raft group of two, which needs both.
        0
    } else if world.declared.here().count() < manifest.regions.len() {
        // The other clusters draw on the same allowance.
        spare.min(1)
    } else {
        spare
    };
    SharedBudget {
        regions,
        min_available: pods.saturating_sub(allowed),
    }
}

/// Postpones the restart of a single-node region without which the store would lose its majority. If the majority is already lost,
/// the restart proceeds, because the new specification may be the fix.
pub(super) fn postpone_restart(world: &World<'_>, region: &RegionName) -> Option<Next> {
    let is_single = world.seen(region)?.objects.as_ref()?.replicas == 1;
    let voters = voters(world);
    let tolerated = tolerated_failures(voters.len());
    let (serving, failed): (Vec<&RegionName>, Vec<&RegionName>) =
        voters.into_iter().partition(|name| is_serving(world, name));
    let is_needed = serving.contains(&region) && tolerated > 0 && failed.len() == tolerated;
    (is_single && is_needed).then(|| {
        let failed: Vec<&str> = failed.into_iter().map(RegionName::as_str).collect();
        let (failed, pod) = (failed.join(", "), world.declared.names(region).pod(0));
        let message = format!(
            "region {region} is waiting for {failed} to recover, because a restart would leave no majority of regions; \
             to restart anyway, delete the pod {pod}"
        );
        Next::wait(ConditionReason::WaitingForConvergence, message)
    })
}

fn voters<'a>(world: &'a World<'_>) -> Vec<&'a RegionName> {
    let is_active = |name: &&RegionName| {
        let member = world.observed.member(name);
        member.is_some_and(|member| member.state == MemberState::Active)
    };
    world.observed.regions.keys().filter(is_active).collect()
}

fn tolerated_failures(voters: usize) -> usize {
    voters.saturating_sub(1) / 2
}

/// A terminating pod still responds, so a region in this cluster also needs a quorum of ready pods.
fn is_serving(world: &World<'_>, region: &RegionName) -> bool {
    let report = world.observed.said(region);
    let objects = world.seen(region).and_then(|seen| seen.objects.as_ref());
    let mut remote = world
        .declared
        .manifest
        .regions
        .iter()
        .filter(|one| !world.declared.is_here(one));
    let is_connected = remote.any(|one| one.name == *region) && world.observed.is_connected(region);
    report.map_or(is_connected, |report| report.leader.is_some())
        && objects.is_none_or(|objects| {
            let ready = objects.pods.iter().filter(|pod| pod.is_ready).count();
            ready > usize::from(objects.replicas) / 2
        })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::super::scenarios::{declared_in, links, region, settings, told, world};
    use super::super::{Declared, World, plan, rolling};
    use crate::observe::{Answer, Observed, RegionSeen};
    use crate::settings::Settings;

    const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

    /// Regions of these sizes. The first `local` regions are in this cluster.
    fn manifest(sizes: &[u8], local: usize) -> Declared {
        let regions = sizes.iter().enumerate().map(|(index, size)| {
            let (name, cluster) = (NAMES[index], if index < local { "east" } else { "west" });
            format!("{{name: {name}, replicas: {size}, location: {{cluster: {cluster}}}}}")
        });
        let text = format!(
            "{{apiVersion: atoll.dev/v1alpha1, kind: GeoStore, metadata: {{name: shop, namespace: team, uid: u}}, \
             spec: {{topology: {{type: AllToAll}}, regions: [{}]}}}}",
            regions.collect::<Vec<_>>().join(", ")
        );
        let settings = Settings {
            cluster: Some("east".to_owned()),
            ..settings()
        };
        declared_in(&text, &settings)
    }

    /// Healthy regions with outdated pods. All are active except the last, which has `last_state`.
    fn running(sizes: &[u8], last_state: &str) -> Observed {
        let regions: Vec<_> = NAMES.into_iter().zip(sizes.iter().copied()).collect();
        let mut members: Vec<_> = regions.iter().map(|(name, _)| (*name, "Active")).collect();
        members.last_mut().unwrap().1 = last_state;
        let links = links(&regions, &members);
        let texts = regions
            .iter()
            .map(|(name, size)| region(name, *size, &["old"; 5], &links));
        world(&format!("regions:\n{}", texts.collect::<String>()))
    }

    fn nth(observed: &mut Observed, index: usize) -> &mut RegionSeen {
        observed.regions.values_mut().nth(index).unwrap()
    }

    fn budget(declared: &Declared, observed: &Observed) -> String {
        let budget = plan(declared, observed).shared_budget;
        let names: String = budget.regions.iter().map(ToString::to_string).collect();
        format!("{} of {names}", budget.min_available)
    }

    #[test]
    fn a_healthy_store_can_be_drained_and_keeps_its_majority() {
        let of = |sizes: &[u8]| budget(&manifest(sizes, 5), &running(sizes, "Active"));
        assert_eq!(of(&[1]), "0 of a");
        assert_eq!(of(&[1; 2]), "1 of ab");
        assert_eq!(of(&[1; 3]), "2 of abc");
        assert_eq!(of(&[1; 4]), "3 of abcd");
        assert_eq!(of(&[1; 5]), "3 of abcde");
        assert_eq!(of(&[3, 1, 1]), "1 of bc");
        assert_eq!(of(&[3, 5, 1]), "0 of c");
    }

    #[test]
    fn a_failed_region_outside_the_budget_uses_the_allowance() {
        let mut observed = running(&[1, 1, 3], "Active");
        nth(&mut observed, 2).answer = Answer::Nobody;
        assert_eq!(budget(&manifest(&[1, 1, 3], 3), &observed), "2 of ab");

        let (declared, mut observed) = (manifest(&[1; 5], 3), running(&[1; 5], "Active"));
        for remote in [3, 4] {
            nth(&mut observed, remote).objects = None;
        }
        for remote in [3, 4] {
            assert_eq!(budget(&declared, &observed), "2 of abc");
            nth(&mut observed, remote).answer = Answer::Nobody;
        }
        assert_eq!(budget(&declared, &observed), "3 of abc");
    }

    #[test]
    fn joining_and_leaving_regions_are_covered_but_add_no_allowance() {
        let (joining, leaving) = (running(&[1; 5], "Joining"), running(&[1; 5], "Draining"));
        assert_eq!(budget(&manifest(&[1; 5], 5), &joining), "4 of abcde");
        assert_eq!(budget(&manifest(&[1; 4], 5), &leaving), "4 of abcde");
    }

    #[test]
    fn a_raft_group_of_two_keeps_both_nodes() {
        let shrinking = running(&[2, 1, 1], "Active");
        assert_eq!(budget(&manifest(&[1; 3], 3), &shrinking), "4 of abc");
    }

    #[test]
    fn a_restart_waits_only_if_the_majority_depends_on_the_pod() {
        let next = |sizes: &[u8], evicted: &[usize]| {
            let mut observed = running(sizes, "Active");
            for index in evicted {
                nth(&mut observed, *index).objects.as_mut().unwrap().pods[0].is_ready = false;
            }
            let (declared, observed) = (&manifest(sizes, 5), &observed);
            told(&rolling::next(&World { declared, observed }))
        };
        assert!(next(&[1; 3], &[0]).contains("region c is waiting for a to recover"));
        assert!(next(&[1; 5], &[0, 1]).contains("region e is waiting for a, b to recover"));
        for step in [
            next(&[1; 2], &[]),
            next(&[1; 3], &[]),
            next(&[1; 3], &[2]),
            next(&[1; 3], &[0, 1]),
            next(&[1; 5], &[0]),
            next(&[1, 1, 3], &[0]),
            next(&[3, 1, 1], &[0]),
        ] {
            assert!(step.starts_with("RestartPod"), "{step}");
        }
    }
}
