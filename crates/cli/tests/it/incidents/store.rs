//! What concerns the whole store: collections, conflicts, the collector.

use std::time::Duration;

use atoll_api::http::CollectionList;
use atoll_testkit::Port;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::three;
use crate::support::pace::put;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_collection_that_regions_declare_differently_is_named() {
    let (store, doctor) = three().await;
    let ap = store.region("ap").client();
    for (policy, expected) in [
        ("KeepSiblings", Some("CollectionsDiffer pages")),
        ("LastWriterWins", None),
    ] {
        let list = json!({"collections": [{"name": "pages", "type": "Register", "conflicts": {"policy": policy}}]});
        let list: CollectionList = serde_json::from_value(list).unwrap();
        ap.put_collections(&list).await.unwrap();
        match expected {
            Some(expected) => drop(doctor.finds(expected).await),
            None => doctor.finds_nothing().await,
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_collection_that_conflicts_far_more_than_usual_is_named() {
    let (store, doctor) = three().await;
    let clients = [store.region("eu").client(), store.region("us").client()];
    // What neither has seen of the other conflicts: the links are paused while both write.
    let ways = [(0, "us:eu"), (1, "eu:us"), (0, "ap:eu"), (1, "ap:us")];
    for (to, link) in ways {
        clients[to].pause_link(link).await.unwrap();
    }
    for key in 0..60 {
        for (client, bytes) in clients.iter().zip([10, 11]) {
            put(client, &key.to_string(), bytes).await;
        }
    }
    for (to, link) in ways {
        clients[to].resume_link(link).await.unwrap();
    }
    doctor.finds("ConflictRateJump pages").await;
    doctor.finds_nothing().await;
}

/// Takes whatever is sent, as a collector does.
async fn collect(listener: TcpListener) {
    loop {
        let Ok((mut connection, _)) = listener.accept().await else {
            return;
        };
        tokio::spawn(async move {
            let mut buffer = vec![0; 1 << 20];
            while let Ok(1..) = connection.read(&mut buffer).await {
                let taken = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
                if connection.write_all(taken).await.is_err() {
                    return;
                }
            }
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn telemetry_that_nobody_takes_is_named() {
    let (mut store, doctor) = three().await;
    let collector = Port::take();
    let eu = store.region_mut("eu");
    eu.stop().await;
    eu.reconfigure(|config| {
        let endpoint = format!("http://{}", collector.address);
        config["telemetry"] = json!({"otlp": {"endpoint": endpoint}, "traceRatio": 1.0});
    });
    eu.start();
    eu.ready().await;
    put(&store.region("eu").client(), "traced", 10).await;
    doctor.finds("TelemetryDropped collector").await;
    let listener = TcpListener::bind(collector.address).await.unwrap();
    let taking = tokio::spawn(collect(listener));
    doctor.finds_nothing().await;
    taking.abort();
    tokio::time::timeout(Duration::from_secs(1), taking)
        .await
        .ok();
}
