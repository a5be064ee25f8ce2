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

use crate::clock_check::ClockCheck;
use crate::member_view::MemberView;
use crate::peers::Peers;
use crate::peers::board::LinkBoard;
use crate::raft_node::RaftNode;
use crate::rollback::RollbackCheck;
use crate::state_rpc::{Peer, ReportPb, Wants};
use crate::two_stores::OtherStores;
use atoll_node_host::chores;
use atoll_node_host::host::Host;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(250);
/// A region that gets nothing of what its peers have for so long asks them why.
const DOUBTED_EVERY: Duration = Duration::from_secs(1);

/// Rejoins the store by state transfer. The progress is in the Raft log, so any leader can continue.
pub(crate) struct Recovery {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    peers: Arc<Peers>,
    board: Arc<LinkBoard>,
    members: Arc<MemberView>,
    rollback: Arc<RollbackCheck>,
    time: Arc<ClockCheck>,
    other_stores: Arc<OtherStores>,
}

pub(crate) async fn drive(inner: Arc<Recovery>) {
    let (mut doubt, mut last) = (Doubt::default(), Ok(()));
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        if !inner.raft.group.leads() || !inner.raft.group.is_whole() || inner.raft.awaits_restore()
        {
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

impl Recovery {
    #[expect(clippy::too_many_arguments, reason = "one for each dependency")]
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        peers: &Arc<Peers>,
        board: &Arc<LinkBoard>,
        members: &Arc<MemberView>,
        rollback: &Arc<RollbackCheck>,
        time: &Arc<ClockCheck>,
        other_stores: &Arc<OtherStores>,
    ) -> Arc<Self> {
        Arc::new(Recovery {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            peers: Arc::clone(peers),
            board: Arc::clone(board),
            members: Arc::clone(members),
            rollback: Arc::clone(rollback),
            time: Arc::clone(time),
            other_stores: Arc::clone(other_stores),
        })
    }

    pub(crate) fn recovery_status(&self, catalog: &Catalog) -> Option<RecoveryStatus> {
        let recovery =
            Some(self.raft.published.recovery()).filter(|recovery| recovery.restoring.is_none())?;
        let (unrepaired, damage) = (self.raft.damaged_file(), recovery.damage.as_ref());
        let phase = if unrepaired.is_some() {
            RecoveryPhase::Damaged
        } else if recovery.copying.is_some() {
            RecoveryPhase::Copying
        } else if catalog.level >= Level::REJOINING
            && catalog.regions.is_removed(self.raft.replica())
        {
            RecoveryPhase::Removed
        } else if self.raft.published.is_recovering() {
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
        if self.raft.published.incarnation().is_copying {
            return self.copy_state().await;
        }
        while self.raft.published.recovery().is_under_way()
            && let Some(retired) = self.may_return()
        {
            let goes_on = self
                .raft
                .step(Upkeep::Return {
                    now: self.time.trusted_time(),
                    retired,
                })
                .await?;
            let recovery = self.raft.published.recovery();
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
        let (at, mine) = (self.host.clock.elapsed(), self.raft.vector());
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
        let (me, members) = (self.raft.replica(), &self.raft.catalog().regions);
        match members.state(me) {
            None => false,
            Some(MemberState::Retired) => members.is_removed(me),
            Some(_) => is_stuck || self.rollback.rolled_back().is_some(),
        }
    }

    async fn begin_anew_if_told(&self) -> Result<(), String> {
        let former = self.raft.published.incarnation();
        for region in self.regions_to_doubt_with() {
            let Some(report) = self.report_of(region.clone()).await else {
                continue;
            };
            // Only now: entries may have come, and left the peer's log, while it was asked.
            self.raft.group.current().await.map_err(|e| e.to_string())?;
            let applied = query::applied(&*self.raft.engine).map_err(|e| e.to_string())?;
            let is_joining =
                self.raft.catalog().regions.state(former.replica) == Some(MemberState::Joining);
            let cause = report.cause(
                &applied.vector,
                &applied.stable,
                self.rollback.rolled_back().is_some(),
            );
            let replica = match cause {
                None => continue,
                Some(Cause::BehindTheLog) if former.is_copying => continue,
                Some(Cause::BehindTheLog) if is_joining && applied.arrival == 1 => former.replica,
                Some(_) => ReplicaId(rand::random::<u64>().max(1)),
            };
            self.raft.check_nodes_know(Level::STATE_TRANSFER)?;
            tracing::warn!(cause = cause.map(tracing::field::debug), told_by = %region, "this region is joining by copying another region's state");
            let now = self.time.trusted_time();
            return self
                .raft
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
        let former = self.raft.replica();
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
            now: self.time.trusted_time(),
            former,
            replica: ReplicaId(rand::random::<u64>().max(1)),
            shared: Some(theirs),
        };
        self.raft.step(anew).await.map(drop)
    }

    async fn report_of(&self, region: RegionName) -> Option<Report> {
        let ReportPb {
            is_removed,
            applied,
            gone,
        } = Peer::new(&self.host, &self.members, region)
            .ask(&self.raft, &self.board, Wants::Report(()))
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
        let retired = self.members.standing(|standing| {
            standing
                .has_all_of_the_retired()
                .then(|| standing.members.retired())
        })?;
        (self.members.next_state() == Some(MemberState::Active)).then_some(retired)
    }

    /// Those that are heard, and then all others if those may not do. A region that has written on an old copy has no link. One
    /// that joins may hear only regions that join too, and wait for it. The peers of its file count: a copy may be older than they are.
    fn regions_to_doubt_with(&self) -> Vec<RegionName> {
        let (mut regions, catalog) = (self.heard_regions(), self.raft.catalog());
        let is_rolled_back = self.rollback.rolled_back().is_some();
        let joins = catalog.regions.state(self.raft.replica()) == Some(MemberState::Joining);
        if is_rolled_back || (joins && !regions.is_empty()) {
            let members = catalog
                .regions
                .present()
                .map(|member| member.region.clone());
            for region in members.chain(self.host.configured_peers()) {
                let may_ask = is_rolled_back || !self.board.is_paused(&region);
                if may_ask && region != self.raft.identity.region && !regions.contains(&region) {
                    regions.push(region);
                }
            }
        }
        regions
    }

    fn heard_regions(&self) -> Vec<RegionName> {
        let heard = self.peers.heard_lately(self.host.clock.elapsed());
        let knowledge = self.peers.knowledge();
        heard
            .into_iter()
            .filter_map(|peer| knowledge.region(peer).cloned())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Fixture, PEER};

    #[tokio::test(start_paused = true)]
    async fn a_region_is_stuck_only_if_reported_entries_do_not_arrive() {
        let eu = Fixture::new().await;
        let others = OtherStores::new(&eu.host, &eu.raft, &eu.board, &eu.members);
        let (host, raft) = (&eu.host, &eu.raft);
        let recovery = Recovery::new(
            host,
            raft,
            &eu.peers,
            &eu.board,
            &eu.members,
            &eu.rollback,
            &eu.time,
            &others,
        );
        let mut doubt = Doubt::default();
        for (reported, is_stuck) in [(0, false), (0, false), (5, false), (5, true)] {
            tokio::time::advance(DOUBTED_EVERY).await;
            eu.peer_reports(PEER, reported);
            assert_eq!(recovery.has_doubts(&mut doubt), is_stuck);
        }
    }
}
