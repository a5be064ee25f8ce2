//! What a protocol needs of its node beside data. It never gets the region itself, so it cannot pass [`Data`] by.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use atoll_api::manifest::Origin;
use atoll_core::{ReplicaId, VersionVector};
use atoll_store::engine::{Engine, OpenError};
use atoll_store::{Catalog, Identity};

use super::Data;
use atoll_node_host::memory::MemoryBudget;
use atoll_node_host::subscribers::Subscription;
use atoll_node_host::surroundings::Work;
use atoll_node_host::telemetry::Metrics;
use atoll_node_host::time_slices::TimeSlices;
use atoll_node_region::ephemeral::{Feed, Message};

/// How a region is doing, in brief.
pub struct Health {
    pub links: Vec<atoll_api::http::LinkStatus>,
    pub ledger_rows: u64,
    pub open_conflicts: u64,
}

const IDLE_CHECK_EVERY: Duration = Duration::from_secs(20);

impl Data {
    pub fn health(&self) -> Result<Health, super::DataError> {
        self.check_sees_state()?;
        let node = self.node();
        Ok(Health {
            links: node.links(),
            ledger_rows: atoll_store::query::applied(&*node.raft().engine)?.ledger_rows,
            open_conflicts: node.open_conflicts(),
        })
    }

    pub fn identity(&self) -> &Identity {
        &self.node().raft().identity
    }

    pub fn catalog(&self) -> Arc<Catalog> {
        self.node().catalog()
    }

    pub fn metrics(&self) -> &Metrics {
        &self.node().host().metrics
    }

    pub fn memory(&self) -> &MemoryBudget {
        &self.node().host().memory
    }

    pub fn time_slices(&self) -> &Arc<TimeSlices> {
        &self.node().host().time_slices
    }

    pub fn work(&self) -> Work {
        self.node().host().surroundings.work
    }

    /// See [`Engine::scratch`].
    pub fn scratch(&self) -> Result<Arc<dyn Engine>, OpenError> {
        self.node().engine().scratch()
    }

    /// Changes when this node's state may have lost entries, or have got some that are older than others.
    pub fn replacements(&self) -> (ReplicaId, u64) {
        (
            self.node().replica(),
            self.node().raft().published.replacements(),
        )
    }

    pub fn replica(&self) -> ReplicaId {
        self.node().replica()
    }

    pub fn connections_max(&self) -> usize {
        self.node().config().limits.connections
    }

    /// Changes when this node has applied entries.
    pub fn arrivals(&self) -> tokio::sync::watch::Receiver<u64> {
        self.node().arrivals()
    }

    /// All that this node has applied.
    pub fn applied(&self) -> Arc<VersionVector> {
        self.node().vector()
    }

    pub fn browser_origins(&self) -> Vec<Origin> {
        self.node().raft().group.levels().browser_origins()
    }

    /// Whether this node may be missing its region's writes. An idle feed then ends, so that the client reconnects elsewhere.
    pub fn is_detached(&self) -> bool {
        self.node().raft().group.is_detached()
    }

    /// Waits until a periodic check finds this node [detached](Data::is_detached).
    ///
    /// Keep the future across a client's messages, or its pings postpone the check forever.
    pub async fn detached(self) {
        loop {
            tokio::time::sleep(IDLE_CHECK_EVERY).await;
            if self.is_detached() {
                return;
            }
        }
    }

    /// Whether this node was told to stop.
    pub fn is_leaving(&self) -> bool {
        self.node().host().is_leaving()
    }

    /// Whether its region is yet to get the data that it begins with.
    pub fn awaits_restore(&self) -> bool {
        self.node().raft().awaits_restore()
    }

    /// Whether it is its region's only node, and so never lags.
    pub fn is_alone(&self) -> bool {
        self.node().raft().group.leads_alone()
    }

    /// The task ends with the node.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.node().host().tasks.spawn_until_stopped(task);
    }

    /// To messages that are never stored.
    pub fn listen(&self, channel: Bytes) -> Subscription<Bytes, Bytes> {
        self.node().ephemeral().listen(channel)
    }

    /// One of those, to the listeners of all other nodes.
    pub fn announce(&self, channel: Bytes, payload: Bytes) {
        self.node().ephemeral().announce(channel, payload);
    }

    /// Like [`Data::announce`], for messages that get consecutive numbers.
    pub fn announce_all(&self, messages: Vec<Message>) {
        self.node().ephemeral().announce_all(messages);
    }

    /// Other nodes' ephemeral messages on all channels.
    pub fn ephemeral_feed(&self) -> Feed {
        self.node().ephemeral().feed()
    }

    /// Waits while a healthy node or link has a large backlog of ephemeral messages.
    pub async fn wait_for_ephemeral_capacity(&self) {
        self.node().ephemeral().wait_for_capacity().await;
    }

    /// Waits until the region's responsive nodes have this node's regional messages.
    pub async fn flush_ephemeral(&self) {
        self.node().ephemeral().flush().await;
    }
}
