//! Finds regions whose health cannot be determined.
//!
//! A missing status alone is no finding, because the region may be restarting. It is no sign of health either: callers must
//! check [`unreported`] before they call a store healthy.

use crate::http::{Finding, Overview, RegionOverview, fault};

use super::world::World;
use super::{Found, Kind, Subject, explain};

/// Findings that account for a missing or incomplete response from the region that they are about.
const CAUSES: &[Kind] = &[
    Kind::TwoStores,
    Kind::CrashLoop,
    Kind::UnknownCa,
    Kind::WrongEndpoint,
    Kind::MajorityLost,
    Kind::VolumePending,
    Kind::DiskStalled,
    Kind::LeaderMissing,
    Kind::RegionSilent,
    Kind::HealthUnknown,
    Kind::RegionLetGo,
    Kind::RegionsCutOff,
];

pub(super) fn look(overview: &Overview, world: &World<'_>) -> Vec<Found> {
    let regions = &overview.regions;
    if !regions.is_empty() && regions.iter().all(|region| region.status.is_none()) {
        return vec![no_response(regions)];
    }
    world.regions().filter_map(unresponsive).collect()
}

/// The regions and addresses whose response is missing or incomplete.
#[must_use]
pub fn unreported(overview: &Overview) -> Vec<String> {
    let regions = overview.regions.iter();
    regions
        .filter(|region| is_unreported(region))
        .map(|region| region.region.clone())
        .collect()
}

/// The entries of [`unreported`] that no finding accounts for.
#[doc(hidden)]
#[must_use]
pub fn unexplained(overview: &Overview) -> Vec<String> {
    let regions = overview.regions.iter();
    regions
        .filter(|region| is_unexplained(overview, region))
        .map(|region| region.region.clone())
        .collect()
}

/// The findings, followed by one for each [`unexplained`] region. For output that consists only of findings, where a region
/// that is not listed reads as healthy.
#[doc(hidden)]
#[must_use]
pub fn findings_or_unknown(overview: &Overview) -> Vec<Finding> {
    let regions = overview.regions.iter();
    let unknown =
        regions.filter(|region| is_unexplained(overview, region) && !is_unidentified(region));
    let mut findings = overview.findings.clone();
    findings.extend(explain::grouped(unknown.map(incomplete).collect()));
    findings
}

fn is_unreported(region: &RegionOverview) -> bool {
    region.status.is_none() || region.error.is_some()
}

fn is_unexplained(overview: &Overview, region: &RegionOverview) -> bool {
    let is_cause = |name: &str, subject: &str| {
        CAUSES.iter().any(|kind| kind.as_str() == name)
            && subject
                .split(", ")
                .any(|part| belongs_to(overview, region, part))
    };
    let has_cause = |finding: &Finding| {
        let mut grouped = finding.explains.iter();
        is_cause(&finding.name, &finding.subject)
            || grouped.any(|one| is_cause(&one.name, &one.subject))
    };
    is_unreported(region) && !overview.findings.iter().any(has_cause)
}

/// Whether `name` is the region, one of its nodes or one of its pending pods.
fn belongs_to(overview: &Overview, region: &RegionOverview, name: &str) -> bool {
    let mut nodes = region.status.iter().chain(&region.others);
    let mut pods = overview.pending.iter();
    region.region == name
        || nodes.any(|status| status.node == name)
        || pods.any(|pending| pending.pod == name && pending.region == region.region)
}

fn incomplete(region: &RegionOverview) -> Found {
    let name = &region.region;
    let summary = format!("the health of {name} is unknown: its response is missing or incomplete");
    Found::new(
        Kind::HealthUnknown,
        Subject::Regions(vec![name.clone()]),
        summary,
    )
    .seen(region.error.clone())
    .remedy("if the region is restarting, try again; otherwise check its nodes and the network")
}

/// Whether an entry stands for an address that did not respond, so that its region is unknown.
#[must_use]
pub fn is_unidentified(region: &RegionOverview) -> bool {
    region.status.is_none() && region.region == region.server
}

fn no_response(regions: &[RegionOverview]) -> Found {
    let names = regions.iter().map(|region| region.region.clone()).collect();
    let summary = "the health of the store is unknown: no region reported its status";
    Found::new(Kind::HealthUnknown, Subject::Regions(names), summary)
        .seen(regions.iter().filter_map(|region| region.error.clone()))
        .remedy("check the address, your credentials, and that the nodes are running")
        .remedy("other regions may still be available: pass their addresses with --server")
}

fn unresponsive(region: &RegionOverview) -> Option<Found> {
    if region.fault.as_deref() != Some(fault::UNRESPONSIVE) {
        return None;
    }
    let name = &region.region;
    let summary = format!(
        "the health of {name} is unknown: its replication link is up, but its nodes do not report their status"
    );
    let found = Found::new(
        Kind::HealthUnknown,
        Subject::Regions(vec![name.clone()]),
        summary,
    );
    Some(found.seen(region.error.clone()).remedy(format!(
        "check the nodes of {name} for a hung disk, overloaded CPUs or a saturated network, and restart any node that is stuck: {}",
        region.server
    )))
}
