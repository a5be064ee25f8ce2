//! Whether a node may spend its region's escrow shares, and what the node reports about them.
//!
//! A stale data directory shows shares that were already spent, so a region must compare its history with another region after a
//! start. Only the Raft leader can do that. The other nodes adopt the result, and keep it in memory, because a copy on disk would be
//! restored together with the stale data.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;

use atoll_api::http::{EscrowStatus, StatusWithChores, StockStatus};
use atoll_core::awaited::Awaited;
use atoll_core::rights::Holders;
use atoll_core::{Level, RegionName};
use atoll_node_host::chores;
use atoll_store::{StoreError, query};

use crate::member_view::MemberView;
use crate::raft_node::RaftNode;
use crate::remote::fetch;
use crate::rollback::RollbackCheck;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const POLL_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether this node's history is verified, and the results of the last scan.
pub struct EscrowState {
    raft: Arc<RaftNode>,
    members: Arc<MemberView>,
    rollback: Arc<RollbackCheck>,
    /// Whether this process has caught up with a node of its region whose history was verified.
    is_vouched_for: AtomicBool,
    stock: Mutex<Vec<StockStatus>>,
}

impl EscrowState {
    pub(crate) fn new(
        raft: &Arc<RaftNode>,
        members: &Arc<MemberView>,
        rollback: &Arc<RollbackCheck>,
    ) -> Arc<Self> {
        Arc::new(EscrowState {
            raft: Arc::clone(raft),
            members: Arc::clone(members),
            rollback: Arc::clone(rollback),
            is_vouched_for: AtomicBool::default(),
            stock: Mutex::default(),
        })
    }

    /// Replaces the results of the scan.
    pub fn publish(&self, stock: Vec<StockStatus>) {
        *self.stock.lock().unwrap_or_else(PoisonError::into_inner) = stock;
    }

    pub(crate) fn stock(&self) -> Vec<StockStatus> {
        self.stock
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Checks that this node has every entry that its region ever wrote. A new leader first waits briefly for another region.
    pub async fn verify(&self) -> bool {
        self.rollback.ask_for_the_past().await;
        self.is_verified()
    }

    fn is_verified(&self) -> bool {
        let is_adopted = || {
            self.is_vouched_for.load(Ordering::Relaxed)
                && !self.rollback.may_have_forked()
                && self.rollback.check_rollback().is_ok()
        };
        self.members.counted().is_whole() && (self.rollback.is_sure_of_its_past() || is_adopted())
    }

    async fn adopt_from(&self, address: String) -> Option<()> {
        let replica = self.raft.replica();
        let other: StatusWithChores = fetch(
            &self.raft.region_nodes,
            &address,
            "/v1/status",
            POLL_TIMEOUT,
        )
        .await
        .ok()?;
        let sequence = other
            .escrow?
            .verified_sequence
            .filter(|_| other.status.replica == replica.to_string())?;
        let vector = [(replica, sequence)].into_iter().collect();
        self.raft.reach(&vector, POLL_TIMEOUT).await.ok()?;
        self.is_vouched_for.store(true, Ordering::Relaxed);
        Some(())
    }

    pub(crate) fn status(&self) -> Option<EscrowStatus> {
        has_counters(&self.raft).then(|| {
            let is_verified = self.raft.group.is_whole() && self.is_verified();
            let mut status = EscrowStatus::default();
            status.verified_sequence =
                is_verified.then(|| self.raft.vector().get(self.raft.replica()));
            status.stock = self.stock();
            status
        })
    }
}

/// Polls the region's other nodes for as long as this node's history is unverified.
pub(crate) async fn adopt_verification(escrow: Arc<EscrowState>) {
    loop {
        chores::rest(POLL_INTERVAL).await;
        if has_counters(&escrow.raft) && !escrow.is_verified() {
            let mut others = escrow.raft.group.standings();
            others.retain(|other| other.id != escrow.raft.group.me);
            let polls = Vec::from_iter(
                others
                    .iter()
                    .map(|other| escrow.adopt_from(escrow.raft.group.address_of(&other.member))),
            );
            join_all(polls).await;
        }
    }
}

/// The regions that may hold shares now.
pub fn holders(raft: &RaftNode) -> Result<Holders, StoreError> {
    let (catalog, retained) = (raft.catalog(), raft.published.retained());
    let awaited = Awaited {
        known: &retained.known_to_removed,
        members: &catalog.regions,
    };
    Ok(Holders::new(
        &awaited,
        &query::applied(&*raft.engine)?.stable,
    ))
}

/// The region that can still take the pool alone. That region must activate [`Level::ESCROW_QUORUM`] itself, because it could otherwise
/// sell an increment that a quorum also sells.
pub(crate) fn sole_distributor(raft: &RaftNode) -> Option<RegionName> {
    if !(Level::MAJORITY..Level::ESCROW_QUORUM).contains(&raft.catalog().level) {
        return None;
    }
    holders(raft).ok()?.iter().next().cloned()
}

pub(crate) fn has_counters(raft: &RaftNode) -> bool {
    raft.catalog()
        .collections
        .values()
        .any(|spec| spec.rules.has_minimum)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Fixture, ME};

    #[tokio::test]
    async fn evidence_of_lost_entries_overrides_an_adopted_verification() {
        let eu = Fixture::new().await;
        let escrow = EscrowState::new(&eu.raft, &eu.members, &eu.rollback);
        escrow.is_vouched_for.store(true, Ordering::Relaxed);
        assert!(escrow.verify().await);
        eu.peer_reports(ME, 100);
        assert!(!escrow.verify().await);
    }
}
