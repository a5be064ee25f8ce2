//! What one probe proves about a peer's clock. The delay may lie in either direction, so the result is an interval (RFC 5905, §8).

use std::time::Duration;

use super::signed;
use crate::Now;

/// A longer round trip has waited in a queue, so its two directions may differ.
const SYMMETRIC_MAX_MS: u64 = 502;
/// A wide interval does not confirm a clock that is probably further ahead.
const CONFIRMS_WITHIN_MS: i64 = 1000;

/// Bounds on a peer's clock minus the local clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Offset {
    low_ms: i64,
    high_ms: i64,
    /// Otherwise the upper bound is much larger than the delay.
    is_round_trip: bool,
}

impl Offset {
    /// The peer's clock showed `peer_ms` during the `round_trip` that ends `now`.
    #[must_use]
    pub fn new(peer_ms: u64, round_trip: Duration, now: Now) -> Self {
        let low_ms = signed(peer_ms) - signed(now.wall_ms);
        let delay_ms = i64::try_from(round_trip.as_millis()).unwrap_or(i64::MAX);
        // Both clocks are rounded to milliseconds.
        Offset {
            low_ms: low_ms.saturating_sub(1),
            high_ms: low_ms.saturating_add(delay_ms).saturating_add(1),
            is_round_trip: true,
        }
    }

    pub(super) fn one_way(peer_ms: u64, delay_max: Duration, now: Now) -> Self {
        Offset {
            is_round_trip: false,
            ..Offset::new(peer_ms, delay_max, now)
        }
    }

    /// The same offset after the local clock has jumped ahead.
    #[must_use]
    pub fn after_jump(self, by_ms: i64) -> Self {
        Offset {
            low_ms: self.low_ms.saturating_sub(by_ms),
            high_ms: self.high_ms.saturating_sub(by_ms),
            ..self
        }
    }

    /// The part that no delay explains. Only this counts as skew.
    #[must_use]
    pub fn proven_ms(self) -> i64 {
        0_i64.clamp(self.low_ms, self.high_ms)
    }

    /// The value for status and metrics.
    #[must_use]
    pub fn estimate_ms(self) -> i64 {
        if self.is_narrow() {
            self.likely_ms()
        } else {
            self.proven_ms()
        }
    }

    /// The value that may confirm a time. `None` if a delay and a local clock that is ahead are both plausible.
    #[must_use]
    pub fn witness_ms(self) -> Option<i64> {
        if self.is_narrow() {
            Some(self.likely_ms())
        } else if self.proven_ms() != 0 {
            Some(self.low_ms)
        } else {
            (self.likely_ms() >= -CONFIRMS_WITHIN_MS).then_some(0)
        }
    }

    /// Whether this is more precise than a `newer` offset, which does not contradict it.
    #[must_use]
    pub fn refines(self, newer: Offset) -> bool {
        let rank = |one: Offset| (!one.is_round_trip, one.width_ms());
        self.overlaps(newer) && rank(self) < rank(newer)
    }

    pub(super) fn overlaps(self, other: Offset) -> bool {
        self.low_ms <= other.high_ms && other.low_ms <= self.high_ms
    }

    fn likely_ms(self) -> i64 {
        if self.is_round_trip {
            self.low_ms.midpoint(self.high_ms)
        } else {
            self.low_ms
        }
    }

    fn is_narrow(self) -> bool {
        self.width_ms() <= SYMMETRIC_MAX_MS
    }

    fn width_ms(self) -> u64 {
        self.high_ms.abs_diff(self.low_ms)
    }
}
