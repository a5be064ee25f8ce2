//! A node rejects a value whose siblings from all regions would not fit into its memory.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use atoll_testkit::Port;
use serde_json::json;

use crate::support::store::{Plan, has_newest_level};
use crate::support::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_node_in_a_store_of_many_regions_names_the_memory_for_a_large_value() {
    let regions = ["a", "b", "c", "d", "e", "f"];
    let collections = json!([{"name": "cache", "type": "Mixed"}]);
    let (mut store, port) = (Plan::new(&regions, collections).start().await, Port::take());
    store.settle().await;
    let node = store.region_mut("a");
    node.stop().await;
    node.variables = vec![("ATOLL_MEMORY_LIMIT".into(), "160Mi".into())];
    node.reconfigure(|config| {
        config["redis"] = json!({"listen": port.address.to_string(), "databases": ["cache"]});
    });
    node.start();
    node.ready().await;
    has_newest_level(node).await;
    let error = set(&port, 6).await.unwrap_err();
    assert!(
        error.contains("needs nodes with at least 180 MiB"),
        "{error}"
    );
    assert_eq!(set(&port, 5).await, Ok(()));
}

async fn set(port: &Port, mib: usize) -> Result<(), String> {
    let client = redis::Client::open(format!("redis://{}", port.address)).unwrap();
    let mut command = redis::cmd("SET");
    command.arg("k").arg(vec![0_u8; mib << 20]);
    until("SET gets a final reply", async || {
        match command.exec(&mut client.get_connection().ok()?) {
            Ok(()) => Some(Ok(())),
            Err(error) if matches!(error.code()?, "LOADING" | "TRYAGAIN") => None,
            Err(error) => Some(Err(error.to_string())),
        }
    })
    .await
}
