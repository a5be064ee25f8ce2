//! The store's archive, as a node writes and reads it. [`atoll_archive`] has its format.
//!
//! | file | does |
//! |---|---|
//! | [`writing`] | keeps the archive up to date; makes and verifies backups |
//! | [`seeding`] | has a new store begin with a moment of an archive |
//! | [`restoring`] | writes keys of a moment into the running store; [`scratch`] holds that moment, [`reverting`] decides for one key |
//! | [`jobs`] | remembers what was asked for, and how far it is |

pub(crate) mod jobs;
pub(crate) mod restoring;
mod reverting;
pub(crate) mod scratch;
mod seeding;
pub(crate) mod writing;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use atoll_api::http::{BackupStatus, Reason};
use atoll_api::manifest::{ArchiveUrl, BackupName, BackupSettings, Moment, RestoreFromSpec};
use atoll_archive::{Archive, Variables, Writer};
use atoll_core::VersionVector;

use self::jobs::{Failure, Jobs};
use crate::node::Inner;

/// What a node keeps of backups and restores.
#[derive(Default)]
pub(crate) struct Backups {
    /// Held for as long as the store's archive is written to.
    writer: tokio::sync::Mutex<Option<(ArchiveUrl, Writer)>>,
    written: Mutex<Option<Written>>,
    pub(crate) jobs: Jobs,
    /// How far the store is with beginning from an archive.
    seeding: Mutex<Option<String>>,
}

/// The store's archive, while this node writes it.
struct Written {
    url: ArchiveUrl,
    /// When it last had everything, or when this node began.
    complete_at: Duration,
    archived: VersionVector,
    moments: Option<(Moment, Moment)>,
    last: Option<(BackupName, Moment)>,
    problem: Option<String>,
}

impl Backups {
    fn written(&self) -> MutexGuard<'_, Option<Written>> {
        self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn seeding(&self) -> MutexGuard<'_, Option<String>> {
        self.seeding.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    pub(crate) fn backup_status(&self) -> Option<BackupStatus> {
        let (settings, leads) = (self.backup_settings()?, self.group.leads());
        let written = self.backups.written();
        let written = written
            .as_ref()
            .filter(|written| leads && written.url == settings.to);
        let moments = written.and_then(|written| written.moments);
        Some(BackupStatus {
            settings,
            from: moments.map(|(from, _)| from),
            until: moments.map(|(_, until)| until),
            last: written.and_then(|written| Some(written.last.clone()?.0)),
            age_seconds: written.map(|written| {
                self.clock
                    .elapsed()
                    .saturating_sub(written.complete_at)
                    .as_secs_f64()
            }),
            problem: written.and_then(|written| written.problem.clone()),
        })
    }

    /// Those of the `old` entries that the log need not keep for the archive.
    pub(crate) fn without_unarchived(&self, old: &VersionVector) -> VersionVector {
        match self.own_archive() {
            Some(_) => self
                .backups
                .written()
                .as_ref()
                .map(|written| old.meet(&written.archived))
                .unwrap_or_default(),
            None => old.clone(),
        }
    }

    /// The archive that a request names, or else the store's.
    pub(crate) fn archive_url(&self, named: Option<ArchiveUrl>) -> Result<ArchiveUrl, Failure> {
        let url = named.or_else(|| Some(self.backup_settings()?.to));
        url.ok_or_else(|| {
            Failure::new(
                Reason::WrongState,
                "the store has no archive: declare spec.backup, or name one",
            )
        })
    }

    pub(crate) async fn open_archive(&self, url: &ArchiveUrl) -> Result<Archive, Failure> {
        let is_origin = self
            .config
            .restore_from
            .as_ref()
            .is_some_and(|from| from.url == *url);
        Ok(Archive::open(
            url,
            &Variables::of_process(if is_origin {
                RestoreFromSpec::VARIABLES
            } else {
                BackupSettings::VARIABLES
            }),
        )
        .await?)
    }

    fn backup_settings(&self) -> Option<BackupSettings> {
        self.group.levels().settings().backup
    }

    /// The settings, if this is the region that writes the archive.
    fn own_archive(&self) -> Option<BackupSettings> {
        self.backup_settings()
            .filter(|settings| settings.region.as_str() == self.identity.region.as_str())
    }
}
