//! Sends oversized commands from a log store, through the network, to a mock follower.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{RPCOption, RaftNetworkFactory as _};
use openraft::raft::AppendEntriesRequest;
use openraft::storage::{IOFlushed, RaftLogReader as _, RaftLogStorage as _};
use openraft::type_config::alias::{DefaultEntryOf, VoteOf};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use atoll_client::{Dialer, NodeClient};
use atoll_core::{ReplicaId, StoreId, Timestamp};
use atoll_node_host::clock::Clock;
use atoll_node_host::disk_health::DiskHealth;
use atoll_node_host::telemetry::Metrics;
use atoll_store::engine::MemoryEngine;
use atoll_store::{Command, Identity, Region};

use super::*;
use crate::levels::{LevelNote, NodeLevels};
use crate::log_store::LogStore;
use crate::member::RegionNode;
use crate::network::{Network, PATH};
use crate::oversized::OVERSIZED_BYTES;
use crate::published::Published;
use crate::{Proposal, append_stream, message};

type Entry = DefaultEntryOf<TypeConfig>;
/// An oversized append that is still unread. The follower responds when the sender is dropped.
type Unread = (Body, oneshot::Sender<()>);

const PATIENCE: Duration = Duration::from_secs(60);

fn id(term: u64, index: u64) -> LogIdOf<TypeConfig> {
    LogIdOf::<TypeConfig>::new(VoteOf::<TypeConfig>::new(term, 1).leader_id, index)
}

fn command(index: u64) -> Arc<Command> {
    // The period is a prime, so a misplaced window changes the bytes.
    let frame: Vec<u8> = Vec::from_iter(0..251_u8).repeat(OVERSIZED_BYTES / 250);
    Arc::new(Command::Remote {
        now: Timestamp(index),
        sender: ReplicaId(1),
        frames: vec![Bytes::from(frame).into()],
    })
}

fn entry(id: LogIdOf<TypeConfig>, command: Arc<Command>) -> Entry {
    Entry::new(id, EntryPayload::Normal(Proposal::encode(command)))
}

async fn follow(State(unread): State<mpsc::Sender<Unread>>, request: Request) -> Bytes {
    let is_oversized: bool = append_stream::oversized_bytes(request.headers()).is_some();
    let body: Body = request.into_body();
    if is_oversized {
        let (respond, responded) = oneshot::channel::<()>();
        let _ = unread.send((body, respond)).await;
        let _ = responded.await;
    } else {
        axum::body::to_bytes(body, usize::MAX).await.unwrap();
    }
    message::appended(&Ok(None), None, None, LevelNote::default())
}

async fn serve(router: axum::Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address: String = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    address
}

struct Leader {
    log: LogStore,
    network: Network,
}

impl Leader {
    fn new(directory: &Path) -> Leader {
        let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
        let identity = Identity {
            store: StoreId(1),
            region: "eu".parse().unwrap(),
            replica: ReplicaId(1),
        };
        Region::form(&*engine, &identity).unwrap();
        let region = Region::open(Arc::clone(&engine)).unwrap().unwrap();
        let published = Arc::new(Published::new(&region, Arc::new(Metrics::off())));
        let (disk, clock) = (
            DiskHealth::new(Work::Threads),
            Clock::new(|| 1 << 40, 0, PATIENCE),
        );
        let network = Network::new(
            NodeClient::new(Dialer::default(), PATIENCE),
            identity,
            BTreeMap::new(),
            None,
            NodeLevels::open(&engine, clock, published, disk.clone()).unwrap(),
            disk.clone(),
            MemoryBudget::default(),
        );
        Leader {
            log: LogStore::open(engine, disk).unwrap(),
            network: network.spooling_in(directory),
        }
    }

    async fn append(&mut self, id: LogIdOf<TypeConfig>) -> Arc<Command> {
        let proposed: Arc<Command> = command(id.index);
        let entries: [Entry; 1] = [entry(id, Arc::clone(&proposed))];
        self.log.append(entries, IOFlushed::noop()).await.unwrap();
        proposed
    }

    /// Replicates as Raft does. The task returns whether the entry was acknowledged.
    async fn replicate(&mut self, index: u64, address: String) -> JoinHandle<bool> {
        let node = RegionNode {
            name: String::new(),
            address,
        };
        let mut follower = self.network.new_client(2, &node).await;
        let request = AppendEntriesRequest::<TypeConfig> {
            vote: VoteOf::<TypeConfig>::new(1, 1),
            prev_log_id: index.checked_sub(1).map(|before| id(1, before)),
            leader_commit: None,
            entries: self
                .log
                .limited_get_log_entries(index, index + 1)
                .await
                .unwrap(),
        };
        tokio::spawn(async move {
            let sending = RaftNetworkV2::<TypeConfig>::append_entries(
                &mut follower,
                request,
                RPCOption::new(PATIENCE),
            );
            matches!(Box::pin(sending).await, Ok(Ok(Some(last))) if last == id(1, index))
        })
    }

    /// Starts a transfer to a new follower, which does not read it yet.
    async fn stall(&mut self, index: u64) -> Transfer {
        let (unread, mut arrivals) = mpsc::channel::<Unread>(1);
        let router: axum::Router = axum::Router::new()
            .route(&format!("{PATH}append"), axum::routing::post(follow))
            .with_state(unread);
        let address: String = serve(router).await;
        let sending: JoinHandle<bool> = self.replicate(index, address).await;
        let unread = tokio::time::timeout(PATIENCE, arrivals.recv()).await;
        Transfer {
            index,
            sending,
            unread: unread.unwrap().unwrap(),
        }
    }
}

struct Transfer {
    index: u64,
    sending: JoinHandle<bool>,
    unread: Unread,
}

impl Transfer {
    async fn assert_intact(self) {
        let (body, respond) = self.unread;
        let bytes: Bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        drop(respond);
        assert!(self.sending.await.unwrap());
        let (read, _) = message::read_append(bytes).unwrap();
        let sent: Entry = entry(id(1, self.index), command(self.index));
        assert_eq!(
            (read.entries.len(), read.entries[0].log_id),
            (1, sent.log_id)
        );
        assert!(codec::entry(&read.entries[0]).unwrap() == codec::entry(&sent).unwrap());
    }
}

#[tokio::test]
async fn stalled_followers_hold_no_copies_and_delay_nobody_with_or_without_files() {
    let directory = tempfile::tempdir().unwrap();
    for (name, window_bytes) in [(".", WINDOW_BYTES), ("missing", REREAD_WINDOW_BYTES)] {
        let mut leader = Leader::new(&directory.path().join(name));
        let mut stalled: Vec<Transfer> = Vec::new();
        for index in 0..2 {
            leader.append(id(1, index)).await;
            stalled.push(leader.stall(index).await);
            assert!(leader.log.oversized.shared(index).is_none());
        }
        leader.stall(1).await.assert_intact().await;
        let applying = leader.log.oversized.turn().await;
        assert!(leader.network.memory.reserved_bytes(Pool::Replication) < 3 * window_bytes);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
        // A transfer from a file needs no further turn.
        let _applying = (window_bytes == WINDOW_BYTES).then_some(applying);
        for transfer in stalled {
            transfer.assert_intact().await;
        }
    }
}

#[tokio::test]
async fn a_proposed_command_is_sent_without_a_turn_and_freed_during_a_transfer() {
    let directory = tempfile::tempdir().unwrap();
    let mut leader = Leader::new(directory.path());
    let proposed: Arc<Command> = leader.append(id(1, 0)).await;
    let applying = leader.log.oversized.turn().await;
    let stalled: Transfer = leader.stall(0).await;
    leader.stall(0).await.assert_intact().await;
    assert!(Arc::into_inner(proposed).is_some());
    drop(applying);
    stalled.assert_intact().await;
}

#[tokio::test]
async fn a_transfer_fails_if_another_leader_replaces_its_entry() {
    let directory = tempfile::tempdir().unwrap();
    let mut leader = Leader::new(directory.path());
    let _proposed: Arc<Command> = leader.append(id(1, 0)).await;
    let stalled: Transfer = leader.stall(0).await;
    let applying = leader.log.oversized.turn().await;
    leader.log.truncate_after(None).await.unwrap();
    let _replacement: Arc<Command> = leader.append(id(2, 0)).await;
    drop(applying);
    let received = axum::body::to_bytes(stalled.unread.0, usize::MAX).await;
    assert!(received.unwrap_or_default().len() < OVERSIZED_BYTES);
    assert!(!stalled.sending.await.unwrap());
}

#[tokio::test]
async fn nothing_is_loaded_for_a_follower_that_rejects_appends() {
    let directory = tempfile::tempdir().unwrap();
    let mut leader = Leader::new(directory.path());
    leader.append(id(1, 0)).await;
    let _applying = leader.log.oversized.turn().await;
    let address: String = serve(axum::Router::new()).await;
    let sending: JoinHandle<bool> = leader.replicate(0, address).await;
    assert!(
        !tokio::time::timeout(PATIENCE, sending)
            .await
            .unwrap()
            .unwrap()
    );
}
