//! Connects the failure detector with this node: requests report their progress here, and the status reads the result.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use atoll_replication::election::{Health, RequestEvents};

/// A request that gives up sooner may have had too short a timeout.
const FAILURE_AFTER: Duration = Duration::from_millis(900);
/// For this long after a request, the next one is expected.
const IN_USE_FOR: Duration = Duration::from_secs(10);

/// The progress of the requests that need consensus.
#[derive(Default)]
pub struct Monitor(Mutex<State>);

#[derive(Default)]
struct State {
    /// When each waiting request began, oldest first.
    waiting: BTreeMap<u64, Instant>,
    last: u64,
    last_began: Option<Instant>,
    events: RequestEvents,
    health: Health,
}

/// A waiting request. If it is dropped without a result, it counts as delayed.
pub struct Tracked<'a> {
    monitor: &'a Monitor,
    number: u64,
    began: Instant,
    has_result: bool,
}

impl Monitor {
    /// Tracks a request through all its attempts.
    pub fn track(&self) -> Tracked<'_> {
        let (mut state, began) = (self.state(), Instant::now());
        state.last += 1;
        state.last_began = Some(began);
        let number = state.last;
        state.waiting.insert(number, began);
        Tracked {
            monitor: self,
            number,
            began,
            has_result: false,
        }
    }

    /// The leader has responded with an error.
    pub fn leader_answered(&self, cannot_commit: bool) {
        let events = &mut self.state().events;
        events.answered = true;
        events.rejected |= cannot_commit;
    }

    /// A request has waited for a route to the leader.
    pub fn route_awaited(&self, is_found: bool) {
        let events = &mut self.state().events;
        events.routed |= is_found;
        events.unroutable |= !is_found;
    }

    /// Whether a request is waiting, or has begun recently.
    pub(super) fn is_in_use(&self) -> bool {
        let state = self.state();
        !state.waiting.is_empty() || state.last_began.is_some_and(|at| at.elapsed() < IN_USE_FOR)
    }

    pub(super) fn take_events(&self, slow_after: Duration) -> RequestEvents {
        let mut state = self.state();
        let mut events = std::mem::take(&mut state.events);
        let oldest = state.waiting.values().next();
        events.delayed |= oldest.is_some_and(|began| began.elapsed() >= slow_after);
        events
    }

    pub(super) fn health(&self) -> Health {
        self.state().health.clone()
    }

    pub(super) fn publish(&self, health: Health) {
        self.state().health = health;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Tracked<'_> {
    /// The request has a definite result.
    pub fn served(mut self) {
        self.has_result = true;
        self.monitor.state().events.served = true;
    }

    /// The request was rejected before consensus, so it shows neither progress nor delay.
    pub fn ignore(mut self) {
        self.has_result = true;
    }

    /// Consensus did not decide the request in time.
    pub fn failed(self) {
        self.monitor.state().events.failed |= self.began.elapsed() >= FAILURE_AFTER;
    }
}

impl Drop for Tracked<'_> {
    fn drop(&mut self) {
        let mut state = self.monitor.state();
        state.waiting.remove(&self.number);
        state.events.delayed |= !self.has_result;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn consensus_is_in_use_during_and_shortly_after_a_request() {
        let monitor = Monitor::default();
        monitor.track().served();
        assert!(monitor.is_in_use());
        let request = monitor.track();
        tokio::time::advance(IN_USE_FOR).await;
        assert!(monitor.is_in_use());
        request.served();
        assert!(!monitor.is_in_use());
    }

    #[test]
    fn an_ignored_request_leaves_no_event() {
        let monitor = Monitor::default();
        monitor.track().ignore();
        let events = monitor.take_events(Duration::ZERO);
        assert!(!events.served && !events.delayed);
    }

    #[test]
    fn a_cancelled_request_counts_as_delayed_once() {
        let monitor = Monitor::default();
        let request = monitor.track();
        assert!(!monitor.take_events(Duration::MAX).delayed);
        assert!(monitor.take_events(Duration::ZERO).delayed);
        drop(request);
        assert!(monitor.take_events(Duration::MAX).delayed);
        monitor.track().served();
        let events = monitor.take_events(Duration::ZERO);
        assert!(events.served && !events.delayed);
    }
}
