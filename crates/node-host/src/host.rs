//! The handle to the state of a node's process, which does not depend on the Raft group.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio_util::sync::CancellationToken;

use atoll_client::Dialer;
use atoll_core::RegionName;

use crate::clock::Clock;
use crate::config::NodeConfig;
use crate::memory::MemoryBudget;
use crate::replication_gate::ReplicationGate;
use crate::surroundings::Surroundings;
use crate::tasks::Tasks;
use crate::telemetry::Metrics;
use crate::time_slices::TimeSlices;
use crate::tls::{self, NodeTls};
use crate::traffic::{Flow, Purpose, Traffic};

/// A node's configuration, environment and shutdown state.
pub struct Host {
    pub config: NodeConfig,
    pub surroundings: Surroundings,
    pub clock: Clock,
    /// The certificates; `None` where everything is plain.
    pub tls: Option<NodeTls>,
    pub metrics: Arc<Metrics>,
    pub memory: MemoryBudget,
    pub time_slices: Arc<TimeSlices>,
    pub replication_gate: ReplicationGate,
    pub traffic: Traffic,
    pub tasks: Tasks,
    /// Set as soon as this node is told to stop: clients are to go elsewhere, and those who come are answered.
    pub leaving: AtomicBool,
    /// Set when nothing new is taken any more.
    pub draining: AtomicBool,
    /// Cancelled first of all in an orderly stop: no new requests, no links served.
    pub closing: CancellationToken,
}

impl Host {
    pub fn new(
        config: NodeConfig,
        surroundings: Surroundings,
        clock: Clock,
        tls: Option<NodeTls>,
        metrics: Arc<Metrics>,
        memory: MemoryBudget,
    ) -> Arc<Self> {
        Arc::new(Host {
            config,
            time_slices: TimeSlices::new(surroundings.work),
            surroundings,
            clock,
            tls,
            metrics,
            memory,
            replication_gate: ReplicationGate::default(),
            traffic: Traffic::new(None),
            tasks: Tasks::default(),
            leaving: AtomicBool::new(false),
            draining: AtomicBool::new(false),
            closing: CancellationToken::new(),
        })
    }

    /// Whether this node was told to stop.
    pub fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::Relaxed)
    }

    /// How this node connects to those of a region for status and membership queries.
    pub fn dialer_to(&self, region: &RegionName) -> Dialer {
        self.dialer_for(region, Purpose::Status)
    }

    /// How this node connects to those of a region. Traffic with another region is counted under `purpose`.
    pub fn dialer_for(&self, region: &RegionName, purpose: Purpose) -> Dialer {
        let dialer = tls::dialer(
            self.tls.as_ref(),
            &self.surroundings.network,
            &region.clone().into(),
        );
        if region.as_str() == self.config.region {
            return dialer;
        }
        dialer.over(Arc::new(Flow(self.traffic.path(region), purpose)))
    }

    /// The other regions in the node's file.
    pub fn configured_peers(&self) -> impl Iterator<Item = RegionName> {
        let peers = self.config.peers.iter();
        peers.filter_map(|peer| peer.region.parse().ok())
    }
}
