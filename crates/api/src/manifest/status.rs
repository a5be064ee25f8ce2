//! What the operator reports of each kind: status as `kubectl` shows it.
//!
//! Figures are rounded into steps, so that a status is written when something happened and not because
//! time passed. Conditions and their reasons are in [`super::conditions`].

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ArchiveRestore;
use super::names::RegionName;

/// Observed state of the store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GeoStoreStatus {
    /// The `metadata.generation` that this status describes. Conditions are out of date until the two are equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions of the store. Reconciling and Stalled are present only while true.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// The store's id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_id: Option<String>,
    /// Number of regions that serve requests, out of all regions, such as `2/3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regions_ready: Option<String>,
    /// Highest replication lag of all links, rounded up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_lag: Option<String>,
    /// Conflicts per minute in all reachable regions, over the last few minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflicts_per_minute: Option<String>,
    /// Number of times that a topology has been applied to the running store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology_revision: Option<i64>,
    /// The `restoreFrom` that was declared while the store had no data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<String>,
    /// The restore that gave the store its initial data, by `restoreFrom` or by automatic recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<ArchiveRestore>,
    /// True while deleting the GeoStore may delete its volumes. Absent once `deletionPolicy: Retain` has reached all volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletes_volumes: Option<bool>,
    /// Description of the operation in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    /// Status of each region, in declared order. Regions that are being removed are listed last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub regions: Vec<RegionStatus>,
}

/// Observed state of a region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RegionStatus {
    /// Name of the region.
    pub name: RegionName,
    /// Lifecycle state of the region.
    pub state: RegionState,
    /// Number of ready nodes, out of all nodes, such as `3/3`. Absent for a region in another cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<String>,
    /// The region's leader node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// Atoll version that the region's nodes run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Highest replication lag of the region's incoming links, rounded up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<String>,
    /// True if the region is unreachable and this is its last known status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<bool>,
    /// When the region became unreachable. Present only while `stale` is true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_since: Option<Time>,
    /// Description of what the region is waiting for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// How far a region is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RegionState {
    /// Nodes are being created or are electing their first leader.
    Forming,
    /// Copying data from the other regions.
    Joining,
    /// Serving requests.
    Active,
    /// Serving requests, but some nodes are down or being updated.
    Degraded,
    /// Rejecting writes, and verifying that its earlier writes have been replicated.
    Draining,
    /// Removed from the store.
    Retired,
    /// Not responding.
    Unreachable,
}

/// Observed state of the collection.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CollectionStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions of the collection.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
}

/// Observed state of the link.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplicationLinkStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions of the link.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// State of the link, such as Streaming.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Why the link exists: Declared (in the topology), StandsIn (failover), Tried (probing an unreachable source) or Kept (until new links
    /// have caught up).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Age of the oldest log entry that the target region is missing, rounded up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<String>,
    /// Number of the source region's log entries that the target region is missing, rounded up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<i64>,
    /// Conflicts per minute in the target region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflicts_per_minute: Option<String>,
    /// Round-trip time, rounded up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_trip: Option<String>,
    /// True if the target region is unreachable and this is the last known status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<bool>,
    /// Why the link is not streaming, and what to do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
}
