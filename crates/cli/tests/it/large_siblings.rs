//! A node rejects a value whose siblings from all regions would not fit into its memory.

use atoll_client::WriteOptions;
use serde_json::json;

use crate::support::store::{Plan, has_newest_level};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_node_in_a_store_of_many_regions_names_the_memory_for_a_large_value() {
    let regions = ["a", "b", "c", "d", "e", "f"];
    let collections = json!([{"name": "pages", "type": "Register"}]);
    let mut store = Plan::new(&regions, collections).start().await;
    store.settle().await;
    let node = store.region_mut("a");
    node.stop().await;
    node.variables = vec![("ATOLL_MEMORY_LIMIT".into(), "160Mi".into())];
    node.start();
    node.ready().await;
    has_newest_level(node).await;
    let (client, options) = (node.client(), WriteOptions::default());
    let put = |mib: usize| {
        let value = vec![0_u8; mib << 20];
        client.put("pages", "k", "application/octet-stream", value, &options)
    };
    let error = put(6).await.unwrap_err().to_string();
    assert!(
        error.contains("needs nodes with at least 180 MiB"),
        "{error}"
    );
    put(5).await.unwrap();
}
