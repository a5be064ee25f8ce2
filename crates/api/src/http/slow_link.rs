//! A link whose throughput limits replication.

use serde::{Deserialize, Serialize};

/// An incoming link that delivers data, but too slowly for the lag objective.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SlowLink {
    /// The source region.
    pub from: String,
    /// The recent throughput on the network.
    pub bytes_per_second: u64,
    /// Entries that the link has not delivered.
    pub backlog_entries: u64,
    /// The estimated time until the backlog is gone; absent unless the backlog is shrinking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up_seconds: Option<u64>,
    /// The receiving region's `objectives.bandwidthLimit`, in bytes per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bandwidth_limit: Option<u64>,
}
