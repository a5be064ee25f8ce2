//! The routes under `/v1/inspect`, which serve the console and the CLI.

use serde::{Deserialize, Serialize};

use super::raw_json::present;
use super::{Conflict, DiskStatus, Place, Question, RawJson, ReadItem, Skipped};

/// Query of `GET /v1/inspect/conflicts` and `GET /v1/inspect/resolutions`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct LedgerQuery {
    /// Only this collection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collection: Option<String>,
    /// Only this kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// `open` or `resolved`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Only this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Text that the key or field contains, in any case; or a conflict's id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search: Option<String>,
    /// Only conflicts detected at or after this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Only conflicts detected before this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The `next` of the previous page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// The most rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// `newest`, which is the default, or `oldest`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<String>,
    /// Whether a search includes values. The default is no.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<bool>,
    /// In a preview, only this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// In a preview, exactly these rows, separated by commas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ids: Option<String>,
    /// The resolution to preview: a region, `latest` or `merge`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub take: Option<String>,
    /// Previews a delete instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delete: Option<bool>,
}

/// Response of `GET /v1/inspect/conflicts`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ConflictSearch {
    /// The rows. A page can be short or empty, and still have a `next`.
    pub conflicts: Vec<Conflict>,
    /// Whether the caller's permissions could hide rows. This does not depend on whether such rows exist.
    pub restricted: bool,
    /// The `since` of the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Response of `GET /v1/inspect/conflicts/{id}`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ConflictDetail {
    /// The versions to choose from.
    pub question: Question,
    /// The possible resolutions, for the question's `tag`, or else for `replace_tag`.
    pub actions: Vec<ConflictAction>,
    /// A place with this tag overwrites `current`, even if that was written after the conflict. `take` then names one of the row's own versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replace_tag: Option<String>,
    /// What readers get of the key or field now. Only for a conflict between versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current: Option<InspectedValue>,
    /// Absent while the conflict is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolution: Option<ConflictResolution>,
}

/// One way to resolve a conflict.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ConflictAction {
    /// `take`, `merge`, `value` or `delete`. There is one `take` for each version, in the same order.
    pub action: String,
    /// The `take` of the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub take: Option<String>,
    /// Why the caller cannot do this. Absent if the action is available.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<InspectionFailure>,
}

/// How a conflict was resolved.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ConflictResolution {
    /// `policy`, `function` or `write`.
    pub by: String,
    /// When.
    pub time: String,
    /// The region of the write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The authenticated user who requested the resolution.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Absent if no longer known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<InspectedValue>,
}

/// A value, or its absence.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct InspectedValue {
    /// Whether there is no value.
    pub deleted: bool,
    /// The value, if it is JSON. Redis values are strings.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "present"
    )]
    pub value: Option<RawJson>,
    /// Any other value, in standard base64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_base64: Option<String>,
    /// The media type of `value_base64`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub media_type: Option<String>,
}

/// Why one part of a response is unavailable.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct InspectionFailure {
    /// A reason code, such as `Forbidden`, or `Unreachable`.
    pub reason: String,
    /// An explanation for people.
    pub detail: String,
}

/// Response of `GET /v1/inspect/resolutions`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ResolutionPreview {
    /// What would be written. A place can appear again on a later page.
    pub items: Vec<PlannedResolution>,
    /// The conflicts to which the resolution does not apply.
    pub skipped: Vec<Skipped>,
    /// The number of rows that a later write has made obsolete.
    pub superseded: u64,
    /// Whether the caller's permissions could hide rows.
    pub restricted: bool,
    /// The `since` of the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// The effect of a resolution on one key or field.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PlannedResolution {
    /// For `places` of `POST /v1/conflicts/settle`.
    pub place: Place,
    /// An excerpt of what readers get now.
    pub current: String,
    /// An excerpt of the chosen version.
    pub result: String,
}

/// Response of `GET /v1/inspect/collections`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct CollectionTable {
    /// Ordered by name.
    pub collections: Vec<CollectionSummary>,
    /// Whether the caller's permissions could hide collections.
    pub restricted: bool,
}

/// The settings and size of one collection in one region.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct CollectionSummary {
    /// Its name.
    pub name: String,
    /// Its type.
    #[serde(rename = "type")]
    pub data_type: String,
    /// Where writes are decided: `Anywhere`, `Home` or `Majority`.
    pub writes: String,
    /// The current home regions, or the consensus leader.
    pub homes: Vec<String>,
    /// The indexed fields, as JSON Pointers.
    pub indexes: Vec<String>,
    /// The visible collections that have a foreign key to it.
    pub referenced_by: Vec<String>,
    /// Whether repeating the request would continue a count.
    pub counting: bool,
    /// Absent for types that always merge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<String>,
    /// The estimated number of keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<u64>,
    /// The estimated size before compression, without indexes and the log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// Absent while `keys` and `bytes` are only lower bounds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted_seconds_ago: Option<u64>,
    /// Absent if unknown or forbidden.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_conflicts: Option<u64>,
    /// Why there is no size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<InspectionFailure>,
}

/// Response of `POST /v1/inspect/keys`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct KeySummaries {
    /// In the order of the request.
    pub items: Vec<KeySummary>,
}

/// What a listing does not show of a key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct KeySummary {
    /// The key.
    pub key: String,
    /// The conflict's id, if a CouchDB document has several live leaves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflict: Option<String>,
    /// For a Mixed collection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redis: Option<RedisKey>,
}

/// A Redis key without its elements.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RedisKey {
    /// As `TYPE` reports it: `none` if the key does not exist.
    #[serde(rename = "type")]
    pub data_type: String,
    /// The number of elements. A string has one.
    pub length: u64,
    /// Equal in regions that have the same writes of the key.
    pub tag: String,
    /// Absent if the key does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<String>,
}

/// Response of `GET /v1/inspect/elements`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ElementPage {
    /// The key.
    pub redis: RedisKey,
    /// Lists are ordered by position, and sorted sets by score.
    pub elements: Vec<Element>,
    /// The `start` of the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// An element of a Redis key. See [`mixed_names`](super::mixed_names) for bytes that are not UTF-8.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Element {
    /// Whether only the beginning of the name or value is shown.
    pub truncated: bool,
    /// The field or member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The value or score.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

/// Body of `POST /v1/inspect/elements`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct ElementChange {
    /// A Mixed collection.
    pub collection: String,
    /// The key.
    pub key: String,
    /// The key's Redis type.
    #[serde(rename = "type")]
    pub data_type: String,
    /// The change applies only while the key has this tag.
    pub tag: String,
    /// The field, the member, or the index in a list. `*` appends to a list or stream.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The new value or score. Empty for a member of a set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Removes the element instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delete: Option<bool>,
}

/// Body of `POST /v1/inspect/diff`, and one passage of the response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TextPair {
    /// The old text.
    pub before: String,
    /// The new text.
    pub after: String,
}

/// Response of `POST /v1/inspect/diff`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TextDiff {
    /// Changed and unchanged passages, which together contain both texts exactly.
    pub passages: Vec<TextPair>,
}

/// Response of `GET /v1/inspect/copies`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct KeyCopies {
    /// Ordered by name.
    pub regions: Vec<KeyCopy>,
}

/// A key as one region has it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct KeyCopy {
    /// The region.
    pub region: String,
    /// Absent after a failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub item: Option<ReadItem>,
    /// Also present if the value is too large.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<KeySummary>,
    /// Why there is no item.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<InspectionFailure>,
}

/// Response of `GET /v1/inspect/nodes`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct NodeSummaries {
    /// The nodes that responded in time.
    pub nodes: Vec<NodeSummary>,
}

/// What a node reports about itself.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct NodeSummary {
    /// As in `GET /v1/nodes`.
    pub name: String,
    /// The version of its binary.
    pub version: String,
    /// Whether it leads its region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leads: Option<bool>,
    /// The time since it started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uptime_seconds: Option<f64>,
    /// Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskStatus>,
    /// Absent before version 0.4.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory: Option<MemoryStatus>,
}

/// The memory of a node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct MemoryStatus {
    /// What the node plans to use at most.
    pub budget_bytes: u64,
    /// The resident size without worker processes. Only on Linux.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resident_bytes: Option<u64>,
    /// The limit of its container, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit_bytes: Option<u64>,
}

/// Response of `GET /v1/inspect/removals`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PendingRemovals {
    /// The newest ones.
    pub removals: Vec<PendingRemoval>,
    /// How many there are.
    pub total: u64,
}

/// A removal that some region has not confirmed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PendingRemoval {
    /// `user`, `issuer` or `token`.
    pub kind: String,
    /// For a token, `USER/ID`.
    pub name: String,
    /// When it was removed.
    pub time: String,
    /// The regions that may still accept it.
    pub not_yet: Vec<String>,
}

/// Response of the routes under `/v1/admin/partitions`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Partitions {
    /// The regions that a simulated partition isolates.
    pub regions: Vec<String>,
}

impl From<Question> for ConflictDetail {
    fn from(question: Question) -> Self {
        ConflictDetail {
            question,
            actions: Vec::new(),
            replace_tag: None,
            current: None,
            resolution: None,
        }
    }
}

impl InspectionFailure {
    /// From its parts.
    #[must_use]
    pub fn new(reason: impl Into<String>, detail: impl Into<String>) -> Self {
        InspectionFailure {
            reason: reason.into(),
            detail: detail.into(),
        }
    }
}
