//! Measures a target's clock at the source, which in a ring has no link of its own from that region.
//!
//! Each ping names the last pong that the target had, so the two form a round trip.

use std::collections::VecDeque;
use std::time::Duration;

use super::Offset;
use crate::Now;
use crate::message::Ping;

const PONGS: usize = 256;
/// Versions before 0.4.0 name no pong. A link is closed before it delays a ping this long.
const DELAY_MAX: Duration = Duration::from_secs(60);

/// The clock of one link's target.
#[derive(Debug)]
pub struct TargetClock {
    opened_at: Duration,
    /// The earliest time at which each pong was sent.
    pongs: VecDeque<(u64, Duration)>,
}

impl TargetClock {
    /// `opened_at` precedes the Welcome, and therefore every ping.
    #[must_use]
    pub fn new(opened_at: Duration) -> Self {
        TargetClock {
            opened_at,
            pongs: VecDeque::new(),
        }
    }

    /// What a ping proves. Call this before answering it.
    pub fn on_ping(&mut self, ping: &Ping, now: Now) -> Offset {
        let since = |at: Duration| now.elapsed.saturating_sub(at);
        let offset = match self.pongs.iter().rfind(|(id, _)| *id == ping.last_pong) {
            Some(&(_, at)) => {
                let round_trip = since(at).saturating_sub(Duration::from_millis(ping.held_ms));
                Offset::new(ping.sent_ms, round_trip, now)
            }
            None => Offset::one_way(ping.sent_ms, since(self.opened_at).min(DELAY_MAX), now),
        };
        if self.pongs.len() == PONGS {
            self.pongs.pop_front();
        }
        self.pongs.push_back((ping.id, now.elapsed));
        offset
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::clock::PeerClock;
    use crate::message::Pong;

    /// The source's one-way and round-trip offsets, if its clock is `ahead_ms` of the target's.
    fn measure(ahead_ms: u64, up_ms: u64, down_ms: u64) -> [Offset; 2] {
        let at = |ms: u64, shift_ms: u64| Now {
            elapsed: Duration::from_millis(ms),
            wall_ms: ms + shift_ms,
        };
        let (mut source, mut target) = (TargetClock::new(Duration::ZERO), PeerClock::new());
        [100_000, 200_000].map(|ms| {
            let (ping, arrival) = (target.ping(at(ms, 0)), at(ms + up_ms, ahead_ms));
            let pong = Pong {
                id: ping.id,
                sent_ms: ping.sent_ms,
                source_ms: arrival.wall_ms,
            };
            target.on_pong(&pong, at(ms + up_ms + down_ms, 0));
            source.on_ping(&ping, arrival)
        })
    }

    #[test]
    fn a_clock_that_may_be_far_ahead_is_neither_accused_nor_confirmed() {
        for offset in measure(20_000, 10, 25_000) {
            assert_eq!((offset.proven_ms(), offset.witness_ms()), (0, None));
        }
    }

    #[test]
    fn a_correct_clock_is_confirmed_behind_a_queue() {
        assert_eq!(measure(0, 1400, 50)[1].witness_ms(), Some(0));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(atoll_dice::cases(500)))]

        #[test]
        fn delay_is_never_skew_and_hides_at_most_a_round_trip(up_ms in 0..20_000_u64, down_ms in 0..20_000_u64) {
            prop_assert_eq!(measure(0, up_ms, down_ms).map(Offset::proven_ms), [0, 0]);
            prop_assert!(measure(down_ms + 100, up_ms, down_ms)[1].proven_ms() <= -99);
            for offset in measure(3_600_000, up_ms, down_ms) {
                prop_assert!(offset.witness_ms().is_some_and(|ms| ms < -3_599_000));
            }
        }
    }
}
