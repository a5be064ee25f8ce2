//! What nodes find when they compare their data.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Sibling;
use super::raw_json::is_false;
use crate::manifest::Moment;

/// How far a node has compared its data with another's.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ComparedStatus {
    /// Every slot was compared within so many seconds, or the node has not run for longer.
    pub oldest_seconds: f64,
    /// Slots that differ and are not repaired yet, as the leader knows.
    pub differences: u64,
    /// Slots that were repaired in this region within the last day, up to 100.
    pub repaired: u64,
}

/// Answer of `GET /v1/admin/differences`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DifferenceList {
    /// Those that were repaired in this region, oldest first, and then the open ones.
    pub differences: Vec<Difference>,
}

/// A slot that nodes with the same entries had differently.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Difference {
    /// Its collection.
    pub collection: String,
    /// Its key.
    pub key: String,
    /// Its field or element, as a JSON Pointer; absent for the whole value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// When it was found.
    pub found: Moment,
    /// Whether this region's nodes have got the right copy.
    pub repaired: bool,
    /// Each copy that differs from the others.
    pub copies: Vec<DifferingCopy>,
}

/// What some nodes had.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DifferingCopy {
    /// Their names.
    pub nodes: Vec<String>,
    /// Whether it is taken for the right one.
    #[serde(default, skip_serializing_if = "is_false")]
    pub right: bool,
    /// Whether it did not fit its checksum.
    #[serde(default, skip_serializing_if = "is_false")]
    pub damaged: bool,
    /// Its versions.
    pub versions: Vec<Sibling>,
    /// The sum of a counter, in digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sum: Option<String>,
}

/// Body of `POST /v1/admin/comparisons`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ComparisonRequest {
    /// Only this collection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collection: Option<String>,
    /// The `next` of the last answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
}

/// A part of the store, compared on all nodes of all regions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Comparison {
    /// The nodes that answered every time.
    pub nodes: Vec<String>,
    /// The members of which none did.
    pub silent: Vec<String>,
    /// How many slots were compared.
    pub slots: u64,
    /// What differs.
    pub differences: Vec<Difference>,
    /// Where to go on; absent at the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}
