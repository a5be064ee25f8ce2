//! What a region does before it knows the rest of its store.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::path::Path;

use atoll_api::http::{Problem, Progress, Reason};
use atoll_core::MemberState;
use atoll_node::{Node, NodeConfig, Running};
use atoll_testkit::Port;
use axum::http::StatusCode;
use axum::{Json, Router, routing};
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::support::{alone, until};

/// Serves what a starting node of 0.3.0 serves, until the test ends. Returns the configuration that makes it a peer.
async fn starting_peer() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let starting = async || {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            Json(Problem::new(Reason::NoLeader, "starting")),
        )
    };
    let routes = Router::new()
        .route("/internal/v1/starting/9", routing::get(async || ()))
        .fallback(starting);
    tokio::spawn(async move { axum::serve(listener, routes).await });
    format!(
        "peers: [{{region: us, endpoint: \"http://{address}\"}}]\nlinks: [{{from: us, carries: OwnEntries}}]\n"
    )
}

/// Starts `eu` (0), which creates the store, or `us` (1), which joins it.
async fn start_region(data: &Path, ports: &[Port; 2], own: usize) -> Running {
    let names = ["eu", "us"];
    let config = json!({
        "store": {"name": "shop", "id": "00000000000000aa"},
        "region": names[own],
        "join": own == 1,
        "listen": ports[own].address,
        "data": data.join(names[own]),
        "peers": [{"region": names[1 - own], "endpoint": format!("http://{}", ports[1 - own].address)}],
        "topology": {"type": "AllToAll", "regions": names},
    });
    let config = NodeConfig::from_yaml("node.yaml", &config.to_string()).unwrap();
    crate::support::await_unlocked(&config.data).await;
    Box::pin(Node::start(config)).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_store_does_not_start_above_the_level_of_an_older_region_that_is_also_starting() {
    let eu = Box::pin(alone(&starting_peer().await)).await;
    assert_eq!(eu.node().catalog().level, atoll_core::Level::FIRST);
    eu.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovering_region_is_not_ready_even_without_join_progress() {
    let eu = Box::pin(alone("")).await;
    until("eu is ready", async || eu.node().readiness().ready).await;
    // Repeated, because a startup task clears the flag once.
    until("eu is not ready", async || {
        eu.node().raft().published.set_salvaging(true);
        let readiness = eu.node().readiness();
        !readiness.ready && readiness.progress == Progress::Joining && readiness.join.is_none()
    })
    .await;
    eu.node().raft().published.set_salvaging(false);
    until("eu is ready again", async || eu.node().readiness().ready).await;
    eu.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_joining_region_reports_nothing_as_absent() {
    let more = starting_peer().await
        + "join: true\nredis: {listen: \"127.0.0.1:0\", databases: [cache]}\n";
    let eu = Box::pin(alone(&more)).await;
    let client = reqwest::Client::new();
    let url = |path: &str| format!("http://{}{path}", eu.address());
    for request in [
        client.get(url("/v1/collections/pages/keys/a")),
        client.put(url("/v1/collections/pages/keys/a")).json(&1),
        client.get(url("/v1/collections/pages/keys")),
        client.get(url("/v1/collections/pads/keys/a?text=t")),
        client
            .post(url("/v1/collections/pads/keys/a/ops"))
            .header("content-type", "application/octet-stream")
            .body(vec![0_u8, 0]),
        client.get(url("/v1/changes?collection=pages")),
        client.get(url("/couch/notes/ann/a")),
        client.delete(url("/v1/admin/collections/pages")),
        client.put(url("/v1/access/users/ann")).json(&json!({})),
    ] {
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 503, "{}", response.url());
    }
    let mut redis = BufReader::new(
        TcpStream::connect(eu.redis_address().unwrap())
            .await
            .unwrap(),
    );
    for command in [
        "GET a\r\n",
        "SET a 1\r\n",
        "AUTH secret\r\n",
        "AUTH ann secret\r\n",
    ] {
        let mut reply = String::new();
        redis.write_all(command.as_bytes()).await.unwrap();
        redis.read_line(&mut reply).await.unwrap();
        assert!(reply.starts_with("-LOADING"), "{command}{reply}");
    }
    eu.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_joining_region_requires_credentials_but_calls_no_user_unknown() {
    let more = starting_peer().await + "join: true\naccess: {closed: true}\n";
    let eu = Box::pin(alone(&more)).await;
    let status = || reqwest::Client::new().get(format!("http://{}/v1/status", eu.address()));
    assert_eq!(status().send().await.unwrap().status(), 401);
    let as_ann = status().basic_auth("ann", Some("long enough"));
    assert_eq!(as_ann.send().await.unwrap().status(), 503);
    eu.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_joined_region_without_collections_denies_none_until_another_region_responds() {
    let (data, ports) = (tempfile::tempdir().unwrap(), [Port::take(), Port::take()]);
    let start = async |own: usize| Box::pin(start_region(data.path(), &ports, own)).await;
    let url = format!("http://{}/v1/collections/pages/keys/a", ports[1].address);
    let read = async || reqwest::get(&url).await.unwrap().status();
    let (eu, us) = (start(0).await, start(1).await);
    until("us has joined", async || read().await == 404).await;
    us.stop().await;
    eu.stop().await;

    let us = start(1).await;
    until("us is ready", async || us.node().readiness().ready).await;
    let state = us.node().catalog().regions.state(us.node().replica());
    assert_eq!(state, Some(MemberState::Active));
    assert_eq!(read().await, 503);
    let eu = start(0).await;
    until("eu confirms the absence", async || read().await == 404).await;
    us.stop().await;
    eu.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_is_retryable_if_the_users_arrive_after_its_token_was_ignored() {
    let (data, ports) = (tempfile::tempdir().unwrap(), [Port::take(), Port::take()]);
    let us = Box::pin(start_region(data.path(), &ports, 1)).await;
    let body = r#"{"operations":[{"collection":"pages","key":"a","put":1}]}"#;
    let head = format!(
        "POST /v1/batch HTTP/1.1\r\nhost: 127.0.0.1\r\nauthorization: Bearer atoll_ann_secret\r\n\
         content-type: application/json\r\nexpect: 100-continue\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    let (reader, mut writer) = TcpStream::connect(us.address()).await.unwrap().into_split();
    let mut lines = BufReader::new(reader).lines();
    writer.write_all(head.as_bytes()).await.unwrap();
    // The node asks for the body after it has admitted the caller.
    for expected in ["HTTP/1.1 100 Continue", ""] {
        assert_eq!(lines.next_line().await.unwrap().unwrap(), expected);
    }

    let eu = Box::pin(start_region(data.path(), &ports, 0)).await;
    let client = reqwest::Client::new();
    let url = |path: &str| format!("http://{}/v1/access{path}", eu.address());
    for request in [
        client
            .put(url("/users/ann"))
            .json(&json!({"administration": "Grant"})),
        client
            .post(url("/users/ann/tokens"))
            .json(&json!({"expiresIn": "1h"})),
        client.put(url("")).json(&json!({"closed": true})),
    ] {
        let send = async || request.try_clone().unwrap().send().await.unwrap();
        until("eu accepts the change", async || {
            send().await.status() == 200
        })
        .await;
    }
    let status = format!("http://{}/v1/status", us.address());
    until("us requires authentication", async || {
        reqwest::get(&status).await.unwrap().status() == 401
    })
    .await;

    writer.write_all(body.as_bytes()).await.unwrap();
    let response = lines.next_line().await.unwrap().unwrap();
    assert_eq!(response, "HTTP/1.1 503 Service Unavailable");
    drop((lines, writer));
    us.stop().await;
    eu.stop().await;
}
