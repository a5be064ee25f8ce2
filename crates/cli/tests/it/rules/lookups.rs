//! Finding Documents by a field.

use serde_json::json;

use crate::support::played::{Store, column, manifest};

#[tokio::test]
async fn a_field_that_is_declared_later_finds_old_and_new_documents() {
    let store = Store::start(&manifest(&[("items", "type: Document")])).await;
    store
        .fill(
            "eu",
            "items",
            (0..5000).map(|n| (format!("k{n}"), json!({"size": {"kg": n}}))),
        )
        .await;
    store
        .play("eu GET items/keys?field=/size/kg => 400 /size/kg\n settle")
        .await;
    store
        .reload(
            &manifest(&[("items", "type: Document, fields: [{path: /size/kg}]")]),
            "/size/kg",
        )
        .await;
    let long = "x".repeat(300);
    store
        .fill(
            "us",
            "items",
            ["a", "b"]
                .into_iter()
                .map(|key| (key.into(), json!({"size": {"kg": format!("{long}{key}")}}))),
        )
        .await;
    store
        .play(
            r#"
        us PATCH items/keys/k9 {"size": {"kg": -0.5}}
        us DELETE items/keys/k11
        us PUT items/keys/text {"size": {"kg": "10"}}
        us PUT items/keys/same {"size": {"kg": 1e1}}
        us PUT items/keys/list {"size": {"kg": [1]}} => 400 InvalidValue /size/kg
        settle
        ap GET items/keys?field=/size/kg&equals=12&values=true => 200 {"size":{"kg":12}}
        ap GET items/keys?field=/size/kg&equals=1&from=1 => 400
        ap GET items/keys?field=/size/kg&start=! => 400
    "#,
        )
        .await;
    for (query, keys) in [
        ("equals=10", "k10 same"),
        ("equals=%2210%22", "text"),
        ("to=1", "k9 k0 k1"),
        ("from=8&to=12", "k8 k10 same k12"),
        ("from=8&to=12&reverse=true", "k12 same k10 k8"),
        ("from=12&to=8", ""),
        (&format!("equals={long}b"), "b"),
    ] {
        let found = store
            .all(&format!("ap GET items/keys?field=/size/kg&limit=2&{query}"))
            .await;
        assert_eq!(column(&found, "key").join(" "), keys, "{query}");
    }
    assert_eq!(store.atoll("find items /size/kg --count"), "5003\n");
    assert!(store.atoll("find items size/kg -0.5").contains("k9"));
}

#[tokio::test]
async fn lookups_see_a_batch_whose_index_rows_move_in_the_background() {
    let fields = "type: Document, fields: [{path: /tags, each: true, then: /n}]";
    let store = Store::start(&manifest(&[("items", fields)])).await;
    let tags = Vec::from_iter(0..1000);
    for n in 0..2 {
        let items = (0..130).map(|key| (format!("k{key}"), json!({"tags": tags, "n": n})));
        store.fill("eu", "items", items).await;
        store.play("settle").await;
        for region in ["eu", "ap"] {
            let query = "items/keys?field=/tags&equals=999&count=true";
            for (bounds, count) in [(format!("from={n}"), 130), (format!("to={}", n - 1), 0)] {
                let page = store.ok(&format!("{region} GET {query}&{bounds}")).await;
                assert_eq!(page["count"], count, "{region} {bounds}");
            }
        }
    }
}

#[tokio::test]
async fn each_item_of_a_repeated_key_has_the_same_etag_fields_and_filter_result() {
    let fields = "type: Document, fields: [{path: /tags, each: true}]";
    let store = Store::start(&manifest(&[("items", fields)])).await;
    let script = r#"
        eu PUT items/keys/a {"tags": [1, 2, 3], "n": 1, "size": {"kg": 5, "cm": 6}}
        eu PUT items/keys/b {"tags": [1, 2, 3], "n": 2}"#;
    store.play(script).await;
    // The filter is {"n":1}.
    let query = "eu GET items/keys?field=/tags&etags=true&filter=%7B%22n%22:1%7D";
    for shown in ["", "&fields=size.kg", "&values=true"] {
        let page = store.ok(&format!("{query}{shown}")).await;
        let first = &page["items"][0];
        assert_eq!(first["key"], "a");
        assert_eq!(page["items"], json!([first, first, first]), "{shown}");
        assert_eq!(page["scanned"], 6);
    }
}
