//! StoreBackup and StoreRestore: what is done to a store once.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::collection::StoreRef;
use super::moment::Moment;
use super::names::{BackupName, CollectionName};
use crate::http::RestoreMode;

/// An on-demand backup, named after this object. Deleting the object does not delete the backup from the archive.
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
    doc = "An on-demand named backup of a GeoStore, written to the archive in the store's spec.backup.",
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
    /// The GeoStore to back up.
    pub store_ref: StoreRef,
}

/// A point-in-time restore of keys into a running store.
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
    doc = "A one-time, point-in-time restore of keys into a running GeoStore.",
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
    /// The GeoStore to restore into.
    pub store_ref: StoreRef,
    /// Point in time to restore (RFC 3339). Set either `at` or `backup`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Moment>,
    /// Name of the backup to restore. Cannot be combined with `at`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupName>,
    /// Collections to restore.
    #[schemars(length(min = 1))]
    pub collections: Vec<CollectionName>,
    /// Restore only keys with this prefix. Default: all keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Which keys are restored. Default: Missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<RestoreMode>,
    /// Keys written after this time are left unchanged. Default: the creation time of this object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_after: Option<Moment>,
    /// Dry run: count the affected keys without writing them. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<bool>,
    /// Allow a point in time for which the archive is missing some region's writes. Such a restore deletes no keys. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial: Option<bool>,
}

/// Progress of the backup or restore.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The region that runs the restore. Absent for a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<super::RegionName>,
    /// The Complete condition, plus Failed if the job has failed and will not be retried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
}
