//! The complete response of a listing or lookup. The released page and item types cannot get more fields.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::raw_json::present;
use super::{KeyItem, RawJson, Sibling};
use crate::manifest::{DataType, Moment};

/// One page. It can be short or empty although more pages follow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct QueryPage {
    /// Empty if the keys were only counted.
    pub items: Vec<QueryItem>,
    /// The keys of the items that are soft-deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deleted: Vec<String>,
    /// For a count or a lookup: the number of matches in this page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<usize>,
    /// The `start` of the next page; absent on the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// With a filter: the number of keys that this page examined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scanned: Option<usize>,
    /// With a filter: the indexed field that was used, as a JSON Pointer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<String>,
}

/// A [`KeyItem`] with its ETag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct QueryItem {
    /// The key.
    pub key: String,
    /// The value, when it is JSON.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "present"
    )]
    pub value: Option<RawJson>,
    /// The value, when it is not JSON, in standard base64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_base64: Option<String>,
    /// The media type of `valueBase64`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub media_type: Option<String>,
    /// All versions, when there are several to show.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub siblings: Option<Vec<Sibling>>,
    /// Of a Map: which of its fields are Counters and Sets. The others are Registers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub field_types: BTreeMap<String, DataType>,
    /// When it expires; absent when it stays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Moment>,
    /// For `If-Match`, if requested. It covers the whole key, also with a projection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etag: Option<String>,
}

impl From<KeyItem> for QueryItem {
    fn from(item: KeyItem) -> Self {
        let KeyItem {
            key,
            value,
            value_base64,
            media_type,
            siblings,
            field_types,
            expires_at,
        } = item;
        QueryItem {
            key,
            value,
            value_base64,
            media_type,
            siblings,
            field_types,
            expires_at,
            etag: None,
        }
    }
}
