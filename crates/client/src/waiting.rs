//! Retries a request until a timeout, after the usual attempts have failed.
//!
//! A request is repeated only if the server rejected it without effect, it was never sent, or it is idempotent. Connection
//! errors are retried only after a server has responded once, so that a wrong address fails promptly.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use atoll_api::http::Reason;

use crate::attempts::Made;
use crate::client::Client;
use crate::error::ClientError;

const PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) timeout: Duration,
    on_wait: fn(&ClientError, Duration),
    has_responded: AtomicBool,
}

impl Client {
    /// The same client, which retries each request for `timeout` while that is safe and the error is temporary. Before a retry,
    /// `on_wait` gets the error and the remaining time. An attempt that has started is not interrupted.
    #[doc(hidden)]
    #[must_use]
    pub fn waiting(mut self, timeout: Duration, on_wait: fn(&ClientError, Duration)) -> Client {
        self.waiting = Some(Arc::new(Waiting {
            timeout,
            on_wait,
            has_responded: AtomicBool::new(false),
        }));
        self
    }

    /// Undoes [`Client::waiting`], for a caller that has other regions to try first.
    #[doc(hidden)]
    #[must_use]
    pub fn without_waiting(&self) -> Client {
        let mut client = self.clone();
        client.waiting = None;
        client
    }
}

impl ClientError {
    /// Whether the server rejected the request without effect, and may accept it later.
    #[doc(hidden)]
    #[must_use]
    pub fn is_retryable_rejection(&self) -> bool {
        self.reason().is_some_and(Reason::is_retryable)
    }
}

impl Waiting {
    pub(crate) fn note_response(&self) {
        self.has_responded.store(true, Ordering::Relaxed);
    }

    /// Announces the next attempt and returns the pause before it, or returns `None` to give up.
    pub(crate) fn next(
        &self,
        error: &ClientError,
        is_repeatable: bool,
        made: Made,
    ) -> Option<Duration> {
        let may_retry = error.is_retryable_rejection()
            || (error.is_passing()
                && (is_repeatable || error.is_unsent())
                && self.has_responded.load(Ordering::Relaxed));
        let retry_after = made.told.filter(|_| error.is_of_load());
        let pause = retry_after.unwrap_or_default().max(PAUSE);
        let remaining = self.timeout.saturating_sub(made.after);
        if !may_retry || pause >= remaining {
            return None;
        }
        (self.on_wait)(error, remaining);
        Some(pause)
    }
}

#[cfg(test)]
mod tests {
    use atoll_api::http::Problem;

    use super::*;

    const FIRST: Made = Made {
        attempts: 1,
        after: Duration::ZERO,
        told: None,
    };

    fn waiting(has_responded: bool) -> Waiting {
        Waiting {
            timeout: Duration::from_secs(30),
            on_wait: |_, _| {},
            has_responded: AtomicBool::new(has_responded),
        }
    }

    fn rejection(reason: Reason) -> ClientError {
        ClientError::Refused(Box::new(Problem::new(reason, "")))
    }

    #[test]
    fn a_request_that_may_have_been_applied_is_repeated_only_if_idempotent() {
        let broken = ClientError::Broken {
            server: String::new(),
            cause: String::new(),
        };
        for error in [broken, rejection(Reason::OutcomeUnknown)] {
            assert_eq!(waiting(true).next(&error, false, FIRST), None);
            assert_eq!(waiting(true).next(&error, true, FIRST), Some(PAUSE));
        }
        for &reason in Reason::ALL {
            let pause = waiting(true).next(&rejection(reason), false, FIRST);
            assert_eq!(pause.is_some(), reason.is_retryable(), "{reason}");
        }
    }

    #[test]
    fn an_address_that_never_responded_is_not_waited_for() {
        let error = ClientError::Unreachable {
            server: String::new(),
            cause: String::new(),
        };
        assert_eq!(waiting(false).next(&error, true, FIRST), None);
        assert_eq!(waiting(true).next(&error, false, FIRST), Some(PAUSE));
    }

    #[test]
    fn retry_after_is_respected_within_the_timeout() {
        let told = Some(Duration::from_secs(10));
        for (seconds, expected) in [(0, told), (19, told), (20, None), (31, None)] {
            let made = Made {
                after: Duration::from_secs(seconds),
                told,
                ..FIRST
            };
            assert_eq!(
                waiting(true).next(&rejection(Reason::TooManyRequests), true, made),
                expected
            );
        }
    }
}
