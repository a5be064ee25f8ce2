//! Values that anti-entropy repair has removed. The conflict ledger cannot list them: see docs/develop/comparing.md.

use crate::http::{Finding, StatusWithChores};

use super::{Found, Kind, Subject, explain};

/// The finding for a leader's `removedByRepair`, which an overview does not carry.
#[doc(hidden)]
#[must_use]
pub fn removed_by_repair(node: &StatusWithChores) -> Vec<Finding> {
    let Some(count) = node
        .removed_by_repair
        .filter(|_| node.status.leads != Some(false))
    else {
        return Vec::new();
    };
    let region = &node.status.region;
    let summary = format!(
        "anti-entropy repair in {region} removed values that are not in the conflict ledger"
    );
    let remedy = format!(
        "review them with `atoll differences --region {region}`, and write back any that were correct"
    );
    let found = Found::new(
        Kind::DifferenceRepaired,
        Subject::Regions(vec![region.clone()]),
        summary,
    )
    .seen([format!("records affected in the last day: {count}")])
    .remedy(remedy);
    explain::grouped(vec![found])
}
