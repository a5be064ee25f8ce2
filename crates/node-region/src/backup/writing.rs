//! The leader of one region keeps the archive up to date. Nothing that clients do waits for it.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::Reason;
use atoll_api::manifest::{ArchiveUrl, BackupName, BackupSettings, Moment, Schedule, TimeSpan};
use atoll_archive::{
    Archive, BackedUp, ObjectTurns, Owner, Traffic, Turn, Turns, Variables, Writer, hold_briefly,
};
use atoll_core::{Level, MemberState};

use super::jobs::Failure;
use super::{Backups, tending};
use atoll_node_host::chores;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(500);
/// So often entries are archived, unless backups are made more often.
const ARCHIVED_EVERY: Duration = Duration::from_secs(60);
const TRIED_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// Also before the first time: a clock that is wrong from the start is mostly right by then.
const TENDED_EVERY: Duration = Duration::from_secs(3600);
/// A backup that may be partial waits so long for other regions.
pub(super) const HEARD_WITHIN: Duration = Duration::from_secs(5);
const AT_STOP_WITHIN: Duration = Duration::from_secs(5);
/// S3 itself allows as much.
const AHEAD_OF_BUCKET_MS_MAX: u64 = 15 * 60_000;
/// What the names of scheduled backups begin with.
const SCHEDULED: &str = "scheduled-";

/// A backup to be made.
pub(super) struct Named {
    pub(super) name: BackupName,
    pub(super) time: Moment,
    pub(super) may_be_partial: bool,
}

impl Named {
    pub(super) fn accepts(&self, made: &BackedUp) -> bool {
        self.may_be_partial || made.lacks.is_empty()
    }
}

pub(crate) async fn drive(inner: Arc<Backups>) {
    let (mut due_at, mut tended_at, mut known) = (Duration::ZERO, Duration::ZERO, None);
    let testing = inner.host.config.testing.as_ref();
    let tended_every = testing.and_then(|testing| testing.tended_every_ms);
    let tended_every = tended_every.map_or(TENDED_EVERY, Duration::from_millis);
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        let Some(settings) = inner.backup_settings().filter(|_| inner.raft.group.leads()) else {
            if known.take().is_some() {
                *inner.writer.lock().await = None;
                *inner.written() = None;
            }
            continue;
        };
        let began = inner.host.clock.elapsed();
        inner.with_written(&settings.to, |_| ());
        inner.hear_beats();
        let declared = (settings.clone(), inner.backup_policy());
        if known.replace(declared.clone()).as_ref() != Some(&declared) {
            due_at = began;
        }
        if began < due_at || inner.check_has_all().is_err() {
            continue;
        }
        let now = inner.archive_time();
        let scheduled =
            (declared.1.schedule.as_ref()).and_then(|schedule| schedule.next_after(now));
        let until_ms = scheduled.map_or(u64::MAX, |at| {
            at.as_millis().saturating_sub(now.as_millis())
        });
        due_at = began + archived_every(Some(settings.every)).min(Duration::from_millis(until_ms));
        if !Box::pin(inner.takes_turn(&settings)).await {
            continue;
        }
        if let Err(failure) = Box::pin(inner.keep_up(&settings)).await {
            chores::failed(failure.detail);
            due_at = inner.host.clock.elapsed() + TRIED_AGAIN_AFTER;
        } else if began >= tended_at + tended_every {
            tended_at = began;
            Box::pin(tending::tend(&inner, &settings)).await;
        }
    }
}

pub(super) fn archived_every(every: Option<TimeSpan>) -> Duration {
    every.map_or(ARCHIVED_EVERY, |every| {
        every.as_duration().min(ARCHIVED_EVERY)
    })
}

/// Whether a named backup is due, when the last one is of that time. One from the future was made by a wrong clock.
fn is_due(last: Moment, now: Moment, every: TimeSpan, schedule: Option<&Schedule>) -> bool {
    let has_passed = last.as_millis().abs_diff(now.as_millis()) >= every.as_millis();
    match schedule {
        Some(schedule) if last <= now => schedule.next_after(last).is_some_and(|next| next <= now),
        Some(_) | None => has_passed,
    }
}

impl Backups {
    /// Archives the last entries before the node stops, if the bucket takes them soon.
    pub async fn archive_at_stop(&self) {
        let Some(settings) = self.own_archive().filter(|_| self.raft.group.leads()) else {
            return;
        };
        let is_due = self.with_written(&settings.to, |written| {
            written.problem.is_none() && !written.archived.covers_all(&self.raft.vector())
        });
        if is_due && self.check_has_all().is_ok() {
            let archiving = Box::pin(self.archive_own(&settings.to, Arc::default(), None));
            if tokio::time::timeout(AT_STOP_WITHIN, archiving)
                .await
                .is_err()
            {
                tracing::warn!("the latest log entries were not archived before shutdown");
            }
        }
    }

    /// Archives new entries, under a name if a backup is due.
    async fn keep_up(&self, settings: &BackupSettings) -> Result<(), Failure> {
        let url = &settings.to;
        let time = self.archive_own(url, Arc::default(), None).await?.time;
        let last = self.with_written(url, |written| Some(written.last.as_ref()?.1));
        let schedule = self.backup_policy().schedule;
        if last.is_some_and(|last| !is_due(last, time, settings.every, schedule.as_ref())) {
            return Ok(());
        }
        let digits = String::from_iter(time.to_string().chars().filter(char::is_ascii_digit));
        let name = format!("{SCHEDULED}{}-{}", &digits[..8], &digits[8..14]).parse();
        let named = name.ok().map(|name| Named {
            name,
            time,
            may_be_partial: true,
        });
        self.hear_all(time, HEARD_WITHIN).await;
        self.archive_own(url, Arc::default(), named.as_ref())
            .await
            .map(drop)
    }

    /// Brings the store's archive up to date, and notes how that went.
    pub(super) async fn archive_own(
        &self,
        url: &ArchiveUrl,
        traffic: Arc<Traffic>,
        named: Option<&Named>,
    ) -> Result<BackedUp, Failure> {
        let mut held = self.writer.lock().await;
        let began = self.host.clock.elapsed();
        let attempt = async {
            let mut writer = match held
                .take()
                .filter(|held| self.goes_on_with(&held.archive, url))
            {
                Some(writer) => writer,
                None => self.resume_own(url).await?,
            };
            writer.archive.count_in(traffic);
            let made = self.archive_with(&mut writer, named).await?;
            Ok::<_, Failure>((writer, made))
        };
        let outcome = Box::pin(attempt).await;
        self.with_written(url, |written| {
            let (writer, made) = outcome.inspect_err(|failure| {
                if written.problem.replace(failure.detail.clone()).is_some() {
                    return;
                }
                if failure.reason == Reason::NoLeader {
                    tracing::warn!(archive = %url, why = failure.detail, "archiving was interrupted");
                } else {
                    tracing::error!(archive = %url, why = failure.detail, "the archive cannot be written");
                }
            })?;
            (written.complete_at, written.problem) = (began, None);
            written.progress = writer.progress();
            written.warning = writer.warning(self.archive_time());
            written.archived.clone_from(writer.archived());
            if let Some(named) = named.filter(|named| named.time == made.time && named.accepts(&made)) {
                written.last = Some((named.name.clone(), made.time));
            }
            *held = Some(writer);
            Ok(made)
        })
    }

    /// A clock that is far ahead would have the archive offer moments that are still to come.
    pub(super) async fn archive_with(
        &self,
        writer: &mut Writer,
        named: Option<&Named>,
    ) -> Result<BackedUp, Failure> {
        let round = self.round().await?;
        let is_far_behind =
            |theirs: &Moment| theirs.as_millis() + AHEAD_OF_BUCKET_MS_MAX < round.now.as_millis();
        if let Some(theirs) = writer.archive.clock().filter(is_far_behind) {
            let detail = format!(
                "this node's clock shows {}, but the bucket's clock shows {theirs}; archiving and backup removal are suspended until the clocks agree",
                round.now
            );
            return Err(Failure::new(Reason::WrongState, detail));
        }
        if let Some(Named {
            name,
            time,
            may_be_partial,
        }) = named
        {
            return Ok(writer
                .try_back_up(name, *time, &round, *may_be_partial)
                .await?);
        }
        writer.catch_up(&round).await?;
        Ok(BackedUp {
            time: round.now,
            lacks: round.lacks(round.now),
        })
    }

    /// Otherwise it is claimed again: its credentials have changed, or a key is demanded now.
    fn goes_on_with(&self, archive: &Archive, url: &ArchiveUrl) -> bool {
        archive.is_opened_with(url, &Variables::of_process(BackupSettings::VARIABLES))
            && (archive.is_encrypted() || !self.backup_policy().encrypted)
    }

    async fn resume_own(&self, url: &ArchiveUrl) -> Result<Writer, Failure> {
        let mut writer = self.resume(url).await?;
        let last = writer.last_backup().await?;
        let had_moments = self.with_written(url, |written| {
            written.last = last;
            written.progress.is_some()
        });
        if had_moments && writer.progress().is_none() {
            writer.note_damage(self.archive_time(), "the bucket had been emptied");
        }
        Ok(writer)
    }

    pub(super) async fn resume(&self, url: &ArchiveUrl) -> Result<Writer, Failure> {
        if let Some(secret) = self.backup_settings().and_then(|settings| settings.secret)
            && std::env::var(BackupSettings::SECRET_VARIABLE).ok().as_ref() != Some(&secret)
        {
            return Err(Failure::new(
                Reason::WrongState,
                format!("this node is waiting to be restarted with the Secret {secret}"),
            ));
        }
        let members = self
            .raft
            .catalog()
            .regions
            .members()
            .map(|member| member.replica)
            .collect();
        let owner = Owner {
            name: self.host.config.store.name.clone(),
            id: self.raft.identity.store,
            replica: self.raft.replica(),
            members,
            demands_encryption: self.backup_policy().encrypted,
        };
        let variables = Variables::of_process(BackupSettings::VARIABLES);
        let archive = Archive::claim(url, &variables, &owner).await?;
        for name in variables.unused() {
            tracing::warn!(name, "this archive variable has no effect");
        }
        // Resuming loads the last segment.
        let turn = self.raft.reading_turn(0).await;
        let resuming = Box::pin(Writer::resume(
            archive,
            Arc::clone(&self.raft.engine),
            self.raft.identity.region.clone(),
        ));
        let mut writer: Writer = hold_briefly(turn, resuming).await?;
        writer.turns = Some(self.turns());
        writer.archive.take_turns(self.object_turns());
        Ok(writer)
    }

    pub(super) fn object_turns(&self) -> ObjectTurns {
        let raft = Arc::clone(&self.raft);
        Arc::new(move || {
            let raft = Arc::clone(&raft);
            Box::pin(async move { Turn(Box::new(raft.group.loading_turn().await)) })
        })
    }

    fn turns(&self) -> Turns {
        let raft = Arc::clone(&self.raft);
        Box::new(move |archived: atoll_core::VersionVector| {
            let raft = Arc::clone(&raft);
            futures_util::FutureExt::boxed(async move {
                // The writer reports an unreadable log.
                let from: u64 = raft.log.start_for(&archived).unwrap_or(u64::MAX);
                let turn = raft.reading_turn(from).await;
                Turn(Box::new(turn))
            })
        })
    }

    pub(super) fn check_has_all(&self) -> Result<(), Failure> {
        let catalog = self.raft.catalog();
        let is_member = matches!(
            catalog.regions.state(self.raft.replica()),
            Some(MemberState::Active | MemberState::Draining)
        );
        if catalog.level < Level::STATE_TRANSFER
            || self.raft.published.retained().backfill.is_some()
        {
            return Err(Failure::new(
                Reason::WrongState,
                "archiving requires feature level 3 and a completed upgrade; see `atoll status`",
            ));
        }
        if !is_member
            || !self.raft.group.is_whole()
            || self.raft.published.is_recovering()
            || self.rollback.rolled_back().is_some()
        {
            return Err(Failure::new(
                Reason::WrongState,
                "this region's data is incomplete; try again when the region has recovered",
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use atoll_archive::Hearing;

    use super::*;
    use crate::fixture::{Fixture, ME};

    #[tokio::test]
    async fn archiving_loads_entries_in_its_turn() {
        let eu = Fixture::small().await;
        let backups = Backups::new(
            &eu.host,
            &eu.raft,
            &eu.peers,
            &eu.members,
            &eu.rollback,
            &eu.time,
        );
        let directory = std::env::temp_dir().join(format!("atoll-{}", rand::random::<u64>()));
        std::fs::create_dir(&directory).unwrap();
        let url: ArchiveUrl = format!("file://{}", directory.display()).parse().unwrap();
        let resuming = Box::pin(backups.resume(&url));
        let mut writer: Writer = eu.expect_reading_turn(resuming).await.unwrap();
        let round = Hearing::default().round(backups.archive_time(), ME, &eu.raft.catalog());
        // The first round copies the state, and later ones read the log.
        Box::pin(writer.catch_up(&round)).await.unwrap();
        let appending = Box::pin(writer.catch_up(&round));
        eu.expect_reading_turn(appending).await.unwrap();
        std::fs::remove_dir_all(directory).unwrap();
    }
}
