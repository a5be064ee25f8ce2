//! Requests reach a home region through other regions when the direct connection fails.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_node::{Node, NodeConfig, Running};
use atoll_testkit::proxy::{Conditions, Passage, Proxy, WayConditions};
use futures_util::future::join_all;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::support::until;

const REGIONS: [&str; 3] = ["eu", "us", "ap"];

/// `eu` is the home region. Entries pass through `ap`, so the tests need not wait for link failover.
struct Store {
    nodes: BTreeMap<&'static str, Running>,
    /// By calling and called region.
    proxies: BTreeMap<(&'static str, &'static str), Proxy>,
    client: reqwest::Client,
    _data: tempfile::TempDir,
}

impl Store {
    async fn start() -> Store {
        let data = tempfile::tempdir().unwrap();
        let (mut listeners, mut proxies) = (Vec::new(), BTreeMap::new());
        for to in REGIONS {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            for from in REGIONS.into_iter().filter(|from| *from != to) {
                let proxy = Proxy::before(listener.local_addr().unwrap(), Duration::ZERO).await;
                proxies.insert((from, to), proxy);
            }
            listeners.push((to, listener));
        }
        let starting = listeners.into_iter().map(|(region, listener)| {
            let own = proxies.iter().filter(|((from, _), _)| *from == region);
            let peers = own.map(|((_, to), proxy)| json!({"region": to, "endpoint": format!("http://{}", proxy.address())}));
            let config = json!({
                "store": {"name": "shop", "id": "00000000000000aa"},
                "region": region,
                "listen": listener.local_addr().unwrap(),
                "data": data.path().join(region),
                "peers": Vec::from_iter(peers),
                "topology": {"type": "Star", "hub": "ap", "regions": REGIONS},
                "collections": [{"name": "hits", "type": "Counter", "writes": {"at": "Home", "home": {"regions": ["eu"]}}}],
            });
            let config = NodeConfig::from_yaml("node.yaml", &config.to_string()).unwrap();
            Box::pin(Node::start_on(config, listener))
        });
        let started = join_all(starting).await.into_iter().map(Result::unwrap);
        let store = Store {
            nodes: REGIONS.into_iter().zip(started).collect(),
            proxies,
            client: reqwest::Client::new(),
            _data: data,
        };
        until("us writes", async || {
            send(store.increment("ready")).await.0 == 200
        })
        .await;
        store
    }

    fn request(&self, region: &str, method: Method, path: &str) -> RequestBuilder {
        let address = self.nodes[region].address();
        self.client
            .request(method, format!("http://{address}{path}"))
    }

    fn increment(&self, key: &str) -> RequestBuilder {
        let path = format!("/v1/collections/hits/keys/{key}/ops");
        self.request("us", Method::POST, &path)
            .json(&json!({"increment": 1}))
    }

    /// Retries a `home` read in `us` until it succeeds.
    async fn await_route(&self) {
        until("us reads from the home region", async || {
            let read = self.request("us", Method::GET, "/v1/collections/hits/keys/ready");
            send(read.header("atoll-consistency", "home")).await.0 == 200
        })
        .await;
    }

    async fn at_home(&self, key: &str) -> (u16, Value) {
        let path = format!("/v1/collections/hits/keys/{key}");
        send(self.request("eu", Method::GET, &path)).await
    }

    async fn stop(self) {
        self.proxies.values().for_each(Proxy::cut);
        join_all(self.nodes.into_values().map(Running::stop)).await;
    }
}

async fn send(request: RequestBuilder) -> (u16, Value) {
    let response = request.send().await.unwrap();
    (response.status().as_u16(), response.json().await.unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_bypass_a_black_hole_but_not_paused_links() {
    let store = Store::start().await;
    store.proxies[&("us", "eu")].set(Conditions::cut(Passage::Swallowed));
    store.await_route().await;
    let (status, receipt) = send(store.increment("a")).await;
    assert_eq!((status, &receipt["value"]), (200, &json!(1)), "{receipt}");
    let us = store.nodes["us"].node();
    let metrics = store
        .request("us", Method::GET, "/metrics")
        .send()
        .await
        .unwrap();
    assert!(
        metrics
            .text()
            .await
            .unwrap()
            .contains(r#"atoll_requests_relayed_total{to="eu",via="ap""#)
    );
    until("the overview in us includes eu", async || {
        let overview = Box::pin(us.overview()).await;
        overview
            .regions
            .iter()
            .all(|region| region.status.is_some())
    })
    .await;

    for (region, link) in [("eu", "ap:eu"), ("ap", "eu:ap")] {
        store.nodes[region]
            .node()
            .set_link_paused(link, true)
            .unwrap();
    }
    let (_, problem) = send(store.increment("b").header("atoll-timeout", "10ms")).await;
    assert_eq!(problem["reason"], "HomeAway");
    assert_eq!(store.at_home("b").await.0, 404);
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_whose_response_is_lost_behind_a_relay_is_unknown_and_not_repeated() {
    let store = Store::start().await;
    store.proxies[&("us", "eu")].cut();
    store.await_route().await;
    let last_hop = &store.proxies[&("ap", "eu")];
    last_hop.set(Conditions {
        back: WayConditions::cut(Passage::Swallowed),
        ..Conditions::default()
    });
    let lose_response = async {
        until("eu commits", async || store.at_home("a").await.0 == 200).await;
        last_hop.reset();
        last_hop.heal();
    };
    // The write concern holds back the response until the connection is reset.
    let write = store.increment("a").header("atoll-write-concern", "all");
    let ((_, problem), ()) = tokio::join!(send(write), lose_response);
    assert_eq!(problem["reason"], "OutcomeUnknown");
    assert_eq!(store.at_home("a").await, (200, json!(1)));
    store.stop().await;
}
