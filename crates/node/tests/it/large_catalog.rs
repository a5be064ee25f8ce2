//! Describing thousands of collections or indexes does not block other requests, and the description is freed.

use std::sync::{Arc, mpsc};

use atoll_node::{Node, NodeConfig, Surroundings};
use atoll_store::engine::MemoryEngine;

use crate::support::{PATIENCE, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn other_tasks_run_during_a_large_report() {
    let collections =
        Vec::from_iter((0..1100).map(|n| format!("{{name: c{n}, type: Register}}"))).join(", ");
    let text = format!(
        "store: {{name: shop, id: 00000000000000aa}}\nregion: eu\nlisten: 127.0.0.1:0\ndata: /nowhere\ncollections: [{collections}]\n"
    );
    let surroundings = Surroundings {
        engine: Some(Arc::new(MemoryEngine::new())),
        ..Surroundings::default()
    };
    let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
    let running = Box::pin(Node::start_in(config, surroundings))
        .await
        .unwrap();
    let node: Node = running.node().clone();
    until("all collections are declared", async || {
        node.status().collections.len() >= 1100
    })
    .await;
    assert!(node.report_turn().await.is_some());
    let reporting = tokio::spawn(async move {
        let (sender, receiver) = mpsc::sync_channel::<()>(1);
        node.report(|| {
            tokio::spawn(async move { sender.send(()) });
            receiver.recv_timeout(PATIENCE)
        })
    });
    assert_eq!(reporting.await.unwrap(), Ok(()));
    running.stop().await;
}

#[tokio::test]
async fn a_stale_overview_is_freed_without_another_request() {
    let text = "store: {name: shop, id: 00000000000000aa}\nregion: eu\nlisten: 127.0.0.1:0\ndata: /nowhere\n";
    let surroundings = Surroundings {
        engine: Some(Arc::new(MemoryEngine::new())),
        ..Surroundings::default()
    };
    let config = NodeConfig::from_yaml("node.yaml", text).unwrap();
    let running = Box::pin(Node::start_in(config, surroundings))
        .await
        .unwrap();
    let brief = Arc::downgrade(&Box::pin(running.node().overview()).await);
    let patient = Arc::downgrade(&Box::pin(running.node().patient_overview()).await);
    until("both overviews are freed", async || {
        brief.strong_count() + patient.strong_count() == 0
    })
    .await;
    running.stop().await;
}
