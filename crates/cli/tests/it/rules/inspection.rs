//! The routes and commands that the console builds on.

use serde_json::{Value, json};

use crate::support::played::{REGIONS, Store, column, manifest};

const SIBLINGS: &str = "type: Document, conflicts: {policy: KeepSiblings}";

async fn assert_everywhere(store: &Store, path: &str, expected: &Value) {
    for region in REGIONS {
        assert_eq!(
            &store.ok(&format!("{region} GET {path}")).await,
            expected,
            "{region} {path}"
        );
    }
}

/// Follows `next` through a paged route.
async fn pages(store: &Store, path: &str, cursor: &str, member: &str) -> Vec<Value> {
    let (mut items, mut next) = (Vec::new(), String::new());
    for _ in 0..100 {
        let page = store.ok(&format!("eu GET /v1/inspect/{path}{next}")).await;
        items.extend_from_slice(page[member].as_array().unwrap());
        let Some(place) = page["next"].as_str() else {
            return items;
        };
        next = format!("&{cursor}={place}");
    }
    panic!("{path} has no last page");
}

#[tokio::test]
async fn every_action_resolves_every_kind_of_redis_conflict_and_keeps_the_expiry() {
    let store = Store::start(&manifest(&[("cache", "type: Mixed")])).await;
    let shape = |kind: &str, value: &str| match kind {
        "string" => json!({ "string": value }),
        "long" => json!({ "hash": { ("f".repeat(2000)): value } }),
        _ => json!({ kind: { "a/b": value } }),
    };
    let actions = [
        ("--take=eu", Some("1")),
        ("--take=us", Some("2")),
        ("--value=3", Some("3")),
        ("--delete", None),
    ];
    let cases = ["string", "hash", "long", "zset"]
        .map(|kind| actions.map(|action| (kind, action)))
        .concat();
    store.play("cut us").await;
    for (key, (kind, _)) in cases.iter().enumerate() {
        for (region, value) in [("eu", "1"), ("us", "2")] {
            let body = shape(kind, value);
            store
                .ok(&format!(
                    "{region},atoll-expires-after=1h PUT cache/keys/{key} {body}"
                ))
                .await;
        }
    }
    store.play("heal").await;
    let rows = store.rows("cache").await;
    assert_eq!(rows.len(), cases.len());
    for row in &rows {
        let (id, key) = (row["id"].as_str().unwrap(), row["key"].as_str().unwrap());
        let (_, (flag, result)) = cases[key.parse::<usize>().unwrap()];
        let inspect = format!("eu GET /v1/inspect/conflicts/{id}");
        let before = store.ok(&inspect).await;
        let mut values = column(
            before["question"]["conflict"]["versions"]
                .as_array()
                .unwrap(),
            "value",
        );
        values.sort_unstable();
        assert_eq!(values, ["1", "2"]);
        assert_eq!(before["resolution"]["by"], "policy");
        store.atoll(&format!("conflicts resolve {id} {flag} --region eu"));
        let after = store.ok(&inspect).await;
        assert_eq!(after["resolution"]["by"], "write");
        assert_eq!(after["resolution"]["result"]["value"].as_str(), result);
        assert!(after["question"]["tag"].is_null(), "{after}");
    }
    store.play("settle").await;
    for (key, (kind, (_, result))) in cases.into_iter().enumerate() {
        let copies = store
            .ok(&format!(
                "ap GET /v1/inspect/copies?collection=cache&key={key}"
            ))
            .await;
        for region in 0..REGIONS.len() {
            let item = &copies["regions"][region]["item"];
            assert_eq!(item["found"], result.is_some(), "{copies}");
            assert_eq!(item["value"], json!(result.map(|value| shape(kind, value))));
            assert_eq!(item["expiresAt"].is_string(), result.is_some());
        }
    }
}

#[tokio::test]
async fn a_bulk_override_spares_later_writes_and_deletes_and_its_result_is_remembered() {
    let store = Store::start(&manifest(&[(
        "docs",
        "type: Document, conflicts: {policy: OriginPriority, origins: [us, eu, ap]}",
    )]))
    .await;
    store.play("cut us").await;
    for key in ["kept", "rewritten", "deleted"] {
        store
            .ok(&format!(r#"eu PUT docs/keys/{key} {{"a":null}}"#))
            .await;
        store
            .ok(&format!(r#"us PUT docs/keys/{key} {{"a":2}}"#))
            .await;
    }
    let script = r#"heal
        eu PATCH docs/keys/rewritten {"a":3}
        eu DELETE docs/keys/deleted"#;
    store.play(script).await;
    let settle = "conflicts settle --collection docs --take eu --region eu";
    assert!(store.atoll(settle).contains("--override"));
    let preview = store.atoll(&format!("{settle} --override --dry-run"));
    assert!(
        preview.contains("kept/a") && preview.contains("1 would be settled"),
        "{preview}"
    );
    assert_eq!(store.atoll(&format!("{settle} --override")), "1 settled.\n");
    store.play("settle\n us GET docs/keys/deleted => 404").await;
    assert_everywhere(&store, "docs/keys/kept", &json!({"a": null})).await;
    assert_everywhere(&store, "docs/keys/rewritten", &json!({"a": 3})).await;

    // Further writes prune the history that had the resolution.
    for value in 4..8 {
        store
            .play(&format!(
                "eu PATCH docs/keys/kept {{\"a\":{value}}}\n settle"
            ))
            .await;
    }
    let rows = pages(&store, "conflicts?key=kept", "since", "conflicts").await;
    for region in REGIONS {
        let detail = store
            .ok(&format!(
                "{region} GET /v1/inspect/conflicts/{}",
                column(&rows, "id")[0]
            ))
            .await;
        assert_eq!(
            detail["resolution"]["result"],
            json!({"deleted": false, "value": null})
        );
        assert_eq!(detail["current"]["value"], 7);
    }
}

#[tokio::test]
async fn overriding_a_winning_delete_restores_the_whole_document() {
    let store = Store::start(&manifest(&[(
        "docs",
        "type: Document, conflicts: {updateDelete: DeleteWins}",
    )]))
    .await;
    let script = r#"eu PUT docs/keys/k {"a":1,"b":1}
        settle
        cut us
        eu PATCH docs/keys/k {"a":2}
        us DELETE docs/keys/k
        heal
        atoll conflicts settle --collection docs --take eu --override
        settle"#;
    store.play(script).await;
    assert_everywhere(&store, "docs/keys/k", &json!({"a": 2, "b": 1})).await;
}

#[tokio::test]
async fn rows_of_all_kinds_are_searched_counted_and_remembered() {
    let people = "type: Document, fields: [{path: /email, unique: true}]";
    let store = Store::start(&manifest(&[
        ("docs", SIBLINGS),
        ("people", people),
        ("notes", "type: Revisions"),
    ]))
    .await;
    store
        .play("eu PUT /couch/notes/db => 201\n settle\n cut us")
        .await;
    for (n, region) in (0..4).flat_map(|n| [(n, "eu"), (n, "us")]) {
        let script = format!(
            r#"{region} PUT docs/keys/Item{n} {{"a":"{region}"}}
            {region} PUT people/keys/item{n}{region} {{"email":"{n}"}}
            {region} PUT /couch/notes/db/item{n} {{"a":"{region}"}} => 201"#
        );
        store.play(&script).await;
    }
    // A write to another field leaves the conflict open.
    store
        .play("heal\n eu PATCH docs/keys/Item0 {\"b\":1}")
        .await;
    let search = async |query: &str| {
        pages(
            &store,
            &format!("conflicts?state=open&{query}"),
            "since",
            "conflicts",
        )
        .await
    };
    let oldest = search("order=oldest").await;
    assert_eq!(oldest.len(), 12);
    for limit in [1, 2, 5] {
        let mut newest = search(&format!("limit={limit}")).await;
        newest.reverse();
        assert_eq!(newest, oldest);
    }
    assert_eq!(search("search=ITEM2&limit=1").await.len(), 3);
    assert_eq!(search("search=item2/a").await.len(), 1);
    let times = column(&oldest, "detected");
    let earlier = times.iter().filter(|time| **time < times[6]).count();
    assert_eq!(search(&format!("to={}", times[6])).await.len(), earlier);
    assert_eq!(
        search(&format!("from={}", times[6])).await.len(),
        12 - earlier
    );

    let keys = ["db:item0", "db:other"].map(|key| json!({"collection": "notes", "key": key}));
    let flags = store
        .ok(&format!(
            "eu POST /v1/inspect/keys {}",
            json!({ "keys": keys })
        ))
        .await;
    assert!(flags["items"][0]["conflict"].is_string() && flags["items"][1]["conflict"].is_null());
    store
        .everywhere(|status| status["convergence"]["openConflicts"] == 12)
        .await;
    let table: Value = serde_json::from_str(&store.atoll("collections --wait -o json")).unwrap();
    let rows = table["collections"].as_array().unwrap().iter();
    let counts: Value = rows
        .map(|row| json!([row["name"], row["keys"], row["openConflicts"]]))
        .collect();
    assert_eq!(
        counts,
        json!([["docs", 4, 4], ["notes", 4, 4], ["people", 8, 4]])
    );

    for (kind, choice, result) in [
        ("unique", "--keep=item0us", r#""0""#),
        ("revisions", "--take=us", r#""a":"us""#),
    ] {
        let rows = search(&format!("kind={kind}&search=item0")).await;
        let id = column(&rows, "id")[0];
        store.atoll(&format!("conflicts resolve {id} {choice} --region eu"));
        store
            .play(&format!("settle\n us GET /v1/conflicts/{id} => 404"))
            .await;
        let shown = store.atoll(&format!("conflicts show {id} --region ap"));
        assert!(
            shown
                .lines()
                .any(|line| line.starts_with("result") && line.contains(result)),
            "{shown}"
        );
        assert!(store.atoll("conflicts list --state resolved").contains(id));
        assert!(!store.atoll("conflicts list").contains(id));
    }
}

#[tokio::test]
async fn storing_null_leaves_the_conflicts_of_other_fields_open() {
    let store = Store::start(&manifest(&[("docs", SIBLINGS)])).await;
    let script = r#"cut us
        eu PUT docs/keys/k {"a":null,"b":1,"c":1}
        us PUT docs/keys/k {"a":2,"b":2,"c":2}
        heal
        eu POST /v1/conflicts/settle {"collection":"docs","field":"/a","take":"eu"} => 200 "settled":1
        eu POST /v1/conflicts/settle {"collection":"docs","field":"/b","value":{"x":null,"y":1}} => 200 "settled":1
        eu POST /v1/conflicts/settle {"collection":"docs","field":"/c","take":"eu"} => 200 "settled":1
        settle"#;
    store.play(script).await;
    let expected = json!({"a": null, "b": {"x": null, "y": 1}, "c": 1});
    assert_everywhere(&store, "docs/keys/k", &expected).await;
}

#[tokio::test]
async fn a_large_redis_key_is_paged_edited_and_counted_once() {
    let store = Store::start(&manifest(&[("cache", "type: Mixed")])).await;
    // Together the keys need several steps of a count.
    let mut list = Vec::from_iter((0..900).map(|n| format!("{n:01000}")));
    for key in ["a", "b", "c", "d"] {
        store
            .ok(&format!(
                "eu PUT cache/keys/{key} {}",
                json!({ "list": list })
            ))
            .await;
    }
    store.ok("eu DELETE cache/keys/d").await;
    let path = "elements?collection=cache&key=a&limit=128";
    let tag = store.ok(&format!("eu GET /v1/inspect/{path}")).await["redis"]["tag"].take();
    let change = json!({"collection": "cache", "key": "a", "type": "list", "tag": tag, "name": "500", "delete": true});
    let request = format!("eu POST /v1/inspect/elements {change}");
    store.play(&format!("{request}\n {request} => 412")).await;
    list.remove(500);
    assert_eq!(
        column(&pages(&store, path, "start", "elements").await, "value"),
        list
    );
    let table: Value =
        serde_json::from_str(&store.atoll("collections --wait --region eu -o json")).unwrap();
    assert_eq!(table["collections"][0]["keys"], 3);
    assert!(table["collections"][0]["bytes"].as_u64().unwrap() > 2_699_000);
}

#[tokio::test]
async fn healing_one_partition_leaves_the_other_in_place() {
    let store = Store::start(&manifest(&[("docs", SIBLINGS)])).await;
    store.atoll("dev partition us");
    store.atoll("dev partition ap");
    let healed = store.atoll("dev heal us");
    assert!(
        healed.contains("2 links resumed") && healed.contains("Still partitioned: ap."),
        "{healed}"
    );
    assert_everywhere(&store, "/v1/admin/partitions", &json!({"regions": ["ap"]})).await;
    let copies = store
        .ok("eu GET /v1/inspect/copies?collection=docs&key=k")
        .await;
    assert_eq!(copies["regions"][0]["failure"]["reason"], "Unreachable");
    assert!(store.atoll("dev heal").contains("4 links resumed"));
    assert_everywhere(&store, "/v1/admin/partitions", &json!({"regions": []})).await;
}
