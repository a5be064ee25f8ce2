//! A successful import leaves every record in the collection, whatever its size and whatever happened since an earlier attempt.

use std::fs;
use std::io::Write as _;
use std::process::Stdio;

use serde_json::{Value, json};

use crate::support::played::{Store, column, manifest};
use crate::support::{dev, until};

#[tokio::test]
async fn an_import_skips_only_records_that_are_still_stored() {
    let store = Store::start(&manifest(&[("stock", "type: Register")])).await;
    let path = store.dev.directory.path().join("stock.csv");
    let import = ["import", "stock", path.to_str().unwrap()];
    let interrupt = || {
        fs::write(&path, "id,value\na,1\na,2\nb,3\nc,4,5\n").unwrap();
        assert_eq!(store.dev.refused(&import).0, 1);
        fs::write(&path, "id,value\na,1\na,2\nb,3\nc,4\n").unwrap();
    };
    for (between, skipped) in [
        ("get stock a", 4),
        ("delete stock --prefix b", 0),
        ("drop stock --keep-declared --yes", 0),
    ] {
        interrupt();
        store.atoll(between);
        assert_eq!(store.dev.json(&import)["skipped"], skipped, "{between}");
        assert_eq!(store.atoll("export stock").lines().count(), 3, "{between}");
    }
    interrupt();
    store.atoll("put stock b 9");
    let (_, error) = store.dev.refused(&import);
    assert!(
        error.contains("key `b` has changed") && error.contains("--from-line 5"),
        "{error}"
    );
    assert_eq!(store.atoll("get stock b"), "9\n");

    // An export that was interrupted before the drop.
    let source =
        json!({"store": store.dev.json(&["region", "list"])["store"], "collection": "stock"});
    fs::write(
        path.with_file_name("out.part.atoll-progress"),
        source.to_string(),
    )
    .unwrap();
    fs::write(
        path.with_file_name("out.part"),
        "{\"key\":\"dropped\",\"value\":1}\n",
    )
    .unwrap();
    let out = path.with_file_name("out");
    let exported = store.dev.json(&["export", "stock", out.to_str().unwrap()]);
    assert_eq!([&exported["kept"], &exported["written"]], [0, 3]);
}

#[tokio::test]
async fn keys_beyond_the_limits_of_one_write_are_imported_in_parts() {
    let store = Store::start(&manifest(&[
        ("sets", "type: Set"),
        ("maps", "type: Map"),
        ("cache", "type: Mixed"),
        (
            "documents",
            "type: Document, fields: [{path: /a, required: true}, {path: /b, required: true}, {path: /z/owner, required: true}]",
        ),
    ]))
    .await;
    let (numbers, long) = (Vec::from_iter(0..10_500), "x".repeat(600_000));
    let map = json!({"a": long, "b": long, "n": 7, "s": [1]});
    let nulls = Value::from_iter((0..600).map(|n| (format!("{n:02000}"), Value::Null)));
    let document =
        json!({"a": long, "b": long, "nulls": nulls, "z": {"none": null, "owner": "ann"}});
    for (collection, line) in [
        ("sets", json!({"key": "k", "value": numbers})),
        (
            "maps",
            json!({"key": "k", "value": map, "fieldTypes": {"n": "Counter", "s": "Set"}}),
        ),
        // As JSON, the first element alone exceeds a request.
        (
            "cache",
            json!({"key": "k", "value": {"list": ["\0".repeat(3 << 20), "b", "a"]}}),
        ),
        ("documents", json!({"key": "k", "value": document})),
    ] {
        let path = store.dev.directory.path().join("large.ndjson");
        fs::write(&path, line.to_string()).unwrap();
        for _ in 0..2 {
            let told = store.atoll(&format!("import {collection} {}", path.display()));
            assert_eq!(told, "1 key written\n");
        }
        let exported: Value =
            serde_json::from_str(&store.atoll(&format!("export {collection}"))).unwrap();
        assert!(exported == line, "{collection} differs");
    }
}

#[tokio::test]
async fn a_merge_stores_null_except_in_a_required_field() {
    let spec = "type: Document, fields: [{path: /owner, required: true}]";
    let store = Store::start(&manifest(&[("notes", spec)])).await;
    let script = r#"
        eu POST notes/keys/k/ops {"merge": {"a": null}} => 400 required
        eu PUT notes/keys/k {"a": {"b": 1, "c": 2}, "owner": "ann"}
        eu POST notes/keys/k/ops {"merge": {"a": {"b": null}, "d": {"e": null}}}
        eu POST notes/keys/k/ops {"merge": {"owner": null}} => 400 required
        settle
    "#;
    store.play(script).await;
    let expected = json!({"a": {"b": null, "c": 2}, "d": {"e": null}, "owner": "ann"});
    assert_eq!(store.ok("ap GET notes/keys/k").await, expected);
}

#[tokio::test]
async fn counters_beyond_64_bits_survive_export_and_import() {
    let store = Store::start(&manifest(&[
        ("sums", "type: Counter"),
        ("sums-copy", "type: Counter"),
        ("maps", "type: Map"),
        ("maps-copy", "type: Map"),
    ]))
    .await;
    let script = r#"
        cut us
        eu POST sums/keys/k/ops {"increment": 9223372036854775807}
        us POST sums/keys/k/ops {"increment": 9223372036854775806}
        eu POST maps/keys/k/ops {"increment": {"n": -9223372036854775808, "small": 1}}
        us POST maps/keys/k/ops {"increment": {"n": -9223372036854775807}}
        heal
    "#;
    store.play(script).await;
    assert!(round_trip(&store, "sums").contains(":18446744073709551613"));
    assert!(round_trip(&store, "maps").contains(":-18446744073709551615"));
    let script = r#"
        settle
        ap POST sums-copy/keys/k/ops {"increment": 1} => 400 overflow
    "#;
    store.play(script).await;
}

#[tokio::test]
async fn stock_beyond_64_bits_can_be_imported_again() {
    let store = Store::start(&manifest(&[
        ("stock", "type: Counter"),
        ("stock-copy", "type: Counter, min: 0"),
    ]))
    .await;
    let add = r#"eu POST stock/keys/k/ops {"increment":9223372036854775807,"oversized":true}"#;
    store.play(&[add, add, add, "settle"].join("\n")).await;
    assert!(round_trip(&store, "stock").contains(":27670116110564327421"));
    let oversell = r#"eu POST stock-copy/keys/k/ops {"reset":true,"decrement":1,"oversized":true}"#;
    assert_eq!(store.ask(oversell).await.body["reason"], "BoundReached");
}

#[tokio::test]
async fn a_field_that_is_stored_larger_than_one_write_survives_export_and_import() {
    let store = Store::start(&manifest(&[
        ("notes", "type: Document"),
        ("notes-copy", "type: Document"),
        ("maps", "type: Map"),
        ("maps-copy", "type: Map"),
    ]))
    .await;
    let fields = format!(r#"{{"a":[{}1]}}"#, "1e15,".repeat(60_000));
    store.ok(&format!("eu PUT notes/keys/k {fields}")).await;
    store
        .ok(&format!(r#"eu POST maps/keys/k/ops {{"put":{fields}}}"#))
        .await;
    store.play("settle").await;
    for collection in ["notes", "maps"] {
        assert!(round_trip(&store, collection).len() > 1 << 20);
    }
    for ops in [
        json!({"merge": {"a": "x".repeat(1 << 20)}}),
        json!({"merge": {"a": "x".repeat(2 << 20)}, "oversized": true}),
    ] {
        let batch = json!({"operations": [{"collection": "notes", "key": "k", "ops": ops}]});
        let rejected = store.ask(&format!("eu POST /v1/batch {batch}")).await;
        assert_eq!(rejected.body["reason"], "TooLarge");
    }
}

#[tokio::test]
async fn a_text_above_the_size_limit_survives_export_and_import() {
    use base64::Engine as _;

    let store = Store::start(&manifest(&[
        ("texts", "type: Text"),
        ("texts-copy", "type: Text"),
    ]))
    .await;
    let path = store.dev.directory.path().join("texts.ndjson");
    for client in [7_u8, 7, 8] {
        // The client inserts a binary value of 9 MiB into the root `t`, and deletes nothing.
        let mut update = vec![1, 1, client, 0, 3, 1, 1, b't', 0x80, 0x80, 0xC0, 4];
        update.resize(update.len() + (9 << 20), b'x');
        update.push(0);
        let update = base64::engine::general_purpose::STANDARD.encode(update);
        fs::write(&path, format!(r#"{{"key":"k","valueBase64":"{update}"}}"#)).unwrap();
        store.atoll(&format!("import texts {}", path.display()));
    }
    assert!(round_trip(&store, "texts").len() > 24 << 20);
}

/// Imports a collection's export twice into `COLLECTION-copy`, checks that the copy is equal, and returns the export.
fn round_trip(store: &Store, collection: &str) -> String {
    let exported = store.atoll(&format!("export {collection}"));
    let path = store.dev.directory.path().join("exported.ndjson");
    fs::write(&path, &exported).unwrap();
    for _ in 0..2 {
        store.atoll(&format!("import {collection}-copy {}", path.display()));
    }
    let copied = store.atoll(&format!("export {collection}-copy"));
    assert!(copied == exported, "{collection} differs");
    exported
}

#[tokio::test]
async fn a_patch_appends_to_a_mixed_key_of_the_same_kind() {
    let store = Store::start(&manifest(&[("cache", "type: Mixed")])).await;
    let entry = |id: &str| json!({"id": id, "fields": ["a", "b"]});
    for (kind, first, second, expected) in [
        ("string", json!("b"), json!("a"), json!("ba")),
        (
            "stream",
            json!({"entries": [entry("1-0")]}),
            json!({"entries": [entry("2-0")], "lastId": "3-0"}),
            json!({"entries": [entry("1-0"), entry("2-0")], "lastId": "3-0"}),
        ),
        (
            "list",
            json!(["c"]),
            json!(["b", "a"]),
            json!(["c", "b", "a"]),
        ),
        (
            "hash",
            json!({"a": "1"}),
            json!({"b": "2"}),
            json!({"a": "1", "b": "2"}),
        ),
    ] {
        let operations = [(1, first), (2, second)].map(
            |(number, part)| json!({"collection": "cache", "key": kind, "patch": {"append": {kind: part}, "part": number}}),
        );
        store
            .ok(&format!(
                "eu POST /v1/batch {}",
                json!({"operations": operations})
            ))
            .await;
        store.play("settle").await;
        assert_eq!(
            store.ok(&format!("ap GET cache/keys/{kind}")).await,
            json!({kind: expected})
        );
    }
    let rejected = store
        .ask(r#"eu PATCH cache/keys/list {"append":{"set":["a"]}}"#)
        .await;
    assert_eq!(rejected.body["reason"], "TypeMismatch");
    // The retry reaches a region in which the list has another end.
    let script = r#"
        eu PATCH cache/keys/list {"append": {"list": ["x"]}} => 400 part
        cut us
        eu PATCH cache/keys/list {"append": {"list": ["x"]}, "part": 3}
        eu,idempotency-key=a PATCH cache/keys/list {"append": {"list": ["y"]}, "part": 4}
        us,idempotency-key=a PATCH cache/keys/list {"append": {"list": ["y"]}, "part": 4}
        heal
        ap GET cache/keys/list => 200 ["c","b","a","x","y"]
    "#;
    store.play(script).await;
}

#[tokio::test]
async fn an_open_conflict_survives_export_and_import() {
    let spec = "type: Register, conflicts: {policy: KeepSiblings}";
    let store = Store::start(&manifest(&[("carts", spec), ("copy", spec)])).await;
    let script = r#"
        cut us
        eu PUT carts/keys/k "tea"
        us PUT carts/keys/k "rum"
        heal
        atoll export carts FILE
        atoll import copy FILE
        atoll import copy FILE
    "#;
    let path = store.dev.directory.path().join("carts.ndjson");
    store
        .play(&script.replace("FILE", path.to_str().unwrap()))
        .await;
    let line: Value = serde_json::from_str(&store.atoll("export copy")).unwrap();
    let mut values = column(line["siblings"].as_array().unwrap(), "value");
    values.sort_unstable();
    assert_eq!(values, ["rum", "tea"]);
}

#[tokio::test]
async fn a_drop_during_an_import_fails_the_import() {
    let store = Store::start(&manifest(&[("stock", "type: Register")])).await;
    let mut import = dev::atoll(store.dev.directory.path())
        .args(["import", "stock", "--batch", "1", "--parallel", "1"])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = "{\"key\":\"a\",\"value\":1}\n".repeat(4);
    import
        .stdin
        .as_mut()
        .unwrap()
        .write_all(lines.as_bytes())
        .unwrap();
    until("the import has started", async || {
        (store.ask("eu GET stock/keys/a").await.status == 200).then_some(())
    })
    .await;
    store.atoll("drop stock --keep-declared --yes");
    let output = import.wait_with_output().unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && error.contains("was dropped"),
        "{error}"
    );
}

#[tokio::test]
async fn the_largest_counter_that_a_region_accepts_can_be_imported() {
    let store = Store::start(&manifest(&[
        ("sums", "type: Counter"),
        ("sums-copy", "type: Counter"),
    ]))
    .await;
    let ops = json!({"increment": i64::MAX, "oversized": true});
    let operations = vec![json!({"collection": "sums", "key": "k", "ops": ops}); 256];
    let batch = json!({"operations": operations});
    store.ok(&format!("eu POST /v1/batch {batch}")).await;
    let script = r#"
        eu POST sums/keys/k/ops {"increment": 1, "oversized": true} => 400 overflow
        settle
    "#;
    store.play(script).await;
    assert!(round_trip(&store, "sums").contains(":2361183241434822606592"));
}
