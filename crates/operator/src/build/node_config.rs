//! What one node is told by its file, as `atoll node --config FILE` reads it.
//!
//! Members and topology are in it for the first start only: then the store's own log knows better, and nodes
//! are told by the admin API. What takes a restart to change is marked by a fingerprint of its own.

use std::net::{Ipv6Addr, SocketAddr};
use std::path::Path;

use atoll_api::manifest::ClientTls;
use atoll_api::node_config::{
    NodeConfig, PeerConfig, RedisConfig, RegionNodeConfig, ThisNode, TlsConfig,
};
use serde_json::{Value, json};

use super::Parts;
use crate::certificates::files;
use crate::names::{NODE_PORT, PORT};

/// Where the volume is mounted.
pub(super) const DATA: &str = "/var/lib/atoll";
/// Where the certificates are: beside the configurations, which are mounted read-only themselves.
pub(super) const TLS: &str = "/etc/atoll-tls";
/// Where the collector's CA is.
pub(super) const COLLECTOR: &str = "/etc/atoll-collector";

/// The file's content for one node.
pub(super) fn of(parts: &Parts<'_>, ordinal: u8) -> NodeConfig {
    let node = |ordinal: u8| RegionNodeConfig {
        name: parts.names.node(ordinal),
        address: parts.names.node_address(ordinal),
    };
    let RegionNodeConfig { name, address } = node(ordinal);
    let listen = Some(everywhere(NODE_PORT));
    let peers = peers(parts);
    let shared = of_region(parts);
    NodeConfig {
        node: Some(ThisNode {
            name,
            address,
            listen,
        }),
        nodes: (0..parts.plan.nodes).map(node).collect(),
        join: (parts.plan.joined || shared.join) && !peers.is_empty(),
        peers,
        tls: tls(parts, ordinal),
        topology: shared.topology.filter(|_| peers_are_all(parts)),
        ..shared
    }
}

/// What takes a restart to change. Its text is hashed, so any change of its form restarts all pods.
pub(super) fn settings_of(parts: &Parts<'_>) -> Value {
    let config = of_region(parts);
    let mut settings = json!({
        "failoverAfter": config.failover_after,
        "objectives": config.objectives,
        "conflictRetention": config.conflict_retention,
        "logRetention": config.log_retention,
        "telemetry": config.telemetry,
    });
    if let Some(rocksdb) = parts.region.template.rocksdb {
        settings["rocksdb"] = json!(rocksdb);
    }
    if let Some(redis) = redis(parts) {
        settings["redis"] = json!(redis);
    }
    settings
}

pub(super) fn redis(parts: &Parts<'_>) -> Option<RedisConfig> {
    Some(RedisConfig::of(
        parts.declared.manifest.redis.as_ref()?,
        everywhere(crate::names::REDIS_PORT),
    ))
}

/// What the manifest decides for all nodes of the region.
fn of_region(parts: &Parts<'_>) -> NodeConfig {
    let manifest = &parts.declared.manifest;
    let store_id = parts.declared.store_id.clone();
    let mut config = NodeConfig::for_region(
        manifest,
        store_id,
        &parts.region.name,
        everywhere(PORT),
        DATA.into(),
    );
    if let (Some(otlp), Some(spec)) = (&mut config.telemetry.otlp, &manifest.telemetry.otlp)
        && spec.ca_secret_ref.is_some()
    {
        otlp.ca = Some(Path::new(COLLECTOR).join(files::CA));
    }
    config
}

/// The other regions whose addresses are known. Nodes learn of the rest from their peers.
fn peers(parts: &Parts<'_>) -> Vec<PeerConfig> {
    let regions = parts.declared.manifest.regions.iter();
    regions
        .filter(|other| other.name != parts.region.name)
        .map(|other| PeerConfig::new(&other.name, parts.declared.endpoints(other)))
        .filter(|peer| !peer.endpoints.is_empty())
        .collect()
}

/// On every address of the pod: clusters speak IPv4, IPv6 or both.
fn everywhere(port: u16) -> SocketAddr {
    (Ipv6Addr::UNSPECIFIED, port).into()
}

/// The files of the node's certificate. What is in them may change while it runs.
fn tls(parts: &Parts<'_>, ordinal: u8) -> Option<TlsConfig> {
    let tls = parts.declared.tls.as_ref()?;
    let pod = parts.names.pod(ordinal);
    let directory = Path::new(TLS);
    Some(TlsConfig {
        certificate: directory.join(files::certificate_of(&pod)),
        key: directory.join(files::key_of(&pod)),
        ca: directory.join(files::CA),
        client_ca: tls
            .client_ca
            .is_some()
            .then(|| directory.join(files::CLIENTS)),
        plain_clients: tls.clients == ClientTls::Plain,
    })
}

/// A topology in a file must have an address for every region.
fn peers_are_all(parts: &Parts<'_>) -> bool {
    let mut regions = parts.declared.manifest.regions.iter();
    regions.all(|region| {
        region.name == parts.region.name || !parts.declared.endpoints(region).is_empty()
    })
}
