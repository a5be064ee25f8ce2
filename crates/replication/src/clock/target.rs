//! Measures a target's clock at the source, which in a ring has no link of its own from that region.
//!
//! Each ping names the last pong that the target had, so the two form a round trip. Versions before 0.4.0 name no pong, but
//! their gossip returns the source's own row, and any later ping is younger than that row.

use std::collections::VecDeque;
use std::time::Duration;

use super::Offset;
use crate::Now;
use crate::message::Ping;

const PONGS: usize = 256;
/// A link is closed before it delays a ping this long.
const DELAY_MAX: Duration = Duration::from_secs(60);

/// The clock of one link's target.
#[derive(Debug)]
pub struct TargetClock {
    /// Every ping that is still to arrive was sent after this time.
    sent_after: Duration,
    /// The source's beats, and times at which they were still current.
    beats: VecDeque<(u64, Duration)>,
    first_echo: Option<u64>,
    /// The earliest time at which each pong was sent.
    pongs: VecDeque<(u64, Duration)>,
}

impl TargetClock {
    /// `opened_at` precedes the Welcome, and therefore every ping.
    #[must_use]
    pub fn new(opened_at: Duration) -> Self {
        TargetClock {
            sent_after: opened_at,
            beats: VecDeque::new(),
            first_echo: None,
            pongs: VecDeque::new(),
        }
    }

    /// The source's own row has this beat `now`.
    pub fn on_own_beat(&mut self, beat: u64, now: Duration) {
        if self.beats.len() == PONGS {
            self.beats.pop_front();
        }
        self.beats.push_back((beat, now));
    }

    /// The target's gossip contains the source's row with this beat.
    pub fn on_echoed_beat(&mut self, echoed: u64) {
        // The first one may come from an earlier leader of the region, whose clock was ahead.
        if *self.first_echo.get_or_insert(echoed) == echoed {
            return;
        }
        while let Some((_, at)) = self.beats.pop_front_if(|(beat, _)| *beat < echoed) {
            self.sent_after = at;
        }
    }

    /// The round trip that a ping completes, overestimated by up to 1 ms. `None` if it names no known pong.
    #[must_use]
    pub fn round_trip(&self, ping: &Ping, now: Duration) -> Option<Duration> {
        let &(_, at) = self.pongs.iter().rfind(|(id, _)| *id == ping.last_pong)?;
        let held = Duration::from_millis(ping.held_ms);
        Some(now.saturating_sub(at).saturating_sub(held))
    }

    /// What a ping proves. Call this before answering it.
    pub fn on_ping(&mut self, ping: &Ping, now: Now) -> Offset {
        let since = |at: Duration| now.elapsed.saturating_sub(at);
        let offset = match self.round_trip(ping, now.elapsed) {
            Some(round_trip) => Offset::new(ping.sent_ms, round_trip, now),
            None => Offset::one_way(ping.sent_ms, since(self.sent_after).min(DELAY_MAX), now),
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

    #[test]
    fn an_older_target_proves_skew_but_its_delay_does_not() {
        for (ahead_ms, up_ms, proven_ms) in [(0, 50, 0), (0, 5000, 0), (10_000, 50, -9549)] {
            let (mut clock, mut last_ms) = (TargetClock::new(Duration::ZERO), 0);
            // The source has a new beat every 250 ms, and gossip takes 250 ms to reach the target.
            for sent_ms in (100_000..110_000_u64).step_by(250) {
                let now = Now {
                    elapsed: Duration::from_millis(sent_ms + up_ms),
                    wall_ms: sent_ms + up_ms + ahead_ms,
                };
                clock.on_echoed_beat(sent_ms / 250 - 1);
                last_ms = clock
                    .on_ping(
                        &Ping {
                            id: sent_ms,
                            sent_ms,
                            ..Ping::default()
                        },
                        now,
                    )
                    .proven_ms();
                assert!((proven_ms..=0).contains(&last_ms), "{last_ms}");
                clock.on_own_beat((sent_ms + up_ms) / 250, now.elapsed);
            }
            assert_eq!(last_ms, proven_ms);
        }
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
