//! Who a node is, as it tells the others of its region.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use atoll_client::NodeClient;

use atoll_node_raft::member::RegionNode;

/// Where nodes ask each other who they are.
pub const PATH: &str = "/internal/v1/formation";
pub const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// What a node says of itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Introduction {
    /// As text, in hexadecimal digits.
    pub store: String,
    pub region: String,
    /// Absent while it has no data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica: Option<String>,
    pub id: u64,
    pub member: RegionNode,
    /// It has a damaged file, or has not caught up since it started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_data: bool,
}

/// Asks a node who it is.
pub async fn introduce(peers: &NodeClient, address: &str) -> Result<Introduction, String> {
    let answer = peers.fetch(address, PATH, ASK_TIMEOUT).await;
    let answer = answer.map_err(|e| e.to_string())?;
    serde_json::from_slice(&answer)
        .map_err(|e| format!("{address} is not a node of this version: {e}"))
}
