//! Short requests about large keys: conflicts in large Documents, violations with large values, and repeated keys in a read.

use std::time::Duration;

use atoll_core::Content;
use atoll_node_host::memory::{MemoryBudget, Pool};
use atoll_store::violations::{self, Violation};
use reqwest::{Method, Response, StatusCode};
use serde_json::{Map, Value, json};

use super::support::{Store, header, refusal};
use crate::support::until;

const COLLECTIONS: &str = "[{name: docs, type: Document, conflicts: {policy: KeepSiblings}}, \
     {name: strict, type: Document, conflicts: {updateDelete: DeleteWins}}, \
     {name: users, type: Document, fields: [{path: /name, unique: true, enforce: false}]}]";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conflict_reserves_a_large_object_but_not_the_document_around_a_field() {
    let store: Store = Box::pin(start_with_document("docs")).await;
    let field: String = race(&store, "docs", json!({"x": 1}), Some(json!({"x": 2}))).await;
    let (update, delete) = (json!({"o": {"n": 1}}), json!({"o": null}));
    let budget: &MemoryBudget = &store.running.node().host().memory;
    // The pool, and all that it can borrow.
    let fill = || {
        [
            budget.capacity(Pool::Clients),
            budget.plan().request_bytes_max() / 4,
        ]
        .map(|bytes| budget.admit_now(Pool::Clients, bytes).unwrap())
    };
    let held = fill();
    store.json(&format!("/v1/conflicts/{field}/question")).await;
    drop(held);

    let object: String = race(&store, "docs", update, Some(delete)).await;
    let path: String = format!("/v1/conflicts/{object}/question");
    let held = fill();
    let rejection: (u16, String) = refusal(store.get(&path).await).await;
    assert_eq!(rejection, (503, "Overloaded".to_owned()));
    drop(held);
    assert!(store.json(&path).await["tag"].is_string());
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_field_of_a_document_that_is_too_large_to_parse_can_become_null() {
    let store: Store = Box::pin(start_with_document("docs")).await;
    race(&store, "docs", json!({"x": 1}), Some(json!({"x": 2}))).await;
    let settled: Value = settle(&store, &json!({"collection": "docs", "value": {"a": null}})).await;
    assert_eq!(settled["settled"], 1, "{settled}");
    let document: Value = store.json("/v1/collections/docs/keys/k").await;
    assert_eq!(document["x"], json!({"a": null}));
    assert!(document["o"]["list"].is_array());
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restoring_a_document_that_is_too_large_to_parse_names_the_memory() {
    let store: Store = Box::pin(start_with_document("strict")).await;
    let id: String = race(&store, "strict", json!({"x": 1}), None).await;
    let question: Value = store.json(&format!("/v1/conflicts/{id}/question")).await;
    let request: Value = json!({
        "collection": "strict",
        "take": question["conflict"]["versions"][0]["dot"],
        "places": [{"id": id, "tag": question["tag"], "key": "k"}],
    });
    let settled: Value = settle(&store, &request).await;
    let reason: &str = settled["skipped"][0]["reason"].as_str().unwrap_or_default();
    assert!(reason.contains("needs a node with at least"), "{settled}");
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_holders_of_a_violation_share_their_value() {
    let store: Store = Store::start_limited(256, COLLECTIONS).await;
    for key in ["a", "b", "c"] {
        let path: String = format!("/v1/collections/users/keys/{key}");
        store
            .done(Method::PUT, &path, &json!({"name": "ann"}))
            .await;
    }
    until("the index has all holders", async || {
        let list: Value = store.json("/v1/conflicts").await;
        list["conflicts"][0]["versions"][2]["value"] == "ann"
    })
    .await;

    let (node, mut buffers) = (store.running.node(), Vec::<usize>::new());
    let catalog = node.catalog();
    let mut visit = |row: Violation| -> bool {
        for (_, version) in &row.holders {
            if let Content::Value(value) = &version.content {
                buffers.push(value.data.as_ptr().addr());
            }
        }
        true
    };
    let (engine, index) = (&**node.engine(), &catalog.indexes[0]);
    violations::of_index(engine, &catalog, index, Default::default(), &mut visit).unwrap();
    assert_eq!(buffers, [buffers[0]; 3]);
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_key_is_read_once_and_counts_each_time_in_the_response() {
    let store: Store = Store::start().await;
    let path = |key: &str| -> String { format!("/v1/collections/users/keys/{key}") };
    let fields: Map<String, Value> = (0..9000).map(|n| (format!("f{n}"), json!(0))).collect();
    let text: Value = json!({"text": "x".repeat(2000)});
    store.done(Method::PUT, &path("text"), &text).await;
    store
        .done(Method::PUT, &path("deleted"), &Value::Object(fields))
        .await;
    let deleted = store.ask(Method::DELETE, &path("deleted")).send().await;
    assert_eq!(deleted.unwrap().status(), StatusCode::OK);

    // Reading the deleted key for each of its names takes minutes.
    let names: Vec<&str> = (0..10_000)
        .map(|n| if n % 1000 == 1 { "text" } else { "deleted" })
        .collect();
    let response: Value = read(&store, &names).await.json().await.unwrap();
    let items: &Vec<Value> = response["items"].as_array().unwrap();
    assert_eq!(items.len(), names.len());
    for (item, name) in items.iter().zip(names) {
        assert_eq!(item["key"], name);
        assert_eq!(item["value"] == text, name == "text");
    }
    let rejection: (u16, String) = refusal(read(&store, &vec!["text"; 10_000]).await).await;
    assert_eq!(rejection, (413, "TooLarge".to_owned()));
    store.running.stop().await;
}

/// Starts a small node. The key `k` has an object `o` of 1.5 MB, whose tree is estimated at over 40 MB.
async fn start_with_document(collection: &str) -> Store {
    let store: Store = Store::start_limited(256, COLLECTIONS).await;
    let path: String = format!("/v1/collections/{collection}/keys/k");
    for patch in [
        json!({"o": {"text": "x".repeat(1_000_000)}}),
        json!({"o": {"list": vec![[0_u8]; 120_000]}}),
    ] {
        store.done(Method::PATCH, &path, &patch).await;
    }
    store
}

/// Makes two concurrent writes to `k`, and returns the ID of their conflict. Without a second patch, the key is deleted.
async fn race(store: &Store, collection: &str, first: Value, second: Option<Value>) -> String {
    let path: String = format!("/v1/collections/{collection}/keys/k");
    // A large response would keep its reservation for a moment after it has been received.
    let absent: String = format!("/v1/collections/{collection}/keys/absent");
    let context: String = header(&store.get(&absent).await, "atoll-context");
    for patch in [Some(first), second] {
        let request = match patch {
            Some(patch) => store.ask(Method::PATCH, &path).json(&patch),
            None => store.ask(Method::DELETE, &path),
        };
        let response = request.header("atoll-context", &context).send().await;
        assert_eq!(response.unwrap().status(), StatusCode::OK);
    }
    let list: Value = store.json("/v1/conflicts").await;
    let newest: &Value = list["conflicts"].as_array().unwrap().last().unwrap();
    newest["id"].as_str().unwrap().to_owned()
}

async fn settle(store: &Store, request: &Value) -> Value {
    let response: Response = store
        .done(Method::POST, "/v1/conflicts/settle", request)
        .await;
    response.json().await.unwrap()
}

async fn read(store: &Store, names: &[&str]) -> Response {
    let key = |name: &&str| -> Value { json!({"collection": "users", "key": name}) };
    let keys: Vec<Value> = names.iter().map(key).collect();
    let request = store
        .ask(Method::POST, "/v1/read")
        .json(&json!({"keys": keys}));
    request
        .timeout(Duration::from_secs(20))
        .send()
        .await
        .unwrap()
}
