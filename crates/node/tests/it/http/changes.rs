//! The changes feed: whole entries, in order, from any cursor, and as they come.

use atoll_api::http::{ChangeLine, FeedLine};
use atoll_node_host::memory::{Pool, Reservation};
use futures_util::StreamExt;
use reqwest::{Method, Response, StatusCode};
use serde_json::json;

use super::support::{Store, header, refusal};

fn lines(text: &str) -> Vec<ChangeLine> {
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

async fn changes(store: &Store, query: &str) -> Vec<ChangeLine> {
    let response = store.get(&format!("/v1/changes?{query}")).await;
    assert_eq!(response.status(), StatusCode::OK, "{query}");
    assert_eq!(header(&response, "content-type"), "application/x-ndjson");
    lines(&response.text().await.unwrap())
}

fn keys(lines: &[ChangeLine]) -> Vec<&str> {
    lines.iter().map(|line| line.key.as_str()).collect()
}

async fn write(store: &Store) {
    store
        .done(Method::PUT, "/v1/collections/pages/keys/a", &json!(1))
        .await;
    let pair = json!({"operations": [
        {"collection": "pages", "key": "b", "put": 1},
        {"collection": "users", "key": "c", "put": {"x": 1, "y": 2}},
    ]});
    store.done(Method::POST, "/v1/batch", &pair).await;
    store
        .done(
            Method::PATCH,
            "/v1/collections/users/keys/c",
            &json!({"x": null}),
        )
        .await;
    for path in [
        "/v1/collections/users/keys/c",
        "/v1/collections/pages/keys/a",
    ] {
        store.ask(Method::DELETE, path).send().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_resume_after_any_line_and_entries_stay_whole() {
    let store = Store::start().await;
    write(&store).await;
    let all = changes(&store, "").await;
    assert_eq!(keys(&all), ["a", "b", "c", "c", "c", "a"]);
    let deleted: Vec<bool> = all.iter().map(|line| line.deleted).collect();
    assert_eq!(
        deleted,
        [false, false, false, false, true, true],
        "a field deleted is no key deleted"
    );
    assert_eq!(all[1].dot, all[2].dot);
    assert!(all.iter().all(|line| line.region == "eu"));

    for (index, expected) in [(0, 5), (1, 5), (2, 3), (3, 2), (5, 0)] {
        let rest = changes(&store, &format!("since={}", all[index].cursor)).await;
        assert_eq!(rest.len(), expected, "after line {index}");
    }
    assert_eq!(
        keys(&changes(&store, "collection=pages").await),
        ["a", "b", "a"]
    );
    assert_eq!(
        keys(&changes(&store, "limit=2").await),
        ["a"],
        "half an entry is never shown"
    );
    assert_eq!(keys(&changes(&store, "limit=3").await), ["a", "b", "c"]);
    let pair = format!("limit=1&since={}", all[0].cursor);
    assert_eq!(
        keys(&changes(&store, &pair).await),
        ["b", "c"],
        "one entry at least"
    );
    let unknown = store.get("/v1/changes?collection=nope").await;
    assert_eq!(refusal(unknown).await, (404, "UnknownCollection".into()));
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_field_deleted_is_no_key_deleted() {
    let store = Store::start().await;
    store
        .done(
            Method::PUT,
            "/v1/collections/users/keys/c",
            &json!({"x": 1, "y": 2}),
        )
        .await;
    store
        .done(
            Method::PATCH,
            "/v1/collections/users/keys/c",
            &json!({"x": null}),
        )
        .await;
    store
        .done(
            Method::POST,
            "/v1/collections/tags/keys/t/ops",
            &json!({"add": [1, 2]}),
        )
        .await;
    store
        .done(
            Method::POST,
            "/v1/collections/tags/keys/t/ops",
            &json!({"remove": [1]}),
        )
        .await;
    let all = changes(&store, "").await;
    assert!(all.iter().all(|line| !line.deleted), "{all:?}");
    store
        .done(
            Method::POST,
            "/v1/collections/tags/keys/t/ops",
            &json!({"remove": [2]}),
        )
        .await;
    let last = changes(&store, &format!("since={}", all[3].cursor)).await;
    assert!(last[0].deleted, "the last element went");
    store.running.stop().await;
}

/// Caught: the end after a hundred lines, which looked like the end of the log.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_without_a_limit_go_to_the_end_of_the_log() {
    let store = Store::start().await;
    let put = |i: u32| json!({"collection": "pages", "key": format!("k{i}"), "put": i});
    for batch in 0..3 {
        let operations: Vec<_> = (batch * 100..batch * 100 + 100).map(put).collect();
        let batch = json!({"operations": operations});
        store.done(Method::POST, "/v1/batch", &batch).await;
    }
    assert_eq!(changes(&store, "").await.len(), 300);
    store.running.stop().await;
}

async fn next_line(
    stream: &mut (impl StreamExt<Item = reqwest::Result<bytes::Bytes>> + Unpin),
) -> Vec<ChangeLine> {
    let chunk = tokio::time::timeout(std::time::Duration::from_secs(10), stream.next());
    let chunk = chunk
        .await
        .expect("a change comes")
        .expect("the stream goes on")
        .unwrap();
    lines(std::str::from_utf8(&chunk).unwrap())
}

async fn follow(store: &Store, query: &str) -> Response {
    let response = store.get(&format!("/v1/changes?follow=true&{query}")).await;
    assert_eq!(response.status(), StatusCode::OK);
    response
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_sees_changes_as_they_come_until_the_node_stops() {
    let store = Store::start().await;
    let put = async |key: &str| {
        let path = format!("/v1/collections/pages/keys/{key}");
        store.done(Method::PUT, &path, &json!(1)).await;
    };
    put("a").await;
    let mut stream = follow(&store, "").await.bytes_stream();
    let first = next_line(&mut stream).await;
    assert_eq!(keys(&first), ["a"]);
    for key in ["b", "c"] {
        put(key).await;
        assert_eq!(keys(&next_line(&mut stream).await), [key]);
    }
    let from_b = follow(&store, &format!("limit=1&since={}", first[0].cursor)).await;
    assert_eq!(
        keys(&lines(&from_b.text().await.unwrap())),
        ["b"],
        "a limit ends it"
    );
    let (rest, ()) = tokio::join!(stream.collect::<Vec<_>>(), store.running.stop());
    assert!(
        rest.iter().all(Result::is_ok),
        "it ends, it does not break off"
    );
}

/// Caught: nothing at all, for as long as nothing changed: neither side learned that the other one was gone.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_hears_that_the_node_is_there_though_nothing_changes() {
    let store = Store::start().await;
    let mut stream = follow(&store, "").await.bytes_stream();
    let heard = tokio::time::timeout(std::time::Duration::from_secs(30), stream.next());
    assert_eq!(heard.await.unwrap().unwrap().unwrap(), "\n");
    store.running.stop().await;
}

/// Keeps changes for a moment only, and waits until the log is empty.
pub(super) async fn forget(store: &Store) {
    store
        .done(
            Method::PUT,
            "/v1/admin/settings",
            &json!({"changes": "1ms"}),
        )
        .await;
    for _ in 0..1200 {
        if store.json("/v1/status").await["log"]["entries"] == 0 {
            store
                .done(Method::PUT, "/v1/admin/settings", &json!({}))
                .await;
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    panic!("the log never ended");
}

#[tokio::test]
async fn what_has_left_the_log_is_told_in_one_line_a_key() {
    let store = Store::start().await;
    let put = async |key: &str| {
        store
            .done(
                Method::PUT,
                &format!("/v1/collections/pages/keys/{key}"),
                &json!(1),
            )
            .await
    };
    for key in ["c", "a", "b", "a"] {
        put(key).await;
    }
    let after_c = changes(&store, "limit=1").await.remove(0).cursor;
    forget(&store).await;
    assert_eq!(keys(&changes(&store, "").await), ["a", "b", "c"]);
    assert_eq!(
        keys(&changes(&store, &format!("since={after_c}")).await),
        ["a", "b"]
    );

    let page = changes(&store, "limit=2").await;
    assert_eq!(keys(&page), ["a", "b"]);
    put("a").await;
    let rest = changes(&store, &format!("since={}", page[1].cursor)).await;
    assert_eq!(
        keys(&rest),
        ["c", "a"],
        "the listing goes on, and then the log"
    );
    assert!(
        changes(&store, &format!("since={}", rest[1].cursor))
            .await
            .is_empty()
    );
}

#[tokio::test]
async fn a_cursor_expires_when_a_delete_that_it_has_not_seen_is_forgotten() {
    let store = Store::start().await;
    write(&store).await;
    let all = changes(&store, "").await;
    let (first, last) = (&all[0].cursor, &all[all.len() - 1].cursor);
    forget(&store).await;
    for follow in [false, true] {
        let answer = store
            .get(&format!("/v1/changes?since={first}&follow={follow}"))
            .await;
        assert_eq!(refusal(answer).await, (410, "CursorExpired".into()));
    }
    assert!(
        changes(&store, &format!("since={first}&collection=kept"))
            .await
            .is_empty()
    );
    assert!(changes(&store, &format!("since={last}")).await.is_empty());
    assert_eq!(keys(&changes(&store, "").await), ["b"]);
}

#[tokio::test]
async fn a_retention_that_keeps_nothing_or_contradicts_itself_is_refused() {
    let store = Store::start().await;
    for settings in [
        json!({"catchUpRate": "0"}),
        json!({"bandwidthLimit": "0"}),
        json!({"changes": "0s"}),
        json!({"changes": "2h", "maxAge": "1h"}),
    ] {
        let answer = store
            .send(Method::PUT, "/v1/admin/settings", &settings)
            .await;
        assert_eq!(refusal(answer).await, (400, "InvalidValue".into()));
    }
    store
        .done(Method::PUT, "/v1/admin/settings", &json!({"maxAge": "30m"}))
        .await;
    assert_eq!(
        store.json("/v1/status").await["retention"]["changes"],
        "30m"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_begin_now_or_after_a_session_and_can_be_narrowed_and_have_values() {
    let store = Store::start().await;
    write(&store).await;
    let now = store.get("/v1/changes?since=now").await;
    let places = ["atoll-cursor", "atoll-session"].map(|name| header(&now, name));
    assert_eq!(now.text().await.unwrap(), "");
    let puts = Vec::from_iter((0..40).map(
        |n| json!({"collection": "pages", "key": format!("{}{n}", ["x", "y"][n % 2]), "put": n}),
    ));
    let batch = json!({ "operations": puts });
    store.done(Method::POST, "/v1/batch", &batch).await;
    let pretty = store.ask(Method::PUT, "/v1/collections/pages/keys/x0");
    let pretty = pretty.header("content-type", "application/json");
    pretty.body("[\r\n 1\n]").send().await.unwrap();
    for since in places {
        assert_eq!(changes(&store, &format!("since={since}")).await.len(), 41);
        let query = format!("/v1/changes?since={since}&prefix=x&values=true");
        let text = store.get(&query).await.text().await.unwrap();
        let value = |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["value"].take();
        let mut expected = vec![json!([1])];
        expected.extend((1..20).map(|n| json!(2 * n)).chain([json!([1])]));
        assert_eq!(Vec::from_iter(text.lines().map(value)), expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_go_on_after_the_last_id_also_when_no_change_had_come() {
    let store = Store::start().await;
    write(&store).await;
    let events = || {
        let request = store.ask(Method::GET, "/v1/changes?since=now&limit=1");
        request.header("accept", "text/event-stream")
    };
    let mut first = events().send().await.unwrap();
    assert_eq!(header(&first, "content-type"), "text/event-stream");
    let begun = String::from_utf8(first.chunk().await.unwrap().unwrap().to_vec()).unwrap();
    drop(first);
    let path = "/v1/collections/pages/keys/missed";
    store.done(Method::PUT, path, &json!(1)).await;
    let id = begun.trim().strip_prefix("id: ").unwrap();
    let again = events().header("last-event-id", id).send().await.unwrap();
    let text = again.text().await.unwrap();
    let (id, data) = text[begun.len()..].split_once("\ndata: ").unwrap();
    let change: ChangeLine = serde_json::from_str(data).unwrap();
    assert_eq!(
        (&*change.key, id),
        ("missed", &*format!("id: {}", change.cursor))
    );
    assert!(data.ends_with("}\n\n"), "{data}");
}

/// Writes an entry of 0.6 MB whose writes take 3.6 MB of JSON, between two small entries.
async fn write_long_paths(store: &Store) {
    let fields: serde_json::Value = (0..600).map(|n| (n.to_string(), "v".repeat(20))).collect();
    let large = serde_json::Value::from_iter([("\u{1}".repeat(1000), fields)]);
    for (key, value) in [("a", json!({"x": 1})), ("b", large), ("c", json!({"x": 1}))] {
        let path: String = format!("/v1/collections/users/keys/{key}");
        store.done(Method::PUT, &path, &value).await;
    }
}

/// The number of writes in a line, which must have the bytes of a `FeedLine`.
fn count_writes(text: &str) -> usize {
    let line: FeedLine = serde_json::from_str(text).unwrap();
    assert!(serde_json::to_string(&line).unwrap() == text);
    line.writes.unwrap().len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_writes_need_memory_only_for_their_entry_and_one_piece() {
    let store = Store::start().await;
    write_long_paths(&store).await;
    let budget = store.running.node().host().memory.clone();
    let reserve = |bytes: usize| budget.admit_now(Pool::Clients, bytes).ok();
    let spared: Option<Reservation> = reserve(1 << 20);
    let _occupied: Vec<Reservation> =
        std::iter::from_fn(|| reserve(2 << 20).or_else(|| reserve(1 << 10))).collect();
    drop(spared);

    let response: Response = store.get("/v1/changes?writes=true").await;
    let text: String = response.text().await.unwrap();
    let counts: Vec<usize> = text.lines().map(count_writes).collect();
    assert_eq!(counts, [2, 602, 2]);
    store.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_line_that_is_sent_in_pieces_is_one_event() {
    let store = Store::start().await;
    write_long_paths(&store).await;
    let request = store.ask(Method::GET, "/v1/changes?writes=true&values=true&limit=3");
    let request = request.header("accept", "text/event-stream");
    let text: String = request.send().await.unwrap().text().await.unwrap();
    let counts: Vec<usize> = text
        .split_terminator("\n\n")
        .skip(1)
        .map(|event: &str| count_writes(event.split_once("\ndata: ").unwrap().1))
        .collect();
    assert_eq!(counts, [2, 602, 2]);
    store.running.stop().await;
}
