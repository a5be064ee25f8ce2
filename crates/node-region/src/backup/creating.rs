//! Backups and verifications that somebody asks for.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{BackupRequest, Job, JobOptions, Reason};
use atoll_api::manifest::ArchiveUrl;
use atoll_archive::{BackedUp, Traffic};

use super::Backups;
use super::jobs::{Failure, Kind};
use super::writer_state::WriterState;
use super::writing::{HEARD_WITHIN, Named};

/// A store that has just begun needs a moment.
const BEGUN_WITHIN: Duration = Duration::from_secs(5);
/// For a backup that must not be partial.
const ALL_HEARD_WITHIN: Duration = Duration::from_secs(20);
/// The gap that a region's removal leaves in the archive lasts until the writer notices the removal, which may be
/// during the backup. A backup that must be complete is then repeated with a later time.
const ATTEMPTS_MAX: usize = 20;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// Makes a named backup: in the store's archive, or in another one.
pub fn create(
    inner: &Arc<Backups>,
    request: BackupRequest,
    options: &JobOptions,
) -> Result<Job, Failure> {
    if options.once.is_some() {
        return Err(Failure::new(
            Reason::InvalidValue,
            "the once option applies only to restores",
        ));
    }
    let url = inner.archive_url(request.archive.clone())?;
    let may_be_partial = options.partial.unwrap_or(true);
    let asked = format!("{url} {:?} {may_be_partial}", request.since);
    inner.job(Kind::Backup, request.name.clone(), asked, |job| {
        let settings = inner.backup_settings();
        if let Some(settings) = settings.filter(|s| s.to == url && inner.own_archive().is_none()) {
            let detail =
                WriterState::of(inner, &settings).advice(&settings, &inner.raft.identity.region);
            return Err(Failure::new(Reason::WrongState, detail));
        }
        let (inner, traffic) = (Arc::clone(inner), Arc::clone(&job.traffic));
        Ok(async move { inner.back_up(&url, request, may_be_partial, traffic).await })
    })
}

/// Reads every object.
pub fn verify(inner: &Arc<Backups>, request: BackupRequest) -> Result<Job, Failure> {
    let url = inner.archive_url(request.archive)?;
    inner.job(Kind::Verification, request.name, url.to_string(), |job| {
        let inner = Arc::clone(inner);
        Ok(async move {
            let mut archive = inner.open_archive(&url).await?;
            archive.count_in(Arc::clone(&job.traffic));
            let verified = archive.verify().await;
            inner.note_verified(&url, &verified).await;
            verified?;
            Ok(format!("every object in {url} is intact"))
        })
    })
}

impl Backups {
    async fn back_up(
        &self,
        url: &ArchiveUrl,
        BackupRequest { name, since, .. }: BackupRequest,
        may_be_partial: bool,
        traffic: Arc<Traffic>,
    ) -> Result<String, Failure> {
        let deadline = self.host.clock.elapsed() + BEGUN_WITHIN;
        while self.check_has_all().is_err() && self.host.clock.elapsed() < deadline {
            tokio::time::sleep(BEGUN_WITHIN / 10).await;
        }
        self.check_has_all()?;
        let mut named = Named {
            name,
            time: self.archive_time(),
            may_be_partial,
        };
        let mut made = Box::pin(attempt(self, url, &named, &traffic)).await?;
        for _ in 1..ATTEMPTS_MAX {
            // A different time is that of an existing backup with this name.
            if named.accepts(&made) || made.time != named.time {
                break;
            }
            tokio::time::sleep(ATTEMPT_PAUSE).await;
            named.time = self.archive_time();
            made = Box::pin(attempt(self, url, &named, &traffic)).await?;
        }
        let (name, time, regions) = (&named.name, made.time, made.lacks.join(", "));
        if since.is_some_and(|since| time < since.min(named.time)) {
            let detail =
                format!("{url} already has a backup {name}, as of {time}; choose another name");
            return Err(Failure::new(Reason::InvalidValue, detail));
        }
        if regions.is_empty() {
            Ok(format!("{url} contains the store as of {time}"))
        } else if may_be_partial {
            Ok(format!(
                "partial: {url} contains the store as of {time}, but may be missing writes from {regions}"
            ))
        } else if time == named.time {
            let detail = format!(
                "no backup was made: {url} may still be missing writes from {regions}. Try again later, or accept an \
                 incomplete backup with `atoll backup create --partial`"
            );
            Err(Failure::new(Reason::WrongState, detail))
        } else {
            let detail = format!(
                "{url} already has a backup {name}, which may be missing writes from {regions}; choose another name"
            );
            Err(Failure::new(Reason::InvalidValue, detail))
        }
    }
}

/// Waits for the other regions' writes up to the backup's time, and archives them.
async fn attempt(
    backups: &Backups,
    url: &ArchiveUrl,
    named: &Named,
    traffic: &Arc<Traffic>,
) -> Result<BackedUp, Failure> {
    let patience = match named.may_be_partial {
        true => HEARD_WITHIN,
        false => ALL_HEARD_WITHIN,
    };
    let unheard = backups.hear_all(named.time, patience).await;
    if !named.may_be_partial && !unheard.is_empty() {
        let detail = format!(
            "no backup was made: the latest writes from {} have not reached region {}. Try again when those regions \
             are reachable, or accept an incomplete backup with `atoll backup create --partial`",
            unheard.join(", "),
            backups.raft.identity.region
        );
        return Err(Failure::new(Reason::WrongState, detail));
    }
    if backups.backup_settings().is_some_and(|own| own.to == *url) {
        return backups
            .archive_own(url, Arc::clone(traffic), Some(named))
            .await;
    }
    let mut writer = backups.resume(url).await?;
    writer.archive.count_in(Arc::clone(traffic));
    backups.archive_with(&mut writer, Some(named)).await
}
