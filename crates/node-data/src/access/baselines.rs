//! Learns where each region's log ends after this node's start. With `access.closed`, only a later entry can disable authentication.
//!
//! Each region has its own baseline, so an unreachable region does not keep the others from opening the node.

use std::time::Duration;

use futures_util::future::join_all;

use atoll_api::http::Reason;
use atoll_core::{RegionName, ReplicaId};
use atoll_node_access::NoAccess;
use atoll_node_region::overview::node_statuses;

use crate::{Data, DataError};

const CHECK_EVERY: Duration = Duration::from_millis(250);
const RETRY_AFTER: Duration = Duration::from_secs(1);
const RESPONSE_WITHIN: Duration = Duration::from_secs(5);
/// How long nodes may take to apply a request that their region has committed.
const OPENS_WITHIN: Duration = Duration::from_secs(3);

impl Data {
    /// Runs while the node has `access.closed`, because regions can join at any time.
    pub(super) async fn learn_baselines(&self) {
        let access = &self.0.users.access;
        while access.is_configured_closed() {
            let mut pause = CHECK_EVERY;
            if self.learn_own_baseline().await.is_ok() {
                let catalog = self.node().catalog();
                let mut requests = Vec::new();
                for member in catalog.regions.present() {
                    if access.lacks_baseline(member.replica) {
                        requests.push(self.learn_baseline(&member.region, member.replica));
                    }
                }
                if join_all(requests).await.contains(&None) {
                    pause = RETRY_AFTER;
                }
            }
            tokio::time::sleep(pause).await;
        }
    }

    pub(super) async fn learn_own_baseline(&self) -> Result<(), DataError> {
        let replica = self.node().replica();
        if !self.0.users.access.lacks_baseline(replica) {
            return Ok(());
        }
        self.check_whole()?;
        Box::pin(self.catch_up()).await?;
        self.set_baseline(replica, 0)
    }

    /// Fails if `access.closed` keeps a responding node closed, in the regions that have received a request to open.
    pub(super) async fn check_opened(&self, seen_by: &[String]) -> Result<(), DataError> {
        let (started, catalog) = (tokio::time::Instant::now(), self.node().catalog());
        loop {
            let is_late = started.elapsed() >= OPENS_WITHIN;
            let mut requests = Vec::new();
            for member in catalog.regions.present() {
                if seen_by.contains(&catalog.regions.shown(member.replica)) {
                    requests.push(node_statuses(self.node(), &member.region, OPENS_WITHIN));
                }
            }
            // A node that has not applied the request yet does not show its configuration, which is probably like this node's.
            let mut is_configured = self.0.users.access.is_configured_closed();
            let mut closed = Vec::new();
            for node in join_all(requests).await.into_iter().flatten() {
                if let Some(access) = node.access.filter(|access| access.closed) {
                    is_configured |= access.closed_by_config;
                    closed.push(format!("{} in {}", node.status.node, node.status.region));
                }
            }
            if closed.is_empty() || is_late && !is_configured {
                return Ok(());
            }
            if is_late {
                let detail = format!(
                    "the setting is stored, but these nodes still require authentication: {}; repeat the request, or remove `access.closed` from their configuration",
                    closed.join(", ")
                );
                return Err(NoAccess::new(Reason::WrongState, detail).into());
            }
            tokio::time::sleep(CHECK_EVERY).await;
        }
    }

    async fn learn_baseline(&self, region: &RegionName, replica: ReplicaId) -> Option<()> {
        let vector = Box::pin(self.vector_at(region, RESPONSE_WITHIN)).await?;
        self.set_baseline(replica, vector.get(replica)).ok()
    }

    /// Fails while the node is replaying, restoring or joining.
    fn set_baseline(&self, replica: ReplicaId, reported: u64) -> Result<(), DataError> {
        self.check_complete()?;
        // A region that started from an old volume reports less than it once wrote.
        let sequence = reported.max(self.node().vector().get(replica));
        self.0.users.access.set_baseline(replica, sequence);
        self.node().raft().published.users.note_all();
        Ok(())
    }
}
