//! Decides when the control stream's compression costs more than it saves: on a busy link within one site.
//!
//! Load only lengthens round trips, so one short sample proves a short path. Without a recent proof, a link compresses.

use std::time::Duration;

/// About 400 km of fibre. Samples include the scheduling of both nodes, so a loaded host takes 1 to 3 ms on loopback.
const LOCAL_BELOW: Duration = Duration::from_millis(4);
/// Routes can change, but short samples are rare under load.
const LOCAL_FOR: Duration = Duration::from_secs(60);
/// Such a round trip on a short path shows that bandwidth is scarce.
const CONGESTED_FROM: Duration = Duration::from_millis(100);
/// A link is busy while it sustains more than one block in this time. Gossip alone does not.
const BLOCK_EVERY: Duration = Duration::from_millis(20);
const BURST_BLOCKS: u32 = 10;

#[derive(Default)]
pub(super) struct Tradeoff {
    local_until: Duration,
    /// When a leaky bucket of the recent blocks is empty.
    empty_at: Duration,
}

impl Tradeoff {
    pub(super) fn on_round_trip(&mut self, round_trip: Duration, now: Duration) {
        if round_trip < LOCAL_BELOW {
            self.local_until = now + LOCAL_FOR;
        } else if round_trip >= CONGESTED_FROM {
            self.local_until = Duration::ZERO;
        }
    }

    pub(super) fn on_block(&mut self, now: Duration) {
        let latest = now + BLOCK_EVERY * (2 * BURST_BLOCKS);
        self.empty_at = (self.empty_at.max(now) + BLOCK_EVERY).min(latest);
    }

    pub(super) fn prefers_plain(&self, now: Duration) -> bool {
        now < self.local_until && self.empty_at > now + BLOCK_EVERY * BURST_BLOCKS
    }
}
