//! Makes commands retry temporary errors until `--timeout`, and shows on stderr what they wait for.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use atoll_api::http::Reason;
use atoll_api::manifest::TimeSpan;
use atoll_client::{Client, ClientError};

use crate::output;
use crate::target::Place;

/// Long enough for a failover between regions with the default settings.
const DEFAULT_TIMEOUT: TimeSpan = TimeSpan::from_secs(30);
const REPEAT_NOTE_AFTER: Duration = Duration::from_secs(5);

pub(crate) fn until(timeout: Option<TimeSpan>, client: Client) -> Client {
    client.waiting(timeout.unwrap_or(DEFAULT_TIMEOUT).as_duration(), note)
}

/// Concurrent requests that wait for the same reason share one line.
pub(crate) fn note(error: &ClientError, remaining: Duration) {
    static RECENT: Mutex<Vec<(Option<Reason>, Instant)>> = Mutex::new(Vec::new());
    let mut recent = RECENT.lock().unwrap_or_else(PoisonError::into_inner);
    recent.retain(|(_, shown_at)| shown_at.elapsed() < REPEAT_NOTE_AFTER);
    if recent.iter().all(|(reason, _)| *reason != error.reason()) {
        recent.push((error.reason(), Instant::now()));
        output::note(&format!(
            "Waiting up to {:.0} s: {error}",
            remaining.as_secs_f64()
        ));
    }
}

/// Servers of which any one may do. All are tried without waiting, so that a failing server does not delay a healthy one.
/// Then the command waits for the first server that had a temporary error.
pub(crate) struct Candidates {
    untried: VecDeque<Place>,
    deferred: Option<Place>,
    has_deferred: bool,
}

impl Candidates {
    pub(crate) fn of(places: &[Place]) -> Self {
        Candidates {
            untried: places.iter().cloned().collect(),
            deferred: None,
            has_deferred: false,
        }
    }

    /// The next server, and the client to use for this attempt.
    pub(crate) fn pop(&mut self) -> Option<(Place, Client)> {
        match self.untried.pop_front() {
            Some(place) => Some((place.clone(), place.client.without_waiting())),
            None => self
                .deferred
                .take()
                .map(|place| (place.clone(), place.client)),
        }
    }

    /// Records a failed attempt. Returns whether the server will be tried again.
    pub(crate) fn defer(&mut self, place: &Place, error: &ClientError) -> bool {
        let defers = !self.has_deferred && error.is_retryable_rejection();
        if defers {
            (self.deferred, self.has_deferred) = (Some(place.clone()), true);
        }
        defers
    }
}
