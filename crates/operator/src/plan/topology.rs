//! Whether the running store is linked as declared, and whether all who are linked have joined.
//!
//! One cluster declares: that of the first region of the topology that runs, so that clusters with differing
//! manifests do not declare against each other for ever. The others say that they differ.

use crate::validate::Declared;
use atoll_api::http::{
    JoinProgress, MemberState, MemberStatus, TopologyDeclaration, TopologyRegion, TopologyStatus,
};
use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{RegionName, TopologySpec};

use super::{Action, Next, World};
use crate::observe::RECOVERS_FROM_LEVEL;

/// The next change of how regions are linked.
pub(super) fn next(world: &World<'_>) -> Next {
    if let Some(joining) = joining(world) {
        return joining;
    }
    let Some(by) = world.speaker() else {
        return Next::Nothing;
    };
    let Some(is) = world
        .observed
        .said(by)
        .and_then(|said| said.topology.as_ref())
    else {
        return Next::Nothing;
    };
    let wanted = with_leavers(world, is);
    if agrees(world, is, &wanted) {
        return if is.unheard.is_empty() || is.revision <= 1 {
            Next::Nothing
        } else {
            let unheard = is.unheard.join(", ");
            Next::wait(
                ConditionReason::ChangingTopology,
                format!(
                    "waiting for {unheard} to acknowledge topology revision {}",
                    is.revision
                ),
            )
        };
    }
    if !declares(world.declared, is) {
        return Next::Nothing;
    }
    if !is.unheard.is_empty() {
        let unheard = is.unheard.join(", ");
        return Next::wait(
            ConditionReason::ChangingTopology,
            format!("waiting for {unheard} to acknowledge the previous topology change"),
        );
    }
    let message = told(is, &wanted);
    Next::act(
        Action::DeclareTopology {
            by: by.clone(),
            declaration: wanted,
        },
        ConditionReason::ChangingTopology,
        message,
    )
}

/// Who takes in what the others have, or is linked and not there yet.
fn joining(world: &World<'_>) -> Option<Next> {
    world.declared.here().find_map(|region| {
        let name = &region.name;
        let member = world.observed.member(name);
        let state = member.map(|member| member.state);
        let said = world.observed.said(name);
        let is_joining = said.and_then(|said| said.state) == Some(MemberState::Joining)
            || state == Some(MemberState::Joining);
        let is_awaited = world.is_linked(name)
            && matches!(state, None | Some(MemberState::Retired))
            && said.is_none();
        if !is_joining && !is_awaited {
            return None;
        }
        if let Some(recovery) = said.and_then(|said| said.recovery.as_ref()) {
            let waits = said.and_then(|said| said.join.as_ref()).map(JoinProgress::waits).unwrap_or_default();
            return Some(Next::wait(ConditionReason::RegionJoining, format!("region {name} is joining: {recovery}{waits}")));
        }
        let needs_a_person = world.observed.answering().all(|(_, said)| said.level < RECOVERS_FROM_LEVEL);
        if let Some(former) = former_life(world, name).filter(|_| needs_a_person) {
            return Some(Next::blocked(
                ConditionReason::RegionHoldsData,
                format!(
                    "region {name} restarted without its volumes and cannot join until its old incarnation is removed: run `atoll region remove \
                     {former} --force`, which reports the known loss (writes that the region never reported cannot be counted)"
                ),
            ));
        }
        let progress = said.and_then(|said| said.join.as_ref());
        let far = progress.map_or_else(
            || super::trouble(world, name),
            |join| {
                let (applied, known) = (join.applied, join.known);
                format!(": {applied} of {known} entries{}", join.waits())
            },
        );
        Some(Next::wait(
            ConditionReason::RegionJoining,
            format!("region {name} is joining{far}"),
        ))
    })
}

/// An earlier life of a region that is still a member, and can never hear of the present one: its volumes are gone.
fn former_life(world: &World<'_>, region: &RegionName) -> Option<String> {
    let mut lists = world.observed.answering().map(|(_, said)| &said.members);
    let lives = |members: &Vec<MemberStatus>| {
        let mut lives = members.iter().rev().filter(|m| m.region == region.as_str());
        let is_there = |former: &&MemberStatus| former.state != MemberState::Retired;
        lives.next().and_then(|_| lives.find(is_there).cloned())
    };
    let former = lists.find_map(lives)?;
    // A first life is shown by the region's name alone, which means the latest one.
    let is_first = former.name == former.region;
    Some(former.name + if is_first { "~1" } else { "" })
}

/// Whether this cluster is the one to declare: the first region that runs is here.
fn declares(declared: &Declared, is: &TopologyStatus) -> bool {
    let manifest = &declared.manifest;
    let mut running = is.regions.iter().filter(|_| is.revision > 0);
    let first = running.find_map(|region| manifest.region(region.name.as_str()));
    // Of a store that gets all new regions none runs yet.
    let first = first.or(manifest.regions.first());
    first.is_some_and(|region| declared.is_here(region))
}

/// Whether the store is linked as wanted. Where nodes of other clusters are, those know better.
pub(super) fn agrees(world: &World<'_>, is: &TopologyStatus, wanted: &TopologyDeclaration) -> bool {
    let Some(topology) = &is.topology else {
        return false;
    };
    let manifest = &world.declared.manifest;
    let same = |has: &TopologyRegion, wanted: &TopologyRegion| {
        let is_here = manifest
            .region(wanted.name.as_str())
            .is_some_and(|region| world.declared.is_here(region));
        has.name == wanted.name
            && has.role == wanted.role
            && (!is_here || sorted(&has.endpoints) == sorted(&wanted.endpoints))
    };
    let spec = |spec: &TopologySpec| TopologySpec {
        failover_after: None,
        ..spec.clone()
    };
    spec(topology) == spec(&wanted.topology)
        && is.regions.len() == wanted.regions.len()
        && wanted
            .regions
            .iter()
            .all(|wanted| is.regions.iter().any(|has| same(has, wanted)))
}

fn sorted(endpoints: &[String]) -> Vec<&String> {
    let mut endpoints: Vec<_> = endpoints.iter().collect();
    endpoints.sort();
    endpoints
}

/// What the manifest declares, as the admin API takes it.
pub(crate) fn declaration(world: &World<'_>) -> TopologyDeclaration {
    let declared = world.declared;
    atoll_api::topology::declaration(&declared.manifest, |region| declared.endpoints(region))
}

/// The same with those still in it that have not left yet: they hand over what they wrote over links.
fn with_leavers(world: &World<'_>, is: &TopologyStatus) -> TopologyDeclaration {
    let mut all = declaration(world);
    all.revision = Some(is.revision);
    let manifest = &world.declared.manifest;
    let leaves = |region: &&TopologyRegion| {
        let member = world.observed.member(&region.name);
        member.is_some_and(|member| member.state != MemberState::Retired)
            && manifest.region(region.name.as_str()).is_none()
    };
    let leavers: Vec<_> = is.regions.iter().filter(leaves).cloned().collect();
    all.with_leavers(&leavers, &is.links())
}

/// What changes, in words.
fn told(is: &TopologyStatus, wanted: &TopologyDeclaration) -> String {
    let names = |regions: &[TopologyRegion]| -> Vec<String> {
        regions
            .iter()
            .map(|region| region.name.to_string())
            .collect()
    };
    let (has, wants) = (names(&is.regions), names(&wanted.regions));
    let come: Vec<_> = wants.iter().filter(|name| !has.contains(name)).collect();
    let go: Vec<_> = has.iter().filter(|name| !wants.contains(name)).collect();
    let list = |names: &[&String]| {
        let names: Vec<&str> = names.iter().map(|name| name.as_str()).collect();
        names.join(", ")
    };
    let kind = serde_json::to_value(wanted.topology.kind).unwrap_or_default();
    let kind = kind.as_str().unwrap_or_default();
    match (come.as_slice(), go.as_slice()) {
        ([], []) => format!("applying the topology {kind}"),
        (come, []) => format!("applying the topology {kind} with {}", list(come)),
        ([], go) => format!("applying the topology {kind} without {}", list(go)),
        (come, go) => format!(
            "applying the topology {kind} with {}, without {}",
            list(come),
            list(go)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::super::plan;
    use super::super::scenarios::{STORE, declared, links, next, region, world};

    /// Caught: a region of one node whose disk was lost came back at once as one that has everything, and was empty.
    #[test]
    fn a_region_without_its_volumes_joins_when_its_former_life_is_given_up() {
        let all = [("eu", 3), ("us", 1)];
        let known = links(&all, &[("eu", "Active"), ("us", "Active")]);
        let eu = region("eu", 3, &[], &known);
        let gone = format!("regions:\n{eu}  us: {{wasMade: true, joined: false}}\n");
        let plan = plan(&declared(STORE), &world(&gone));
        assert!(plan.regions.iter().all(|region| region.joined));

        let second = "{name: us~2, region: us, replica: r2, state: Joining, vector: {}, lagEntries: 0, held: 0, announced: 0}]";
        let lives = known.replacen("}]\n", &format!("}}, {second}\n"), 1);
        let again = format!(
            "regions:\n{}{}",
            region("eu", 3, &[], &lives),
            region("us", 1, &[], &lives).replace(
                "state: Active\n      leader",
                "state: Joining\n      leader"
            )
        );
        let told = next(STORE, &again);
        assert!(told.starts_with("blocked RegionHoldsData"), "{told}");
        assert!(
            told.contains("`atoll region remove us~1 --force`"),
            "{told}"
        );
    }
}
