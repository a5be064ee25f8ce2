//! Guards against a node that has started from an old copy of its disk, and has lost entries that it acknowledged.
//!
//! Raft compares a candidate's log only with the voter's own, so such a node could help elect a leader that lacks committed
//! entries. The node cannot detect the loss alone, and therefore also uses what other nodes report. These checks only withhold
//! votes, which is always safe.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use openraft::raft::VoteRequest;
use openraft::rt::WatchReceiver as _;
use openraft::type_config::alias::{LogIdOf, VoteOf};
use tokio::time::Instant;

use super::network::Network;
use super::{Group, TypeConfig, message};

type LogId = LogIdOf<TypeConfig>;
type Vote = VoteOf<TypeConfig>;

/// How long after its start a node prefers the longest reachable log. Bounded, because the node with that log may be unable to win.
const SURVEY_FOR: Duration = Duration::from_secs(10);
/// The candidate's survey and the voter's survey both fit into one election timeout.
const SURVEY_TIMEOUT: Duration = Duration::from_millis(150);
/// No election has this term. Every version responds to such a pre-vote with the end of its log, and changes nothing.
const SURVEY_TERM: u64 = 0;

/// What leaders have told this node since its start.
pub(super) struct Staleness {
    started: Instant,
    committed: Mutex<Option<LogId>>,
    /// A committed entry that follows everything that was acknowledged before the start.
    target: OnceLock<LogId>,
    has_caught_up: AtomicBool,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "the candidate lacks Raft entries that another node has; keep all nodes of the region running"
)]
pub(super) struct StaleCandidate;

impl Staleness {
    pub(super) fn new() -> Self {
        Staleness {
            started: Instant::now(),
            committed: Mutex::default(),
            target: OnceLock::new(),
            has_caught_up: AtomicBool::new(false),
        }
    }

    /// Records the commit index of an append, whether or not this node has that entry.
    pub(super) fn observe(&self, leader: &Vote, committed: Option<LogId>) {
        let mut known = self.committed();
        *known = committed.max(*known);
        // A new leader's commit index can be outdated until an entry of its own term is committed.
        if let Some(id) = committed.filter(|id| id.leader_id == leader.leader_id) {
            self.target.get_or_init(|| id);
        }
    }

    /// Rejects a candidate, possibly this node, that lacks an entry known to be committed.
    pub(super) fn check_vote(
        &self,
        request: &VoteRequest<TypeConfig>,
    ) -> Result<(), StaleCandidate> {
        covers(request, *self.committed())
    }

    fn committed(&self) -> MutexGuard<'_, Option<LogId>> {
        self.committed
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Network {
    /// Like [`Staleness::check_vote`]. A node that has not heard from a leader yet also compares with the other voters' logs.
    pub(super) async fn check_pre_vote(
        &self,
        request: &VoteRequest<TypeConfig>,
    ) -> Result<(), StaleCandidate> {
        let (known, candidate) = (&self.staleness, request.vote.leader_id);
        if candidate.term == SURVEY_TERM {
            return Ok(());
        }
        known.check_vote(request)?;
        if known.target.get().is_some() || known.started.elapsed() > SURVEY_FOR {
            return Ok(());
        }
        let survey = message::ask_vote(&VoteRequest::new(Vote::new(SURVEY_TERM, 0), None));
        let mut logs = Vec::new();
        for (id, node) in self.other_voters() {
            let body = survey.clone();
            if id != candidate.node_id {
                logs.push(async move {
                    let asked = self.ask(id, &node, "pre-vote", body, SURVEY_TIMEOUT);
                    message::read_voted(asked.await.ok()?).ok()?.last_log_id
                });
            }
        }
        covers(request, join_all(logs).await.into_iter().flatten().max())
    }
}

impl Group {
    /// Whether this node has applied everything that the region had committed when the node started.
    /// `None` until a leader has said how much that is.
    pub fn has_caught_up(&self) -> Option<bool> {
        let known = &self.network.staleness;
        if !known.has_caught_up.load(Ordering::Relaxed) {
            let applied = self.raft.metrics().borrow_watched().last_applied;
            if !self.has_taken_over() && applied < Some(*known.target.get()?) {
                return Some(false);
            }
            known.has_caught_up.store(true, Ordering::Relaxed);
        }
        Some(true)
    }
}

fn covers(candidate: &VoteRequest<TypeConfig>, entry: Option<LogId>) -> Result<(), StaleCandidate> {
    (candidate.last_log_id >= entry)
        .then_some(())
        .ok_or(StaleCandidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leader(term: u64) -> Vote {
        Vote::new_committed(term, 1)
    }

    fn entry(term: u64, index: u64) -> Option<LogId> {
        Some(LogId::new(leader(term).leader_id, index))
    }

    #[test]
    fn a_candidate_needs_every_entry_that_a_leader_reported_as_committed() {
        let known = Staleness::new();
        let accepts = |last| {
            known
                .check_vote(&VoteRequest::new(Vote::new(9, 2), last))
                .is_ok()
        };
        assert!(accepts(None));
        known.observe(&leader(2), entry(2, 40));
        known.observe(&leader(3), None);
        assert!(!accepts(entry(2, 39)) && !accepts(entry(1, 90)));
        assert!(accepts(entry(2, 40)) && accepts(entry(3, 41)));
    }

    #[test]
    fn the_catch_up_target_is_the_first_commit_in_a_leaders_own_term() {
        let known = Staleness::new();
        for committed in [None, entry(2, 10), entry(3, 41), entry(3, 50)] {
            known.observe(&leader(3), committed);
        }
        assert_eq!(known.target.get().copied(), entry(3, 41));
    }
}
