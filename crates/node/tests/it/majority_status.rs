//! Every node of a region reports its leader's view of cross-region consensus.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use atoll_client::{NODE_AGENT, USER_AGENT};
use atoll_node::{Node, NodeConfig, Running};
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::support::until;

/// Starts three nodes in `eu`, followed by one in `us`.
async fn start(data: &std::path::Path) -> Vec<Running> {
    let (mut listeners, mut urls) = (Vec::new(), Vec::new());
    for _ in 0..4 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        urls.push(format!("http://{}", listener.local_addr().unwrap()));
        listeners.push(listener);
    }
    let nodes = [0_usize, 1, 2].map(|i| json!({"name": format!("eu-{i}"), "address": urls[i]}));
    let starting = listeners.into_iter().enumerate().map(|(i, listener)| {
        let mut config = json!({
            "store": {"name": "shop", "id": "00000000000000aa"},
            "region": "us",
            "listen": listener.local_addr().unwrap(),
            "data": data.join(i.to_string()),
            "peers": [{"region": "eu", "endpoints": urls[..3]}],
            "topology": {"type": "AllToAll", "regions": ["eu", "us"]},
            "failoverAfter": "2s",
            "collections": [{"name": "pages", "type": "Register", "writes": {"at": "Majority"}}],
        });
        if let Some(node) = nodes.get(i) {
            config["region"] = json!("eu");
            config["node"] = node.clone();
            config["nodes"] = json!(nodes);
            config["peers"] = json!([{"region": "us", "endpoint": urls[3]}]);
        }
        let config = NodeConfig::from_yaml("node.yaml", &config.to_string()).unwrap();
        Box::pin(Node::start_on(config, listener))
    });
    join_all(starting)
        .await
        .into_iter()
        .map(Result::unwrap)
        .collect()
}

async fn await_all(nodes: &[Running], agent: &str, what: &str, holds: fn(&Value) -> bool) {
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    for node in nodes {
        let url = format!("http://{}/v1/status", node.address());
        until(what, async || {
            let response = client.get(&url).header("user-agent", agent).send().await;
            holds(&response.unwrap().json::<Value>().await.unwrap())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followers_report_the_majority_status_of_their_leader() {
    let data = tempfile::tempdir().unwrap();
    let mut nodes = start(data.path()).await;
    await_all(&nodes, USER_AGENT, "consensus is available", |status| {
        status["majority"]["available"] == true
            && status["majority"]["voters"] == json!(["eu", "us"])
    })
    .await;
    await_all(
        &nodes,
        NODE_AGENT,
        "a node's request is not passed on",
        |status| {
            status["leads"] == true
                || (status["majority"]["available"] == false
                    && status["majority"]["problem"].is_string())
        },
    )
    .await;

    join_all(nodes.pop().map(Running::stop)).await;
    await_all(&nodes, USER_AGENT, "us is missing", |status| {
        status["majority"]["available"] == false && status["majority"]["missing"] == json!(["us"])
    })
    .await;
    join_all(nodes.into_iter().map(Running::stop)).await;
}
