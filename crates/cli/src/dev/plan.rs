//! The configuration of a region's nodes, as `atoll node --config FILE` reads it.

use std::net::SocketAddr;
use std::path::Path;

use atoll_api::manifest::{RegionName, StoreManifest};
use atoll_api::node_config::{NodeConfig, PeerConfig, RegionNodeConfig, ThisNode};

/// One node of a region, and how it reaches the others.
pub(crate) struct NodePlan<'a> {
    pub(crate) manifest: &'a StoreManifest,
    pub(crate) store_id: &'a str,
    pub(crate) region: &'a RegionName,
    pub(crate) listen: SocketAddr,
    pub(crate) data: &'a Path,
    /// Whether the store is there already.
    pub(crate) joins: bool,
    /// Other regions with the addresses that this one uses for their nodes: whoever leads serves links.
    pub(crate) peers: Vec<(&'a RegionName, Vec<SocketAddr>)>,
    /// Which of `nodes` it is.
    pub(crate) place: usize,
    /// Where the region's nodes listen; empty when it is the only one.
    pub(crate) nodes: &'a [SocketAddr],
}

/// The name of a region's node.
pub(crate) fn node_name(region: &RegionName, place: usize) -> String {
    format!("{region}-{place}")
}

impl NodePlan<'_> {
    /// The node's configuration. A collector's CA and headers come from the `OTEL_…` variables, not from Secrets.
    pub(crate) fn config(&self) -> NodeConfig {
        let url = |address: &SocketAddr| format!("http://{address}");
        let peers = self.peers.iter();
        let peers =
            peers.map(|(name, nodes)| PeerConfig::new(name, nodes.iter().map(url).collect()));
        let (store_id, data) = (self.store_id.to_owned(), self.data.to_owned());
        let shared =
            NodeConfig::for_region(self.manifest, store_id, self.region, self.listen, data);
        let mut config = NodeConfig {
            join: self.joins || shared.join,
            peers: peers.collect(),
            collections: Some(self.manifest.collection_definitions()),
            redis: (self.manifest.redis.as_ref()).map(|spec| {
                atoll_api::node_config::RedisConfig::of(
                    spec,
                    super::ports::of_redis(self.listen, self.manifest),
                )
            }),
            ..shared
        };
        if self.nodes.len() > 1 {
            let node = |place: usize| RegionNodeConfig {
                name: node_name(self.region, place),
                address: url(&self.nodes[place]),
            };
            let RegionNodeConfig { name, address } = node(self.place);
            config.node = Some(ThisNode {
                name,
                address,
                listen: None,
            });
            config.nodes = (0..self.nodes.len()).map(node).collect();
        }
        config
    }
}
