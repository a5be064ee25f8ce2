//! Escrow scenarios that need an exact order of events. They run after the store has recovered from the schedule's fault.

use atoll_api::http::header;
use serde_json::{Value, json};

use super::administrator;
use super::defects::Defect;
use super::faults::{Fault, isolate};
use super::http::{Request, key_path};
use super::liveness::{adjust, complete};
use super::network::Condition;
use super::plan::{AP, EU, FAILOVER_AFTER_MS, US};
use super::runtime::sleep_ms;
use super::world::{Checked, World, ensure};

pub(super) async fn check(world: &World) -> Checked {
    let plan = &world.plan;
    if plan.fault == Fault::Partition && plan.allows(Defect::CompetingOrders) {
        let rounds = if plan.provokes(Defect::CompetingOrders) {
            18
        } else {
            3
        };
        for round in 0..rounds {
            competing_orders(world, round).await?;
        }
    }
    if plan.fault == Fault::Partition && plan.allows(Defect::ExpiryBeforeMinimum) {
        expiry_before_minimum(world).await?;
    }
    if plan.fault == Fault::StaleDisk && plan.allows(Defect::ShareAfterLeaderChange) {
        share_after_leader_change(world).await?;
    }
    Ok(())
}

/// Exactly one of three orders succeeds without a retry.
async fn competing_orders(world: &World, round: usize) -> Checked {
    let keys = ["a", "b"].map(|name| format!("show-{round}-{name}"));
    for key in &keys {
        let mut restock =
            adjust(key, &json!({"increment": 9})).header(header::WRITE_CONCERN, "all");
        if round % 3 == 1 {
            // The orders then also compete with the distribution of the pool.
            restock = restock.idempotent(world);
        }
        restock.require(world, US).await?;
    }
    let line = |key: usize, amount: u8| json!({"collection": "stock", "key": keys[key], "ops": {"decrement": amount}});
    let order = |first: usize| match round % 3 {
        2 => Request::post(
            "/v1/batch",
            &json!({"operations": [line(first, 4), line(1 - first, 7), line(first, 3)]}),
        ),
        _ => adjust(&keys[0], &json!({"decrement": 7})),
    };
    let [one, other] = [0, 1].map(|first| order(first).timeout_ms(5000));
    let (eu, us, ap) = tokio::join!(
        one.send(world, EU),
        other.send(world, US),
        one.send(world, AP)
    );
    let mut statuses = [eu.status, us.status, ap.status];
    statuses.sort_unstable();
    ensure(statuses == [200, 409, 409], "escrow-liveness", || {
        format!("9 are in stock, and three orders of 7 got {eu}, {us} and {ap} in round {round}")
    })
}

/// A restock after the old expiry time must not cancel the stock that a partitioned region has sold.
async fn expiry_before_minimum(world: &World) -> Checked {
    const TTL_MS: u64 = 3000;
    let path = key_path("late-minimum", "tea");
    let add = |amount: i64| Request::post(&format!("{path}/ops"), &json!({"increment": amount}));
    declare(world, json!({"name": "late-minimum", "type": "Counter"})).await?;
    add(9)
        .header(header::EXPIRES_AFTER, &format!("{TTL_MS}ms"))
        .header(header::WRITE_CONCERN, "all")
        .require(world, EU)
        .await?;
    declare(
        world,
        json!({"name": "late-minimum", "type": "Counter", "min": 0}),
    )
    .await?;
    isolate(world, Condition::Rejecting);
    add(-9).require(world, EU).await?;
    sleep_ms(TTL_MS).await;
    complete(world, US, add(1), "escrow-liveness").await?;
    world.store.network.heal();
    world.settle().await?;
    let stock = Request::get(&path).send(world, US).await;
    ensure(stock.json() == 1, "never-below-zero", || {
        format!("9 - 9 + 1 is {stock}")
    })
}

async fn declare(world: &World, definition: Value) -> Checked {
    let definitions = &world.store.definitions;
    definitions
        .borrow_mut()
        .retain(|old| old["name"] != definition["name"]);
    definitions.borrow_mut().push(definition);
    for region in world.store.regions() {
        administrator::insist(world, region, &administrator::declaration(world)).await?;
    }
    Ok(())
}

/// An isolated region sells its share under a new Raft leader, and the other side reports that share as stranded.
async fn share_after_leader_change(world: &World) -> Checked {
    adjust("own", &json!({"increment": 9}))
        .require(world, US)
        .await?;
    world.settle().await?;
    isolate(world, Condition::Rejecting);
    sleep_ms(FAILOVER_AFTER_MS).await;
    world.store.leader(EU).kill();
    let sale = adjust("own", &json!({"decrement": 3})).idempotent(world);
    complete(world, EU, sale, "escrow-liveness").await?;
    sleep_ms(FAILOVER_AFTER_MS).await;
    let overview = Request::get("/v1/overview").require(world, US).await?;
    let findings = overview.array("findings");
    ensure(
        findings
            .iter()
            .any(|one| one["name"] == "StockStranded" && one["subject"] == "stock"),
        "stranded-stock-is-reported",
        || format!("eu is unreachable and holds a share, but doctor finds {findings:?}"),
    )?;
    world.store.network.heal();
    world.store.start_stopped_nodes();
    world.settle().await
}
