//! Filters, projections and selector conditions.

use serde_json::json;

use crate::support::played::{Store, column, manifest};

const INDEXED: &str = "type: Document, deletes: Soft, fields: [{path: /a, then: /b}, {path: /c}, {path: /tags, each: true}]";

#[tokio::test]
async fn an_index_finds_the_same_documents_as_a_scan() {
    let store = Store::start(&manifest(&[
        ("indexed", INDEXED),
        ("plain", "type: Document"),
    ]))
    .await;
    let values = json!([null, true, 1, 2.5, "x", "xy"]);
    for collection in ["indexed", "plain"] {
        let documents = (0..42_usize).map(|n| {
            let mut document = json!({"a": values[n % 6], "c": n % 5, "tags": [n % 2, n % 3]});
            if let Some(second) = values.get(n / 6) {
                document["b"] = second.clone();
            }
            (format!("~page.{n:02}"), document)
        });
        store.fill("eu", collection, documents).await;
        store
            .ok(&format!("eu DELETE {collection}/keys/~page.00"))
            .await;
    }
    for (query, index, count) in [
        (r#"{"a":null}"#, Some("/a"), 6),
        (r#"{"a":{"$gt":1}}"#, Some("/a"), 7),
        (r#"{"a":{"$beginsWith":"x"}}"#, Some("/a"), 14),
        (r#"{"a":{"$in":[1,"x"]},"b":{"$lt":3}}"#, Some("/a"), 4),
        (r#"{"a":1,"b":null}"#, Some("/a"), 1),
        (r#"{"a":{"$gte":1},"c":2}"#, Some("/c"), 3),
        (r#"{"c":1}&prefix=~page.1"#, Some("/c"), 2),
        (r#"{"tags":{"$all":[0,2]}}"#, Some("/tags"), 7),
        (r#"{"b":{"$exists":false}}"#, None, 6),
    ] {
        let request = |collection: &str| format!("eu GET {collection}/keys?limit=2&filter={query}");
        assert_eq!(
            store.ok(&request("indexed")).await["index"].as_str(),
            index,
            "{query}"
        );
        let expected = store.all(&request("plain")).await;
        assert_eq!(expected.len(), count, "{query}");
        let found = store.all(&request("indexed")).await;
        let reversed = store
            .all(&format!("{}&reverse=true", request("indexed")))
            .await;
        assert!(found.iter().eq(reversed.iter().rev()), "{query}");
        let mut keys = column(&found, "key");
        keys.sort_unstable();
        assert_eq!(keys, column(&expected, "key"), "{query}");
    }
    store
        .play(
            r#"
        eu GET indexed/keys?filter={"a":null}&deleted=true&count=true => 200 "count":7
        eu GET indexed/keys?field=/a&to=9&count=true => 200 "count":14
        eu GET indexed/keys?field=/a&equals=1&to=z => 200 "count":2
        eu GET indexed/keys?field=/a&equals=1&filter={"b":true} => 200 "count":1 "scanned":1
        eu GET indexed/keys?field=/a&from=1&to=x => 200 "count":21
        eu GET indexed/keys?field=/a&from=x&to=1 => 200 "count":0
        eu GET indexed/keys?field=/a&from=null => 200 "count":41
        eu GET indexed/keys?field=/a&equals=1&to=null => 200 "count":2
        eu PUT indexed/keys/old {"c": "2025-03"}
        eu PUT indexed/keys/new {"c": "2026-03"}
        eu GET indexed/keys?field=/c&from=2026&to=2026-06 => 200 "count":1 "new"
        eu GET indexed/keys?filter={"a":{"$near":1}} => 400 $near
        eu GET indexed/keys?filter= => 400 selector
        eu GET indexed/keys?filter={}&start=~page.! => 400 token
        eu GET indexed/keys?fields=/a => 400 address.city
    "#,
        )
        .await;
    assert_eq!(
        store.atoll("find indexed /a 1 --from 2 --count --region eu"),
        "1\n"
    );
    assert_eq!(
        store.atoll(r#"find plain --filter {"a":1} --count --region eu"#),
        "7\n"
    );
}

#[tokio::test]
async fn a_page_examines_a_bounded_number_of_keys() {
    let store = Store::start(&manifest(&[("items", INDEXED)])).await;
    let documents = (0..10_010).map(|n| (format!("k{n:05}"), json!({"c": n})));
    store.fill("eu", "items", documents).await;
    store
        .play(
            r#"
        eu GET items/keys?filter={"z":1} => 200 "items":[] "scanned":10000 "next":"k10000"
        eu GET items/keys?filter={"z":1}&start=k10000 => 200 "scanned":10}
        eu GET items/keys?filter={"z":1,"c":{"$gte":0}} => 200 "items":[] "scanned":10000 "next"
        eu GET items/keys?filter={"c":{"$gt":5000}}&limit=20 => 200 "scanned":20, k05020
    "#,
        )
        .await;
}

#[tokio::test]
async fn a_projected_item_has_the_etag_of_the_whole_document() {
    let store = Store::start(&manifest(&[("items", INDEXED)])).await;
    for query in ["prefix=k", "field=/c", r#"filter={"c":1}"#] {
        store
            .ok(r#"eu PUT items/keys/k {"c": 1, "in": {"x": [1], "y": 2}, "p,q": 3}"#)
            .await;
        let items = store
            .all(&format!(
                "eu GET items/keys?{query}&etags=true&fields=in.x,c.z,p%5C,q"
            ))
            .await;
        assert_eq!(items[0]["value"], json!({"in": {"x": [1]}, "p,q": 3}));
        let etag = items[0]["etag"].as_str().unwrap();
        let write = format!(r#"eu,if-match={etag} PATCH items/keys/k {{"other": 1}}"#);
        store.play(&format!("{write}\n{write} => 412")).await;
    }
}

#[tokio::test]
async fn one_of_three_racing_conditions_succeeds() {
    let manifest = manifest(&[
        ("local", "type: Document"),
        (
            "home",
            "type: Document, writes: {at: Home, home: {regions: [us]}}",
        ),
        ("agreed", "type: Document, writes: {at: Majority}"),
        ("pages", "type: Register"),
    ]);
    let store = Store::start(&manifest.replace("- name: eu", "- {name: eu, replicas: 3}")).await;
    for (collection, places) in [
        ("local", ["eu-0", "eu-1", "eu-2"]),
        ("home", ["eu-1", "us", "ap"]),
        ("agreed", ["eu-2", "us", "ap"]),
    ] {
        store
            .ok(&format!(
                r#"eu,atoll-timeout=30s PUT {collection}/keys/k {{"state": "held"}}"#
            ))
            .await;
        let [a, b, c] = places.map(|place| format!(r#"{place},atoll-timeout=30s PATCH {collection}/keys/k?if={{"state":"held"}} {{"state": "sold"}}"#));
        let (a, b, c) = tokio::join!(store.ask(&a), store.ask(&b), store.ask(&c));
        let mut statuses = [a.status, b.status, c.status];
        statuses.sort_unstable();
        assert_eq!(statuses, [200, 412, 412], "{collection}");
        let script = r#"
            eu POST /v1/batch {"operations": [{"collection": "NAME", "key": "new", "put": {}}, {"collection": "NAME", "key": "k", "check": true, "if": {"state": "held"}}]} => 412 "operation":1
            eu PUT NAME/keys/new?if={} {} => 412 exist
            eu,idempotency-key=NAME DELETE NAME/keys/k?if={"state":"sold"}
            eu,idempotency-key=NAME DELETE NAME/keys/k?if={"state":"sold"} => 200 idempotent-replayed=true
        "#;
        store.play(&script.replace("NAME", collection)).await;
    }
    store.play(r#"
        eu POST /v1/batch {"operations": [{"collection": "local", "key": "old", "put": {}, "expiresAt": "2020-01-01T00:00:00Z"}]}
        eu PATCH local/keys/old?if={} {"a": 1} => 412
        eu POST /v1/batch {"operations": [{"collection": "local", "key": "k", "put": {}, "if": null}]} => 400 selector
        eu POST /v1/batch?if={} {"operations": [{"collection": "local", "key": "k", "put": {}}]} => 400
        eu PUT local/keys/k?if= {} => 400 selector
        eu POST local/keys?if={} {} => 400
        eu DELETE local/keys?prefix=k&if={} => 400
        eu PUT pages/keys/k?if={} {} => 409 TypeMismatch
    "#).await;
}

#[tokio::test]
async fn selectors_see_merged_values_and_conditions_never_replace_siblings_unseen() {
    let sums = r#"type: Document, conflicts: {policy: Custom, merge: {source: "const merge = (base, [a, b]) => a.value + b.value"}}"#;
    let store = Store::start(&manifest(&[
        ("sums", sums),
        ("kept", "type: Document, conflicts: {policy: KeepSiblings}"),
    ]))
    .await;
    store
        .play(
            r#"
        eu PUT sums/keys/k {"n": 0}
        eu PUT kept/keys/k {"n": 0, "m": 0}
        settle
        cut us
        eu PATCH sums/keys/k {"n": 1}
        us PATCH sums/keys/k {"n": 2}
        eu PATCH kept/keys/k {"n": 1}
        us PATCH kept/keys/k {"n": 2}
        heal
        ap GET sums/keys?filter={"n":3}&count=true => 200 "count":1
        ap GET sums/keys?filter={"n":{"$lt":3}}&count=true => 200 "count":0
        ap DELETE sums/keys/k?if={"n":{"$lt":3}} => 412
        ap,idempotency-key=a PATCH sums/keys/k?if={"n":3} {"n": 4}
        ap,idempotency-key=a PATCH sums/keys/k?if={"n":3} {"n": 4} => 200 idempotent-replayed=true
        ap PATCH kept/keys/k?if={"n":{"$gt":0}} {"n": 4} => 412 siblings
        atoll patch kept k {"m":1} --if {"m":0}
    "#,
        )
        .await;
}

#[tokio::test]
async fn a_conditional_write_cannot_move_a_key_to_another_home() {
    let spec = "type: Document, writes: {at: Home, home: {by: Field, field: /site}}";
    let store = Store::start(&manifest(&[("seats", spec)])).await;
    let script = r#"
        us PUT seats/keys/k {"site": "first", "state": "held"}
        settle
        eu PATCH seats/keys/k?if={"state":"held"} {"state": "sold"}
        ap PATCH seats/keys/k?if={"state":"held"} {"state": "sold"} => 412
    "#;
    store.play(script).await;
    // Values are hashed, so some of these have the same home.
    let mut reasons = Vec::new();
    for site in 0..20 {
        let request = format!(r#"us PUT seats/keys/k?if={{"state":"held"}} {{"site": "s{site}"}}"#);
        reasons.push(store.ask(&request).await.body);
    }
    let reasons = column(&reasons, "reason");
    assert!(reasons.contains(&"SeveralHomes"), "{reasons:?}");
}
