//! Pub/sub beside a write that has the largest memory allowance.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::sync::Arc;

use atoll_node::{Node, NodeConfig, Running, Surroundings};
use atoll_node_host::memory::{Backlog, MemoryBudget, MemoryError, Pool};
use atoll_store::engine::MemoryEngine;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const MIB: usize = 1 << 20;
const CONFIG: &str = "store: {name: shop, id: 00000000000000aa}\nregion: eu\nlisten: 127.0.0.1:0\ndata: /nowhere\n\
                      collections: [{name: cache, type: Mixed}]\nredis: {listen: '127.0.0.1:0', databases: [cache]}\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_write_displaces_only_slow_subscribers_whichever_comes_first() {
    let running: Running = Box::pin(start()).await;
    let budget: MemoryBudget = running.node().host().memory.clone();
    let unread = || -> usize { budget.backlog_bytes(Backlog::Unread) };
    let is_alone = |subscribers: u8| -> bool {
        assert!(unread() <= 2 * MIB);
        subscribers == 1
    };
    let (mut publisher, mut fast) = (connect(&running).await, subscribe(&running).await);
    // Subscribers copy the smaller payload, and share the larger one.
    for bytes in [8000, 30_000] {
        let _slow_before: TcpStream = subscribe(&running).await;
        publish_until(&mut publisher, &mut fast, bytes, |_| unread() > 4 * MIB).await;
        let _write = budget.reserve_committed(336 * MIB, 10).await;
        assert!(unread() <= 2 * MIB);
        publish_until(&mut publisher, &mut fast, bytes, is_alone).await;

        let _slow_after: TcpStream = subscribe(&running).await;
        publish_until(&mut publisher, &mut fast, bytes, is_alone).await;
    }
    drop((publisher, fast));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_write_displaces_a_slow_subscriber_that_is_blocked_or_has_unsubscribed() {
    const MARKER: &str = "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\nx\r\n";
    let running: Running = Box::pin(start()).await;
    let budget: MemoryBudget = running.node().host().memory.clone();
    let unread = || -> usize { budget.backlog_bytes(Backlog::Unread) };
    let (mut publisher, mut fast) = (connect(&running).await, subscribe(&running).await);
    for last in ["BLPOP absent 0", "UNSUBSCRIBE", "RESET", "QUIT"] {
        let mut slow: TcpStream = connect(&running).await;
        let first: &[u8] = b"HELLO 3\r\nSUBSCRIBE news\r\nPUBLISH news x\r\n";
        slow.write_all(first).await.unwrap();
        expect(&mut fast, MARKER).await;
        publish_until(&mut publisher, &mut fast, 30_000, |_| unread() > 4 * MIB).await;
        let pipeline: String = format!("PUBLISH news x\r\n{last}\r\n");
        slow.write_all(pipeline.as_bytes()).await.unwrap();
        expect(&mut fast, MARKER).await;

        let _write = budget.reserve_committed(336 * MIB, 10).await;
        assert!(unread() <= 2 * MIB, "{last}");
        publish_until(&mut publisher, &mut fast, 30_000, |count| count == 1).await;
    }
    drop((publisher, fast));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscribing_and_listing_channels_reserve_their_memory_first() {
    const NAMES: usize = 5000;
    const ROUNDS: usize = 12;
    let running: Running = Box::pin(start()).await;
    let budget: MemoryBudget = running.node().host().memory.clone();
    let busy: String = format!("-TRYAGAIN {}\r\n", MemoryError::Busy);
    let (mut client, mut other) = (connect(&running).await, connect(&running).await);
    let names = |round: usize| -> Vec<String> {
        let numbers = round * NAMES..(round + 1) * NAMES;
        numbers.map(|number| format!("c{number}")).collect()
    };

    let write = budget.charge(Pool::Apply, 336 * MIB);
    for command in ["SUBSCRIBE", "PSUBSCRIBE"] {
        send(&mut client, &format!("{command} {}", names(0).join(" "))).await;
        expect(&mut client, &busy).await;
    }
    send(&mut client, "PUBLISH c0 x").await;
    expect(&mut client, ":0\r\n").await;
    drop(write);

    for round in 0..ROUNDS {
        send(
            &mut client,
            &format!("SUBSCRIBE {}", names(round).join(" ")),
        )
        .await;
        let replies: Vec<String> = (round * NAMES + 1..)
            .zip(names(round))
            .map(|(count, name)| confirmation("subscribe", &name, count))
            .collect();
        expect(&mut client, &replies.concat()).await;
    }
    assert!(budget.reserved_bytes(Pool::Clients) > ROUNDS * NAMES * 500);

    let write = budget.charge(Pool::Apply, 336 * MIB);
    send(&mut other, "PUBSUB CHANNELS").await;
    expect(&mut other, &busy).await;
    send(&mut client, "UNSUBSCRIBE c0").await;
    expect(
        &mut client,
        &confirmation("unsubscribe", "c0", ROUNDS * NAMES - 1),
    )
    .await;
    send(&mut other, "PUBSUB NUMSUB c0 c1").await;
    expect(&mut other, "*4\r\n$2\r\nc0\r\n:0\r\n$2\r\nc1\r\n:1\r\n").await;
    drop((write, client, other));
    running.stop().await;
}

async fn start() -> Running {
    let surroundings = Surroundings {
        engine: Some(Arc::new(MemoryEngine::new())),
        memory_limit_bytes: Some(512 * MIB),
        ..Surroundings::default()
    };
    let config = NodeConfig::from_yaml("node.yaml", CONFIG).unwrap();
    Node::start_in(config, surroundings).await.unwrap()
}

async fn connect(running: &Running) -> TcpStream {
    let address = running.redis_address().unwrap();
    let stream: TcpStream = TcpStream::connect(address).await.unwrap();
    stream.set_nodelay(true).unwrap();
    stream
}

async fn subscribe(running: &Running) -> TcpStream {
    let mut stream: TcpStream = connect(running).await;
    stream.write_all(b"SUBSCRIBE news\r\n").await.unwrap();
    expect(&mut stream, "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n").await;
    stream
}

/// `fast` must receive every message. `is_done` gets the number of subscribers.
async fn publish_until(
    publisher: &mut TcpStream,
    fast: &mut TcpStream,
    bytes: usize,
    is_done: impl Fn(u8) -> bool,
) {
    let arguments: String = format!("$4\r\nnews\r\n${bytes}\r\n{}\r\n", "x".repeat(bytes));
    let command: String = format!("*3\r\n$7\r\nPUBLISH\r\n{arguments}");
    for _ in 0..64 * MIB / bytes {
        publisher.write_all(command.as_bytes()).await.unwrap();
        expect(publisher, ":").await;
        let subscribers: u8 = publisher.read_u8().await.unwrap() - b'0';
        expect(publisher, "\r\n").await;
        expect(fast, "*3\r\n$7\r\nmessage\r\n").await;
        expect(fast, &arguments).await;
        if is_done(subscribers) {
            return;
        }
    }
    panic!("the condition is still false after 64 MiB of messages");
}

async fn send(stream: &mut TcpStream, command: &str) {
    let line: String = format!("{command}\r\n");
    stream.write_all(line.as_bytes()).await.unwrap();
}

fn confirmation(command: &str, name: &str, count: usize) -> String {
    let bulk = |text: &str| -> String { format!("${}\r\n{text}\r\n", text.len()) };
    format!("*3\r\n{}{}:{count}\r\n", bulk(command), bulk(name))
}

async fn expect(stream: &mut TcpStream, expected: &str) {
    let mut received: Vec<u8> = vec![0; expected.len()];
    stream.read_exact(&mut received).await.unwrap();
    assert_eq!(String::from_utf8_lossy(&received), expected);
}
