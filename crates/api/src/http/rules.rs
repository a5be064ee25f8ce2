//! What the rules of collections add to HTTP: declaring them, how they stand, lookups and previews.

use serde::{Deserialize, Serialize};

use super::KeyItem;
use super::raw_json::is_false;
use crate::manifest::{CollectionDefinition, ResolutionSpec, strictly};

/// Body and answer of `PUT /v1/admin/collections`: all collections of the store, with their rules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DefinitionList {
    /// The collections.
    #[serde(deserialize_with = "strictly")]
    pub collections: Vec<CollectionDefinition>,
}

/// The agreement among regions, as one of them sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MajorityStatus {
    /// Whether this region reaches a quorum, and knows of no `problem`.
    pub available: bool,
    /// The region that leads, or is being elected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// Grows with every election.
    pub term: u64,
    /// The regions whose votes count.
    pub voters: Vec<String>,
    /// Those of them that it does not hear.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// Voters that are reachable, but whose acknowledgements are overdue.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stalled: Vec<String>,
    /// Why this region cannot commit although it reaches a quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// How the rules of a collection stand in one region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RulesStatus {
    /// The collection as it is declared.
    pub definition: CollectionDefinition,
    /// The regions that are homes now. With `Majority`: its leader, while this region hears a majority.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub homes: Vec<String>,
    /// Why not all of it is in force yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<String>,
    /// Its constraints.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub constraints: Vec<ConstraintStatus>,
}

impl MajorityStatus {
    /// The name that vectors use for this replica ID, if the ID stands for cross-region consensus.
    #[doc(hidden)]
    #[must_use]
    pub fn origin_name(replica: &str) -> Option<&'static str> {
        let replica = atoll_core::ReplicaId(u64::from_str_radix(replica, 16).ok()?);
        replica
            .is_majority()
            .then_some(atoll_core::agreement::SHOWN)
    }
}

impl RulesStatus {
    /// Whether the collection is declared to be written by the majority.
    #[must_use]
    pub fn is_by_majority(&self) -> bool {
        let writes = self.definition.writes.as_ref();
        writes.is_some_and(|writes| writes.at == Some(crate::manifest::WritesAt::Majority))
    }

    /// Whether it is, and this region hears no majority.
    #[must_use]
    pub fn lacks_majority(&self) -> bool {
        self.is_by_majority() && self.pending.is_none() && self.homes.is_empty()
    }

    /// What `pending` says while a collection has homes, and all of them are gone. Other versions compare it: never reword it.
    pub const NO_HOME: &str = "none of its homes is an active member";
}

/// One constraint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConstraintStatus {
    /// The field, as a JSON Pointer.
    pub field: String,
    /// `unique` or `reference`.
    pub kind: String,
    /// Whether one region decides all that it concerns. Otherwise it can break, and is reported.
    pub exact: bool,
    /// Its rows in the ledger, as counted a moment ago.
    pub broken: u64,
}

impl std::fmt::Display for ConstraintStatus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let ConstraintStatus {
            field,
            kind,
            exact,
            broken,
        } = self;
        write!(
            f,
            "{kind} {field} ({}): {broken} broken",
            if *exact { "exact" } else { "reported" }
        )
    }
}

/// Query of `GET …/keys?field=`. Values are JSON; other text is a string.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FindQuery {
    /// A declared field, as a JSON Pointer.
    pub field: String,
    /// Only this value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub equals: Option<String>,
    /// The least value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The greatest value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The greatest first.
    #[serde(default, skip_serializing_if = "is_false")]
    pub reverse: bool,
    /// Answer with the number of keys in place of them.
    #[serde(default, skip_serializing_if = "is_false")]
    pub count: bool,
    /// The `next` of the page before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// Most items of the page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// Whether to answer with values.
    #[serde(default, skip_serializing_if = "is_false")]
    pub values: bool,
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

impl FindQuery {
    /// For all keys that have this field.
    #[must_use]
    pub fn by(field: impl Into<String>) -> Self {
        FindQuery {
            field: field.into(),
            ..FindQuery::default()
        }
    }
}

/// Keys in order of a field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundPage {
    /// The keys; none when they were counted.
    pub items: Vec<KeyItem>,
    /// How many this page covers.
    pub count: usize,
    /// The `start` of the next page; absent on the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Body of `POST /v1/collections/{collection}/preview`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PreviewRequest {
    /// What would be declared.
    #[serde(deserialize_with = "strictly")]
    pub conflicts: ResolutionSpec,
    /// The `next` of the page before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
}

/// The keys of one stretch that would show something else. It may be empty and have a next one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviewPage {
    /// The keys.
    pub items: Vec<PreviewItem>,
    /// The `start` of the next page; absent on the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// One key in two views.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviewItem {
    /// The key.
    pub key: String,
    /// What it shows now; absent if nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<KeyItem>,
    /// What it would show.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<KeyItem>,
    /// Why the new function fails on it. Such a key is listed even if it shows the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}
