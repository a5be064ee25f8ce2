//! Whether a store's archive is up to date, and how far a backup or a restore is.

use atoll_api::diagnosis::{Kind, may_be_of_a_start};
use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};
use atoll_api::manifest::{ArchiveRestore, JobStatus};
use jiff::Timestamp;

use super::conditions::{Holds, dated};
use super::{ConditionState, Found};
use crate::observe::Observed;

/// How far a StoreBackup or a StoreRestore is, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JobProgress {
    /// It has not begun, or is begun again.
    Waits(String),
    Runs(String),
    Done(String),
    /// Nothing more is tried.
    Failed(String),
}

/// Absent for a store that declares no archive.
pub(super) fn backed_up(found: &Found<'_>) -> Option<ConditionState> {
    let settings = found.declared.manifest.backup.as_ref()?;
    let new = |holds, reason, message: String| {
        Some(ConditionState::new(
            ConditionKind::BackedUp,
            holds,
            reason,
            message,
        ))
    };
    let stopped = found.observed.findings.iter().flatten().find(|finding| {
        finding.name == Kind::BackupBehind.as_str()
            && finding.subject == settings.region.as_str()
            && !(found.observed.is_starting() && may_be_of_a_start(finding))
    });
    if let Some(finding) = stopped {
        let message = format!(
            "{}. Recover that region, or change spec.backup.region",
            finding.summary
        );
        return new(Holds::False, ConditionReason::BackupBehind, message);
    }
    let Some(said) = found
        .observed
        .said(found.observed.archive_writer(&settings.region))
    else {
        return new(
            Holds::Unknown,
            ConditionReason::NotKnown,
            format!(
                "region {}, which writes the archive, is unreachable",
                settings.region
            ),
        );
    };
    let status = said
        .backup
        .as_ref()
        .filter(|status| status.settings.to == settings.to);
    match status.map(|status| (status.why_behind(), status.from, &status.last)) {
        Some((Some(why), ..)) => new(Holds::False, ConditionReason::BackupBehind, why),
        Some((None, Some(from), Some(last))) => new(
            Holds::True,
            ConditionReason::UpToDate,
            format!(
                "{} can restore any point in time since {from}; the last backup is {last}",
                settings.to
            ),
        ),
        Some(_) | None => new(
            Holds::False,
            ConditionReason::BackupBehind,
            format!(
                "region {} has not finished a backup in {} yet",
                settings.region, settings.to
            ),
        ),
    }
}

/// The restore that the store's data came from. The status outlives the region that read the archive, but not the data.
pub(super) fn restore(
    observed: &Observed,
    before: Option<ArchiveRestore>,
) -> Option<ArchiveRestore> {
    let reported = observed
        .answering()
        .filter_map(|(_, said)| said.restore.clone());
    let has_data = observed
        .regions
        .values()
        .any(|seen| seen.has_volumes || seen.is_active());
    reported
        .max_by_key(|restore| restore.completed_at)
        .or(before.filter(|_| has_data))
}

pub(crate) fn of_job(
    progress: &JobProgress,
    before: Option<&JobStatus>,
    generation: Option<i64>,
    now: Timestamp,
) -> JobStatus {
    let (holds, reason, message) = match progress {
        JobProgress::Waits(why) => (Holds::False, ConditionReason::TryingAgain, why),
        JobProgress::Runs(how_far) => (Holds::False, ConditionReason::Running, how_far),
        JobProgress::Done(what) => (Holds::True, ConditionReason::Done, what),
        JobProgress::Failed(why) => (Holds::False, ConditionReason::Refused, why),
    };
    let mut states = vec![ConditionState::new(
        ConditionKind::Complete,
        holds,
        reason,
        message,
    )];
    if matches!(progress, JobProgress::Failed(_)) {
        states.push(ConditionState::new(
            ConditionKind::Failed,
            Holds::True,
            reason,
            message,
        ));
    }
    let before = before.map_or(&[][..], |status| &status.conditions);
    JobStatus {
        observed_generation: generation,
        region: None,
        conditions: dated(states, before, generation, now),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::scenarios::{at_rest, world};

    #[test]
    fn a_restore_stays_in_the_status_until_the_data_is_gone() {
        let report = "isConverged: true\n      restore: { archive: 's3://b/shop', pointInTime: '2026-01-01T10:00:00Z', completedAt: '2026-01-01T11:00:00Z' }";
        let status = restore(
            &world(&at_rest().replacen("isConverged: true", report, 1)),
            None,
        );
        assert!(status.is_some());
        assert_eq!(restore(&world(&at_rest()), status.clone()), status);
        assert_eq!(restore(&Observed::default(), status), None);
    }
}
