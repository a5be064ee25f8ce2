//! The variants of the `slow-link` fault. Each slows the links of `eu` in one direction.

use serde_json::json;

use super::defects::Defect;
use super::http::{Request, key_path};
use super::network::Condition;
use super::plan::{AP, EU, FAILOVER_AFTER_MS, REGIONS, Topology, US};
use super::runtime::{now_ms, sleep_ms};
use super::world::{Checked, RECOVERY_MS, World, ensure};

const OUTGOING: [(usize, usize); 2] = [(EU, US), (EU, AP)];
const INCOMING: [(usize, usize); 2] = [(US, EU), (AP, EU)];

pub(super) async fn begin(world: &World) {
    let plan = &world.plan;
    if plan.topology != Topology::AllToAll {
        world.record(send_long_entry(world, OUTGOING, 32).await);
    } else if plan.provokes(Defect::SlowLeader) {
        overload(world).await;
    } else if plan.provokes(Defect::DelayAsClockSkew) || world.one_in(3) {
        delay(world);
    } else if world.one_in(2) {
        overload(world).await;
    } else {
        let (routes, bytes_per_ms) = (world.pick([OUTGOING, INCOMING]), world.pick([8_u64, 32]));
        world.record(send_long_entry(world, routes, bytes_per_ms).await);
    }
}

/// Other traffic keeps a queue in front of the region.
fn delay(world: &World) {
    for route in INCOMING {
        let queue_ms = world.between(700, 1400);
        world
            .store
            .network
            .set(route, Condition::Congested { queue_ms });
    }
    // After a restart, every clock sample has waited in the queue.
    world.store.restart(EU, &|_| {});
}

/// Writes faster than the links transmit, so that the backlog grows to several seconds.
/// With unequal rates, the writes of `us` depend on entries that `ap` can get in time only from `us`.
async fn overload(world: &World) {
    let (routes, rates) = world.pick([
        (OUTGOING, [32_u64, 32]),
        (OUTGOING, [64, 16]),
        (OUTGOING, [10_000, 16]),
        (INCOMING, [32, 32]),
    ]);
    world.log(&format!("FAULT {routes:?} at {rates:?} kB/s"));
    for (route, bytes_per_ms) in routes.into_iter().zip(rates) {
        world
            .store
            .network
            .set(route, Condition::Slow { bytes_per_ms });
    }
    let ((writer, _), entries) = (routes[0], world.pick([2_u64, 16]));
    for _ in 0..entries {
        incompressible(384_000 / entries).send(world, writer).await;
        sleep_ms(300).await;
    }
}

/// An entry that takes longer than `failoverAfter` arrives while the links are still slow, and causes no partition.
async fn send_long_entry(world: &World, routes: [(usize, usize); 2], bytes_per_ms: u64) -> Checked {
    for route in routes {
        world
            .store
            .network
            .set(route, Condition::Slow { bytes_per_ms });
    }
    let ((from, to), marker) = (routes[0], key_path("local", "after-bulk"));
    incompressible(bytes_per_ms * FAILOVER_AFTER_MS * 3 / 2)
        .require(world, from)
        .await?;
    Request::put(&marker, &json!(1))
        .require(world, from)
        .await?;
    let deadline_ms = now_ms() + RECOVERY_MS;
    while !Request::get(&marker).send(world, to).await.is_success() {
        let status = Request::get("/v1/status").require(world, to).await?.json();
        ensure(
            status["topology"]["state"] != "Partitioned",
            "slow-is-not-partitioned",
            || format!("{} reports a partition while bytes arrive", REGIONS[to]),
        )?;
        ensure(now_ms() < deadline_ms, "slow-link-progress", || {
            format!(
                "a write has not reached {} at {bytes_per_ms} kB/s",
                REGIONS[to]
            )
        })?;
        sleep_ms(250).await;
    }
    Ok(())
}

fn incompressible(bytes: u64) -> Request {
    let noise = Vec::from_iter((0..bytes).map(|_| rand::random::<u8>()));
    Request::new(
        http::Method::PUT,
        &key_path("local", "bulk"),
        "application/octet-stream",
        noise.into(),
    )
}
