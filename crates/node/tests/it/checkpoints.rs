//! A region gives its state to another: two regions in one process, whose disks are in memory.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use reqwest::{Client, StatusCode};

use atoll_api::http::RegionSettings;
use atoll_api::manifest::{ByteSize, TimeSpan};
use atoll_core::Level;
use atoll_node::probe::Probe;
use atoll_node::{Node, NodeConfig, Running, Surroundings};
use atoll_store::engine::MemoryEngine;
use atoll_testkit::Port;
use atoll_testkit::proxy::Proxy;

use crate::support::until;

const REGIONS: [&str; 2] = ["eu", "us"];

/// Starts one of the regions with an empty disk.
async fn start(place: usize, at: [SocketAddr; 2], data: &Path) -> (Running, Arc<MemoryEngine>) {
    let text = format!(
        "store: {{name: shop, id: 00000000000000aa}}\nregion: {}\nlisten: {}\ndata: {}\n\
         peers: [{{region: {}, endpoint: \"http://{}\"}}]\n\
         topology: {{type: AllToAll, regions: [eu, us]}}\ncollections: [{{name: pages, type: Register}}]\n",
        REGIONS[place],
        at[place],
        data.display(),
        REGIONS[1 - place],
        at[1 - place],
    );
    let disk = Arc::new(MemoryEngine::new());
    let surroundings = Surroundings {
        engine: Some(disk.clone()),
        ..Surroundings::default()
    };
    let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
    let running = Box::pin(Node::start_in(config, surroundings)).await;
    (running.unwrap(), disk)
}

fn give_at(node: &Node, bytes_a_second: u64) {
    let mut settings = RegionSettings::default();
    settings.changes = Some(TimeSpan::from_secs(1));
    settings.catch_up_rate = Some(ByteSize::from_bytes(bytes_a_second));
    node.set_settings(&settings).unwrap();
}

fn limit_to(node: &Node, bytes_per_second: Option<u64>) {
    let mut settings = RegionSettings::default();
    settings.changes = Some(TimeSpan::from_secs(1));
    settings.bandwidth_limit = bytes_per_second.map(ByteSize::from_bytes);
    node.set_settings(&settings).unwrap();
}

/// At the first rate the copy would take minutes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_checkpoint_is_given_up_when_the_disk_is_full_and_the_copy_goes_on_later() {
    let ports = [Port::take(), Port::take()];
    let at = ports.each_ref().map(|port| port.address);
    let data = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let (eu, disk) = start(0, at, data[0].path()).await;
    let (us, _) = start(1, at, data[1].path()).await;
    let source = Probe(eu.node());
    until("the level rises", async || {
        eu.node().catalog().level == Level::NEWEST
    })
    .await;
    give_at(eu.node(), 1 << 10);
    let client = Client::new();
    for n in 0..200 {
        let put = client.put(format!("http://{}/v1/collections/pages/keys/{n}", at[0]));
        let answer = put.json(&"x".repeat(1000)).send().await.unwrap();
        assert_eq!(answer.status(), StatusCode::OK);
    }
    let written = eu.node().vector();
    until("the log is truncated", async || {
        source.has_truncated(&written)
    })
    .await;

    us.stop().await;
    let (us, _) = start(1, at, data[2].path()).await;
    until("a checkpoint is kept", async || source.keeps_checkpoint()).await;
    disk.set_free_bytes(0);
    until("the checkpoint is given up", async || {
        !source.keeps_checkpoint()
    })
    .await;
    assert!(Probe(us.node()).is_copying());

    disk.set_free_bytes(u64::MAX);
    give_at(eu.node(), 1 << 20);
    until("the copy is whole", async || {
        us.node().vector().covers_all(&written)
    })
    .await;
    eu.stop().await;
    us.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_under_a_bandwidth_limit_is_complete_compressed_and_counted() {
    let ports = [Port::take(), Port::take()];
    let at = ports.each_ref().map(|port| port.address);
    let data = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let (eu, _) = start(0, at, data[0].path()).await;
    let (us, _) = start(1, at, data[1].path()).await;
    until("the level rises", async || {
        eu.node().catalog().level == Level::NEWEST
    })
    .await;
    limit_to(eu.node(), Some(16 << 10));
    assert_eq!(Probe(eu.node()).bandwidth_limit(), Some(16 << 10));
    let (client, value) = (Client::new(), "x".repeat(100_000));
    let key = |place: usize, n: u8| format!("http://{}/v1/collections/pages/keys/{n}", at[place]);
    for n in 0..30 {
        let response = client.put(key(0, n)).json(&value).send().await.unwrap();
        assert_eq!(response.status(), StatusCode::OK);
    }
    let written = eu.node().vector();
    until("the log is truncated", async || {
        Probe(eu.node()).has_truncated(&written)
    })
    .await;

    us.stop().await;
    let (us, _) = start(1, at, data[2].path()).await;
    until("the copy is complete", async || {
        let response = client.get(key(1, 0)).send().await.unwrap();
        response.status() == StatusCode::OK && us.node().vector().covers_all(&written)
    })
    .await;
    for n in 0..30 {
        let response = client.get(key(1, n)).send().await.unwrap();
        assert!(response.json::<String>().await.unwrap() == value, "{n}");
    }
    let metrics = client.get(format!("http://{}/metrics", at[1])).send().await;
    let metrics = metrics.unwrap().text().await.unwrap();
    let series = r#"atoll_traffic_bytes_total{link_from="eu",link_to="us",purpose="state_copy""#;
    let line = metrics
        .lines()
        .find(|line| line.starts_with(series))
        .unwrap();
    let bytes: u64 = line.rsplit_once(' ').unwrap().1.parse().unwrap();
    assert!(bytes < 300_000, "{line}");
    eu.stop().await;
    us.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_resumes_in_the_same_checkpoint_after_its_connection_breaks() {
    let ports = [Port::take(), Port::take()];
    let at = ports.each_ref().map(|port| port.address);
    let data = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let (eu, _) = start(0, at, data[0].path()).await;
    let (us, _) = start(1, at, data[1].path()).await;
    until("the level rises", async || {
        eu.node().catalog().level == Level::NEWEST
    })
    .await;
    give_at(eu.node(), 4 << 10);
    let (client, value) = (Client::new(), |n: u8| format!("{n:01000}"));
    let key = |place: usize, n: u8| format!("http://{}/v1/collections/pages/keys/{n}", at[place]);
    for n in 0..200 {
        let response = client.put(key(0, n)).json(&value(n)).send().await.unwrap();
        assert_eq!(response.status(), StatusCode::OK);
    }
    let written = eu.node().vector();
    until("the log is truncated", async || {
        Probe(eu.node()).has_truncated(&written)
    })
    .await;

    us.stop().await;
    let proxy = Proxy::before(at[0], Duration::ZERO).await;
    let (us, _) = start(1, [proxy.address(), at[1]], data[2].path()).await;
    let position = || Probe(us.node()).copy_position();
    // The position names no checkpoint until the source has responded.
    until("the copy starts", async || {
        position().is_some_and(|at| at != atoll_store::copy::Position::default())
    })
    .await;
    let mut last = position().unwrap();
    // More chunks follow the break than can be in flight. Positions in another checkpoint are never `is_after`.
    for chunk in 0..6 {
        if chunk == 2 {
            proxy.reset();
        }
        until("the copy advances", async || {
            position().unwrap().is_after(&last)
        })
        .await;
        last = position().unwrap();
    }

    give_at(eu.node(), 50 << 20);
    until("the copy is complete", async || {
        let response = client.get(key(1, 0)).send().await.unwrap();
        response.status() == StatusCode::OK && us.node().vector().covers_all(&written)
    })
    .await;
    for n in 0..200 {
        let response = client.get(key(1, n)).send().await.unwrap();
        assert!(response.json::<String>().await.unwrap() == value(n), "{n}");
    }
    eu.stop().await;
    us.stop().await;
}
