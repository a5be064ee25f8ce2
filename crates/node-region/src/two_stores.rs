//! Asks regions that were let go whether they have removed this one in turn. No link would show that: each side refuses the
//! other's. [`atoll_replication::sides`] decides which side joins.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use prost::Message;

use atoll_client::progress;
use atoll_core::member::Member;
use atoll_core::wire::pb;
use atoll_core::{Level, RegionName, ReplicaId, Timestamp, VersionVector};
use atoll_replication::sides::{Side, Weight};
use atoll_store::{Catalog, query};

use crate::member_view::MemberView;
use crate::peers::board::LinkBoard;
use crate::raft_node::RaftNode;
use crate::state_rpc::{NotGiven, Peer, Wants};
use atoll_node_host::chores;
use atoll_node_host::host::Host;

const ASKED_EVERY: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// The regions that were found to be another store.
pub(crate) struct OtherStores {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    board: Arc<LinkBoard>,
    members: Arc<MemberView>,
    endings: Mutex<BTreeMap<RegionName, Ending>>,
}

/// How two stores become one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ending {
    /// This region joins the other, which has these entries.
    Joins(VersionVector),
    IsJoined,
    /// A member of one side does not know of the removal yet.
    Waits,
    /// Both have dropped entries that the other lacks.
    ByHand,
}

/// A [`Side`], as its region tells it to a region that it has removed.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct SidePb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    regions: u64,
    #[prost(fixed64, tag = "3")]
    first_at: u64,
    #[prost(fixed64, tag = "4")]
    first: u64,
    #[prost(bool, tag = "5")]
    is_settled: bool,
    #[prost(message, required, tag = "6")]
    applied: pb::Vector,
    #[prost(message, required, tag = "7")]
    gone: pb::Vector,
}

impl OtherStores {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        board: &Arc<LinkBoard>,
        members: &Arc<MemberView>,
    ) -> Arc<Self> {
        Arc::new(OtherStores {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            board: Arc::clone(board),
            members: Arc::clone(members),
            endings: Mutex::default(),
        })
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<RegionName, Ending>> {
        self.endings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all().is_empty()
    }

    pub(crate) fn ending(&self, region: &RegionName) -> Option<Ending> {
        self.all().get(region).cloned()
    }

    /// The region whose side this one is to join, and what that has.
    pub(crate) fn to_join(&self) -> Option<(RegionName, VersionVector)> {
        self.all().iter().find_map(|(region, ending)| match ending {
            Ending::Joins(theirs) => Some((region.clone(), theirs.clone())),
            Ending::IsJoined | Ending::Waits | Ending::ByHand => None,
        })
    }
}

pub(crate) async fn watch(inner: Arc<OtherStores>) {
    loop {
        chores::rest(ASKED_EVERY).await;
        let (catalog, me) = (inner.raft.catalog(), inner.raft.replica());
        let let_go = inner
            .members
            .let_go(&catalog)
            .filter(|_| inner.raft.group.has_taken_over());
        let asked = let_go.map(|member| Box::pin(inner.ask_for_its_side(member)));
        let mut found = BTreeMap::from_iter(join_all(asked).await.into_iter().flatten());
        found.retain(|_, _| inner.raft.replica() == me);
        for region in found.keys().filter(|region| inner.ending(region).is_none()) {
            tracing::warn!(%region, "split brain: this region and another region have removed each other");
        }
        *inner.all() = found;
    }
}

impl OtherStores {
    /// Whether the regions that were removed here would stay if they had removed this side in turn. It keeps its log then.
    pub(crate) fn is_the_smaller_side(&self, catalog: &Catalog) -> bool {
        Weight::of_store(&catalog.regions) < Weight::of(self.members.let_go(catalog))
    }

    /// The answer to a region that asks for this one's side.
    pub(crate) fn tell_side(&self, asking: ReplicaId) -> Result<SidePb, NotGiven> {
        let Side {
            weight,
            is_settled,
            applied,
            gone,
        } = self.side_towards(asking).ok_or(NotGiven::NotNow(
            "this region has not removed the requesting region",
        ))?;
        let Reverse((first_at, first)) = weight.first;
        Ok(SidePb {
            replica: self.raft.replica().0,
            regions: weight.regions,
            first_at: first_at.0,
            first: first.0,
            is_settled,
            applied: (&applied).into(),
            gone: (&gone).into(),
        })
    }

    fn side_towards(&self, removed: ReplicaId) -> Option<Side> {
        let (catalog, applied) = (
            self.raft.catalog(),
            query::applied(&*self.raft.engine).ok()?,
        );
        let removed_by = catalog.regions.member(removed)?.removed_by?;
        Some(Side {
            weight: Weight::of_store(&catalog.regions),
            is_settled: applied.stable.covers(removed_by) && catalog.level >= Level::EIGHTH,
            applied: applied.vector,
            gone: self.raft.published.retained().gone.clone(),
        })
    }

    async fn ask_for_its_side(&self, member: &Member) -> Option<(RegionName, Ending)> {
        let mut peer = Peer::new(&self.host, &self.members, member.region.clone());
        let asked = progress::timeout(
            ANSWER_WITHIN,
            peer.ask::<SidePb>(&self.raft, &self.board, Wants::Side(())),
        );
        let told = asked
            .await
            .ok()?
            .ok()
            .filter(|told| told.replica == member.replica.0)?;
        let theirs = Side {
            weight: Weight {
                regions: told.regions,
                first: Reverse((Timestamp(told.first_at), ReplicaId(told.first))),
            },
            is_settled: told.is_settled,
            applied: told.applied.try_into().ok()?,
            gone: told.gone.try_into().ok()?,
        };
        let mine = self.side_towards(member.replica)?;
        let ending = if mine.joins(&theirs) {
            Ending::Joins(theirs.applied)
        } else if theirs.joins(&mine) {
            Ending::IsJoined
        } else if mine.can_return_to(&theirs) || theirs.can_return_to(&mine) {
            Ending::Waits
        } else {
            Ending::ByHand
        };
        Some((member.region.clone(), ending))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Fixture, ME, PEER};

    #[tokio::test]
    async fn a_region_that_was_not_removed_is_not_another_store() {
        let eu = Fixture::new().await;
        let others = OtherStores::new(&eu.host, &eu.raft, &eu.board, &eu.members);
        for asking in [ME, PEER] {
            assert!(matches!(others.tell_side(asking), Err(NotGiven::NotNow(_))));
        }
        assert!(!others.is_the_smaller_side(&eu.raft.catalog()));
    }
}
