//! A region of three nodes in one process, whose disks are in memory and do as the test says.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

mod access_replay;
mod rollback_after_crash;

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use atoll_api::http::{NodeRole, Problem, Reason, header};
use atoll_core::Value;
use atoll_core::intent::Action;
use atoll_node::{Node, NodeConfig, Running, Surroundings, WriteError};
use atoll_store::Written;
use atoll_store::engine::{
    Batch, Direction, Disk, Engine, EngineError, Family, MemoryEngine, Read, Visit,
};
use atoll_testkit::Port;
use bytes::Bytes;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::support::{PATIENCE, request, until};

/// Commands that stay in the log, and those that pass while a state is read.
const KEPT: u64 = 20;
const PASSING: u64 = 10 * KEPT;

/// A disk from which a copy of the state is read slowly, and the state itself not before it is let go.
#[derive(Default)]
struct Slow {
    inner: MemoryEngine,
    appends: Arc<AtomicU64>,
    copies: AtomicU64,
    has_fast_copies: bool,
    is_held: AtomicBool,
    /// Reads that wait, and those that waited in vain.
    waiting: AtomicU64,
    in_vain: AtomicU64,
    syncs_hang: AtomicBool,
    /// Whether changes of keys hang in apply.
    applies_hang: AtomicBool,
    /// Whether queries of the file system hang.
    queries_hang: AtomicBool,
}

impl Slow {
    fn block_while(&self, hangs: &AtomicBool) {
        let began = Instant::now();
        while hangs.load(Ordering::Relaxed) {
            if began.elapsed() > PATIENCE {
                self.in_vain.fetch_add(1, Ordering::Relaxed);
                hangs.store(false, Ordering::Relaxed);
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    fn wait(&self) {
        if !self.is_held.load(Ordering::Relaxed) {
            return;
        }
        self.waiting.fetch_add(1, Ordering::Relaxed);
        if !passes(|| !self.is_held.load(Ordering::Relaxed)) {
            self.in_vain.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Blocks its thread until something is so, or for long enough to see that it never will be.
fn passes(is_so: impl Fn() -> bool) -> bool {
    let began = Instant::now();
    while !is_so() && began.elapsed() < Duration::from_secs(5) {
        std::thread::sleep(Duration::from_millis(1));
    }
    is_so()
}

/// A copy of the state: is not read to its end before so many more commands were logged.
struct SlowCopy {
    inner: Arc<dyn Read>,
    appends: Arc<AtomicU64>,
    until: u64,
}

impl Read for SlowCopy {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.inner.get(family, key)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        passes(|| self.appends.load(Ordering::Relaxed) >= self.until);
        self.inner.scan(family, from, to, direction, visit)
    }
}

impl Read for Slow {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.inner.get(family, key)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        if family == Family::State {
            self.wait();
        }
        self.inner.scan(family, from, to, direction, visit)
    }
}

impl Engine for Slow {
    fn with_snapshot(&self, read: &mut dyn FnMut(&dyn Read)) {
        self.inner.with_snapshot(read);
    }

    fn commit(&self, batch: &Batch) -> Result<(), EngineError> {
        if batch.touches(Family::State) {
            self.block_while(&self.applies_hang);
        }
        self.inner.commit(batch)
    }

    fn append(&self, batch: &Batch, sync: bool) -> Result<(), EngineError> {
        if !batch.is_empty() {
            self.appends.fetch_add(1, Ordering::Relaxed);
        }
        if sync {
            self.block_while(&self.syncs_hang);
        }
        self.inner.append(batch, sync)
    }

    fn checkpoint(&self) -> Result<Arc<dyn Read>, EngineError> {
        self.copies.fetch_add(1, Ordering::Relaxed);
        if self.has_fast_copies {
            return self.inner.checkpoint();
        }
        Ok(Arc::new(SlowCopy {
            inner: self.inner.checkpoint()?,
            appends: Arc::clone(&self.appends),
            until: self.appends.load(Ordering::Relaxed) + PASSING,
        }))
    }

    fn flush(&self) -> Result<(), EngineError> {
        self.block_while(&self.syncs_hang);
        self.inner.flush()
    }

    fn unflushed_bytes(&self) -> Result<u64, EngineError> {
        self.inner.unflushed_bytes()
    }

    fn disk(&self) -> Result<Disk, EngineError> {
        self.block_while(&self.queries_hang);
        self.inner.disk()
    }

    fn writable(&self) -> Result<(), EngineError> {
        self.block_while(&self.queries_hang);
        self.inner.writable()
    }
}

struct Region {
    /// What arrives is put into files all the same.
    places: [TempDir; 3],
    ports: [Port; 3],
    disks: [Arc<Slow>; 3],
    extra_config: &'static str,
    commands_kept: u64,
}

impl Region {
    fn new() -> Region {
        Region {
            places: std::array::from_fn(|_| tempfile::tempdir().unwrap()),
            ports: std::array::from_fn(|_| Port::take()),
            disks: Default::default(),
            extra_config: "",
            commands_kept: KEPT,
        }
    }

    async fn start(&self, node: usize) -> Running {
        let address = |node: usize| format!("http://{}", self.ports[node].address);
        let nodes = [0, 1, 2].map(|i| format!("{{name: eu-{i}, address: \"{}\"}}", address(i)));
        let text = format!(
            "store: {{name: shop, id: 00000000000000aa}}\nregion: eu\nlisten: {}\ndata: {}\n\
             node: {{name: eu-{node}, address: \"{}\"}}\nnodes: [{}]\n\
             collections: [{{name: pages, type: Register}}, {{name: tags, type: Set}}]\ntesting: {{commandsKept: {}}}\n",
            self.ports[node].address,
            self.places[node].path().display(),
            address(node),
            nodes.join(", "),
            self.commands_kept,
        );
        let surroundings = Surroundings {
            engine: Some(self.disks[node].clone()),
            ..Surroundings::default()
        };
        let config = NodeConfig::from_yaml("node.yaml", &(text + self.extra_config)).unwrap();
        let running = Box::pin(Node::start_in(config, surroundings)).await;
        running.unwrap()
    }

    async fn get(&self, node: usize, path: &str) -> reqwest::Response {
        reqwest::get(format!("http://{}{path}", self.ports[node].address))
            .await
            .unwrap()
    }

    /// Like [`Region::started`], once all nodes are ready.
    async fn ready(&self) -> [(usize, Running); 3] {
        let nodes = self.started().await;
        until("all nodes are ready", async || {
            nodes.iter().all(|(_, node)| node.node().readiness().ready)
        })
        .await;
        leader_first(nodes).await
    }

    /// All three, the leader first.
    async fn started(&self) -> [(usize, Running); 3] {
        let (a, b, c) = tokio::join!(self.start(0), self.start(1), self.start(2));
        leader_first([(0, a), (1, b), (2, c)]).await
    }
}

/// Waits until both other nodes follow one leader. The founders all campaign at once, so the first winner may not last.
async fn leader_first(mut nodes: [(usize, Running); 3]) -> [(usize, Running); 3] {
    until("all nodes have the same leader", async || {
        nodes.sort_by_cached_key(|(_, node)| !leads(node));
        let [first, others @ ..] = nodes.each_ref().map(|(_, node)| &node.node().raft().group);
        first.has_taken_over()
            && others
                .iter()
                .all(|other| other.leader().is_some_and(|(id, _)| id == first.me))
    })
    .await;
    nodes
}

fn leads(running: &Running) -> bool {
    let me = &running.node().config().node.as_ref().unwrap().name;
    let mut nodes = running.node().nodes().into_iter();
    nodes.any(|node| node.role == NodeRole::Leader && node.name == *me)
}

async fn write(node: &Node) -> Result<Written, WriteError> {
    change(node, "pages", Action::Put(Value::json("1"))).await
}

async fn until_writable(node: &Node) {
    until("a write is taken", async || write(node).await.is_ok()).await;
}

async fn change(node: &Node, collection: &str, action: Action) -> Result<Written, WriteError> {
    node.write(request(collection, "k", action)).await
}

/// A region of which one node is away, while the others write so much that it has to be sent the state.
struct OneAway {
    region: Region,
    first: usize,
    away: usize,
    leader: Running,
    other: Running,
    writer: JoinHandle<()>,
}

impl OneAway {
    async fn new() -> OneAway {
        let region = Region::new();
        let [(first, leader), (away, follower), (_, other)] = region.started().await;
        until_writable(leader.node()).await;
        follower.stop().await;
        let node = leader.node().clone();
        let writer = tokio::spawn(async move { while write(&node).await.is_ok() {} });
        let away = OneAway {
            region,
            first,
            away,
            leader,
            other,
            writer,
        };
        // The leader offers it the state as soon as the log has nothing of what it lacks any more.
        let before = away.copies();
        until("the state is copied", async || away.copies() > before).await;
        away
    }

    /// What the node that is away lacks.
    fn behind(&self) -> u64 {
        let name = format!("eu-{}", self.away);
        let mut nodes = self.leader.node().nodes().into_iter();
        let node = nodes.find(|node| node.name == name);
        node.and_then(|node| node.commands_behind).unwrap_or(0)
    }

    /// How often the leader copied its state.
    fn copies(&self) -> u64 {
        self.region.disks[self.first].copies.load(Ordering::Relaxed)
    }

    /// Starts the node, which catches up; meanwhile `happens`.
    async fn back(self, happens: impl AsyncFn(&OneAway)) {
        let follower = self.region.start(self.away).await;
        happens(&self).await;
        until("it has caught up", async || self.behind() < KEPT).await;
        self.writer.abort();
        for node in [follower, self.other, self.leader] {
            node.stop().await;
        }
    }
}

/// Caught: what followed the state was purged while it was sent, so the node was sent the next one, for as long as
/// there were writes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_sent_the_state_catches_up_under_writes() {
    OneAway::new().await.back(async |_| ()).await;
}

/// Caught: a copy of the state five times a second, for as long as the node was away.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_away_is_offered_the_state_now_and_then() {
    let one_away = OneAway::new().await;
    let (before, began) = (one_away.copies(), Instant::now());
    until("the state is copied again", async || {
        one_away.copies() > before
    })
    .await;
    assert!(began.elapsed() > Duration::from_secs(4));
    one_away.back(async |_| ()).await;
}

/// Caught: a node that had no room for the state ended when it had arrived.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_room_for_the_state_waits_for_some() {
    let one_away = OneAway::new().await;
    let disk = Arc::clone(&one_away.region.disks[one_away.away]);
    disk.inner.set_free_bytes(0);
    let refuses = async |one_away: &OneAway| {
        let before = one_away.copies();
        // The second copy is made when the first was refused.
        until("the state is copied again", async || {
            one_away.copies() > before + 1
        })
        .await;
        disk.inner.set_free_bytes(u64::MAX);
    };
    one_away.back(refuses).await;
}

/// Caught: only the leader's own disk was asked. The followers' ran out of room, and the region stood still.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_are_refused_when_a_majority_has_no_room_for_them() {
    let region = Region::new();
    let nodes = region.started().await;
    // On a busy machine another node may lead at any look.
    let write_with = async |full: usize| {
        let (first, leader) = nodes.iter().find(|(_, node)| leads(node))?;
        for behind in 0..nodes.len() {
            let free = if (1..=full).contains(&behind) {
                0
            } else {
                u64::MAX
            };
            region.disks[(first + behind) % nodes.len()]
                .inner
                .set_free_bytes(free);
        }
        Some(write(leader.node()).await)
    };
    until("a write is taken", async || {
        matches!(write_with(0).await, Some(Ok(_)))
    })
    .await;
    until(
        "a write is refused for both followers",
        async || match write_with(2).await {
            Some(Err(WriteError::DiskFull(why))) => {
                (0..3)
                    .filter(|node| why.contains(&format!("eu-{node}: ")))
                    .count()
                    == 2
            }
            _ => false,
        },
    )
    .await;
    until("one follower with room is enough", async || {
        matches!(write_with(1).await, Some(Ok(_)))
    })
    .await;
    for (_, node) in nodes.into_iter().rev() {
        node.stop().await;
    }
}

/// Caught: it was applied on the thread that serves everything, where there is one. Nobody heard of the leader
/// meanwhile, and another one was elected, which applied the same.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_command_that_takes_long_keeps_nobody_waiting() {
    let region = Region::new();
    let [(first, leader), (_, a), (_, b)] = region.started().await;
    until_writable(leader.node()).await;
    let disk = &region.disks[first];
    disk.is_held.store(true, Ordering::Relaxed);
    let node = leader.node().clone();
    let deleting = tokio::spawn(async move { change(&node, "tags", Action::Delete).await });
    until("a read waits", async || {
        disk.waiting.load(Ordering::Relaxed) > 0
    })
    .await;
    disk.is_held.store(false, Ordering::Relaxed);
    deleting.await.unwrap().unwrap();
    assert_eq!(disk.in_vain.load(Ordering::Relaxed), 0);
    for node in [a, b, leader] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_leader_with_a_hung_disk_responds_to_probes_is_replaced_and_recovers() {
    let region = Region::new();
    let [(first, hung), (_, a), (_, b)] = region.ready().await;
    let disk = &region.disks[first];
    disk.syncs_hang.store(true, Ordering::Relaxed);
    // The outcome depends on whether the followers commit the write, but there must be one.
    let _ = write(hung.node()).await;
    until("the node is not ready", async || {
        region.get(first, "/readyz").await.status() == 503
    })
    .await;

    disk.queries_hang.store(true, Ordering::Relaxed);
    assert_eq!(region.get(first, "/healthz").await.status(), 200);
    let metrics = region.get(first, "/metrics").await.text().await.unwrap();
    assert!(
        metrics
            .lines()
            .any(|line| line.starts_with("atoll_disk_stalled") && line.ends_with(" 1"))
    );
    assert_eq!(write(hung.node()).await, Err(WriteError::DiskStalled));
    until("another node commits", async || {
        write(a.node()).await.is_ok() || write(b.node()).await.is_ok()
    })
    .await;
    until("the node stops leading", async || {
        !hung.node().raft().group.leads()
    })
    .await;
    until("the node is named", async || {
        let overview = a.node().overview().await;
        overview
            .findings
            .iter()
            .any(|found| found.name == "DiskStalled" && found.subject == format!("eu-{first}"))
    })
    .await;

    disk.queries_hang.store(false, Ordering::Relaxed);
    disk.syncs_hang.store(false, Ordering::Relaxed);
    until("the node recovers", async || {
        hung.node().readiness().ready && hung.node().vector() == a.node().vector()
    })
    .await;
    assert_eq!(disk.in_vain.load(Ordering::Relaxed), 0);
    for node in [hung, a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_blocked_call_other_than_a_sync_stalls_and_detaches_the_node() {
    let region = Region::new();
    let [(_, a), (_, b), (last, hung)] = region.ready().await;
    let (disk, group) = (&region.disks[last], hung.node().raft().group.clone());
    disk.queries_hang.store(true, Ordering::Relaxed);
    until("the stall is detected", async || {
        group.disk_stalled().is_some()
    })
    .await;
    assert!(group.is_detached());
    assert_eq!(region.get(last, "/readyz").await.status(), 503);
    disk.queries_hang.store(false, Ordering::Relaxed);
    until("the node recovers", async || !group.is_detached()).await;
    for node in [hung, b, a] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_idle_follower_detects_its_hung_disk_and_can_be_stopped() {
    let region = Region::new();
    let [(_, a), (_, b), (last, hung)] = region.ready().await;
    let disk = &region.disks[last];
    disk.syncs_hang.store(true, Ordering::Relaxed);
    until("the stall is detected", async || {
        hung.node().raft().group.disk_stalled().is_some()
    })
    .await;
    assert!(!hung.node().readiness().ready);
    hung.stop().await;
    assert_eq!(disk.in_vain.load(Ordering::Relaxed), 0);
    disk.syncs_hang.store(false, Ordering::Relaxed);
    for node in [b, a] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_a_quorum_says_so_and_is_not_ready_after_a_restart() {
    let region = Region::new();
    let [(_, a), (_, b), (last, alone)] = region.ready().await;
    for node in [b, a] {
        node.stop().await;
    }
    until("writes are reported as stopped", async || {
        alone
            .node()
            .readiness()
            .writes_stopped
            .is_some_and(|stopped| stopped.reason == "NoLeader")
    })
    .await;
    assert!(!alone.node().raft().group.can_commit());
    alone.stop().await;
    let restarted = region.start(last).await;
    assert!(!restarted.node().readiness().ready);
    restarted.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_a_quorum_ends_feeds_and_disconnects_a_subscriber_that_pings() {
    let mut region = Region::new();
    region.extra_config = "redis: {listen: \"127.0.0.1:0\", databases: [cache]}\n";
    let [(_, a), (_, b), (last, alone)] = region.ready().await;
    let changes = region.get(last, "/v1/changes?follow=true").await;
    let conflicts = region.get(last, "/v1/conflicts?follow=true").await;
    let mut redis = TcpStream::connect(alone.redis_address().unwrap())
        .await
        .unwrap();
    redis.write_all(b"SUBSCRIBE news\r\n").await.unwrap();
    assert_eq!(redis.read_u8().await.unwrap(), b'*');
    for node in [b, a] {
        node.stop().await;
    }
    until("the subscriber is disconnected", async || {
        redis.write_all(b"PING\r\n").await.is_err()
            || matches!(redis.read(&mut [0; 256]).await, Ok(0) | Err(_))
    })
    .await;
    for feed in [changes, conflicts] {
        assert_eq!(feed.status(), 200);
        assert!(tokio::time::timeout(PATIENCE, feed.bytes()).await.is_ok());
    }
    alone.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_on_a_slow_disk_ends_at_its_timeout_before_the_disk_counts_as_stalled() {
    let (region, client) = (Region::new(), reqwest::Client::new());
    let nodes = region.ready().await;
    // An election or a pause of the process spoils an attempt.
    until("a write times out before the stall", async || {
        let Some((first, leader)) = nodes.iter().find(|(_, node)| leads(node)) else {
            return false;
        };
        if write(leader.node()).await.is_err() {
            return false;
        }
        for disk in &region.disks {
            disk.syncs_hang.store(true, Ordering::Relaxed);
        }
        let url = format!(
            "http://{}/v1/collections/pages/keys/k",
            region.ports[*first].address
        );
        let put = client.put(url).header(header::TIMEOUT, "100ms");
        let response = put.json(&2).send().await.unwrap();
        let stalled = leader.node().raft().group.disk_stalled();
        for disk in &region.disks {
            disk.syncs_hang.store(false, Ordering::Relaxed);
        }
        let problem: Problem = response.json().await.unwrap();
        problem.reason() == Some(Reason::OutcomeUnknown) && stalled.is_none()
    })
    .await;
    for (_, node) in nodes.into_iter().rev() {
        node.stop().await;
    }
}

/// Caught: a leader that refused connections from the first signal on, while Services still sent them to it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_leaves_hands_over_at_once_and_hands_on_what_still_comes() {
    let region = Region::new();
    let [(first, leader), (_, a), (_, b)] = region.started().await;
    until_writable(leader.node()).await;
    let key = format!(
        "http://{}/v1/collections/pages/keys/k",
        region.ports[first].address
    );
    let (forget, forgotten) = oneshot::channel::<()>();
    let leaving = tokio::spawn(leader.leave(async { drop(forgotten.await) }));
    until("another node leads", async || leads(&a) || leads(&b)).await;
    for _ in 0..20 {
        // Each by a connection of its own.
        let put = reqwest::Client::new().put(&key).json("still here");
        assert_eq!(put.send().await.unwrap().status(), 200);
    }
    forget.send(()).unwrap();
    leaving.await.unwrap();
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_early_write_does_not_replace_the_announcement_of_the_region() {
    // The leader waits for this peer before it announces the region.
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap();
    let mut region = Region::new();
    region.extra_config = format!(
        "peers: [{{region: us, endpoint: \"http://{address}\"}}]\nlinks: [{{from: us, carries: OwnEntries}}]\n"
    )
    .leak();
    let nodes = Box::pin(region.started()).await;
    let mut state = None;
    until("a write is accepted", async || {
        let Some((_, leader)) = nodes.iter().find(|(_, node)| leads(node)) else {
            return false;
        };
        let node = leader.node();
        let declared = node.config().declared_collections().unwrap().unwrap();
        let specs = declared.into_iter().map(Into::into).collect();
        let is_written =
            Box::pin(node.configure(specs)).await.is_ok() && Box::pin(write(node)).await.is_ok();
        state = node.catalog().regions.state(node.replica());
        is_written
    })
    .await;
    assert_eq!(state, Some(atoll_core::MemberState::Active));
    for (_, node) in nodes {
        node.stop().await;
    }
}
