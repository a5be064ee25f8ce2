//! One storage node: what the HTTP routes, the links and the commands for people ask of it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::watch;

use atoll_api::http::{LinkStatus, WriteConcern};
use atoll_core::constraint::Constraint;
use atoll_core::{CollectionName, Dot, Path, RegionName, ReplicaId, VersionVector};
use atoll_store::engine::Engine;
use atoll_store::log::LogReader;
use atoll_store::{Catalog, Identity, Request, Written};

use crate::admission::Admission;
use crate::backup::Backups;
use crate::clock_check::ClockCheck;
use crate::clock_guard::ClockGuard;
use crate::comparing::Comparing;
use crate::ephemeral::Ephemeral;
use crate::escrow::EscrowState;
use crate::majority::Consensus;
use crate::member_view::MemberView;
use crate::overview_cache::Asking;
use crate::peers::Peers;
use crate::peers::board::LinkBoard;
use crate::raft_node::RaftNode;
use crate::recovery::Recovery;
use crate::recovery::give::StateServer;
use crate::relay::Relay;
use crate::rollback::RollbackCheck;
use crate::two_stores::OtherStores;
use crate::wellbeing::Wellbeing;
use atoll_node_host::config::NodeConfig;
use atoll_node_host::host::Host;
use atoll_node_host::telemetry::Metrics;
use atoll_node_raft::write_error::WriteError;

/// The rows of each constraint, as counted a moment ago.
type Broken = Mutex<BTreeMap<(CollectionName, Path, Constraint), u64>>;

/// This node's part of its region. It owns the components, which never refer back to it.
pub struct LocalRegion {
    pub(crate) host: Arc<Host>,
    pub(crate) raft: Arc<RaftNode>,
    pub(crate) members: Arc<MemberView>,
    pub(crate) time: Arc<ClockCheck>,
    pub(crate) rollback: Arc<RollbackCheck>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) clock_guard: Arc<ClockGuard>,
    pub(crate) other_stores: Arc<OtherStores>,
    pub(crate) comparing: Arc<Comparing>,
    pub(crate) state_server: Arc<StateServer>,
    pub(crate) recovery: Arc<Recovery>,
    pub(crate) backups: Arc<Backups>,
    pub(crate) consensus: Arc<Consensus>,
    pub(crate) wellbeing: Arc<Wellbeing>,
    pub(crate) ephemeral: Arc<Ephemeral>,
    pub(crate) relay: Arc<Relay>,
    pub(crate) escrow: Arc<EscrowState>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) board: Arc<LinkBoard>,
    /// Held while the region's nodes are being changed: one change at a time.
    pub(crate) membership: Arc<tokio::sync::Mutex<()>>,
    /// Held from reading the collections until their replacement is applied, so that no declaration is overwritten.
    pub(crate) declaring: tokio::sync::Mutex<()>,
    /// How the store is asked as a whole.
    pub(crate) asking: Asking,
    /// `None` until the first count.
    pub(crate) open_conflicts: watch::Sender<Option<BTreeMap<CollectionName, u64>>>,
    pub(crate) broken: Broken,
    pub(crate) reporting: tokio::sync::Mutex<()>,
}

impl LocalRegion {
    /// Builds the components, and starts no task. Fails if the configured topology is invalid.
    pub fn new(host: Arc<Host>, raft: Arc<RaftNode>) -> Result<Arc<Self>, String> {
        raft.group
            .levels()
            .bind_bandwidth_limit(&host.traffic.limit);
        let peers = Arc::new(Peers::new(raft.replica()));
        let max_lag = host.config.objectives.max_lag.as_duration();
        let board = Arc::new(LinkBoard::new(&host.config.region, max_lag));
        let members = MemberView::new(&host, &raft, &peers, &board)?;
        let time = ClockCheck::new(&host, &raft, &peers);
        let rollback = RollbackCheck::new(&host, &raft, &peers, &members);
        let admission = Admission::new(&host, &raft, &members, &rollback, &time);
        let clock_guard = ClockGuard::new(&host, &raft, &peers, &time, &admission);
        let other_stores = OtherStores::new(&host, &raft, &board, &members);
        let comparing = Comparing::new(&host, &raft, &board, &members, &rollback);
        Ok(Arc::new(LocalRegion {
            state_server: StateServer::new(
                &host,
                &raft,
                &peers,
                &members,
                &rollback,
                &other_stores,
                &comparing,
            ),
            recovery: Recovery::new(
                &host,
                &raft,
                &peers,
                &board,
                &members,
                &rollback,
                &time,
                &other_stores,
            ),
            backups: Backups::new(&host, &raft, &peers, &members, &rollback, &time),
            consensus: Consensus::new(
                &host,
                &raft,
                &peers,
                &members,
                &rollback,
                &time,
                &admission,
                &clock_guard,
            ),
            wellbeing: Wellbeing::new(&host, &raft, &admission),
            ephemeral: Ephemeral::new(&host, &raft),
            relay: Relay::new(&host, &raft, &board, &members),
            escrow: EscrowState::new(&raft, &members, &rollback),
            peers,
            board,
            membership: Arc::default(),
            declaring: tokio::sync::Mutex::default(),
            asking: Asking::default(),
            open_conflicts: watch::Sender::new(None),
            broken: Mutex::default(),
            reporting: tokio::sync::Mutex::default(),
            host,
            raft,
            members,
            time,
            rollback,
            admission,
            clock_guard,
            other_stores,
            comparing,
        }))
    }

    pub fn host(&self) -> &Host {
        &self.host
    }

    pub fn raft(&self) -> &RaftNode {
        &self.raft
    }

    pub fn members(&self) -> &MemberView {
        &self.members
    }

    pub fn time(&self) -> &ClockCheck {
        &self.time
    }

    pub fn admission(&self) -> &Admission {
        &self.admission
    }

    pub fn comparing(&self) -> &Comparing {
        &self.comparing
    }

    pub fn state_server(&self) -> &Arc<StateServer> {
        &self.state_server
    }

    pub fn backups(&self) -> &Arc<Backups> {
        &self.backups
    }

    pub fn consensus(&self) -> &Consensus {
        &self.consensus
    }

    pub fn ephemeral(&self) -> &Arc<Ephemeral> {
        &self.ephemeral
    }

    pub fn relay(&self) -> &Relay {
        &self.relay
    }

    pub fn escrow(&self) -> &EscrowState {
        &self.escrow
    }

    /// Ledger rows that nobody has resolved, as counted a moment ago.
    pub fn open_conflicts(&self) -> u64 {
        let counts = self.open_conflicts.borrow();
        counts.iter().flat_map(BTreeMap::values).sum()
    }

    /// The same for one collection; `None` until the first count.
    pub fn open_conflicts_in(&self, collection: &CollectionName) -> Option<u64> {
        let counts = self.open_conflicts.borrow();
        Some(counts.as_ref()?.get(collection).copied().unwrap_or(0))
    }

    /// What each other region is known to have on disk. Includes evicted regions, which may still serve clients.
    pub fn confirmed_vectors(&self, stable: &VersionVector) -> Vec<(String, VersionVector)> {
        let (catalog, mut vectors) = (self.catalog(), Vec::new());
        for member in catalog
            .regions
            .present()
            .chain(self.members.let_go(&catalog))
        {
            if member.replica != self.replica() {
                let heard = self.peers.durable(member.replica);
                let implied = (!member.is_retired()).then(|| stable.clone());
                vectors.push((
                    member.region.to_string(),
                    heard.or(implied).unwrap_or_default(),
                ));
            }
        }
        vectors
    }

    /// Its configuration.
    #[must_use]
    pub fn config(&self) -> &NodeConfig {
        &self.host.config
    }

    /// Whose node it is.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.raft.identity
    }

    /// The collections and regions.
    #[must_use]
    pub fn catalog(&self) -> Arc<Catalog> {
        self.raft.catalog()
    }

    /// The storage.
    #[must_use]
    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.raft.engine
    }

    /// Entries in order of arrival.
    #[must_use]
    pub fn log(&self) -> &LogReader {
        &self.raft.log
    }

    /// All that the region has applied.
    #[must_use]
    pub fn vector(&self) -> Arc<VersionVector> {
        self.raft.vector()
    }

    /// The last arrival index; changes after every commit that added entries.
    #[must_use]
    pub fn arrivals(&self) -> watch::Receiver<u64> {
        self.raft.published.arrivals()
    }

    /// The metrics.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.host.metrics
    }

    /// Proposes one atomic write and waits until it is committed.
    ///
    /// # Errors
    /// [`WriteError`].
    pub async fn write(&self, request: Request) -> Result<Written, WriteError> {
        self.rollback.ask_for_the_past().await;
        self.admission.may_write(&request)?;
        if !self.host.clock.estimate().is_confirmed {
            Box::pin(self.clock_guard.admit(&request)).await?;
        }
        if request.generates_key {
            self.check_knows_rules("generated keys")?;
        }
        self.raft.proposer.write(request).await
    }

    /// Commits a request to share rights. A region that takes no writes may hold some.
    ///
    /// # Errors
    /// [`WriteError`].
    pub async fn share(&self, request: Request) -> Result<Written, WriteError> {
        self.rollback.check_rollback()?;
        Box::pin(self.clock_guard.check(&request)).await?;
        self.raft.proposer.write(request).await
    }

    /// Waits until the entry `dot` is durable in as many regions as `concern` wants. Answers with the regions
    /// known to have it, and whether they are enough.
    pub async fn confirm(
        &self,
        dot: Dot,
        concern: WriteConcern,
        timeout: Duration,
    ) -> (Vec<ReplicaId>, bool) {
        let judged = || {
            let mut holders = self.peers.confirmed_by(dot);
            if !holders.contains(&self.replica()) {
                holders.push(self.replica());
            }
            self.members.counted().judge(concern, holders)
        };
        self.peers.flush();
        let mut revision = self.peers.revision();
        let enough = async {
            loop {
                revision.mark_unchanged();
                if judged().1 || revision.changed().await.is_err() {
                    return;
                }
            }
        };
        // Whether the time was enough is seen from who has it by now.
        let _ = tokio::time::timeout(timeout, enough).await;
        judged()
    }

    /// The links into this region.
    #[must_use]
    pub fn links(&self) -> Vec<LinkStatus> {
        let mut links = self.board.list(self.host.clock.elapsed());
        self.name_those_let_go(&mut links);
        links
    }

    /// Pauses or resumes a link by name, also one that only might stand in; `None` when its source is no
    /// region that is known, or its target another than this one.
    #[must_use]
    pub fn set_link_paused(&self, name: &str, paused: bool) -> Option<LinkStatus> {
        let (from, to) = name.split_once(':')?;
        let from: RegionName = from.parse().ok()?;
        if self.members.addresses_of(&from).is_empty() || to != self.host.config.region {
            return None;
        }
        let now = self.host.clock.elapsed();
        Some(self.board.set_paused(&from, paused, now))
    }

    /// The replica id that the region has now.
    pub fn replica(&self) -> ReplicaId {
        self.raft.replica()
    }

    /// Below this no concurrent version can arrive any more; `None` until every configured region has
    /// announced itself, while this one joins, and when it is behind its own past.
    pub(crate) fn stable(&self) -> Option<VersionVector> {
        if self.rollback.may_have_forked() {
            return None;
        }
        #[allow(
            clippy::redundant_closure_for_method_calls,
            reason = "the method itself is not general over the standing's lifetime"
        )]
        let writers = self.members.standing(|standing| standing.writers())?;
        let stable = self.peers.knowledge().stable(&writers);
        Some(self.catalog().agreement.bound(&stable))
    }
}
