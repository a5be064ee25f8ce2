//! Decides whether to fetch entries from a second link (the helper) while their own link (the carrier) is busy delivering.
//!
//! If both links share the bottleneck, a second copy only halves the rate. If the carrier's path alone is slow, the helper keeps
//! healthy regions independent of it. A speed test tells the two apart: the helper sends padding, and the time that this takes
//! beyond a round trip gives a lower bound for the helper's rate. The cost does not depend on the size of the entries.

mod meter;

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_core::ReplicaId;

use self::meter::{Meter, per_second};
use crate::delivery::LinkId;
use crate::mux::PADDING_BYTES_MAX;
use crate::room::Gap;

/// A helper must be so many times as fast as the carrier to start helping, and to continue.
const START_FACTOR: u64 = 4;
const CONTINUE_FACTOR: u64 = 2;
/// The carrier's rate is unknown before this time.
const HELP_AFTER: Duration = Duration::from_millis(250);
const FORGET_AFTER: Duration = Duration::from_secs(10);
/// From one packet to TCP's initial window.
const FIRST_TEST_BYTES: (u64, u64) = (1300, 12_000);
/// Shorter times are noise. A test that fails in less than twice this time was too small.
const RESOLUTION: Duration = Duration::from_millis(50);
/// After a failed test, the carrier delivers so many times its size before the next test.
const BYTES_PER_TEST_BYTE: u64 = 32;
const RESULT_KEPT: Duration = Duration::from_secs(30);
/// A backlog has larger batches, although they may compress into a single packet.
const LARGE_BATCH_BYTES: usize = 8 << 10;

#[derive(Debug, Default)]
pub(crate) struct Hedging {
    paths: BTreeMap<LinkId, Path>,
    waits: BTreeMap<ReplicaId, Wait>,
    /// The tests to start, with their sizes in bytes.
    due: Vec<(LinkId, u64)>,
    /// In bytes per second. No helper exceeds it for long, although a short test may.
    pub(crate) rate_limit: Option<u64>,
}

#[derive(Debug, Default)]
struct Path {
    meter: Meter,
    round_trip: Option<Duration>,
    sends_padding: bool,
    test: Test,
}

#[derive(Debug, Default, Clone, Copy)]
enum Test {
    #[default]
    Untried,
    Running {
        bytes: u64,
        began: Duration,
        carrier: LinkId,
    },
    TooSmall {
        bytes: u64,
        until: Duration,
    },
    Passed {
        rate: u64,
        until: Duration,
    },
    Failed {
        until: Duration,
    },
}

/// An origin whose entries are needed, and are arriving on a busy link.
#[derive(Debug)]
struct Wait {
    began: Duration,
    needed_at: Duration,
    /// The first missing entry when the help began.
    helped_from: u64,
}

impl Hedging {
    pub(crate) fn on_bytes(&mut self, link: LinkId, bytes: u64, is_mid_batch: bool, now: Duration) {
        self.paths
            .entry(link)
            .or_default()
            .meter
            .on_bytes(bytes, is_mid_batch, now);
        self.waits
            .retain(|_, wait| now < wait.needed_at + FORGET_AFTER);
    }

    pub(crate) fn on_batch(&mut self, link: LinkId, bytes: usize, now: Duration) {
        if bytes >= LARGE_BATCH_BYTES
            && let Some(path) = self.paths.get_mut(&link)
        {
            path.meter.mark_busy(now);
        }
    }

    pub(crate) fn on_round_trip(&mut self, link: LinkId, round_trip: Duration, now: Duration) {
        // The wait behind another link's backlog must count against a test.
        let is_queued = self.paths.values().any(|path| path.meter.is_full(now));
        let path = self.paths.entry(link).or_default();
        let earlier = path.round_trip.filter(|_| is_queued);
        path.round_trip = Some(earlier.unwrap_or(round_trip).min(round_trip));
    }

    pub(crate) fn allow_tests(&mut self, link: LinkId) {
        self.paths.entry(link).or_default().sends_padding = true;
    }

    pub(crate) fn take_tests(&mut self) -> Vec<(LinkId, u64)> {
        std::mem::take(&mut self.due)
    }

    pub(crate) fn on_test_end(&mut self, link: LinkId, now: Duration) {
        let Some(Test::Running {
            bytes,
            began,
            carrier,
        }) = self.paths.get(&link).map(|path| path.test)
        else {
            return;
        };
        let carrier_rate = self.rate(carrier, now);
        let path = self.paths.entry(link).or_default();
        let took = now.saturating_sub(began + path.round_trip.unwrap_or_default());
        let rate = per_second(bytes, took.max(RESOLUTION));
        path.test = if rate > carrier_rate * START_FACTOR {
            Test::Passed {
                rate,
                until: now + RESULT_KEPT,
            }
        } else if took < RESOLUTION * 2 && bytes < PADDING_BYTES_MAX {
            Test::TooSmall {
                bytes,
                until: now + HELP_AFTER * 2,
            }
        } else {
            let pause =
                Duration::from_millis(bytes * BYTES_PER_TEST_BYTE * 1000 / carrier_rate.max(1));
            Test::Failed {
                until: now + pause.min(RESULT_KEPT),
            }
        };
    }

    pub(crate) fn close(&mut self, link: LinkId) {
        self.paths.remove(&link);
    }

    pub(crate) fn is_busy(&self, link: LinkId, now: Duration) -> bool {
        self.paths
            .get(&link)
            .is_some_and(|path| path.meter.is_busy(now))
    }

    pub(crate) fn is_full(&self, link: LinkId, now: Duration) -> bool {
        self.paths
            .get(&link)
            .is_some_and(|path| path.meter.is_full(now))
    }

    /// The nearest of `links` that supports speed tests. The choice is stable while a link is full, so the cost of tests does not
    /// grow with the number of regions.
    pub(crate) fn nearest_testable(&self, links: impl Iterator<Item = LinkId>) -> Option<LinkId> {
        let round_trips = links.filter_map(|link| {
            let path = self.paths.get(&link).filter(|path| path.sends_padding)?;
            Some((path.round_trip.unwrap_or(Duration::MAX), link))
        });
        round_trips.min().map(|(_, link)| link)
    }

    /// Whether an origin's entries have recently been awaited from a busy link.
    pub(crate) fn awaits(&self, origin: ReplicaId) -> bool {
        self.waits.contains_key(&origin)
    }

    /// The last entry that `gap.link` may be asked for, if any. The limit grows with progress, which bounds the cost of a wrong decision.
    pub(crate) fn limit(&mut self, gap: &Gap, carrier: LinkId, now: Duration) -> Option<u64> {
        let began = self.waits.get(&gap.origin).map_or(now, |wait| wait.began);
        let helps = now >= began + HELP_AFTER && self.is_faster(gap.link, carrier, now);
        let earlier = self
            .waits
            .get(&gap.origin)
            .filter(|wait| helps && now < wait.needed_at + HELP_AFTER * 4);
        let helped_from = earlier.map_or(gap.from, |wait| wait.helped_from.min(gap.from));
        self.waits.insert(
            gap.origin,
            Wait {
                began,
                needed_at: now,
                helped_from,
            },
        );
        // Large steps, because a source keeps only a few requests.
        let entries = ((gap.from - helped_from) * 3 / 2 + 1).next_power_of_two();
        helps.then_some(helped_from + entries - 1)
    }

    /// Whether `helper` is much faster than `carrier`. Schedules a test if that is unknown.
    pub(crate) fn is_faster(&mut self, helper: LinkId, carrier: LinkId, now: Duration) -> bool {
        let carrier_rate = self.rate(carrier, now);
        let (to_start, to_continue) = (carrier_rate * START_FACTOR, carrier_rate * CONTINUE_FACTOR);
        let Some(path) = self.paths.get_mut(&helper) else {
            return false;
        };
        let (current_rate, is_full) = (path.meter.rate(now), path.meter.is_full(now));
        if current_rate > to_start {
            return true;
        }
        let test_bytes = match path.test {
            Test::Running { .. } => return false,
            Test::Failed { until } if now < until => return false,
            Test::Passed { rate, until } if now < until && rate > to_continue => None,
            // TCP's window doubles too, so the test still needs only one round trip.
            Test::TooSmall { bytes, until } if now < until => {
                Some((bytes * 2).min(PADDING_BYTES_MAX))
            }
            Test::Untried | Test::TooSmall { .. } | Test::Passed { .. } | Test::Failed { .. } => {
                Some((carrier_rate / 4).clamp(FIRST_TEST_BYTES.0, FIRST_TEST_BYTES.1))
            }
        };
        if let Some(bytes) = test_bytes.filter(|_| path.sends_padding) {
            let rate_max =
                per_second(PADDING_BYTES_MAX, RESOLUTION).min(self.rate_limit.unwrap_or(u64::MAX));
            if !is_full && rate_max > to_start {
                path.test = Test::Running {
                    bytes,
                    began: now,
                    carrier,
                };
                self.due.push((helper, bytes));
            }
            return false;
        }
        // The helper has passed, or cannot be tested. Real entries can still prove it slow.
        let is_slow = is_full && current_rate < to_continue;
        if is_slow {
            path.test = Test::Failed {
                until: now + RESULT_KEPT,
            };
        }
        !is_slow
    }

    fn rate(&self, link: LinkId, now: Duration) -> u64 {
        self.paths.get(&link).map_or(0, |path| path.meter.rate(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CARRIER: LinkId = LinkId(1);
    const HELPER: LinkId = LinkId(2);
    const ROUND_TRIP_MS: u64 = 150;
    /// In bytes per second: 32 kbit/s to 100 Mbit/s.
    const RATES: [u64; 4] = [4000, 125_000, 1_250_000, 12_500_000];

    /// A carrier delivers for up to 20 s. Returns when the helper was chosen, in milliseconds, and the bytes of padding.
    fn compare(carrier_rate: u64, helper_rate: u64, rate_limit: Option<u64>) -> (Option<u64>, u64) {
        let (mut hedging, mut padding_bytes) = (Hedging::default(), 0);
        let mut running: Option<(u64, u64)> = None;
        hedging.allow_tests(HELPER);
        hedging.rate_limit = rate_limit;
        hedging.on_round_trip(HELPER, Duration::from_millis(ROUND_TRIP_MS), Duration::ZERO);
        for ms in (0..20_000).step_by(10) {
            let now = Duration::from_millis(ms);
            hedging.on_bytes(CARRIER, carrier_rate / 100, true, now);
            if let Some((_, bytes)) = running.take_if(|(end_ms, _)| *end_ms <= ms) {
                hedging.on_bytes(HELPER, bytes, false, now);
                hedging.on_test_end(HELPER, now);
            }
            if now >= HELP_AFTER && hedging.is_faster(HELPER, CARRIER, now) {
                return (Some(ms), padding_bytes);
            }
            for (_, bytes) in hedging.take_tests() {
                padding_bytes += bytes;
                running = Some((ms + ROUND_TRIP_MS + bytes * 1000 / helper_rate, bytes));
            }
        }
        (None, padding_bytes)
    }

    #[test]
    fn a_helper_behind_the_same_bottleneck_sends_only_a_little_padding() {
        for rate in RATES {
            let (chosen_ms, padding_bytes) = compare(rate, rate, None);
            assert_eq!(chosen_ms, None, "{rate}");
            assert!(padding_bytes <= rate * 20 / 12, "{rate}: {padding_bytes}");
        }
    }

    #[test]
    fn a_much_faster_helper_is_found_within_two_seconds() {
        for rate in RATES {
            let (chosen_ms, _) = compare(rate, rate * 10, None);
            assert!(
                chosen_ms.is_some_and(|ms| ms <= 2000),
                "{rate}: {chosen_ms:?}"
            );
        }
    }

    #[test]
    fn a_carrier_at_the_bandwidth_limit_needs_no_test() {
        assert_eq!(compare(125_000, 12_500_000, Some(125_000)), (None, 0));
    }

    #[test]
    fn an_older_helper_is_used_until_it_proves_slow() {
        let mut hedging = Hedging::default();
        for ms in (0..10_000).step_by(100) {
            let now = Duration::from_millis(ms);
            hedging.on_bytes(CARRIER, 10_000, true, now);
            if ms < 2000 {
                hedging.on_bytes(HELPER, 10_000, true, now);
            }
            assert_eq!(hedging.is_faster(HELPER, CARRIER, now), ms < 1500, "{ms}");
        }
        assert!(hedging.take_tests().is_empty());
    }
}
