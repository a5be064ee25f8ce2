//! Feeds other clocks into this node's [floor](atoll_replication::clock_floor), and saves the floor.
//!
//! The nodes of a region often share a time source, so they confirm each other only in a single-region store.

use std::sync::Arc;
use std::time::Duration;

use atoll_node_host::chores;
use atoll_replication::clock_floor::Estimate;

use crate::clock_check::ClockCheck;

const SAVE_EVERY: Duration = Duration::from_secs(1);

impl ClockCheck {
    /// Updates the floor from the latest samples. Followers get their floor from the leader instead.
    pub(crate) fn refresh(&self) -> Estimate {
        let clock = &self.host.clock;
        // Accepts a jump that has been confirmed or has lasted.
        self.clock_jump(clock.now());
        // Before that, the catalog may lack members.
        let leads = self.raft.group.has_taken_over();
        let is_only_region = self.raft.catalog().regions.present().count() <= 1;
        let expects_peers = !self.host.config.peers.is_empty();
        let now = clock.now();
        let offsets = self.peers.witnesses_ms(now).into_iter();
        let mut others_ms: Vec<_> = offsets
            .map(|ms| now.wall_ms.saturating_add_signed(ms))
            .collect();
        if leads && is_only_region && !expects_peers {
            others_ms.extend(self.raft.group.levels().clocks.follower_times_ms());
        }
        if leads && is_only_region && others_ms.is_empty() && self.raft.group.can_commit() {
            clock.with_floor(|floor, now| floor.observe_alone(expects_peers, now));
        } else {
            clock.with_floor(|floor, now| floor.observe(&others_ms, now));
        }
        clock.estimate()
    }

    /// In a single-region store, how far this node's wall clock is ahead of the other nodes, if they disagree.
    pub(crate) fn error_ms(&self) -> Option<i64> {
        if self.raft.catalog().regions.present().count() > 1 || !self.host.config.peers.is_empty() {
            return None;
        }
        let others_ms = self.raft.group.levels().clocks.follower_times_ms();
        self.host
            .clock
            .with_floor(|floor, now| floor.error_ms(&others_ms, now))
    }

    /// The time by which readers find a key expired. A wrong clock expires nothing.
    pub fn expiry_time(&self) -> u64 {
        let Some(ahead_ms) = self.clock_off_by() else {
            return self.host.clock.estimate().now_ms;
        };
        let time = self.refresh();
        if time.is_confirmed {
            // The floor drifts with a clock that runs too fast.
            time.now_ms.min(
                self.host
                    .clock
                    .wall_ms()
                    .saturating_add_signed(ahead_ms.saturating_neg()),
            )
        } else {
            time.earliest_ms
        }
    }
}

/// A separate task, because the disk can hang.
pub(crate) async fn save(inner: Arc<ClockCheck>) {
    loop {
        let group = inner.raft.group.clone();
        let write = move || group.levels().clocks.save_floor();
        if inner.raft.full_disk().is_none()
            && let Ok(Err(error)) = inner.host.surroundings.work.run(write).await
        {
            chores::failed(error);
        }
        chores::rest(SAVE_EVERY).await;
    }
}
