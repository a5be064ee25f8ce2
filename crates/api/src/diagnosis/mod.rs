//! What is wrong with a store, worst first: a pure function of what its regions say.
//!
//! Each file looks for findings of its kind of subject, without regard to the others. [`explain`] then puts under one
//! finding what ends with it, so that a dead region is one finding and not six. Nothing is found in a store that is well,
//! that starts, or whose nodes restart one after the other: what passes by itself has [`PATIENCE_SECONDS`] to do so.

mod collections;
mod consensus;
mod crash_loops;
mod explain;
mod kind;
mod links;
mod members;
mod nodes;
mod regions;
mod roles;
mod slow_disks;
mod slow_links;
mod stock;
#[cfg(test)]
mod tests;
mod unknown;
mod views;
mod world;

use crate::http::{Finding, Overview, StatusWithChores};

pub use self::consensus::stalled_consensus;
pub use self::crash_loops::CRASH_LOOP;
pub use self::kind::Kind;
pub use self::nodes::AWAITING_DISK_SPACE;
pub use self::regions::has_lost_its_majority;
pub use self::slow_disks::slow_disk;
pub use self::slow_links::slow_links;
pub use self::stock::unsellable_stock;
pub use self::unknown::{findings_or_unknown, is_unidentified, unexplained, unreported};
pub use self::views::{has_new_node, is_cut_off_from_more, may_be_of_a_start, together};
use self::world::World;

/// How long something may be amiss that passes by itself: an election, a restart, a link that is dialled again.
pub const PATIENCE_SECONDS: f64 = 5.0;

/// What a finding is about.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Subject {
    Regions(Vec<String>),
    Node { node: String, region: String },
    Link { from: String, to: String },
    Collection(String),
    Volume { pod: String, region: String },
    Collector,
}

/// A finding before it is known what it explains.
#[derive(Clone, Debug, PartialEq)]
struct Found {
    kind: Kind,
    subject: Subject,
    summary: String,
    seconds: Option<f64>,
    evidence: Vec<String>,
    remedies: Vec<String>,
    /// Regions that it would not be there without.
    waits_for: Vec<String>,
}

impl Found {
    fn new(kind: Kind, subject: Subject, summary: impl Into<String>) -> Found {
        Found {
            kind,
            subject,
            summary: summary.into(),
            seconds: None,
            evidence: Vec::new(),
            remedies: Vec::new(),
            waits_for: Vec::new(),
        }
    }

    fn lasting(mut self, seconds: Option<f64>) -> Found {
        self.seconds = seconds;
        self
    }

    fn seen(mut self, evidence: impl IntoIterator<Item = String>) -> Found {
        self.evidence.extend(evidence);
        self
    }

    fn remedy(mut self, remedy: impl Into<String>) -> Found {
        self.remedies.push(remedy.into());
        self
    }
}

/// What is wrong, worst first. Of the findings that it has already, only those of [`failing_chores`] count, and only where
/// nothing else is found: a chore fails, too, while a region is away or a bucket is.
#[must_use]
pub fn diagnose(overview: &Overview) -> Vec<Finding> {
    let world = World::new(overview);
    let mut found = members::look(&world);
    found.extend(crash_loops::look(overview));
    found.extend(regions::look(&world));
    found.extend(nodes::look(&world));
    found.extend(links::look(&world));
    found.extend(consensus::look(&world, &overview.findings));
    found.extend(slow_disks::look(overview));
    found.extend(slow_links::look(overview));
    found.extend(collections::look(&world));
    found.extend(stock::look(&world, &overview.findings));
    found.extend(unknown::look(overview, &world));
    roles::add_consequences(&world, &mut found);
    // Findings of one kind stay in the order of regions.
    found.sort_by_key(|found| found.kind);
    // Only servers detect these kinds, and a newer server may report kinds that this version lacks.
    let is_reported = |finding: &&Finding| {
        let kind = Kind::ALL.iter().find(|kind| kind.as_str() == finding.name);
        kind.is_none_or(|kind| {
            *kind == Kind::SubjectsOverlap
                || (found.is_empty() && [Kind::UsersDiffer, Kind::ChoreFailing].contains(kind))
        })
    };
    let reported = Vec::from_iter(overview.findings.iter().filter(is_reported).cloned());
    [explain::grouped(found), reported].concat()
}

/// Those of a node whose every round has failed for a minute.
#[must_use]
pub fn failing_chores(said: &StatusWithChores) -> Vec<Finding> {
    let node = &said.status.node;
    let failing = said.chores.iter().filter_map(|chore| {
        let seconds = chore.failing_seconds.filter(|seconds| *seconds >= 60.0)?;
        let summary = format!("the background task {} on {node} keeps failing", chore.name);
        let found = Found::new(Kind::ChoreFailing, nodes::of(&said.status), summary);
        let found = found.lasting(Some(seconds)).seen(chore.last_error.clone());
        Some(found.remedy("fix the reported error; the task is retried automatically"))
    });
    explain::grouped(failing.collect())
}

/// That of a region's leader at which concurrent versions of users differ.
#[must_use]
pub fn contested_users(said: &StatusWithChores) -> Vec<Finding> {
    let contested = said.access.map_or(0, |access| access.contested);
    let found = (contested > 0 && said.status.leads == Some(true)).then(|| {
        let summary = format!("{contested} of the users, passwords and issuers were changed concurrently in different regions: only access that all versions grant applies");
        Found::new(Kind::UsersDiffer, nodes::of(&said.status), summary).remedy("find the marked entries with `atoll user list`, then put or remove each one again")
    });
    explain::grouped(Vec::from_iter(found))
}

/// The finding of a region's leader whose issuers share per-user keys.
#[must_use]
pub fn overlapping_subjects(status: &StatusWithChores) -> Vec<Finding> {
    let overlaps = status.access.and_then(|access| access.subject_overlaps);
    let found = (overlaps.is_some() && status.status.leads == Some(true)).then(|| {
        let summary = "a subject of an issuer can access the per-user keys of another issuer's subject, or of a local user".to_owned();
        Found::new(Kind::SubjectsOverlap, nodes::of(&status.status), summary)
            .remedy("list the overlaps with `atoll access`, then set the issuer's subjectPrefix or sharedSubjects")
    });
    explain::grouped(Vec::from_iter(found))
}

/// `eu`, `eu and us`, `eu, us and ap`.
fn named<S: AsRef<str>>(names: &[S]) -> String {
    match names {
        [] => String::new(),
        [one] => one.as_ref().to_owned(),
        [first @ .., last] => {
            let first: Vec<&str> = first.iter().map(AsRef::as_ref).collect();
            format!("{} and {}", first.join(", "), last.as_ref())
        }
    }
}
