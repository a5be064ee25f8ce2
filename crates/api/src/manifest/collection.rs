//! Collection as written: a named set of keys with one data type and one conflict policy.

use serde::{Deserialize, Serialize};

use super::collection_rules::{Deletes, IdsSpec, ResolutionSpec, WritesSpec};
use super::field::FieldDefinition;
use super::names::{CollectionName, RegionName, StoreName};
use super::time_span::TimeSpan;

/// A set of keys with one data type and one conflict policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(kube::CustomResource, schemars::JsonSchema))]
#[cfg_attr(
    feature = "k8s",
    allow(clippy::duplicated_attributes, reason = "every column names its type")
)]
#[cfg_attr(
    feature = "k8s",
    kube(
        group = "atoll.dev",
        version = "v1alpha1",
        kind = "Collection",
        plural = "collections",
        shortname = "gcol",
        category = "atoll",
        namespaced,
        derive = "PartialEq",
        status = "super::status::CollectionStatus",
        doc = "A set of keys of a GeoStore with one data type and one conflict policy.",
        printcolumn(name = "Store", type_ = "string", json_path = ".spec.storeRef.name"),
        printcolumn(name = "Type", type_ = "string", json_path = ".spec.type"),
        printcolumn(
            name = "Policy",
            type_ = "string",
            json_path = ".spec.conflicts.policy"
        ),
        printcolumn(
            name = "Ready",
            type_ = "string",
            json_path = ".status.conditions[?(@.type==\"Ready\")].status"
        ),
        printcolumn(
            name = "Message",
            type_ = "string",
            priority = 1,
            json_path = ".status.conditions[?(@.type==\"Ready\")].message"
        ),
        printcolumn(
            name = "Age",
            type_ = "date",
            json_path = ".metadata.creationTimestamp"
        )
    )
)]
#[serde(rename_all = "camelCase")]
pub struct CollectionSpec {
    /// The store that holds the collection.
    pub store_ref: StoreRef,
    /// The collection's name in its store, by which clients ask for it. Default: the object's name. Never changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<CollectionName>,
    /// What its keys hold. Never changes.
    #[serde(rename = "type")]
    pub data_type: DataType,
    /// What is shown of concurrent writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflicts: Option<ResolutionSpec>,
    /// Where writes are decided.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<WritesSpec>,
    /// Documents: fields that keys can be found by, and their constraints. Revisions: fields for _find.
    #[cfg_attr(feature = "k8s", schemars(length(max = 32), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["path"])))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<FieldDefinition>>,
    /// Documents: what a delete does. Default: Hard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletes: Option<Deletes>,
    /// Which keys the store chooses for a POST.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ids: Option<IdsSpec>,
    /// How long a key lives after a write that gives no expiry. Default: it stays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_after: Option<TimeSpan>,
    /// What becomes of its keys when this object is deleted. Default: Retain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<CollectionDeletionPolicy>,
    /// Text: what becomes of content that editors delete. Default: Remove.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_content: Option<DeletedContent>,
    /// Counter: 0 keeps its values from falling below zero, in every region. Default: no minimum.
    #[cfg_attr(feature = "k8s", schemars(range(min = 0, max = 0)))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min: Option<i64>,
}

/// What becomes of content that editors delete from a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum DeletedContent {
    /// It frees its space, unless a snapshot in the text shows it.
    Remove,
    /// It stays, as with Yjs' `gc: false`.
    Keep,
}

/// What becomes of a collection's keys when its object is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum CollectionDeletionPolicy {
    /// They stay.
    Retain,
    /// The collection is dropped, in all regions.
    Delete,
}

/// Names a GeoStore of the same namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct StoreRef {
    /// The GeoStore's name.
    pub name: StoreName,
}

/// What the keys of a collection hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum DataType {
    /// Any JSON value or bytes, replaced as a whole.
    Register,
    /// A JSON object, merged field by field.
    Document,
    /// A number whose increments all survive.
    Counter,
    /// A set of JSON values; an add survives a concurrent remove.
    Set,
    /// Named fields, each a register, a counter or a set.
    Map,
    /// Databases of documents with revision trees, for CouchDB's protocol at /couch.
    Revisions,
    /// Texts that several people edit at once with Yjs, by WebSockets at /live.
    Text,
    /// Strings, hashes, sets, sorted sets and lists, for Redis' protocol.
    Mixed,
}

impl From<DataType> for atoll_core::DataType {
    fn from(data_type: DataType) -> Self {
        data_type.in_core()
    }
}

impl DataType {
    pub(super) const fn in_core(self) -> atoll_core::DataType {
        match self {
            DataType::Register => atoll_core::DataType::Register,
            DataType::Document => atoll_core::DataType::Document,
            DataType::Counter => atoll_core::DataType::Counter,
            DataType::Set => atoll_core::DataType::Set,
            DataType::Map => atoll_core::DataType::Map,
            DataType::Revisions => atoll_core::DataType::Revisions,
            DataType::Text => atoll_core::DataType::Text,
            DataType::Mixed => atoll_core::DataType::Mixed,
        }
    }
}

impl From<atoll_core::DataType> for DataType {
    fn from(data_type: atoll_core::DataType) -> Self {
        match data_type {
            atoll_core::DataType::Register => DataType::Register,
            atoll_core::DataType::Document => DataType::Document,
            atoll_core::DataType::Counter => DataType::Counter,
            atoll_core::DataType::Set => DataType::Set,
            atoll_core::DataType::Map => DataType::Map,
            atoll_core::DataType::Revisions => DataType::Revisions,
            atoll_core::DataType::Text => DataType::Text,
            atoll_core::DataType::Mixed => DataType::Mixed,
        }
    }
}

impl DataType {
    /// All types.
    pub const ALL: [DataType; 8] = [
        DataType::Register,
        DataType::Document,
        DataType::Counter,
        DataType::Set,
        DataType::Map,
        DataType::Revisions,
        DataType::Text,
        DataType::Mixed,
    ];

    /// The name as written in manifests.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.in_core().name()
    }

    /// The level from which on a version knows it.
    #[must_use]
    pub const fn level(self) -> u8 {
        self.in_core().level().0
    }

    /// Whether concurrent writes of the whole type always merge, so that no policy is ever asked.
    #[must_use]
    pub const fn merges(self) -> bool {
        self.in_core().merges()
    }
}

/// What the built-in policies show of concurrent writes: the part of a [`ResolutionSpec`] that every version knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ConflictsSpec {
    /// Which of several concurrent values is shown. Default: LastWriterWins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<Policy>,
    /// OriginPriority: regions, highest first. Regions not listed come last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(length(min = 1, max = 16), extend("x-kubernetes-list-type" = "set"))
    )]
    pub origins: Option<Vec<RegionName>>,
    /// What is shown of a delete and a concurrent update. Default: UpdateWins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update_delete: Option<UpdateDelete>,
}

/// Which of several concurrent values is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum Policy {
    /// The one with the latest time.
    #[default]
    LastWriterWins,
    /// The one from the region that is named first in `origins`.
    OriginPriority,
    /// All of them.
    KeepSiblings,
}

/// What is shown of a delete and a concurrent update.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum UpdateDelete {
    /// The update.
    #[default]
    UpdateWins,
    /// Nothing: the delete stands.
    DeleteWins,
    /// Both, as siblings.
    KeepBoth,
}
