//! Decides what a restore does after a temporary error.
//!
//! [`Retry`] repeats an attempt that has certainly written nothing. A key that still fails is counted as rejected, and the restore
//! continues. At the end, [`Rejections`] decides whether the operator should repeat the job.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use atoll_core::{CollectionName, DataType, Key};
use atoll_node_host::memory::MemoryError;
use atoll_node_raft::write_error::WriteError;
use atoll_node_region::backup::jobs::Failure;

use crate::DataError;

const TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(1);

/// Retries for up to [`TIMEOUT`]. After one timeout, neither it nor its clones wait again, so that timeouts do not add up over keys.
#[derive(Clone)]
pub(super) struct Retry {
    applies_to: fn(&DataError) -> bool,
    has_timed_out: Arc<AtomicBool>,
}

impl Retry {
    pub(super) fn while_busy() -> Retry {
        Retry {
            applies_to: is_busy,
            has_timed_out: Arc::default(),
        }
    }

    /// Also waits for a home region or a constraint, because a repeated job cannot complete a partly restored key.
    pub(super) fn for_later_part() -> Retry {
        Retry {
            applies_to: |error| affects_only_key(error) && error.reason().is_retryable(),
            has_timed_out: Arc::default(),
        }
    }

    pub(super) async fn run<'a, T>(
        &self,
        mut attempt: impl FnMut() -> BoxFuture<'a, Result<T, DataError>>,
    ) -> Result<T, DataError> {
        let deadline: Instant = Instant::now() + TIMEOUT;
        while Instant::now() < deadline && !self.has_timed_out.load(Ordering::Relaxed) {
            match attempt().await {
                Err(error) if (self.applies_to)(&error) => {}
                result => return result,
            }
            tokio::time::sleep(PAUSE).await;
        }
        self.has_timed_out.store(true, Ordering::Relaxed);
        attempt().await
    }
}

/// What the rejected keys mean for a repeat of the job.
#[derive(Default)]
pub(super) struct Rejections {
    temporary: u64,
    example: Option<Failure>,
    is_final: bool,
}

impl Rejections {
    /// Notes a key of which nothing was written. A repeat restores it, or reports it again.
    pub(super) fn note(&mut self, collection: &CollectionName, key: &Key, why: &Failure) {
        if why.reason.is_retryable() {
            self.temporary += 1;
            self.example.get_or_insert_with(|| {
                let detail = format!("{collection} {:?}: {}", key.as_str(), why.detail);
                Failure::new(why.reason, detail)
            });
        }
    }

    pub(super) fn forbid_repeat(&mut self) {
        self.is_final = true;
    }

    /// The failure that makes the operator repeat the job, if that is both useful and safe.
    pub(super) fn retryable_failure(&self) -> Option<Failure> {
        let example = self.example.as_ref().filter(|_| !self.is_final)?;
        let detail = format!(
            "keys rejected for a temporary reason: {}; for example, {}",
            self.temporary, example.detail
        );
        Some(Failure::new(example.reason, detail))
    }
}

/// Increments and removed elements leave no timestamp, so a repeat would undo those that have not reached the archive yet.
pub(super) fn is_safe_to_repeat(data_type: DataType) -> bool {
    matches!(
        data_type,
        DataType::Register | DataType::Document | DataType::Text | DataType::Revisions
    )
}

/// Whether memory, workers or the write queue are in use. Nothing was written.
pub(super) fn is_busy(error: &DataError) -> bool {
    matches!(
        error,
        DataError::FunctionsBusy
            | DataError::Memory(MemoryError::Busy)
            | DataError::Write(WriteError::Overloaded)
    )
}

/// Whether nothing was written, and other keys may succeed. A text that never fits a worker makes the node look busy.
pub(super) fn affects_only_key(error: &DataError) -> bool {
    is_busy(error)
        || matches!(
            error,
            DataError::NotMerged
                | DataError::Write(WriteError::Rejected(_))
                | DataError::Memory(MemoryError::NodeTooSmall { .. })
        )
}

#[cfg(test)]
mod tests {
    use atoll_api::http::Reason;
    use atoll_core::intent::Refusal;
    use futures_util::FutureExt as _;

    use super::*;

    fn home_away() -> DataError {
        Refusal::HomeAway.because("away".to_owned()).into()
    }

    /// Returns the outcome and the number of attempts.
    async fn fail_first(
        retry: &Retry,
        count: usize,
        error: fn() -> DataError,
    ) -> (&'static str, usize) {
        let mut attempts = 0;
        let result = retry.run(|| {
            attempts += 1;
            std::future::ready((attempts > count).then_some(()).ok_or_else(error)).boxed()
        });
        let outcome = match result.await {
            Ok(()) => "restored",
            Err(error) if affects_only_key(&error) => "key rejected",
            Err(_) => "job failed",
        };
        (outcome, attempts)
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_node_is_retried_until_the_first_timeout() {
        let errors: [fn() -> DataError; 3] = [
            || DataError::FunctionsBusy,
            || MemoryError::Busy.into(),
            || WriteError::Overloaded.into(),
        ];
        for busy in errors {
            let retry = Retry::while_busy();
            assert_eq!(fail_first(&retry, 3, busy).await, ("restored", 4));
            assert_eq!(fail_first(&retry, 99, busy).await, ("key rejected", 61));
            assert_eq!(fail_first(&retry, 99, busy).await, ("key rejected", 1));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_later_part_waits_for_its_home_region() {
        let (first, later) = (Retry::while_busy(), Retry::for_later_part());
        assert_eq!(fail_first(&first, 3, home_away).await, ("key rejected", 1));
        assert_eq!(fail_first(&later, 3, home_away).await, ("restored", 4));
    }

    #[tokio::test(start_paused = true)]
    async fn unknown_outcomes_and_permanent_errors_are_not_retried() {
        for retry in [Retry::while_busy(), Retry::for_later_part()] {
            let unknown = || DataError::Unanswered;
            assert_eq!(fail_first(&retry, 1, unknown).await, ("job failed", 1));
            let stalled = || WriteError::DiskStalled.into();
            assert_eq!(fail_first(&retry, 1, stalled).await, ("job failed", 1));
            let permanent = || DataError::NotMerged;
            assert_eq!(fail_first(&retry, 1, permanent).await, ("key rejected", 1));
        }
    }

    #[test]
    fn temporary_rejections_fail_the_job_unless_a_repeat_is_unsafe() {
        let (name, key): (CollectionName, Key) = ("c".parse().unwrap(), "k".parse().unwrap());
        let mut rejections = Rejections::default();
        rejections.note(&name, &key, &DataError::NotMerged.into());
        assert!(rejections.retryable_failure().is_none());
        rejections.note(&name, &key, &home_away().into());
        rejections.note(&name, &key, &DataError::FunctionsBusy.into());
        let Failure { reason, detail } = rejections.retryable_failure().unwrap();
        assert_eq!(reason, Reason::HomeAway);
        assert!(detail.contains(r#"2; for example, c "k""#), "{detail}");
        rejections.forbid_repeat();
        assert!(rejections.retryable_failure().is_none());
    }
}
