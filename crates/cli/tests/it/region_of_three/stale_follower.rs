//! A follower that restarts from an older copy of its disk catches up, and the other nodes keep running.

use serde_json::json;

use atoll_testkit::copy_directory;

use super::load::settle;
use super::{collections, holds, put_many};
use crate::support::nodes::Nodes;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_with_a_stale_disk_catches_up_from_the_log() {
    catches_up(json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_with_a_stale_disk_catches_up_when_the_log_is_short() {
    catches_up(json!({"commandsKept": 20})).await;
}

/// No write follows the restart, so the leader's heartbeats alone must reveal the loss.
async fn catches_up(testing: serde_json::Value) {
    let mut nodes = Nodes::start(3, collections(), testing).await;
    let leader = nodes.leader().await;
    let (stale, backup) = ((leader + 1) % 3, tempfile::tempdir().unwrap());
    let copy = backup.path().join("data");
    nodes.nodes[stale].kill();
    copy_directory(&nodes.nodes[stale].data, &copy).unwrap();
    nodes.nodes[stale].start();
    nodes.nodes[stale].ready().await;
    put_many(&nodes.nodes[leader].client(), "k", 200).await;
    settle(&nodes.all()).await;

    let committed = nodes.nodes[stale].client().status().await.unwrap().vector;
    let follower = &mut nodes.nodes[stale];
    follower.kill();
    follower.lose_disk();
    copy_directory(&copy, &follower.data).unwrap();
    follower.start();
    follower.ready().await;
    let applied = follower.client().status().await.unwrap().vector;
    assert!(
        applied.values().sum::<u64>() >= committed.values().sum(),
        "ready before catching up"
    );
    settle(&nodes.all()).await;
    for node in nodes.all() {
        assert!(holds(node, "k", 200).await, "{}", node.last_lines());
    }
}
