//! Regions that are reachable, but cannot take part in cross-region consensus.

use std::collections::BTreeSet;

use crate::http::{Finding, RulesStatus, Status, StatusWithChores};

use super::collections::is_settled;
use super::world::{World, life_of};
use super::{Found, Kind, Subject, explain};

/// The findings in the `majority` status of a region's leader, which an overview does not carry.
#[doc(hidden)]
#[must_use]
pub fn stalled_consensus(said: &StatusWithChores) -> Vec<Finding> {
    let (status, region) = (&said.status, &said.status.region);
    let is_informed = status.leads == Some(true) && is_settled(&status);
    let Some(majority) = said.majority.as_ref().filter(|_| is_informed) else {
        return Vec::new();
    };
    // A region that gets no acknowledgements from most voters may be the faulty one itself.
    let has_quorum = 2 * (majority.stalled.len() + majority.missing.len()) < majority.voters.len();
    let blamed = Vec::from_iter(majority.stalled.iter().filter(|_| has_quorum));
    let mut found = Vec::from_iter(blamed.iter().map(|voter| {
        let voter = life_of(voter);
        let summary =
            format!("region {voter} is connected, but does not acknowledge Majority writes");
        stalled(voter, summary).seen([format!("reported by {region}")])
    }));
    // A quorum commits without a stalled follower, so that follower does not explain this region's problem.
    let leader = majority.leader.as_ref();
    let is_explained = leader.map_or(!blamed.is_empty(), |leader| blamed.contains(&leader));
    if !is_explained && let Some(problem) = &majority.problem {
        let summary = format!("region {region} cannot commit Majority writes: {problem}");
        found.push(stalled(region, summary));
    }
    explain::grouped(found)
}

/// At most one finding for each region. `reported` includes the results of [`stalled_consensus`].
pub(super) fn look(world: &World<'_>, reported: &[Finding]) -> Vec<Found> {
    let settled = world.statuses().filter(is_settled);
    let mut found = Vec::from_iter(settled.filter_map(|status| unconfigured(world, status)));
    for finding in reported
        .iter()
        .filter(|one| one.name == Kind::ConsensusStalled.as_str())
    {
        found.push(
            stalled(&finding.subject, finding.summary.clone()).seen(finding.evidence.clone()),
        );
    }
    // An earlier diagnosis may have grouped the report under a slow link.
    found.extend(
        reported
            .iter()
            .filter(|one| one.name == Kind::LinkTooSlow.as_str())
            .flat_map(|one| &one.explains)
            .filter(|one| one.name == Kind::ConsensusStalled.as_str())
            .map(|one| stalled(&one.subject, one.summary.clone())),
    );
    let mut subjects = BTreeSet::new();
    found.retain(|one| subjects.insert(one.subject.to_string()));
    found
}

fn unconfigured(world: &World<'_>, status: &Status) -> Option<Found> {
    let is_in_force = |rules: &RulesStatus| rules.is_by_majority() && rules.pending.is_none();
    let missing = world
        .statuses()
        .flat_map(|other| &other.collections)
        .filter(|collection| collection.rules.as_ref().is_some_and(is_in_force))
        .find(|collection| {
            status
                .collections
                .iter()
                .all(|own| own.name != collection.name)
        })?;
    let (region, name) = (&status.region, &missing.name);
    let summary =
        format!("the configuration of region {region} lacks the Majority collection {name}");
    let found = Found::new(
        Kind::ConsensusStalled,
        Subject::Regions(vec![region.clone()]),
        summary,
    );
    Some(found.remedy(format!(
        "declare {name} in {region} as in the other regions"
    )))
}

fn stalled(region: &str, summary: String) -> Found {
    Found::new(
        Kind::ConsensusStalled,
        Subject::Regions(vec![region.to_owned()]),
        summary,
    )
    .remedy(format!(
        "check the nodes and disks of {region}, and look for lag in `atoll links`"
    ))
}
