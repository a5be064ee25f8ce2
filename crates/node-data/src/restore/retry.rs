//! Repeats a step of a restore after a temporary error that has certainly written nothing.
//!
//! The operator never repeats a restore that has rejected keys, because a second run can undo recent writes of clients.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use atoll_api::http::Reason;
use atoll_node_host::memory::MemoryError;
use atoll_node_raft::write_error::WriteError;

use crate::DataError;

const TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(1);

/// Retries for up to [`TIMEOUT`]. Clones share one timeout for errors that reject a key, so that waits do not add up over keys.
///
/// A write whose failure would leave a key partly restored uses its own instance.
#[derive(Clone, Default)]
pub(crate) struct Retry {
    has_timed_out: Arc<AtomicBool>,
}

impl Retry {
    /// For a step whose failure ends the restore.
    pub(crate) async fn step<'a, T>(
        attempt: impl FnMut() -> BoxFuture<'a, Result<T, DataError>>,
    ) -> Result<T, DataError> {
        Retry::default().run(is_rejection, attempt).await
    }

    /// `rejects_key` selects the errors after which the caller continues with other keys.
    pub(super) async fn run<'a, T>(
        &self,
        rejects_key: fn(&DataError) -> bool,
        mut attempt: impl FnMut() -> BoxFuture<'a, Result<T, DataError>>,
    ) -> Result<T, DataError> {
        let deadline: Instant = Instant::now() + TIMEOUT;
        loop {
            let error: DataError = match attempt().await {
                Err(error) if is_temporary(&error) => error,
                result => return result,
            };
            let is_late: bool = Instant::now() >= deadline;
            let has_timed_out: bool =
                rejects_key(&error) && self.has_timed_out.fetch_or(is_late, Ordering::Relaxed);
            if is_late || has_timed_out {
                return Err(error);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

fn is_temporary(error: &DataError) -> bool {
    if affects_only_key(error) {
        let reason: Reason = error.reason();
        // Only another region can accept the write of a draining one.
        return reason.is_retryable() && reason != Reason::Draining;
    }
    matches!(
        error,
        DataError::Memory(MemoryError::Busy) | DataError::Write(WriteError::Overloaded)
    )
}

pub(super) fn is_rejection(error: &DataError) -> bool {
    matches!(error, DataError::Write(WriteError::Rejected(_)))
}

/// Whether nothing was written, and other keys may succeed. A text that never fits a worker also causes `FunctionsBusy`.
pub(super) fn affects_only_key(error: &DataError) -> bool {
    matches!(
        error,
        DataError::NotMerged
            | DataError::FunctionsBusy
            | DataError::Write(WriteError::Rejected(_))
            | DataError::Memory(MemoryError::NodeTooSmall { .. })
    )
}

#[cfg(test)]
mod tests {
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
        let result = retry.run(affects_only_key, || {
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
    async fn rejected_keys_share_one_timeout() {
        let errors: [fn() -> DataError; 2] = [|| DataError::FunctionsBusy, home_away];
        for error in errors {
            let retry = Retry::default();
            assert_eq!(fail_first(&retry, 3, error).await, ("restored", 4));
            assert_eq!(fail_first(&retry, 99, error).await, ("key rejected", 61));
            assert_eq!(fail_first(&retry, 99, error).await, ("key rejected", 1));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_node_is_always_retried() {
        let errors: [fn() -> DataError; 2] = [
            || MemoryError::Busy.into(),
            || WriteError::Overloaded.into(),
        ];
        let retry = Retry::default();
        for busy in errors {
            assert_eq!(fail_first(&retry, 99, busy).await, ("job failed", 61));
            assert_eq!(fail_first(&retry, 3, busy).await, ("restored", 4));
        }
        assert_eq!(fail_first(&retry, 3, home_away).await, ("restored", 4));
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_waits_for_busy_functions_after_the_shared_timeout() {
        let retry = Retry::default();
        assert_eq!(fail_first(&retry, 99, home_away).await.0, "key rejected");
        let mut results = vec![Ok(()), Err(DataError::FunctionsBusy)];
        let attempt = || std::future::ready(results.pop().unwrap()).boxed();
        assert!(retry.run(is_rejection, attempt).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn unknown_outcomes_and_permanent_errors_are_not_retried() {
        let retry = Retry::default();
        let unknown = || DataError::Unanswered;
        assert_eq!(fail_first(&retry, 1, unknown).await, ("job failed", 1));
        let stalled = || WriteError::DiskStalled.into();
        assert_eq!(fail_first(&retry, 1, stalled).await, ("job failed", 1));
        let permanent = || DataError::NotMerged;
        assert_eq!(fail_first(&retry, 1, permanent).await, ("key rejected", 1));
    }
}
