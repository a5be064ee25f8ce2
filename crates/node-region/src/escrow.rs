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

use crate::node::LocalRegion;
use crate::remote::fetch;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const POLL_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct EscrowState {
    /// Whether this process has caught up with a node of its region whose history was verified.
    is_vouched_for: AtomicBool,
    stock: Mutex<Vec<StockStatus>>,
}

impl EscrowState {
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
}

/// Checks that a node has every entry that its region ever wrote.
#[derive(Clone, Copy)]
pub struct History<'a>(pub &'a LocalRegion);

impl History<'_> {
    /// A new leader first waits briefly for another region.
    pub async fn verify(self) -> bool {
        self.0.ask_for_the_past().await;
        self.is_verified()
    }

    fn is_verified(self) -> bool {
        let node = self.0;
        let is_adopted = || {
            node.escrow.is_vouched_for.load(Ordering::Relaxed)
                && !node.may_have_forked()
                && node.check_rollback().is_ok()
        };
        node.counted().is_whole() && (node.is_sure_of_its_past() || is_adopted())
    }

    async fn adopt_from(self, address: String) -> Option<()> {
        let (node, replica) = (self.0, self.0.replica());
        let other: StatusWithChores =
            fetch(&node.region_nodes, &address, "/v1/status", POLL_TIMEOUT)
                .await
                .ok()?;
        let sequence = other
            .escrow?
            .verified_sequence
            .filter(|_| other.status.replica == replica.to_string())?;
        let vector = [(replica, sequence)].into_iter().collect();
        node.reach(&vector, POLL_TIMEOUT).await.ok()?;
        node.escrow.is_vouched_for.store(true, Ordering::Relaxed);
        Some(())
    }
}

/// Polls the region's other nodes for as long as this node's history is unverified.
pub(crate) async fn adopt_verification(node: Arc<LocalRegion>) {
    let history = History(&node);
    loop {
        chores::rest(POLL_INTERVAL).await;
        if has_counters(&node) && !history.is_verified() {
            let mut others = node.group.standings();
            others.retain(|other| other.id != node.group.me);
            let polls = Vec::from_iter(
                others
                    .iter()
                    .map(|other| history.adopt_from(node.group.address_of(&other.member))),
            );
            join_all(polls).await;
        }
    }
}

pub(crate) fn status(node: &LocalRegion) -> Option<EscrowStatus> {
    has_counters(node).then(|| {
        let is_verified = node.group.is_whole() && History(node).is_verified();
        let mut status = EscrowStatus::default();
        status.verified_sequence = is_verified.then(|| node.vector().get(node.replica()));
        status.stock = node.escrow.stock();
        status
    })
}

/// The regions that may hold shares now.
pub fn holders(node: &LocalRegion) -> Result<Holders, StoreError> {
    let (catalog, retained) = (node.catalog(), node.published.retained());
    let awaited = Awaited {
        known: &retained.known_to_removed,
        members: &catalog.regions,
    };
    Ok(Holders::new(
        &awaited,
        &query::applied(&*node.engine)?.stable,
    ))
}

/// The region that can still take the pool alone. That region must activate [`Level::ESCROW_QUORUM`] itself, because it could otherwise
/// sell an increment that a quorum also sells.
pub(crate) fn sole_distributor(node: &LocalRegion) -> Option<RegionName> {
    if !(Level::MAJORITY..Level::ESCROW_QUORUM).contains(&node.catalog().level) {
        return None;
    }
    holders(node).ok()?.iter().next().cloned()
}

pub(crate) fn has_counters(node: &LocalRegion) -> bool {
    node.catalog()
        .collections
        .values()
        .any(|spec| spec.rules.has_minimum)
}
