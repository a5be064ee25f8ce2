//! Describing thousands of collections or indexes does not block other requests, and outdated descriptions and catalogs are freed.

use std::sync::{Arc, mpsc};

use atoll_core::Level;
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

#[tokio::test]
async fn a_replaced_catalog_is_freed_also_after_a_restart() {
    let text = "store: {name: shop, id: 00000000000000aa}\nregion: eu\nlisten: 127.0.0.1:0\ndata: /nowhere\n";
    let engine = Arc::new(MemoryEngine::new());
    // The second start declares nothing, so the catalog that it has read is still current.
    for (more, name) in [
        ("collections: [{name: carts, type: Register}]\n", "pages"),
        ("", "notes"),
    ] {
        let surroundings = Surroundings {
            engine: Some(engine.clone()),
            ..Surroundings::default()
        };
        let config = NodeConfig::from_yaml("node.yaml", &format!("{text}{more}")).unwrap();
        let running = Box::pin(Node::start_in(config, surroundings))
            .await
            .unwrap();
        let node = running.node();
        until("the collections are declared", async || {
            node.catalog().level == Level::NEWEST && !node.catalog().collections.is_empty()
        })
        .await;
        let replaced = Arc::downgrade(&node.catalog());
        let mut specs = Vec::from_iter(node.catalog().collections.values().cloned());
        let mut added = specs[0].clone();
        added.name = name.parse().unwrap();
        specs.push(added);
        Box::pin(node.configure(specs)).await.unwrap();
        until("the replaced catalog is freed", async || {
            replaced.strong_count() == 0
        })
        .await;
        running.stop().await;
    }
}
