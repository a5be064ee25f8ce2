//! How a node is: its disk, what it keeps of the log, whether it takes writes, what happened lately. Parts of
//! [`Status`](super::Status).

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Why a region takes no writes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WritesStopped {
    /// The reason that writes are refused with.
    pub reason: String,
    /// What is wrong and what to do.
    pub detail: String,
    /// For how long, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
}

/// The disk of a node's data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DiskStatus {
    /// What Atoll takes of it.
    pub used_bytes: u64,
    /// What is free.
    pub free_bytes: u64,
    /// Its size.
    pub size_bytes: u64,
}

/// The log of entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogStatus {
    /// Its size.
    pub bytes: u64,
    /// How many entries it has.
    pub entries: u64,
    /// The region that lacks most of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<String>,
}

/// What happened in the last minute.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Recent {
    /// Collection → its conflicts; only those that had any.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub conflicts: BTreeMap<String, ConflictRate>,
    /// Spans, lines of the log and collections of metrics that no collector took.
    pub telemetry_dropped: u64,
}

/// How often a collection conflicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConflictRate {
    /// A second, in the last minute.
    pub per_second: f64,
    /// A second, in the six hours before, or since the node started.
    pub usual_per_second: f64,
}
