//! A region whose data directory is an older copy, or empty: it sees so before it writes, says so, and comes back.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::path::Path;
use std::time::Duration;

use atoll_core::Level;
use atoll_node::{Node, NodeConfig, Running};
use atoll_testkit::{Port, copy_directory};
use reqwest::{Client, Response};
use serde_json::Value;
use tempfile::TempDir;
use tokio::net::TcpListener;

fn config(data: &Path, region: &str, peer: (&str, &str)) -> NodeConfig {
    let (other, endpoint) = peer;
    let text = format!(
        "store: {{name: shop, id: 00000000000000aa}}\nregion: {region}\nlisten: 127.0.0.1:0\ndata: {}\n\
         peers: [{{region: {other}, endpoint: \"http://{endpoint}\"}}]\ntopology: {{type: AllToAll, regions: [eu, us]}}\n\
         collections: [{{name: pages, type: Register}}]\ntesting: {{peersHeardWithinMs: 60000}}\n",
        data.display()
    );
    NodeConfig::from_yaml("node.yaml", &text).unwrap()
}

struct Region {
    address: String,
    client: Client,
}

impl Region {
    fn at(listener: &TcpListener) -> Region {
        Region {
            address: listener.local_addr().unwrap().to_string(),
            client: Client::new(),
        }
    }

    async fn put(&self, key: &str) -> Response {
        let url = format!("http://{}/v1/collections/pages/keys/{key}", self.address);
        self.client.put(url).json(&key).send().await.unwrap()
    }

    /// Why a write is refused: the word, and the detail.
    async fn refusal(&self, key: &str) -> (String, String) {
        let refused = self.put(key).await;
        assert_eq!(refused.status(), 503);
        let problem: Value = refused.json().await.unwrap();
        let said = |field: &str| problem[field].as_str().unwrap().to_owned();
        (said("reason"), said("detail"))
    }

    async fn get(&self, key: &str) -> Response {
        let url = format!("http://{}/v1/collections/pages/keys/{key}", self.address);
        self.client.get(url).send().await.unwrap()
    }

    async fn shows(&self, key: &str) -> bool {
        self.get(key).await.status() == 200
    }

    async fn comes_to_show(&self, key: &str) {
        comes_true(key, async || self.shows(key).await).await;
    }
}

async fn comes_true(what: &str, is_so: impl AsyncFn() -> bool) {
    let look = async || is_so().await.then_some(());
    atoll_testkit::until(what, Duration::from_secs(30), look).await;
}

/// Two regions of one node each. They keep their addresses; eu has several data directories.
struct Store {
    place: TempDir,
    eu: Region,
    us: Region,
    _ports: [Port; 2],
}

impl Store {
    /// Starts eu with its data in `data`, and us.
    async fn start(data: &str) -> (Store, Running, Running) {
        let ports = [Port::take(), Port::take()];
        let listen = async |port: &Port| TcpListener::bind(port.address).await.unwrap();
        let (at_eu, at_us) = (listen(&ports[0]).await, listen(&ports[1]).await);
        let store = Store {
            place: tempfile::tempdir().unwrap(),
            eu: Region::at(&at_eu),
            us: Region::at(&at_us),
            _ports: ports,
        };
        let (eu, us) = tokio::join!(
            Box::pin(Node::start_on(
                store.config_of_eu(data, &store.us.address),
                at_eu
            )),
            Box::pin(Node::start_on(store.config_of_us(), at_us))
        );
        let (eu, us) = (eu.unwrap(), us.unwrap());
        // From then on all entries are the test's own.
        let has_risen = |running: &Running| running.node().catalog().level == Level::NEWEST;
        comes_true("the level rises", async || has_risen(&eu) && has_risen(&us)).await;
        (store, eu, us)
    }

    fn config_of_eu(&self, data: &str, us: &str) -> NodeConfig {
        config(&self.place.path().join(data), "eu", ("us", us))
    }

    fn config_of_us(&self) -> NodeConfig {
        config(
            &self.place.path().join("us"),
            "us",
            ("eu", &self.eu.address),
        )
    }

    async fn start_eu(&self, data: &str) -> Running {
        self.start_eu_where_us_is_at(data, &self.us.address).await
    }

    async fn start_eu_where_us_is_at(&self, data: &str, us: &str) -> Running {
        let listener = TcpListener::bind(&self.eu.address).await.unwrap();
        let config = self.config_of_eu(data, us);
        crate::support::await_unlocked(&config.data).await;
        Node::start_on(config, listener).await.unwrap()
    }

    async fn start_us(&self) -> Running {
        let listener = TcpListener::bind(&self.us.address).await.unwrap();
        let config = self.config_of_us();
        crate::support::await_unlocked(&config.data).await;
        Node::start_on(config, listener).await.unwrap()
    }

    fn copy(&self, from: &str, to: &str) {
        copy_directory(&self.place.path().join(from), &self.place.path().join(to)).unwrap();
    }
}

/// Caught: with `ask_for_the_past` left out, the first write gets a dot that us knows from another entry, is
/// acknowledged, and never arrives in us.
///
/// At first us reaches eu, and eu does not reach us, so that it cannot come back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_with_an_older_copy_of_its_data_writes_nothing_until_it_has_joined_again() {
    let (store, running, running_us) = Store::start("newer").await;
    let Store { eu, us, .. } = &store;
    assert_eq!(eu.put("first").await.status(), 200);
    us.comes_to_show("first").await;
    assert_eq!(us.put("from-us").await.status(), 200);
    eu.comes_to_show("from-us").await;
    running.stop().await;
    store.copy("newer", "older");
    let running = store.start_eu("newer").await;
    assert_eq!(eu.put("second").await.status(), 200, "nothing is missing");
    us.comes_to_show("second").await;
    running.stop().await;

    running_us.stop().await;
    let running = store.start_eu_where_us_is_at("older", "127.0.0.1:1").await;
    let ((reason, detail), running_us) = tokio::join!(eu.refusal("third"), async {
        // The write comes while no peer has been heard of.
        tokio::time::sleep(Duration::from_millis(300)).await;
        store.start_us().await
    });
    assert_eq!(reason, "RolledBack", "{detail}");
    assert!(
        detail.contains("rejects writes until it rejoins"),
        "{detail}"
    );
    assert!(eu.shows("first").await, "it reads");
    assert_eq!(us.put("later").await.status(), 200);
    let metrics = eu.client.get(format!("http://{}/metrics", eu.address));
    let metrics = metrics.send().await.unwrap().text().await.unwrap();
    let is_told = |line: &str| line.starts_with("atoll_log_own_missing{") && line.ends_with("} 1");
    assert!(metrics.lines().any(is_told), "{metrics}");
    running.stop().await;
    let running = store.start_eu_where_us_is_at("older", "127.0.0.1:1").await;
    let (reason, detail) = eu.refusal("fourth").await;
    assert_eq!(reason, "RolledBack", "{detail}");
    running.stop().await;

    let running = store.start_eu("older").await;
    comes_true("it writes", async || eu.put("fifth").await.status() == 200).await;
    assert!(eu.shows("second").await && eu.shows("later").await);
    us.comes_to_show("fifth").await;
    running.stop().await;
    running_us.stop().await;
}

/// The copy lacks three entries, and the region writes so many others while it reaches nobody.
async fn writes_on_an_old_copy_return(count: usize) {
    let (store, running, running_us) = Store::start("newer").await;
    let Store { eu, us, .. } = &store;
    running.stop().await;
    store.copy("newer", "older");
    let running = store.start_eu("newer").await;
    let mut keys = Vec::from_iter((0..3).map(|n| format!("before-{n}")));
    for key in &keys {
        assert_eq!(eu.put(key).await.status(), 200);
        us.comes_to_show(key).await;
    }
    tokio::join!(running.stop(), running_us.stop());

    let mut config = store.config_of_eu("older", &us.address);
    config.testing = None;
    let listener = TcpListener::bind(&eu.address).await.unwrap();
    let running = Node::start_on(config, listener).await.unwrap();
    for key in (0..count).map(|n| format!("after-{n}")) {
        assert_eq!(eu.put(&key).await.status(), 200);
        keys.push(key);
    }
    let running_us = store.start_us().await;
    for key in &keys {
        us.comes_to_show(key).await;
        eu.comes_to_show(key).await;
    }
    tokio::join!(running.stop(), running_us.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_on_an_old_copy_return_whether_they_are_fewer_or_more_than_it_lacks() {
    let [fewer, as_many, more] =
        [2, 3, 6].map(|count| Box::pin(writes_on_an_old_copy_return(count)));
    tokio::join!(fewer, as_many, more);
}

/// Here us reaches eu, and eu does not reach us, so that it stays behind.
///
/// Caught: its own entries alone looked at. It took writes while it lacked what it had confirmed of others.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_that_lacks_what_it_had_confirmed_of_others_waits_for_it() {
    let (store, running, running_us) = Store::start("newer").await;
    let Store { eu, us, .. } = &store;
    assert_eq!(us.put("first").await.status(), 200);
    eu.comes_to_show("first").await;
    running.stop().await;
    store.copy("newer", "older");
    let running = store.start_eu("newer").await;
    let url = format!("http://{}/v1/collections/pages/keys/second", us.address);
    let put = us
        .client
        .put(url)
        .json(&2)
        .header("atoll-write-concern", "all");
    let put = put.header("atoll-timeout", "30s").send().await.unwrap();
    assert_eq!(put.status(), 200, "eu has it, and us knows it");
    running.stop().await;

    let running = store.start_eu_where_us_is_at("older", "127.0.0.1:1").await;
    let (reason, detail) = eu.refusal("third").await;
    assert_eq!(reason, "RolledBack", "{detail}");
    assert!(
        detail.contains("once those entries have replicated again"),
        "{detail}"
    );
    running.stop().await;

    let running = store.start_eu("older").await;
    eu.comes_to_show("second").await;
    assert_eq!(eu.put("third").await.status(), 200);
    running.stop().await;
    running_us.stop().await;
}

/// Caught: a region that lost its data announced itself like one that a store is formed with, and wrote before it had
/// seen anything: what it had deleted came back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_that_comes_back_with_an_empty_directory_joins_before_it_writes() {
    let (store, running, running_us) = Store::start("lost").await;
    let Store { eu, us, .. } = &store;
    assert_eq!(eu.put("first").await.status(), 200);
    us.comes_to_show("first").await;
    running.stop().await;

    let running = store.start_eu("empty").await;
    let (reason, detail) = eu.refusal("second").await;
    assert_eq!(reason, "Joining", "{detail}");

    let writes = async || {
        assert_ne!(
            eu.get("first").await.status(),
            404,
            "it says that a key is absent"
        );
        eu.put("second").await.status() == 200
    };
    comes_true("it writes", writes).await;
    assert!(eu.shows("first").await, "it has what the others had");
    running.stop().await;
    running_us.stop().await;
}
