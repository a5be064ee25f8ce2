//! Regions that can never have a leader again: most of their nodes have lost their data.
//!
//! Nothing is done about them, nor about the rest of the store, before a person has decided: the old volumes may still be
//! there, and what nodes that are left have may be nowhere else. Once such a region was given up, it is made anew.

use atoll_api::manifest::RegionName;
use atoll_api::manifest::conditions::ConditionReason;

use super::{Next, World};
use crate::observe::NodeReport;

/// The first of them that nobody has given up.
pub(super) fn next(world: &World<'_>) -> Next {
    let regions = world.observed.answering();
    let mut lost = regions.filter(|(region, said)| {
        said.has_lost_its_majority() && world.has_objects(region) && !world.is_retired(region)
    });
    lost.next().map_or(Next::Nothing, |(region, said)| {
        Next::blocked(ConditionReason::MajorityLost, told(world, region, said))
    })
}

fn told(world: &World<'_>, region: &RegionName, said: &NodeReport) -> String {
    let emptied = said.emptied.join(", ");
    let what = format!(
        "region {region} has lost its Raft quorum and rejects writes: the volumes of {emptied} are gone"
    );
    let mut others = world.observed.answering();
    let other = others.find(|(other, said)| *other != region && said.leader.is_some());
    match other {
        Some((other, _)) => format!(
            "{what}. Reattach the old volumes if they still exist (`kubectl get pv`). Otherwise run `kubectl atoll region remove {region} \
             --force --region {other}`, which first reports the known loss (writes that the region never reported cannot be counted); the region then rejoins with the other regions' \
             data"
        ),
        None => format!(
            "{what}. Reattach the old volumes if they still exist (`kubectl get pv`). No other reachable region has a leader, so if the volumes are lost, \
             restore a backup, or save this region's data as `atoll doctor explain MajorityLost` describes"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::super::scenarios::{STORE, at_rest, declared, next, world};
    use super::super::{Next, plan};

    /// Two regions, of which `eu` has lost two of its three volumes; the others know it as `state`.
    fn lost(state: &str) -> String {
        let leads = "leader: https://shop-eu-0.shop-eu-nodes.team.svc:7401";
        let text = at_rest().replacen(leads, "emptied: [eu-1, eu-2]", 1);
        let us = text.find("  us:").unwrap_or_default();
        let known = "replica: r-eu, state: Active";
        let told = text[us..].replace(known, &format!("replica: r-eu, state: {state}"));
        format!("{}{told}", &text[..us])
    }

    /// Caught: two of three volumes lost, every write refused, and a status that called the region available; nothing
    /// that people tried got it out of there.
    #[test]
    fn a_lost_majority_is_told_with_its_way_out_and_nothing_works_against_it() {
        let told = next(STORE, &lost("Active"));
        assert!(
            told.starts_with("blocked MajorityLost: region eu "),
            "{told}"
        );
        let way_out = "`kubectl atoll region remove eu --force --region us`";
        assert!(told.contains(way_out), "{told}");
        let without = STORE.replace("{ name: eu, replicas: 3 }", "{ name: ap }");
        let told = next(&without, &format!("{}  ap: {{}}\n", lost("Active")));
        assert!(told.starts_with("blocked MajorityLost"), "{told}");
    }

    #[test]
    fn one_that_may_have_been_let_go_keeps_entries_that_only_it_has() {
        let text = lost("Retired, last: 7").replacen("emptied", "level: 3\n      emptied", 1);
        let dropped = |held| {
            plan(&declared(STORE), &world(&text.replacen("held: 0", held, 1)))
                .dropped
                .len()
        };
        assert_eq!((dropped("held: 9"), dropped("held: 7")), (0, 1));
    }

    #[test]
    fn one_that_was_given_up_begins_anew() {
        let again = plan(&declared(STORE), &world(&lost("Retired")));
        assert!(!matches!(again.next, Next::Blocked(_)), "{:?}", again.next);
        let dropped = again.dropped.iter().map(ToString::to_string);
        assert_eq!(dropped.collect::<Vec<_>>(), ["eu"]);
    }
}
