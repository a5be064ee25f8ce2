//! Measures what one link has delivered in the last seconds.

use std::collections::VecDeque;
use std::time::Duration;

const HISTORY: Duration = Duration::from_secs(3);
const STEP: Duration = Duration::from_millis(250);
/// Covers TCP's retransmission timeouts, and the pauses between batches.
const BUSY_FOR: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Meter {
    totals: Totals,
    /// Oldest first, at least [`STEP`] apart.
    earlier: VecDeque<Totals>,
    is_mid_batch: bool,
    busy_until: Duration,
}

#[derive(Debug, Default, Clone, Copy)]
struct Totals {
    at: Duration,
    bytes: u64,
    mid_batch: Duration,
}

impl Meter {
    pub(super) fn on_bytes(&mut self, bytes: u64, is_mid_batch: bool, now: Duration) {
        if self.is_mid_batch {
            self.totals.mid_batch += now.saturating_sub(self.totals.at);
        }
        self.totals.at = now;
        if self.earlier.back().is_none_or(|last| now >= last.at + STEP) {
            self.earlier.retain(|then| now <= then.at + HISTORY);
            self.earlier.push_back(self.totals);
        }
        self.totals.bytes += bytes;
        self.is_mid_batch = is_mid_batch;
        if is_mid_batch {
            self.mark_busy(now);
        }
    }

    pub(super) fn mark_busy(&mut self, now: Duration) {
        self.busy_until = now + BUSY_FOR;
    }

    pub(super) fn is_busy(&self, now: Duration) -> bool {
        now < self.busy_until
    }

    /// Whether the link has been in the middle of a batch most of the time, so that its rate is its capacity.
    pub(super) fn is_full(&self, now: Duration) -> bool {
        self.recent(now)
            .any(|then| self.totals.mid_batch >= then.mid_batch + HISTORY / 2)
    }

    /// Bytes per second, over the best period that ends now. Neither an idle past nor a short stall makes a link appear slow.
    pub(super) fn rate(&self, now: Duration) -> u64 {
        let since = |then: Totals| {
            per_second(
                self.totals.bytes - then.bytes,
                now.saturating_sub(then.at).max(STEP),
            )
        };
        self.recent(now).map(since).max().unwrap_or(0)
    }

    fn recent(&self, now: Duration) -> impl Iterator<Item = Totals> + '_ {
        self.earlier
            .iter()
            .copied()
            .filter(move |then| now <= then.at + HISTORY)
    }
}

pub(super) fn per_second(bytes: u64, time: Duration) -> u64 {
    u64::try_from(u128::from(bytes) * 1000 / time.as_millis().max(1)).unwrap_or(u64::MAX)
}
