//! Links that work, but have too little bandwidth for the write rate.

use std::collections::BTreeSet;

use crate::http::{Finding, Overview, SlowLink, StatusWithChores};

use super::{Found, Kind, Subject, explain};

/// The findings for a node's `slowLinks`, which an overview does not carry.
#[doc(hidden)]
#[must_use]
pub fn slow_links(node: &StatusWithChores) -> Vec<Finding> {
    let found = |link: &SlowLink| slow(&link.from, &node.status.region).seen(evidence(link));
    explain::grouped(node.slow_links.iter().map(found).collect())
}

/// The overview's findings include the results of [`slow_links()`].
pub(super) fn look(overview: &Overview) -> Vec<Found> {
    let (reported, mut seen) = (overview.findings.iter(), BTreeSet::new());
    reported
        .filter(|one| one.name == Kind::LinkTooSlow.as_str() && seen.insert(one.subject.clone()))
        .filter_map(|one| {
            let (from, to) = one.subject.split_once(':')?;
            Some(slow(from, to).seen(one.evidence.clone()))
        })
        .collect()
}

fn slow(from: &str, to: &str) -> Found {
    let summary = format!("the link from {from} to {to} is up, but too slow for the write rate");
    let (from, to) = (from.to_owned(), to.to_owned());
    Found::new(Kind::LinkTooSlow, Subject::Link { from, to }, summary)
        .remedy("reduce the write rate, or give the link more bandwidth")
}

fn evidence(link: &SlowLink) -> Vec<String> {
    let rate = |bytes: u64| match bytes {
        0..1000 => format!("{bytes} B/s"),
        _ => format!("{} kB/s", bytes / 1000),
    };
    let outlook = match link.catch_up_seconds {
        None => "is not shrinking".to_owned(),
        Some(seconds @ 0..120) => format!("will be gone in about {seconds} seconds"),
        Some(seconds @ 120..7200) => format!("will be gone in about {} minutes", seconds / 60),
        Some(seconds) => format!("will be gone in about {} hours", seconds / 3600),
    };
    let mut evidence = vec![
        format!("the link delivers {}", rate(link.bytes_per_second)),
        format!("the backlog of {} entries {outlook}", link.backlog_entries),
    ];
    if let Some(limit) = link.bandwidth_limit {
        evidence.push(format!("objectives.bandwidthLimit allows {}", rate(limit)));
    }
    evidence
}
