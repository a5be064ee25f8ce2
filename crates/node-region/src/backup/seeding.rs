//! A region without data takes its state from an archive, through its Raft log. The other regions join it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use atoll_api::http::{MemberState, Status};
use atoll_api::manifest::{ArchiveRestore, ArchiveUrl, BackupSettings, Moment, RestoreFromSpec};
use atoll_api::node_config::{NodeConfig, OwnArchive};
use atoll_archive::{Archive, ArchiveError, Replay, Traffic, Variables, Wanted};
use atoll_core::Level;
use atoll_store::Upkeep;
use atoll_store::restore::{Finish, Step};

use super::beginning::{self, Beginning, Found, Obstacle, Others, SETTLES_WITHIN};
use super::{Backups, turn};
use crate::raft_node::looked_at;
use crate::remote::{ANSWER_WITHIN, ask_any};

const PAUSE_MIN: Duration = Duration::from_millis(250);
const TRIED_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// An attempt that fails late has read much.
const PAUSE_MAX: Duration = Duration::from_secs(600);

impl Backups {
    pub(crate) fn restoring_status(&self) -> Option<String> {
        let how_far = || self.seeding().clone();
        (self.raft.awaits_restore())
            .then(|| how_far().unwrap_or_else(|| "waiting for a leader to read the archive".into()))
    }

    /// Tries until the region has the state that it begins with. Answers whether it joins; `None` when this node no longer leads.
    pub(crate) async fn begin(&self) -> Option<bool> {
        let (mut since, mut last) = (self.host.clock.elapsed(), None::<Obstacle>);
        while self.raft.awaits_restore() {
            if !self.raft.group.leads() {
                *self.seeding() = None;
                return None;
            }
            let began = self.host.clock.elapsed();
            let obstacle = match Box::pin(self.try_to_begin()).await {
                Ok(joins) => return Some(joins),
                Err(obstacle) => obstacle,
            };
            if last.as_ref().map(|last| last.passes_within) != Some(obstacle.passes_within) {
                since = began;
            }
            let now = self.host.clock.elapsed();
            let (lasts, took) = (now.saturating_sub(since), now.saturating_sub(began));
            let told = match lasts >= obstacle.passes_within {
                true => format!("{}: {}", Status::NOT_RESTORED, obstacle.why),
                false => obstacle.why.clone(),
            };
            if self.seeding().replace(told.clone()).as_ref() != Some(&told) {
                tracing::warn!(why = told, "cannot initialize the region; retrying");
            }
            let pause = match obstacle.passes_within.is_zero() {
                true => (4 * took).clamp(TRIED_AGAIN_AFTER, PAUSE_MAX),
                false => (lasts / 10).clamp(PAUSE_MIN, TRIED_AGAIN_AFTER),
            };
            last = Some(obstacle);
            tokio::time::sleep(pause).await;
        }
        Some(self.members.joins().await)
    }

    async fn try_to_begin(&self) -> Result<bool, Obstacle> {
        let reread = self
            .host
            .surroundings
            .reread
            .as_ref()
            .and_then(|read| read());
        let config = reread.as_ref().unwrap_or(&self.host.config);
        // One that is told to join looks, too, when there is nobody to join: all regions may have lost their disks.
        let finds_store = self.raft.published.is_salvaging()
            || (config.join && self.ask_others(config).await.have_begun);
        let mut joins = config.join || finds_store;
        if let Some(own) = looked_at(config).filter(|_| !finds_store) {
            let (found, archive) = self.look_at(own).await;
            let others = match found {
                Found::Nothing => Others::default(),
                _ => self.ask_others(config).await,
            };
            match (
                beginning::decide(own, &config.region, &found, &others)?,
                archive,
            ) {
                (Beginning::Restore, Some(archive)) => {
                    return self.go_on_from(own, archive).await.map(|()| false);
                }
                (beginning, _) => joins |= beginning == Beginning::Join,
            }
        }
        let has_read_some = self.raft.published.recovery().restoring.is_some();
        joins = joins || (!has_read_some && self.members.joins().await);
        match config.restore_from.as_ref().filter(|_| !joins) {
            Some(from) => self.copy_from(from).await.map(|()| false),
            None if has_read_some => Err(Obstacle::for_good(
                "this region has partially restored an archive that is no longer its configured source; delete the region's data",
            )),
            None => Ok(joins),
        }
    }

    async fn look_at(&self, own: &OwnArchive) -> (Found, Option<Archive>) {
        if !own.any_region && own.region.as_str() != self.host.config.region {
            return (Found::NotAsked, None);
        }
        let variables = Variables::of_process(BackupSettings::VARIABLES);
        let archive = match Archive::look_for(&own.url, &variables).await {
            Ok(Some(archive)) => archive,
            Ok(None) => return (Found::Nothing, None),
            Err(error) => return (Found::Unreadable(error.to_string()), None),
        };
        let found = match archive.is_empty().await {
            _ if !archive.is_of(self.raft.identity.store) => Found::Foreign(format!(
                "{} with the id {}",
                archive.store(),
                archive.store_id()
            )),
            Ok(true) => Found::Nothing,
            Ok(false) => Found::Own,
            Err(error) => Found::Unreadable(error.to_string()),
        };
        (found, Some(archive))
    }

    async fn ask_others(&self, config: &NodeConfig) -> Others {
        let asked = config.peers.iter().map(|peer| async move {
            let dialer = self.host.dialer_to(&peer.region.parse().ok()?);
            let list = ask_any(&peer.addresses(), &dialer, ANSWER_WITHIN).await?;
            (list.store == self.raft.identity.store.to_string()).then_some(list)
        });
        let mut others = Others::default();
        for (peer, list) in config.peers.iter().zip(join_all(asked).await) {
            let mut members = list.iter().flat_map(|list| &list.members);
            others.have_begun |= members.any(|member| member.state != MemberState::Joining);
            // A node without a leader may be the one of its region that has lost its disk.
            if list.is_none_or(|list| list.leaderless_seconds.is_some()) {
                others.silent.push(peer.region.clone());
            }
        }
        others
    }

    /// Restores all of the store's own archive, unless a former store still writes there.
    async fn go_on_from(&self, own: &OwnArchive, mut archive: Archive) -> Result<(), Obstacle> {
        let patience = turn::patience(own.every);
        let is_written = || Obstacle {
            why: format!(
                "{} will be restored once nothing has been written there for {} s. If the former store is still running, shut it down, or change backup.to",
                own.url,
                patience.as_secs()
            ),
            passes_within: patience + SETTLES_WITHIN,
        };
        if archive.unwritten_for(self.raft.replica()).await? < patience {
            return Err(is_written());
        }
        let traffic = Arc::<Traffic>::default();
        archive.count_in(Arc::clone(&traffic));
        let mut replay = archive.replay(&Wanted::All).await?;
        let attempt = self
            .take_in(&own.url.to_string(), &mut replay, &traffic)
            .await?;
        if replay.is_outdated().await? {
            return Err(is_written());
        }
        let until = replay.point_in_time();
        self.finish(attempt, &own.url, replay).await?;
        tracing::warn!(archive = %own.url, %until, "store restored from its archive; later writes may be missing");
        Ok(())
    }

    async fn copy_from(&self, from: &RestoreFromSpec) -> Result<(), Obstacle> {
        let variables = Variables::of_process(RestoreFromSpec::VARIABLES);
        let mut archive = Archive::open(&from.url, &variables).await?;
        if archive.is_of(self.raft.identity.store) {
            return Err(Obstacle::for_good(format!(
                "{} belongs to a store with the same id, whose session tokens and nodes would be mistaken for this store's; give the new store another name or storeId",
                from.url
            )));
        }
        let traffic = Arc::<Traffic>::default();
        archive.count_in(Arc::clone(&traffic));
        let wanted = Wanted::of(from.at, from.backup.clone());
        let mut replay = archive.replay(&wanted).await?;
        let lacks = replay.lacks().join(", ");
        if !lacks.is_empty() {
            if from.at.is_some() && from.partial != Some(true) {
                return Err(Obstacle::for_good(format!(
                    "the requested point in time may be missing writes from {lacks}; choose a time that `atoll backup list` shows as complete, or set restoreFrom.partial"
                )));
            }
            tracing::warn!(
                regions = lacks,
                "the restored point in time may be missing writes from these regions"
            );
        }
        let attempt = self
            .take_in(&from.to_string(), &mut replay, &traffic)
            .await?;
        self.finish(attempt, &from.url, replay).await?;
        tracing::info!(archive = %from.url, "store initialized from an archive");
        Ok(())
    }

    /// Commits all steps of a new attempt, and answers with its number. A bucket that fails is waited for, and nothing is read twice.
    async fn take_in(
        &self,
        what: &str,
        replay: &mut Replay,
        traffic: &Traffic,
    ) -> Result<u64, Obstacle> {
        (self.raft.check_nodes_know(Level::RESTORING)).map_err(Obstacle::for_good)?;
        let (attempt, mut next) = (rand::random(), Ok(Some(Step::Begin(()))));
        loop {
            match next {
                Ok(Some(step)) => {
                    let goes_on = self.raft.step(Upkeep::Restore { attempt, step }).await;
                    if !goes_on.map_err(Obstacle::for_good)? {
                        return Err(Obstacle::for_good(
                            "a log entry depends on a missing entry, or another leader has restarted the restore",
                        ));
                    }
                    let (objects, bytes) = traffic.totals();
                    let told = format!("reading {what}: {objects} objects, {bytes} bytes");
                    *self.seeding() = Some(told);
                }
                Ok(None) => return Ok(attempt),
                Err(ArchiveError::Unreachable(why)) if self.raft.group.leads() => {
                    tracing::warn!(why, "restore is waiting for the bucket");
                    *self.seeding() = Some(format!("{}: {why}", Status::NOT_RESTORED));
                    tokio::time::sleep(TRIED_AGAIN_AFTER).await;
                }
                Err(error) => return Err(error.into()),
            }
            next = replay.next().await;
        }
    }

    async fn finish(
        &self,
        attempt: u64,
        archive: &ArchiveUrl,
        replay: Replay,
    ) -> Result<(), Obstacle> {
        let now = Moment::from_millis(self.host.clock.wall_ms());
        let mut restore = ArchiveRestore::new(archive.to_string(), replay.point_in_time(), now);
        restore.incomplete_regions = replay.lacks().to_vec();
        let recorded = self.raft.group.levels().record_restore(&restore);
        recorded.map_err(Obstacle::for_good)?;
        let step = Step::Finish(Finish {
            now: self.host.clock.timestamp().0,
            collections: replay.collections(),
        });
        let finished = self.raft.step(Upkeep::Restore { attempt, step }).await;
        finished.map(drop).map_err(Obstacle::for_good)
    }
}

impl From<ArchiveError> for Obstacle {
    fn from(error: ArchiveError) -> Obstacle {
        Obstacle::for_good(error.to_string())
    }
}
