//! The store's archive, as a node writes and reads it. [`atoll_archive`] has its format.
//!
//! | file | does |
//! |---|---|
//! | [`writing`] | keeps the archive up to date, when it is this region's [`turn`]; [`tending`] checks and prunes it |
//! | [`writer_state`] | explains why the region in `backup.region` cannot write the archive |
//! | [`hearing`] | knows up to when the writes of each region have arrived |
//! | [`creating`] | makes and verifies backups |
//! | [`seeding`] | has a region without data begin with an archive, as [`beginning`] decides |
//! | [`jobs`] | remembers what was asked for, and how far it is |

mod beginning;
pub mod creating;
mod hearing;
pub mod jobs;
mod seeding;
mod tending;
mod turn;
mod writer_state;
pub(crate) mod writing;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use atoll_api::http::{BackupStatus, Reason};
use atoll_api::manifest::{
    ArchiveUrl, BackupName, BackupPolicy, BackupSettings, Moment, RestoreFromSpec,
};
use atoll_archive::{Archive, Progress, Variables, Writer};
use atoll_core::VersionVector;
use atoll_node_host::host::Host;

use self::hearing::Beats;
use self::jobs::{Failure, Jobs};
use self::writer_state::WriterState;
use crate::clock_check::ClockCheck;
use crate::member_view::MemberView;
use crate::peers::Peers;
use crate::raft_node::RaftNode;
use crate::rollback::RollbackCheck;

/// What a node keeps of backups and restores.
pub struct Backups {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    peers: Arc<Peers>,
    members: Arc<MemberView>,
    rollback: Arc<RollbackCheck>,
    time: Arc<ClockCheck>,
    /// Held for as long as the store's archive is written to.
    writer: tokio::sync::Mutex<Option<Writer>>,
    written: Mutex<Option<Written>>,
    beats: Mutex<Beats>,
    /// Whether the weekly verification runs.
    is_verifying: AtomicBool,
    pub jobs: Jobs,
    /// How far the store is with beginning from an archive.
    seeding: Mutex<Option<String>>,
}

/// The store's archive, while this node leads its region.
struct Written {
    url: ArchiveUrl,
    /// Whether this region writes it in place of the one that is named.
    stands_in: bool,
    /// When it last had all of this region, as far as is known; or when this node began.
    complete_at: Duration,
    archived: VersionVector,
    progress: Option<Progress>,
    last: Option<(BackupName, Moment)>,
    /// Why it cannot be written.
    problem: Option<String>,
    /// What is wrong although it is written.
    warning: Option<String>,
    /// Why it was not pruned.
    unpruned: Option<String>,
}

impl Backups {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        peers: &Arc<Peers>,
        members: &Arc<MemberView>,
        rollback: &Arc<RollbackCheck>,
        time: &Arc<ClockCheck>,
    ) -> Arc<Self> {
        Arc::new(Backups {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            peers: Arc::clone(peers),
            members: Arc::clone(members),
            rollback: Arc::clone(rollback),
            time: Arc::clone(time),
            writer: tokio::sync::Mutex::default(),
            written: Mutex::default(),
            beats: Mutex::default(),
            is_verifying: AtomicBool::default(),
            jobs: Jobs::default(),
            seeding: Mutex::default(),
        })
    }

    fn written(&self) -> MutexGuard<'_, Option<Written>> {
        self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn seeding(&self) -> MutexGuard<'_, Option<String>> {
        self.seeding.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn backup_status(&self) -> Option<BackupStatus> {
        let (leads, writes) = (self.raft.group.leads(), self.own_archive().is_some());
        let Some(settings) = self.backup_settings() else {
            return self.dropped_backup_status().filter(|_| leads);
        };
        let no_writer = (leads && !writes && !self.backup_policy().any_region)
            .then(|| WriterState::of(self, &settings))
            .filter(|state| *state == WriterState::Removed)
            .map(|state| state.advice(&settings, &self.raft.identity.region));
        let written = self.written();
        let written = (written.as_ref()).filter(|written| leads && written.url == settings.to);
        let own = written.filter(|_| writes);
        let progress = own.and_then(|written| written.progress.as_ref());
        let age = written.map(|written| {
            self.host
                .clock
                .elapsed()
                .saturating_sub(written.complete_at)
        });
        let problems = own.map(|own| [&own.problem, &own.warning, &own.unpruned]);
        Some(BackupStatus {
            settings,
            from: progress.map(|progress| progress.from),
            until: progress.map(|progress| progress.until),
            last: own.and_then(|written| Some(written.last.clone()?.0)),
            age_seconds: age.map(|age| age.as_secs_f64()),
            problem: problems
                .into_iter()
                .flatten()
                .find_map(Clone::clone)
                .or(no_writer),
        })
    }

    /// Those of the `old` entries that the log need not keep for the archive.
    pub(crate) fn without_unarchived(&self, old: &VersionVector) -> VersionVector {
        match self.own_archive() {
            Some(_) => self
                .written()
                .as_ref()
                .map(|written| old.meet(&written.archived))
                .unwrap_or_default(),
            None => old.clone(),
        }
    }

    /// The archive that a request names, or else the store's.
    pub fn archive_url(&self, named: Option<ArchiveUrl>) -> Result<ArchiveUrl, Failure> {
        let url = named.or_else(|| Some(self.backup_settings()?.to));
        url.ok_or_else(|| {
            Failure::new(
                Reason::WrongState,
                "the store has no archive; set spec.backup, or specify an archive",
            )
        })
    }

    pub async fn open_archive(&self, url: &ArchiveUrl) -> Result<Archive, Failure> {
        let is_origin = self
            .host
            .config
            .restore_from
            .as_ref()
            .is_some_and(|from| from.url == *url);
        let mut archive: Archive = Archive::open(
            url,
            &Variables::of_process(if is_origin {
                RestoreFromSpec::VARIABLES
            } else {
                BackupSettings::VARIABLES
            }),
        )
        .await?;
        archive.take_turns(self.object_turns());
        Ok(archive)
    }

    fn dropped_backup_status(&self) -> Option<BackupStatus> {
        let problem = "archiving has stopped, because a PUT of the region's settings omitted backup. Set backup again, or confirm the removal with `atoll settings backup=null`";
        Some(BackupStatus {
            settings: self.raft.group.levels().dropped_backup()?,
            from: None,
            until: None,
            last: None,
            age_seconds: Some(0.0),
            problem: Some(problem.into()),
        })
    }

    pub fn backup_settings(&self) -> Option<BackupSettings> {
        self.raft.group.levels().settings().backup
    }

    fn backup_policy(&self) -> BackupPolicy {
        self.raft.group.levels().settings().backup_policy
    }

    /// The settings, if this is the region that writes the archive.
    fn own_archive(&self) -> Option<BackupSettings> {
        let stands_in = (self.written().as_ref()).is_some_and(|written| written.stands_in);
        (self.backup_settings()).filter(|settings| stands_in || self.is_named_in(settings))
    }

    fn is_named_in(&self, settings: &BackupSettings) -> bool {
        settings.region.as_str() == self.raft.identity.region.as_str()
    }

    /// Looks at, or changes, what is known of an archive.
    fn with_written<T>(&self, url: &ArchiveUrl, change: impl FnOnce(&mut Written) -> T) -> T {
        let mut written = self.written();
        written.take_if(|written| written.url != *url);
        change(written.get_or_insert_with(|| Written {
            url: url.clone(),
            stands_in: false,
            complete_at: self.host.clock.elapsed(),
            archived: VersionVector::new(),
            progress: None,
            last: None,
            problem: None,
            warning: None,
            unpruned: None,
        }))
    }
}

#[cfg(test)]
mod tests {
    use atoll_node_raft::levels::Dropping;

    use super::*;
    use crate::fixture::{Fixture, ME};

    #[tokio::test]
    async fn the_archiving_region_keeps_entries_until_they_are_archived() {
        let eu = Fixture::new().await;
        let backups = Backups::new(
            &eu.host,
            &eu.raft,
            &eu.peers,
            &eu.members,
            &eu.rollback,
            &eu.time,
        );
        let entries = |count: u64| VersionVector::from_iter([(ME, count)]);
        let truncatable = || backups.without_unarchived(&entries(9)).get(ME);
        for (region, expected) in [("us", 9), ("eu", 0)] {
            let backup = serde_json::json!({ "to": "s3://backups/shop", "region": region });
            let levels = eu.raft.group.levels();
            let mut settings = levels.settings();
            settings.backup = serde_json::from_value(backup).unwrap();
            levels.set(&settings, Dropping::Meant).unwrap();
            assert_eq!(truncatable(), expected, "{region}");
        }
        let url = backups.archive_url(None).unwrap();
        backups.with_written(&url, |written| written.archived = entries(4));
        assert_eq!(truncatable(), 4);
    }
}
