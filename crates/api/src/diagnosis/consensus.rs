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
    let found = if has_quorum && !majority.stalled.is_empty() {
        Vec::from_iter(majority.stalled.iter().map(|voter| {
            let voter = life_of(voter);
            let summary =
                format!("region {voter} is connected, but does not acknowledge Majority writes");
            stalled(voter, summary).seen([format!("reported by {region}")])
        }))
    } else {
        Vec::from_iter(majority.problem.iter().map(|problem| {
            stalled(
                region,
                format!("region {region} cannot commit Majority writes: {problem}"),
            )
        }))
    };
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
