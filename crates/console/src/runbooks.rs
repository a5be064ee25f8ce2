//! The pages of docs/runbooks, within the program: for nights without internet.

/// Name of an alert or a finding → what it means and what to do.
macro_rules! pages {
    ($($name:literal,)*) => {
        &[$(($name, include_str!(concat!("../../../docs/runbooks/Atoll", $name, ".md"))),)*]
    };
}

const PAGES: &[(&str, &str)] = pages![
    "AuthenticationFailing",
    "BackupBehind",
    "CannotLeave",
    "CertificateExpiring",
    "CertificateUnused",
    "ChoreFailing",
    "ClockSkew",
    "CollectionsDiffer",
    "ConflictRateJump",
    "ConsensusStalled",
    "ConstraintBroken",
    "CrashLoop",
    "DifferenceRepaired",
    "DiskFilling",
    "DiskFullSoon",
    "DiskSlow",
    "DiskStalled",
    "EntryQuarantined",
    "FeatureLevelBlocked",
    "FileDamaged",
    "HealthUnknown",
    "HomeAway",
    "JoinWaits",
    "LagAboveObjective",
    "LeaderMissing",
    "LinkDown",
    "LinkPaused",
    "LinkTooSlow",
    "LogNearBound",
    "MajorityLost",
    "MemoryPressure",
    "MergeFailing",
    "NoMajority",
    "NodeDown",
    "NotConverged",
    "NotRedundant",
    "OperatorDown",
    "OperatorFailing",
    "ReconcileStuck",
    "RedisErrors",
    "RegionLetGo",
    "RegionSilent",
    "RegionsCutOff",
    "RegionsDiffer",
    "RequestsFailing",
    "RolledBack",
    "RulesPending",
    "StockNegative",
    "StockStranded",
    "StoreStalled",
    "SubjectsOverlap",
    "TelemetryDropped",
    "TwoStores",
    "UnknownCa",
    "UsersDiffer",
    "VolumePending",
    "WritesStopped",
    "WrongEndpoint",
];

/// The page of an alert or a finding, however it is written: `AtollLinkDown`, `LinkDown`, `linkdown`.
#[must_use]
pub fn page(name: &str) -> Option<&'static str> {
    let wanted = name.to_ascii_lowercase();
    let wanted = wanted.strip_prefix("atoll").unwrap_or(&wanted);
    let mut pages = PAGES.iter();
    let found = pages.find(|(name, _)| name.eq_ignore_ascii_case(wanted));
    found.map(|(_, page)| *page)
}

/// All names.
pub fn names() -> impl Iterator<Item = &'static str> {
    PAGES.iter().map(|(name, _)| *name)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::collections::BTreeSet;

    use atoll_api::diagnosis::Kind;

    use super::*;

    #[test]
    fn every_page_is_in_the_program_and_every_finding_has_one() {
        let directory = "../../docs/runbooks";
        let files = std::fs::read_dir(directory).unwrap().map(|file| {
            let file = file.unwrap().path();
            file.file_stem().unwrap().to_str().unwrap().to_owned()
        });
        let within = names().map(|name| format!("Atoll{name}"));
        assert_eq!(
            files.collect::<BTreeSet<_>>(),
            within.collect::<BTreeSet<_>>()
        );
        for kind in Kind::ALL {
            assert!(page(kind.as_str()).is_some(), "{kind}");
        }
    }

    #[test]
    fn a_page_is_found_however_its_name_is_written() {
        for name in ["LinkDown", "AtollLinkDown", "linkdown"] {
            assert!(page(name).unwrap().starts_with("# AtollLinkDown"), "{name}");
        }
        assert_eq!(page("Nothing"), None);
    }
}
