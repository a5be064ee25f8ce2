//! One rule of expiry for all types and paths, and collections that are dropped.

use std::time::Duration;

use crate::support::played::{REGIONS, Store, column, manifest};

const STEPS: [(&str, &str); 3] = [
    ("counter", r#"{"increment": 1}"#),
    ("set", r#"{"add": [1]}"#),
    ("map", r#"{"put": {"a": 1}}"#),
];

async fn expires(store: &Store, key: &str) -> bool {
    let answer = store.send(&format!("ap GET {key}")).await;
    assert_eq!(answer.status(), 200, "{key}");
    answer.headers().contains_key("atoll-expires-at")
}

#[tokio::test]
async fn operations_keep_an_expiry_and_one_that_stays_beats_it() {
    let types = [
        ("counter", "type: Counter"),
        ("set", "type: Set"),
        ("map", "type: Map"),
    ];
    let store = Store::start(&manifest(&types)).await;
    let all = async |line: &str| {
        for (name, ops) in STEPS {
            store
                .play(&line.replace("NAME", name).replace("OPS", ops))
                .await;
        }
    };
    all("eu,atoll-expires-after=1h POST NAME/keys/ends/ops OPS").await;
    store.play("settle\n cut us").await;
    all("eu DELETE NAME/keys/ends\n us POST NAME/keys/ends/ops OPS").await;
    all("eu,atoll-expires-after=1h POST NAME/keys/stays/ops OPS\n us POST NAME/keys/stays/ops OPS")
        .await;
    store.play("heal").await;
    for (name, _) in STEPS {
        assert!(
            expires(&store, &format!("{name}/keys/ends")).await,
            "{name}"
        );
        assert!(
            !expires(&store, &format!("{name}/keys/stays")).await,
            "{name}"
        );
    }
    all("ap,atoll-expires-after=1h POST NAME/keys/stays/ops {\"touch\": true}").await;
    assert!(expires(&store, "set/keys/stays").await);
}

#[tokio::test]
async fn soft_deletes_touches_and_references_heed_expiry() {
    let teams = "type: Document, deletes: Soft, fields: [{path: /name, unique: true}]";
    let users = "type: Document, fields: [{path: /team, references: teams}]";
    let store = Store::start(&manifest(&[
        ("teams", teams),
        ("users", users),
        ("pages", "type: Register"),
    ]))
    .await;
    let script = r#"
        ap,atoll-expires-after=1h PUT teams/keys/a {"name": "a"}
        ap DELETE teams/keys/a
        ap PUT teams/keys/b {"name": "a"} => 409 purge
        ap POST teams/keys/a/ops {"restore": true}
        ap PUT pages/keys/p 7
        ap POST pages/keys/p/ops {"touch": true} => 400 expiry
        ap,atoll-expires-after=1h POST pages/keys/p/ops {"touch": true}
        ap,atoll-expires-after=1h POST pages/keys/none/ops {"touch": true} => 412
        ap GET pages/keys/p => 200 7
        ap,atoll-expires-after=100ms PUT teams/keys/c {"name": "c"}"#;
    store.play(script).await;
    assert!(expires(&store, "teams/keys/a").await && expires(&store, "pages/keys/p").await);
    tokio::time::sleep(Duration::from_millis(200)).await;
    let script = r#"ap PUT users/keys/ann {"team": "c"} => 409 MissingReference expired
        ap PUT teams/keys/d {"name": "c"} => 409 NotUnique expired"#;
    store.play(script).await;
}

#[tokio::test]
async fn a_collection_is_dropped_while_a_region_writes_to_it_and_gets_another_type() {
    let store = Store::start(&manifest(&[
        ("items", "type: Register"),
        ("kept", "type: Set"),
    ]))
    .await;
    let script = r#"
        eu PUT items/keys/a 1
        eu POST kept/keys/a/ops {"add": [1]}
        settle
        cut us
        eu DELETE /v1/admin/collections/nothing => 404 UnknownCollection
        atoll drop items --yes --region eu
        eu GET items/keys/a => 404 UnknownCollection
        us PUT items/keys/a 2
        us PUT items/keys/b 2
        eu PUT /v1/admin/collections {"collections": [{"name": "items", "type": "Counter"}, {"name": "kept", "type": "Set"}]}
        eu POST items/keys/a/ops {"increment": 5}
        atoll dev heal"#;
    store.play(script).await;
    // A region accepts the new type only after it has applied the drop.
    store
        .everywhere(|status| !status["collections"].to_string().contains("Register"))
        .await;
    // Declarations do not replicate, so only eu is certain to have the counter. `added` shows that the reload reached a region.
    let collections = [
        ("items", "type: Counter"),
        ("kept", "type: Set"),
        ("added", "type: Set"),
    ];
    store.reload(&manifest(&collections), "added").await;
    store.play("settle").await;
    for region in REGIONS {
        let script = format!(
            r#"{region} GET items/keys?values=true => 200 "items":[{{"key":"a","value":5}}]
            {region} GET /v1/conflicts => 200 "kind":"drop" "keys":2
            {region} GET /v1/changes?collection=items => 200 \"key\":\"\""#
        );
        store.play(&script).await;
    }
    store
        .play("atoll drop kept --keep-declared --yes\n settle")
        .await;
    assert!(column(&store.all("us GET kept/keys?limit=9").await, "key").is_empty());
}
