//! GeoStore as written: one multi-leader store, its regions and how they are linked.
//!
//! Fields with a default are optional here; [`super::StoreManifest`] has the defaults filled in. Doc
//! comments are what `kubectl explain` shows.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::backup::{BackupSpec, RestoreFromSpec};
use super::byte_size::ByteSize;
use super::endpoint::Endpoint;
use super::names::RegionName;
use super::origin::Origin;
use super::share::Share;
use super::template::NodeTemplate;
use super::time_span::TimeSpan;
use super::tls::{SecretRef, TlsSpec};

/// A geo-distributed, multi-leader store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(kube::CustomResource, schemars::JsonSchema))]
#[cfg_attr(
    feature = "k8s",
    allow(clippy::duplicated_attributes, reason = "every column names its type")
)]
#[cfg_attr(
    feature = "k8s",
    kube(
        group = "atoll.dev",
        version = "v1alpha1",
        kind = "GeoStore",
        plural = "geostores",
        shortname = "gs",
        category = "atoll",
        namespaced,
        derive = "PartialEq",
        status = "super::status::GeoStoreStatus",
        doc = "A geo-distributed, multi-leader store: its regions and the links between them.",
        printcolumn(name = "Topology", type_ = "string", json_path = ".spec.topology.type"),
        printcolumn(name = "Regions", type_ = "string", json_path = ".status.regionsReady"),
        printcolumn(
            name = "Ready",
            type_ = "string",
            json_path = ".status.conditions[?(@.type==\"Ready\")].status"
        ),
        printcolumn(
            name = "Health",
            type_ = "string",
            json_path = ".status.conditions[?(@.type==\"Healthy\")].reason"
        ),
        printcolumn(
            name = "Converged",
            type_ = "string",
            json_path = ".status.conditions[?(@.type==\"Converged\")].status"
        ),
        printcolumn(name = "Max Lag", type_ = "string", json_path = ".status.maxLag"),
        printcolumn(
            name = "Conflicts/min",
            type_ = "string",
            json_path = ".status.conflictsPerMinute"
        ),
        printcolumn(
            name = "Reason",
            type_ = "string",
            priority = 1,
            json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
        ),
        printcolumn(
            name = "Message",
            type_ = "string",
            priority = 1,
            json_path = ".status.conditions[?(@.type==\"Ready\")].message"
        ),
        printcolumn(
            name = "Age",
            type_ = "date",
            json_path = ".metadata.creationTimestamp"
        )
    )
)]
#[serde(rename_all = "camelCase")]
pub struct GeoStoreSpec {
    /// Replication topology: the links between regions.
    pub topology: TopologySpec,
    /// The regions, each with its own leader.
    #[cfg_attr(
        feature = "k8s",
        schemars(
            length(min = 1, max = 16),
            extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"])
        )
    )]
    pub regions: Vec<RegionSpec>,
    /// Atoll version that the nodes run. Default: the operator's version. If unset, upgrading the operator immediately upgrades the store,
    /// and rollback is impossible after `updateStrategy.rollbackWindow`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(
            length(min = 1, max = 128),
            regex(pattern = r"^[A-Za-z0-9_][A-Za-z0-9_.-]*$")
        )
    )]
    pub version: Option<String>,
    /// Store ID of 16 hexadecimal digits, which must be the same in every cluster. Immutable. Default: derived from the namespace and name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(length(max = 16), regex(pattern = r"^[0-9a-f]{16}$"))
    )]
    pub store_id: Option<String>,
    /// What happens to the volumes when the GeoStore is deleted. The volumes of a region that is removed from `regions` are always deleted,
    /// after its writes have been replicated. Default: Retain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<DeletionPolicy>,
    /// Settings for rolling updates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update_strategy: Option<UpdateStrategySpec>,
    /// Pause reconciliation. The operator still reports status, but makes no repairs and renews no certificates. Only revocations
    /// and changes to `deletionPolicy: Retain` take effect. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
    /// Node settings for all regions. Each region can override them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub template: Option<NodeTemplate>,
    /// TLS settings for nodes, clients and the operator. Default: TLS with certificates that the operator issues and renews.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<TlsSpec>,
    /// Limits for replication lag, clock skew and catch-up bandwidth.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objectives: Option<ObjectivesSpec>,
    /// Retention of the change history, the log for unreachable regions, and the conflict ledger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<RetentionSpec>,
    /// Export of metrics, traces and logs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub telemetry: Option<TelemetrySpec>,
    /// Browser origins (CORS) that may read and write data, such as `https://app.example.org`. The port * matches any port. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(length(max = 32)))]
    pub browser_origins: Option<Vec<Origin>>,
    /// Continuous backup to an external archive, for point-in-time recovery (PITR). Default: no backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSpec>,
    /// Backup archive from which a new store is initialized. Ignored once the store has been initialized.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<RestoreFromSpec>,
    /// Authentication and authorization. Default: anyone who can reach the store can read and write all data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<super::AccessSpec>,
    /// Serves the Redis protocol on port 6379. A change causes a rolling restart. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redis: Option<super::RedisSpec>,
}

/// Which regions pull from which.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TopologySpec {
    /// Topology type.
    #[serde(rename = "type")]
    pub kind: TopologyKind,
    /// For a Ring, the order of the regions. Default: the order of `regions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(length(max = 16), extend("x-kubernetes-list-type" = "set"))
    )]
    pub order: Option<Vec<RegionName>>,
    /// For a Star, the hub region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hub: Option<RegionName>,
    /// For a Custom topology, the one-way replication links.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(
            length(max = 240),
            extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["from", "to"])
        )
    )]
    pub links: Option<Vec<LinkSpec>>,
    /// How long a link may be unresponsive before replication fails over to another route. Default: 5s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failover_after: Option<TimeSpan>,
}

/// The shape of the links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum TopologyKind {
    /// Every region replicates from every other region.
    AllToAll,
    /// Every region replicates from the previous region in `order`.
    Ring,
    /// Every region replicates from the hub, and the hub from every region.
    Star,
    /// Regions replicate over the links in `links`.
    Custom,
}

/// A one-way replication link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct LinkSpec {
    /// Source region.
    pub from: RegionName,
    /// Target region, which pulls log entries from the source.
    pub to: RegionName,
}

/// A failure domain with one leader and its followers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct RegionSpec {
    /// The region's name, unique in the store.
    pub name: RegionName,
    /// How many nodes hold the region's data: 1, 3 or 5. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<Replicas>,
    /// Whether the region accepts writes. Default: Leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    /// Where the region runs in a multi-cluster store. Default: this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<Location>,
    /// Overrides of `spec.template` for this region, merged field by field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub template: Option<NodeTemplate>,
}

/// How many nodes hold a region's data: 1, 3 or 5.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Replicas(u8);

/// A number of nodes that makes no Raft group worth having.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a region cannot have {given} replicas: use 1, 3 or 5")]
pub struct InvalidReplicas {
    /// The number as given.
    pub given: u64,
}

impl Replicas {
    /// A region of a single node.
    pub const ONE: Replicas = Replicas(1);

    /// The number.
    #[must_use]
    pub const fn get(self) -> u8 {
        self.0
    }
}

impl TryFrom<u64> for Replicas {
    type Error = InvalidReplicas;

    fn try_from(given: u64) -> Result<Self, InvalidReplicas> {
        match given {
            1 => Ok(Replicas(1)),
            3 => Ok(Replicas(3)),
            5 => Ok(Replicas(5)),
            _ => Err(InvalidReplicas { given }),
        }
    }
}

impl<'de> Deserialize<'de> for Replicas {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Number;
        impl serde::de::Visitor<'_> for Number {
            type Value = Replicas;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("1, 3 or 5")
            }

            fn visit_u64<E: serde::de::Error>(self, given: u64) -> Result<Replicas, E> {
                given.try_into().map_err(E::custom)
            }
        }
        deserializer.deserialize_u64(Number)
    }
}

#[cfg(feature = "k8s")]
impl schemars::JsonSchema for Replicas {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Replicas".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({ "type": "integer", "enum": [1, 3, 5] })
    }
}

/// Whether a region accepts writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum Role {
    /// Accepts writes and reads.
    #[default]
    Leader,
    /// Serves reads, and relays the writes of other regions.
    ReadOnly,
}

/// Where a region runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct Location {
    /// The Kubernetes cluster that runs the region.
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 253)))]
    pub cluster: String,
    /// Address at which other clusters reach one of the region's nodes, such as `https://eu.example.org:7401`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<Endpoint>,
    /// Addresses of several of the region's nodes, which other clusters try in turn.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(length(max = 16)))]
    pub endpoints: Option<Vec<Endpoint>>,
}

/// What becomes of volumes when their store is deleted. Those of a region that is taken out of `regions` go in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum DeletionPolicy {
    /// Keep the volumes. A new GeoStore with the same name reuses them.
    #[default]
    Retain,
    /// Delete the volumes together with the nodes.
    Delete,
}

/// How changes reach nodes that run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct UpdateStrategySpec {
    /// Region that is updated first. Default: the first ReadOnly region, or else the last region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub canary: Option<RegionName>,
    /// Pause rolling updates of running nodes. New resources are still created. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
    /// How long a rollback to the previous version remains possible after all nodes run a new version. Default: 1h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_window: Option<TimeSpan>,
}

/// What the store is expected to keep to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ObjectivesSpec {
    /// Replication lag above which a link is reported as lagging. Default: 2s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_lag: Option<TimeSpan>,
    /// Clock skew above which a region rejects client writes. Default: 500ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_clock_skew: Option<TimeSpan>,
    /// Bytes per second that a region may send to peers that are copying its state. Default: 50Mi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up_rate: Option<ByteSize>,
    /// Bytes per second that a region may send to each other region for replication, state copies and anti-entropy. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bandwidth_limit: Option<ByteSize>,
}

/// How much is kept for regions that are silent, and of past conflicts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RetentionSpec {
    /// How long every individual change and delete is retained. Must not exceed `maxAge`. Default: 1h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<TimeSpan>,
    /// How long the log is retained for an unreachable region before that region is evicted. Default: 72h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age: Option<TimeSpan>,
    /// Maximum size of the retained log, which is also limited to half of the disk. Default: 8Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_size: Option<ByteSize>,
    /// Retention of the conflict ledger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflicts: Option<ConflictRetentionSpec>,
}

/// How much of the conflict ledger is kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ConflictRetentionSpec {
    /// How long a row and its losing values are kept. Default: 720h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age: Option<TimeSpan>,
    /// Maximum number of ledger rows. Default: 1000000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(range(min = 1), extend("format" = "int64")))]
    pub max_rows: Option<u64>,
}

/// Where metrics, traces and logs go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TelemetrySpec {
    /// OpenTelemetry collector to export to. Default: none, so only `/metrics` is served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub otlp: Option<OtlpSpec>,
    /// Sampling ratio for traces that start at a node, from 0 to 1. Default: 0.01.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_ratio: Option<Share>,
}

/// An OpenTelemetry collector.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct OtlpSpec {
    /// The collector's OTLP/HTTP address.
    pub endpoint: Endpoint,
    /// Secret with the CA bundle (`ca.crt`) for verifying an `https` collector. Nodes read the Secret at startup. Default: the public CAs
    /// in the image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretRef>,
    /// Secret whose `headers` key lists HTTP headers for the collector in the format of OTEL_EXPORTER_OTLP_HEADERS, such as
    /// `authorization=Bearer%20…`. Nodes read the Secret at startup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub headers_secret_ref: Option<SecretRef>,
    /// Also export node logs to the collector. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logs: Option<bool>,
}
