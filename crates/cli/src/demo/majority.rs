//! A region is cut off from a store that has writes by a majority, and stock with a minimum.

use atoll_api::http::{ConflictQuery, Increment, Operations, Reason};
use atoll_client::{Client, WriteOptions};
use serde_json::json;

use super::claims::Claims;
use super::rules::put;
use super::store::DemoStore;
use crate::failure::Failure;

const MANIFEST: &str = include_str!("../../../../manifests/samples/majority.yaml");
const TICKETS: i64 = 30;

pub(crate) async fn tell(claims: &mut Claims) -> Result<(), Failure> {
    claims.chapter(
        "Cross-region consensus and bounded counters while eu is partitioned: majority.yaml",
    );
    let store = DemoStore::start("majority.yaml", MANIFEST).await?;
    let (eu, us, ap) = (
        store.region("eu")?,
        store.region("us")?,
        store.region("ap")?,
    );
    let account = json!({"iban": "DE1"});
    let first = put(eu, "accounts/ann", &account).await?;
    let second = put(ap, "accounts/bob", &account).await?;
    let claim = "eu writes a unique account number, and ap's duplicate is rejected immediately";
    claims.equal(claim, &[None, Some(Reason::NotUnique)], &[first, second]);
    add(us, TICKETS).await?;
    // After one sale, a region has rights for certain.
    for region in [eu, us, ap] {
        add(region, -1).await?;
    }
    store.settle().await?;

    store.partition("eu").await?;
    let account = json!({"iban": "DE2"});
    let written = put(us, "accounts/bob", &account).await?;
    claims.equal(
        "us and ap form a quorum and keep accepting writes",
        &None,
        &written,
    );
    let refused = put(eu, "accounts/eve", &account).await?;
    claims.equal(
        "eu has no quorum and rejects the write: 503 HomeAway",
        &Some(Reason::HomeAway),
        &refused,
    );
    let (here, there) = (sell_out(eu).await?, sell_out(us).await?);
    let claim =
        format!("eu sells its {here} tickets and us the other {there}, then 409 BoundReached");
    claims.equal(&claim, &(TICKETS - 3), &(here + there));

    store.heal().await?;
    store.settle().await?;
    let left = store.read("tickets", "concert").await?;
    claims.everywhere(
        "after eu reconnects, all tickets are sold and none was sold twice",
        &json!(0),
        &left,
    );
    let rows = eu.conflicts(&ConflictQuery::default()).await?.conflicts;
    claims.equal("the conflict ledger is empty", &0, &rows.len());
    store.stop().await
}

/// Answers whether there was enough.
async fn add(client: &Client, tickets: i64) -> Result<bool, Failure> {
    let operations = Operations {
        increment: Some(Increment::Whole(tickets)),
        ..Operations::default()
    };
    let options = WriteOptions::default();
    match client
        .operate("tickets", "concert", &operations, &options)
        .await
    {
        Err(error) if error.reason() == Some(Reason::BoundReached) => Ok(false),
        added => Ok(added.map(|_| true)?),
    }
}

async fn sell_out(client: &Client) -> Result<i64, Failure> {
    let mut sold = 0;
    while sold <= TICKETS && add(client, -1).await? {
        sold += 1;
    }
    Ok(sold)
}
