//! A region that the log cannot bring up to date comes back by itself. Its leader takes it through these steps:
//!
//! ```text
//! stays behind ─▶ asks a member ─▶ begins anew ─▶ copies the state ─▶ catches up ─▶ returns its entries ─▶ Active
//! ```
//!
//! [`atoll_replication::recovery`] decides. [`take`] and [`give`] are the two ends of the copy.
//! [`damage`] and [`salvage`] come before and after it where a file is damaged.

pub mod damage;
pub mod give;
mod salvage;
mod take;

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{RecoveryPhase, RecoveryStatus};
use atoll_core::{Level, MemberState, RegionName, ReplicaId, VersionVector};
use atoll_replication::recovery::{Cause, Report};
use atoll_store::{Catalog, Upkeep, query};

use crate::node::LocalRegion;
use crate::state_rpc::{Peer, ReportPb, Wants};
use atoll_node_host::chores;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(250);
/// A region that gets nothing of what its peers have for so long asks them why.
const DOUBTED_EVERY: Duration = Duration::from_secs(1);

pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    let (mut doubt, mut last) = (Doubt::default(), Ok(()));
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        if !inner.group.leads() || !inner.group.is_whole() || inner.awaits_restore() {
            continue;
        }
        let done = Box::pin(inner.recover(&mut doubt)).await;
        if let Err(why) = &done
            && done != last
        {
            tracing::info!(why, "recovery is waiting");
        }
        last = done.inspect_err(|why| chores::failed(why));
    }
}

/// What this region had when it last looked, and what the peers that it hears had.
#[derive(Default)]
struct Doubt {
    at: Duration,
    mine: Arc<VersionVector>,
    theirs: VersionVector,
}

impl LocalRegion {
    pub(crate) fn recovery_status(&self, catalog: &Catalog) -> Option<RecoveryStatus> {
        let recovery =
            Some(self.published.recovery()).filter(|recovery| recovery.restoring.is_none())?;
        let (unrepaired, damage) = (self.damaged_file(), recovery.damage.as_ref());
        let phase = if unrepaired.is_some() {
            RecoveryPhase::Damaged
        } else if recovery.copying.is_some() {
            RecoveryPhase::Copying
        } else if catalog.level >= Level::THIRD && catalog.regions.is_removed(self.replica()) {
            RecoveryPhase::Removed
        } else if self.published.is_recovering() {
            RecoveryPhase::Returning
        } else {
            (recovery.replica_id().is_some() || damage.is_some()).then_some(RecoveryPhase::Done)?
        };
        Some(RecoveryStatus {
            phase,
            source: recovery.head.as_ref().map(|head| head.source.clone()),
            bytes: recovery.bytes,
            keys: recovery.keys,
            returned: recovery.returned,
            conflicts: recovery.conflicts,
            damaged: unrepaired.or_else(|| damage.map(|damage| damage.file.clone())),
            missing: damage.and_then(|damage| damage.missing),
        })
    }

    async fn recover(&self, doubt: &mut Doubt) -> Result<(), String> {
        if let Some((region, theirs)) = self.other_stores.to_join() {
            self.join_other_store(region, theirs).await?;
        }
        if self.has_doubts(doubt) {
            self.begin_anew_if_told().await?;
        }
        if self.published.incarnation().is_copying {
            return self.copy_state().await;
        }
        while self.published.recovery().is_under_way()
            && let Some(retired) = self.may_return()
        {
            let goes_on = self
                .step(Upkeep::Return {
                    now: self.trusted_time(),
                    retired,
                })
                .await?;
            let recovery = self.published.recovery();
            if !recovery.is_under_way() {
                tracing::info!(
                    returned = recovery.returned,
                    conflicts = recovery.conflicts,
                    "this region has resubmitted its unreplicated log entries"
                );
            }
            if !goes_on {
                break;
            }
        }
        Ok(())
    }

    fn has_doubts(&self, doubt: &mut Doubt) -> bool {
        let (at, mine) = (self.clock.elapsed(), self.published.vector());
        if at < doubt.at + DOUBTED_EVERY {
            return false;
        }
        let is_stuck = doubt.theirs.iter().any(|(origin, seq)| {
            seq > mine.get(origin) && mine.get(origin) == doubt.mine.get(origin)
        });
        let mut theirs = VersionVector::new();
        for peer in self.peers.heard_lately(at) {
            theirs.merge(&self.peers.durable(peer).unwrap_or_default());
        }
        *doubt = Doubt { at, mine, theirs };
        let (me, members) = (self.replica(), &self.published.catalog().regions);
        match members.state(me) {
            None => false,
            Some(MemberState::Retired) => members.is_removed(me),
            Some(_) => is_stuck || self.rolled_back().is_some(),
        }
    }

    async fn begin_anew_if_told(&self) -> Result<(), String> {
        let former = self.published.incarnation();
        for region in self.regions_to_doubt_with() {
            let Some(report) = self.report_of(region.clone()).await else {
                continue;
            };
            // Only now: entries may have come, and left the peer's log, while it was asked.
            self.group.current().await.map_err(|e| e.to_string())?;
            let applied = query::applied(&*self.engine).map_err(|e| e.to_string())?;
            let is_joining = self.published.catalog().regions.state(former.replica)
                == Some(MemberState::Joining);
            let cause = report.cause(
                &applied.vector,
                &applied.stable,
                self.rolled_back().is_some(),
            );
            let replica = match cause {
                None => continue,
                Some(Cause::BehindTheLog) if former.is_copying => continue,
                Some(Cause::BehindTheLog) if is_joining && applied.arrival == 1 => former.replica,
                Some(_) => ReplicaId(rand::random::<u64>().max(1)),
            };
            self.check_nodes_know(Level::THIRD)?;
            tracing::warn!(cause = cause.map(tracing::field::debug), told_by = %region, "this region is joining by copying another region's state");
            let now = self.trusted_time();
            return self
                .step(Upkeep::Anew {
                    now,
                    former: former.replica,
                    replica,
                    shared: None,
                })
                .await
                .map(drop);
        }
        Ok(())
    }

    /// This side has gone on as a store of its own, so what is stable here has to return, too.
    async fn join_other_store(
        &self,
        region: RegionName,
        theirs: VersionVector,
    ) -> Result<(), String> {
        let former = self.replica();
        // Once this region has begun anew, its new replica id is not removed there.
        if !self
            .report_of(region.clone())
            .await
            .is_some_and(|report| report.is_removed)
        {
            return Ok(());
        }
        tracing::warn!(%region, "this region is rejoining the regions that it had removed, by copying their state");
        let anew = Upkeep::Anew {
            now: self.trusted_time(),
            former,
            replica: ReplicaId(rand::random::<u64>().max(1)),
            shared: Some(theirs),
        };
        self.step(anew).await.map(drop)
    }

    async fn report_of(&self, region: RegionName) -> Option<Report> {
        let ReportPb {
            is_removed,
            applied,
            gone,
        } = Peer::new(self, region)
            .ask(self, Wants::Report(()))
            .await
            .ok()?;
        Some(Report {
            is_removed,
            applied: applied.try_into().ok()?,
            gone: gone.try_into().ok()?,
        })
    }

    /// How many members are retired, if this region has all of theirs, and would be admitted.
    fn may_return(&self) -> Option<u64> {
        let retired = self.standing(|standing| {
            standing
                .has_all_of_the_retired()
                .then(|| standing.members.retired())
        })?;
        (self.next_state() == Some(MemberState::Active)).then_some(retired)
    }

    /// Those that are heard, and then all others if those may not do. A region that has written on an old copy has no link. One
    /// that joins may hear only regions that join too, and wait for it. The peers of its file count: a copy may be older than they are.
    fn regions_to_doubt_with(&self) -> Vec<RegionName> {
        let (mut regions, catalog) = (self.heard_regions(), self.published.catalog());
        let is_rolled_back = self.rolled_back().is_some();
        let joins = catalog.regions.state(self.replica()) == Some(MemberState::Joining);
        if is_rolled_back || (joins && !regions.is_empty()) {
            let members = catalog
                .regions
                .present()
                .map(|member| member.region.clone());
            for region in members.chain(self.configured_peers()) {
                let may_ask = is_rolled_back || !self.board.is_paused(&region);
                if may_ask && region != self.identity.region && !regions.contains(&region) {
                    regions.push(region);
                }
            }
        }
        regions
    }

    fn heard_regions(&self) -> Vec<RegionName> {
        let heard = self.peers.heard_lately(self.clock.elapsed());
        let knowledge = self.peers.knowledge();
        heard
            .into_iter()
            .filter_map(|peer| knowledge.region(peer).cloned())
            .collect()
    }

    pub(crate) fn check_nodes_know(&self, level: Level) -> Result<(), String> {
        self.group.follower_below(level).map_or(Ok(()), |node| {
            Err(format!(
                "the version on {node} does not support feature level {level}; upgrade that node"
            ))
        })
    }

    /// Commits a step, unless the disk is full. Answers whether the same again would do more.
    pub(crate) async fn step(&self, upkeep: Upkeep) -> Result<bool, String> {
        if let Some(full) = self.full_disk() {
            return Err(full);
        }
        self.propose_upkeep(upkeep).await.map_err(|e| e.to_string())
    }
}
