//! Anti-entropy finds no difference after the fault, and repairs a record that is then corrupted.

use std::ops::ControlFlow;

use atoll_store::engine::{Batch, Direction, Engine, Family, Read};
use atoll_store::records::slot_key;
use serde_json::{Value, json};

use super::super::http::{Request, key_path};
use super::super::world::{Checked, World, ensure, wait_until_none};
use super::expect;

pub(super) async fn run(world: &World) -> Checked {
    let path = key_path("local", "fragile");
    expect(world, Request::put(&path, &json!("intact")), 200, "").await?;
    let differences = compare(world).await?;
    ensure(differences.is_empty(), "no-false-alarm", || {
        format!("anti-entropy finds {differences:?}")
    })?;

    let host = world.pick(world.store.members());
    let (disk, mut batch) = (host.disk.borrow().clone(), Batch::new());
    disk.scan_prefix(Family::State, b"", Direction::Forward, &mut |key, value| {
        if slot_key::decode(key).is_ok_and(|slot| slot.key.as_str() == "fragile") {
            let mut corrupt = value.to_vec();
            corrupt[value.len() / 2] ^= 1;
            batch.put(Family::State, key, &corrupt);
        }
        ControlFlow::Continue(())
    })?;
    disk.commit(&batch)?;
    compare(world).await?;
    // The affected region repairs its copy in the background.
    let repairs = || {
        world
            .store
            .leader(host.region)
            .inspect(|node| Some(node.status().compared?.repaired))
    };
    wait_until_none(&|| {
        (repairs().flatten() < Some(1)).then(|| format!("{} is not repaired", host.name))
    })
    .await?;
    let read = Request::get(&path)
        .header("atoll-consistency", "any")
        .require(world, host.region)
        .await?;
    let listed = Request::get("/v1/admin/differences")
        .require(world, host.region)
        .await?;
    ensure(
        read.json() == "intact" && listed.body.contains("fragile"),
        "repair",
        || {
            format!(
                "after the repair of {}, a read gets {read}, and the differences are {listed}",
                host.name
            )
        },
    )
}

/// Compares all nodes, as `atoll verify` does.
async fn compare(world: &World) -> Checked<Vec<Value>> {
    let (mut body, mut differences) = (json!({}), Vec::new());
    loop {
        let page = expect(
            world,
            Request::post("/v1/admin/comparisons", &body),
            200,
            "\"silent\":[]",
        )
        .await?;
        differences.extend(page.array("differences"));
        match page.json().get("next") {
            Some(next) => body["start"] = next.clone(),
            None => return Ok(differences),
        }
    }
}
