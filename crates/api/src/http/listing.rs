//! `GET` and `DELETE …/keys` with all that they take.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::keys::KeyItem;
use super::raw_json::is_false;

/// Query of `GET …/keys`: a [`KeyQuery`](super::KeyQuery) with all that later versions add. Make it from its default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct ListQuery {
    /// Only keys that begin so.
    pub prefix: Option<String>,
    /// The first key; a page's `next` goes here.
    pub start: Option<String>,
    /// The key to stop before.
    pub end: Option<String>,
    /// Most items of the page.
    pub limit: Option<usize>,
    /// Whether to answer with values.
    pub values: bool,
    /// The greatest key first.
    pub reverse: bool,
    /// Answer with the number of keys in place of them.
    pub count: bool,
    /// Also Documents that are soft-deleted.
    pub deleted: bool,
    /// A selector as JSON: only Documents that match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<String>,
    /// Comma-separated names, such as `name,address.city`: values with only these fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<String>,
    /// Whether items include their ETags.
    #[serde(default, skip_serializing_if = "is_false")]
    pub etags: bool,
}

/// Its answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ListPage {
    /// The keys, with their values when asked for; none when they were counted.
    pub items: Vec<KeyItem>,
    /// Those among them that are soft-deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deleted: Vec<String>,
    /// When they were counted: how many this page covers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<usize>,
    /// The `start` of the next page; absent on the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Answer of `DELETE …/keys?prefix=`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct DeletedKeys {
    /// How many keys this request has deleted.
    pub deleted: usize,
    /// The `start` of the next request; absent when none is left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}
