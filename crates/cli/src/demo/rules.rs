//! A region is cut off from a store with constraints, homes and a merge function: each promise of docs/consistency.md.

use atoll_api::http::{Conflict, ConflictQuery, Reason, media_type};
use atoll_client::{Client, WriteOptions};
use serde_json::{Value, json};

use super::PATIENCE;
use super::claims::Claims;
use super::look::until;
use super::store::DemoStore;
use crate::failure::Failure;
use crate::ledger;
use crate::verify::verify;

const MANIFEST: &str = include_str!("../../../../manifests/samples/constraints.yaml");

pub(crate) async fn tell(claims: &mut Claims) -> Result<(), Failure> {
    claims.chapter("Constraints and home regions while eu is partitioned: constraints.yaml");
    let store = DemoStore::start("constraints.yaml", MANIFEST).await?;
    let us = store.region("us")?;
    put(us, "companies/acme", &json!({"vat": "1"})).await?;
    // Without an address, a user's key chooses its home.
    put(us, "users/us", &json!({"company": "acme"})).await?;
    put(us, "notes/plan", &json!("one\ntwo")).await?;
    store.settle().await?;
    store.partition("eu").await?;
    apart(&store, claims).await?;
    store.heal().await?;
    store.settle().await?;
    together(&store, claims).await?;
    store.stop().await
}

async fn apart(store: &DemoStore, claims: &mut Claims) -> Result<(), Failure> {
    use Reason::{HomeAway, MissingReference, NotUnique};
    for (declared, region, place, value, expected) in [
        ("Anywhere", "eu", "notes/plan", json!("One\ntwo"), None),
        ("Anywhere", "us", "notes/plan", json!("one\nTwo"), None),
        (
            "unique",
            "eu",
            "companies/copy",
            json!({"vat": "1"}),
            Some(NotUnique),
        ),
        ("unique", "eu", "companies/first", json!({"vat": "2"}), None),
        (
            "unique",
            "us",
            "companies/second",
            json!({"vat": "2"}),
            None,
        ),
        (
            "references",
            "us",
            "orders/us-1",
            json!({"customer": "nobody"}),
            Some(MissingReference),
        ),
        (
            "Home, Refuse",
            "eu",
            "orders/eu-1",
            json!({"customer": "us"}),
            None,
        ),
        (
            "Home, Refuse",
            "eu",
            "orders/us-1",
            json!({}),
            Some(HomeAway),
        ),
        (
            "Home, Refuse",
            "us",
            "orders/eu-1",
            json!({}),
            Some(HomeAway),
        ),
        ("Home, Refuse", "ap", "orders/us-1", json!({}), None),
        ("Home, WriteHere", "eu", "logins/ann", json!("phone"), None),
        ("Home, WriteHere", "us", "logins/ann", json!("laptop"), None),
    ] {
        let told = expected.map_or_else(
            || "written".to_owned(),
            |reason| format!("{} {reason}", reason.status()),
        );
        claims.equal(
            &format!("{declared}: {place} = {value} in {region}: {told}"),
            &expected,
            &put(store.region(region)?, place, &value).await?,
        );
    }
    for (collection, key) in [("users", "us"), ("companies", "acme")] {
        store
            .region("us")?
            .delete(collection, key, &WriteOptions::default())
            .await?;
    }
    put(store.region("eu")?, "users/eu", &json!({"company": "acme"})).await?;
    claims.told(
        "us deletes the customer of eu's order, and soft-deletes the company of eu's new user",
    );
    Ok(())
}

async fn together(store: &DemoStore, claims: &mut Claims) -> Result<(), Failure> {
    let ap = store.region("ap")?;
    let expected = [
        "create-create of logins: latest-kept",
        "reference of orders: broken",
        "unique of companies: broken",
        "write-write of notes: merged",
    ];
    let rows = ap.conflicts(&ConflictQuery::default()).await?.conflicts;
    claims.equal(
        &format!(
            "after eu reconnects, the conflict ledger shows {}",
            expected.join("; ")
        ),
        &expected.map(String::from).to_vec(),
        &told(&rows),
    );
    claims.equal(
        "all regions have identical keys and conflict ledgers",
        &0,
        &verify(&store.places, None, PATIENCE).await?.different,
    );
    claims.everywhere(
        "the merge function combined both edits",
        &json!("One\nTwo"),
        &store.read("notes", "plan").await?,
    );

    for place in &store.places {
        until("all regions are connected", async || {
            place
                .client
                .status()
                .await
                .ok()?
                .topology
                .filter(|seen| seen.sides.is_empty())
        })
        .await?;
    }
    ap.restore("companies", "acme", &WriteOptions::default())
        .await?;
    put(ap, "users/us", &json!({})).await?;
    for row in rows.iter().filter(|row| row.kind == "unique") {
        ledger::keep(ap, &row.id, "first").await?;
    }
    store.settle().await?;
    claims.everywhere(
        "the company is restored with all its fields",
        &json!({"vat": "1"}),
        &store.read("companies", "acme").await?,
    );
    let mut broken = Vec::new();
    for place in &store.places {
        let rows = place
            .client
            .conflicts(&ConflictQuery::default())
            .await?
            .conflicts;
        broken.push((
            place.name(),
            rows.iter().filter(|row| row.outcome == "broken").count(),
        ));
    }
    claims.everywhere(
        "recreating the customer and keeping the VAT number in one company clears both violations",
        &0,
        &broken,
    );
    Ok(())
}

fn told(rows: &[Conflict]) -> Vec<String> {
    let mut told: Vec<_> = rows
        .iter()
        .map(|row| format!("{} of {}: {}", row.kind, row.collection, row.outcome))
        .collect();
    told.sort();
    told
}

/// Writes `collection/key`. Answers why that was refused, if it was.
pub(super) async fn put(
    client: &Client,
    place: &str,
    value: &Value,
) -> Result<Option<Reason>, Failure> {
    let (collection, key) = place.split_once('/').unwrap_or_default();
    match client
        .put(
            collection,
            key,
            media_type::JSON,
            value.to_string(),
            &WriteOptions::default(),
        )
        .await
    {
        Ok(_) => Ok(None),
        Err(error) => Ok(Some(error.reason().ok_or(error)?)),
    }
}
