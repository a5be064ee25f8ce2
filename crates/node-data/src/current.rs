//! Current reads at any node, by Raft's read index (Ongaro's dissertation, §6.4).
//!
//! The leader notes its commit index and has a majority confirm that it still leads. A node that has applied the log up
//! to that index has every write that was acknowledged before it asked. No clock is trusted.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_store::Catalog;

use super::leader::{CallError, LEADER_WITHIN, READ_INDEX_PATH, pause_before_retry};
use super::{Data, DataError, message};
use atoll_node_raft::group::Leader;

/// A follower that needs longer to reach the read index is lagging: another node answers sooner.
const APPLIED_WITHIN: Duration = Duration::from_millis(500);

impl Data {
    /// Waits until this node has every write that the region acknowledged before the call.
    pub async fn catch_up(&self) -> Result<(), DataError> {
        let group = &self.node().raft().group;
        let until = Instant::now() + LEADER_WITHIN;
        loop {
            let Some(leader) = self.other_leader(until).await? else {
                return group.current().await.map_err(|_| DataError::NoLeader);
            };
            let asked = self.0.read_index.share(self.ask_read_index(&leader));
            match tokio::time::timeout_at(until, asked).await {
                Ok(Ok(index)) => {
                    let is_applied = group.applies(index, APPLIED_WITHIN).await;
                    return is_applied.then_some(()).ok_or(DataError::Lagging);
                }
                Ok(Err(CallError::Unsupported)) => return Err(DataError::LeaderOutdated),
                Ok(Err(_)) | Err(_) => {}
            }
            if !pause_before_retry(until).await {
                return Err(DataError::NoLeader);
            }
        }
    }

    async fn ask_read_index(&self, leader: &Leader) -> Result<u64, CallError> {
        let answer = self.call(leader, READ_INDEX_PATH, Bytes::new(), LEADER_WITHIN);
        message::decode_read_index(answer.await?).ok_or(CallError::Unanswered)
    }

    /// The leader's answer to a follower that asks for the read index.
    pub async fn serve_read_index(&self) -> Result<Bytes, DataError> {
        let index = self.node().raft().group.read_index().await;
        index
            .map(message::encode_read_index)
            .map_err(|_| DataError::NoLeader)
    }

    /// The catalog that the leader goes by, unless that is still `known`.
    pub(super) async fn newer_catalog(
        &self,
        known: &Arc<Catalog>,
    ) -> Result<Option<Arc<Catalog>>, DataError> {
        if !self.node().raft().group.has_taken_over() {
            Box::pin(self.catch_up()).await?;
        }
        let current = self.node().catalog();
        Ok((!Arc::ptr_eq(known, &current)).then_some(current))
    }
}
