//! A node's file: the one shape that a node reads, and that the operator and `atoll dev` write.
//!
//! Nodes refuse fields that they do not know, and an operator may write for nodes older than itself. So a new field
//! is left out when it has its default. Fields are written in the order of their declaration.
//!
//! - `check`: reading a file, and what its shape alone does not refuse
//! - `from_manifest`: what a manifest decides for all nodes of a region
//! - `topology`, `tls`, `telemetry`: those sections

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::num::{NonZeroU8, NonZeroU16};
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

mod access;
mod check;
mod from_manifest;
mod own_archive;
mod redis;
mod telemetry;
#[cfg(test)]
mod tests;
mod tls;
mod topology;

pub use self::access::AccessConfig;
pub use self::check::InvalidConfig;
pub use self::own_archive::OwnArchive;
pub use self::redis::RedisConfig;
pub use self::telemetry::{LogRetentionConfig, OtlpConfig, TelemetryConfig};
pub use self::tls::TlsConfig;
pub use self::topology::{LinkConfig, LinkEnds, TopologyConfig};
use crate::manifest::{
    self, CollectionDefinition, DeclaredCollection, RegionName, Role, TimeSpan, declare_collections,
};

// These two differ from a manifest's defaults, and existing files that omit the fields rely on them.
const FAILOVER_AFTER_DEFAULT: TimeSpan = TimeSpan::from_secs(10);
const MAX_LAG_DEFAULT: TimeSpan = TimeSpan::from_secs(30);

/// A node's configuration (`atoll node --config FILE`, YAML).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodeConfig {
    /// The store that it belongs to.
    pub store: StoreConfig,
    /// The region that it is a node of.
    pub region: String,
    /// Where it listens.
    pub listen: SocketAddr,
    /// Which node of its region it is. Absent: the region's only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<ThisNode>,
    /// The nodes that form the region together, or some that exist already when this one is to join them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<RegionNodeConfig>,
    /// Its data directory.
    pub data: PathBuf,
    /// Whether the region joins a store that has data already: it is not ready before it has caught up. Of no
    /// effect once its data directory is formed. Leave it out for the regions that a store is formed with. One that
    /// lost its data joins also without it, when another region answers and knows it from before.
    #[serde(default)]
    pub join: bool,
    /// The archive that the store begins with, for one region of it; the others `join`. Of no effect once that region has begun.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "manifest::strictly"
    )]
    pub restore_from: Option<manifest::RestoreFromSpec>,
    /// The store's own archive, which counts more than `restoreFrom`. Of no effect once the region has begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<OwnArchive>,
    /// Where it speaks Redis' protocol. Absent: nowhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redis: Option<RedisConfig>,
    /// Whether the node requires authentication from startup. Absent: the store's replicated setting decides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<AccessConfig>,
    /// The other regions, and where they are.
    #[serde(default)]
    pub peers: Vec<PeerConfig>,
    /// Whether the region takes writes, until a topology is declared that says it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub role: Role,
    /// The certificates of the node. Absent: it talks plainly to everybody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<TlsConfig>,
    /// The topology; it says which links end here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology: Option<TopologyConfig>,
    /// The links that end here, where no topology is given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkConfig>,
    /// Silence of a link after which another way is taken.
    #[serde(default = "failover_after")]
    pub failover_after: TimeSpan,
    /// The collections. Absent: as they were.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "manifest::strictly"
    )]
    pub collections: Option<Vec<CollectionDefinition>>,
    /// Whether collections may have merge functions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub functions: Functions,
    /// What is aimed at.
    #[serde(default)]
    pub objectives: ObjectivesConfig,
    /// How long conflicts stay in the ledger.
    #[serde(default)]
    pub conflict_retention: ConflictRetention,
    /// How much log is kept for a silent region. The log is kept whole until entries are dropped from it; alerts
    /// compare with this.
    #[serde(default)]
    pub log_retention: LogRetentionConfig,
    /// Where telemetry goes.
    #[serde(default)]
    pub telemetry: TelemetryConfig,
    /// How long idempotency keys are remembered.
    #[serde(default, skip_serializing_if = "is_default")]
    pub idempotency: IdempotencyConfig,
    /// How long an entry waits for what it depends on before another peer is asked; `never` to only wait.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ask_after: AskAfter,
    /// Bounds of what clients may do.
    #[serde(default, skip_serializing_if = "is_default")]
    pub limits: Limits,
    /// How much memory the storage may take.
    #[serde(default, skip_serializing_if = "is_default")]
    pub memory: MemoryConfig,
    /// Faults for tests; leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub testing: Option<TestingConfig>,
}

/// The store that a node belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoreConfig {
    /// Its name, for people.
    pub name: String,
    /// Its id, 16 hexadecimal digits, equal in all regions.
    pub id: String,
}

/// Which node of its region a node is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ThisNode {
    /// Its name, such as `eu-0`: stays when its disk is replaced.
    pub name: String,
    /// `http://host:port` (`https` with TLS) where the region's other nodes reach it.
    pub address: String,
    /// A listener of their own for nodes and, with TLS, administrators; absent: they come to `listen`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
}

/// A node of the same region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RegionNodeConfig {
    /// Its name.
    pub name: String,
    /// `http://host:port` (`https` with TLS) where the region's other nodes reach it.
    pub address: String,
}

/// Another region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PeerConfig {
    /// Its name.
    pub region: String,
    /// `http://host:port` of one of its nodes; `https`, and its `node.listen`, with TLS.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub endpoint: String,
    /// Of several of its nodes, tried in turn.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<String>,
}

/// Whether a node runs merge functions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Functions {
    /// It does.
    #[default]
    On,
    /// It refuses to declare or run them.
    Off,
}

/// What is aimed at.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ObjectivesConfig {
    /// How far the clock may be off from the peers' before writes are refused.
    pub max_clock_skew: TimeSpan,
    /// Lag beyond which a link is reported, and a region that joins is not admitted to traffic.
    pub max_lag: TimeSpan,
}

/// How long conflicts stay in the ledger.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ConflictRetention {
    /// Rows older than this go.
    pub max_age: TimeSpan,
    /// And the oldest beyond this many.
    pub max_rows: u64,
}

/// How long idempotency keys are remembered.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct IdempotencyConfig {
    /// Keys of writes older than this are forgotten.
    pub max_age: TimeSpan,
    /// And the oldest beyond this many.
    pub max_keys: u64,
}

/// Bounds of what clients and the storage may do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Limits {
    /// Connections at once.
    pub connections: usize,
    /// Writes waiting to be proposed.
    pub pending_writes: usize,
    /// Flushes and compactions at once; absent: by the CPUs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub background_jobs: Option<NonZeroU8>,
    /// Files that the storage keeps open; absent: by the limit of the process.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_files: Option<NonZeroU16>,
}

/// The variable that says how much memory a node plans with, such as `4Gi`.
pub const MEMORY_VARIABLE: &str = "ATOLL_MEMORY";

/// How much memory the storage may take. What is absent follows from the pod or machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct MemoryConfig {
    /// Bytes of the record cache and the block cache together.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cache_bytes: Option<usize>,
    /// Bytes of all write buffers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub buffer_bytes: Option<usize>,
}

/// Faults for tests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TestingConfig {
    /// Milliseconds by which the wall clock is off.
    #[serde(default)]
    pub clock_shift_ms: i64,
    /// Commands applied between two flushes, and kept behind the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commands_kept: Option<u64>,
    /// Where this node reaches others of its region, by their names, when not where they say: each pair of
    /// nodes can be cut off from each other.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub reach: BTreeMap<String, String>,
    /// How long the first write after a start waits to hear from a peer, in milliseconds; in place of a second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peers_heard_within_ms: Option<u64>,
    /// How often the archive is checked and pruned, in place of every hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tended_every_ms: Option<u64>,
}

/// How long an entry waits before another peer is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum AskAfter {
    /// This long.
    Some(Duration),
    /// Nobody is ever asked.
    Never,
}

impl Default for ObjectivesConfig {
    fn default() -> Self {
        ObjectivesConfig {
            max_clock_skew: manifest::Objectives::DEFAULT.max_clock_skew,
            max_lag: MAX_LAG_DEFAULT,
        }
    }
}

impl Default for ConflictRetention {
    fn default() -> Self {
        ConflictRetention {
            max_age: manifest::ConflictRetention::DEFAULT.max_age,
            max_rows: manifest::ConflictRetention::DEFAULT.max_rows,
        }
    }
}

impl Default for IdempotencyConfig {
    fn default() -> Self {
        IdempotencyConfig {
            max_age: TimeSpan::from_hours(24),
            max_keys: 1_000_000,
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            connections: 4096,
            pending_writes: 8192,
            background_jobs: None,
            open_files: None,
        }
    }
}

impl Default for AskAfter {
    fn default() -> Self {
        AskAfter::Some(Duration::from_millis(50))
    }
}

impl TryFrom<String> for AskAfter {
    type Error = String;
    fn try_from(text: String) -> Result<Self, String> {
        if text == "never" {
            return Ok(AskAfter::Never);
        }
        let span: TimeSpan = text
            .parse()
            .map_err(|e| format!("{e}; `never` is also accepted"))?;
        Ok(AskAfter::Some(span.as_duration()))
    }
}

impl From<AskAfter> for String {
    fn from(ask: AskAfter) -> String {
        match ask {
            AskAfter::Some(after) => format!("{}ms", after.as_millis()),
            AskAfter::Never => "never".into(),
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn failover_after() -> TimeSpan {
    FAILOVER_AFTER_DEFAULT
}

fn parse_region(name: &str) -> Result<RegionName, String> {
    name.parse().map_err(|e| format!("region {name:?}: {e}"))
}

impl PeerConfig {
    /// A region with the addresses of its nodes.
    #[must_use]
    pub fn new(region: &RegionName, endpoints: Vec<String>) -> PeerConfig {
        PeerConfig {
            region: region.to_string(),
            endpoint: String::new(),
            endpoints,
        }
    }

    /// Where its nodes are.
    #[must_use]
    pub fn addresses(&self) -> Vec<String> {
        let first = std::iter::once(&self.endpoint).filter(|endpoint| !endpoint.is_empty());
        first.chain(&self.endpoints).cloned().collect()
    }
}

impl NodeConfig {
    /// Where this node reaches others of its region, when not where they say.
    #[must_use]
    pub fn reach(&self) -> BTreeMap<String, String> {
        let testing = self.testing.as_ref();
        testing.map_or_else(BTreeMap::new, |testing| testing.reach.clone())
    }

    /// This node's name.
    #[must_use]
    pub fn node_name(&self) -> String {
        let node = self.node.as_ref().map(|node| node.name.clone());
        node.unwrap_or_else(|| format!("{}-0", self.region))
    }

    /// The store's id.
    ///
    /// # Errors
    /// It is not 16 hexadecimal digits.
    pub fn store_id(&self) -> Result<atoll_core::StoreId, String> {
        self.store.id.parse().map_err(|e| format!("store.id: {e}"))
    }

    /// The name of this node's region.
    ///
    /// # Errors
    /// It is not a valid name.
    pub fn region_name(&self) -> Result<atoll_core::RegionName, String> {
        self.region.parse().map_err(|e| format!("region: {e}"))
    }

    /// The names of this region and of its peers, as written.
    pub fn region_names(&self) -> impl Iterator<Item = &str> {
        let peers = self.peers.iter().map(|peer| peer.region.as_str());
        std::iter::once(self.region.as_str()).chain(peers)
    }

    fn regions(&self) -> Result<Vec<RegionName>, String> {
        self.region_names().map(parse_region).collect()
    }

    /// The collections, checked, if the file lists them.
    ///
    /// # Errors
    /// All that is wrong with them.
    pub fn declared_collections(&self) -> Result<Option<Vec<DeclaredCollection>>, String> {
        let Some(settings) = &self.collections else {
            return Ok(None);
        };
        let declared = declare_collections(settings, &self.regions()?).map_err(|errors| {
            errors
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("; ")
        })?;
        Ok(Some(declared))
    }
}
