//! Writes that are decided at their homes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;

use crate::support::number;
use crate::support::played::{REGIONS, Store, manifest};

#[tokio::test]
async fn any_node_sends_a_write_home_and_says_when_that_is_away() {
    let manifest = manifest(&[
        (
            "pages",
            "type: Register, writes: {at: Home, home: {by: Prefix}}",
        ),
        (
            "tickets",
            "type: Counter, writes: {at: Home, home: {regions: [us]}}",
        ),
        (
            "logins",
            "type: Register, writes: {at: Home, home: {regions: [us]}, whenAway: WriteHere}",
        ),
    ]);
    let store = Store::start(&manifest.replace("- name: eu", "- {name: eu, replicas: 3}")).await;
    store.play(r#"
        eu-0,idempotency-key=a POST tickets/keys/t/ops {"increment": 1} => 200 "value":1 atoll-home=us
        eu-1 POST tickets/keys/t/ops {"increment": 1} => 200 "value":2
        eu-2 POST tickets/keys/t/ops {"increment": 1} => 200 "value":3
        ap,idempotency-key=a POST tickets/keys/t/ops {"increment": 1} => 200 "value":1 idempotent-replayed=true
        us,if-none-match=*,atoll-write-concern=all PUT pages/keys/eu-1 "first" => 200 atoll-home=eu "ap"
        ap,if-none-match=* PUT pages/keys/eu-1 "second" => 412
        us PUT pages/keys/us-1 "third"
        eu-1,atoll-consistency=home GET pages/keys/us-1 => 200 third
        ap POST /v1/batch {"operations": [{"collection": "pages", "key": "eu-2", "put": 1}, {"collection": "pages", "key": "us-2", "put": 1}]} => 409 SeveralHomes us-2
        cut us
        us PUT pages/keys/us-1 1
        us PUT pages/keys/eu-1 1 => 503 HomeAway
        eu-1 PUT pages/keys/us-1 2 => 503 HomeAway
        ap,atoll-consistency=home GET pages/keys/us-1 => 503 HomeAway
        ap PUT pages/keys/eu-1 2
        us GET /metrics => 200 atoll_writes_sent_total away atoll_rules_pending atoll_constraints_broken
        us PUT logins/keys/ann 1
        ap PUT logins/keys/ann 2
        ap PUT /v1/admin/collections {"collections": [{"name": "pages", "type": "Register"}]} => 409 WrongState unreachable
        heal
        atoll dev partition us
        ap,atoll-timeout=200ms PUT pages/keys/us-1 3 => 503 HomeAway
        heal
    "#).await;
    assert_eq!(
        (
            store.rows("pages").await.len(),
            store.rows("logins").await.len()
        ),
        (0, 1)
    );
}

#[tokio::test]
async fn a_region_that_joins_gets_indexes_and_keys_and_hands_them_back_when_it_leaves() {
    let three = manifest(&[(
        "orders",
        "type: Document, ids: {type: Region}, writes: {at: Home, home: {by: Prefix}}, fields: [{path: /n, unique: true}]",
    )]);
    let store = Store::start(&three).await;
    store.play(r#"eu POST orders/keys {"n": 1}"#).await;
    store
        .reload(
            &three.replace("- name: ap", "- name: ap\n    - name: sa"),
            r#""sa""#,
        )
        .await;
    store
        .dev
        .until(&["status"], |told| told.contains("4 of 4 regions answer"));
    store
        .play(
            r#"
        sa,atoll-timeout=30s POST orders/keys {"n": 2} => 201 "sa-1"
        sa POST orders/keys {"n": 1} => 409 NotUnique
        eu PUT orders/keys/sa-1 {"n": 3} => 200 atoll-home=sa
    "#,
        )
        .await;
    store.reload(&three, r#""homes":["ap","eu","us"]"#).await;
    store
        .play(r#"eu,atoll-timeout=30s PUT orders/keys/sa-1 {"n": 4}"#)
        .await;
    assert!(store.rows("orders").await.is_empty());
}

/// By key: the homes that have answered, and the longest wait.
type Seen = BTreeMap<usize, (BTreeSet<Vec<u8>>, Duration)>;

/// Sixteen writers in each region write a hundred keys meanwhile.
async fn under_load(
    store: &Arc<Store>,
    collection: &'static str,
    meanwhile: impl Future<Output = ()>,
) -> Seen {
    let is_over = Arc::new(AtomicBool::new(false));
    let writers = Vec::from_iter((0..48).map(|writer| {
        let (store, is_over) = (Arc::clone(store), Arc::clone(&is_over));
        tokio::spawn(async move {
            let mut writes = Vec::new();
            while !is_over.load(Ordering::Relaxed) {
                let (n, began) = (writes.len(), Instant::now());
                // One writer of each region takes the same key at about the same time.
                let key = (writer / 3 * 6 + n * 7) % 100;
                let answer = store
                    .ask(&format!(
                        "{},atoll-timeout=30s PUT {collection}/keys/{key} [{writer},{n}]",
                        REGIONS[writer % 3]
                    ))
                    .await;
                assert_eq!(answer.status, 200, "{answer:?}");
                writes.push((
                    key,
                    answer
                        .headers
                        .get("atoll-home")
                        .map(|home| home.as_bytes().to_vec()),
                    began.elapsed(),
                ));
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            writes
        })
    }));
    meanwhile.await;
    is_over.store(true, Ordering::Relaxed);
    let (writes, mut seen) = (try_join_all(writers).await.unwrap().concat(), Seen::new());
    store.play("settle").await;
    let rows = store.rows(collection).await.len();
    println!("{collection}: {} writes, {rows} rows", writes.len());
    assert_eq!(rows == 0, collection == "home");
    for (key, home, took) in writes {
        let (homes, longest) = seen.entry(key).or_default();
        homes.extend(home);
        *longest = took.max(*longest);
    }
    seen
}

#[tokio::test]
async fn hot_keys_never_conflict_at_home_also_while_the_homes_change() {
    let with = |homes| {
        manifest(&[
            ("anywhere", "type: Register"),
            (
                "home",
                &format!("type: Register, writes: {{at: Home, home: {{regions: [{homes}]}}}}"),
            ),
        ])
        // No region fails here, so one that the load delays must not count as unreachable.
        .replace("failoverAfter: 2s", "failoverAfter: 30s")
    };
    let store = Store::start_with(&with("eu, us"), &["--wan", "80ms"]).await;
    let seconds = |seconds| tokio::time::sleep(Duration::from_secs(seconds));
    under_load(&store, "anywhere", seconds(number("LOAD_SECONDS", 2))).await;
    let before = under_load(&store, "home", seconds(number("LOAD_SECONDS", 1))).await;
    let during = under_load(&store, "home", async {
        seconds(2).await;
        store
            .reload(&with("eu, us, ap"), r#""homes":["ap","eu","us"]"#)
            .await;
        seconds(2).await;
    })
    .await;
    for (what, seen, homes) in [
        ("before", &before, 1),
        ("stayed", &during, 1),
        ("moved", &during, 2),
    ] {
        let waits = Vec::from_iter(
            seen.values()
                .filter(|key| key.0.len() == homes)
                .map(|key| key.1),
        );
        println!(
            "{what}: {} keys, longest write {:?}",
            waits.len(),
            waits.iter().max().unwrap()
        );
    }
    assert!(
        during
            .values()
            .all(|(homes, _)| homes.len() == 1 || homes.contains(&b"ap"[..]))
    );
}
