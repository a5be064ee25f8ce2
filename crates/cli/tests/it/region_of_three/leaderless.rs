//! A region without a leader, as `atoll` shows it.

use std::process::Command;

use serde_json::{Value, json};

use super::collections;
use crate::support::dev::program;
use crate::support::nodes::Nodes;

/// Caught: a region that was shown as silent because nobody led it, though the node that was asked knew why; and a dead
/// address that kept its neighbour from being asked.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_shows_what_the_node_at_hand_knows() {
    let mut nodes = Nodes::start(3, collections(), json!({})).await;
    nodes.nodes[0].kill();
    nodes.nodes[1].kill();
    let servers = [nodes.nodes[0].url(), nodes.nodes[2].url()].join(",");
    let status = Command::new(program())
        .args(["status", "--region", "eu", "-o", "json"])
        .args(["--server", &servers])
        .output()
        .unwrap();
    assert!(!status.status.success(), "the region is in trouble");
    let shown: Value = serde_json::from_slice(&status.stdout).unwrap();
    let region = &shown["regions"][0];
    assert_eq!(region["status"]["node"], "eu-2", "{shown}");
    assert!(region["error"].is_string(), "{shown}");
}
