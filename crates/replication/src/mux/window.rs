//! Limits the bytes of batches in transit, because a control frame cannot overtake what sockets and proxies have buffered.
//!
//! The window is what the path delivers in two round trips plus [`QUEUE`]. That exceeds the bandwidth-delay product, so TCP alone
//! determines the throughput. An empty path always accepts a fragment.

use std::collections::VecDeque;
use std::time::Duration;

const QUEUE: Duration = Duration::from_millis(250);
/// About TCP's initial window.
const INITIAL_BYTES: usize = 16 << 10;
const BYTES_MAX: usize = 64 << 20;
/// Fills one packet.
const FRAGMENT_BYTES_MIN: usize = 1300;
const FRAGMENT_BYTES_MAX: usize = 63 << 10;
const FRAGMENTS_PER_WINDOW: usize = 16;
/// The path's rate may have changed after this time.
const IDLE_AFTER: Duration = Duration::from_secs(2);
/// A longer path looks like a queue, so a lasting queue is drained to measure the base. That idles the path for one round trip.
const DRAIN_EVERY_MIN: Duration = Duration::from_secs(10);
const DRAIN_EVERY_ROUND_TRIPS: u32 = 60;

pub(super) struct Window {
    bytes: usize,
    marks: VecDeque<Mark>,
    /// The sum over `marks`.
    in_transit_bytes: usize,
    unmarked_bytes: usize,
    /// The round trip without this link's own queue.
    base: Option<Duration>,
    active_at: Duration,
    drain_at: Duration,
    is_draining: bool,
}

struct Mark {
    sent_at: Duration,
    /// Since the previous mark.
    bytes: usize,
    /// Including `bytes`.
    in_transit_bytes: usize,
    /// At most one packet was ahead, so the echo shows the current base even if that has grown.
    measures_base: bool,
}

impl Default for Window {
    fn default() -> Self {
        Window {
            bytes: INITIAL_BYTES,
            marks: VecDeque::new(),
            in_transit_bytes: 0,
            unmarked_bytes: 0,
            base: None,
            active_at: Duration::ZERO,
            drain_at: Duration::ZERO,
            is_draining: false,
        }
    }
}

impl Window {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn fragment_bytes(&self) -> usize {
        if self.is_draining {
            return FRAGMENT_BYTES_MIN;
        }
        (self.bytes / FRAGMENTS_PER_WINDOW).clamp(FRAGMENT_BYTES_MIN, FRAGMENT_BYTES_MAX)
    }

    pub(super) fn is_open(&self) -> bool {
        self.marks.is_empty() || (!self.is_draining && self.in_transit_bytes < self.bytes)
    }

    pub(super) fn restart_if_idle(&mut self, now: Duration) {
        if self.marks.is_empty() && now >= self.active_at + IDLE_AFTER {
            (self.bytes, self.unmarked_bytes) = (self.bytes.min(INITIAL_BYTES), 0);
        }
    }

    /// Returns whether a mark must follow. Marks are a fragment apart, and at least `spacing_bytes`.
    pub(super) fn on_sent(&mut self, bytes: usize, spacing_bytes: usize, now: Duration) -> bool {
        self.active_at = now;
        self.unmarked_bytes += bytes;
        if self.unmarked_bytes < self.fragment_bytes().max(spacing_bytes) {
            return false;
        }
        self.in_transit_bytes += self.unmarked_bytes;
        let mark = Mark {
            sent_at: now,
            bytes: std::mem::take(&mut self.unmarked_bytes),
            in_transit_bytes: self.in_transit_bytes,
            measures_base: self.marks.is_empty() && bytes <= FRAGMENT_BYTES_MIN,
        };
        self.is_draining &= !mark.measures_base;
        self.marks.push_back(mark);
        true
    }

    /// Returns the round trip, unless no mark was outstanding.
    pub(super) fn on_echo(&mut self, now: Duration) -> Option<Duration> {
        let mark = self.marks.pop_front()?;
        self.active_at = now;
        self.in_transit_bytes -= mark.bytes;
        let round_trip = now.saturating_sub(mark.sent_at);
        let earlier = self.base.filter(|_| !mark.measures_base);
        let base = earlier.map_or(round_trip, |base| base.min(round_trip));
        self.base = Some(base);
        let target = base * 2 + QUEUE;
        if round_trip <= (base + target) / 2 {
            self.drain_at = now + DRAIN_EVERY_MIN.max(base * DRAIN_EVERY_ROUND_TRIPS);
        } else if now >= self.drain_at {
            self.is_draining = true;
        }
        let deliverable =
            mark.in_transit_bytes as u128 * target.as_micros() / round_trip.as_micros().max(1);
        let deliverable = usize::try_from(deliverable)
            .unwrap_or(usize::MAX)
            .min(BYTES_MAX);
        // A quick echo is only a lower bound, because the sender may have had little to send.
        if round_trip > target || deliverable > self.bytes {
            self.bytes = deliverable;
        }
        Some(round_trip)
    }
}
