//! What the archive's writer does every hour: it looks for missing objects, prunes, and once a week reads everything.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use atoll_api::http::Reason;
use atoll_api::manifest::{ArchiveUrl, BackupSettings};
use atoll_archive::{Archive, ArchiveError};

use super::Backups;

pub(super) async fn tend(inner: &Arc<Backups>, settings: &BackupSettings) {
    let mut held = inner.writer.lock().await;
    // A verification would miss what is pruned meanwhile.
    let is_verifying = inner.is_verifying.load(Ordering::Relaxed);
    let Some(writer) = held.as_mut().filter(|_| !is_verifying) else {
        return;
    };
    let (url, now) = (&settings.to, inner.archive_time());
    let mut tended = writer.audit(now).await;
    if tended.is_ok() && inner.is_clock_confirmed() {
        tended = writer.prune(settings.keep, now).await;
    }
    let unpruned = tended.err().map(|error| {
        tracing::warn!(%error, "old backups were not removed");
        format!("old backups were not removed: {error}")
    });
    inner.with_written(url, |written| written.unpruned = unpruned);
    if writer.is_verification_due(now) {
        inner.is_verifying.store(true, Ordering::Relaxed);
        let verifying = verify(Arc::clone(inner), url.clone(), writer.archive.clone());
        inner.host.tasks.spawn_until_stopped(verifying);
    }
}

async fn verify(inner: Arc<Backups>, url: ArchiveUrl, archive: Archive) {
    let verified = archive.verify_slowly().await;
    inner.note_verified(&url, &verified).await;
    inner.is_verifying.store(false, Ordering::Relaxed);
}

impl Backups {
    /// Where the store's archive is damaged, its writer adds a whole copy, so that later moments are sound.
    pub(super) async fn note_verified(&self, url: &ArchiveUrl, outcome: &Result<(), ArchiveError>) {
        let mut held = self.writer.lock().await;
        let Some(writer) = held.as_mut().filter(|own| own.archive.url() == url) else {
            return;
        };
        match outcome {
            Ok(()) => {}
            Err(error) if error.reason() == Reason::BackupUnusable => {
                writer.renew();
                let what = format!("a verification found {error}");
                writer.note_damage(self.archive_time(), &what);
            }
            Err(_) => return,
        }
        writer.note_verified(self.archive_time());
    }

    /// By another region, where there is one.
    fn is_clock_confirmed(&self) -> bool {
        let is_alone = self.raft.catalog().regions.present().count() == 1;
        self.time.clock_off_by().is_none()
            && self.host.clock.estimate().is_confirmed
            && (is_alone || !self.peers.witnesses_ms(self.host.clock.now()).is_empty())
    }
}
