//! A region whose disk is full takes on nothing new, of clients or of other regions, until there is room. A node whose
//! disk is broken says so.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use atoll_api::diagnosis::AWAITING_DISK_SPACE;
use atoll_core::intent::Action;
use atoll_core::{Level, Value};
use atoll_node::{Node, NodeConfig, Running, Surroundings, WriteError};
use atoll_store::engine::{Direction, Family, MemoryEngine, Read as _};
use atoll_store::records::{backlog, deferred};
use atoll_store::{Request, Written};
use atoll_testkit::Port;

use crate::support::{request, until};

const PATIENCE: Duration = Duration::from_secs(20);

async fn start(
    region: &str,
    at: SocketAddr,
    other: (&str, SocketAddr),
) -> (Running, Arc<MemoryEngine>) {
    start_with(region, at, other, "").await
}

async fn start_with(
    region: &str,
    at: SocketAddr,
    (name, address): (&str, SocketAddr),
    more_collections: &str,
) -> (Running, Arc<MemoryEngine>) {
    let text = format!(
        "store: {{name: shop, id: 00000000000000aa}}\nregion: {region}\nlisten: {at}\ndata: /nowhere\n\
         peers: [{{region: {name}, endpoint: \"http://{address}\"}}]\n\
         topology: {{type: AllToAll, regions: [eu, us]}}\ncollections: [{{name: pages, type: Register}}, {{name: carts, type: Map}}{more_collections}]\n"
    );
    let engine = Arc::new(MemoryEngine::new());
    let surroundings = Surroundings {
        engine: Some(engine.clone()),
        ..Surroundings::default()
    };
    let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
    let running = Box::pin(Node::start_in(config, surroundings)).await;
    (running.unwrap(), engine)
}

async fn write(running: &Running) -> Result<Written, WriteError> {
    let request = request("pages", "k", Action::Put(Value::json("1")));
    running.node().write(request).await
}

/// Caught: only clients were refused, and entries of other regions went on until nothing could be flushed any more.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_of_other_regions_wait_until_there_is_room() {
    let ports = [Port::take(), Port::take()];
    let [at_eu, at_us] = ports.each_ref().map(|port| port.address);
    let (eu, disk) = start("eu", at_eu, ("us", at_us)).await;
    let (us, _) = start("us", at_us, ("eu", at_eu)).await;
    let first = write(&us).await.unwrap().session;
    eu.node().raft().reach(&first, PATIENCE).await.unwrap();

    disk.set_free_bytes(0);
    while !matches!(write(&eu).await, Err(WriteError::DiskFull(_))) {
        tokio::time::sleep(Duration::from_millis(25)).await;
    }
    let delete = eu.node().write(request("pages", "k", Action::Delete)).await;
    assert!(delete.unwrap().entry.is_some(), "users can make room");
    write(&us).await.unwrap();
    let remote = us.node().write(request("pages", "k", Action::Delete)).await;
    eu.node()
        .raft()
        .reach(&remote.unwrap().session, PATIENCE)
        .await
        .unwrap();
    let second = write(&us).await.unwrap().session;
    let soon = Duration::from_secs(1);
    assert!(eu.node().raft().reach(&second, soon).await.is_err());
    disk.set_free_bytes(u64::MAX);
    eu.node().raft().reach(&second, PATIENCE).await.unwrap();
    eu.stop().await;
    us.stop().await;
}

/// Caught: only the state was watched, and not the log. The node answered for ever as of then, and called itself ready;
/// and what others may have committed was said to have failed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_log_cannot_be_written_has_failed_and_does_not_know_what_became_of_the_write()
{
    let ports = [Port::take(), Port::take()];
    let [at_eu, at_us] = ports.each_ref().map(|port| port.address);
    let (eu, disk) = start("eu", at_eu, ("us", at_us)).await;
    write(&eu).await.unwrap();
    assert!(eu.node().readiness().ready);
    disk.break_log();
    assert_eq!(write(&eu).await, Err(WriteError::Stopped));
    let why = tokio::time::timeout(PATIENCE, eu.failed()).await.unwrap();
    assert!(why.contains("it is broken"), "{why}");
    assert!(!eu.node().readiness().ready);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deferred_delete_pauses_while_the_reserve_is_used_up() {
    let ports = [Port::take(), Port::take()];
    let [at_eu, at_us] = ports.each_ref().map(|port| port.address);
    let (eu, disk) = start("eu", at_eu, ("us", at_us)).await;
    let (us, _) = start("us", at_us, ("eu", at_eu)).await;
    let node: &Node = eu.node();
    until("the store has the newest level", async || {
        node.catalog().level == Level::NEWEST
    })
    .await;
    let fields = Vec::from_iter((0..9000).map(|n| format!(r#""f{n}": 1"#))).join(",");
    let fill = Action::Ops(format!(r#"{{"put": {{{fields}}}}}"#).into());
    node.write(request("carts", "k", fill)).await.unwrap();

    disk.set_reserve_bytes(1 << 20);
    disk.set_free_bytes(0);
    until("the disk is full", async || {
        node.raft().full_disk().is_some()
    })
    .await;
    // As if it had been admitted just before.
    let delete = request("carts", "k", Action::Delete);
    node.raft().proposer.write(delete).await.unwrap();
    until("the task reports the disk", async || {
        let chores = node.status_with_chores().chores;
        chores
            .iter()
            .any(|one| one.name == "finish-deletes" && one.last_error.is_some())
    })
    .await;
    assert!(deferred::exist(&*disk).unwrap());

    disk.set_free_bytes(u64::MAX);
    until("the delete is finished", async || {
        !deferred::exist(&*disk).unwrap()
    })
    .await;
    eu.stop().await;
    us.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_backlog_leaves_a_part_of_the_reserve_to_deletes() {
    let ports = [Port::take(), Port::take()];
    let [at_eu, at_us] = ports.each_ref().map(|port| port.address);
    let posts =
        ", {name: posts, type: Document, fields: [{path: /tags, each: true, enforce: false}]}";
    let (eu, disk) = start_with("eu", at_eu, ("us", at_us), posts).await;
    let (us, _) = start_with("us", at_us, ("eu", at_eu), posts).await;
    let node: &Node = eu.node();
    until("the index exists at the newest level", async || {
        node.catalog().level == Level::NEWEST && !node.catalog().indexes.is_empty()
    })
    .await;
    disk.set_reserve_bytes(4 << 20);
    disk.set_free_bytes(5 << 19);
    until("the disk is full", async || {
        node.raft().full_disk().is_some()
    })
    .await;
    // As if it had been admitted just before.
    let tags = Value::json(format!(r#"{{"tags": {:?}}}"#, vec![1; 200_000]));
    let put = request("posts", "k", Action::Put(tags));
    node.raft().proposer.write(put).await.unwrap();
    until("the task reports the disk", async || {
        let chores = node.status_with_chores().chores;
        chores
            .iter()
            .any(|one| one.name == "finish-backlogs" && one.last_error.is_some())
    })
    .await;
    assert!(backlog::exists(&*disk).unwrap());
    let delete = request("pages", "k", Action::Delete);
    node.write(delete).await.unwrap();

    disk.set_free_bytes(7 << 19);
    until("the backlog is empty", async || {
        !backlog::exists(&*disk).unwrap()
    })
    .await;
    eu.stop().await;
    us.stop().await;
}

/// The same action for ten keys of 1,000 bytes.
fn batch(collection: &str, action: &Action) -> Request {
    let one =
        |number: u32| request(collection, &format!("{number:x<1000}"), action.clone()).intents;
    Request::new((0..10).flat_map(one).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_room_a_large_write_is_rejected_and_a_large_entry_waits() {
    let ports = [Port::take(), Port::take()];
    let [at_eu, at_us] = ports.each_ref().map(|port| port.address);
    let (eu, disk) = start("eu", at_eu, ("us", at_us)).await;
    let (us, _) = start("us", at_us, ("eu", at_eu)).await;
    let large = batch(
        "pages",
        &Action::Put(Value::json(format!("{:?}", "x".repeat(900_000)))),
    );

    disk.set_free_bytes(20 << 20);
    write(&eu).await.unwrap();
    let rejected = eu.node().write(large.clone()).await;
    assert!(matches!(rejected, Err(WriteError::DiskFull(_))));
    let session = us.node().write(large).await.unwrap().session;
    let raft = eu.node().raft();
    until("the disk counts as full", async || {
        raft.full_disk().is_some()
    })
    .await;
    assert!(raft.reach(&session, Duration::ZERO).await.is_err());

    disk.set_free_bytes(u64::MAX);
    raft.reach(&session, PATIENCE).await.unwrap();
    eu.stop().await;
    us.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_entry_that_only_deletes_does_not_wait_for_room() {
    let ports = [Port::take(), Port::take()];
    let [at_eu, at_us] = ports.each_ref().map(|port| port.address);
    let (eu, disk) = start("eu", at_eu, ("us", at_us)).await;
    let (us, _) = start("us", at_us, ("eu", at_eu)).await;
    for (action, free_bytes) in [
        (Action::Put(Value::json("1")), u64::MAX),
        (Action::Delete, 20 << 20),
    ] {
        disk.set_free_bytes(free_bytes);
        // The keys alone exceed 8 MiB.
        let one =
            |number: u32| request("pages", &format!("{number:x<1000}"), action.clone()).intents;
        let all = Request::new((0..8500).flat_map(one).collect());
        let session = us.node().write(all).await.unwrap().session;
        eu.node().raft().reach(&session, PATIENCE).await.unwrap();
    }
    assert_eq!(eu.node().raft().full_disk(), None);
    eu.stop().await;
    us.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_committed_write_waits_for_room_to_spill() {
    let ports = [Port::take(), Port::take()];
    let [at_eu, at_us] = ports.each_ref().map(|port| port.address);
    let (eu, disk) = start("eu", at_eu, ("us", at_us)).await;
    let slots = || -> usize {
        let mut count: usize = 0;
        let scanned = disk.scan_prefix(Family::State, b"carts", Direction::Forward, &mut |_, _| {
            count += 1;
            ControlFlow::Continue(())
        });
        scanned.unwrap();
        count
    };
    let fields = Vec::from_iter((0..10_000).map(|n| format!(r#""f{n}": 1"#))).join(",");
    let fill = Action::Ops(format!(r#"{{"put": {{{fields}}}}}"#).into());

    disk.set_stages_fit(false);
    assert!(eu.node().write(batch("carts", &fill)).await.is_err());
    assert!(eu.node().raft().group.disk_stalled().is_some());
    assert!(!eu.node().readiness().ready);
    let stopped = eu.node().readiness().writes_stopped.unwrap();
    assert_eq!(stopped.detail, AWAITING_DISK_SPACE);
    assert_eq!(slots(), 0);

    disk.set_stages_fit(true);
    until("the node accepts writes again", async || {
        write(&eu).await.is_ok()
    })
    .await;
    assert!(slots() >= 100_000);
    assert!(!eu.node().raft().group.disk().lacks_space());
    eu.stop().await;
}
