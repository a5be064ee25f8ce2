//! Backups and verifications that somebody asks for.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{BackupRequest, Job, JobOptions, Reason};
use atoll_api::manifest::ArchiveUrl;
use atoll_archive::{BackedUp, Traffic};

use super::jobs::{Failure, Kind};
use super::writer_state::WriterState;
use super::writing::{HEARD_WITHIN, Named};
use crate::node::LocalRegion;

/// A store that has just begun needs a moment.
const BEGUN_WITHIN: Duration = Duration::from_secs(5);
/// For a backup that must not be partial.
const ALL_HEARD_WITHIN: Duration = Duration::from_secs(20);

/// Makes a named backup: in the store's archive, or in another one.
pub fn create(
    inner: &Arc<LocalRegion>,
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
                WriterState::of(inner, &settings).advice(&settings, &inner.identity.region);
            return Err(Failure::new(Reason::WrongState, detail));
        }
        let (inner, traffic) = (Arc::clone(inner), Arc::clone(&job.traffic));
        Ok(async move { inner.back_up(&url, request, may_be_partial, traffic).await })
    })
}

/// Reads every object.
pub fn verify(inner: &Arc<LocalRegion>, request: BackupRequest) -> Result<Job, Failure> {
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

impl LocalRegion {
    async fn back_up(
        &self,
        url: &ArchiveUrl,
        BackupRequest { name, since, .. }: BackupRequest,
        may_be_partial: bool,
        traffic: Arc<Traffic>,
    ) -> Result<String, Failure> {
        let deadline = self.clock.elapsed() + BEGUN_WITHIN;
        while self.check_has_all().is_err() && self.clock.elapsed() < deadline {
            tokio::time::sleep(BEGUN_WITHIN / 10).await;
        }
        self.check_has_all()?;
        let (began, patience) = match may_be_partial {
            true => (self.archive_time(), HEARD_WITHIN),
            false => (self.archive_time(), ALL_HEARD_WITHIN),
        };
        let unheard = self.hear_all(began, patience).await;
        if !may_be_partial && !unheard.is_empty() {
            let detail = format!(
                "no backup was made: the latest writes from {} have not reached region {}. Try again when those regions \
                 are reachable, or accept an incomplete backup with `atoll backup create --partial`",
                unheard.join(", "),
                self.identity.region
            );
            return Err(Failure::new(Reason::WrongState, detail));
        }
        let named = Named { name, time: began };
        let made = if self.backup_settings().is_some_and(|own| own.to == *url) {
            self.archive_own(url, traffic, Some(&named)).await?
        } else {
            let mut writer = self.resume(url).await?;
            writer.archive.count_in(traffic);
            self.archive_with(&mut writer, Some(&named)).await?
        };
        let BackedUp { time, lacks } = made;
        if since.is_some_and(|since| time < since.min(began)) {
            let name = named.name;
            let detail =
                format!("{url} already has a backup {name}, as of {time}; choose another name");
            return Err(Failure::new(Reason::InvalidValue, detail));
        }
        Ok(match lacks.join(", ") {
            regions if regions.is_empty() => format!("{url} contains the store as of {time}"),
            regions => format!(
                "partial: {url} contains the store as of {time}, but may be missing writes from {regions}"
            ),
        })
    }
}
