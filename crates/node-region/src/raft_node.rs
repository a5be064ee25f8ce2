//! This node's copy of its region: the Raft group, and the state that the group has applied.
//!
//! Nothing here contacts other regions or depends on gossip.

pub(crate) mod readings;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use futures_util::future;

use atoll_api::http::RetentionStatus;
use atoll_api::manifest::WhenEmpty;
use atoll_api::node_config::OwnArchive;
use atoll_client::NodeClient;
use atoll_core::{Level, MemberState, ReplicaId, VersionVector};
use atoll_node_host::config::NodeConfig;
use atoll_node_host::host::Host;
use atoll_node_raft::group::{Part, Standing};
use atoll_node_raft::member::RegionNode;
use atoll_node_raft::proposer::{Proposer, Waiting};
use atoll_node_raft::published::Published;
use atoll_node_raft::reading_turn::ReadingTurn;
use atoll_node_raft::write_error::WriteError;
use atoll_node_raft::{Group, Proposal};
use atoll_store::engine::{Engine, EngineError};
use atoll_store::log::LogReader;
use atoll_store::{Catalog, Command, Identity, Outcome, StoreError, Upkeep};

use crate::introduction;

/// The reserve of a disk that is not full has room for a smaller entry.
const LARGE_ENTRY_BYTES: usize = 8 << 20;
/// An entry and its slots take about four times its size, and a spill needs two copies and a margin.
const DISK_PER_ENTRY_BYTE: u64 = 9;

/// The handle through which components read the region's state and propose commands.
pub struct RaftNode {
    host: Arc<Host>,
    /// Its replica id is the region's first, and names the Raft group. Entries go by [`RaftNode::replica`].
    pub identity: Identity,
    /// This node as the others know it.
    pub me: RegionNode,
    pub published: Arc<Published>,
    pub engine: Arc<dyn Engine>,
    pub log: LogReader,
    pub group: Group,
    pub proposer: Proposer,
    /// Calls to the region's other nodes.
    pub region_nodes: NodeClient,
    readings: readings::Readings,
    disk: Mutex<Option<String>>,
    /// The size of a replicated entry that is waiting for disk space, or 0.
    pub(crate) waiting_entry_bytes: AtomicUsize,
    /// Set once the region's log was seen to have what every region's begins with.
    begun: OnceLock<()>,
    /// Caches a negative [`RaftNode::awaits_restore`], which every request calls.
    needs_no_restore: AtomicBool,
}

impl RaftNode {
    /// Also returns the queue of writes, for the proposer's task.
    pub fn new(
        host: &Arc<Host>,
        identity: Identity,
        me: RegionNode,
        published: Arc<Published>,
        engine: Arc<dyn Engine>,
        group: Group,
        region_nodes: NodeClient,
    ) -> (Arc<Self>, Waiting) {
        let (proposer, waiting) =
            Proposer::new(host.config.limits.pending_writes, Arc::clone(&host.metrics));
        let raft = Arc::new(RaftNode {
            host: Arc::clone(host),
            identity,
            me,
            published,
            log: LogReader::new(Arc::clone(&engine)),
            engine,
            group,
            proposer,
            region_nodes,
            readings: readings::Readings::default(),
            disk: Mutex::default(),
            waiting_entry_bytes: AtomicUsize::new(0),
            begun: OnceLock::new(),
            needs_no_restore: AtomicBool::new(false),
        });
        (raft, waiting)
    }

    pub(crate) fn catalog(&self) -> Arc<Catalog> {
        self.published.catalog()
    }

    pub(crate) fn vector(&self) -> Arc<VersionVector> {
        self.published.vector()
    }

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
        if covered(&self.vector()) {
            return Ok(());
        }
        let mut progress = self.published.progress();
        let reached = progress.wait_for(|p| covered(&p.vector));
        if matches!(tokio::time::timeout(timeout, reached).await, Ok(Ok(_))) {
            return Ok(());
        }
        let have = self.vector();
        Err(vector
            .iter()
            .filter(|&(replica, seq)| have.get(replica) < seq)
            .collect())
    }

    /// Reads away from the threads that serve requests.
    pub async fn read_aside<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Engine) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, String> {
        let engine = Arc::clone(&self.engine);
        let done = self
            .host
            .surroundings
            .work
            .run(move || read(&*engine))
            .await;
        done.map_err(|e| e.to_string())?.map_err(|e| e.to_string())
    }

    /// Commits a step of upkeep. Answers whether the same again would do more.
    pub(crate) async fn propose_upkeep(&self, upkeep: Upkeep) -> Result<bool, WriteError> {
        let proposal = Proposal::new(Command::Upkeep(upkeep));
        Ok(Box::pin(self.group.propose_as_leader(&proposal)).await? == Outcome::Unfinished)
    }

    /// Proposes housekeeping; if it fails, the next round does it.
    pub(crate) fn propose_quietly(&self, command: Command) {
        if !self.group.leads() {
            return;
        }
        let group = self.group.clone();
        self.host.tasks.spawn_until_stopped(async move {
            if let Err(error) = group.propose(Proposal::new(command)).await {
                tracing::debug!(%error, "housekeeping was not committed");
            }
        });
    }

    /// Commits a step, unless the disk is full. Answers whether the same again would do more.
    pub(crate) async fn step(&self, upkeep: Upkeep) -> Result<bool, String> {
        if let Some(full) = self.full_disk() {
            return Err(full);
        }
        self.propose_upkeep(upkeep).await.map_err(|e| e.to_string())
    }

    pub(crate) fn check_nodes_know(&self, level: Level) -> Result<(), String> {
        self.group.follower_below(level).map_or(Ok(()), |node| {
            Err(format!(
                "the version on {node} does not support feature level {level}; upgrade that node"
            ))
        })
    }

    /// What is said of the disk while nothing new may come to it.
    pub fn full_disk(&self) -> Option<String> {
        let disk = self.disk.lock().unwrap_or_else(PoisonError::into_inner);
        disk.clone()
    }

    pub(crate) fn set_full_disk(&self, problem: Option<String>) {
        *self.disk.lock().unwrap_or_else(PoisonError::into_inner) = problem;
    }

    /// Why the disk cannot take an entry of this size. Small entries cause no I/O.
    pub(crate) fn lacks_room_for(&self, entry_bytes: usize) -> Option<String> {
        if entry_bytes < LARGE_ENTRY_BYTES {
            return None;
        }
        let (needed, free) = (
            DISK_PER_ENTRY_BYTE * entry_bytes as u64,
            readings::disk(self)?.free_bytes,
        );
        (free < needed).then(|| format!("a large write needs {needed} bytes of disk space, but {free} are free. Enlarge the volume or free disk space"))
    }

    /// Half of the reserve stays for flushing, compacting and truncating.
    pub(crate) fn has_reserve(&self) -> bool {
        self.has_reserve_quarters(2)
    }

    pub(crate) fn has_reserve_quarters(&self, quarters: u64) -> bool {
        match self.engine.writable() {
            Err(EngineError::DiskFull {
                free_bytes,
                reserve_bytes,
                ..
            }) => free_bytes >= reserve_bytes / 4 * quarters,
            writable => writable.is_ok(),
        }
    }

    pub(crate) fn damaged_file(&self) -> Option<String> {
        self.host
            .surroundings
            .engine
            .is_none()
            .then(|| readings::damaged_file(self))?
    }

    pub fn retention(&self) -> RetentionStatus {
        self.group.levels().settings().retention()
    }

    /// Rejects an entry that would precede the announcement. Only a region's first entry can announce it, or start its join.
    pub(crate) fn check_announced(&self) -> Result<(), WriteError> {
        if self.vector().get(self.replica()) > 0 {
            return Ok(());
        }
        Err(WriteError::NoLeader)
    }

    /// Whether this node has all that it, or its region, had when it started: what is absent then is absent.
    pub fn has_its_state(&self) -> bool {
        self.group.is_whole() && self.is_begun()
    }

    /// Whether the region's log has what every region's begins with: its name, and the collections as configured. Once it
    /// has, it does not matter any more whether they are still declared.
    pub(crate) fn is_begun(&self) -> bool {
        if self.begun.get().is_some() {
            return true;
        }
        let catalog = self.catalog();
        let is_announced = catalog.regions.name(self.replica()).is_some();
        let declares = self
            .host
            .config
            .collections
            .as_ref()
            .is_some_and(|c| !c.is_empty());
        let is_begun = is_announced && (!declares || !catalog.collections.is_empty());
        if is_begun {
            self.begun.get_or_init(|| ());
        }
        is_begun
    }

    /// Whether the region has finished its join, rejoin or restore. Never cached, because a region can rejoin.
    pub(crate) fn has_joined(&self) -> bool {
        is_admitted(self.replica(), &self.vector(), &self.catalog())
            && !self.published.is_recovering()
    }

    /// Whether the region may have to begin with an archive, and has not begun yet.
    pub fn awaits_restore(&self) -> bool {
        let (config, is_settled) = (&self.host.config, &self.needs_no_restore);
        if is_settled.load(Ordering::Relaxed) {
            return false;
        }
        let has_archive = config.restore_from.is_some() || looked_at(config).is_some();
        if !has_archive || self.vector().get(self.replica()) > 0 {
            is_settled.store(true, Ordering::Relaxed);
            return false;
        }
        !config.join || looked_at(config).is_some() || self.published.recovery().restoring.is_some()
    }

    /// Whether its links rest: what it has is not the store's yet.
    pub(crate) fn is_restoring(&self) -> bool {
        self.awaits_restore() || self.published.recovery().restoring.is_some()
    }

    /// The node that answers where this one was.
    pub(crate) async fn id_at(&self, node: &Standing) -> Option<u64> {
        let address = self.group.address_of(&node.member);
        let who = introduction::introduce(&self.region_nodes, &address).await;
        Some(who.ok()?.id)
    }

    /// Nodes with a vote in whose place new ones answer: their data is gone.
    pub(crate) async fn emptied_nodes(&self) -> Vec<String> {
        let standings = self.group.standings();
        let others = standings
            .iter()
            .filter(|s| s.part != Part::Learner && s.id != self.group.me);
        let asked = others.map(async |node| {
            let is_new = self.id_at(node).await.is_some_and(|id| id != node.id);
            is_new.then(|| node.member.name.clone())
        });
        let asked = future::join_all(asked).await;
        let mut emptied: Vec<String> = asked.into_iter().flatten().collect();
        emptied.sort();
        emptied
    }

    /// See [`Group::reading_turn`].
    pub async fn reading_turn(&self, from: u64) -> Option<ReadingTurn> {
        self.group.reading_turn(&self.published.large, from).await
    }
}

/// Whether both the vector and the catalog show `replica` as a member that is past its join.
///
/// A commit publishes its catalog before its replica ID and vector, so the arguments can be from different commits.
/// A replica that either of them lacks is about to join, or about to finish a restore.
fn is_admitted(replica: ReplicaId, vector: &VersionVector, catalog: &Catalog) -> bool {
    match catalog.regions.state(replica) {
        None | Some(MemberState::Joining) => false,
        Some(MemberState::Active | MemberState::Draining | MemberState::Retired) => {
            vector.get(replica) > 0
        }
    }
}

/// The store's own archive, unless an empty region ignores it.
pub(crate) fn looked_at(config: &NodeConfig) -> Option<&OwnArchive> {
    (config.archive.as_ref()).filter(|own| own.when_empty != WhenEmpty::BeginAnew)
}

#[cfg(test)]
mod tests {
    use atoll_core::collection::Rules;
    use atoll_core::intent::{Action, Intent};
    use atoll_core::{CollectionSpec, DataType, Policy, UpdateDelete, Value};
    use atoll_node_host::memory::Pool;
    use atoll_store::Request;
    use atoll_store::engine::{HUGE_VALUE_BYTES, HugeRecord};

    use super::*;
    use crate::fixture::{Fixture, ME, PEER};

    #[tokio::test]
    async fn a_partly_published_commit_does_not_count_as_a_finished_join() {
        let eu = Fixture::new().await;
        assert!(eu.raft.has_joined());
        // The end of a restore: the catalog has the announcement before the vector does.
        assert!(!is_admitted(ME, &VersionVector::new(), &eu.raft.catalog()));

        let old_vector = eu.raft.vector();
        let rejoin = Upkeep::Anew {
            now: eu.host.clock.timestamp(),
            former: ME,
            replica: ReplicaId(3),
            shared: None,
        };
        eu.commit(Command::Upkeep(rejoin)).await;
        // The start of a state copy: the catalog is replaced before the replica ID is.
        assert!(!is_admitted(ME, &old_vector, &eu.raft.catalog()));
        assert!(!eu.raft.has_joined());
    }

    #[tokio::test]
    async fn apply_loads_a_huge_record_only_once_large_reads_have_ended() {
        let directory = tempfile::tempdir().unwrap();
        let eu = Fixture::on_disk(directory.path(), 256 << 20).await;
        let collections = vec![CollectionSpec {
            name: "pages".parse().unwrap(),
            data_type: DataType::Register,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Rules::default(),
        }];
        eu.commit(Command::Configure { collections }).await;
        let put = |key: &str, bytes: usize| {
            let action = Action::Put(Value::json("1".repeat(bytes)));
            let intent = Intent::new("pages".parse().unwrap(), key.parse().unwrap(), action);
            let requests = vec![Request::new(vec![intent])];
            let now = eu.host.clock.timestamp();
            Box::pin(eu.commit(Command::Write { now, requests }))
        };
        let has_huge_record = || HugeRecord::below(&*eu.raft.engine, &[]).is_some();
        put("huge", HUGE_VALUE_BYTES).await;
        assert!(has_huge_record());

        let memory = &eu.host.memory;
        let read = memory.charge(Pool::Reads, 140 << 20);
        put("small", 1).await;
        let mut overwrite = put("huge", 1);
        let wait = tokio::time::timeout(Duration::from_millis(500), &mut overwrite);
        assert!(wait.await.is_err() && has_huge_record());
        drop(read);
        overwrite.await;
        assert!(!has_huge_record());
    }

    #[tokio::test]
    async fn waiting_for_a_vector_reports_only_the_missing_entries() {
        let eu = Fixture::new().await;
        let applied = VersionVector::from_iter([(ME, 1)]);
        assert_eq!(eu.raft.reach(&applied, Duration::ZERO).await, Ok(()));
        let ahead = VersionVector::from_iter([(ME, 1), (PEER, 3)]);
        let missing = VersionVector::from_iter([(PEER, 3)]);
        assert_eq!(eu.raft.reach(&ahead, Duration::ZERO).await, Err(missing));
    }
}
