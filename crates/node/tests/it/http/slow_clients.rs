//! Clients that take their time, or more than their share: tests against short bounds.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::net::SocketAddr;
use std::time::Duration;

use atoll_node::probe::{Bounds, Probe};
use atoll_node::{Node, NodeConfig, Running};
use atoll_node_host::memory::{Pool, Reservation};
use bytes::Bytes;
use http::{Method, Request, StatusCode};
use http_body_util::Empty;
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::support::until;

const LONG: Duration = Duration::from_secs(600);
const SHORT: Duration = Duration::from_millis(200);
const PUT: &str = "PUT /v1/collections/pages/keys/a HTTP/1.1\r\nhost: a\r\n";
const CLOSE: &str = "connection: close\r\n\r\n";

/// A node, served a second time within other bounds.
struct Store {
    running: Running,
    address: SocketAddr,
    stop: CancellationToken,
    serving: JoinHandle<()>,
    _data: tempfile::TempDir,
}

impl Store {
    async fn start(change: impl FnOnce(&mut Bounds)) -> Store {
        let data = tempfile::tempdir().unwrap();
        let text = format!(
            "store: {{name: shop, id: 00000000000000aa}}\nregion: eu\nlisten: 127.0.0.1:0\ndata: {}\n\
             collections: [{{name: pages, type: Register}}, {{name: cache, type: Mixed}}]\n\
             redis: {{listen: '127.0.0.1:0', databases: [cache]}}\n",
            data.path().display()
        );
        let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
        let mut bounds = Bounds::of(&config);
        (
            bounds.header_timeout,
            bounds.body_timeout,
            bounds.idle_timeout,
        ) = (LONG, LONG, LONG);
        change(&mut bounds);
        let running = Node::start(config).await.unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let stop = CancellationToken::new();
        let serving = Probe(running.node()).serve_within(bounds, listener, stop.clone());
        let serving = tokio::spawn(serving);
        Store {
            running,
            address,
            stop,
            serving,
            _data: data,
        }
    }

    /// Reserves all memory for clients except one mebibyte.
    fn occupy_memory(&self) -> Vec<Reservation> {
        let budget = &self.running.node().host().memory;
        let reserve = |bytes| budget.admit_now(Pool::Clients, bytes).ok();
        let _spared = reserve(1 << 20);
        std::iter::from_fn(|| reserve(2 << 20).or_else(|| reserve(1 << 10))).collect()
    }

    async fn stop(self) {
        self.stop.cancel();
        self.serving.await.unwrap();
        self.running.stop().await;
    }

    /// Sends this much and then nothing more.
    async fn send(&self, request: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        stream
    }

    /// What a request that ends its connection is answered with.
    async fn ask(&self, request: &str) -> String {
        rest(self.send(request).await).await
    }
}

/// A client that asks by HTTP/2 and makes no room for any answer, while its pings go on; and its connection.
async fn reads_nothing(store: &Store) -> (SendRequest<Empty<Bytes>>, JoinHandle<()>) {
    let stream = TcpStream::connect(store.address).await.unwrap();
    let mut client = http2::Builder::new(TokioExecutor::new());
    client
        .timer(TokioTimer::new())
        .initial_stream_window_size(0)
        .keep_alive_interval(SHORT / 4)
        .keep_alive_while_idle(true);
    let (asks, connection) = client.handshake(TokioIo::new(stream)).await.unwrap();
    let connection = tokio::spawn(async move {
        let _ = connection.await;
    });
    (asks, connection)
}

fn request(method: Method) -> Request<Empty<Bytes>> {
    let request = Request::builder().method(method);
    let uri = "http://a/v1/collections/pages/keys/a";
    request.uri(uri).body(Empty::new()).unwrap()
}

/// All that comes until the server closes, which it must do soon.
async fn rest(mut stream: TcpStream) -> String {
    let mut answer = String::new();
    let read = stream.read_to_string(&mut answer);
    let read = tokio::time::timeout(Duration::from_secs(20), read).await;
    read.expect("the server closes").unwrap();
    answer
}

/// Waits until the handler asks for the body.
async fn until_body_is_wanted(stream: &mut TcpStream) {
    let mut go_on = [0; 25];
    stream.read_exact(&mut go_on).await.unwrap();
    assert_eq!(&go_on, b"HTTP/1.1 100 Continue\r\n\r\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_body_that_does_not_come_is_answered_with_timeout() {
    let store = Store::start(|bounds| bounds.body_timeout = SHORT).await;
    let before = store.running.node().vector();
    for slow in [
        "content-length: 5\r\n\r\nhal",
        "transfer-encoding: chunked\r\n\r\n3\r\nhal\r\n",
    ] {
        let answer = store.ask(&format!("{PUT}{slow}")).await;
        assert!(answer.starts_with("HTTP/1.1 408 "), "{answer}");
        assert!(answer.contains("\"reason\":\"Timeout\""), "{answer}");
    }
    assert_eq!(store.running.node().vector(), before);
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn headers_that_do_not_come_end_the_connection() {
    let store = Store::start(|bounds| bounds.header_timeout = SHORT).await;
    for start in ["G", "PRI * HTTP/2.0\r\n", "GET /healthz HTTP/1.1\r\nhost: "] {
        assert_eq!(store.ask(start).await, "", "{start:?}");
    }
    let mut stream = store.send("GET /healthz HTTP/1.1\r\nhost: a\r\n\r\n").await;
    let mut status = [0; 12];
    stream.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    stream.write_all(b"GET /heal").await.unwrap();
    let second = rest(stream).await;
    assert_eq!(second.matches("HTTP/1.1").count(), 0, "{second}");
    store.stop().await;
}

/// Caught: clients keep connections that they opened and then did not need. Closed as if a head were late, they broke
/// under the request that came at that moment.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_opened_ahead_of_its_first_request_is_only_idle() {
    let store = Store::start(|bounds| bounds.header_timeout = SHORT).await;
    let mut ahead = store.send("").await;
    tokio::time::sleep(SHORT * 3).await;
    let asks = format!("GET /healthz HTTP/1.1\r\nhost: a\r\n{CLOSE}");
    ahead.write_all(asks.as_bytes()).await.unwrap();
    let answer = rest(ahead).await;
    assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_connection_is_closed_and_a_follower_is_not_idle() {
    let store = Store::start(|bounds| bounds.idle_timeout = SHORT).await;
    assert_eq!(store.ask("").await, "");
    let follows = "GET /v1/changes?follow=true HTTP/1.1\r\nhost: a\r\n\r\n";
    let mut follower = store.send(follows).await;
    let idle = store.send("GET /healthz HTTP/1.1\r\nhost: a\r\n\r\n").await;
    let answer = rest(idle).await;
    assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    // Several times as long as an idle connection would have lived.
    let mut received = Vec::new();
    let read = async { while follower.read_buf(&mut received).await.unwrap() > 0 {} };
    let waited = tokio::time::timeout(SHORT * 5, read).await;
    assert!(
        waited.is_err(),
        "closed: {}",
        String::from_utf8_lossy(&received)
    );
    let put = format!("{PUT}content-length: 1\r\n{CLOSE}1");
    assert!(store.ask(&put).await.starts_with("HTTP/1.1 200 "));
    let mut lines = String::from_utf8(received).unwrap();
    while !lines.contains("\"key\":\"a\"") {
        let mut more = vec![0; 4096];
        let read = follower.read(&mut more).await.unwrap();
        assert!(read > 0, "closed after {lines}");
        lines.push_str(std::str::from_utf8(&more[..read]).unwrap());
    }
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn too_many_requests_are_turned_away_and_probes_are_not() {
    let store = Store::start(|bounds| bounds.requests = 1).await;
    let waits = format!("{PUT}content-length: 1\r\nexpect: 100-continue\r\n{CLOSE}");
    let mut first = store.send(&waits).await;
    until_body_is_wanted(&mut first).await;
    let second = store
        .ask(&format!("GET /v1/status HTTP/1.1\r\nhost: a\r\n{CLOSE}"))
        .await;
    assert!(second.starts_with("HTTP/1.1 503 "), "{second}");
    assert!(
        second.contains("\"reason\":\"Overloaded\"") && second.contains("retry-after: 1"),
        "{second}"
    );
    let feed = "GET /v1/changes HTTP/1.1\r\nhost: a\r\naccept: text/event-stream\r\n";
    let events = store.ask(&format!("{feed}{CLOSE}")).await;
    assert!(
        events.starts_with("HTTP/1.1 200 ") && events.ends_with("retry: 1000\n"),
        "{events}"
    );
    let probe = store
        .ask(&format!("GET /healthz HTTP/1.1\r\nhost: a\r\n{CLOSE}"))
        .await;
    assert!(probe.starts_with("HTTP/1.1 200 "), "{probe}");
    // Whoever sends all before they read gets the reason, too.
    let value = "x".repeat(12 << 20);
    let put = format!("{PUT}content-length: {}\r\n{CLOSE}{value}", value.len());
    let third = store.ask(&put).await;
    assert!(third.contains("\"reason\":\"Overloaded\""), "{third}");
    first.write_all(b"1").await.unwrap();
    assert!(rest(first).await.starts_with("HTTP/1.1 200 "));
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bodies_take_no_more_memory_than_they_may() {
    let store = Store::start(|_| ()).await;
    let _occupied = store.occupy_memory();
    let body_of =
        |len: usize| format!("{PUT}content-length: {len}\r\nexpect: 100-continue\r\n{CLOSE}");
    let mut first = store.send(&body_of(900 << 10)).await;
    until_body_is_wanted(&mut first).await;
    let second = store.ask(&body_of(500 << 10)).await;
    assert!(second.contains("\"reason\":\"Overloaded\""), "{second}");
    let mut small = store.send(&body_of(1)).await;
    until_body_is_wanted(&mut small).await;
    small.write_all(b"1").await.unwrap();
    assert!(
        rest(small).await.starts_with("HTTP/1.1 200 "),
        "small ones go on"
    );
    first.write_all(&vec![b'x'; 900 << 10]).await.unwrap();
    assert!(rest(first).await.starts_with("HTTP/1.1 200 "));
    let mut third = store.send(&body_of(900 << 10)).await;
    until_body_is_wanted(&mut third).await;
    drop(third);
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stalled_upload_does_not_reserve_its_announced_length() {
    let store = Store::start(|_| ()).await;
    let head = "POST /v1/batch HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\n\
                content-length: 16000000\r\nexpect: 100-continue\r\n\r\n";
    let mut stalled = store.send(head).await;
    until_body_is_wanted(&mut stalled).await;
    let budget = store.running.node().host().memory.clone();
    assert_eq!(budget.reserved_bytes(Pool::Clients), 1 << 20);
    drop(stalled);
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnecting_clients_frees_the_memory_of_their_uploads() {
    let store = Store::start(|_| ()).await;
    let budget = store.running.node().host().memory.clone();
    let held = || -> usize { budget.reserved_bytes(Pool::Clients) };
    let head = format!("{PUT}content-length: 900000\r\nexpect: 100-continue\r\n\r\n");
    let mut upload = store.send(&head).await;
    until_body_is_wanted(&mut upload).await;
    let address = store.running.redis_address().unwrap();
    let mut redis = TcpStream::connect(address).await.unwrap();
    let unfinished = format!("*2\r\n$4\r\nECHO\r\n$900000\r\n{}", "x".repeat(500_000));
    redis.write_all(unfinished.as_bytes()).await.unwrap();
    until("both uploads hold memory", async || held() > 900_000).await;

    budget.disconnect_clients();
    until("the memory is free", async || held() == 0).await;
    assert_eq!(rest(upload).await, "");
    let put = format!("{PUT}content-length: 1\r\n{CLOSE}1");
    assert!(store.ask(&put).await.starts_with("HTTP/1.1 200 "));
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnecting_clients_spares_other_nodes() {
    let store = Store::start(|_| ()).await;
    let get = |path: &str| -> Request<Empty<Bytes>> {
        let request = Request::get(format!("http://a/internal/v1/{path}"));
        request.body(Empty::new()).unwrap()
    };
    let (mut node, node_connection) = reads_nothing(&store).await;
    let (mut client, client_connection) = reads_nothing(&store).await;
    node.send_request(get("formation")).await.unwrap();
    client.send_request(get("unknown")).await.unwrap();

    store.running.node().host().memory.disconnect_clients();
    until("the client is disconnected", async || {
        client_connection.is_finished()
    })
    .await;
    for _ in 0..3 {
        let status: StatusCode = node.send_request(get("formation")).await.unwrap().status();
        assert_eq!(status, StatusCode::OK);
    }
    node_connection.abort();
    store.stop().await;
}

/// Caught: answers that nobody counted once their heads were sent. One connection could hold 512 of 16 MiB.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_that_are_not_taken_hold_no_more_memory_than_they_may() {
    let store = Store::start(|_| ()).await;
    let _occupied = store.occupy_memory();
    let value = "x".repeat(900 << 10);
    let put = format!("{PUT}content-length: {}\r\n{CLOSE}{value}", value.len());
    assert!(store.ask(&put).await.starts_with("HTTP/1.1 200 "));

    let (mut asks, connection) = reads_nothing(&store).await;
    let answer = asks.send_request(request(Method::GET)).await.unwrap();
    assert_eq!(answer.status(), StatusCode::OK);
    let get = format!("GET /v1/collections/pages/keys/a HTTP/1.1\r\nhost: a\r\n{CLOSE}");
    let second = store.ask(&get).await;
    assert!(second.contains("\"reason\":\"Overloaded\""), "{second}");
    let small = format!("GET /v1/status HTTP/1.1\r\nhost: a\r\n{CLOSE}");
    assert!(store.ask(&small).await.starts_with("HTTP/1.1 200 "));

    drop((answer, asks));
    connection.await.unwrap();
    let again = async { while !store.ask(&get).await.starts_with("HTTP/1.1 200 ") {} };
    let again = tokio::time::timeout(Duration::from_secs(20), again).await;
    again.expect("it is given back");
    store.stop().await;
}

/// Caught: pings that counted as movement, and answers that counted as none.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn http2_is_idle_when_nothing_is_asked_or_nothing_is_taken() {
    let store = Store::start(|bounds| bounds.idle_timeout = SHORT).await;
    let put = format!("{PUT}content-length: 1\r\n{CLOSE}1");
    assert!(store.ask(&put).await.starts_with("HTTP/1.1 200 "));
    for method in [Method::HEAD, Method::GET] {
        let (mut asks, connection) = reads_nothing(&store).await;
        let answer = asks.send_request(request(method.clone())).await.unwrap();
        assert_eq!(answer.status(), StatusCode::OK, "{method}");
        let closed = tokio::time::timeout(Duration::from_secs(20), connection).await;
        closed.expect("the server closes").unwrap();
    }
    store.stop().await;
}
