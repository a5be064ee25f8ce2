//! A consumer that applies the change feed ends equal to the collection.

use atoll_api::http::{FeedEvent, FeedQuery};
use atoll_client::Client;
use atoll_testkit::Port;
use reqwest::Method;
use serde_json::{Map, Value, json};

use super::changes::forget;
use super::regions::{two, until};
use super::support::{Store, header, refusal};

const SNAPSHOT: &str = "collection=pages&snapshot=true";
const VALUES: &str = "collection=pages&values=true";

#[derive(Default)]
struct Mirror {
    cursor: Option<String>,
    keys: Map<String, Value>,
    resets: usize,
}

impl Mirror {
    fn after(token: &str) -> Mirror {
        Mirror {
            cursor: Some(token.to_owned()),
            ..Mirror::default()
        }
    }

    fn apply(&mut self, line: &Value) {
        self.cursor = line["cursor"].as_str().map(str::to_owned);
        let key = line["key"].as_str().unwrap();
        match line["event"].as_str().unwrap_or("change") {
            "reset" => {
                self.keys.clear();
                self.resets += 1;
            }
            "change" if line["deleted"] == true => drop(self.keys.remove(key)),
            "change" => drop(self.keys.insert(key.to_owned(), line["value"].clone())),
            _ => {}
        }
    }

    async fn catch_up(&mut self, store: &Store, query: &str) -> Value {
        let since = self
            .cursor
            .as_ref()
            .map(|cursor| format!("&since={cursor}"));
        for line in feed(store, &format!("{query}{}", since.unwrap_or_default())).await {
            self.apply(&line);
        }
        Value::Object(self.keys.clone())
    }
}

async fn feed(store: &Store, query: &str) -> Vec<Value> {
    let response = store.get(&format!("/v1/changes?{query}")).await;
    let text = response.error_for_status().unwrap().text().await.unwrap();
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn page(key: &str) -> String {
    format!("/v1/collections/pages/keys/{key}")
}

async fn put(store: &Store, key: &str, value: u32) {
    store.done(Method::PUT, &page(key), &json!(value)).await;
}

async fn call(store: &Store, method: Method, path: &str) {
    store
        .ask(method, path)
        .send()
        .await
        .unwrap()
        .error_for_status()
        .unwrap();
}

/// Both regions end with the update `a = 2` and a concurrent delete. `eu` applies the delete last.
async fn update_against_delete(eu: &Store, us: &Store) {
    put(eu, "a", 1).await;
    until(us, "/v1/collections/pages/keys", |listed| {
        listed["items"][0]["key"] == "a"
    })
    .await;
    call(us, Method::POST, "/v1/links/eu:us/pause").await;
    put(eu, "a", 2).await;
    call(us, Method::DELETE, &page("a")).await;
    call(us, Method::POST, "/v1/links/eu:us/resume").await;
    for store in [eu, us] {
        until(store, "/v1/conflicts", |ledger| {
            ledger["conflicts"][0].is_object()
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_follows_the_winner_of_a_conflict_through_policy_changes() {
    let (eu, us) = two().await;
    until(&eu, "/v1/status", |status| {
        status["level"]["now"] == atoll_core::Level::NEWEST.0
    })
    .await;
    update_against_delete(&eu, &us).await;
    let session = header(&eu.get(&page("a")).await, "atoll-session");
    let mut mirrors = [SNAPSHOT, VALUES].map(|query| (query, Mirror::default()));
    for (rule, expected) in [
        ("UpdateWins", json!({"a": 2})),
        ("DeleteWins", json!({})),
        ("UpdateWins", json!({"a": 2})),
    ] {
        let declared = json!({"collections": [{"name": "pages", "type": "Register", "conflicts": {"updateDelete": rule}}]});
        for store in [&eu, &us] {
            store
                .done(Method::PUT, "/v1/admin/collections", &declared)
                .await;
            assert_eq!(
                feed(store, "collection=pages").await.last().unwrap()["deleted"],
                rule == "DeleteWins"
            );
        }
        for (query, mirror) in &mut mirrors {
            assert_eq!(
                mirror.catch_up(&eu, query).await,
                expected,
                "{query} with {rule}"
            );
        }
    }
    assert_eq!(mirrors[0].1.resets, 1, "a policy change needs no snapshot");
    assert_eq!(
        Mirror::after(&session).catch_up(&eu, VALUES).await,
        json!({"a": 2})
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_repeats_the_writes_that_it_lacked_when_the_consumer_arrived() {
    let ((eu, us), mut mirror) = (two().await, Mirror::default());
    let (path, query) = (
        "/v1/collections/hits/keys/n",
        "collection=hits&snapshot=true",
    );
    let ops = format!("{path}/ops");
    eu.done(Method::POST, &ops, &json!({"increment": 100}))
        .await;
    until(&us, "/v1/collections/hits/keys", |listed| {
        listed["items"][0]["key"] == "n"
    })
    .await;
    call(&us, Method::POST, "/v1/links/eu:us/pause").await;
    eu.done(Method::POST, &ops, &json!({"increment": 1})).await;
    assert_eq!(mirror.catch_up(&eu, query).await, json!({"n": 101}));
    us.done(Method::POST, &ops, &json!({"increment": 10})).await;
    assert_eq!(mirror.catch_up(&us, query).await, json!({"n": 110}));
    call(&us, Method::POST, "/v1/links/eu:us/resume").await;
    until(&us, path, |sum| *sum == 111).await;
    assert_eq!(mirror.catch_up(&us, query).await, json!({"n": 111}));
}

#[tokio::test]
async fn a_snapshot_resumes_after_any_line_without_a_gap() {
    let store = Store::start().await;
    put(&store, "b", 1).await;
    put(&store, "c", 1).await;
    let lines = feed(&store, SNAPSHOT).await;
    let events = lines.iter().filter_map(|line| line["event"].as_str());
    assert_eq!(
        Vec::from_iter(events.filter(|event| *event != "progress")),
        ["reset", "change", "change", "snapshotEnd", "caughtUp"]
    );
    put(&store, "a", 2).await;
    call(&store, Method::DELETE, &page("b")).await;
    for count in 0..=lines.len() {
        let mut mirror = Mirror::default();
        lines[..count].iter().for_each(|line| mirror.apply(line));
        assert_eq!(
            mirror.catch_up(&store, SNAPSHOT).await,
            json!({"a": 2, "c": 1})
        );
        assert_eq!(mirror.resets, 1);
    }
    assert_eq!(
        refusal(store.get("/v1/changes?snapshot=true").await).await,
        (400, "InvalidValue".into())
    );
}

#[tokio::test]
async fn an_expired_cursor_and_drops_reset_the_consumer() {
    let (store, mut mirror) = (Store::start().await, Mirror::default());
    put(&store, "a", 1).await;
    put(&store, "b", 1).await;
    mirror.catch_up(&store, SNAPSHOT).await;
    call(&store, Method::DELETE, &page("a")).await;
    forget(&store).await;
    assert_eq!(mirror.catch_up(&store, SNAPSHOT).await, json!({"b": 1}));
    call(
        &store,
        Method::DELETE,
        "/v1/admin/collections/pages?keepDeclared=true",
    )
    .await;
    put(&store, "c", 1).await;
    assert_eq!(mirror.catch_up(&store, SNAPSHOT).await, json!({"c": 1}));
    call(&store, Method::DELETE, "/v1/admin/collections/pages").await;
    assert_eq!(mirror.catch_up(&store, SNAPSHOT).await, json!({}));
    assert_eq!(mirror.resets, 4);
}

#[tokio::test]
async fn each_line_says_what_its_change_wrote() {
    let store = Store::start().await;
    let step = |op: &str, path: &str, value: Value| json!({"op": op, "path": path, "value": value});
    let cases = [
        (
            Method::PUT,
            "pages/keys/k",
            json!("open"),
            json!([step("set", "", json!("open"))]),
        ),
        (
            Method::PUT,
            "pages/keys/k",
            json!("paid"),
            json!([step("set", "", json!("paid"))]),
        ),
        (
            Method::PUT,
            "users/keys/k",
            json!({"a": null}),
            json!([step("set", "", json!({})), step("set", "/a", json!(null))]),
        ),
        (
            Method::PUT,
            "users/keys/k",
            json!({"b": 1}),
            json!([{"op": "remove", "path": "/a"}, step("set", "/b", json!(1))]),
        ),
        (
            Method::POST,
            "hits/keys/k/ops",
            json!({"increment": 3}),
            json!([step("increment", "", json!(3))]),
        ),
        (
            Method::POST,
            "tags/keys/k/ops",
            json!({"add": ["x"]}),
            json!([step("addElement", "", json!("x"))]),
        ),
        (
            Method::POST,
            "tags/keys/k/ops",
            json!({"remove": ["x"]}),
            json!([step("removeElement", "", json!("x"))]),
        ),
        (
            Method::POST,
            "carts/keys/k/ops",
            json!({"add": {"items": [7]}}),
            json!([step("addElement", "/items", json!(7))]),
        ),
    ];
    for (method, path, body, _) in &cases {
        store
            .done(method.clone(), &format!("/v1/collections/{path}"), body)
            .await;
    }
    let lines = feed(&store, "writes=true").await;
    assert_eq!(
        Vec::from_iter(lines.iter().map(|line| line["writes"].clone())),
        cases.map(|case| case.3)
    );
}

#[tokio::test]
async fn a_subscription_fails_over_and_resumes_after_each_response() {
    let (store, closed) = (Store::start().await, Port::take());
    put(&store, "a", 1).await;
    put(&store, "b", 1).await;
    let mut query = FeedQuery::default();
    (query.collection, query.limit) = (Some("pages".into()), Some(1));
    let [down, up] = [closed.address, store.address()]
        .map(|address| Client::new(&format!("http://{address}")).unwrap());
    let (mut subscription, mut keys) = (down.subscribe(query).with_fallback(up), Vec::new());
    while let Some(line) = subscription.next().await.transpose().unwrap() {
        keys.extend((line.event == Some(FeedEvent::Change)).then_some(line.key));
        assert!(keys.len() <= 2, "{keys:?}");
    }
    assert_eq!(keys, ["a", "b"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_that_is_behind_gets_exactly_the_deletes_that_took_effect() {
    let (eu, us) = two().await;
    update_against_delete(&eu, &us).await;
    put(&eu, "a", 3).await;
    call(&eu, Method::DELETE, &page("a")).await;
    put(&eu, "a", 4).await;
    for query in [VALUES, "collection=pages"] {
        let lines = feed(&eu, query).await;
        let deleted = Vec::from_iter(lines.iter().map(|line| line["deleted"] == true));
        assert_eq!(
            deleted,
            [false, false, false, false, true, false],
            "{query}"
        );
        assert_eq!(lines[4].get("value"), None);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn values_that_arrived_before_their_declaration_are_sent_after_it() {
    let ((eu, us), mut mirror) = (two().await, Mirror::default());
    until(&us, "/v1/status", |status| {
        status["level"]["now"] == atoll_core::Level::NEWEST.0
    })
    .await;
    let declared = json!({"collections": [{"name": "late", "type": "Register"}]});
    eu.done(Method::PUT, "/v1/admin/collections", &declared)
        .await;
    let write = eu
        .ask(Method::PUT, "/v1/collections/late/keys/k")
        .header("atoll-write-concern", "all")
        .header("atoll-timeout", "30s");
    assert_eq!(write.json(&1).send().await.unwrap().status(), 200);
    assert_eq!(
        mirror.catch_up(&us, "values=true").await,
        json!({"k": null})
    );
    us.done(Method::PUT, "/v1/admin/collections", &declared)
        .await;
    assert_eq!(mirror.catch_up(&us, "values=true").await, json!({"k": 1}));
}
