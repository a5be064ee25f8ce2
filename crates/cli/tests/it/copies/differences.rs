//! A program changes one region's RocksDB behind its back, while counters never rest.

use std::path::Path;

use atoll_api::http::{FeedEvent, FeedQuery, Reason};
use atoll_client::ReadOptions;
use atoll_core::state::SlotName;
use atoll_core::{Content, Value};
use atoll_store::engine::{Batch, Engine as _, Family, Read as _, RocksEngine, Settings};
use atoll_store::records::{slot, slot_key};

use super::counting::{self, Counting, read};
use super::metric;
use crate::support::dev::atoll;
use crate::support::nodes::Nodes;
use crate::support::store::Plan;
use crate::support::{equal, until};

const WRONG: u64 = 1_000_000;

/// Of each pair the first gets a checksum that fits, and the second keeps its old one.
fn tamper(data: &Path) {
    let engine = RocksEngine::open(data, &Settings::default()).unwrap();
    let mut batch = Batch::new();
    for (collection, key, fits) in [
        ("pages", "one", true),
        ("pages", "two", false),
        ("counts", "all", true),
        ("counts", "also", false),
    ] {
        let key = slot_key::encode(&SlotName::root(
            &collection.parse().unwrap(),
            &key.parse().unwrap(),
        ));
        let old = engine.get(Family::State, &key).unwrap().unwrap();
        let mut slot = slot::decode(old.clone()).unwrap();
        match slot.siblings.first_mut() {
            Some(version) => version.content = Content::Value(Value::json(WRONG.to_string())),
            None => slot.counter.contributions[0].total += i128::from(WRONG),
        }
        let mut record = slot::encode_checked(&slot);
        if !fits {
            record.splice(record.len() - 4.., old[old.len() - 4..].iter().copied());
        }
        batch.put(Family::State, &key, &record);
    }
    engine.commit(&batch).unwrap();
    engine.flush().unwrap();
}

async fn write_pages(client: &atoll_client::Client) {
    for key in ["one", "two"] {
        client
            .put(
                "pages",
                key,
                "application/json",
                "7",
                &atoll_client::WriteOptions::default(),
            )
            .await
            .unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_changed_value_and_a_changed_sum_are_found_named_and_repaired() {
    let mut store = Plan::new(&["eu", "us", "ap"], counting::collections())
        .start()
        .await;
    let clients = store.clients();
    write_pages(&clients[2]).await;
    let counting = Counting::start(
        ["eu", "us", "ap"]
            .map(String::from)
            .into_iter()
            .zip(clients.clone()),
    );
    counting.more(100).await;
    let (ap, began) = (store.region_mut("ap"), std::time::Instant::now());
    ap.stop().await;
    tamper(&ap.data);
    ap.start();
    ap.ready().await;
    let found = until("all four are repaired", async || {
        for (collection, key) in [("pages", "two"), ("counts", "also")] {
            assert!(
                read(&clients[2], collection, key).await < Some(WRONG),
                "a read has answered what does not fit"
            );
        }
        let found = clients[2].differences().await.ok()?.differences;
        ["one", "two", "all", "also"]
            .iter()
            .all(|key| found.iter().any(|one| one.key == *key && one.repaired))
            .then_some(found)
    })
    .await;
    let told = atoll(store.directory())
        .args(["differences", "--server", &store.region("ap").url()])
        .output()
        .unwrap()
        .stdout;
    println!(
        "after {:.0?}:\n{}",
        began.elapsed(),
        String::from_utf8_lossy(&told)
    );
    for one in found {
        let [right, wrong] = &one.copies[..] else {
            panic!("{one:?}")
        };
        assert!(
            right.right && right.nodes.len() == 2 && wrong.nodes[0].starts_with("ap"),
            "{one:?}"
        );
        assert_eq!(wrong.damaged, ["two", "also"].contains(&one.key.as_str()));
    }
    until("the alert's metric says so", async || {
        (metric(
            &clients[2].metrics().await.ok()?,
            "atoll_differences",
            "repaired",
        ) >= 4.0)
            .then_some(())
    })
    .await;
    for command in ["doctor", "conflicts list"] {
        until("the command succeeds with a note", async || {
            let output = atoll(store.directory())
                .args(command.split(' '))
                .args(["--server", &store.region("eu").url()])
                .output()
                .unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            (output.status.success() && text.contains("repair in ap")).then_some(())
        })
        .await;
    }
    counting.more(50).await;
    counting.end().await;
    store.settle().await;
    equal::items(&store, "pages").await;
    equal::items(&store, "counts").await;
    let mut sum = 0;
    for region in ["eu", "us", "ap"] {
        sum += read(&clients[2], "counts", region).await.unwrap();
    }
    assert_eq!(
        (
            read(&clients[2], "counts", "all").await,
            read(&clients[2], "counts", "also").await
        ),
        (Some(sum), Some(sum))
    );
    assert_eq!(read(&clients[2], "pages", "one").await, Some(7));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_differs_from_its_region_is_repaired() {
    let mut eu = Nodes::start_regions(&["eu"], 3, counting::collections())
        .await
        .remove(0);
    let leader = eu.leader().await;
    let (client, follower) = (eu.nodes[leader].client(), &mut eu.nodes[(leader + 1) % 3]);
    write_pages(&client).await;
    let counting = Counting::start([("eu".to_owned(), client.clone())]);
    counting.more(50).await;
    counting.end().await;
    let mut query = FeedQuery::default();
    query.collection = Some("pages".into());
    let mut before = client.subscribe(query.clone());
    while let Some(line) = before.next().await {
        query.since = Some(line.unwrap().cursor);
    }
    until("all have applied it", async || {
        client.nodes().await.ok().filter(|list| {
            list.nodes
                .iter()
                .all(|node| node.commands_behind.unwrap_or(0) == 0)
        })
    })
    .await;
    follower.stop().await;
    tamper(&follower.data);
    follower.start();
    follower.ready().await;
    until("all four are repaired", async || {
        client
            .differences()
            .await
            .ok()
            .filter(|list| list.differences.iter().filter(|one| one.repaired).count() >= 4)
    })
    .await;
    until("three nodes are equal", async || {
        client
            .compare(&Default::default())
            .await
            .ok()
            .filter(|compared| compared.nodes.len() == 3 && compared.differences.is_empty())
    })
    .await;
    let first = client.subscribe(query.clone()).next().await.unwrap();
    assert_eq!(first.unwrap().event, Some(FeedEvent::Reset));
    query.values = true;
    let error = client.feed(&query).await.unwrap_err();
    assert_eq!(error.reason(), Some(Reason::CursorExpired));
    client
        .get("pages", "two", &ReadOptions::default())
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_that_is_received_in_turns_is_compared_on_all_nodes() {
    let collections = serde_json::json!([{"name": "pages", "type": "Register", "conflicts": {"policy": "KeepSiblings"}}]);
    let store = Plan::new(&["eu", "us", "ap"], collections).start().await;
    let eu = &store.clients()[0];
    write_pages(eu).await;
    let read = eu.get("pages", "one", &ReadOptions::default()).await;
    let options = atoll_client::WriteOptions {
        context: read.unwrap().context,
        ..Default::default()
    };
    // Three siblings in one record.
    for letter in ["a", "b", "c"] {
        let value: String = letter.repeat(900_000);
        let written = eu.put("pages", "one", "text/plain", value, &options).await;
        written.unwrap();
    }
    let compared = until("three nodes respond", async || {
        let compared = eu.compare(&Default::default()).await.ok();
        compared.filter(|compared| compared.nodes.len() == 3 && compared.slots >= 2)
    })
    .await;
    assert!(compared.differences.is_empty());
}
