//! A region gives its state to another: two regions in one process, whose disks are in memory.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use reqwest::{Client, StatusCode};

use atoll_api::http::RegionSettings;
use atoll_api::manifest::{ByteSize, TimeSpan};
use atoll_core::Level;
use atoll_node::probe::Probe;
use atoll_node::{Node, NodeConfig, Running, Surroundings};
use atoll_store::engine::MemoryEngine;
use atoll_testkit::Port;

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
