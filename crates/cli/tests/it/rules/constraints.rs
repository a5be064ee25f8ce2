//! Unique values, references and soft deletes.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;

use crate::support::played::{REGIONS, Store, column, manifest};
use crate::support::{number, until};

const ADDRESSES: u64 = 200;

fn shop(deletes: &str) -> String {
    manifest(&[
        (
            "users",
            &format!(
                "type: Document, deletes: {deletes}, fields: [{{path: /email, unique: true}}, {{path: /phone, unique: true, enforce: false}}]"
            ),
        ),
        (
            "orders",
            "type: Document, fields: [{path: /customer, references: users}]",
        ),
    ])
}

const ORDER_MEETS_DELETE: &str = r#"
    eu PUT users/keys/ann {"email": "a", "home": {"city": "Oslo"}}
    settle
    atoll dev partition us
    us DELETE users/keys/ann
    eu PUT orders/keys/1 {"customer": "ann"}
    heal
    ap GET users/keys/ann => 404
"#;

#[tokio::test]
async fn a_region_refuses_what_it_sees_and_reports_what_it_could_not() {
    let store = Store::start(&shop("Hard")).await;
    store.play(ORDER_MEETS_DELETE).await;
    let rows = store.rows("orders").await;
    assert_eq!(
        [column(&rows, "kind"), column(&rows, "key")],
        [["reference"], ["ann"]]
    );
    store
        .everywhere(|status| status["collections"].to_string().contains(r#""broken":1"#))
        .await;
    // A node caches its overview for one second.
    until("the overview reports the broken reference", async || {
        let findings = store.ok("ap GET /v1/overview").await["findings"].to_string();
        findings.contains("ConstraintBroken").then_some(())
    })
    .await;
    store.play(r#"
        ap PATCH orders/keys/1 {"note": "a broken reference does not freeze its document"}
        ap PUT users/keys/ann {"email": "a", "phone": 1}
        ap DELETE users/keys/ann => 409 StillReferenced orders
        ap PUT orders/keys/2 {"customer": "bob"} => 409 MissingReference bob
        ap PUT users/keys/bob {"email": "a"} => 409 NotUnique ann
        ap GET users/keys/bob => 404
        ap POST /v1/batch {"operations": [{"collection": "orders", "key": "2", "put": {"customer": "bob"}}, {"collection": "users", "key": "bob", "put": {"email": "b", "phone": 1}}]}
        ap POST /v1/batch {"operations": [{"collection": "users", "key": "ann", "patch": {"email": "b"}}, {"collection": "users", "key": "bob", "patch": {"email": "a"}}]}
        settle
    "#).await;
    assert!(store.rows("orders").await.is_empty());
    let rows = store.rows("users").await;
    assert_eq!(column(&rows, "field"), ["/phone"]);
    store.atoll(&format!(
        "conflicts resolve {} --keep bob",
        column(&rows, "id")[0]
    ));
    store
        .play("settle\n us GET users/keys/ann => 200 {\"email\":\"b\"}")
        .await;
    assert!(store.rows("users").await.is_empty());
}

#[tokio::test]
async fn a_soft_delete_breaks_no_reference_and_can_be_undone() {
    let store = Store::start(&shop("Soft")).await;
    store.play(ORDER_MEETS_DELETE).await;
    assert!(store.rows("orders").await.is_empty());
    assert!(store.atoll("get users ann --deleted").contains("Oslo"));
    store
        .play(
            r#"
        eu GET users/keys?field=/email => 200 "count":0
        eu PUT users/keys/bob {"email": "a"} => 409 NotUnique
        eu POST users/keys/ann/ops {"purge": true} => 409 StillReferenced
        atoll op users ann --restore
        eu GET users/keys/ann => 200 {"email":"a","home":{"city":"Oslo"}}
        eu DELETE users/keys/ann
        eu PATCH users/keys/ann {"new": true}
        eu GET users/keys/ann => 200 {"new":true}
        eu DELETE orders/keys/1
        atoll op users ann --purge
        eu GET users/keys/ann?deleted=true => 404
        settle
    "#,
        )
        .await;
}

/// One region's registrations of a round. Each round has addresses of its own, so that every cut meets free ones.
async fn register(
    store: &Store,
    region: &str,
    collection: &str,
    (round, rounds): (u64, u64),
) -> Vec<String> {
    let (mut outcomes, share) = (Vec::new(), ADDRESSES / rounds);
    for n in 0..number("REGISTRATIONS", 200) / rounds {
        let email = format!("{}@example.org", round * share + n % share);
        let answer = store
            .ask(&format!(
                r#"{region} POST {collection}/keys {{"email": "{email}"}}"#
            ))
            .await;
        outcomes.push(format!(
            "{collection} {}",
            answer.body["reason"].as_str().unwrap_or("accepted")
        ));
        let found = store
            .ok(&format!(
                "{region} GET home/keys?field=/email&equals={email}"
            ))
            .await;
        assert!(found["count"].as_u64().unwrap() <= 1, "{found}");
    }
    outcomes
}

#[tokio::test]
async fn through_cuts_an_address_has_one_account_at_home_and_a_row_anywhere() {
    let unique = "type: Document, fields: [{path: /email, unique: true}]";
    let home = format!("{unique}, writes: {{at: Home, home: {{by: Field, field: /email}}}}");
    let store = Store::start(&manifest(&[("anywhere", unique), ("home", &home)])).await;
    let (rounds, mut outcomes) = (2 * number("CUTS", 1), BTreeMap::<_, usize>::new());
    for (round, region) in (0..rounds).zip(REGIONS.iter().cycle()) {
        store.atoll(&if round % 2 == 0 {
            format!("dev partition {region}")
        } else {
            "dev heal".into()
        });
        let clients = REGIONS.iter().flat_map(|region| {
            ["anywhere", "home"]
                .map(|collection| register(&store, region, collection, (round, rounds)))
        });
        for outcome in join_all(clients).await.concat() {
            *outcomes.entry(outcome).or_default() += 1;
        }
    }
    store.play("settle").await;
    println!("{outcomes:?}");
    for collection in ["anywhere", "home"] {
        let (accounts, mut seen) = (
            store
                .all(&format!("eu GET {collection}/keys?values=true"))
                .await,
            BTreeSet::new(),
        );
        let twice: BTreeSet<_> = accounts
            .iter()
            .map(|item| item["value"]["email"].as_str())
            .filter(|email| !seen.insert(*email))
            .collect();
        println!(
            "{collection}: {} addresses have several accounts",
            twice.len()
        );
        assert_eq!(accounts.len(), outcomes[&format!("{collection} accepted")]);
        assert_eq!(twice.is_empty(), collection == "home");
        assert_eq!(twice.len(), store.rows(collection).await.len());
    }
}
