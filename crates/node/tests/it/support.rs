//! What tests of nodes in this process share.

use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use atoll_core::intent::{Action, Intent};
use atoll_node::{Node, NodeConfig, Running, Surroundings};
use atoll_store::Request;
use atoll_store::engine::MemoryEngine;

/// Long enough for a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// Waits until something is so.
pub(crate) async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    atoll_testkit::until(what, PATIENCE, async || is_so().await.then_some(())).await;
}

/// Waits until a stopped node has closed its data directory. Its last tasks can outlive `Running::stop` in this process.
pub(crate) async fn await_unlocked(data: &Path) {
    let is_locked = |directory: File| matches!(directory.try_lock(), Err(TryLockError::WouldBlock));
    until("the data directory is unlocked", async || {
        !File::open(data).is_ok_and(is_locked)
    })
    .await;
}

/// One change of one key, without conditions.
pub(crate) fn request(collection: &str, key: &str, action: Action) -> Request {
    let intent = Intent::new(
        collection.parse().expect("a collection's name"),
        key.parse().expect("a key"),
        action,
    );
    Request::new(vec![intent])
}

/// The only node of a store, in memory. `more` are lines of its file.
#[allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
pub(crate) async fn alone(more: &str) -> Running {
    let text = format!(
        "store: {{name: shop, id: 00000000000000aa}}\nregion: eu\nlisten: 127.0.0.1:0\ndata: /nowhere\n\
         collections: [{{name: pages, type: Register}}, {{name: pads, type: Text}}, {{name: notes, type: Revisions}}]\n{more}"
    );
    let surroundings = Surroundings {
        engine: Some(Arc::new(MemoryEngine::new())),
        ..Surroundings::default()
    };
    let config = NodeConfig::from_yaml("node.yaml", &text).unwrap();
    Node::start_in(config, surroundings).await.unwrap()
}
