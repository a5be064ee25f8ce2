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
        doc = "A set of keys in a GeoStore, with one data type and one conflict policy.",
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
    /// The GeoStore that contains the collection. Immutable.
    pub store_ref: StoreRef,
    /// Collection name that clients use. Immutable. Default: `metadata.name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<CollectionName>,
    /// Data type of the values. Immutable.
    #[serde(rename = "type")]
    pub data_type: DataType,
    /// Conflict resolution for concurrent writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflicts: Option<ResolutionSpec>,
    /// Write routing: any region, a home region, or cross-region consensus.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<WritesSpec>,
    /// Secondary indexes and constraints of a Document collection, or the fields that `_find` uses in a Revisions collection. Default:
    /// none.
    #[cfg_attr(feature = "k8s", schemars(length(max = 32), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["path"])))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<FieldDefinition>>,
    /// Delete behavior of a Document collection. Default: Hard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletes: Option<Deletes>,
    /// How the store generates keys for POST requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ids: Option<IdsSpec>,
    /// Time to live (TTL) of a key after a write that sets no expiry. Default: no expiry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_after: Option<TimeSpan>,
    /// What happens to the collection's data when this object is deleted. Default: Retain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<CollectionDeletionPolicy>,
    /// Garbage collection of content that editors delete in a Text collection. Default: Remove.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_content: Option<DeletedContent>,
    /// For a Counter collection, 0 prevents values from falling below zero in any region. Default: no minimum.
    #[cfg_attr(feature = "k8s", schemars(range(min = 0, max = 0)))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min: Option<i64>,
    /// Who may delete a database of a Revisions collection, or change its design documents. Default: Writers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_admins: Option<DatabaseAdmins>,
}

/// Who administers the CouchDB databases of a collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub enum DatabaseAdmins {
    /// Every user who may write to the database.
    Writers,
    /// Only writers who also have `administration`.
    Administrators,
}

/// What becomes of content that editors delete from a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum DeletedContent {
    /// Free the space, unless a snapshot stored in the text refers to the content.
    Remove,
    /// Keep deleted content, like `gc: false` in Yjs.
    Keep,
}

/// What becomes of a collection's keys when its object is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum CollectionDeletionPolicy {
    /// Keep the data in the store.
    Retain,
    /// Drop the collection and all its data in every region.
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
    /// A CRDT counter that preserves all concurrent increments.
    Counter,
    /// A CRDT set of JSON values, in which an add wins over a concurrent remove.
    Set,
    /// Named fields, each a register, a counter or a set.
    Map,
    /// Databases of documents with revision trees, for the CouchDB protocol at /couch.
    Revisions,
    /// Yjs documents for collaborative editing, over WebSockets at /live.
    Text,
    /// Strings, hashes, sets, sorted sets, lists and streams, for the Redis protocol.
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

    #[doc(hidden)]
    #[must_use]
    pub const fn can_be_referenced(self) -> bool {
        self.in_core().can_be_referenced()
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
    /// The value with the latest timestamp.
    #[default]
    LastWriterWins,
    /// The value from the region that is listed first in `origins`.
    OriginPriority,
    /// All concurrent values, as siblings.
    KeepSiblings,
}

/// What is shown of a delete and a concurrent update.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum UpdateDelete {
    /// The update wins.
    #[default]
    UpdateWins,
    /// The delete wins.
    DeleteWins,
    /// Both are returned as siblings.
    KeepBoth,
}
