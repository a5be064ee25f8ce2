//! Short requests about large keys: conflicts in large Documents, violations with large values, escaped text, and repeated keys in a read.

use std::time::Duration;

use atoll_core::Content;
use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};
use atoll_store::violations::{self, Violation};
use reqwest::{Method, Response, StatusCode};
use serde_json::{Map, Value, json};

use super::support::{Store, header, refusal};
use crate::support::until;

const COLLECTIONS: &str = "[{name: docs, type: Document, conflicts: {policy: KeepSiblings}}, \
     {name: cache, type: Mixed}, \
     {name: merged, type: Document, conflicts: {policy: Custom, merge: {source: 'const merge = () => 1'}}}, \
     {name: strict, type: Document, conflicts: {updateDelete: DeleteWins}}, \
     {name: users, type: Document, fields: [{path: /name, unique: true, enforce: false}]}]";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conflict_reserves_a_large_object_but_not_the_document_around_a_field() {
    let store: Store = Box::pin(start_with_document("docs")).await;
    let field: String = race(&store, "docs", json!({"x": 1}), Some(json!({"x": 2}))).await;
    let (update, delete) = (json!({"o": {"n": 1}}), json!({"o": null}));
    let held = fill(&store);
    store.json(&format!("/v1/conflicts/{field}/question")).await;
    drop(held);

    let object: String = race(&store, "docs", update, Some(delete)).await;
    let path: String = format!("/v1/conflicts/{object}/question");
    let held = fill(&store);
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_in_two_steps_reserves_the_escapes_of_names() {
    let store: Store = Store::start_limited(256, COLLECTIONS).await;
    let fields = (0..100).map(|n| (format!("{n}{}", "\u{1}".repeat(500)), json!(0)));
    let document: Value = Value::Object(fields.collect());
    for collection in ["docs", "merged"] {
        let path: String = format!("/v1/collections/{collection}/keys/k");
        store.done(Method::PUT, &path, &document).await;
    }
    for (path, status) in [
        ("docs/keys/k", 200),
        (
            "docs/keys?filter=%7B%22a%22:%7B%22$exists%22:false%7D%7D",
            503,
        ),
        ("merged/keys?values=true", 503),
        ("merged/keys/k", 503),
    ] {
        let path: String = format!("/v1/collections/{path}");
        assert_eq!(
            status_with_room_for_response(&store, &path).await,
            status,
            "{path}"
        );
    }
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conflict_reserves_the_text_of_redis_values() {
    let store: Store = Store::start_limited(256, COLLECTIONS).await;
    let context: String = header(
        &store.get("/v1/collections/cache/keys/k").await,
        "atoll-context",
    );
    let values: [String; 2] = ["\u{1}", "\u{2}"].map(|letter| letter.repeat(25_000));
    for value in &values {
        let request = store.ask(Method::PUT, "/v1/collections/cache/keys/k");
        let request = request
            .header("atoll-context", &context)
            .json(&json!({"string": value}));
        assert_eq!(request.send().await.unwrap().status(), StatusCode::OK);
    }
    let list: Value = store.json("/v1/conflicts").await;
    let id: &str = list["conflicts"][0]["id"].as_str().unwrap();
    let routes: [(String, &str); 3] = [
        ("/v1/inspect/conflicts?values=true".into(), "/conflicts/0"),
        (format!("/v1/conflicts/{id}/question"), "/conflict"),
        (format!("/v1/inspect/conflicts/{id}"), "/question/conflict"),
    ];
    for (path, pointer) in &routes {
        assert_eq!(
            status_with_room_for_response(&store, path).await,
            503,
            "{path}"
        );
        let response: Value = store.json(path).await;
        let versions: &Value = &response.pointer(pointer).unwrap()["versions"];
        assert!(versions[0]["value"] == values[0] && versions[1]["value"] == values[1]);
    }
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_conflict_reserves_the_text_of_the_write_that_resolved_it() {
    let store: Store = Store::start_limited(256, COLLECTIONS).await;
    let key: &str = "/v1/collections/cache/keys/k";
    let context: String = header(&store.get(key).await, "atoll-context");
    for value in ["a", "b"] {
        let request = store
            .ask(Method::PUT, key)
            .header("atoll-context", &context);
        let response = request.json(&json!({"string": value})).send().await;
        assert_eq!(response.unwrap().status(), StatusCode::OK);
    }
    let list: Value = store.json("/v1/conflicts").await;
    let path: String = format!(
        "/v1/inspect/conflicts/{}",
        list["conflicts"][0]["id"].as_str().unwrap()
    );
    let escaped: String = "\u{1}".repeat(100_000);
    for value in [escaped.as_str(), "c"] {
        store
            .done(Method::PUT, key, &json!({"string": value}))
            .await;
    }
    assert_eq!(status_with_room_for_response(&store, &path).await, 503);
    assert!(store.json(&path).await["resolution"]["result"]["value"] == escaped);
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_text_of_redis_values_ends_a_page_of_conflicts() {
    let store: Store = Store::start_limited(256, COLLECTIONS).await;
    let context: String = header(
        &store.get("/v1/collections/cache/keys/k").await,
        "atoll-context",
    );
    for (key, letter) in (0..6).flat_map(|key| [(key, "\u{1}"), (key, "\u{2}")]) {
        let request = store.ask(Method::PUT, &format!("/v1/collections/cache/keys/{key}"));
        let request = request.header("atoll-context", &context);
        let response = request
            .json(&json!({"string": letter.repeat(170_000)}))
            .send()
            .await;
        assert_eq!(response.unwrap().status(), StatusCode::OK);
    }
    let rows = |page: &Value| -> usize { page["conflicts"].as_array().unwrap().len() };
    assert_eq!(rows(&store.json("/v1/inspect/conflicts").await), 6);
    let first: Value = store.json("/v1/inspect/conflicts?values=true").await;
    let next: &str = first["next"].as_str().unwrap();
    let second: Value =
        (store.json(&format!("/v1/inspect/conflicts?values=true&since={next}"))).await;
    assert_eq!((rows(&first), rows(&second)), (4, 2));
    store.running.stop().await;
}

/// Reserves the `clients` pool, and all that it can borrow.
fn fill(store: &Store) -> [Reservation; 2] {
    let budget: &MemoryBudget = &store.running.node().host().memory;
    [
        budget.capacity(Pool::Clients),
        budget.plan().request_bytes_max() / 4,
    ]
    .map(|bytes| budget.admit_now(Pool::Clients, bytes).unwrap())
}

/// Repeats a successful request while the `clients` pool has room for its response, and for nothing else.
async fn status_with_room_for_response(store: &Store, path: &str) -> u16 {
    const STEP_BYTES: usize = 16 << 10;
    let bytes: usize = store.json(path).await.to_string().len();
    let budget: &MemoryBudget = &store.running.node().host().memory;
    until("the response is released", async || {
        budget.reserved_bytes(Pool::Clients) == 0
    })
    .await;
    let _large = fill(store);
    let step = |_| budget.admit_now(Pool::Clients, STEP_BYTES).ok();
    let mut small: Vec<Reservation> = (0..10_000).map_while(step).collect();
    small.truncate(small.len() - bytes.div_ceil(STEP_BYTES));
    store.get(path).await.status().as_u16()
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
