//! Keeps a node with incomplete state from reporting that a collection, key, user or permission does not exist.
//!
//! Clients treat those responses as final, so such a node returns a retryable error instead. That error grants nothing.

use atoll_api::http::Reason;
use atoll_core::CollectionName;
use atoll_node_access::Proof;
use atoll_node_region::overview;

use super::leader::LEADER_WITHIN;
use super::{Data, DataError};

impl Data {
    /// Whether the region is joining, rejoining or waiting for a restore.
    pub fn region_lacks_data(&self) -> bool {
        self.node().raft().published.lacks_data() || self.node().raft().awaits_restore()
    }

    /// Whether the region may lack a collection or key only because of a join or restore.
    pub fn region_is_incomplete(&self) -> bool {
        self.region_lacks_data() || overview::lacks_collections(self.node())
    }

    /// Whether this node has yet to apply what its Raft log, or its region, had at startup.
    pub fn is_replaying(&self) -> bool {
        !self.node().raft().group.is_whole()
    }

    /// Returns a retryable error unless this node can tell that something does not exist.
    pub fn check_complete(&self) -> Result<(), DataError> {
        // Read first, because the entry that announces the region can also start its join.
        let has_state = self.node().raft().has_its_state();
        self.check_whole()?;
        has_state.then_some(()).ok_or(DataError::Lagging)
    }

    /// Returns a retryable error if this node may have yet to learn the collection, whose type decides which requests are valid.
    pub fn check_knows_type(&self, collection: &CollectionName) -> Result<(), DataError> {
        if self.node().catalog().collections.contains_key(collection) {
            return Ok(());
        }
        if self.region_is_incomplete() {
            return Err(DataError::Recovering);
        }
        self.check_complete()
    }

    /// Returns a retryable error while this node could admit a caller that it rejected before it restarted.
    pub fn check_access_replayed(&self) -> Result<(), DataError> {
        let is_replayed = self.node().raft().group.has_replayed_access();
        is_replayed.then_some(()).ok_or(DataError::Lagging)
    }

    /// The same, but first gives a node that has just started the time to find a leader.
    pub async fn wait_for_access_replay(&self) -> Result<(), DataError> {
        let group = &self.node().raft().group;
        group
            .wait_for_access_replay(group.began() + LEADER_WITHIN)
            .await;
        self.check_access_replayed()
    }

    /// Whether this node may ignore credentials only because it has yet to replay or receive the entry that requires them.
    pub fn may_ignore_credentials(&self) -> bool {
        (!self.node().raft().has_its_state() || self.region_lacks_data())
            && !self.access().is_closed()
    }

    /// Whether the region has yet to learn the store's feature level.
    pub fn may_lack_level(&self) -> bool {
        let node = self.node();
        node.catalog().regions.state(node.replica()).is_none() || self.region_lacks_data()
    }

    /// Replaces an error that incomplete state may have caused. A caller without credentials is still asked to authenticate.
    pub fn qualify(&self, error: DataError) -> DataError {
        self.qualify_by(self.check_complete(), error)
    }

    /// The same, given the result of an earlier check of the state.
    pub(crate) fn qualify_by(
        &self,
        complete: Result<(), DataError>,
        error: DataError,
    ) -> DataError {
        let depends_on_state = match error.reason() {
            Reason::UnknownCollection | Reason::NotFound => true,
            Reason::RegionTooOld => self.may_lack_level(),
            Reason::Unauthorized | Reason::Forbidden => {
                !matches!(self.actor().proof(), Proof::Anonymous | Proof::Nobody)
            }
            _ => false,
        };
        match complete {
            Err(incomplete) if depends_on_state => incomplete,
            _ if error.reason() == Reason::UnknownCollection && self.region_is_incomplete() => {
                DataError::Recovering
            }
            _ => error,
        }
    }
}
