//! Asking which version is correct, and answering for one place or for many.

use serde::{Deserialize, Serialize};

use super::raw_json::{is_false, present};
use super::{Conflict, RawJson};

/// Answer of `GET /v1/conflicts/{id}/question`. All rows of one place have the same versions and tag here.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Question {
    /// The row, with all versions that stand in its place now; with its own if nothing is left to settle.
    pub conflict: Conflict,
    /// Names these versions; absent when nothing is left to settle.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tag: Option<String>,
    /// The versions merged, where all are JSON. It has the latest of what both have changed.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "present"
    )]
    pub suggestion: Option<RawJson>,
    /// JSON Pointers into the value.
    #[serde(default)]
    pub both_changed: Vec<String>,
}

/// Body of `POST /v1/conflicts/settle`. It has one of `take`, `value` and `delete`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[non_exhaustive]
pub struct SettleRequest {
    /// Whose conflicts.
    pub collection: String,
    /// Only open ones of this kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Only open ones of this field; empty for the whole value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// An earlier answer's `next`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// Most rows that are looked at.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// In place of those four: exactly these, unless they have changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub places: Option<Vec<Place>>,
    /// `latest`, `merge`, or what names one version: its region, dot, revision or key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub take: Option<String>,
    /// A new value; of a broken reference, the missing Document.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub value: Option<RawJson>,
    /// Deletes the key or the field; of a constraint, the field in all keys.
    #[serde(skip_serializing_if = "is_false")]
    pub delete: bool,
    /// Writes nothing.
    #[serde(skip_serializing_if = "is_false")]
    pub dry_run: bool,
    /// Runs `validate_doc_update` even for an administrator.
    #[serde(skip_serializing_if = "is_false")]
    pub validate: bool,
}

/// Where versions disagree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Place {
    /// One of its rows.
    pub id: String,
    /// That of its question.
    pub tag: String,
    /// For people.
    #[serde(default)]
    pub key: String,
    /// For people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
}

/// Answer of `POST /v1/conflicts/settle`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Settled {
    /// How many places were written; none in a dry run.
    pub settled: usize,
    /// In a dry run, those that would be.
    #[serde(default)]
    pub places: Vec<Place>,
    /// Those that are left as they were.
    #[serde(default)]
    pub skipped: Vec<Skipped>,
    /// The `since` of the next page; absent on the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The entry of one of the writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dot: Option<String>,
    /// A session that covers the writes, if there were any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<String>,
}

/// A place that is not settled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Skipped {
    /// Its key.
    pub key: String,
    /// Its field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// Why.
    pub reason: String,
}
