//! The floor: a time that has certainly passed, whatever the local wall clock shows. See docs/develop/clocks.md.
//!
//! The floor advances with the monotonic clock, and catches up only to a time that most known clocks have reached.
//! A delayed sample understates a clock, so slow links never raise the floor too far.

use std::time::Duration;

use crate::Now;
use crate::clock::signed;
use crate::clock_jump::NOISE_MS;

/// How long a node without any witness postpones cleanup after a gap in time, so that NTP can correct the clock.
const PROBATION: Duration = Duration::from_secs(300);
/// The same for writes that discard expired values. It is short, and applies only after [`LONG_GAP_MS`], because clients notice it.
const WRITE_PROBATION: Duration = Duration::from_secs(20);
const LONG_GAP_MS: i64 = 60_000;
/// If the floor is further ahead of the witnesses, the cause is a wrong floor and not a delayed sample.
const DELAY_MAX_MS: i64 = 60_000;

/// One node's floor. Times are stored as [`Now::start_ms`], so they advance without updates.
#[derive(Debug, Clone)]
pub struct ClockFloor {
    tolerance_ms: u64,
    floor_ms: Option<i64>,
    /// Replaces a missing floor while the region is alone. It comes from the region's own clock, so it proves nothing to other regions.
    provisional_ms: Option<i64>,
    basis: Basis,
}

/// What is known beyond the floor. A jump away from `wall_ms` invalidates it, because the machine may have been suspended.
#[derive(Debug, Clone, Copy)]
enum Basis {
    /// Any amount of time may have passed since the floor.
    LowerBound,
    /// Two clocks agreed that the floor is the current time.
    Witnessed { wall_ms: i64 },
    /// The store has no other clock.
    Alone { wall_ms: i64, since: Duration },
}

/// What a node knows about the current time, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Estimate {
    /// The best guess, for timestamps and reads.
    pub now_ms: u64,
    /// A time that has certainly passed, for background cleanup. Zero if none is known.
    pub earliest_ms: u64,
    /// Whether a write may discard what has expired by `now_ms`.
    pub is_confirmed: bool,
}

impl Estimate {
    /// A write may discard the keys that expired by this time.
    #[must_use]
    pub fn discardable_ms(self) -> u64 {
        if self.is_confirmed {
            self.now_ms
        } else {
            self.earliest_ms
        }
    }
}

impl ClockFloor {
    /// Starts without a floor. Two clocks agree if each could be within `max_skew` of the true time.
    #[must_use]
    pub fn new(max_skew: Duration) -> Self {
        let tolerance_ms = u64::try_from(2 * max_skew.as_millis()).unwrap_or(u64::MAX);
        ClockFloor {
            tolerance_ms: tolerance_ms.max(NOISE_MS),
            floor_ms: None,
            provisional_ms: None,
            basis: Basis::LowerBound,
        }
    }

    /// Combines the floor with the wall clock.
    #[must_use]
    pub fn estimate(&self, now: Now) -> Estimate {
        let confirmed = |now_ms, earliest_ms| Estimate {
            now_ms,
            earliest_ms,
            is_confirmed: true,
        };
        let wall_ms = now.wall_ms;
        match self.effective_ms().map(|ms| time_ms(ms, now)) {
            Some(ms) if ms.abs_diff(wall_ms) <= self.tolerance_ms => confirmed(wall_ms, wall_ms),
            Some(ms) if self.is_witnessed(now) => confirmed(ms, ms),
            floor if self.trusts_itself(now) => {
                confirmed(wall_ms, wall_ms.min(floor.unwrap_or(wall_ms)))
            }
            floor => Estimate {
                now_ms: wall_ms.max(floor.unwrap_or(0)),
                earliest_ms: wall_ms.min(floor.unwrap_or(0)),
                is_confirmed: false,
            },
        }
    }

    /// The floor in milliseconds since 1970.
    #[must_use]
    pub fn floor_ms(&self, now: Now) -> Option<u64> {
        self.floor_ms.map(|ms| time_ms(ms, now))
    }

    /// The provisional floor in milliseconds since 1970. `None` once there is a floor.
    #[must_use]
    pub fn provisional_ms(&self, now: Now) -> Option<u64> {
        self.provisional_ms
            .filter(|_| self.floor_ms.is_none())
            .map(|ms| time_ms(ms, now))
    }

    /// Sets the provisional floor, such as that of an earlier process or of the region's leader.
    pub fn set_provisional(&mut self, provisional_ms: u64, now: Now) {
        self.provisional_ms = Some(start_ms(provisional_ms, now));
    }

    /// Whether the floor is the current time, and not only a lower bound.
    #[must_use]
    pub fn is_witnessed(&self, now: Now) -> bool {
        matches!(self.basis, Basis::Witnessed { wall_ms } if self.agree(wall_ms, now.start_ms()))
    }

    /// How far the wall clock is ahead of the witnessed time, or else of the nearest other clock. `None` within the tolerance.
    #[must_use]
    pub fn error_ms(&self, others_ms: &[u64], now: Now) -> Option<i64> {
        let nearest_ms = others_ms.iter().min_by_key(|ms| ms.abs_diff(now.wall_ms));
        let witnessed_ms = self.floor_ms(now).filter(|_| self.is_witnessed(now));
        let (wall_ms, true_ms) = (
            signed(now.wall_ms),
            signed(witnessed_ms.or(nearest_ms.copied())?),
        );
        (!self.agree(wall_ms, true_ms)).then_some(wall_ms - true_ms)
    }

    /// When, on the monotonic clock, a node without witnesses found a long gap in time. `None` once the floor has caught up.
    #[must_use]
    pub fn gap_found_at(&self) -> Option<Duration> {
        let Basis::Alone { wall_ms, since } = self.basis else {
            return None;
        };
        (wall_ms.saturating_sub(self.effective_ms()?) > LONG_GAP_MS).then_some(since)
    }

    /// Records that a time has passed, such as the floor of an earlier process.
    pub fn raise(&mut self, passed_ms: u64, now: Now) {
        self.floor_ms = self.floor_ms.max(Some(start_ms(passed_ms, now)));
    }

    /// Takes the current readings of the other clocks. There are none during a partition.
    pub fn observe(&mut self, others_ms: &[u64], now: Now) {
        if matches!(self.basis, Basis::Alone { .. }) {
            self.basis = Basis::LowerBound;
        }
        if others_ms.is_empty() {
            return;
        }
        let mut clocks: Vec<_> = others_ms.iter().map(|ms| start_ms(*ms, now)).collect();
        clocks.push(now.start_ms());
        clocks.sort_unstable();
        let (before, last) = (self.floor_ms, clocks.len() - 1);
        let floor_ms = self.adjust(clocks[last / 2], clocks[clocks.len() / 2], clocks[last]);
        if clocks
            .iter()
            .filter(|ms| self.agree(**ms, floor_ms))
            .count()
            >= 2
        {
            self.basis = Basis::Witnessed {
                wall_ms: now.start_ms(),
            };
        } else if !before.is_some_and(|ms| self.agree(ms, floor_ms)) {
            self.basis = Basis::LowerBound;
        }
    }

    /// Adopts the witnessed floor of the region's leader.
    pub fn follow(&mut self, leader_ms: u64, now: Now) {
        let (leader_ms, wall_ms) = (start_ms(leader_ms, now), now.start_ms());
        self.adjust(leader_ms, leader_ms, leader_ms.max(wall_ms));
        self.basis = Basis::Witnessed { wall_ms };
    }

    /// Relies on the wall clock, because the store has no other. A new node that `expects_peers` advances only its provisional floor.
    pub fn observe_alone(&mut self, expects_peers: bool, now: Now) {
        let current_ms = now.start_ms();
        let since = match self.basis {
            Basis::Alone { wall_ms, since } if self.agree(wall_ms, current_ms) => since,
            Basis::Alone { .. } | Basis::LowerBound | Basis::Witnessed { .. } => now.elapsed,
        };
        self.basis = Basis::Alone {
            wall_ms: current_ms,
            since,
        };
        let before_ms = self.effective_ms().unwrap_or(current_ms);
        let is_trusted = before_ms > current_ms
            || self.agree(before_ms, current_ms)
            || now.elapsed >= since + PROBATION;
        let after_ms = if is_trusted { current_ms } else { before_ms };
        if expects_peers && self.floor_ms.is_none() {
            self.provisional_ms = Some(after_ms);
        } else {
            self.floor_ms = Some(after_ms);
        }
    }

    fn effective_ms(&self) -> Option<i64> {
        match self.basis {
            Basis::Alone { .. } => self.floor_ms.or(self.provisional_ms),
            Basis::LowerBound | Basis::Witnessed { .. } => self.floor_ms,
        }
    }

    fn trusts_itself(&self, now: Now) -> bool {
        let Basis::Alone { wall_ms, since } = self.basis else {
            return false;
        };
        let current_ms = now.start_ms();
        self.effective_ms()
            .is_some_and(|ms| current_ms.saturating_sub(ms) <= LONG_GAP_MS)
            || (self.agree(wall_ms, current_ms) && now.elapsed >= since + WRITE_PROBATION)
    }

    fn adjust(&mut self, lower_median_ms: i64, upper_median_ms: i64, latest_ms: i64) -> i64 {
        let plausible = self
            .floor_ms
            .filter(|ms| ms.saturating_sub(upper_median_ms) <= DELAY_MAX_MS);
        *self
            .floor_ms
            .insert(plausible.map_or(lower_median_ms, |ms| ms.clamp(lower_median_ms, latest_ms)))
    }

    fn agree(&self, one_ms: i64, other_ms: i64) -> bool {
        one_ms.abs_diff(other_ms) <= self.tolerance_ms
    }
}

fn start_ms(time_ms: u64, now: Now) -> i64 {
    now.start_ms()
        .saturating_add(signed(time_ms) - signed(now.wall_ms))
}

fn time_ms(start_ms: i64, now: Now) -> u64 {
    now.wall_ms
        .saturating_add_signed(start_ms.saturating_sub(now.start_ms()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3600;

    fn ms(second: i64) -> u64 {
        1_800_000_000_000_u64.saturating_add_signed(second * 1000)
    }

    /// The true time is `second`, and the wall clock is `error` seconds ahead.
    fn at(second: i64, error: i64) -> Now {
        Now {
            elapsed: Duration::from_secs(second.unsigned_abs()),
            wall_ms: ms(second + error),
        }
    }

    fn restarted(saved: i64) -> ClockFloor {
        let mut floor = ClockFloor::new(Duration::from_millis(500));
        floor.raise(ms(saved), at(0, 0));
        floor
    }

    fn provisional(saved: i64) -> ClockFloor {
        let mut floor = ClockFloor::new(Duration::from_millis(500));
        floor.set_provisional(ms(saved), at(0, 0));
        floor
    }

    fn range(earliest: i64, now: i64, is_confirmed: bool) -> Estimate {
        Estimate {
            now_ms: ms(now),
            earliest_ms: ms(earliest),
            is_confirmed,
        }
    }

    #[test]
    fn without_witnesses_the_floor_lags_by_the_downtime() {
        let mut floor = restarted(-20);
        floor.observe(&[], at(900, HOUR));
        assert_eq!(floor.estimate(at(900, HOUR)), range(880, 900 + HOUR, false));
        assert_eq!(floor.estimate(at(900, 0)), range(880, 900, false));
        assert_eq!(
            floor.estimate(at(900, -HOUR)),
            range(900 - HOUR, 880, false)
        );
    }

    #[test]
    fn one_witness_confirms_only_a_clock_that_agrees() {
        for (error, expected) in [(0, range(9, 9, true)), (HOUR, range(9, 9 + HOUR, false))] {
            let mut floor = restarted(-20);
            floor.observe(&[ms(1)], at(1, error));
            assert_eq!(floor.estimate(at(9, error)), expected);
        }
    }

    #[test]
    fn two_witnesses_or_the_leader_correct_a_wrong_clock_and_a_wrong_floor() {
        for (saved, error) in [(-20, HOUR), (-20, -HOUR), (HOUR, HOUR), (HOUR, 0)] {
            let (mut leader, mut follower) = (restarted(saved), restarted(saved));
            leader.observe(&[ms(1), ms(1)], at(1, error));
            follower.follow(ms(1), at(1, error));
            for mut floor in [leader, follower] {
                floor.observe(&[ms(2)], at(2, error));
                assert_eq!(floor.estimate(at(9, error)), range(9, 9, true));
            }
        }
    }

    #[test]
    fn a_confirmation_survives_partitions_delays_and_one_wrong_witness() {
        for others in [&[][..], &[ms(2), ms(2)], &[ms(HOUR)], &[ms(-HOUR)]] {
            let mut floor = restarted(-20);
            floor.observe(&[ms(1)], at(1, 0));
            floor.observe(others, at(9, 0));
            assert_eq!(floor.estimate(at(9, 0)), range(9, 9, true));
        }
    }

    #[test]
    fn a_jump_needs_a_new_confirmation() {
        let mut floor = restarted(0);
        floor.observe(&[ms(1)], at(1, 0));
        assert_eq!(floor.estimate(at(90, HOUR)), range(90, 90 + HOUR, false));
        floor.observe(&[ms(90 + HOUR)], at(90, HOUR));
        assert_eq!(
            floor.estimate(at(90, HOUR)),
            range(90 + HOUR, 90 + HOUR, true)
        );
    }

    #[test]
    fn a_single_node_trusts_its_clock_at_once_after_a_short_restart() {
        let mut floor = restarted(-30);
        floor.observe_alone(false, at(0, 0));
        assert_eq!(floor.estimate(at(0, 0)), range(-30, 0, true));
    }

    #[test]
    fn a_single_node_postpones_discarding_after_a_long_gap() {
        let mut floor = restarted(-HOUR);
        for (second, earliest) in [(0, -HOUR), (20, 20 - HOUR), (299, 299 - HOUR), (300, 300)] {
            floor.observe_alone(false, at(second, 0));
            assert_eq!(
                floor.estimate(at(second, 0)),
                range(earliest, second, second >= 20)
            );
        }
    }

    #[test]
    fn a_single_node_reports_each_long_gap_until_the_floor_catches_up() {
        let mut floor = restarted(-30);
        for (second, error, found_at) in [
            (0, 0, None),
            (1, HOUR, Some(1)),
            (2, HOUR, Some(1)),
            (3, 2 * HOUR, Some(3)),
            (303, 2 * HOUR, None),
        ] {
            floor.observe_alone(false, at(second, error));
            assert_eq!(floor.gap_found_at(), found_at.map(Duration::from_secs));
        }
    }

    #[test]
    fn only_another_clock_shows_that_the_wall_clock_is_wrong() {
        for (others, error, expected) in [
            (vec![], HOUR, None),
            (vec![ms(1), ms(HOUR)], 0, None),
            (vec![ms(1), ms(1)], -9, Some(-9000)),
            (vec![ms(1)], 9, Some(9000)),
        ] {
            let mut floor = restarted(-20);
            floor.observe(&others, at(1, error));
            assert_eq!(floor.error_ms(&others, at(1, error)), expected);
        }
    }

    #[test]
    fn a_region_that_never_met_a_peer_treats_gaps_like_a_single_node() {
        for (saved, error) in [(0, 0), (-30, 0), (-HOUR, 0), (0, HOUR), (0, -HOUR)] {
            for expects_peers in [true, false] {
                let (mut region, mut single) = (provisional(saved), restarted(saved));
                // Before the node leads.
                region.observe(&[], at(0, error));
                for now in [0, 19, 20, 299, 300].map(|second| at(second, error)) {
                    region.observe_alone(expects_peers, now);
                    single.observe_alone(false, now);
                    assert_eq!(region.estimate(now), single.estimate(now));
                    assert_eq!(region.gap_found_at(), single.gap_found_at());
                    assert_eq!(region.floor_ms(now).is_none(), expects_peers);
                }
            }
        }
    }

    #[test]
    fn a_provisional_floor_confirms_nothing_once_a_peer_is_known() {
        let (mut floor, now) = (provisional(HOUR), at(1, HOUR));
        floor.observe_alone(true, now);
        assert_eq!(floor.provisional_ms(now), Some(ms(1 + HOUR)));
        floor.observe(&[], now);
        assert_eq!(floor.estimate(now).discardable_ms(), 0);
        floor.observe(&[ms(1)], now);
        assert_eq!(floor.estimate(now), range(1, 1 + HOUR, false));
        assert_eq!(floor.provisional_ms(now), None);
    }

    #[test]
    fn a_new_region_does_not_confirm_its_own_clock() {
        let mut floor = ClockFloor::new(Duration::from_millis(500));
        floor.observe_alone(true, at(0, HOUR));
        floor.observe(&[], at(1, HOUR));
        assert_eq!(floor.estimate(at(1, HOUR)).discardable_ms(), 0);
    }
}
