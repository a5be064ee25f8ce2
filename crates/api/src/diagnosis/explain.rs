//! Which finding explains which: what ends with another one is told beside it.

use crate::http::{Explained, Finding};

use super::{Found, Kind, Subject};

/// Puts findings, worst first, under those that explain them.
pub(super) fn grouped(found: Vec<Found>) -> Vec<Finding> {
    let mut groups: Vec<Vec<Found>> = Vec::new();
    for finding in found {
        let explains = |group: &&mut Vec<Found>| group.iter().any(|f| f.explains(&finding));
        match groups.iter_mut().find(explains) {
            Some(group) => group.push(finding),
            None => groups.push(vec![finding]),
        }
    }
    groups.into_iter().filter_map(shown).collect()
}

fn shown(group: Vec<Found>) -> Option<Finding> {
    let mut group = group.into_iter();
    let first = group.next()?;
    let explained = |found: Found| Explained {
        name: found.kind.to_string(),
        subject: found.subject.to_string(),
        summary: found.summary,
    };
    Some(Finding {
        name: first.kind.to_string(),
        subject: first.subject.to_string(),
        summary: first.summary,
        seconds: first.seconds,
        evidence: first.evidence,
        explains: group.map(explained).collect(),
        remedies: first.remedies,
    })
}

impl Found {
    /// Whether `other` ends when this does.
    fn explains(&self, other: &Found) -> bool {
        use Kind::{
            BackupBehind, CannotLeave, CertificateExpiring, CertificateUnused, ChoreFailing,
            ClockSkew, CollectionsDiffer, ConflictRateJump, ConstraintBroken, DiskFilling,
            EntryQuarantined, FileDamaged, HomeAway, JoinWaits, LagAboveObjective, LeaderMissing,
            LinkDown, LinkPaused, MajorityLost, NodeDown, RegionLetGo, RegionSilent, RegionsCutOff,
            RegionsDiffer, RolledBack, TelemetryDropped, TwoStores, UnknownCa, VolumePending,
            WritesStopped, WrongEndpoint,
        };
        let is_near = || {
            let regions = self.subject.regions();
            let others = other.subject.regions();
            others.iter().any(|region| regions.contains(region))
        };
        // The wrong clock of one node stops nothing else.
        if self.kind == ClockSkew && matches!(self.subject, Subject::Node { .. }) {
            return false;
        }
        // Any worse finding about the same region is the likely cause.
        if other.kind == Kind::ConsensusStalled {
            return is_near();
        }
        match self.kind {
            CannotLeave | JoinWaits => {
                let regions = other.subject.regions();
                let is_waited_for = |region: &&str| self.waits_for.iter().any(|r| r == region);
                let is_away = [RegionSilent, RegionsCutOff, LeaderMissing, MajorityLost];
                is_away.contains(&other.kind) && regions.iter().any(is_waited_for)
            }
            Kind::CrashLoop if matches!(other.kind, CannotLeave | JoinWaits) => {
                let regions = self.subject.regions();
                other
                    .waits_for
                    .iter()
                    .any(|name| regions.contains(&name.as_str()))
            }
            Kind::CrashLoop
            | UnknownCa
            | WrongEndpoint
            | MajorityLost
            | LeaderMissing
            | RegionSilent
            | VolumePending => {
                let follows = [
                    LeaderMissing,
                    RegionSilent,
                    Kind::HealthUnknown,
                    RegionsCutOff,
                    WritesStopped,
                    NodeDown,
                    LinkDown,
                    LagAboveObjective,
                ];
                follows.contains(&other.kind) && is_near()
            }
            Kind::DiskStalled => {
                let follows = [LeaderMissing, WritesStopped, LinkDown, LagAboveObjective];
                (follows.contains(&other.kind) && is_near())
                    || (other.kind == NodeDown && other.subject == self.subject)
            }
            TwoStores | RegionLetGo => {
                let follows = [
                    TwoStores,
                    RegionLetGo,
                    RegionsCutOff,
                    LinkDown,
                    LagAboveObjective,
                ];
                follows.contains(&other.kind) && is_near()
            }
            RegionsCutOff => {
                matches!(other.kind, LinkDown | LinkPaused | LagAboveObjective) && is_near()
            }
            RolledBack | ClockSkew | FileDamaged | DiskFilling => {
                other.kind == WritesStopped && is_near()
            }
            EntryQuarantined | LinkDown | LinkPaused | Kind::LinkTooSlow => {
                let is_of_the_link = self.subject == other.subject;
                matches!(other.kind, LinkDown | LagAboveObjective) && is_of_the_link
            }
            WritesStopped
            | NodeDown
            | CollectionsDiffer
            | LagAboveObjective
            | CertificateUnused
            | CertificateExpiring
            | ConflictRateJump
            | ConstraintBroken
            | TelemetryDropped
            | BackupBehind
            | RegionsDiffer
            | HomeAway
            | ChoreFailing
            | Kind::HealthUnknown
            | Kind::DiskSlow
            | Kind::ConsensusStalled
            | Kind::StockNegative
            | Kind::StockStranded
            | Kind::NoMajority
            | Kind::SubjectsOverlap
            | Kind::UsersDiffer => false,
        }
    }
}

impl Subject {
    fn regions(&self) -> Vec<&str> {
        match self {
            Subject::Regions(regions) => regions.iter().map(String::as_str).collect(),
            Subject::Node { region, .. } | Subject::Volume { region, .. } => vec![region],
            Subject::Link { from, to } => vec![from, to],
            Subject::Collection(_) | Subject::Collector => Vec::new(),
        }
    }
}

impl std::fmt::Display for Subject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Subject::Regions(regions) => f.write_str(&regions.join(", ")),
            Subject::Node { node, .. } => f.write_str(node),
            Subject::Link { from, to } => write!(f, "{from}:{to}"),
            Subject::Collection(name) => f.write_str(name),
            Subject::Volume { pod, .. } => f.write_str(pod),
            Subject::Collector => f.write_str("collector"),
        }
    }
}
