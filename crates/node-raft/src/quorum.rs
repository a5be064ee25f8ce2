//! Detects a leader that no quorum acknowledges.
//!
//! Raft reports the time of the last acknowledgement, but none for a leader that lost its voters right after the election.
//! Such a leader never steps down, so the wait for the first acknowledgement is timed here.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use openraft::rt::WatchReceiver as _;
use openraft::{Instant as _, ServerState};
use tokio::time::Instant;

use super::Raft;
use super::group::{CONFIRMED_WITHIN, alone};

/// The term in which this node awaits its first acknowledgement, and when that was first observed. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Quorum(Arc<Mutex<Option<(u64, Instant)>>>);

impl Quorum {
    /// Whether `me` leads other voters, and no quorum has acknowledged it recently.
    pub(super) fn is_lost(&self, raft: &Raft, me: u64) -> bool {
        if alone(raft, me) {
            return false;
        }
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        let acknowledged = metrics.last_quorum_acked.map(|at| at.elapsed());
        metrics.state == ServerState::Leader
            && self.silence(metrics.current_term, acknowledged) > CONFIRMED_WITHIN
    }

    /// How long the leader of `term` has had no acknowledgement, given the age of the last one.
    fn silence(&self, term: u64, acknowledged: Option<Duration>) -> Duration {
        let mut waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *waiting = waiting.filter(|(known, _)| *known == term && acknowledged.is_none());
        acknowledged.unwrap_or_else(|| waiting.get_or_insert((term, Instant::now())).1.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::{CONFIRMED_WITHIN, Duration, Quorum};

    #[tokio::test(start_paused = true)]
    async fn silence_counts_from_each_election_until_the_first_acknowledgement() {
        let (quorum, long) = (Quorum::default(), 2 * CONFIRMED_WITHIN);
        for term in [1, 2] {
            assert_eq!(quorum.silence(term, None), Duration::ZERO);
            tokio::time::advance(long).await;
            assert_eq!(quorum.silence(term, None), long);
        }
        let recent = Duration::from_millis(1);
        assert_eq!(quorum.silence(2, Some(recent)), recent);
        // New voters have acknowledged nothing yet.
        assert_eq!(quorum.silence(2, None), Duration::ZERO);
    }
}
