//! The nodes of a region.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v1/nodes`, and of changing them: the region's nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NodeList {
    /// The nodes.
    pub nodes: Vec<NodeStatus>,
    /// There while the nodes with a vote are being changed: until that is over, a majority of the old ones and one of the
    /// new ones have to agree to every write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changing: Option<NodesChanging>,
}

/// A change of the nodes with a vote that is under way, by their ids.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodesChanging {
    /// Those that get a vote.
    pub coming: Vec<String>,
    /// Those that lose it, and leave the region.
    pub leaving: Vec<String>,
}

/// One node of a region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeStatus {
    /// Its name, such as `eu-0`: stays when its disk is replaced.
    pub name: String,
    /// Where the region's other nodes reach it.
    pub address: String,
    /// Its id: drawn when its data directory was made.
    pub id: String,
    /// What it does in its region.
    pub role: NodeRole,
    /// Commands of the region's log that it lacks, as the leader knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commands_behind: Option<u64>,
    /// For how long the leader has not heard of it, in seconds; absent while it does, and when nobody leads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_seconds: Option<f64>,
}

/// What a node does in its region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum NodeRole {
    /// Decides the order of writes.
    Leader,
    /// Has a vote.
    Follower,
    /// Gets everything, and has no vote yet.
    Learner,
}

/// Body of `POST /v1/nodes`: a node that runs and is to be one of the region's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeAddress {
    /// `http://host:port` where the region's other nodes reach it.
    pub address: String,
}
