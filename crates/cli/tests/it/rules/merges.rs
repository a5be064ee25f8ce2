//! Merge functions, previews, handlers outside the store, and losers that come back.

use std::cell::Cell;
use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::support::played::{REGIONS, SAMPLE, Store, column, manifest};
use crate::support::{PATIENCE, number, until};

#[tokio::test]
async fn edits_of_different_lines_both_stand() {
    let store = Store::start(SAMPLE).await;
    store
        .play(
            r#"
        eu PUT notes/keys/plan "a\nb\nc\nd"
        eu PUT notes/keys/title "old"
        settle
        atoll dev partition us
        eu PUT notes/keys/plan "A\nb\nc\nd"
        eu PUT notes/keys/plan "A\nB\nc\nd"
        us PUT notes/keys/plan "a\nb\nC\nd"
        us PUT notes/keys/plan "a\nb\nC\nD"
        eu PUT notes/keys/title "one"
        us PUT notes/keys/title "other"
        heal
        ap GET notes/keys?values=true => 200 "A\nB\nC\nD"
        ap POST /v1/read {"keys": [{"collection": "notes", "key": "plan"}]} => 200 "A\nB\nC\nD"
        ap GET notes/keys/title => 300 "base":"old"
    "#,
        )
        .await;
    for region in REGIONS {
        assert_eq!(
            store
                .send(&format!("{region} GET notes/keys/plan"))
                .await
                .text()
                .await
                .unwrap(),
            r#""A\nB\nC\nD""#
        );
    }
    assert_eq!(
        column(&store.all("ap GET /v1/conflicts?state=open").await, "key"),
        ["title"]
    );
}

#[tokio::test]
async fn merged_values_count_towards_the_memory_of_a_request() {
    let spec = r#"type: Register, conflicts: {policy: Custom, merge: {source: "const merge = () => 'm'.repeat(9e5)"}}"#;
    let limit = [("ATOLL_MEMORY_LIMIT".to_owned(), "160Mi".to_owned())];
    let store = Store::start_in(&manifest(&[("c", spec)]), &[], &limit).await;
    store.play("cut us").await;
    for region in ["eu", "us"] {
        let keys = (0..40).map(|n| (n.to_string(), json!(region)));
        store.fill(region, "c", keys).await;
    }
    let read = |count| json!({"keys": Vec::from_iter((0..count).map(|n| json!({"collection": "c", "key": format!("{n}")})))});
    let batch = |key: &str, count| json!({"operations": vec![json!({"collection": "c", "key": key, "put": 1}); count]});
    let too_large = format!(
        "eu POST /v1/read {} => 413 needs a node
        eu POST /v1/batch {} => 413 needs a node",
        read(40),
        batch("0", 40)
    );
    store.play(&format!("heal\n{too_large}")).await;
    store.ok(&format!("eu POST /v1/read {}", read(4))).await;
    store
        .ok(&format!("eu POST /v1/batch {}", batch("1", 4)))
        .await;
    let policy = r#"eu POST c/preview {"conflicts": {"policy": "LastWriterWins"}}"#;
    let page = store.ok(policy).await;
    assert!(page["next"].is_string() && page["items"].as_array().unwrap().len() < 10);

    // Beside a stalled upload, the free memory ends before the node's limit.
    let server = &store.servers()["eu"];
    let mut upload = TcpStream::connect(server.trim_start_matches("http://")).unwrap();
    let head = "POST /v1/batch HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 8000001";
    let unfinished = format!("{head}\r\n\r\n{}", " ".repeat(8_000_000));
    upload.write_all(unfinished.as_bytes()).unwrap();
    store.play(&too_large).await;
}

#[tokio::test]
async fn large_merged_values_end_a_page_early() {
    let spec = r#"type: Document, fields: [{path: /n}], conflicts: {policy: Custom, merge: {source: "const merge = () => 'm'.repeat(9e5)"}}"#;
    let store = Store::start(&manifest(&[("c", spec)])).await;
    let keys = || (10..24).map(|n| format!("k{n}"));
    let documents = keys().map(|key| (key, json!({"n": 1})));
    store.fill("eu", "c", documents).await;
    store.play("settle\ncut us").await;
    for region in ["eu", "us"] {
        let documents = keys().map(|key| (key, json!({"n": 1, "text": region})));
        store.fill(region, "c", documents).await;
    }
    store.play("heal").await;
    for query in [
        "values=true",
        "values=true&field=/n&equals=1",
        r#"values=true&filter={"n":1}"#,
        r#"values=true&filter={"other":{"$exists":false}}"#,
    ] {
        for reverse in [false, true] {
            let request = format!("eu GET c/keys?{query}&reverse={reverse}");
            let page = store.ok(&request).await;
            assert_eq!(page["items"].as_array().unwrap().len(), 5, "{request}");
            let mut expected = Vec::from_iter(keys().map(Value::from));
            if reverse {
                expected.reverse();
            }
            let items = store.all(&request).await;
            let found = Vec::from_iter(items.iter().map(|item| item["key"].clone()));
            assert_eq!(found, expected, "{request}");
        }
    }
    let request = "eu GET /v1/conflicts?collection=c";
    assert!(store.ok(request).await["next"].is_string());
    let rows = store.all(request).await;
    let texts = rows.iter().filter(|row| row["field"] == "/text");
    let mut found = Vec::from_iter(texts.map(|row| row["key"].as_str().unwrap()));
    found.sort_unstable();
    assert_eq!(found, Vec::from_iter(keys()));
}

const FAILURES: [(&str, &str); 6] = [
    ("for (;;) {}", "steps"),
    ("'x'.repeat(1e9)", "memory"),
    ("'a'.repeat(3e6).indexOf('a'.repeat(15e5) + 'b')", "2s"),
    ("(function again() { again() })()", "stack"),
    ("Math.random()", "Math.random"),
    ("Date.now()", "Date"),
];

/// The p99 of reads of a key without conflicts.
async fn other_reads(store: &Store, meanwhile: impl Future<Output = ()>) -> Duration {
    let (is_over, mut took) = (Cell::new(false), Vec::new());
    let reads = async {
        while !is_over.get() {
            let began = Instant::now();
            store.ok("ap GET pages/keys/calm").await;
            took.push(began.elapsed());
            // Leaves the CPU to the function, which has to use up its time.
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::join!(reads, async {
        meanwhile.await;
        is_over.set(true);
    });
    took.sort_unstable();
    took[took.len() * 99 / 100]
}

#[tokio::test]
async fn a_function_that_fails_is_named_and_the_other_policy_is_shown() {
    let bodies = FAILURES
        .map(|(body, _)| format!("() => {{ {body} }}"))
        .join(", ");
    let spec = format!(
        r#"type: Document, conflicts: {{policy: Custom, merge: {{source: "const merge = (base, [first]) => [{bodies}][first.value % 6]()"}}}}"#
    );
    let store = Store::start(&manifest(&[("pages", &spec)])).await;
    store.play(r#"
        eu PUT /v1/admin/collections {"collections": [{"name": "a", "type": "Register", "conflicts": {"policy": "Custom", "merge": {"source": "\n1 +;"}}}]} => 400 line 2, column
        ap PUT pages/keys/calm {}
        atoll dev partition us
    "#).await;
    let keys = 0..number("FAILING_KEYS", 6);
    store
        .fill(
            "eu",
            "pages",
            keys.clone().map(|n| (n.to_string(), json!({"a": n}))),
        )
        .await;
    store
        .fill(
            "us",
            "pages",
            keys.clone().map(|n| (n.to_string(), json!({"a": "later"}))),
        )
        .await;
    store
        .play(
            "atoll dev heal\n us,atoll-write-concern=all,atoll-timeout=30s PUT pages/keys/last {}",
        )
        .await;
    let alone = other_reads(&store, tokio::time::sleep(Duration::from_secs(1))).await;
    let beside = other_reads(&store, async {
        for (key, (_, named)) in keys.zip(FAILURES.iter().cycle()) {
            let read = format!("ap GET pages/keys/{key}");
            until("the worker gets enough CPU time", async || {
                (store.ask(&read).await.status != 503).then_some(())
            })
            .await;
            store
                .play(&format!(
                    r#"ap GET pages/keys/{key} => 200 {{"a":"later"}} atoll-merge-failed= {named}"#
                ))
                .await;
        }
    })
    .await;
    println!("p99 of other reads: {alone:?} alone, {beside:?} beside failing functions");
    store
        .play("ap GET /v1/conflicts => 200 merge-failed Math.random\n ap GET /metrics => 200 atoll_merge_failures_total")
        .await;
}

#[tokio::test]
async fn a_preview_names_exactly_the_keys_that_change_and_a_loser_comes_back() {
    let (keys, store) = (
        number("KEYS", 3000),
        Store::start(&manifest(&[("pages", "type: Register")])).await,
    );
    let every = |step, value: Value| {
        (0..keys)
            .step_by(step)
            .map(move |n| (format!("k{n}"), value.clone()))
    };
    store.fill("eu", "pages", every(1, json!(0))).await;
    store.play("settle\n atoll dev partition us").await;
    store.fill("eu", "pages", every(100, json!(1))).await;
    store.fill("us", "pages", every(100, json!(2))).await;
    store.fill("eu", "pages", every(500, json!(3))).await;
    store.play("heal").await;

    let rows = store.rows("pages").await;
    let id = |key| {
        rows.iter().find(|row| row["key"] == key).unwrap()["id"]
            .as_str()
            .unwrap()
    };
    store.atoll(&format!("conflicts resolve {} --take eu", id("k100")));
    store.ok("eu PUT pages/keys/k200 44").await;
    let (_, words) = store
        .dev
        .refused(&["conflicts", "resolve", id("k200"), "--take", "eu"]);
    assert!(
        words.contains("44") && words.contains("--replace"),
        "{words}"
    );
    store.atoll(&format!(
        "conflicts resolve {} --take eu --replace",
        id("k200")
    ));
    assert_eq!(
        ["k100", "k200", "k300"].map(|key| store.atoll(&format!("get pages {key}"))),
        ["1\n", "1\n", "2\n"]
    );

    let new = manifest(&[(
        "pages",
        "type: Register, conflicts: {policy: OriginPriority, origins: [eu]}",
    )]);
    fs::write(&store.dev.manifest, &new).unwrap();
    let named = store
        .dev
        .json(&["preview", "-f", store.dev.manifest.to_str().unwrap()]);
    let before = store.all("eu GET pages/keys?values=true&limit=1000").await;
    store.reload(&new, "OriginPriority").await;
    let after = store.all("eu GET pages/keys?values=true&limit=1000").await;
    let changed = Vec::from_iter(
        before
            .into_iter()
            .zip(after)
            .filter(|(a, b)| a != b)
            .map(|(_, after)| after),
    );
    println!("{} of {keys} keys change", changed.len());
    assert_eq!(changed.len() as u64, keys / 100 - keys / 500 - 2);
    assert_eq!(
        Vec::from_iter(
            named["items"]
                .as_array()
                .unwrap()
                .iter()
                .map(|item| item["after"].clone())
        ),
        changed
    );
}

#[tokio::test]
async fn a_handler_gets_the_open_rows_and_then_each_new_one() {
    let store = Store::start(SAMPLE).await;
    store
        .play("atoll dev partition us\n eu PUT notes/keys/old 1\n us PUT notes/keys/old 2\n heal")
        .await;
    let mut stream = store.send("ap GET /v1/conflicts?follow=true").await;
    store
        .play(
            r#"
        atoll dev partition us
        eu PUT notes/keys/new 1
        us PUT notes/keys/new 2
        eu PUT companies/keys/first {"vat": 1}
        us PUT companies/keys/second {"vat": 1}
        heal
    "#,
        )
        .await;
    let (mut text, mut rows) = (Vec::new(), Vec::new());
    let read = async {
        while rows.len() < 3 {
            text.extend(stream.chunk().await.unwrap().unwrap());
            rows = serde_json::Deserializer::from_slice(&text)
                .into_iter()
                .map_while(Result::ok)
                .collect();
        }
    };
    tokio::time::timeout(PATIENCE, read).await.unwrap();
    assert!(
        matches!(
            column(&rows, "key")[..],
            ["old", "new", "first"] | ["old", "first", "new"]
        ),
        "{rows:?}"
    );
}

/// Each region reads, adds one and writes, as fast as it can. However long one is held up between a read and its write,
/// fewer than the 48 changes arrive that a version keeps.
#[tokio::test]
async fn a_function_that_adds_differences_counts_like_a_counter() {
    let source = "const merge = (base, all, at) => at.key + at.path === 'tea/sold' ? all.reduce((n, v) => n + v.value - base, base) : undefined";
    let spec =
        format!(r#"type: Document, conflicts: {{policy: Custom, merge: {{source: "{source}"}}}}"#);
    let store = Store::start(&manifest(&[("stock", &spec)])).await;
    store
        .play("eu PUT stock/keys/tea {\"sold\": 0}\n settle")
        .await;
    let sell = async |region: &str, sales: usize| {
        for _ in 0..sales {
            let read = store.send(&format!("{region} GET stock/keys/tea")).await;
            assert_eq!(read.headers().get("atoll-merge-failed"), None);
            let context = read.headers()["atoll-context"].to_str().unwrap().to_owned();
            let sold = read.json::<Value>().await.unwrap()["sold"]
                .as_i64()
                .unwrap()
                + 1;
            let put = format!(
                r#"{region},atoll-context={context} PUT stock/keys/tea {{"sold": {sold}}}"#
            );
            store.play(&put).await;
        }
    };
    for (step, sales) in [
        ("settle", 20),
        ("settle\n cut us", 40),
        ("heal\n cut us", 10),
        ("atoll dev heal", 10),
    ] {
        store.play(step).await;
        tokio::join!(sell("eu", sales), sell("us", sales), sell("ap", sales));
    }
    store
        .play("settle\n us GET stock/keys/tea => 200 {\"sold\":240}")
        .await;
}
