//! Decides when a node closes an outgoing link, so that the target looks for the region's current leader.
//!
//! The target cannot decide this, because heartbeats from a node that receives no writes look like those of an idle region.

use std::time::Duration;

use atoll_node_raft::Group;

/// A detached node may have the only reachable copy of committed entries, so it serves until the link has been idle this long.
const IDLE_MAX: Duration = Duration::from_secs(2);

/// The serving node's position in its region.
#[derive(Clone, Copy)]
pub(super) enum Position {
    /// No other node is known to lead.
    Current,
    Follower,
    Detached,
}

impl Position {
    pub(super) fn of(group: &Group) -> Self {
        if group.is_detached() {
            Position::Detached
        } else if group.followed().is_some() {
            Position::Follower
        } else {
            Position::Current
        }
    }

    /// Fails with the reason to close a link that has sent no entries for `idle`.
    pub(super) fn check(self, idle: Duration) -> Result<(), &'static str> {
        match self {
            Position::Follower => Err("another node now leads the region"),
            Position::Detached if idle >= IDLE_MAX => {
                Err("this node has a stalled disk or no Raft quorum")
            }
            Position::Current | Position::Detached => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_closes_links_at_once_and_a_detached_node_after_its_backlog() {
        let serves = |position: Position| {
            [Duration::ZERO, IDLE_MAX].map(|idle| position.check(idle).is_ok())
        };
        assert_eq!(serves(Position::Current), [true, true]);
        assert_eq!(serves(Position::Follower), [false, false]);
        assert_eq!(serves(Position::Detached), [true, false]);
    }
}
