//! Whether this node has its state again: what is on its disk is older than what it had when it stopped, until its log
//! is applied again. It learns how far that may be done from its region's leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::rt::WatchReceiver as _;
use openraft::type_config::alias::LogIdOf;
use openraft::{RaftMetrics, ServerState};
use tokio::time::Instant;

use super::{Group, Raft, TypeConfig};

type LogId = LogIdOf<TypeConfig>;

/// What this node had when it started, and whether it has applied it since.
#[derive(Clone)]
pub(super) struct Recovery {
    /// The last command in its log; none in one that is new.
    found: Option<LogId>,
    began: Instant,
    is_over: Arc<AtomicBool>,
}

impl Recovery {
    pub(super) fn begin(raft: &Raft) -> Recovery {
        Recovery {
            found: raft.data_metrics().borrow_watched().last_log,
            began: Instant::now(),
            is_over: Arc::default(),
        }
    }
}

impl Group {
    /// Waits until all is applied that this node found in its log when it started.
    pub async fn applied_what_it_found(&self) {
        let found = &self.recovery.found;
        let wait = self.raft.wait(None);
        // It ends with the group, too.
        let _ = wait
            .metrics(|m| m.last_applied >= *found, "what was found is applied")
            .await;
    }

    /// Whether this node has all that it had when it started; one that came new, all that its region had then. Until then
    /// things seem absent here that are there.
    pub fn is_whole(&self) -> bool {
        if self.has_caught_up() == Some(false) {
            return false;
        }
        if self.recovery.is_over.load(Ordering::Relaxed) {
            return true;
        }
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_over = is_whole(self.recovery.found.as_ref(), &metrics) || has_taken_over(&metrics);
        drop(metrics);
        self.recovery.is_over.store(is_over, Ordering::Relaxed);
        is_over
    }

    /// When this node began to apply its log again.
    pub fn began(&self) -> Instant {
        self.recovery.began
    }

    /// Whether this node leads, and has applied all that was acknowledged before it came to. A write waits for that
    /// anyhow; what is looked up before it would be as old as what this node had applied.
    pub fn has_taken_over(&self) -> bool {
        let metrics = self.raft.metrics();
        !self.is_deposed() && has_taken_over(&metrics.borrow_watched())
    }

    /// Waits for [`Group::has_taken_over`]. Returns `false` once this node does not lead, or has lost its quorum.
    pub async fn await_takeover(&self) -> bool {
        let mut changes = self.raft.metrics();
        while !self.has_taken_over() {
            if !self.leads() || self.is_cut_off() || changes.changed().await.is_err() {
                return false;
            }
        }
        true
    }
}

/// An entry of a later leader counts as all that was found: it took the place of what had not been committed.
fn is_whole(found: Option<&LogId>, metrics: &RaftMetrics<TypeConfig>) -> bool {
    let stored = &metrics.membership_config;
    let has_vote = stored.membership().voter_ids().any(|id| id == metrics.id);
    // A new node gets its vote when it has caught up.
    has_vote && metrics.last_applied.as_ref() >= found.max(stored.log_id().as_ref())
}

/// A leader begins with an entry of its own, behind all that was acknowledged by others.
fn has_taken_over(metrics: &RaftMetrics<TypeConfig>) -> bool {
    let is_its_own = |id: &LogId| {
        (id.leader_id.term, id.leader_id.node_id) == (metrics.current_term, metrics.id)
    };
    metrics.state == ServerState::Leader && metrics.last_applied.as_ref().is_some_and(is_its_own)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::collections::{BTreeMap, BTreeSet};

    use openraft::type_config::alias::LeaderIdOf;
    use openraft::{Membership, StoredMembership};

    use super::super::member::RegionNode;
    use super::*;

    const ME: u64 = 7;
    const OTHER: u64 = 8;

    fn id(term: u64, leader: u64, index: u64) -> LogId {
        let leader = LeaderIdOf::<TypeConfig> {
            term,
            node_id: leader,
        };
        LogId::new(leader, index)
    }

    /// This node as it has applied so much, in a region whose voters were last changed at an index.
    fn applied(applied: LogId, voters: &[u64], changed: u64) -> RaftMetrics<TypeConfig> {
        let nodes = [ME, OTHER].map(|id| (id, RegionNode::default()));
        let voters = BTreeSet::from_iter(voters.iter().copied());
        let membership = Membership::new(vec![voters], BTreeMap::from(nodes)).unwrap();
        RaftMetrics {
            last_applied: Some(applied),
            membership_config: Arc::new(StoredMembership::new(
                Some(id(2, OTHER, changed)),
                membership,
            )),
            ..RaftMetrics::new_initial(ME)
        }
    }

    #[test]
    fn a_node_is_whole_when_it_has_applied_what_it_found() {
        let found = id(2, OTHER, 40);
        let is_whole = |at| is_whole(Some(&found), &applied(at, &[ME, OTHER], 3));
        assert!(!is_whole(id(2, OTHER, 39)));
        assert!(is_whole(id(2, OTHER, 40)));
    }

    /// Caught: judged by the index alone. What had not been committed was replaced by less, and the node would have waited
    /// for the next write.
    #[test]
    fn what_a_later_leader_replaced_is_not_waited_for() {
        let found = id(2, OTHER, 40);
        assert!(is_whole(
            Some(&found),
            &applied(id(3, OTHER, 38), &[ME, OTHER], 3)
        ));
    }

    #[test]
    fn a_new_node_is_whole_when_it_has_its_vote() {
        let at = |voters: &[u64]| is_whole(None, &applied(id(2, OTHER, 40), voters, 41));
        assert!(!at(&[OTHER]));
        assert!(!at(&[ME, OTHER]), "it had a vote before it had the rest");
        assert!(is_whole(None, &applied(id(2, OTHER, 41), &[ME, OTHER], 41)));
    }

    #[test]
    fn a_leader_has_taken_over_when_an_entry_of_its_own_is_applied() {
        let leads = |at| RaftMetrics {
            state: ServerState::Leader,
            current_term: 3,
            ..applied(at, &[ME, OTHER], 1)
        };
        assert!(!has_taken_over(&leads(id(2, ME, 40))));
        assert!(has_taken_over(&leads(id(3, ME, 41))));
        let follows = RaftMetrics {
            state: ServerState::Follower,
            ..leads(id(3, ME, 41))
        };
        assert!(!has_taken_over(&follows));
    }
}
