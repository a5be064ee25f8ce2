//! Removes members without a person, from level 3 on: those that are silent or take nothing for too long, and incarnations that another has
//! replaced. What only they have returns if their disk does ([`crate::recovery`]).

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{Fuse, FusedFuture};

use atoll_api::http::{LinkStatus, fault};
use atoll_core::member::{Member, Regions};
use atoll_core::{Level, MemberState, ReplicaId};
use atoll_replication::retention::Silence;
use atoll_store::{Catalog, Upkeep, query};

use crate::node::LocalRegion;
use crate::peers::declared::Declared;
use crate::two_stores::Ending;
use atoll_node_host::chores;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(500);
/// Each attempt asks all members.
const TRIED_AGAIN_AFTER: Duration = Duration::from_secs(2);

/// A member that is to be removed.
struct Due {
    member: Member,
    why: &'static str,
    /// It takes nothing, so it does not help that it answers.
    may_answer: bool,
}

pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    let mut silence = Silence::new(inner.host.clock.elapsed());
    let mut removal = Box::pin(Fuse::terminated());
    loop {
        tokio::select! {
            biased;
            () = &mut removal, if !removal.is_terminated() => {}
            () = chores::rest(LOOKED_AT_EVERY) => {}
        }
        let (now, catalog) = (inner.host.clock.elapsed(), inner.catalog());
        let is_active = catalog.regions.state(inner.replica()) == Some(MemberState::Active);
        // Every region seems silent until this leader opens its links.
        if !inner.raft.group.has_taken_over() || !is_active || catalog.level < Level::REJOINING {
            silence = Silence::new(now);
            continue;
        }
        silence.note(&inner.peers.knowledge().hearing(), now);
        let mine = inner.vector();
        for member in catalog
            .regions
            .present()
            .filter(|member| member.replica != inner.replica())
        {
            let has = inner.peers.durable(member.replica).unwrap_or_default();
            silence.note_taken(member.replica, &has, &mine, now);
        }
        inner.stop_awaiting_if_due(&catalog).await;
        if removal.is_terminated()
            && let Some(due) = inner.whom_to_remove(&silence, now)
        {
            removal.set(remove(&inner, due).fuse());
        }
    }
}

async fn remove(
    inner: &LocalRegion,
    Due {
        member,
        why,
        may_answer,
    }: Due,
) {
    match inner.remove_unasked(&member, may_answer).await {
        Some(entries_only_there) => {
            let member = inner.catalog().regions.shown(member.replica);
            tracing::warn!(
                member,
                why,
                entries_only_there,
                "region evicted; the total number of its unreplicated writes is unknown"
            );
        }
        None => tokio::time::sleep(TRIED_AGAIN_AFTER).await,
    }
}

/// After a restore all other regions join, and none is admitted while a former incarnation is a member. Those that hear the new one
/// remove nobody yet, so the one member that is Active does; [`LocalRegion::remove_unasked`] asks them first.
fn replaced_out_of_hearing(
    members: &Regions,
    me: ReplicaId,
    heard: &[ReplicaId],
) -> Option<ReplicaId> {
    let others = || members.present().filter(|member| member.replica != me);
    if others().any(|member| member.state != MemberState::Joining) {
        return None;
    }
    let former = others().find(|member| {
        !heard.contains(&member.replica) && members.replica(&member.region) != Some(member.replica)
    });
    former.map(|member| member.replica)
}

impl LocalRegion {
    /// Has each link from a region that was let go say so, in place of what its connection met.
    pub(crate) fn name_those_let_go(&self, links: &mut [LinkStatus]) {
        let (catalog, me) = (self.catalog(), &self.raft.identity.region);
        for Member { region, .. } in self.members.let_go(&catalog) {
            let Some(link) = links.iter_mut().find(|link| link.from == region.as_str()) else {
                continue;
            };
            let ending = self.other_stores.ending(region);
            let word = if ending.is_some() {
                fault::TWO_STORES
            } else {
                fault::LET_GO
            };
            link.fault = Some(word.to_owned());
            link.detail = Some(match ending {
                None => format!("{region} was evicted and is expected to rejoin"),
                Some(Ending::Joins(_)) => format!("{me} will automatically rejoin the side of {region} and keep its writes"),
                Some(Ending::IsJoined) => format!("{region} will automatically rejoin the side of {me} and keep its writes"),
                Some(Ending::Waits) => "one side will rejoin the other once all members of each side know of the removal; this requires feature level 8".to_owned(),
                Some(Ending::ByHand) => "neither side can rejoin automatically, because each has truncated log entries that the other needs".to_owned(),
            });
        }
    }

    /// Lets sweeps take what was kept for regions that have come back, or are not declared any more.
    async fn stop_awaiting_if_due(&self, catalog: &Catalog) {
        let members = &catalog.regions;
        if !self.raft.published.retained().known_to_removed.is_empty()
            && !members.awaits_entries(|region| self.members.is_declared(catalog, region))
        {
            let retired = members.retired();
            if let Err(error) = self
                .raft
                .propose_upkeep(Upkeep::StopAwaiting { retired })
                .await
            {
                tracing::debug!(%error, "cannot release the data retained for removed regions yet");
            }
        }
    }

    fn whom_to_remove(&self, silence: &Silence, now: Duration) -> Option<Due> {
        let members = &self.catalog().regions;
        let due = |replica, why, may_answer| {
            let member = members
                .member(replica)
                .filter(|_| replica != self.replica())?
                .clone();
            Some(Due {
                member,
                why,
                may_answer,
            })
        };
        let heard = self.peers.heard_lately(now);
        if let Some(replaced) = (self
            .members
            .standing(|standing| standing.replaced(|replica| heard.contains(&replica))))
        .or_else(|| replaced_out_of_hearing(members, self.replica(), &heard))
        {
            return due(replaced, "a new incarnation has replaced the region", false);
        }
        let applied = query::applied(&*self.raft.engine).ok()?;
        let stalled = |patience| silence.takes_nothing(members, &applied.stable, patience, now);
        let silent = |patience| silence.lets_go(members, &applied.stable, patience, now);
        // Nearly always all are well, and the disk need not be asked.
        stalled(Duration::ZERO).or(silent(Duration::ZERO))?;
        // Regions with fixed links do not tell each other whom they hear.
        if matches!(self.members.declared(), Declared::Fixed(_)) {
            return None;
        }
        let (patience, why) = if self.is_log_full(&applied) {
            (
                Duration::ZERO,
                "the log retained for the region has reached retention.maxSize",
            )
        } else if !self.rollback.is_sure_of_its_past() {
            // It may run on an old copy. What it wrote there would become stable, and could not return.
            return None;
        } else {
            (
                self.raft.retention().max_age.as_duration(),
                "the region has received no log entries for retention.maxAge",
            )
        };
        match stalled(patience) {
            Some(stalled) => due(stalled, why, true),
            None => due(silent(patience)?, why, false),
        }
    }
}
