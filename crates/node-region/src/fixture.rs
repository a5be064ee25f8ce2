//! The shared dependencies of components, for unit tests: a single-voter Raft group in memory, without sockets or chores.

use std::collections::BTreeMap;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use atoll_client::{Dialer, NodeClient};
use atoll_core::{Level, ReplicaId, StoreId, VersionVector};
use atoll_node_host::clock::Clock;
use atoll_node_host::config::NodeConfig;
use atoll_node_host::disk_health::DiskHealth;
use atoll_node_host::host::Host;
use atoll_node_host::memory::{MemoryBudget, Plan, Pool};
use atoll_node_host::surroundings::{Surroundings, Work};
use atoll_node_host::telemetry::Metrics;
use atoll_node_raft::levels::NodeLevels;
use atoll_node_raft::member::RegionNode;
use atoll_node_raft::network::Network;
use atoll_node_raft::published::Published;
use atoll_node_raft::{Group, Proposal};
use atoll_store::engine::{Engine, MemoryEngine, RocksEngine, Settings};
use atoll_store::{Command, Identity, Region};

use crate::admission::Admission;
use crate::clock_check::ClockCheck;
use crate::member_view::MemberView;
use crate::peers::Peers;
use crate::peers::board::LinkBoard;
use crate::raft_node::RaftNode;
use crate::rollback::RollbackCheck;

pub(crate) const ME: ReplicaId = ReplicaId(1);
pub(crate) const PEER: ReplicaId = ReplicaId(2);
const CONFIG: &str = "{ store: { name: shop, id: '0000000000000001' }, region: eu, listen: '127.0.0.1:0', data: eu }";
const IN_LINE: Work = Work::InLine {
    sync_after: || Duration::ZERO,
};

/// The leader of region `eu`, which is the only member of a store at the newest feature level.
pub(crate) struct Fixture {
    pub(crate) host: Arc<Host>,
    pub(crate) raft: Arc<RaftNode>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) board: Arc<LinkBoard>,
    pub(crate) members: Arc<MemberView>,
    pub(crate) time: Arc<ClockCheck>,
    pub(crate) rollback: Arc<RollbackCheck>,
    pub(crate) admission: Arc<Admission>,
}

impl Fixture {
    pub(crate) async fn new() -> Fixture {
        Fixture::with_memory(MemoryBudget::default()).await
    }

    /// With a memory limit of 256 MiB.
    pub(crate) async fn small() -> Fixture {
        Fixture::with_memory(small_budget()).await
    }

    /// Like [`Fixture::small`], but links can keep frames in temporary files. Raft still runs inline.
    pub(crate) async fn small_with_files() -> Fixture {
        Fixture::create(small_budget(), Work::Threads).await
    }

    pub(crate) async fn with_memory(memory: MemoryBudget) -> Fixture {
        Fixture::create(memory, IN_LINE).await
    }

    /// Stops Raft and starts a new node on the same engine.
    pub(crate) async fn restart(self) -> Fixture {
        Box::pin(self.raft.group.stop()).await;
        let memory = MemoryBudget::new(*self.host.memory.plan());
        let engine: Arc<dyn Engine> = Arc::clone(&self.raft.engine);
        Fixture::open(engine, memory, self.host.surroundings.work).await
    }

    async fn create(memory: MemoryBudget, work: Work) -> Fixture {
        Fixture::form(Arc::new(MemoryEngine::new()), memory, work).await
    }

    /// With an engine that knows the sizes of huge records.
    pub(crate) async fn on_disk(directory: &Path, limit_bytes: usize) -> Fixture {
        let engine = RocksEngine::open(directory, &Settings::default()).unwrap();
        let memory = MemoryBudget::new(Plan::new(None, Some(limit_bytes)));
        Fixture::form(Arc::new(engine), memory, IN_LINE).await
    }

    async fn form(engine: Arc<dyn Engine>, memory: MemoryBudget, work: Work) -> Fixture {
        Region::form(&*engine, &identity()).unwrap();
        let fixture = Fixture::open(engine, memory, work).await;
        let (now, level) = (fixture.host.clock.timestamp(), Level::NEWEST);
        fixture.commit(Command::Announce { now }).await;
        fixture.commit(Command::Level { now, level }).await;
        fixture
    }

    async fn open(engine: Arc<dyn Engine>, memory: MemoryBudget, work: Work) -> Fixture {
        let surroundings = Surroundings {
            engine: Some(Arc::clone(&engine)),
            work,
            ..Surroundings::default()
        };
        let mut config = NodeConfig::from_yaml("eu.yaml", CONFIG).unwrap();
        if matches!(work, Work::Threads) {
            // Links unlink their files at once, so nothing needs cleanup.
            config.data = std::env::temp_dir();
        }
        let clock = Clock::new(surroundings.wall_ms, 0, Duration::from_secs(60));
        let host = Host::new(
            config,
            surroundings,
            clock,
            None,
            Arc::new(Metrics::off()),
            memory,
        );
        let raft = Box::pin(start_raft(&host, engine)).await;
        let peers = Arc::new(Peers::new(raft.replica()));
        let max_lag = host.config.objectives.max_lag.as_duration();
        let board = Arc::new(LinkBoard::new(&host.config.region, max_lag));
        let members = MemberView::new(&host, &raft, &peers, &board).unwrap();
        let time = ClockCheck::new(&host, &raft, &peers);
        let rollback = RollbackCheck::new(&host, &raft, &peers, &members);
        let admission = Admission::new(&host, &raft, &members, &rollback, &time);
        Fixture {
            host,
            raft,
            peers,
            board,
            members,
            time,
            rollback,
            admission,
        }
    }

    pub(crate) async fn commit(&self, command: Command) {
        let (group, proposal) = (&self.raft.group, Proposal::new(command));
        Box::pin(group.propose_as_leader(&proposal)).await.unwrap();
    }

    /// Runs a reader of the log, which must reserve memory, wait for a large write, and free the memory again.
    pub(crate) async fn expect_reading_turn<F: Future + Unpin>(&self, mut reader: F) -> F::Output {
        const WRITE_BYTES: usize = 20 << 20;
        let memory: &MemoryBudget = &self.host.memory;
        let write = memory.reserve_committed(WRITE_BYTES, 0).await;
        std::future::poll_fn(|context| {
            let is_waiting: bool = Pin::new(&mut reader).poll(context).is_pending();
            assert!(is_waiting, "the reader did not wait for its turn");
            if memory.reserved_bytes(Pool::Apply) > WRITE_BYTES {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
        drop(write);
        let output: F::Output = reader.await;
        assert_eq!(memory.reserved_bytes(Pool::Apply), 0);
        output
    }

    /// Simulates a heartbeat in which [`PEER`] reports `count` entries of `origin`.
    pub(crate) fn peer_reports(&self, origin: ReplicaId, count: u64) {
        let vector = VersionVector::from_iter([(origin, count)]);
        let peers = &self.peers;
        peers.heard(PEER, self.host.clock.elapsed());
        peers.learn(|knowledge| knowledge.learn(PEER, &vector));
    }
}

fn small_budget() -> MemoryBudget {
    MemoryBudget::new(Plan::new(None, Some(256 << 20)))
}

fn identity() -> Identity {
    Identity {
        store: StoreId(1),
        region: "eu".parse().unwrap(),
        replica: ME,
    }
}

async fn start_raft(host: &Arc<Host>, engine: Arc<dyn Engine>) -> Arc<RaftNode> {
    let identity: Identity = identity();
    let region = Region::open(Arc::clone(&engine)).unwrap().unwrap();
    let published = Arc::new(Published::new(&region, Arc::clone(&host.metrics)));
    let (work, clock) = (IN_LINE, host.clock.clone());
    let disk = DiskHealth::new(work);
    let levels = NodeLevels::open(&engine, clock, Arc::clone(&published), disk.clone()).unwrap();
    let client = NodeClient::new(Dialer::default(), Duration::from_secs(1));
    let (me, reach) = (RegionNode::default(), BTreeMap::new());
    let network = Network::new(
        client.clone(),
        identity.clone(),
        reach,
        None,
        levels,
        disk,
        host.memory.clone(),
    );
    let founders = BTreeMap::from([(1, me.clone())]);
    let group = Group::start(region, published.clone(), 1, founders, network, None, work);
    let group = group.await.unwrap();
    RaftNode::new(host, identity, me, published, engine, group, client).0
}
