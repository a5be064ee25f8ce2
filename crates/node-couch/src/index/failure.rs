//! Decides when an index is updated in the background again after an update has failed.
//!
//! A failing update can hold the node's whole memory budget for seconds, and no client bounds the retries of a background task.

use std::time::Duration;

use tokio::time::Instant;

use crate::error::Error;

pub(super) const PAUSE_MIN: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_mins(10);

/// Consecutive failed updates of one index.
#[derive(Clone, Copy)]
pub(super) struct Failure {
    pause: Duration,
    retry_at: Instant,
    /// The error will probably recur, so a retry is useful only if the index is still in use.
    awaits_query: bool,
}

impl Failure {
    /// The pause doubles with each retry. Queries that fail during the pause do not lengthen it.
    pub(super) fn after(earlier: Option<Failure>, error: &Error, now: Instant) -> Failure {
        let (pause, retry_at): (Duration, Instant) = match earlier {
            Some(earlier) if now < earlier.retry_at => (earlier.pause, earlier.retry_at),
            _ => {
                let pause = earlier.map_or(PAUSE_MIN, |earlier| PAUSE_MAX.min(2 * earlier.pause));
                (pause, now + pause)
            }
        };
        Failure {
            pause,
            retry_at,
            // A function that always exceeds its time or memory gets a temporary error too.
            awaits_query: !error.is_temporary() || pause == PAUSE_MAX,
        }
    }

    pub(super) fn record_query(&mut self) {
        self.awaits_query = false;
    }

    pub(super) fn allows_retry(&self, now: Instant) -> bool {
        !self.awaits_query && now >= self.retry_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn busy() -> Error {
        Error::new(503, "service_unavailable", "")
    }

    #[test]
    fn the_pause_after_temporary_errors_doubles_until_retries_need_a_query() {
        let (mut now, mut failure) = (Instant::now(), None);
        for pause_seconds in [10, 20, 40, 80, 160, 320, 600, 600] {
            let mut failed = Failure::after(failure, &busy(), now);
            now += Duration::from_secs(pause_seconds);
            assert_eq!(failed.allows_retry(now), pause_seconds < 600);
            failed.record_query();
            assert!(!failed.allows_retry(now - Duration::from_millis(1)));
            assert!(failed.allows_retry(now));
            failure = Some(failed);
        }
    }

    #[test]
    fn a_burst_of_failed_queries_does_not_lengthen_the_pause() {
        let now = Instant::now();
        let failure = (0..100).fold(None, |earlier, _| {
            Some(Failure::after(earlier, &busy(), now))
        });
        assert!(failure.unwrap().allows_retry(now + PAUSE_MIN));
    }

    #[test]
    fn a_permanent_error_is_retried_only_after_both_a_query_and_the_pause() {
        let now = Instant::now();
        let mut failure = Failure::after(None, &Error::too_large(""), now);
        assert!(!failure.allows_retry(now + 100 * PAUSE_MAX));
        failure.record_query();
        assert!(!failure.allows_retry(now));
        assert!(failure.allows_retry(now + PAUSE_MIN));
    }
}
