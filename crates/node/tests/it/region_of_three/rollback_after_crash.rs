//! A rollback is detected although a new leader, on either side of the link, has not applied its Raft log yet.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use atoll_core::Level;
use atoll_node::{Node, NodeConfig, Running, Surroundings};
use atoll_store::engine::{Engine as _, MemoryEngine};
use atoll_store::raft_log::RaftLog;
use atoll_testkit::Port;
use futures_util::future::join_all;
use tempfile::TempDir;

use super::{Region, Slow};
use crate::support::until;

const TOPOLOGY: &str = "topology: {type: AllToAll, regions: [eu, us]}";

/// `eu` has three nodes, and `us` has one.
struct Store {
    eu: Region,
    us: Port,
    us_data: TempDir,
    us_disk: Arc<MemoryEngine>,
}

impl Store {
    fn new() -> Store {
        let (mut eu, us) = (Region::new(), Port::take());
        let peers = format!(
            "peers: [{{region: us, endpoint: \"http://{}\"}}]",
            us.address
        );
        eu.extra_config = format!("{peers}\n{TOPOLOGY}\n").leak();
        // Only the test flushes the state.
        eu.commands_kept = 100_000;
        Store {
            eu,
            us,
            us_data: tempfile::tempdir().unwrap(),
            us_disk: Arc::default(),
        }
    }

    async fn start_eu(&self) -> Vec<Running> {
        join_all((0..3).map(|node| self.eu.start(node))).await
    }

    async fn start_us(&self) -> Running {
        let endpoints = self.eu.ports.iter();
        let endpoints = Vec::from_iter(endpoints.map(|port| format!("http://{}", port.address)));
        let text = format!(
            "store: {{name: shop, id: 00000000000000aa}}\nregion: us\nlisten: {}\ndata: {}\n\
             peers: [{{region: eu, endpoints: {endpoints:?}}}]\n{TOPOLOGY}\n\
             collections: [{{name: pages, type: Register}}, {{name: tags, type: Set}}]\n",
            self.us.address,
            self.us_data.path().display(),
        );
        let surroundings = Surroundings {
            engine: Some(self.us_disk.clone()),
            ..Surroundings::default()
        };
        let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
        let running = Box::pin(Node::start_in(config, surroundings)).await;
        running.unwrap()
    }

    async fn start(&self) -> Vec<Running> {
        let (mut nodes, us) = tokio::join!(Box::pin(self.start_eu()), Box::pin(self.start_us()));
        nodes.push(us);
        nodes
    }

    /// Stops the nodes. Those of `eu` lose their unflushed state.
    async fn crash(&mut self, nodes: Vec<Running>) {
        let crashed = self.eu.disks.each_ref().map(|disk| disk.inner.crash(0));
        stop(nodes).await;
        self.replace_eu_disks(crashed);
    }

    fn replace_eu_disks(&mut self, disks: [MemoryEngine; 3]) {
        self.eu.disks = disks.map(|inner| {
            let disk = Arc::new(Slow {
                inner,
                has_fast_copies: true,
                ..Slow::default()
            });
            let log = RaftLog::open(disk.clone()).unwrap();
            log.save_committed(b"").unwrap();
            disk
        });
    }

    fn hold_applies(&self, are_held: bool) {
        for disk in &self.eu.disks {
            disk.applies_hang.store(are_held, Ordering::Relaxed);
        }
    }

    fn url(&self, region: &str, key: &str) -> String {
        let port = if region == "eu" {
            &self.eu.ports[0]
        } else {
            &self.us
        };
        format!("http://{}/v1/collections/pages/keys/{key}", port.address)
    }

    async fn write(&self, region: &str, keys: &[&str]) {
        for key in keys {
            let put = || reqwest::Client::new().put(self.url(region, key)).json(key);
            until(key, async || put().send().await.unwrap().status() == 200).await;
        }
    }

    async fn expect_everywhere(&self, keys: &[&str]) {
        for region in ["eu", "us"] {
            for key in keys {
                let get = || reqwest::get(self.url(region, key));
                until(key, async || get().await.unwrap().status() == 200).await;
            }
        }
    }
}

async fn stop(nodes: Vec<Running>) {
    join_all(nodes.into_iter().map(Running::stop)).await;
}

/// Each held apply blocks a worker thread.
async fn writes_survive_a_rollback_of(stale: &str) {
    let (before, after) = (["a", "b"], ["c", "d", "e", "f"]);
    let mut store = Store::new();
    let nodes = Box::pin(store.start()).await;
    until("the level rises", async || {
        let mut levels = nodes.iter().map(|node| node.node().catalog().level);
        levels.all(|level| level == Level::NEWEST)
    })
    .await;
    store.write("eu", &["from-eu"]).await;
    store.write("us", &["from-us"]).await;
    store.expect_everywhere(&["from-eu", "from-us"]).await;
    stop(nodes).await;
    for disk in &store.eu.disks {
        disk.flush().unwrap();
    }
    let old_eu = store.eu.disks.each_ref().map(|disk| disk.inner.restart());
    let old_us = store.us_disk.restart();

    let nodes = Box::pin(store.start()).await;
    store.write(stale, &before).await;
    store.expect_everywhere(&before).await;
    store.crash(nodes).await;

    let alone = if stale == "eu" {
        store.replace_eu_disks(old_eu);
        Box::pin(store.start_eu()).await
    } else {
        store.us_disk = Arc::new(old_us);
        vec![Box::pin(store.start_us()).await]
    };
    store.write(stale, &after).await;
    if stale == "eu" {
        store.crash(alone).await;
    } else {
        stop(alone).await;
    }

    store.hold_applies(true);
    let nodes = Box::pin(store.start()).await;
    until("eu has a leader", async || {
        nodes[..3]
            .iter()
            .any(|node| node.node().raft().group.leads())
    })
    .await;
    // Long enough for both regions to dial.
    tokio::time::sleep(Duration::from_millis(1500)).await;
    store.hold_applies(false);
    store.expect_everywhere(&before).await;
    store.expect_everywhere(&after).await;
    stop(nodes).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 6)]
async fn a_new_leader_detects_the_rollback_of_another_region() {
    Box::pin(writes_survive_a_rollback_of("us")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 6)]
async fn a_new_leader_detects_the_rollback_of_its_own_region() {
    Box::pin(writes_survive_a_rollback_of("eu")).await;
}
