//! StoreBackup and StoreRestore: what is done to a store once.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::collection::StoreRef;
use super::moment::Moment;
use super::names::{BackupName, CollectionName};
use crate::http::RestoreMode;

/// A backup now, under the object's name. It stays in the archive when the object is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, kube::CustomResource, JsonSchema)]
#[allow(clippy::duplicated_attributes, reason = "every column names its type")]
#[kube(
    group = "atoll.dev",
    version = "v1alpha1",
    kind = "StoreBackup",
    plural = "storebackups",
    category = "atoll",
    namespaced,
    derive = "PartialEq",
    status = "JobStatus",
    doc = "A named backup of a GeoStore, made once in the archive of its spec.backup.",
    printcolumn(name = "Store", type_ = "string", json_path = ".spec.storeRef.name"),
    printcolumn(
        name = "State",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Complete\")].reason"
    ),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Complete\")].message"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct StoreBackupSpec {
    /// The store.
    pub store_ref: StoreRef,
}

/// Keys of the past, written into the running store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, kube::CustomResource, JsonSchema)]
#[allow(clippy::duplicated_attributes, reason = "every column names its type")]
#[kube(
    group = "atoll.dev",
    version = "v1alpha1",
    kind = "StoreRestore",
    plural = "storerestores",
    category = "atoll",
    namespaced,
    derive = "PartialEq",
    status = "JobStatus",
    doc = "Writes keys as they were at a moment into a running GeoStore, once.",
    printcolumn(name = "Store", type_ = "string", json_path = ".spec.storeRef.name"),
    printcolumn(
        name = "State",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Complete\")].reason"
    ),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Complete\")].message"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct StoreRestoreSpec {
    /// The store.
    pub store_ref: StoreRef,
    /// The moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Moment>,
    /// A named backup, in place of a moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupName>,
    /// The collections.
    #[schemars(length(min = 1))]
    pub collections: Vec<CollectionName>,
    /// Only keys that begin so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Which keys are written. Default: Missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<RestoreMode>,
    /// Keys that were written after this stay as they are. Default: when the object was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_after: Option<Moment>,
    /// Whether keys are only counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<bool>,
    /// Whether the moment may lack the writes of some region. No key is deleted then. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial: Option<bool>,
}

/// How far a backup or a restore is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobStatus {
    /// The generation that all of this is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Complete; and Failed once nothing more is tried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
}
