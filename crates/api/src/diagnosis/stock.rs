//! Escrow counters that are negative, or whose stock cannot be sold.

use std::collections::BTreeSet;

use crate::http::{Finding, StatusWithChores};

use super::world::World;
use super::{Found, Kind, Subject, explain, named};

/// The findings for a node's `escrow` status, which an overview does not carry.
#[doc(hidden)]
#[must_use]
pub fn unsellable_stock(node: &StatusWithChores) -> Vec<Finding> {
    let (region, mut found) = (&node.status.region, Vec::new());
    for stock in node.escrow.iter().flat_map(|escrow| &escrow.stock) {
        let [negative, stranded] = possible(&stock.collection);
        if stock.negative > 0 {
            found.push(negative.seen([format!("keys below 0 in {region}: {}", stock.negative)]));
        }
        if stock.stranded > 0 {
            found.push(stranded.seen([format!(
                "keys that {region} cannot sell in full without {}: {}",
                named(&stock.unreachable),
                stock.stranded
            )]));
        }
    }
    explain::grouped(found)
}

/// Merges the results of [`unsellable_stock`], for the collections that the caller may see.
pub(super) fn look(world: &World<'_>, reported: &[Finding]) -> Vec<Found> {
    let collections = world.statuses().flat_map(|status| &status.collections);
    let visible = BTreeSet::from_iter(collections.map(|one| one.name.as_str()));
    let with_evidence = |found: Found| {
        let subject = found.subject.to_string();
        let same = reported
            .iter()
            .filter(|one| one.name == found.kind.as_str() && one.subject == subject);
        let evidence = Vec::from_iter(same.flat_map(|one| one.evidence.clone()));
        (!evidence.is_empty()).then(|| found.seen(evidence))
    };
    visible
        .into_iter()
        .flat_map(possible)
        .filter_map(with_evidence)
        .collect()
}

fn possible(collection: &str) -> [Found; 2] {
    let found = |kind, problem| {
        Found::new(
            kind,
            Subject::Collection(collection.to_owned()),
            format!("collection {collection} has {problem}"),
        )
    };
    [
        found(Kind::StockNegative, "negative stock, although its minimum is 0")
            .remedy("check which orders were oversold, then increment each negative key to its real stock"),
        found(Kind::StockStranded, "stranded stock, which cannot be sold while a region is unreachable")
            .remedy("reconnect the region; if it is permanently lost, remove it from the manifest, so that the others inherit its shares"),
    ]
}
