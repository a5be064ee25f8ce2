//! Keys that expire.

use std::time::{Duration, Instant};

use serde_json::json;

use super::{manifest, metric, text};
use crate::support::played::{REGIONS, Store};
use crate::support::{number, until};

const COLLECTIONS: [(&str, &str); 5] = [
    ("sessions", "type: Document"),
    ("tokens", "type: Register, expiresAfter: 2s"),
    ("hits", "type: Counter"),
    ("copy", "type: Document"),
    ("texts", "type: Text"),
];

async fn is_gone(store: &Store, line: &str) {
    until(line, async || {
        (store.ask(line).await.status == 404).then_some(())
    })
    .await;
}

async fn swept(store: &Store) -> u64 {
    let mut all = 0.0;
    for region in REGIONS {
        all += metric(
            text(&store.ok(&format!("{region} GET /metrics")).await),
            "atoll_keys_expired_total",
            "",
        );
    }
    format!("{all}").parse().unwrap()
}

/// The renewals cannot reach eu, which has set the expiry, until long after it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_that_is_renewed_behind_a_cut_lives_on() {
    let store = Store::start(&manifest("", &COLLECTIONS)).await;
    store.play("eu PUT sessions/keys/other {}\n settle").await;
    for key in ["ann", "bob"] {
        store.ok(&format!(r#"eu,atoll-expires-after=8s,atoll-write-concern=all PUT sessions/keys/{key} {{"user":"{key}"}}"#)).await;
    }
    store
        .play(
            r#"
        atoll dev partition eu
        us,atoll-expires-after=1h,if-match=* PATCH sessions/keys/ann {"us":1}
        ap,atoll-expires-after=2h,if-match=* PATCH sessions/keys/ann {"ap":1}"#,
        )
        .await;
    let longest = store.ask("ap GET sessions/keys/ann").await.headers["atoll-expires-at"].clone();
    is_gone(&store, "eu GET sessions/keys/ann").await;
    // Beyond the time after which eu would sweep, if it had heard of everybody.
    tokio::time::sleep(Duration::from_secs(12)).await;
    assert_eq!(swept(&store).await, 0);
    store.play("heal").await;
    until("bob is swept", async || {
        (swept(&store).await == 1).then_some(())
    })
    .await;
    for region in REGIONS {
        let ann = store.ask(&format!("{region} GET sessions/keys/ann")).await;
        assert_eq!(
            (ann.body, &ann.headers["atoll-expires-at"]),
            (json!({"user": "ann", "us": 1, "ap": 1}), &longest)
        );
        is_gone(&store, &format!("{region} GET sessions/keys/bob")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expiries_are_set_kept_and_refused() {
    let store = Store::start(&manifest("", &COLLECTIONS)).await;
    store.play(r#"
        eu,atoll-expires-after=0s PUT sessions/keys/k {} => 400 above zero
        eu,atoll-expires-after=-5s PUT sessions/keys/k {} => 400 above zero
        eu,atoll-expires-after=900000h PUT sessions/keys/k {} => 400 100 years
        eu POST /v1/batch {"operations":[{"collection":"sessions","key":"k","put":{},"expiresAfter":"0s"}]} => 400
        eu GET sessions/keys/k => 404
        eu POST /v1/batch {"operations":[{"collection":"sessions","key":"k","put":{"a":1},"expiresAfter":"1h"}]}
        eu PATCH sessions/keys/k {"b":2}
        eu GET sessions/keys/k => 200 atoll-expires-at=
        atoll put sessions stays {} --expires-after 2s
        eu PUT sessions/keys/stays {}
        eu,atoll-expires-after=Never PUT tokens/keys/stays 1
        atoll op hits k --increment 5 --expires-after 2s
        eu PUT tokens/keys/goes 1"#).await;
    is_gone(&store, "eu GET tokens/keys/goes").await;
    let file = store.dev.directory.path().join("sessions.ndjson");
    store
        .play(&format!(
            r#"
        eu GET sessions/keys/stays => 200
        eu GET tokens/keys/stays => 200
        eu,if-match=* PUT tokens/keys/goes 2 => 412
        eu,if-none-match=* PUT tokens/keys/goes 2
        eu POST hits/keys/k/ops {{"increment":1}}
        atoll export sessions {0}
        atoll import copy {0}
        settle"#,
            file.display()
        ))
        .await;
    assert_eq!(store.ok("us GET hits/keys/k").await, 1);
    assert_eq!(
        store.all("us GET copy/keys?values=true").await,
        store.all("us GET sessions/keys?values=true").await
    );
    assert!(store.all("us GET copy/keys?values=true").await[0]["expiresAt"].is_string());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_that_expire_leave_every_disk() {
    let (keys, within) = (number("KEYS", 3000), number("WITHIN_SECONDS", 2));
    let store = Store::start(&manifest("retention: {changes: 5s}", &COLLECTIONS)).await;
    let lead = Duration::from_secs(number("LEAD_SECONDS", 0));
    let (first, began) = (jiff::Timestamp::now() + lead, Instant::now());
    for numbers in Vec::from_iter(0..keys).chunks(1000) {
        let at = format!(
            "{:.3}",
            first + Duration::from_millis(numbers[0] * within * 1000 / keys)
        );
        let operations = Vec::from_iter(numbers.iter().map(|n| json!({"collection": "tokens", "key": format!("{n:07}"), "put": "x".repeat(100), "expiresAt": at})));
        store
            .ok(&format!(
                "eu POST /v1/batch {}",
                json!({"operations": operations})
            ))
            .await;
    }
    println!("{keys} keys are written after {:.0?}", began.elapsed());
    tokio::time::sleep(lead.saturating_sub(began.elapsed())).await;
    until("all are swept", async || {
        tokio::time::sleep(Duration::from_millis(500)).await;
        (swept(&store).await == keys).then_some(())
    })
    .await;
    let has = store.ok("eu GET /v1/status").await["vector"].clone();
    store
        .everywhere(|status| {
            has.as_object()
                .unwrap()
                .iter()
                .all(|(origin, last)| status["vector"][origin].as_u64() >= last.as_u64())
        })
        .await;
    println!(
        "swept in every region {:.0?} after the first had expired",
        began.elapsed().saturating_sub(lead)
    );
    until("no slot is left", async || {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let compared = store.ok("eu POST /v1/admin/comparisons {}").await;
        (compared["slots"] == 0 && compared["nodes"].as_array()?.len() >= 3).then_some(())
    })
    .await;
    println!(
        "no node has a slot {:.0?} after the first had expired",
        began.elapsed().saturating_sub(lead)
    );
}
