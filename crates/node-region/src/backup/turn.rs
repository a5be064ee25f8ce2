//! Which region writes the archive: the one that is named, or another while the archive shows that that one does not.

use std::time::Duration;

use atoll_api::manifest::{BackupSettings, TimeSpan};
use atoll_archive::Progress;

use super::Backups;
use super::jobs::Failure;
use super::writing::archived_every;

/// Beside three rounds of the writer: for an election, or a restart.
const GRACE: Duration = Duration::from_secs(10);

/// An archive that is not written for so long has lost its writer.
pub(super) fn patience(every: Option<TimeSpan>) -> Duration {
    3 * archived_every(every) + GRACE
}

impl Backups {
    /// Whether this region is to write now. Otherwise it notes how old the archive is.
    pub(super) async fn takes_turn(&self, settings: &BackupSettings) -> bool {
        if self.is_named_in(settings) {
            return true;
        }
        let progress = match self.backup_policy().any_region {
            true => self.progress_of(settings).await,
            false => Ok(None),
        };
        let progress = match progress {
            // One that stands in goes on, and so tells why the bucket fails.
            Err(_) if self.own_archive().is_some() => return true,
            progress => progress.ok().flatten(),
        };
        let (me, now_ms) = (self.raft.identity.region.as_str(), self.time.expiry_time());
        let since = |time_ms: u64| Duration::from_millis(now_ms.saturating_sub(time_ms));
        let patience = patience(Some(settings.every)) * self.place_in_line(settings);
        let stands_in = progress.as_ref().is_some_and(|progress| {
            progress.region == me || since(progress.written.as_millis()) > patience
        });
        // Where the bucket does not tell, the archive is at least as old as the last sign of its writer.
        let complete_at = match progress.and_then(|progress| progress.regions.get(me).copied()) {
            Some(until_ms) => Some(self.host.clock.elapsed().saturating_sub(since(until_ms))),
            None => self.last_heard(settings.region.as_str()),
        };
        let stood_in = self.with_written(&settings.to, |written| {
            written.complete_at = complete_at.unwrap_or(written.complete_at);
            std::mem::replace(&mut written.stands_in, stands_in)
        });
        if stood_in != stands_in {
            tracing::info!(named = %settings.region, stands_in, "another region has taken over writing the archive");
            *self.writer.lock().await = None;
        }
        stands_in
    }

    /// A region begins no archive that another one is named for.
    async fn progress_of(&self, settings: &BackupSettings) -> Result<Option<Progress>, Failure> {
        let archive = self.open_archive(&settings.to).await?;
        let progress = archive.progress().await?;
        Ok(progress.filter(|_| archive.is_of(self.raft.identity.store)))
    }

    /// From 1. Each waits longer than the one before it.
    fn place_in_line(&self, settings: &BackupSettings) -> u32 {
        let catalog = self.raft.catalog();
        let before = (catalog.regions.present())
            .take_while(|member| member.replica != self.raft.replica())
            .filter(|member| member.region.as_str() != settings.region.as_str());
        before.fold(1, |place, _| place + 1)
    }
}
