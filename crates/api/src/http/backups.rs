//! Archives, backups and restores.
//!
//! What takes long is a job, which the region's leader keeps in memory under its name. Asking again under that name tells how
//! far it is, and begins it anew at a leader that does not know it.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::raw_json::is_false;
use crate::manifest::{ArchiveUrl, BackupName, BackupSettings, CollectionName, Moment};

/// The archive as a node knows it. Only leaders know its age, and only the one that writes it knows its moments.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// As the region was told them.
    pub settings: BackupSettings,
    /// The earliest moment that can be restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Moment>,
    /// The latest one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Moment>,
    /// The last named backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<BackupName>,
    /// Seconds since the archive last had everything, or since this node began to write it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_seconds: Option<f64>,
    /// Why it cannot be written, in the server's own words; or what else is wrong with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

impl BackupStatus {
    /// An archive that is older is behind.
    pub const AGE_SECONDS_MAX: f64 = 600.0;

    /// What is wrong with it, if anything is.
    #[must_use]
    pub fn why_behind(&self) -> Option<String> {
        let age = self.age_seconds.filter(|age| *age > Self::AGE_SECONDS_MAX);
        self.problem.clone().or(age.map(|age| {
            format!(
                "the archive has not caught up for {:.0} minutes",
                age / 60.0
            )
        }))
    }
}

/// Query of `GET /v1/admin/backups`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupQuery {
    /// Another archive than the store's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveUrl>,
}

/// What an archive holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupList {
    /// Where it is.
    pub archive: ArchiveUrl,
    /// The name of its store.
    pub store: String,
    /// Whether it is encrypted.
    pub encrypted: bool,
    /// The earliest moment that can be restored; absent until the first copy is whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Moment>,
    /// The latest one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Moment>,
    /// The named backups, oldest first.
    pub backups: Vec<Backup>,
}

/// Answer of `GET /v1/admin/backups`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ArchiveContents {
    /// Its moments and named backups.
    #[serde(flatten)]
    pub list: BackupList,
    /// The named backups that lack writes, with the regions of those writes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub partial: BTreeMap<String, Vec<String>>,
    /// The moments that do.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<ArchiveGap>,
}

/// Moments that may lack writes of a region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ArchiveGap {
    /// The region.
    pub region: String,
    /// The first of them.
    pub from: Moment,
    /// The last.
    pub until: Moment,
}

impl ArchiveContents {
    /// From its parts.
    #[must_use]
    pub fn new(
        list: BackupList,
        partial: BTreeMap<String, Vec<String>>,
        gaps: Vec<ArchiveGap>,
    ) -> Self {
        ArchiveContents {
            list,
            partial,
            gaps,
        }
    }
}

impl ArchiveGap {
    /// From its parts.
    #[must_use]
    pub fn new(region: String, from: Moment, until: Moment) -> Self {
        ArchiveGap {
            region,
            from,
            until,
        }
    }
}

/// Query of `POST /v1/admin/backups` and `POST /v1/admin/restores`. Versions before 0.3.0 take none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct JobOptions {
    /// Whether a moment may lack the writes of some region. By default a backup may, and a restore may not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial: Option<bool>,
    /// Of a restore: it does nothing if one with this text has ended before. The archive remembers them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub once: Option<String>,
}

impl JobOptions {
    /// Nodes that know this level take them.
    pub const LEVEL: u8 = 8;
}

/// A named moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Backup {
    /// Its name.
    pub name: BackupName,
    /// When it was made.
    pub time: Moment,
}

/// Body of `POST /v1/admin/backups`, and of `POST /v1/admin/backups/verify`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BackupRequest {
    /// Of the job, and of the backup that it makes.
    pub name: BackupName,
    /// Another archive than the store's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveUrl>,
    /// When it was first asked for. An older backup of this name makes the job fail; without this, it counts as done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Moment>,
}

/// Body of `POST /v1/admin/restores`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RestoreRequest {
    /// Of the job.
    pub name: BackupName,
    /// Another archive than the store's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveUrl>,
    /// The moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Moment>,
    /// A named backup, in place of a moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupName>,
    /// The collections.
    pub collections: Vec<CollectionName>,
    /// Only keys that begin so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Which keys are written.
    #[serde(default)]
    pub mode: RestoreMode,
    /// Keys that were written after this stay as they are. Those written while the job runs always do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_after: Option<Moment>,
    /// Whether keys are only counted.
    #[serde(default, skip_serializing_if = "is_false")]
    pub plan: bool,
}

/// Which keys a restore writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum RestoreMode {
    /// Restore only keys that no longer exist.
    #[default]
    Missing,
    /// Restore all keys that differ: later changes are undone, and keys created later are deleted.
    AsOf,
}

/// A backup, a verification or a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Job {
    /// Its name.
    pub name: BackupName,
    /// How far it is.
    pub state: JobState,
    /// The [`Reason`](super::Reason) that it has failed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// What it has done, or why it has failed.
    pub message: String,
    /// Objects of the archive that it has read or written.
    pub objects: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Of a restore: the keys that it has written, or would write.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub collections: Vec<Restored>,
}

/// How far a job is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobState {
    /// It is under way.
    Running,
    /// It is done.
    Complete,
    /// It has ended early.
    Failed,
}

/// Answer of `GET /v1/admin/restores`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobList {
    /// Those that the leader remembers, oldest first.
    pub jobs: Vec<Job>,
}

/// What a restore does to one collection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Restored {
    /// Its name.
    pub collection: String,
    /// Keys that were gone, and come back.
    pub brought_back: u64,
    /// Keys that get their old value.
    pub reverted: u64,
    /// Keys that were made later, and go.
    pub deleted: u64,
    /// Keys that differ and stay as they are, since they are newer.
    pub kept: u64,
    /// Keys whose write was refused.
    pub refused: u64,
    /// The first few of each, with what happens to them.
    pub examples: Vec<String>,
}

impl fmt::Display for Restored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Restored {
            collection,
            brought_back,
            reverted,
            deleted,
            kept,
            refused,
            examples: _,
        } = self;
        write!(
            f,
            "{collection}: {brought_back} restored, {reverted} reverted, {deleted} deleted, {kept} kept, {refused} rejected"
        )
    }
}
