//! The leader of one region keeps the archive up to date. Nothing that clients do waits for it.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{BackupRequest, Job, Reason};
use atoll_api::manifest::{ArchiveUrl, BackupName, BackupSettings, Moment};
use atoll_archive::{Archive, Owner, Traffic, Variables, Writer};
use atoll_core::{Level, MemberState, VersionVector};

use super::Written;
use super::jobs::{Failure, Kind};
use crate::node::Inner;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(500);
/// So often entries are archived, unless backups are made more often.
const ARCHIVED_EVERY: Duration = Duration::from_secs(60);
const TRIED_AGAIN_AFTER: Duration = Duration::from_secs(5);
const PRUNED_EVERY: Duration = Duration::from_secs(3600);
/// What the names of scheduled backups begin with.
const SCHEDULED: &str = "scheduled-";

pub(crate) async fn drive(inner: Arc<Inner>) {
    let (mut due_at, mut pruned_at, mut known) = (Duration::ZERO, None, None);
    loop {
        tokio::time::sleep(LOOKED_AT_EVERY).await;
        let Some(settings) = inner.own_archive().filter(|_| inner.group.leads()) else {
            if known.take().is_some() {
                *inner.backups.writer.lock().await = None;
                *inner.backups.written() = None;
            }
            continue;
        };
        let began = inner.clock.elapsed();
        if (known.replace(settings.clone()).as_ref() == Some(&settings) && began < due_at)
            || inner.check_has_all().is_err()
        {
            inner.begin_written(&settings.to);
            continue;
        }
        let prunes = pruned_at.is_none_or(|at| began >= at + PRUNED_EVERY);
        due_at = match Box::pin(inner.tend(&settings, prunes)).await {
            Ok(()) => {
                pruned_at = if prunes { Some(began) } else { pruned_at };
                began + ARCHIVED_EVERY.min(settings.every.as_duration())
            }
            Err(_) => inner.clock.elapsed() + TRIED_AGAIN_AFTER,
        };
    }
}

/// Makes a named backup: in the store's archive, or in another one.
pub(crate) fn create(inner: &Arc<Inner>, request: BackupRequest) -> Result<Job, Failure> {
    let BackupRequest {
        name,
        archive,
        since,
    } = request;
    let url = inner.archive_url(archive)?;
    inner.job(
        Kind::Backup,
        name.clone(),
        format!("{url} {since:?}"),
        |job| {
            let settings = inner
                .backup_settings()
                .filter(|settings| settings.to == url);
            if let Some(settings) = settings.as_ref().filter(|_| inner.own_archive().is_none()) {
                return Err(Failure::new(
                    Reason::WrongState,
                    format!(
                        "region {} writes the archive: ask that one",
                        settings.region
                    ),
                ));
            }
            let inner = Arc::clone(inner);
            Ok(async move {
                // A store that has just begun needs a moment.
                let deadline = inner.clock.elapsed() + TRIED_AGAIN_AFTER;
                while inner.check_has_all().is_err() && inner.clock.elapsed() < deadline {
                    tokio::time::sleep(LOOKED_AT_EVERY).await;
                }
                inner.check_has_all()?;
                let (traffic, began) = (
                    Arc::clone(&job.traffic),
                    Moment::from_millis(inner.expiry_time()),
                );
                let time = match settings {
                    Some(_) => inner.archive_own(&url, traffic, Some(&name)).await?,
                    None => {
                        let mut writer = inner.resume(&url).await?;
                        writer.archive.count_in(traffic);
                        writer.back_up(&name, inner.moment().await?).await?
                    }
                };
                if since.is_some_and(|since| time < since.min(began)) {
                    return Err(Failure::new(
                        Reason::InvalidValue,
                        format!(
                            "{url} has a backup {name} already, as of {time}: choose another name"
                        ),
                    ));
                }
                Ok(format!("{url} has the store as of {time}"))
            })
        },
    )
}

/// Reads every object. Where the store's archive is damaged, its writer adds a whole copy, so that later moments are sound.
pub(crate) fn verify(inner: &Arc<Inner>, request: BackupRequest) -> Result<Job, Failure> {
    let url = inner.archive_url(request.archive)?;
    inner.job(Kind::Verification, request.name, url.to_string(), |job| {
        let inner = Arc::clone(inner);
        Ok(async move {
            let mut archive = inner.open_archive(&url).await?;
            archive.count_in(Arc::clone(&job.traffic));
            let verified = archive.verify().await;
            if verified
                .as_ref()
                .is_err_and(|error| error.reason() == Reason::BackupUnusable)
                && let Some((_, writer)) = inner
                    .backups
                    .writer
                    .lock()
                    .await
                    .as_mut()
                    .filter(|(own, _)| *own == url)
            {
                writer.renew();
            }
            verified?;
            Ok(format!("every object of {url} is as it was written"))
        })
    })
}

impl Inner {
    /// Archives new entries, under a name if a backup is due.
    async fn tend(&self, settings: &BackupSettings, prunes: bool) -> Result<(), Failure> {
        let now = self.archive_own(&settings.to, Arc::default(), None).await?;
        let last = self
            .backups
            .written()
            .as_ref()
            .and_then(|written| Some(written.last.as_ref()?.1));
        if last.is_none_or(|last| now.as_millis() >= last.as_millis() + settings.every.as_millis())
        {
            let digits: String = now
                .to_string()
                .chars()
                .filter(char::is_ascii_digit)
                .collect();
            let name = format!("{SCHEDULED}{}-{}", &digits[..8], &digits[8..14])
                .parse()
                .ok();
            self.archive_own(&settings.to, Arc::default(), name.as_ref())
                .await?;
        }
        if prunes
            && let Some((_, writer)) = self.backups.writer.lock().await.as_mut()
            && let Err(error) = writer.prune(settings.keep, now).await
        {
            tracing::warn!(%error, "old backups were not removed");
        }
        Ok(())
    }

    /// Brings the store's archive up to date, and notes how that went. Answers with the moment that it has then.
    async fn archive_own(
        &self,
        url: &ArchiveUrl,
        traffic: Arc<Traffic>,
        name: Option<&BackupName>,
    ) -> Result<Moment, Failure> {
        let mut held = self.backups.writer.lock().await;
        self.begin_written(url);
        let began = self.clock.elapsed();
        let attempt = async {
            let (mut writer, mut last) = match held.take().filter(|(known, _)| known == url) {
                Some((_, writer)) => (writer, None),
                None => {
                    let writer = self.resume(url).await?;
                    let last = writer.last_backup().await?;
                    (writer, last)
                }
            };
            writer.archive.count_in(traffic);
            let mut time = self.moment().await?;
            match name {
                Some(name) => {
                    time = writer.back_up(name, time).await?;
                    last = Some((name.clone(), time));
                }
                None => writer.catch_up(time).await?,
            }
            Ok::<_, Failure>((writer, last, time))
        };
        let outcome = Box::pin(attempt).await;
        let mut written = self.backups.written();
        let written = written.get_or_insert_with(|| Written::new(url, began));
        let (writer, last, time) = outcome.inspect_err(|failure| {
            if written.problem.replace(failure.detail.clone()).is_none() {
                tracing::error!(archive = %url, why = failure.detail, "the archive cannot be written");
            }
        })?;
        (written.complete_at, written.problem, written.moments) = (began, None, writer.moments());
        written.archived.clone_from(writer.archived());
        written.last = written
            .last
            .take()
            .into_iter()
            .chain(last)
            .max_by_key(|(_, time)| *time);
        *held = Some((url.clone(), writer));
        Ok(time)
    }

    fn begin_written(&self, url: &ArchiveUrl) {
        let mut written = self.backups.written();
        if written.as_ref().is_none_or(|written| written.url != *url) {
            *written = Some(Written::new(url, self.clock.elapsed()));
        }
    }

    async fn resume(&self, url: &ArchiveUrl) -> Result<Writer, Failure> {
        if let Some(secret) = self.backup_settings().and_then(|settings| settings.secret)
            && std::env::var(BackupSettings::SECRET_VARIABLE).ok().as_ref() != Some(&secret)
        {
            return Err(Failure::new(
                Reason::WrongState,
                format!("this node waits for its restart with the Secret {secret}"),
            ));
        }
        let members = self
            .published
            .catalog()
            .regions
            .members()
            .map(|member| member.replica)
            .collect();
        let owner = Owner {
            name: self.config.store.name.clone(),
            id: self.identity.store,
            replica: self.replica(),
            members,
        };
        let archive = Archive::claim(
            url,
            &Variables::of_process(BackupSettings::VARIABLES),
            &owner,
        )
        .await?;
        Ok(Writer::resume(
            archive,
            Arc::clone(&self.engine),
            self.identity.region.clone(),
        )
        .await?)
    }

    /// A time up to which this node has all that its region has acknowledged.
    async fn moment(&self) -> Result<Moment, Failure> {
        let now = Moment::from_millis(self.expiry_time());
        self.group
            .current()
            .await
            .map_err(|_| Failure::new(Reason::NoLeader, "this node no longer leads its region"))?;
        self.check_has_all().map(|()| now)
    }

    fn check_has_all(&self) -> Result<(), Failure> {
        let catalog = self.published.catalog();
        let is_member = matches!(
            catalog.regions.state(self.replica()),
            Some(MemberState::Active | MemberState::Draining)
        );
        if catalog.level < Level::THIRD || self.published.retained().backfill.is_some() {
            return Err(Failure::new(
                Reason::WrongState,
                "archives are written once the store has level 3, and its upgrade has ended; see `atoll status`",
            ));
        }
        if !is_member
            || !self.group.is_whole()
            || self.published.is_recovering()
            || self.rolled_back().is_some()
        {
            return Err(Failure::new(
                Reason::WrongState,
                "this region lacks data itself; try again when it has recovered",
            ));
        }
        Ok(())
    }
}

impl Written {
    fn new(url: &ArchiveUrl, now: Duration) -> Written {
        Written {
            url: url.clone(),
            complete_at: now,
            archived: VersionVector::new(),
            moments: None,
            last: None,
            problem: None,
        }
    }
}
