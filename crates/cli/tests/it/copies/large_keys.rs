//! Keys beyond the limits of one write can be imported and restored.

use base64::Engine as _;
use serde_json::{Value, json};

use super::bucket::Bucket;
use super::manifest;
use crate::support::number;
use crate::support::played::Store;

const DROP: &str = "atoll drop c --keep-declared --yes";

/// Imports `lines` into the collection `c`, and checks that a restore undoes each script in `damages`. Returns the export.
async fn restored(spec: &str, lines: &str, damages: &[&str]) -> String {
    let bucket = Bucket::start("file").unwrap();
    let backup = format!("backup: {{to: '{}'}}", bucket.url("crm"));
    let store = Store::start(&manifest(&backup, &[("c", spec)])).await;
    let path = store.dev.directory.path().join("large.ndjson");
    std::fs::write(&path, lines).unwrap();
    store.atoll(&format!("import c {}", path.display()));
    store.play("settle\n atoll backup create good").await;
    let export = if spec.contains("Soft") {
        "export c --deleted"
    } else {
        "export c"
    };
    let before = store.atoll(export);
    for damage in damages {
        store.play(&format!("{damage}\n settle")).await;
        assert!(store.atoll(export) != before, "{damage} has no effect");
        let report = store.atoll("restore --backup good --collection c --mode AsOf");
        store.play("settle").await;
        assert!(store.atoll(export) == before, "{spec}, {damage}: {report}");
    }
    before
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_document_with_many_fields_is_restored_under_its_rules() {
    let spec = "type: Document, deletes: Soft, fields: [{path: /z, required: true}], writes: {at: Home, home: {by: Field, field: /r}}";
    let many = Value::from_iter((0..10_100).map(|n| (format!("f{n}"), json!(n))));
    let lines = [
        json!({"key": "ap", "value": {"r": "us", "z": 1}, "deleted": true}),
        json!({"key": "eu", "value": {"many": many, "none": null, "r": "us", "z": 1}}),
    ];
    let text = format!("{}\n{}", lines[0], lines[1]);
    let replace = r#"us PUT c/keys/eu {"later": 1, "r": "us", "z": 2}"#;
    let exported = restored(spec, &text, &[replace, DROP]).await;
    let exported: Vec<Value> = exported
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert!(exported == lines, "the import differs");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_values_below_a_long_name_are_restored() {
    let name = "n".repeat(2000);
    let below = |value: Value| Value::from_iter([(name.clone(), value)]);
    let fields = below(Value::from_iter(
        (0..200).map(|n| (format!("{n}"), json!(1))),
    ));
    let (elements, types) = (below(Value::from_iter(0..200)), below(json!("Set")));
    for (spec, line) in [
        ("type: Document", json!({"key": "k", "value": fields})),
        (
            "type: Map",
            json!({"key": "k", "value": elements, "fieldTypes": types}),
        ),
    ] {
        restored(spec, &line.to_string(), &["eu DELETE c/keys/k"]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_map_is_restored_right_after_its_deferred_delete() {
    let fields = Value::from_iter((0..9000).map(|n| (format!("f{n}"), json!("v"))));
    let line = json!({"key": "k", "value": fields}).to_string();
    restored("type: Map", &line, &["eu DELETE c/keys/k"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stock_beyond_64_bits_is_restored() {
    let line = r#"{"key":"k","value":27670116110564327421}"#;
    let add = r#"us POST c/keys/k/ops {"increment":9223372036854775807,"oversized":true}"#;
    let (raise, sell) = (
        [add; 3].join("\n"),
        r#"ap POST c/keys/k/ops {"reset":true}"#,
    );
    let exported = restored("type: Counter, min: 0", line, &[raise.as_str(), sell]).await;
    assert_eq!(exported.trim(), line);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_larger_than_a_log_entry_are_restored() {
    let long = json!("x".repeat(900_000));
    let fields = Value::from_iter((0..58).map(|n| (format!("f{n}"), long.clone())));
    let elements = Value::from_iter((0..13_000).map(|n| format!("{n:04000}")));
    // One client inserts 7 binary values of 7 MiB into the root `t`, and deletes nothing.
    let mut update: Vec<u8> = vec![1, 7, 9, 0];
    for _ in 0..7 {
        update.extend([3, 1, 1, b't', 0x80, 0x80, 0xC0, 3]);
        update.resize(update.len() + (7 << 20), b'x');
    }
    update.push(0);
    let update = base64::engine::general_purpose::STANDARD.encode(update);
    let keys = [
        ("type: Document", json!({"key": "k", "value": fields})),
        ("type: Map", json!({"key": "k", "value": fields})),
        ("type: Set", json!({"key": "k", "value": elements})),
        (
            "type: Mixed",
            json!({"key": "k", "value": {"hash": fields}}),
        ),
        ("type: Text", json!({"key": "k", "valueBase64": update})),
    ];
    // `make nightly-large-keys` runs all types.
    for ((spec, line), _) in keys.into_iter().zip(0..number("LARGE_TYPES", 1)) {
        assert!(restored(spec, &line.to_string(), &[DROP]).await.len() > 48 << 20);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_content_does_not_prevent_the_restore_of_a_text() {
    let bucket = Bucket::start("file").unwrap();
    let backup = format!("backup: {{to: '{}'}}", bucket.url("crm"));
    let store = Store::start(&manifest(&backup, &[("c", "type: Text")])).await;
    // One client types 9 MiB into the root `t`, and later deletes it.
    let mut insert: Vec<u8> = vec![1, 1, 7, 0, 4, 1, 1, b't', 0x80, 0x80, 0xC0, 4];
    insert.resize(insert.len() + (9 << 20), b'x');
    insert.push(0);
    for (update, command) in [
        (insert, "backup create good"),
        (
            vec![0, 1, 7, 1, 0, 0x80, 0x80, 0xC0, 4],
            "restore --backup good --collection c --mode AsOf",
        ),
    ] {
        let ops = json!({"update": base64::engine::general_purpose::STANDARD.encode(update)});
        store.ok(&format!("eu POST c/keys/k/ops {ops}")).await;
        store
            .play(&format!("settle\n atoll {command}\n settle"))
            .await;
    }
    let text = store.ok("us GET c/keys/k?text=t").await;
    assert_eq!(text.as_str().map(str::len), Some(9 << 20));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_partly_restored_key_fails_every_restore_until_it_is_complete() {
    let bucket = Bucket::start("file").unwrap();
    let backup = format!("backup: {{to: '{}'}}", bucket.url("crm"));
    // Indexed fields are written in order, so the second write has the unique one.
    let indexed: Vec<String> = (10..21).map(|n| format!("{{path: /f{n}}}")).collect();
    let spec = format!(
        "type: Document, fields: [{}, {{path: /f21, unique: true}}]",
        indexed.join(", ")
    );
    let store = Store::start(&manifest(&backup, &[("c", spec.as_str())])).await;
    let long = json!("x".repeat(900_000));
    let fields = Value::from_iter((10..68).map(|n| (format!("f{n}"), long.clone())));
    let line = json!({"key": "k", "value": fields});
    let path = store.dev.directory.path().join("large.ndjson");
    std::fs::write(&path, line.to_string()).unwrap();
    store.atoll(&format!("import c {}", path.display()));
    store
        .play("settle\n atoll backup create good\n eu DELETE c/keys/k\n settle")
        .await;
    let rival = json!({"f21": long});
    store
        .play(&format!("eu PUT c/keys/rival {rival}\n settle"))
        .await;
    let restore = "restore --backup good --collection c --prefix k --mode";
    for (mode, expected) in [
        ("AsOf", "is only partly restored"),
        ("Missing", "may be only partly restored"),
    ] {
        let arguments: Vec<&str> = restore.split(' ').chain([mode]).collect();
        let output = store.dev.run(&arguments);
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(
            !output.status.success() && report.contains(expected),
            "{output:?}"
        );
    }
    store
        .play(&format!(
            "eu DELETE c/keys/rival\n settle\n atoll {restore} AsOf\n settle"
        ))
        .await;
    let exported: Value = serde_json::from_str(&store.atoll("export c")).unwrap();
    assert!(exported == line, "the key is still incomplete");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_and_a_restore_name_the_memory_that_a_key_needs() {
    let bucket = Bucket::start("file").unwrap();
    let backup = format!("backup: {{to: '{}'}}", bucket.url("crm"));
    let limit = [("ATOLL_MEMORY_LIMIT".to_owned(), "160Mi".to_owned())];
    let store = Store::start_in(&manifest(&backup, &[("c", "type: Map")]), &[], &limit).await;
    let long = "v".repeat(900_000);
    for field in 0..22 {
        store
            .ok(&format!(
                r#"eu POST c/keys/k/ops {{"put":{{"{field}":"{long}"}}}}"#
            ))
            .await;
    }
    let rejected = |command: &str| -> String {
        let words = Vec::from_iter(command.split(' '));
        let output = store.dev.run(&words);
        assert!(!output.status.success());
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains("needs a node with at least"), "{text}");
        text
    };
    store.ok(r#"eu POST c/keys/a/ops {"put":{"f":1}}"#).await;
    store.play("settle\n atoll backup create good").await;
    let text: String = rejected("export c");
    assert!(text.starts_with(r#"{"key":"a","#), "{text}");
    assert!(text.contains(r#"cannot export the key "k""#), "{text}");

    store.play("eu DELETE c/keys/k\n settle").await;
    assert_eq!(store.atoll("export c").lines().count(), 1);
    rejected("restore --backup good --collection c --mode AsOf");
}
