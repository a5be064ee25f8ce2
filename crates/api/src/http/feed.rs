//! `GET /v1/changes` with all options: values, writes and snapshots.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::raw_json::present;
use super::{KeyItem, RawJson, Sibling};
use crate::manifest::{DataType, Moment};

/// The query of `GET /v1/changes`. Start from the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct FeedQuery {
    /// A cursor from any region, a session token, or `now`.
    pub since: Option<String>,
    /// Only this collection.
    pub collection: Option<String>,
    /// Only keys with this prefix.
    pub prefix: String,
    /// The maximum number of changes in one response.
    pub limit: Option<usize>,
    /// Whether to wait for new changes.
    pub follow: bool,
    /// Whether lines have the key's current value.
    pub values: bool,
    /// Whether lines say what the change wrote.
    pub writes: bool,
    /// Whether the feed sends a snapshot when the consumer needs one. Implies `values`, and requires `collection`.
    pub snapshot: bool,
}

/// One line of the change feed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FeedLine {
    /// Where to resume after this line, in any region.
    pub cursor: String,
    /// The kind of line. Present with [`FeedQuery::snapshot`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event: Option<FeedEvent>,
    /// The collection.
    pub collection: String,
    /// The key. Empty for a drop and in control lines.
    pub key: String,
    /// The log entry. Empty in control lines.
    pub dot: String,
    /// The region that wrote the entry. Empty in control lines.
    pub region: String,
    /// The time of the entry. In control lines, when the node read its log.
    pub time: String,
    /// Whether the key is deleted.
    pub deleted: bool,
    /// The current value, if it is JSON.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "present"
    )]
    pub value: Option<RawJson>,
    /// The current value in standard Base64, if it is not JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_base64: Option<String>,
    /// The media type of `valueBase64`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub media_type: Option<String>,
    /// All versions, if the policy shows several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub siblings: Option<Vec<Sibling>>,
    /// The fields of a Map that are Counters or Sets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub field_types: BTreeMap<String, DataType>,
    /// When the key expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Moment>,
    /// What the change wrote. Present with [`FeedQuery::writes`], unless the line only reports the key's state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<Vec<FeedWrite>>,
}

/// The kind of a line in a feed with snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum FeedEvent {
    /// Discard all keys. A snapshot follows.
    Reset,
    /// Replace or delete one key.
    Change,
    /// The snapshot is complete.
    SnapshotEnd,
    /// The feed has reached the end of the region's log.
    CaughtUp,
    /// Only the cursor has advanced. Unknown events are read as this one.
    #[serde(other)]
    Progress,
}

/// One step of what a change wrote.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FeedWrite {
    /// `set`, `remove`, `addElement`, `removeElement`, `increment`, `update` or `retract`.
    pub op: String,
    /// A JSON Pointer. Empty for the whole value.
    pub path: String,
    /// The operand, if it is JSON.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "present"
    )]
    pub value: Option<RawJson>,
    /// The operand in standard Base64, if it is not JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_base64: Option<String>,
    /// The media type of `valueBase64`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub media_type: Option<String>,
}

impl FeedLine {
    /// Sets the key and its state from an item of a listing.
    pub fn set_item(&mut self, item: KeyItem) {
        KeyItem {
            key: self.key,
            value: self.value,
            value_base64: self.value_base64,
            media_type: self.media_type,
            siblings: self.siblings,
            field_types: self.field_types,
            expires_at: self.expires_at,
        } = item;
    }
}
