//! The rules of a Collection as written: where its writes are decided, its fields, ids and merge function.

use serde::{Deserialize, Serialize};

use super::collection::{ConflictsSpec, Policy, UpdateDelete};
use super::names::{CollectionName, RegionName};

/// Where writes are decided.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WritesSpec {
    /// Default: Anywhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<WritesAt>,
    /// Home: which region is the home of a key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub home: Option<HomeSpec>,
    /// Home: what becomes of a write whose home cannot be reached. Default: Refuse.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_away: Option<WhenAway>,
}

/// Where writes are decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum WritesAt {
    /// In the region that gets them.
    Anywhere,
    /// In the home region of their key.
    Home,
    /// By more than half of the regions.
    Majority,
}

/// Which region is the home of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct HomeSpec {
    /// What chooses it: the region of that name, or else one by its hash. Default: Key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<HomeBy>,
    /// Prefix: where it ends. Default: "-".
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 16)))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub separator: Option<String>,
    /// Field: its JSON Pointer, such as /tenant.
    #[cfg_attr(feature = "k8s", schemars(length(max = 256), regex(pattern = "^/")))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The regions that are homes. Default: all that take writes.
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 16), extend("x-kubernetes-list-type" = "set")))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regions: Option<Vec<RegionName>>,
}

/// What chooses a home.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum HomeBy {
    /// The whole key.
    Key,
    /// The key up to `separator`.
    Prefix,
    /// The value of `field`.
    Field,
}

/// What becomes of a write whose home cannot be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum WhenAway {
    /// 503 HomeAway.
    Refuse,
    /// It is written where it is made, and may conflict.
    WriteHere,
}

/// The part of a [`FieldDefinition`](super::FieldDefinition) that every version knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct FieldSpec {
    /// Its JSON Pointer, such as /email.
    #[cfg_attr(feature = "k8s", schemars(length(max = 256), regex(pattern = "^/")))]
    pub path: String,
    /// Whether no two keys may have one value there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unique: Option<bool>,
    /// It holds the key of a Document in this collection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub references: Option<CollectionName>,
    /// If false, no write is refused, and the ledger lists what breaks the constraints. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enforce: Option<bool>,
}

/// What a delete does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum Deletes {
    /// The document is gone.
    Hard,
    /// It is hidden, can be restored, and can still be referred to.
    Soft,
}

/// Which keys the store chooses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct IdsSpec {
    /// Default: UUID.
    #[serde(rename = "type")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<IdKind>,
    /// Range: the numbers of each region. They may not overlap.
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 64)))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ranges: Option<Vec<RangeSpec>>,
}

/// A kind of generated keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum IdKind {
    /// Of version 7, which sort by time.
    #[serde(rename = "UUID")]
    Uuid,
    /// The region's name and a number, such as eu-1042.
    Region,
    /// A number of the region's ranges.
    Range,
}

/// Numbers of one region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct RangeSpec {
    /// Who gives them out.
    pub region: RegionName,
    /// The first one.
    #[cfg_attr(feature = "k8s", schemars(range(min = 1)))]
    pub from: i64,
    /// The last one.
    pub to: i64,
}

/// What is shown of concurrent writes. Changing it changes the answers at once, and no stored version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ResolutionSpec {
    /// Which of several concurrent values is shown. Default: LastWriterWins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<PolicyKind>,
    /// OriginPriority: regions, highest first. Regions not listed come last.
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 16), extend("x-kubernetes-list-type" = "set")))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origins: Option<Vec<RegionName>>,
    /// What is shown of a delete and a concurrent update. Default: UpdateWins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update_delete: Option<UpdateDelete>,
    /// Custom: the function.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merge: Option<MergeSpec>,
    /// Whether siblings and ledger rows show their common ancestor. With Custom they always do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<bool>,
}

/// Which of several concurrent values is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum PolicyKind {
    /// The one with the latest time.
    LastWriterWins,
    /// The one from the region that is named first in `origins`.
    OriginPriority,
    /// All of them.
    KeepSiblings,
    /// What the function in `merge` makes of them.
    Custom,
}

/// A merge function.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct MergeSpec {
    /// Its language. Default: JavaScript.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<MergeEngine>,
    /// Defines `function merge(base, versions)`.
    #[cfg_attr(feature = "k8s", schemars(length(max = 65536)))]
    pub source: String,
    /// The policy where it fails or returns undefined. Default: LastWriterWins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub otherwise: Option<Policy>,
}

/// The language of a merge function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum MergeEngine {
    /// Without clock, randomness and regular expressions.
    JavaScript,
}

impl ResolutionSpec {
    /// What holds where no function decides.
    #[must_use]
    pub fn built_in(&self) -> ConflictsSpec {
        let policy = self.policy.map(|kind| match kind {
            PolicyKind::LastWriterWins => Policy::LastWriterWins,
            PolicyKind::OriginPriority => Policy::OriginPriority,
            PolicyKind::KeepSiblings => Policy::KeepSiblings,
            PolicyKind::Custom => self
                .merge
                .as_ref()
                .and_then(|merge| merge.otherwise)
                .unwrap_or_default(),
        });
        ConflictsSpec {
            policy,
            origins: self.origins.clone(),
            update_delete: self.update_delete,
        }
    }
}

impl From<ConflictsSpec> for ResolutionSpec {
    fn from(
        ConflictsSpec {
            policy,
            origins,
            update_delete,
        }: ConflictsSpec,
    ) -> Self {
        let policy = policy.map(|policy| match policy {
            Policy::LastWriterWins => PolicyKind::LastWriterWins,
            Policy::OriginPriority => PolicyKind::OriginPriority,
            Policy::KeepSiblings => PolicyKind::KeepSiblings,
        });
        ResolutionSpec {
            policy,
            origins,
            update_delete,
            merge: None,
            base: None,
        }
    }
}
