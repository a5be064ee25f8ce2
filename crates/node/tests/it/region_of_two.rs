//! A region of two nodes: what depends on when it has a leader, and on followers.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::path::PathBuf;
use std::time::Duration;

use atoll_node::{Node, NodeConfig, Running};
use atoll_testkit::{Port, copy_directory, until};
use reqwest::{Client, RequestBuilder};
use serde_json::{Value, json};
use tempfile::TempDir;

const HEARS_WITHIN: Duration = Duration::from_secs(5);
const EVERY: Duration = Duration::from_millis(25);

/// eu-0, eu-1, and the only node of us. Each keeps its address.
struct Store {
    place: TempDir,
    ports: [Port; 3],
    client: Client,
}

const US: usize = 2;

impl Store {
    fn new() -> Store {
        Store {
            place: tempfile::tempdir().unwrap(),
            ports: std::array::from_fn(|_| Port::take()),
            client: Client::new(),
        }
    }

    fn data(&self, version: &str, node: usize) -> PathBuf {
        self.place.path().join(format!("{version}-{node}"))
    }

    async fn start(&self, version: &str, node: usize) -> Running {
        let [eu_0, eu_1, us] = self.ports.each_ref().map(|port| port.address);
        let of_region = if node == US {
            format!(
                "region: us\npeers: [{{region: eu, endpoints: [\"http://{eu_0}\", \"http://{eu_1}\"]}}]"
            )
        } else {
            format!(
                "region: eu\nnode: {{name: eu-{node}, address: \"http://{}\"}}\n\
                 nodes: [{{name: eu-0, address: \"http://{eu_0}\"}}, {{name: eu-1, address: \"http://{eu_1}\"}}]\n\
                 peers: [{{region: us, endpoint: \"http://{us}\"}}]",
                self.ports[node].address
            )
        };
        let text = format!(
            "store: {{name: shop, id: 00000000000000aa}}\n{of_region}\nlisten: {}\ndata: {}\n\
             topology: {{type: AllToAll, regions: [eu, us]}}\ncollections: [{{name: pages, type: Register}}]\n\
             testing: {{peersHeardWithinMs: {}}}\n",
            self.ports[node].address,
            self.data(version, node).display(),
            HEARS_WITHIN.as_millis(),
        );
        let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
        crate::support::await_unlocked(&config.data).await;
        Box::pin(Node::start(config)).await.unwrap()
    }

    async fn start_eu(&self, version: &str) -> [Running; 2] {
        let (first, second) = tokio::join!(self.start(version, 0), self.start(version, 1));
        self.answers(0, "/readyz").await;
        [first, second]
    }

    fn url(&self, node: usize, path: &str) -> String {
        format!("http://{}{path}", self.ports[node].address)
    }

    fn put(&self, key: &str) -> RequestBuilder {
        let url = self.url(0, &format!("/v1/collections/pages/keys/{key}"));
        self.client.put(url).json(&key)
    }

    /// Waits until reading `path` of a node succeeds.
    async fn answers(&self, node: usize, path: &str) {
        for _ in 0..1200 {
            let answer = self.client.get(self.url(node, path)).send().await;
            if answer.is_ok_and(|answer| answer.status() == 200) {
                return;
            }
            tokio::time::sleep(EVERY).await;
        }
        panic!("{path} does not answer");
    }

    /// Copies the data of both nodes of eu.
    fn copy(&self, from: &str, to: &str) {
        for node in [0, 1] {
            copy_directory(&self.data(from, node), &self.data(to, node)).unwrap();
        }
    }
}

/// What it is answered with once there is a leader: the status, and the reason of a problem.
async fn once_led(request: RequestBuilder) -> (u16, Value) {
    loop {
        let answer = request.try_clone().unwrap().send().await.unwrap();
        let status = answer.status().as_u16();
        let reason = answer.json::<Value>().await.unwrap()["reason"].take();
        if reason != "NoLeader" {
            return (status, reason);
        }
        tokio::time::sleep(EVERY).await;
    }
}

async fn stop<const N: usize>(nodes: [Running; N]) {
    futures_util::future::join_all(nodes.map(Running::stop)).await;
}

/// Caught: the wait for a peer counted from the start of the process. An election takes longer, so there was none, and
/// the first write got a dot that us knows from another entry.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_restored_as_a_whole_waits_for_a_peer_from_when_it_has_a_leader() {
    let store = Store::new();
    let us = store.start("newer", US).await;
    let eu = store.start_eu("newer").await;
    assert_eq!(once_led(store.put("first")).await.0, 200);
    store.answers(US, "/v1/collections/pages/keys/first").await;
    stop(eu).await;
    store.copy("newer", "older");
    let eu = store.start_eu("newer").await;
    assert_eq!(once_led(store.put("second")).await.0, 200);
    store.answers(US, "/v1/collections/pages/keys/second").await;
    stop(eu).await;
    us.stop().await;

    let first = store.start("older", 0).await;
    // Nobody leads before there are two: this node is older than the wait when it comes to lead.
    tokio::time::sleep(HEARS_WITHIN).await;
    let second = store.start("older", 1).await;
    let (refused, us) = tokio::join!(once_led(store.put("third")), async {
        store.answers(0, "/readyz").await;
        store.start("newer", US).await
    });
    // While the write waits, the region may already have begun to join anew.
    let refusals = ["RolledBack", "Joining"].map(|reason| (503, json!(reason)));
    assert!(refusals.contains(&refused), "{refused:?}");
    stop([first, second, us]).await;
}

/// Caught: the time of a heartbeat for every append, whatever its size: this one was sent again and again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_batch_gets_to_the_followers() {
    let store = Store::new();
    let eu = store.start_eu("data").await;
    let value = "v".repeat((1 << 20) - 100);
    let operations: Vec<Value> = (0..16)
        .map(|i| json!({"collection": "pages", "key": i.to_string(), "put": value}))
        .collect();
    let batch = store.client.post(store.url(0, "/v1/batch"));
    let batch = batch.json(&json!({ "operations": operations }));
    // A busy machine's disk counts as slow, so the default timeout would end every attempt.
    let batch = batch.header("atoll-timeout", "60s");
    // On a busy machine, the leader can change while the batch is replicated.
    let four_attempts = Duration::from_secs(240);
    until("the batch commits", four_attempts, async || {
        let (status, reason) = once_led(batch.try_clone().unwrap()).await;
        assert!(matches!(status, 200 | 503), "{reason}");
        (status == 200).then_some(())
    })
    .await;
    stop(eu).await;
}
