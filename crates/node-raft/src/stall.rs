//! Takes a node out of its Raft group while the node's disk is stalled.
//!
//! A stalled node starts no election, and rejects Raft messages and proposals. A stalled leader transfers leadership, but only
//! after a quorum of other nodes has completed a sync: if all disks are slow, another leader would not help.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{join_all, join3};
use openraft::rt::WatchReceiver as _;

use atoll_api::http::Reason;
use atoll_node_host::chores;
use atoll_node_host::disk_health::{DiskHealth, STALLED_AFTER};

use super::serve::Unanswered;
use super::write_error::WriteError;
use super::{Group, succession};

/// The call that makes another node probe its disk.
pub(super) const CALL: &str = "probe-disk";
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// Detects stalls and reacts to them. Runs once on every node, and never returns.
pub async fn run(group: Group) {
    join3(
        group.disk().keep_time(),
        probe_when_idle(&group),
        withdraw_when_stalled(&group),
    )
    .await;
}

async fn probe_when_idle(group: &Group) {
    loop {
        chores::rest(RETRY_AFTER).await;
        group.disk().probe_due().await;
        if let Err(error) = group.probe_disk().await {
            chores::failed(error);
        }
    }
}

async fn withdraw_when_stalled(group: &Group) {
    loop {
        group.disk().stalled().await;
        tracing::error!("the disk is stalled; this node is not ready until syncs complete again");
        group.raft.runtime_config().elect(false);
        while let Some(stalled) = group.disk_stalled() {
            // The longer the stall, the slower a disk is still an improvement.
            if group.leads()
                && let Some(successor) = successor(group, STALLED_AFTER.min(stalled / 4)).await
                && group.disk_stalled().is_some()
            {
                tracing::warn!(
                    successor,
                    "transferring leadership because the disk is stalled"
                );
                // If Raft itself is waiting for the disk, heartbeats have stopped, and the others elect a leader anyway.
                let _ = group.raft.trigger().transfer_leader(successor).await;
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
        group.raft.runtime_config().elect(true);
        tracing::info!("the disk has recovered");
    }
}

/// The most up-to-date voter that syncs within `timeout`, if such voters form a quorum.
async fn successor(group: &Group, timeout: Duration) -> Option<u64> {
    let voters = group.network.other_voters().into_iter();
    let probes = voters.map(|(id, node)| async move {
        match group
            .network
            .ask(id, &node, CALL, Bytes::new(), timeout)
            .await
        {
            Ok(_) => Some(id),
            // Versions up to 0.3.0 lack the call.
            Err(error) => (error.reason() == Some(Reason::NotFound)).then_some(id),
        }
    });
    let healthy: BTreeSet<u64> = join_all(probes).await.into_iter().flatten().collect();
    let stored = Arc::clone(&group.raft.metrics().borrow_watched().membership_config);
    if !succession::is_majority(&healthy, stored.membership().get_joint_config()) {
        return None;
    }
    let nodes = group
        .standings()
        .into_iter()
        .filter(|node| healthy.contains(&node.id));
    Some(nodes.min_by_key(|node| node.behind.unwrap_or(u64::MAX))?.id)
}

impl Group {
    /// The health of this node's disk.
    pub fn disk(&self) -> &DiskHealth {
        &self.network.own_disk
    }

    /// For how long this node's disk has been stalled.
    pub fn disk_stalled(&self) -> Option<Duration> {
        self.disk().stalled_for()
    }

    /// Fails while this node's disk is stalled.
    pub fn check_disk(&self) -> Result<(), WriteError> {
        self.disk_stalled()
            .map_or(Ok(()), |_| Err(WriteError::DiskStalled))
    }

    /// Whether this node's disk works and the region has a leader, as far as this node knows.
    pub fn can_commit(&self) -> bool {
        self.disk_stalled().is_none() && self.has_leader()
    }

    /// Whether the rest of the region may be committing writes that this node does not receive.
    pub fn is_detached(&self) -> bool {
        !self.can_commit() && !self.leads_alone()
    }

    pub(super) async fn probe_disk(&self) -> io::Result<()> {
        let log = Arc::clone(&self.log);
        let probed = self.disk().sync(move || log.probe()).await?;
        probed.map_err(io::Error::other)
    }

    /// Rejects a Raft message during a stall, when messages would pile up in memory.
    pub(super) async fn admit_message(&self) -> Result<(), Unanswered> {
        if self.disk_stalled().is_some() {
            // A leader retries a rejected append immediately.
            tokio::time::sleep(RETRY_AFTER).await;
        }
        self.check_disk().map_err(Unanswered::refused)
    }
}
