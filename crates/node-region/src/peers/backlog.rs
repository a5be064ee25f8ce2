//! Decides whether a link lags for lack of bandwidth, and estimates when it will have caught up.

use std::collections::VecDeque;
use std::time::Duration;

use atoll_api::http::SlowLink;

use super::board::Gauge;

const WINDOW: Duration = Duration::from_secs(60);
const WINDOW_MIN: Duration = Duration::from_secs(5);
/// More bytes per second than heartbeats take.
const DATA_RATE_MIN: u64 = 1_500;

/// The recent measurements of a link, since it began to lag.
#[derive(Default)]
pub(super) struct Backlog(VecDeque<Sample>);

struct Sample {
    at: Duration,
    entries: u64,
    received_bytes: u64,
    is_mid_batch: bool,
    awaits_network: bool,
}

impl Backlog {
    /// `is_late` says that the link is up, and lags more than the store tolerates.
    pub(super) fn record(&mut self, gauge: &Gauge, is_late: bool, now: Duration) {
        // Distance explains a lag of up to a round trip.
        if !is_late || gauge.lag_entries == 0 || gauge.lag_seconds <= gauge.rtt_seconds {
            self.0.clear();
            return;
        }
        self.0.retain(|sample| sample.at + WINDOW >= now);
        self.0.push_back(Sample {
            at: now,
            entries: gauge.lag_entries,
            received_bytes: gauge.received_bytes,
            is_mid_batch: gauge.is_mid_batch,
            // With a longer apply queue, the receiver is the bottleneck.
            awaits_network: gauge.queue_bytes < gauge.credit_bytes / 4
                && 2 * gauge.queue_entries < gauge.lag_entries,
        });
    }

    /// `None` unless the network is the bottleneck.
    pub(super) fn slow_link(&self, from: &str) -> Option<SlowLink> {
        let (first, last) = (self.0.front()?, self.0.back()?);
        let span = Some(last.at.saturating_sub(first.at)).filter(|span| *span >= WINDOW_MIN)?;
        let span_ms = u64::try_from(span.as_millis()).ok()?;
        let mut link = SlowLink::default();
        from.clone_into(&mut link.from);
        link.bytes_per_second =
            last.received_bytes.saturating_sub(first.received_bytes) * 1000 / span_ms;
        link.backlog_entries = last.entries;
        link.catch_up_seconds = self.catch_up_seconds();
        // Congestion can slow data down to the rate of heartbeats.
        let is_delivering = link.bytes_per_second >= DATA_RATE_MIN
            || (link.bytes_per_second > 0 && self.mostly(|sample| sample.is_mid_batch));
        (is_delivering && self.mostly(|sample| sample.awaits_network)).then_some(link)
    }

    fn mostly(&self, applies: impl Fn(&Sample) -> bool) -> bool {
        2 * self.0.iter().filter(|&sample| applies(sample)).count() > self.0.len()
    }

    /// Extrapolates from the peak, so that a bulk load gets an estimate soon after it ends.
    fn catch_up_seconds(&self) -> Option<u64> {
        let last = self.0.back()?;
        let settled = self
            .0
            .iter()
            .rev()
            .filter(|one| one.at + WINDOW_MIN <= last.at);
        let peak = settled.max_by_key(|sample| sample.entries)?;
        let span_ms = (last.at - peak.at).as_millis();
        let delivered = u128::from(peak.entries.saturating_sub(last.entries));
        let left_ms = (u128::from(last.entries) * span_ms).checked_div(delivered)?;
        u64::try_from(left_ms.div_ceil(1000)).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after_ten_seconds(change: impl Fn(&mut Gauge, u64)) -> Option<SlowLink> {
        let mut backlog = Backlog::default();
        for second in 0..=10 {
            let mut gauge = Gauge {
                lag_seconds: Some(9.0),
                lag_entries: 1000 - 20 * second,
                received_bytes: 8000 * second,
                credit_bytes: 512 << 10,
                ..Gauge::default()
            };
            change(&mut gauge, second);
            backlog.record(&gauge, true, Duration::from_secs(second));
        }
        backlog.slow_link("us")
    }

    #[test]
    fn only_a_shrinking_backlog_has_an_estimate() {
        let link = after_ten_seconds(|_, _| ()).unwrap();
        assert_eq!(
            (link.bytes_per_second, link.catch_up_seconds),
            (8000, Some(40))
        );
        let growing = after_ten_seconds(|gauge, second| gauge.lag_entries = 10 + second);
        assert_eq!(growing.unwrap().catch_up_seconds, None);
    }

    #[test]
    fn a_trickle_is_a_slow_link_only_while_a_batch_is_arriving() {
        for (rate, is_mid_batch, is_slow) in
            [(300_u64, true, true), (300, false, false), (0, true, false)]
        {
            let link = after_ten_seconds(|gauge, second| {
                gauge.received_bytes = rate * second;
                gauge.is_mid_batch = is_mid_batch;
            });
            assert_eq!(link.is_some(), is_slow, "{rate} B/s, {is_mid_batch}");
        }
    }

    #[test]
    fn a_partition_a_slow_receiver_and_distance_are_not_slow_links() {
        assert_eq!(after_ten_seconds(|gauge, _| gauge.received_bytes = 7), None);
        assert_eq!(
            after_ten_seconds(|gauge, _| gauge.queue_bytes = 400 << 10),
            None
        );
        assert_eq!(
            after_ten_seconds(|gauge, _| gauge.rtt_seconds = Some(18.0)),
            None
        );
    }
}
