//! Import and export of collections with rules, and of files that are no plain NDJSON.

use std::fs;

use serde_json::Value;

use crate::support::played::{Store, manifest};

#[tokio::test]
async fn an_import_finds_the_home_of_each_key_and_the_last_record_of_a_key_stands() {
    let users = "type: Document, writes: {at: Home}";
    let store = Store::start(&manifest(&[("users", users)])).await;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("users.csv");
    let rows = Vec::from_iter((0..80).map(|n| format!("u{},{n}", n / 2)));
    fs::write(&file, format!("id,row\n{}\n", rows.join("\n"))).unwrap();
    let told = store.atoll(&format!("import users {} -o json", file.display()));
    let told: Value = serde_json::from_str(&told).unwrap();
    assert_eq!([&told["written"], &told["replaced"]], [40, 40]);
    store.play("settle").await;
    for n in 0..40 {
        let user = store.ok(&format!("ap GET users/keys/u{n}")).await;
        assert_eq!(user["row"], (2 * n + 1).to_string());
    }
}
