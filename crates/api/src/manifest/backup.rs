//! What a GeoStore says of its archive, and of the one that it begins from.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::archive_url::ArchiveUrl;
use super::declared::DeclaredRegion;
use super::decode::DecodeFault;
use super::error::{Fault, Report};
use super::geostore::Role;
use super::moment::Moment;
use super::names::{BackupName, RegionName};
use super::regions::StoreDocument;
use super::schedule::Schedule;
use super::time_span::TimeSpan;
use super::tls::SecretRef;

/// A copy outside the store, from which any recent moment can be restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct BackupSpec {
    /// The archive: `s3://bucket/path`, `gs://bucket/path`, `az://container/path`, or `file:///folder` of the nodes.
    pub to: ArchiveUrl,
    /// A Secret with credentials, named as environment variables are, and `encryptionKey` if wanted. Default: the pod's identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// How often a named backup is made. New entries are archived every minute in any case. Default: 24h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<TimeSpan>,
    /// When a named backup is made, in place of `every`: a line of cron in UTC, such as `30 3 * * *`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Schedule>,
    /// How far back any moment can be restored; at least a day is kept. Default: 720h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<TimeSpan>,
    /// The only region that writes it. Default: the first one that takes no writes, else the last one; and while that one does not, another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<RegionName>,
    /// Whether nothing is written without an `encryptionKey`. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encrypted: Option<bool>,
    /// What a store without data does that finds its own archive. Default: Restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_empty: Option<WhenEmpty>,
}

/// What a store without data does that finds its own archive: Restore it and go on writing there, Wait for a person, or BeginAnew without looking.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[allow(
    missing_docs,
    reason = "a schema with described variants is no plain list of words"
)]
pub enum WhenEmpty {
    #[default]
    Restore,
    Wait,
    BeginAnew,
}

/// What a new store begins with. It has no effect on one that has begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RestoreFromSpec {
    /// The archive of another store.
    pub url: ArchiveUrl,
    /// A Secret as that of `backup`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// The moment. Default: all that the archive has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Moment>,
    /// A named backup, in place of a moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupName>,
    /// Whether `at` may be a moment that lacks the writes of some region. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial: Option<bool>,
}

/// A [`BackupSpec`] as regions are told it, with its defaults filled in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupSettings {
    /// The archive.
    pub to: ArchiveUrl,
    /// How often a named backup is made.
    #[serde(default = "every")]
    pub every: TimeSpan,
    /// How far back any moment can be restored.
    #[serde(default = "keep")]
    pub keep: TimeSpan,
    /// The region that writes it.
    pub region: RegionName,
    /// The Secret that nodes must have been started with. Until they are, they write nothing: it may hold the key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

/// What regions from version 0.3.0 on are told beside [`BackupSettings`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[non_exhaustive]
pub struct BackupPolicy {
    /// Whether another region writes the archive while the one that is named does not.
    pub any_region: bool,
    /// Whether nothing is written without a key.
    pub encrypted: bool,
    /// When a named backup is made, in place of `every`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Schedule>,
}

impl BackupPolicy {
    pub(super) fn of(backup: Option<&BackupSpec>) -> BackupPolicy {
        backup.map_or_else(BackupPolicy::default, |backup| BackupPolicy {
            any_region: backup.region.is_none(),
            encrypted: backup.encrypted.unwrap_or_default(),
            schedule: backup.schedule.clone(),
        })
    }

    /// Whether it is as in version 0.2.0.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == BackupPolicy::default()
    }
}

impl BackupSettings {
    /// What the variables of the store's own archive begin with.
    pub const VARIABLES: &str = "ATOLL_BACKUP_";
    /// The variable that names the Secret which those are from.
    pub const SECRET_VARIABLE: &str = "ATOLL_BACKUP_SECRET_NAME";
    /// Behind the prefix of an archive's variables: the one that names a folder with a file for each, as a mounted Secret is.
    pub const FOLDER_VARIABLE: &str = "SECRET_FOLDER";
    /// The shortest `every`.
    pub const EVERY_MIN: TimeSpan = TimeSpan::from_secs(1);
}

impl RestoreFromSpec {
    /// What the variables of that archive begin with.
    pub const VARIABLES: &str = "ATOLL_RESTORE_";
}

impl fmt::Display for RestoreFromSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.backup, self.at) {
            (Some(name), _) => write!(f, "the backup {name} of {}", self.url),
            (None, Some(at)) => write!(f, "{} as of {at}", self.url),
            (None, None) => self.url.fmt(f),
        }
    }
}

fn every() -> TimeSpan {
    TimeSpan::from_hours(24)
}

fn keep() -> TimeSpan {
    TimeSpan::from_hours(720)
}

pub(super) fn declare(
    document: &StoreDocument,
    regions: &[DeclaredRegion],
    report: &mut Report,
) -> Option<BackupSettings> {
    let mut refuse = |field: &str, message: &str| {
        report.add(
            &document.place,
            field,
            Fault::from(DecodeFault::Invalid {
                message: message.to_owned(),
            }),
        );
    };
    let (backup, from) = (
        document.object.spec.backup.as_ref(),
        document.object.spec.restore_from.as_ref(),
    );
    if from.is_some_and(|from| from.at.is_some() && from.backup.is_some()) {
        refuse("spec.restoreFrom", "give at or backup, not both");
    }
    let backup = backup?;
    if from.is_some_and(|from| from.url == backup.to) {
        refuse(
            "spec.backup.to",
            "this is the archive of the store that is restored: give the new store one of its own, or leave restoreFrom out to go on from its end",
        );
    }
    if backup
        .every
        .is_some_and(|every| every < BackupSettings::EVERY_MIN)
    {
        refuse(
            "spec.backup.every",
            "write at least 1s, or leave it out for 24h",
        );
    }
    if backup.every.is_some() && backup.schedule.is_some() {
        refuse("spec.backup.schedule", "give every or schedule, not both");
    }
    if backup.keep.is_some_and(TimeSpan::is_zero) {
        refuse(
            "spec.backup.keep",
            "it is zero: write more, or leave it out for 720h",
        );
    }
    if backup
        .region
        .as_ref()
        .is_some_and(|name| regions.iter().all(|region| region.name != *name))
    {
        refuse(
            "spec.backup.region",
            "it is not in regions: write the name of a region",
        );
    }
    let by_default = regions
        .iter()
        .find(|region| region.role == Role::ReadOnly)
        .or(regions.last())?;
    Some(BackupSettings {
        to: backup.to.clone(),
        every: backup.every.unwrap_or_else(every),
        keep: backup.keep.unwrap_or_else(keep),
        region: backup
            .region
            .clone()
            .unwrap_or_else(|| by_default.name.clone()),
        secret: backup.secret_ref.as_ref().map(|secret| secret.name.clone()),
    })
}
