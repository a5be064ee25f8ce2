//! Separates the temporary errors of a restore from those that one key causes.
//!
//! A restore with rejected keys is final, whereas the operator repeats a restore that has failed for a temporary reason.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use atoll_node_host::memory::MemoryError;
use atoll_node_raft::write_error::WriteError;

use crate::DataError;

const BUSY_TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(1);

/// Repeats `attempt` while other requests hold the memory or the workers, for up to [`BUSY_TIMEOUT`].
pub(super) async fn while_busy<'a, T>(
    mut attempt: impl FnMut() -> BoxFuture<'a, Result<T, DataError>>,
) -> Result<T, DataError> {
    let deadline: Instant = Instant::now() + BUSY_TIMEOUT;
    while Instant::now() < deadline {
        match attempt().await {
            Err(DataError::FunctionsBusy | DataError::Memory(MemoryError::Busy)) => {}
            result => return result,
        }
        tokio::time::sleep(PAUSE).await;
    }
    attempt().await
}

/// Whether the restore counts the key as rejected after [`while_busy`], and continues.
///
/// A text that never fits a worker beside the node's caches also causes `FunctionsBusy`, and must not block the other keys.
pub(super) fn is_permanent_for_key(error: &DataError) -> bool {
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
    use atoll_core::intent::Rejection;
    use futures_util::FutureExt as _;

    use super::*;

    /// Returns the outcome and the number of attempts.
    async fn fail_first(count: usize, error: fn() -> DataError) -> (&'static str, usize) {
        let mut attempts = 0;
        let result = while_busy(|| {
            attempts += 1;
            std::future::ready((attempts > count).then_some(()).ok_or_else(error)).boxed()
        });
        let outcome = match result.await {
            Ok(()) => "restored",
            Err(error) if is_permanent_for_key(&error) => "key rejected",
            Err(_) => "job failed",
        };
        (outcome, attempts)
    }

    #[tokio::test(start_paused = true)]
    async fn a_temporary_error_is_retried_or_fails_the_job() {
        let errors: [fn() -> DataError; 2] =
            [|| DataError::FunctionsBusy, || MemoryError::Busy.into()];
        for busy in errors {
            assert_eq!(fail_first(3, busy).await, ("restored", 4));
        }
        assert_eq!(fail_first(1000, errors[1]).await, ("job failed", 61));
        let stalled = || WriteError::DiskStalled.into();
        assert_eq!(fail_first(1, stalled).await, ("job failed", 1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_permanent_error_rejects_only_its_key() {
        let errors: [fn() -> DataError; 2] = [
            || DataError::NotMerged,
            || Rejection::TooLarge(String::new()).into(),
        ];
        for error in errors {
            assert_eq!(fail_first(1, error).await, ("key rejected", 1));
        }
        let never_fits = || DataError::FunctionsBusy;
        assert_eq!(fail_first(1000, never_fits).await, ("key rejected", 61));
    }
}
