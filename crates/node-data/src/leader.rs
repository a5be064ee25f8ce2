//! Finding the region's leader, and calling it.
//!
//! The calls lie below Raft's path and carry its envelope. A node of the first release reads any message there to its end
//! and answers 404, so a follower knows for certain that nothing was written.

use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_api::http::Reason;

use super::{Data, DataError};
use atoll_node_raft::group::Leader;
use atoll_node_raft::network;
use atoll_node_raft::watching::Changes as _;

/// Where the leader takes a follower's write.
pub const WRITE_PATH: &str = "/internal/v1/raft/write";
/// Where the leader tells its read index.
pub const READ_INDEX_PATH: &str = "/internal/v1/raft/read-index";

/// How long a request waits for the region to elect a leader.
pub const LEADER_WITHIN: Duration = Duration::from_secs(5);
/// The leader answers within its own bounds; this one is for a leader that is gone, on top of what the request waits for.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(90);
/// Session, context and write concern: each may take the request's whole timeout.
pub const WAITS: u32 = 3;
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Why a call to the leader has no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallError {
    /// The leader's version does not have this call.
    Unsupported,
    /// The leader has no memory left for the message.
    Overloaded,
    /// It had no effect: it was not sent, or it was refused.
    NotTaken,
    /// It may have had an effect.
    Unanswered,
}

impl CallError {
    /// The value of the span attribute `error.type`.
    pub(super) fn error_type(self) -> &'static str {
        match self {
            CallError::Unsupported => "unsupported",
            CallError::Overloaded => "overloaded",
            CallError::NotTaken => "not_delivered",
            CallError::Unanswered => "no_response",
        }
    }
}

/// Pauses before the next attempt; `false` when no time is left for one.
pub async fn pause_before_retry(until: Instant) -> bool {
    let has_time = Instant::now() + RETRY_AFTER < until;
    if has_time {
        tokio::time::sleep(RETRY_AFTER).await;
    }
    has_time
}

impl Data {
    /// Waits for a leader. `None`: this node leads, and has applied all that earlier leaders acknowledged.
    pub(super) async fn other_leader(&self, until: Instant) -> Result<Option<Leader>, DataError> {
        let group = &self.node().raft().group;
        let mut changes = group.changes();
        loop {
            if group.has_taken_over() {
                return Ok(None);
            }
            if let Some(leader) = group.followed() {
                return Ok(Some(leader));
            }
            group.check_disk()?;
            let changed = tokio::time::timeout_at(until, changes.next()).await;
            if changed != Ok(true) {
                return Err(DataError::NoLeader);
            }
        }
    }

    /// Posts one message to the leader.
    pub(super) async fn call(
        &self,
        leader: &Leader,
        path: &str,
        body: Bytes,
        within: Duration,
    ) -> Result<Bytes, CallError> {
        if self.is_outdated(leader) {
            return Err(CallError::Unsupported);
        }
        let node = self.node();
        let (address, envelope) = (
            &leader.node.address,
            network::envelope(&node.raft().identity, leader.id),
        );
        let answer = node
            .raft()
            .region_nodes
            .call(address, path, envelope, body, within);
        answer.await.map_err(|error| {
            tracing::debug!(%error, leader = %leader.node.name, path, "request to the leader failed");
            match error.reason() {
                Some(Reason::NotFound) => {
                    *self.outdated() = Some(leader.clone());
                    CallError::Unsupported
                }
                Some(Reason::Overloaded) => CallError::Overloaded,
                // Once the leader has acted on a message, it answers 200 with the outcome in the body.
                Some(_) => CallError::NotTaken,
                None if error.is_unsent() => CallError::NotTaken,
                None => CallError::Unanswered,
            }
        })
    }

    /// Whether this leader was found to lack the calls. That holds for its term: an upgraded node is elected anew.
    pub fn is_outdated(&self, leader: &Leader) -> bool {
        self.outdated().as_ref() == Some(leader)
    }

    fn outdated(&self) -> MutexGuard<'_, Option<Leader>> {
        self.0
            .outdated
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
