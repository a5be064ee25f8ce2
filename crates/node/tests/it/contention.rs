//! Links, log readers and message buffers beside a large write. A reservation stands for that write.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::sync::Arc;
use std::time::Duration;

use atoll_api::advice::Advice;
use atoll_core::intent::Action;
use atoll_core::wire::pb;
use atoll_core::{ReplicaId, Value, VersionVector};
use atoll_node::{Node, NodeConfig, Running, Surroundings};
use atoll_node_data::EphemeralMessage;
use atoll_node_host::memory::{Backlog, MemoryBudget, Pool, Reservation};
use atoll_store::Request;
use atoll_store::engine::MemoryEngine;
use atoll_testkit::Port;
use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use prost::Message as _;
use prost::encoding::encode_varint;
use rand::distr::{Alphanumeric, SampleString as _};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;

use crate::support::request;

const MIB: usize = 1 << 20;
/// Shorter than the time after which messages expire, which would also free their memory.
const PATIENCE: Duration = Duration::from_secs(20);
const ALONE: &str = "region: eu\nlisten: 127.0.0.1:0\ndata: /nowhere\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_incoming_entry_waits_on_disk_for_its_turn() {
    let pair: Pair = Box::pin(Pair::start()).await;
    let target: &Node = pair.target.node();
    let budget: &MemoryBudget = &target.host().memory;
    let write: Reservation = budget.admit_to_apply(50 * MIB, 0).await.unwrap();
    put(&pair.source, &["a", "b", "c", "d"], MIB / 2).await;
    let session: VersionVector = put(&pair.source, &["e"], 1).await;
    until("the batch has arrived, but is not decoded", || {
        let links = target.gauges().links;
        links
            .iter()
            .any(|link| link.queue_bytes > 2 * MIB as u64 && link.queue_entries == 0)
    })
    .await;
    assert!(budget.reserved_bytes(Pool::Replication) < MIB);
    assert!(!target.vector().covers_all(&session));

    drop(write);
    target.raft().reach(&session, PATIENCE).await.unwrap();
    until("the turn is free", || {
        budget.reserved_bytes(Pool::Apply) == 0
    })
    .await;
    Box::pin(pair.stop()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_node_sheds_held_and_incomplete_messages() {
    let pair: Pair = Box::pin(Pair::start()).await;
    let budget: &MemoryBudget = &pair.target.node().host().memory;
    let subscriber: TcpStream = redis(&pair.target, "SUBSCRIBE news\r\n").await;
    let never = VersionVector::from_iter([(ReplicaId(7), 1)]);
    let message = |channel: &'static str, header: &[u8]| EphemeralMessage {
        channel: Bytes::from(channel),
        payload: Bytes::from([header, "x".repeat(32 << 10).as_bytes()].concat()),
        after: Bytes::from(pb::Vector::from(&never).encode_to_vec()),
        ..EphemeralMessage::default()
    };
    // 3 MiB that wait for an unknown region's write, and the first 3 MiB of a message with 200 fragments.
    let mut messages: Vec<EphemeralMessage> =
        vec![message("\0redis", b"\0\0\0\0\0\0\0\x04news"); 96];
    messages.extend((0..96_u8).map(|index| message("\0redis/fragments", &[0, index, 0, 200])));
    pair.source.node().ephemeral().announce_all(messages);
    let held = || -> usize { budget.backlog_bytes(Backlog::Held) };
    let incomplete = || -> usize { budget.backlog_bytes(Backlog::Incomplete) };
    until("all messages have arrived", || incomplete() == 3 * MIB).await;
    assert!(held() >= 3 * MIB);

    let write: Reservation = exhaust(budget);
    until("the incomplete message is dropped", || incomplete() == 0).await;
    until("held messages are dropped", || held() <= 2 * MIB).await;
    drop((write, subscriber));
    Box::pin(pair.stop()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn advice_reads_the_log_in_its_turn() {
    let running: Running = Box::pin(start(ALONE)).await;
    let budget: MemoryBudget = running.node().host().memory.clone();
    let write = budget.reserve_committed(20 * MIB, 0).await;
    let url: String = format!("http://{}/v1/advice", running.address());
    let advice = tokio::spawn(reqwest::Client::new().get(url).send());
    until("the reader reserves memory", || {
        assert!(!advice.is_finished(), "the reader did not wait");
        budget.reserved_bytes(Pool::Apply) > 20 * MIB
    })
    .await;
    drop(write);
    assert!(advice.await.unwrap().unwrap().status().is_success());
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn advice_over_many_long_keys_continues_in_a_second_report() {
    let running: Running = Box::pin(start(ALONE)).await;
    let client = reqwest::Client::new();
    let url = |path: &str| format!("http://{}/v1/{path}", running.address());
    put(&running, &["first"], 1).await;
    let first = client.get(url("collections/pages/keys/first")).send().await;
    let context = first.unwrap().headers()["atoll-context"].clone();
    // Both writes of a key have the same context, so they conflict.
    for part in 0..20 {
        let operations = Vec::from_iter((0..1000).map(|n| {
            let key = format!("{:01000}", part / 2 * 1000 + n);
            json!({"collection": "pages", "key": key, "put": part, "context": context.to_str().unwrap()})
        }));
        let batch = client
            .post(url("batch"))
            .header("content-type", "application/json")
            .header("atoll-timeout", "60s")
            .body(json!({"operations": operations}).to_string());
        batch.send().await.unwrap().error_for_status().unwrap();
    }
    let report = async |query: &str| -> Advice {
        let response = client.get(url(&format!("advice{query}"))).send().await;
        serde_json::from_slice(&response.unwrap().bytes().await.unwrap()).unwrap()
    };
    let first: Advice = report("").await;
    let second: Advice = report(&format!("?since={}", first.next.unwrap())).await;
    let counts = [&first.collections, &second.collections].map(|all| all[0].conflicts);
    assert_eq!((counts, second.next), ([9000, 1000], None));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expiry_notifications_read_the_log_in_their_turn() {
    let running: Running = Box::pin(start(ALONE)).await;
    let budget: MemoryBudget = running.node().host().memory.clone();
    let admin: TcpStream = redis(&running, "CONFIG SET notify-keyspace-events Ex\r\n").await;
    let subscriber: TcpStream = redis(&running, "SUBSCRIBE __keyevent@0__:expired\r\n").await;
    let write = budget.reserve_committed(20 * MIB, 0).await;
    atoll_testkit::until("the reader reserves memory", PATIENCE, async || {
        // The reader skips the entries from before its start.
        put(&running, &["a"], 1).await;
        (budget.reserved_bytes(Pool::Apply) > 20 * MIB).then_some(())
    })
    .await;
    drop((write, admin, subscriber));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_yjs_client_is_charged_and_gives_way() {
    let running: Running = Box::pin(start(ALONE)).await;
    let budget: MemoryBudget = running.node().host().memory.clone();
    // A room serves its members in this order.
    let mut slow = Box::pin(join(&running)).await;
    let mut fast = Box::pin(join(&running)).await;
    let mut clock: u8 = 1;
    while budget.reserved_bytes(Pool::Clients) < 2 * MIB {
        assert!(clock < 127, "unread messages are not charged");
        move_cursors(&mut fast, clock, 30_000).await;
        clock += 1;
    }

    let write: Reservation = exhaust(&budget);
    move_cursors(&mut fast, clock, 1).await;
    drop(write);
    let closed = async {
        while let Some(Ok(message)) = slow.next().await
            && !message.is_close()
        {}
    };
    // The idle timeout is longer.
    tokio::time::timeout(PATIENCE, closed).await.unwrap();
    until("the memory is free", || {
        budget.reserved_bytes(Pool::Clients) < MIB
    })
    .await;
    drop((slow, fast));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_read_runs_between_two_large_writes() {
    let running: Running = Box::pin(start(ALONE)).await;
    let budget: MemoryBudget = running.node().host().memory.clone();
    redis(&running, "SETBIT large 40000000 1\r\n").await;
    let first: Reservation = budget.admit_to_apply(140 * MIB, 0).await.unwrap();
    let second = async {
        until("the read waits", || budget.has_read_turn()).await;
        // The read joins the queue just after it claims the turn.
        redis(&running, "SET small 1\r\n").await;
        drop(first);
        budget.admit_to_apply(140 * MIB, 0).await
    };
    let (_read, second) = tokio::join!(redis(&running, "BITCOUNT large\r\n"), second);
    assert!(second.is_ok());
    assert_eq!(budget.rejections(Pool::Reads), 0);
    running.stop().await;
}

/// Two regions. The link from `source` to `target` is open.
struct Pair {
    source: Running,
    target: Running,
    _ports: [Port; 2],
    _data: tempfile::TempDir,
}

impl Pair {
    async fn start() -> Pair {
        let (ports, data) = ([Port::take(), Port::take()], tempfile::tempdir().unwrap());
        let config = |own: usize, region: &str, peer: &str| -> String {
            let directory = data.path().join(region);
            std::fs::create_dir(&directory).unwrap();
            format!(
                "region: {region}\nlisten: {}\ndata: {}\npeers: [{{region: {peer}, endpoint: 'http://{}'}}]\n\
                 links: [{{from: {peer}, carries: OwnEntries}}]\n",
                ports[own].address,
                directory.display(),
                ports[1 - own].address,
            )
        };
        let (eu, us) = (config(0, "eu", "us"), config(1, "us", "eu"));
        let (source, target) = tokio::join!(Box::pin(start(&eu)), Box::pin(start(&us)));
        let session: VersionVector = put(&source, &["first"], 1).await;
        target
            .node()
            .raft()
            .reach(&session, PATIENCE)
            .await
            .unwrap();
        Pair {
            source,
            target,
            _ports: ports,
            _data: data,
        }
    }

    async fn stop(self) {
        self.target.stop().await;
        self.source.stop().await;
    }
}

/// Starts a node for which batches above 1.25 MiB are large.
async fn start(place: &str) -> Running {
    let text: String = format!(
        "store: {{name: shop, id: 00000000000000aa}}\nredis: {{listen: '127.0.0.1:0', databases: [cache]}}\n\
         collections: [{{name: cache, type: Mixed}}, {{name: pages, type: Register}}, {{name: pads, type: Text}}]\n{place}"
    );
    let surroundings = Surroundings {
        engine: Some(Arc::new(MemoryEngine::new())),
        memory_limit_bytes: Some(256 * MIB),
        ..Surroundings::default()
    };
    let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
    Node::start_in(config, surroundings).await.unwrap()
}

fn exhaust(budget: &MemoryBudget) -> Reservation {
    budget.charge(Pool::Apply, budget.plan().request_bytes_max())
}

async fn until(what: &str, is_so: impl Fn() -> bool) {
    atoll_testkit::until(what, PATIENCE, async || is_so().then_some(())).await;
}

/// Writes one entry with values that hardly compress, and returns the session.
async fn put(running: &Running, keys: &[&str], value_bytes: usize) -> VersionVector {
    let mut all = Request::default();
    for key in keys {
        let text: String = Alphanumeric.sample_string(&mut rand::rng(), value_bytes);
        let action = Action::Put(Value::json(format!("\"{text}\"")));
        all.intents.extend(request("pages", key, action).intents);
    }
    Box::pin(running.node().write(all)).await.unwrap().session
}

/// Runs a command on a new connection.
async fn redis(running: &Running, command: &str) -> TcpStream {
    let address = running.redis_address().unwrap();
    let mut stream: TcpStream = TcpStream::connect(address).await.unwrap();
    stream.write_all(command.as_bytes()).await.unwrap();
    assert_ne!(stream.read_u8().await.unwrap(), b'-', "{command}");
    stream
}

async fn join(running: &Running) -> WebSocketStream<TcpStream> {
    let stream: TcpStream = TcpStream::connect(running.address()).await.unwrap();
    stream.set_nodelay(true).unwrap();
    let url: String = format!("ws://{}/live/pads/home", running.address());
    let (mut socket, _) = Box::pin(tokio_tungstenite::client_async(url, stream))
        .await
        .unwrap();
    assert!(socket.next().await.unwrap().unwrap().is_binary());
    let sync_step_one = Message::Binary(vec![0_u8, 0, 1, 0].into());
    socket.send(sync_step_one).await.unwrap();
    assert!(socket.next().await.unwrap().unwrap().is_binary());
    socket
}

/// Sends ten awareness states, and waits until the room has broadcast them. `clock` is below 128.
async fn move_cursors(socket: &mut WebSocketStream<TcpStream>, clock: u8, state_bytes: usize) {
    let json: String = format!("\"{}\"", "x".repeat(state_bytes));
    let (mut states, mut bytes) = (vec![10_u8], vec![1_u8]);
    for id in 0..10_u8 {
        states.extend([id, clock]);
        encode_varint(json.len() as u64, &mut states);
        states.extend_from_slice(json.as_bytes());
    }
    encode_varint(states.len() as u64, &mut bytes);
    bytes.extend(states);
    let message = Message::Binary(bytes.into());
    socket.send(message.clone()).await.unwrap();
    let echo = async { while socket.next().await.unwrap().unwrap() != message {} };
    tokio::time::timeout(PATIENCE, echo).await.unwrap();
}
