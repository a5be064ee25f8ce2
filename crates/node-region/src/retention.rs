//! Has the log truncated as it ages and grows, and gives the room back to the disk.
//!
//! Every node keeps track of ages, so that a new leader goes on where the last one was.

use std::sync::Arc;
use std::time::Duration;

use atoll_core::{Level, VersionVector};
use atoll_replication::retention::Ages;
use atoll_store::engine::Family;
use atoll_store::records::applied::Applied;
use atoll_store::records::arrival;
use atoll_store::{Upkeep, query};

use crate::node::LocalRegion;
use crate::raft_node::readings;
use atoll_node_host::chores;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(500);
/// Each truncation leaves deleted ranges in the engine, so there are few: ten within `retention.changes`, or one in this time.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// Room is given back four times within `retention.changes`, and no more often than this.
const RECLAIM_PAUSE_MIN: Duration = Duration::from_secs(5);

pub(crate) async fn truncate(inner: Arc<LocalRegion>) {
    let (mut ages, mut last) = (Ages::default(), Duration::ZERO);
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        let (now, changes) = (
            inner.host.clock.elapsed(),
            inner.raft.retention().changes.as_duration(),
        );
        let is_due = now >= last + PAUSE_MAX.min(changes / 10)
            || inner.raft.published.retained().backfill.is_some();
        if !is_due || inner.catalog().level < Level::RETENTION {
            continue;
        }
        last = now;
        // A disk that cannot be read stops the node where it applies.
        if let Ok(applied) = query::applied(&*inner.raft.engine) {
            let old = inner
                .backups
                .without_unarchived(ages.note(&applied.stable, changes, now));
            let is_kept = inner.other_stores.is_the_smaller_side(&inner.catalog());
            inner
                .truncate(&if is_kept { VersionVector::new() } else { old }, &applied)
                .await;
        }
    }
}

/// Deletes take effect on the disk when they are flushed and compacted, which a quiet store would never do.
pub(crate) async fn reclaim(inner: Arc<LocalRegion>) {
    let (mut reclaimed, mut last) = (0, Duration::ZERO);
    loop {
        chores::rest(RECLAIM_PAUSE_MIN).await;
        let (now, dropped) = (
            inner.host.clock.elapsed(),
            inner.raft.published.retained().dropped,
        );
        let is_due = now >= last + inner.raft.retention().changes.as_duration() / 4
            || inner.raft.full_disk().is_some();
        if dropped == reclaimed || !is_due || inner.raft.published.is_recovering() {
            continue;
        }
        (reclaimed, last) = (dropped, now);
        let engine = Arc::clone(&inner.raft.engine);
        let work = move || {
            engine
                .flush()
                .map(|()| engine.compact(Family::Arrival, b"", &arrival::key(dropped)))
        };
        if let Ok(Err(error)) = inner.host.surroundings.work.run(work).await {
            tracing::warn!(%error, "cannot reclaim the disk space of the truncated log");
            chores::failed(error);
        }
    }
}

impl LocalRegion {
    /// `retention.maxSize`, or half of the disk.
    pub(crate) fn log_bytes_max(&self) -> u64 {
        let half = readings::disk(&self.raft).map_or(u64::MAX, |disk| disk.total_bytes / 2);
        self.host.config.log_retention.max_size.as_bytes().min(half)
    }

    /// Whether the log is too large, and begins with an entry that has to stay.
    pub(crate) fn is_log_full(&self, applied: &Applied) -> bool {
        applied.log_bytes > self.log_bytes_max()
            && self.raft.log.start_for(&applied.stable)
                == Ok(self.raft.published.retained().dropped + 1)
    }

    async fn truncate(&self, old: &VersionVector, applied: &Applied) {
        let (retained, bytes_max) = (self.raft.published.retained(), self.log_bytes_max());
        let leaving = if applied.log_bytes > bytes_max {
            &applied.stable
        } else {
            old
        };
        let mut goes_on = retained.backfill.is_some() || !retained.gone.covers_all(leaving);
        while goes_on
            && self.raft.group.leads()
            && !self.raft.published.is_recovering()
            && self.rollback.is_sure_of_its_past()
        {
            let upkeep = Upkeep::Truncate {
                now: self.time.trusted_time(),
                old: old.clone(),
                bytes_max,
            };
            goes_on = self
                .raft
                .propose_upkeep(upkeep)
                .await
                .unwrap_or_else(|error| {
                    chores::failed(error);
                    false
                });
        }
    }
}
