//! The status of Counters that have a minimum.

use serde::{Deserialize, Serialize};

/// The `escrow` object of `GET /v1/status`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct EscrowStatus {
    /// The sequence number of the region's last entry. Absent while the node cannot rule out a stale data directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verified_sequence: Option<u64>,
    /// The collections that have been scanned. Only the Raft leader scans.
    pub stock: Vec<StockStatus>,
}

/// The result of scanning one collection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct StockStatus {
    /// The collection's name.
    pub collection: String,
    /// The number of keys below zero.
    pub negative: u64,
    /// The number of keys with stock that this region cannot sell until an unreachable region returns.
    pub stranded: u64,
    /// The regions that are unreachable or evicted.
    pub unreachable: Vec<String>,
}
