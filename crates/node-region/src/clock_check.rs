//! Whether this node's wall clock is fit to give writes their times: it has not jumped, and other regions agree with it.

use std::time::Duration;

use atoll_replication::Now;

use crate::node::LocalRegion;

/// How long a time must hold after a jump when no other region can be reached to confirm it.
const PATIENCE: Duration = Duration::from_secs(60);
/// The same in a store of one region, where no write is concurrent with another.
const PATIENCE_ALONE: Duration = Duration::from_secs(5);

impl LocalRegion {
    /// By how many milliseconds the wall clock is ahead, when it is too far off to write.
    pub(crate) fn clock_off_by(&self) -> Option<i64> {
        let now = self.clock.now();
        self.clock_jump(now).or_else(|| self.clock_skew(now))
    }

    /// By how many milliseconds the wall clock has jumped ahead, while the new time is not trusted. Followers keep
    /// watch and report nothing: they give no write its time, and hear no region that could confirm theirs.
    pub(crate) fn clock_jump(&self, now: Now) -> Option<i64> {
        self.clock.jumps().observe(now)?;
        // A thread that was paused between its readings of the two clocks sees a jump that is none.
        let now = self.clock.now();
        let is_confirmed = !self.peers.offsets(now).is_empty() && self.clock_skew(now).is_none();
        let members = self.published.catalog().regions.present().count();
        let is_alone = members <= 1 && self.config.peers.is_empty();
        let patience = if is_alone { PATIENCE_ALONE } else { PATIENCE };
        let jump = self.clock.jumps().settle(now, is_confirmed, patience);
        jump.filter(|_| self.group.leads())
    }

    fn clock_skew(&self, now: Now) -> Option<i64> {
        let max = self.config.objectives.max_clock_skew.as_duration();
        self.peers.clock_off_by(max, now)
    }
}
