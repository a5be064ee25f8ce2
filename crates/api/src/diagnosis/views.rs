//! Several regions' views of a store as one. A region that is cut off sees only itself, and takes all others for dead.

use super::{Kind, diagnose};
use crate::http::{Finding, Overview, PendingPod, RegionOverview};

/// After a start, names are known late and links are dialled again: on Kubernetes for up to half a minute.
const START_SECONDS: f64 = 45.0;

/// Of two views of a region, the more informative one is used. Regions come in the `order` given, then the others.
#[must_use]
pub fn together(views: Vec<Overview>, order: &[String], pending: &[PendingPod]) -> Overview {
    let mut whole = Overview {
        pending: pending.to_vec(),
        ..Overview::default()
    };
    for view in views {
        for region in view.regions {
            let mut known = whole.regions.iter_mut();
            match known.find(|known| known.region == region.region) {
                Some(known) if information(&region) > information(known) => *known = region,
                Some(_) => {}
                None => whole.regions.push(region),
            }
        }
        if whole.findings.is_empty() {
            whole.findings = view.findings;
        } else {
            // A slow link may keep its own finding from reaching the other regions in time.
            let is_slow_link = |one: &Finding| one.name == Kind::LinkTooSlow.as_str();
            whole
                .findings
                .extend(view.findings.into_iter().filter(is_slow_link));
        }
    }
    let place = |region: &RegionOverview| order.iter().position(|name| *name == region.region);
    whole
        .regions
        .sort_by_key(|region| place(region).unwrap_or(usize::MAX));
    whole.findings = diagnose(&whole);
    whole
}

/// Ranks the views of a region: a complete response, a partial one, a known cause of failure, and nothing.
fn information(region: &RegionOverview) -> u8 {
    match &region.status {
        Some(_) if region.error.is_none() => 3,
        Some(_) => 2,
        None => {
            let error = region.error.as_deref().unwrap_or_default();
            u8::from(region.fault.is_some() || error.contains(super::CRASH_LOOP))
        }
    }
}

/// Whether a node has started so recently that others may not have found it yet.
#[must_use]
pub fn has_new_node(overview: &Overview) -> bool {
    let regions = overview.regions.iter();
    let mut nodes = regions.flat_map(|region| region.status.iter().chain(&region.others));
    nodes.any(|node| {
        node.uptime_seconds
            .is_some_and(|seconds| seconds < START_SECONDS)
    })
}

/// Whether a start or a restart of a node could be all there is to a finding.
#[must_use]
pub fn may_be_of_a_start(finding: &Finding) -> bool {
    use Kind::{
        CollectionsDiffer, LagAboveObjective, LeaderMissing, LinkDown, NodeDown, RegionSilent,
        RegionsCutOff,
    };
    let passing = [
        RegionsCutOff,
        RegionSilent,
        LeaderMissing,
        NodeDown,
        LinkDown,
        LagAboveObjective,
        CollectionsDiffer,
        Kind::LinkTooSlow,
        Kind::HealthUnknown,
        Kind::HomeAway,
        Kind::StockStranded,
        Kind::BackupBehind,
    ];
    passing.iter().any(|kind| kind.as_str() == finding.name)
        && finding
            .seconds
            .is_none_or(|seconds| seconds < 2.0 * START_SECONDS)
}

/// Whether `asked` is cut off from a larger side, which has `other`. That is no reason to remove `other`.
#[must_use]
pub fn is_cut_off_from_more(overview: &Overview, asked: &str, other: &str) -> bool {
    let is_cut = |finding: &&Finding| finding.name == Kind::RegionsCutOff.as_str();
    let away = Vec::from_iter(
        overview
            .findings
            .iter()
            .filter(is_cut)
            .flat_map(|finding| finding.subject.split(", ")),
    );
    let up = overview
        .regions
        .iter()
        .filter(|region| region.status.is_some() && !away.contains(&region.region.as_str()));
    let up = Vec::from_iter(up.map(|region| region.region.as_str()));
    away.contains(&asked) && up.contains(&other) && up.len() > away.len()
}
