//! `GET /v1/overview`: the whole store as one node sees it, and what is wrong with it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LinkStatus, NodeStatus, NodesChanging, Status};

/// All regions of a store, and what is wrong, worst first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Overview {
    /// What is wrong; empty when nothing is.
    #[serde(default)]
    pub findings: Vec<Finding>,
    /// The regions.
    pub regions: Vec<RegionOverview>,
    /// Pods on Kubernetes that wait for their volumes; only who asks with a kubeconfig sees them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<PendingPod>,
}

/// A pod on Kubernetes that cannot start for want of a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PendingPod {
    /// Its name.
    pub pod: String,
    /// The region whose node it is to be.
    pub region: String,
    /// What Kubernetes says.
    pub detail: String,
}

/// One region: what its nodes say, or why they do not.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RegionOverview {
    /// Its name.
    pub region: String,
    /// The node that was asked.
    pub server: String,
    /// What its leader says, or another node where there is none; absent when nobody answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<Status>,
    /// What its other nodes say of themselves, as far as they were asked and answered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<Status>,
    /// The links into it.
    #[serde(default)]
    pub links: Vec<LinkStatus>,
    /// Its nodes.
    #[serde(default)]
    pub nodes: Vec<NodeStatus>,
    /// A change of its nodes that is under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changing: Option<NodesChanging>,
    /// Why it did not answer, or not all that was asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The same in a word, where it is known better than that: see [`fault`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
}

/// Something that is wrong with a store, and what mends it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// Which kind; words are never renamed, new ones may come. Each has a runbook.
    pub name: String,
    /// The region, node, link or collection.
    pub subject: String,
    /// What is wrong, in a sentence.
    pub summary: String,
    /// For how long, in seconds; absent when that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
    /// What was seen.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<String>,
    /// What else is wrong because of it, or belongs to it: it ends with it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explains: Vec<Explained>,
    /// What to do, in order; commands stand alone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remedies: Vec<String>,
}

/// A finding that another one explains.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Explained {
    /// Which kind.
    pub name: String,
    /// The region, node, link or collection.
    pub subject: String,
    /// What is wrong, in a sentence.
    pub summary: String,
}

/// Words for why a connection to a region came to nothing, in [`RegionOverview::fault`] and [`LinkStatus::fault`].
pub mod fault {
    /// Another region, or another store, answers at the address.
    pub const WRONG_ENDPOINT: &str = "wrong-endpoint";
    /// A certificate of a CA that is not trusted.
    pub const UNKNOWN_CA: &str = "unknown-ca";
    /// A certificate that is not valid any more, or not yet.
    pub const EXPIRED: &str = "expired";
    /// The link's source was let go or removed by force, and is still declared.
    pub const LET_GO: &str = "let-go";
    /// And it has removed the link's target in turn.
    pub const TWO_STORES: &str = "two-stores";
    /// The region keeps failing status requests, although the link from the region is up.
    pub const UNRESPONSIVE: &str = "unresponsive";
    /// The region's response was still arriving. `GET /v1/overview?waitForSlowLinks=true` waits for it.
    pub const SLOW_LINK: &str = "slow-link";
    /// An entry that cannot be read.
    pub const QUARANTINED: &str = "quarantined";
}
