//! Disks that complete their syncs, but so slowly that writes can time out.

use crate::http::{Finding, Overview, Status, StatusWithChores};

use super::{Found, Kind, explain, nodes};

/// The finding for a node's `slowSyncSeconds`, which an overview does not carry.
#[doc(hidden)]
#[must_use]
pub fn slow_disk(node: &StatusWithChores) -> Vec<Finding> {
    let found = node
        .slow_sync_seconds
        .map(|seconds| slow(&node.status).seen([format!("the last sync took {seconds:.1} s")]));
    explain::grouped(Vec::from_iter(found))
}

/// The overview's findings include the results of [`slow_disk`].
pub(super) fn look(overview: &Overview) -> Vec<Found> {
    let regions = overview.regions.iter();
    regions
        .flat_map(|region| region.status.iter().chain(&region.others))
        .filter_map(|status| {
            let found = slow(status);
            // Unlike the subject, the summary also identifies the region.
            let reported = overview
                .findings
                .iter()
                .find(|one| one.summary == found.summary)?;
            Some(found.seen(reported.evidence.clone()))
        })
        .collect()
}

fn slow(status: &Status) -> Found {
    let Status { node, region, .. } = status;
    let summary = format!("the disk of node {node} in region {region} is slow");
    Found::new(Kind::DiskSlow, nodes::of(status), summary)
        .remedy("check the volume's IOPS and burst limits, or reduce the load")
}
