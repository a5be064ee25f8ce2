//! A new store's first region takes its state from an archive, through its Raft log. The other regions join it.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::Status;
use atoll_api::manifest::RestoreFromSpec;
use atoll_archive::{Traffic, Wanted};
use atoll_core::Level;
use atoll_store::Upkeep;
use atoll_store::restore::{Finish, Step};

use crate::node::Inner;

const TRIED_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// An attempt that fails late has read much.
const PAUSE_MAX: Duration = Duration::from_secs(600);

impl Inner {
    /// Whether the region is told to begin with an archive, and has not begun yet.
    pub(crate) fn awaits_restore(&self) -> bool {
        self.config.restore_from.is_some()
            && self.published.vector().get(self.replica()) == 0
            && (!self.config.join || self.published.recovery().restoring.is_some())
    }

    /// Whether its links rest: what it has is not the store's yet.
    pub(crate) fn is_restoring(&self) -> bool {
        self.awaits_restore() || self.published.recovery().restoring.is_some()
    }

    pub(crate) fn restoring_status(&self) -> Option<String> {
        let from = self
            .config
            .restore_from
            .as_ref()
            .filter(|_| self.awaits_restore())?;
        Some(
            self.backups
                .seeding()
                .clone()
                .unwrap_or_else(|| format!("waiting for a leader to read {}", from.url)),
        )
    }

    /// Tries until the region has begun; `false` when this node no longer leads.
    pub(crate) async fn seed(&self) -> bool {
        while let Some(from) = self
            .config
            .restore_from
            .as_ref()
            .filter(|_| self.awaits_restore())
        {
            if !self.group.leads() {
                *self.backups.seeding() = None;
                return false;
            }
            let began = self.clock.elapsed();
            if let Err(why) = self.seed_from(from).await {
                tracing::error!(archive = %from.url, why, "the store was not restored; it is tried again");
                *self.backups.seeding() = Some(format!("{}: {why}", Status::NOT_RESTORED));
                tokio::time::sleep(
                    (4 * self.clock.elapsed().saturating_sub(began))
                        .clamp(TRIED_AGAIN_AFTER, PAUSE_MAX),
                )
                .await;
            }
        }
        true
    }

    async fn seed_from(&self, from: &RestoreFromSpec) -> Result<(), String> {
        let mut archive = self
            .open_archive(&from.url)
            .await
            .map_err(|failure| failure.detail)?;
        if archive.is_of(self.identity.store) {
            return Err(format!(
                "{} is of a store with this one's id, whose sessions and nodes would pass for its own: give the new store another name or storeId",
                from.url
            ));
        }
        let (traffic, attempt) = (Arc::<Traffic>::default(), rand::random());
        archive.count_in(Arc::clone(&traffic));
        let mut replay = archive
            .replay(&Wanted::of(from.at, from.backup.clone()))
            .await
            .map_err(|e| e.to_string())?;
        let lacks = replay.lacks().join(", ");
        if !lacks.is_empty() {
            if from.at.is_some() && from.partial != Some(true) {
                return Err(format!(
                    "that moment may lack writes of {lacks}: take one that `atoll backup list` shows as complete, or set restoreFrom.partial"
                ));
            }
            tracing::warn!(
                regions = lacks,
                "the moment may lack writes of these regions"
            );
        }
        self.check_nodes_know(Level::SEVENTH)?;
        let mut next = Some(Step::Begin(()));
        while let Some(step) = next {
            if !self.step(Upkeep::Restore { attempt, step }).await? {
                return Err(
                    "an entry lacks one that it depends on, or another leader has begun anew"
                        .into(),
                );
            }
            let (objects, bytes) = traffic.totals();
            *self.backups.seeding() = Some(format!(
                "reading {}: {objects} objects, {bytes} bytes",
                from.url
            ));
            next = replay.next().await.map_err(|e| e.to_string())?;
        }
        let step = Step::Finish(Finish {
            now: self.clock.timestamp().0,
            collections: replay.collections(),
        });
        self.step(Upkeep::Restore { attempt, step }).await?;
        tracing::info!(archive = %from.url, "the store has begun with an archive");
        Ok(())
    }
}
