//! Decides whether the known route to a region can be used, and when to search again.
//!
//! A healthy direct route needs no probes. Other routes must have been probed recently, because a write that is sent into a black hole
//! has an unknown outcome.

use std::time::Duration;

use tokio::time::Instant;

use super::Route;
use crate::peers::board::Link;

const REFRESH_AFTER: Duration = Duration::from_secs(2);
const EXPIRES_AFTER: Duration = Duration::from_secs(5);
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);
/// Searches overlap, so that one that waits for a black hole does not hide a repaired connection.
const OVERLAP_AFTER: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
pub(super) struct RouteState {
    route: Route,
    health: Health,
    responded_at: Option<Instant>,
    /// Searches are numbered from 1.
    started: u64,
    started_at: Option<Instant>,
    ended: u64,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Health {
    #[default]
    Unprobed,
    Probed(Instant),
    Failed,
}

impl RouteState {
    pub(super) fn route(&self) -> &Route {
        &self.route
    }

    pub(super) fn is_usable(&self, link: Link, now: Instant) -> bool {
        self.is_fresh(link, now, EXPIRES_AFTER)
    }

    pub(super) fn needs_refresh(&self, link: Link, now: Instant) -> bool {
        !self.is_fresh(link, now, REFRESH_AFTER)
    }

    fn is_fresh(&self, link: Link, now: Instant, age_max: Duration) -> bool {
        match self.health {
            Health::Unprobed => link == Link::Up,
            Health::Probed(at) => {
                (self.route.is_empty() && link != Link::Down) || now < at + age_max
            }
            Health::Failed => false,
        }
    }

    pub(super) fn responded(&mut self, now: Instant) {
        self.responded_at = Some(now);
    }

    /// Whether neither a request nor a probe has had a response after `sent_at`.
    pub(super) fn is_silent_since(&self, sent_at: Instant) -> bool {
        self.responded_at <= Some(sent_at)
    }

    pub(super) fn failed(&mut self, route: &Route) {
        if *route == self.route {
            self.health = Health::Failed;
        }
    }

    /// An impatient caller says nothing about a route that has carried other responses in the meantime.
    pub(super) fn abandoned(&mut self, route: &Route, sent_at: Instant) {
        if self.is_silent_since(sent_at) {
            self.failed(route);
        }
    }

    pub(super) fn searches_started(&self) -> u64 {
        self.started
    }

    pub(super) fn last_search_ended(&self) -> u64 {
        self.ended
    }

    pub(super) fn next_search(&self, now: Instant) -> Instant {
        let interval = if self.ended < self.started {
            OVERLAP_AFTER
        } else {
            SEARCH_INTERVAL
        };
        self.started_at.map_or(now, |at| at + interval)
    }

    /// The number of the new search, or `None` if it is too early for one.
    pub(super) fn start_search(&mut self, now: Instant) -> Option<u64> {
        (self.next_search(now) <= now).then(|| {
            self.started += 1;
            self.started_at = Some(now);
            self.started
        })
    }

    pub(super) fn end_search(&mut self, number: u64, found: Option<Route>, now: Instant) {
        if let Some(route) = found.filter(|_| number > self.ended || self.health == Health::Failed)
        {
            (self.route, self.health) = (route, Health::Probed(now));
            self.responded(now);
        }
        self.ended = self.ended.max(number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn relayed() -> Route {
        vec!["ap".parse().unwrap()]
    }

    fn found(route: Route) -> (RouteState, Instant) {
        let (mut state, now) = (RouteState::default(), Instant::now());
        let number = state.start_search(now).unwrap();
        state.end_search(number, Some(route), now);
        (state, now)
    }

    #[test]
    fn a_direct_route_is_probed_only_without_evidence_that_it_works() {
        let (state, now) = found(Route::new());
        assert!(RouteState::default().is_usable(Link::Up, now));
        assert!(!RouteState::default().is_usable(Link::Absent, now));
        assert!(!state.needs_refresh(Link::Absent, now + EXPIRES_AFTER));
        assert!(!state.is_usable(Link::Down, now + EXPIRES_AFTER));
    }

    #[test]
    fn a_relayed_route_is_refreshed_before_it_expires() {
        let (state, now) = found(relayed());
        assert!(state.needs_refresh(Link::Up, now + REFRESH_AFTER));
        assert!(state.is_usable(Link::Up, now + REFRESH_AFTER));
        assert!(!state.is_usable(Link::Up, now + EXPIRES_AFTER));
    }

    #[test]
    fn an_abandoned_request_invalidates_only_its_own_unresponsive_route() {
        let (mut state, now) = found(relayed());
        state.abandoned(&Route::new(), now);
        state.responded(now + SEARCH_INTERVAL);
        state.abandoned(&relayed(), now);
        assert!(state.is_usable(Link::Down, now));
        state.abandoned(&relayed(), now + OVERLAP_AFTER);
        assert!(!state.is_usable(Link::Down, now));
    }

    #[test]
    fn only_a_probe_that_ends_after_a_request_was_sent_keeps_its_route_usable() {
        let (mut state, sent_at) = found(Route::new());
        let later = sent_at + OVERLAP_AFTER;
        let number = state.start_search(later).unwrap();
        state.end_search(number, Some(Route::new()), later);
        state.abandoned(&Route::new(), sent_at);
        assert!(state.is_usable(Link::Up, later));
        state.abandoned(&Route::new(), later);
        assert!(!state.is_usable(Link::Up, later));
    }

    #[test]
    fn searches_are_paced_and_a_late_result_does_not_replace_a_newer_route() {
        let (mut state, now) = (RouteState::default(), Instant::now());
        let times = [Duration::ZERO, SEARCH_INTERVAL, OVERLAP_AFTER];
        assert_eq!(
            times.map(|after| state.start_search(now + after)),
            [Some(1), None, Some(2)]
        );
        state.end_search(2, Some(Route::new()), now);
        state.end_search(1, Some(relayed()), now);
        assert!(state.route().is_empty());
    }
}
