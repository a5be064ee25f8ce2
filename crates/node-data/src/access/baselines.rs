//! Learns where each region's log ends after this node's start. With `access.closed`, only a later entry can disable authentication.
//!
//! Each region has its own baseline, so an unreachable region does not keep the others from opening the node.

use std::time::Duration;

use futures_util::future::join_all;

use atoll_core::{RegionName, ReplicaId};

use crate::{Data, DataError};

const CHECK_EVERY: Duration = Duration::from_millis(250);
const RETRY_AFTER: Duration = Duration::from_secs(1);
const RESPONSE_WITHIN: Duration = Duration::from_secs(5);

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
        self.node().published.users.note_all();
        Ok(())
    }
}
