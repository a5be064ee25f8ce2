//! After the fault: the history matches the model, and the ledger, constraints, stock and change feed match the data.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};

use super::clients::read_key;
use super::collection::{Collection, Kind, Placement};
use super::http::{Request, key_path};
use super::liveness;
use super::model::Action;
use super::plan::KEYS;
use super::requests::items_in;
use super::world::{Checked, World, ensure};
use crate::whole::end::NodeEnd;
use crate::whole::invariants::equal;

pub(super) async fn check(world: &World) -> Checked {
    world.settle().await?;
    for collection in &world.plan.collections {
        world.record(check_collection(world, collection, world.pick(world.store.regions())).await);
    }
    if world.plan.requires_authentication {
        for region in world.store.regions() {
            let response = Request::get(&key_path("local", "us"))
                .bearer("wrong")
                .retry(world, region)
                .await;
            ensure(response.status == 401, "access", || {
                format!("a wrong token gets {response}")
            })?;
        }
    }
    Ok(())
}

async fn check_collection(world: &World, collection: &Collection, region: usize) -> Checked {
    let name = collection.name();
    let ledger = Request::get(&format!("/v1/conflicts?collection={name}&limit=1000"))
        .require(world, region)
        .await?;
    let rows = ledger.array("conflicts");
    let ledger = ledger.body + &binary_values(&rows);
    for key in 0..KEYS {
        let read = read_key(world, collection, key, region).await?;
        world.history.borrow().check(collection, key)?;
        match read {
            Action::Read(current) if collection.ttl_ms.is_none() => {
                let unreplaced = world.history.borrow().unreplaced(collection, key);
                let lost = &(&unreplaced - &current) - &items_in(key, &ledger);
                ensure(lost.is_empty(), "no-loss", || {
                    format!("{name}/k{key}: {lost:?} were overwritten without a ledger row")
                })?;
            }
            Action::ReadStock(stock @ 1..) => {
                let sale = Request::post(
                    &key_path(&name, &format!("k{key}/ops")),
                    &json!({"decrement": stock}),
                );
                liveness::complete(world, region, sale.idempotent(world), "stock-can-be-sold")
                    .await?;
            }
            _ => {}
        }
    }
    for row in &rows {
        let is_allowed = match row["kind"].as_str() {
            Some("drop") => collection.is_dropped(),
            Some("unique") => !world.plan.is_exact(collection),
            _ => !world.plan.is_ordered(collection),
        };
        ensure(is_allowed, "no-conflicts", || {
            format!("{name} is coordinated, but has the ledger row {row}")
        })?;
    }
    if collection.kind.supports_rules() && collection.ttl_ms.is_none() {
        let values = list(world, region, &name, "").await?;
        if collection.kind == Kind::Document {
            let indexed = list(world, region, &name, "&field=/seat&from=1&to=9").await?;
            ensure(indexed == values, "index", || {
                format!("{name} has {values:?}, but its index has {indexed:?}")
            })?;
            if collection.is_unique {
                check_duplicates(&name, &values, &rows)?;
            }
        }
        check_feed(world, collection, region, &values).await?;
    }
    Ok(())
}

fn versions(row: &Value) -> impl Iterator<Item = &Value> {
    row["versions"].as_array().into_iter().flatten()
}

/// The values that ledger rows show in Base64, such as Redis strings.
fn binary_values(rows: &[Value]) -> String {
    let decoded = rows.iter().flat_map(versions).filter_map(|version| {
        String::from_utf8(
            BASE64_STANDARD
                .decode(version["valueBase64"].as_str()?)
                .ok()?,
        )
        .ok()
    });
    Vec::from_iter(decoded).join(" ")
}

/// All keys that share a unique value are in one ledger row for that value.
fn check_duplicates(name: &str, values: &BTreeMap<String, Value>, rows: &[Value]) -> Checked {
    for seat in values.values().map(|document| &document["seat"]) {
        let keys = Vec::from_iter(values.keys().filter(|key| values[*key]["seat"] == *seat));
        let reports = |row: &Value| {
            row["kind"] == "unique"
                && keys.iter().all(|key| {
                    versions(row).any(|one| one["key"] == **key && one["value"] == *seat)
                })
        };
        ensure(
            keys.len() == 1 || rows.iter().any(reports),
            "unique",
            || format!("{name}: {keys:?} share the seat {seat} without a ledger row"),
        )?;
    }
    Ok(())
}

pub(super) async fn list(
    world: &World,
    region: usize,
    collection: &str,
    query: &str,
) -> Checked<BTreeMap<String, Value>> {
    let listed = Request::get(&format!(
        "/v1/collections/{collection}/keys?values=true{query}"
    ))
    .require(world, region)
    .await?;
    let entry = |item: Value| {
        (
            item["key"].as_str().unwrap_or_default().to_owned(),
            item["value"].clone(),
        )
    };
    Ok(listed.array("items").into_iter().map(entry).collect())
}

/// A consumer that applies the change feed ends with the collection's values.
async fn check_feed(
    world: &World,
    collection: &Collection,
    region: usize,
    values: &BTreeMap<String, Value>,
) -> Checked {
    // `mirrors` compares siblings.
    if collection.keeps_siblings && collection.placement != Placement::Majority {
        return Ok(());
    }
    let (name, mut copy) = (collection.name(), BTreeMap::new());
    let feed = Request::get(&format!("/v1/changes?collection={name}&values=true"))
        .require(world, region)
        .await?;
    for change in feed.body.lines().flat_map(serde_json::from_str::<Value>) {
        match change["key"].as_str().unwrap_or_default() {
            "" => copy.clear(),
            key if change["deleted"] == true => drop(copy.remove(key)),
            // As in `list`, siblings give null. A collection has them if it is no longer `Majority`.
            key => drop(copy.insert(key.to_owned(), change["value"].clone())),
        }
    }
    ensure(copy == *values, "change-feed", || {
        format!("{name} has {values:?}, but its feed gives {copy:?}")
    })
}

pub(super) async fn check_nodes_are_equal(world: &World) -> Checked {
    // A follower applies maintenance commands slightly after its leader, and no vector shows those.
    let mut compared = Ok(());
    for _ in 0..10 {
        world.settle().await?;
        let ends = world.store.members().enumerate().filter_map(|(nth, host)| {
            host.inspect(|node| {
                NodeEnd::read(
                    &host.name,
                    host.region,
                    host.disk.borrow().clone(),
                    node,
                    nth,
                )
            })
        });
        compared = equal::check(&ends.collect::<Checked<Vec<_>>>()?);
        if compared.is_ok() {
            break;
        }
        super::runtime::sleep_ms(170).await;
    }
    compared
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ledger_row_excuses_only_its_own_duplicates() {
        let values = BTreeMap::from(["a", "b"].map(|key| (key.to_owned(), json!({"seat": 1}))));
        for (key, seat, is_excused) in [("b", 1, true), ("c", 1, false), ("b", 2, false)] {
            let row = json!({"kind": "unique", "versions": [{"key": "a", "value": seat}, {"key": key, "value": seat}]});
            assert_eq!(check_duplicates("c0", &values, &[row]).is_ok(), is_excused);
        }
    }
}
