//! One storage node: what the HTTP routes, the links and the commands for people ask of it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use atoll_api::http::{LinkStatus, WriteConcern};
use atoll_client::{Dialer, NodeClient};
use atoll_core::intent::{Action, Intent, Rejection};
use atoll_core::{
    CollectionSpec, Dot, MemberState, RegionName, ReplicaId, Timestamp, VersionVector, revisions,
};
use atoll_replication::membership::Joining;
use atoll_replication::topology::CheckedTopology;
use atoll_store::engine::{Engine, EngineError};
use atoll_store::log::LogReader;
use atoll_store::{Catalog, Command, Identity, Outcome, Request, Upkeep, Written};

use crate::backup::Backups;
use crate::comparing::Comparing;
use crate::ephemeral::Ephemeral;
use crate::overview::Asking;
use crate::peers::Peers;
use crate::peers::board::LinkBoard;
use crate::peers::declared::Declared;
use crate::recovery::give::Checkpoints;
use crate::rollback::RollbackCheck;
use crate::rules::status::Broken;
use crate::two_stores::OtherStores;
use crate::wellbeing::Wellbeing;
use atoll_node_host::clock::Clock;
use atoll_node_host::config::{NodeConfig, PeerConfig};
use atoll_node_host::surroundings::Surroundings;
use atoll_node_host::tasks::Tasks;
use atoll_node_host::telemetry::Metrics;
use atoll_node_host::tls::{self, NodeTls};
use atoll_node_raft::member::RegionNode;
use atoll_node_raft::proposer::Proposer;
use atoll_node_raft::published::Published;
use atoll_node_raft::write_error::WriteError;
use atoll_node_raft::{Group, Proposal};

/// This node's part of its region.
pub struct LocalRegion {
    pub config: NodeConfig,
    /// Its replica id is the region's first, and names the Raft group. Entries go by [`LocalRegion::replica`].
    pub identity: Identity,
    pub clock: Clock,
    pub clock_guard: crate::clock_guard::ClockGuard,
    pub surroundings: Surroundings,
    pub published: Arc<Published>,
    pub engine: Arc<dyn Engine>,
    pub log: LogReader,
    pub group: Group,
    /// Calls to the region's other nodes.
    pub region_nodes: NodeClient,
    /// The certificates; `None` where everything is plain.
    pub tls: Option<NodeTls>,
    /// This node as the others know it.
    pub me: RegionNode,
    /// Held while the region's nodes are being changed: one change at a time.
    pub membership: Arc<tokio::sync::Mutex<()>>,
    /// Held from reading the collections until their replacement is applied, so that no declaration is overwritten.
    pub declaring: tokio::sync::Mutex<()>,
    pub peers: Peers,
    pub board: Arc<LinkBoard>,
    /// The topology of the configuration file.
    pub declared: Declared,
    pub metrics: Arc<Metrics>,
    pub tasks: Tasks,
    pub proposer: Proposer,
    pub disk: Mutex<Option<String>>,
    /// Set as soon as this node is told to stop: clients are to go elsewhere, and those who come are answered.
    pub leaving: AtomicBool,
    /// Set when nothing new is taken any more.
    pub draining: AtomicBool,
    /// Set once the region's log was seen to have what every region's begins with.
    pub begun: OnceLock<()>,
    pub rollback: RollbackCheck,
    pub other_stores: OtherStores,
    pub checkpoints: Checkpoints,
    pub backups: Backups,
    pub comparing: Comparing,
    pub wellbeing: Wellbeing,
    /// How the store is asked as a whole.
    pub asking: Asking,
    pub routes: crate::relay::Routes,
    pub escrow: crate::escrow::EscrowState,
    /// Ledger rows that nobody has resolved, as counted a moment ago.
    pub open_conflicts: AtomicU64,
    pub broken: Broken,
    /// Requests that wait for cross-region consensus.
    pub majority: crate::majority::Requests,
    pub ephemeral: Ephemeral,
    /// What was known while this region joins.
    pub joining: Mutex<Joining>,
    /// Cancelled first of all in an orderly stop: no new requests, no links served.
    pub closing: CancellationToken,
}

impl LocalRegion {
    /// Its configuration.
    #[must_use]
    pub fn config(&self) -> &NodeConfig {
        &self.config
    }

    /// Whose node it is.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The collections and regions.
    #[must_use]
    pub fn catalog(&self) -> Arc<Catalog> {
        self.published.catalog()
    }

    /// The storage.
    #[must_use]
    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.engine
    }

    /// Entries in order of arrival.
    #[must_use]
    pub fn log(&self) -> &LogReader {
        &self.log
    }

    /// All that the region has applied.
    #[must_use]
    pub fn vector(&self) -> Arc<VersionVector> {
        self.published.vector()
    }

    /// The last arrival index; changes after every commit that added entries.
    #[must_use]
    pub fn arrivals(&self) -> watch::Receiver<u64> {
        self.published.arrivals()
    }

    /// The metrics.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Proposes one atomic write and waits until it is committed.
    ///
    /// # Errors
    /// [`WriteError`].
    pub async fn write(&self, request: Request) -> Result<Written, WriteError> {
        self.ask_for_the_past().await;
        self.may_write(&request)?;
        if !self.clock.estimate().is_confirmed {
            Box::pin(self.clock_guard.admit(self, &request)).await?;
        }
        if request.generates_key {
            self.check_knows_rules("generated keys")?;
        }
        self.proposer.write(request).await
    }

    /// Commits a request to share rights. A region that takes no writes may hold some.
    ///
    /// # Errors
    /// [`WriteError`].
    pub async fn share(&self, request: Request) -> Result<Written, WriteError> {
        self.check_rollback()?;
        Box::pin(self.clock_guard.check(self, &request)).await?;
        self.proposer.write(request).await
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
            self.counted().judge(concern, holders)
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

    /// Declares the collections, all of them.
    ///
    /// # Errors
    /// [`WriteError`]; the collections are as they were then.
    pub async fn configure(&self, collections: Vec<CollectionSpec>) -> Result<(), WriteError> {
        let guard = self.declaring.lock().await;
        self.configure_locked(guard, collections).await
    }

    /// The same, for a caller that has locked `declaring` to derive the collections from the catalog.
    pub(crate) async fn configure_locked(
        &self,
        guard: tokio::sync::MutexGuard<'_, ()>,
        collections: Vec<CollectionSpec>,
    ) -> Result<(), WriteError> {
        if self.awaits_restore() {
            return Err(Rejection::Joining.into());
        }
        collections
            .iter()
            .try_for_each(|spec| self.check_knows(spec))?;
        let command = Proposal::new(Command::Configure { collections });
        let outcome = Box::pin(self.group.propose_as_leader(&command)).await?;
        drop(guard);
        if self.catalog().level >= atoll_core::Level::AGREED_RULES && self.is_sure_of_its_past() {
            // Writes that follow then find the new rules declared. After a failure, the background task declares them.
            let _ = Box::pin(crate::rules::declare(self)).await;
        }
        match outcome {
            Outcome::Configured(Err(problem)) => Err(Rejection::TypeMismatch(problem).into()),
            Outcome::Configured(Ok(()))
            | Outcome::Unfinished
            | Outcome::Done
            | Outcome::Written(_)
            | Outcome::Proposed(_)
            | Outcome::Changed(_)
            | Outcome::Merged(_) => Ok(()),
        }
    }

    /// The links into this region.
    #[must_use]
    pub fn links(&self) -> Vec<LinkStatus> {
        let mut links = self.board.list(self.clock.elapsed());
        self.name_those_let_go(&mut links);
        links
    }

    /// Pauses or resumes a link by name, also one that only might stand in; `None` when its source is no
    /// region that is known, or its target another than this one.
    #[must_use]
    pub fn set_link_paused(&self, name: &str, paused: bool) -> Option<LinkStatus> {
        let (from, to) = name.split_once(':')?;
        let from: RegionName = from.parse().ok()?;
        if self.addresses_of(&from).is_empty() || to != self.config.region {
            return None;
        }
        let now = self.clock.elapsed();
        Some(self.board.set_paused(&from, paused, now))
    }
}

impl LocalRegion {
    /// The replica id that the region has now.
    pub fn replica(&self) -> ReplicaId {
        self.published.incarnation().replica
    }

    /// Waits until the region covers `vector`. Answers with what is missing when the time is over.
    pub async fn reach(
        &self,
        vector: &VersionVector,
        timeout: Duration,
    ) -> Result<(), VersionVector> {
        let covered = |have: &VersionVector| have.covers_all(vector);
        if covered(&self.published.vector()) {
            return Ok(());
        }
        let mut progress = self.published.progress();
        let reached = progress.wait_for(|p| covered(&p.vector));
        if matches!(tokio::time::timeout(timeout, reached).await, Ok(Ok(_))) {
            return Ok(());
        }
        let have = self.published.vector();
        Err(vector
            .iter()
            .filter(|&(replica, seq)| have.get(replica) < seq)
            .collect())
    }

    /// Commits a step of upkeep. Answers whether the same again would do more.
    pub(crate) async fn propose_upkeep(&self, upkeep: Upkeep) -> Result<bool, WriteError> {
        let proposal = Proposal::new(Command::Upkeep(upkeep));
        Ok(Box::pin(self.group.propose_as_leader(&proposal)).await? == Outcome::Unfinished)
    }

    /// The time for an entry that the store writes by itself. A wrong clock neither holds it up nor gets into the log.
    pub fn trusted_time(&self) -> Timestamp {
        let earliest = Timestamp::from_millis(self.clock.estimate().earliest_ms);
        match self.clock_off_by() {
            Some(_) => self.published.time().min(earliest),
            None => earliest,
        }
    }

    /// Whether the region may originate entries now.
    pub fn may_originate(&self) -> Result<(), WriteError> {
        self.may_originate_if(|| false)
    }

    /// The same for a request: one that only deletes is taken out of a full disk's reserve.
    pub fn may_write(&self, request: &Request) -> Result<(), WriteError> {
        self.may_originate_if(|| {
            let catalog = self.published.catalog();
            let deletes = |intent: &Intent| {
                matches!(
                    intent.action,
                    Action::Delete | Action::Drop { .. } | Action::Check
                ) || (catalog.has_revisions(&intent.collection)
                    && revisions::makes_room(&intent.action))
            };
            let batch = atoll_core::types::mixed::Batch::of(&request.intents).unwrap_or_default();
            (request.intents.iter().all(deletes) || batch.is_some_and(|it| it.makes_room()))
                && self.has_reserve()
        })?;
        self.check_announced()
    }

    /// Half of the reserve stays for flushing, compacting and truncating.
    pub(crate) fn has_reserve(&self) -> bool {
        match self.engine.writable() {
            Err(EngineError::DiskFull {
                free_bytes,
                reserve_bytes,
                ..
            }) => free_bytes >= reserve_bytes / 2,
            writable => writable.is_ok(),
        }
    }

    pub(crate) fn may_originate_if(
        &self,
        takes_reserve: impl FnOnce() -> bool,
    ) -> Result<(), WriteError> {
        if self.draining.load(Ordering::Relaxed) {
            return Err(WriteError::Draining);
        }
        let state = self.published.catalog().regions.state(self.replica());
        match state {
            Some(MemberState::Draining) => return Err(Rejection::Leaving.into()),
            Some(MemberState::Retired) => return Err(Rejection::Retired.into()),
            Some(MemberState::Joining) => return Err(Rejection::Joining.into()),
            None if self.awaits_restore() => return Err(Rejection::Joining.into()),
            Some(MemberState::Active) | None => {}
        }
        self.takes_writes()?;
        self.check_rollback()?;
        self.group.check_disk()?;
        if let Some(why) = self.published.failed() {
            return Err(WriteError::Failed(why.to_string()));
        }
        if let Some(full) = self.full_disk().filter(|_| !takes_reserve()) {
            return Err(WriteError::DiskFull(full));
        }
        match self.clock_off_by() {
            None => Ok(()),
            Some(by_ms) => Err(WriteError::ClockSkew {
                offset: Duration::from_millis(by_ms.unsigned_abs()),
                ahead: by_ms > 0,
            }),
        }
    }

    /// What is said of the disk while nothing new may come to it.
    pub fn full_disk(&self) -> Option<String> {
        let disk = self.disk.lock().unwrap_or_else(PoisonError::into_inner);
        disk.clone()
    }

    /// The topology to go by: the log's, once it has one that knows this region; the file's until then.
    pub(crate) fn declared(&self) -> Declared {
        let catalog = self.published.catalog();
        let declared_topology = catalog
            .declared_topology
            .as_ref()
            .map(|agreed| &agreed.declared_topology);
        let mine = declared_topology
            .filter(|declared_topology| declared_topology.region(&self.identity.region).is_some());
        match mine.map(CheckedTopology::try_from) {
            Some(Ok(topology)) => Declared::Topology(topology),
            Some(Err(_)) | None => self.declared.clone(),
        }
    }

    /// Where a region's nodes are: first as the file says, then as the log's topology does.
    pub fn addresses_of(&self, region: &RegionName) -> Vec<String> {
        let catalog = self.published.catalog();
        let declared_topology = catalog
            .declared_topology
            .as_ref()
            .map(|agreed| &agreed.declared_topology);
        let known =
            declared_topology.and_then(|declared_topology| declared_topology.region(region));
        let mut peers = self.config.peers.iter();
        let peer = peers.find(|peer| peer.region == region.as_str());
        let mut endpoints = peer.map_or_else(Vec::new, PeerConfig::addresses);
        for endpoint in known.iter().flat_map(|known| &known.endpoints) {
            if !endpoints.contains(endpoint) {
                endpoints.push(endpoint.clone());
            }
        }
        endpoints
    }

    /// How this node connects to those of a region.
    pub fn dialer_to(&self, region: &RegionName) -> Dialer {
        let region = region.clone().into();
        tls::dialer(self.tls.as_ref(), &self.surroundings.network, &region)
    }

    /// Whether this node was told to stop.
    pub fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::Relaxed)
    }

    /// Below this no concurrent version can arrive any more; `None` until every configured region has
    /// announced itself, while this one joins, and when it is behind its own past.
    pub(crate) fn stable(&self) -> Option<VersionVector> {
        if self.may_have_forked() {
            return None;
        }
        #[allow(
            clippy::redundant_closure_for_method_calls,
            reason = "the method itself is not general over the standing's lifetime"
        )]
        let writers = self.standing(|standing| standing.writers())?;
        let stable = self.peers.knowledge().stable(&writers);
        Some(self.catalog().agreement.bound(&stable))
    }

    /// Proposes housekeeping; if it fails, the next round does it.
    pub(crate) fn propose_quietly(&self, command: Command) {
        if !self.group.leads() {
            return;
        }
        let group = self.group.clone();
        self.tasks.spawn_until_stopped(async move {
            if let Err(error) = group.propose(Proposal::new(command)).await {
                tracing::debug!(%error, "housekeeping was not committed");
            }
        });
    }
}
