//! Tracks whether the Raft log that a node found at startup has a change of users or access settings that is not applied yet.
//!
//! After a crash, the stored state can be older than the state that the node enforced. The node reapplies the changes that it had
//! marked as committed. Any later change needs a leader, and only a node with such a change has to reject clients.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::rt::WatchReceiver as _;
use openraft::type_config::alias::LogIdOf;
use tokio::time::Instant;

use atoll_core::permission::COLLECTION;
use atoll_node_host::surroundings::Work;
use atoll_store::raft_log::RaftLog;

use super::{Group, Raft, TypeConfig, codec};

type LogId = LogIdOf<TypeConfig>;

const PAGE_BYTES: usize = 1 << 20;

#[derive(Clone)]
pub(super) struct AccessReplay {
    last_change: Option<LogId>,
    /// Lets requests skip the lock on Raft's metrics.
    is_done: Arc<AtomicBool>,
}

impl AccessReplay {
    pub(super) async fn scan(raft: &Raft, log: Arc<RaftLog>, work: Work) -> AccessReplay {
        let applied = raft.metrics().borrow_watched().last_applied;
        let last = raft.data_metrics().borrow_watched().last_log;
        let [from, to] = [applied, last].map(|id| id.map_or(0, |id| id.index + 1));
        let scanned = work.run(move || last_change(&log, from, to)).await;
        AccessReplay {
            // An unreadable log could contain a change anywhere.
            last_change: scanned.flatten().unwrap_or(last),
            is_done: Arc::default(),
        }
    }
}

impl Group {
    /// Whether this node's users and access settings are at least as recent as before it stopped.
    pub fn has_replayed_access(&self) -> bool {
        let replay = &self.access_replay;
        if replay.is_done.load(Ordering::Acquire) {
            return true;
        }
        // An entry of a later leader also counts, because it has replaced any uncommitted change.
        let is_done = self.raft.metrics().borrow_watched().last_applied >= replay.last_change;
        replay.is_done.fetch_or(is_done, Ordering::Release);
        is_done
    }

    /// Returns when [`Group::has_replayed_access`] is true, or at the deadline.
    pub async fn wait_for_access_replay(&self, deadline: Instant) {
        let (wait, last_change) = (self.raft.wait(None), self.access_replay.last_change);
        let replayed = wait.metrics(|m| m.last_applied >= last_change, "access is replayed");
        let _ = tokio::time::timeout_at(deadline, Box::pin(replayed)).await;
    }
}

/// Searches the encoded entries for the collection's name, which finds local writes, replicated writes and repairs alike.
/// A value that contains the name only makes the node wait longer.
fn last_change(log: &RaftLog, mut from: u64, to: u64) -> io::Result<Option<LogId>> {
    let (name, mut found) = (COLLECTION.name.as_str().as_bytes(), None);
    while from < to {
        let page = log
            .read_limited(from, to, PAGE_BYTES)
            .map_err(codec::invalid)?;
        for (index, bytes) in &page {
            if bytes
                .windows(name.len())
                .any(|part| part[0] == name[0] && part == name)
            {
                found = Some(codec::read_log_id_of_entry(*index, bytes)?);
            }
        }
        from = page.last().map_or(to, |(index, _)| index + 1);
    }
    Ok(found)
}
