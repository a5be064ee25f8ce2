//! Whether this node's wall clock is fit to give writes their times: it has not jumped, and other regions agree with it.

use std::sync::Arc;
use std::time::Duration;

use atoll_core::Timestamp;
use atoll_node_host::host::Host;
use atoll_replication::Now;
use atoll_replication::clock::{ClockState, skew};

use crate::peers::Peers;
use crate::raft_node::RaftNode;

/// How long a time must hold after a jump when no other region can be reached to confirm it.
const PATIENCE: Duration = Duration::from_secs(60);
/// The same in a store of one region, where no write is concurrent with another.
const PATIENCE_ALONE: Duration = Duration::from_secs(5);

/// Compares this node's clock with its own past and with other clocks.
pub struct ClockCheck {
    pub(crate) host: Arc<Host>,
    pub(crate) raft: Arc<RaftNode>,
    pub(crate) peers: Arc<Peers>,
}

impl ClockCheck {
    pub(crate) fn new(host: &Arc<Host>, raft: &Arc<RaftNode>, peers: &Arc<Peers>) -> Arc<Self> {
        Arc::new(ClockCheck {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            peers: Arc::clone(peers),
        })
    }

    /// By how many milliseconds the wall clock is ahead, when it is too far off to write.
    pub(crate) fn clock_off_by(&self) -> Option<i64> {
        let now = self.host.clock.now();
        self.clock_jump(now).or_else(|| self.clock_skew(now))
    }

    /// By how many milliseconds the wall clock has jumped ahead, while the new time is not trusted. Followers keep
    /// watch and report nothing: they give no write its time, and hear no region that could confirm theirs.
    pub(crate) fn clock_jump(&self, now: Now) -> Option<i64> {
        self.host.clock.jumps().observe(now)?;
        // A thread that was paused between its readings of the two clocks sees a jump that is none.
        let now = self.host.clock.now();
        let max = self.host.config.objectives.max_clock_skew.as_duration();
        let witnesses_ms = self.peers.witnesses_ms(now);
        let is_confirmed = !witnesses_ms.is_empty() && skew(witnesses_ms, max) == ClockState::Ok;
        let members = self.raft.catalog().regions.present().count();
        let is_alone = members <= 1 && self.host.config.peers.is_empty();
        let patience = if is_alone { PATIENCE_ALONE } else { PATIENCE };
        let jump = self.host.clock.jumps().settle(now, is_confirmed, patience);
        jump.filter(|_| self.raft.group.leads())
    }

    fn clock_skew(&self, now: Now) -> Option<i64> {
        let max = self.host.config.objectives.max_clock_skew.as_duration();
        self.peers.clock_off_by(max, now)
    }

    /// The time for an entry that the store writes by itself. A wrong clock neither holds it up nor gets into the log.
    pub fn trusted_time(&self) -> Timestamp {
        let earliest = Timestamp::from_millis(self.host.clock.estimate().earliest_ms);
        match self.clock_off_by() {
            Some(_) => self.raft.published.time().min(earliest),
            None => earliest,
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_replication::clock::Offset;

    use super::*;
    use crate::fixture::{Fixture, PEER};

    #[tokio::test]
    async fn a_clock_that_is_an_hour_ahead_of_its_peer_is_not_trusted() {
        let eu = Fixture::new().await;
        assert_eq!(eu.time.clock_off_by(), None);
        let now = eu.host.clock.now();
        eu.peers.read_clock(
            PEER,
            Offset::new(now.wall_ms - 3_600_000, Duration::ZERO, now),
            now,
        );
        assert!(eu.time.clock_off_by().is_some_and(|ahead_ms| ahead_ms > 0));
        assert!(eu.time.expiry_time() < now.wall_ms);
    }
}
