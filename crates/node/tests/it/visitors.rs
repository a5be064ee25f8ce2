//! The routes between regions give data to members only.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::sync::Arc;

use atoll_node::{Node, NodeConfig, Surroundings};
use atoll_store::copy;
use atoll_store::engine::MemoryEngine;
use prost::Message;

/// A question about all slots, as a node of 0.2.0 asks it.
#[derive(Clone, PartialEq, Message)]
struct Compare {
    #[prost(fixed64, tag = "1")]
    store: u64,
    #[prost(string, tag = "2")]
    region: String,
    #[prost(fixed64, tag = "3")]
    replica: u64,
    #[prost(message, optional, tag = "7")]
    question: Option<()>,
}

/// A call that asks a home how far it is.
#[derive(Clone, PartialEq, Message)]
struct Call {
    #[prost(fixed64, tag = "1")]
    store: u64,
    #[prost(string, tag = "2")]
    home: String,
    #[prost(string, tag = "4")]
    from: String,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_that_is_no_member_compares_nothing_and_calls_no_home() {
    let text = "store: {name: shop, id: 00000000000000aa}\nregion: eu\nlisten: 127.0.0.1:0\ndata: /nowhere\n";
    let surroundings = Surroundings {
        engine: Some(Arc::new(MemoryEngine::new())),
        ..Surroundings::default()
    };
    let config = NodeConfig::from_yaml("node.yaml", text).unwrap();
    let eu = Box::pin(Node::start_in(config, surroundings))
        .await
        .unwrap();
    let post = async |path: &str, body: Vec<u8>| {
        let url = format!("http://{}/internal/v1/{path}", eu.address());
        reqwest::Client::new()
            .post(url)
            .body(body)
            .send()
            .await
            .unwrap()
            .status()
    };
    let own = eu.node().identity().replica.0;
    for (region, replica, status) in [("eu", own, 200), ("us", 7, 403)] {
        let (store, region) = (0xaa, region.to_owned());
        let call = Call {
            store,
            home: "eu".into(),
            from: region.clone(),
        };
        assert_eq!(
            post("writes", call.encode_to_vec()).await,
            status,
            "{region}"
        );
        let compare = Compare {
            store,
            region,
            replica,
            question: Some(()),
        };
        assert_eq!(
            post("state", copy::seal(&compare).into()).await,
            status,
            "{compare:?}"
        );
    }
    eu.stop().await;
}
