//! The phases of one run: installation, rounds of edits and faults that each end in a settled store, and removal.

use std::sync::Arc;
use std::time::Duration;

use atoll_client::Network;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::cluster::{CLAIMS, COLLECTIONS, Fields as _, NAMESPACES, STORES};
use super::edits::{self, Focus};
use super::faults::{self, Fault};
use super::world::{Log, Shared, World};
use super::{api_server, controllers, readiness, retention, revocation};
use crate::controller;
use crate::metrics::Metrics;
use crate::plan::scenarios::settings;

const TICK: Duration = Duration::from_millis(500);
/// Longer than the interval of every periodic loop of the operator.
const QUIET: Duration = Duration::from_secs(21);
const SETTLES_WITHIN: Duration = Duration::from_secs(240);

pub(super) fn run(seed: u64) -> Log {
    // Not random, so that any four consecutive seeds cover both endings.
    let deletes_namespace = seed % 4 == 3;
    run_script(seed, async |shared| phases(shared, deletes_namespace).await)
}

/// Runs the operator until `script` ends.
pub(super) fn run_script(seed: u64, script: impl AsyncFnOnce(&Shared) -> Option<()>) -> Log {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    runtime.block_on(async {
        let shared = Shared::new(seed);
        futures_util::future::select(Box::pin(script(&shared)), Box::pin(operate(&shared))).await;
        shared.lock().log.clone()
    })
}

/// Runs the operator, and restarts it with empty memory after each crash.
async fn operate(shared: &Shared) {
    loop {
        while shared.lock().faults.has(Fault::OperatorDown, "") {
            sleep(TICK).await;
        }
        let (process, stop) = (CancellationToken::new(), CancellationToken::new());
        shared.lock().faults.process = process.clone();
        let client = api_server::client(shared.clone());
        let (mut tools, requests) =
            controller::tools(&client, &settings(), &Metrics::new().unwrap(), Some("team"));
        tools.network = Network::Other(Arc::new(shared.clone()));
        let tools = Arc::new(tools);
        let loops = futures_util::future::join3(
            controller::work(Arc::clone(&tools), requests, stop.clone()),
            controller::release(Arc::clone(&tools), stop.clone()),
            controller::tidy(tools, stop),
        );
        process.run_until_cancelled(Box::pin(loops)).await;
    }
}

/// This function and those below return `None` after a violation.
async fn phases(shared: &Shared, deletes_namespace: bool) -> Option<()> {
    edits::install(&mut shared.lock());
    wait_for(shared, readiness::unsettled).await?;
    for focus in [Focus::Collections, Focus::Users] {
        shared.lock().focus = Some(focus);
        advance(shared, 140).await?;
        {
            let world = &mut *shared.lock();
            world.log.note("all faults end");
            world.focus = None;
            world.faults.heal();
            world.last_write = Instant::now();
            edits::repair(world);
        }
        wait_for(shared, |world| match world.last_write.elapsed() < QUIET {
            true => Some("the operator keeps writing".to_owned()),
            false => readiness::unsettled(world),
        })
        .await?;
    }
    remove(shared, deletes_namespace).await
}

/// Deletes the Collections, followed by the GeoStore or by the rest of the namespace.
async fn remove(shared: &Shared, deletes_namespace: bool) -> Option<()> {
    {
        let world = &mut *shared.lock();
        if deletes_namespace {
            edits::delete(world, NAMESPACES, "team");
        } else if world.dice.one_in(2) {
            edits::stall(world);
        }
        faults::draw(world);
        world.retention.is_uninstalling = true;
        for object in world.cluster.all(COLLECTIONS) {
            edits::delete(world, COLLECTIONS, object.name());
        }
    }
    advance(shared, if deletes_namespace { 40 } else { 4 }).await?;
    let store = shared.lock().cluster.store().unwrap();
    if store.has_delete_policy() && shared.lock().dice.one_in(2) {
        edits::flip_policy(&mut shared.lock(), STORES, &store);
    }
    let start = Instant::now();
    while shared.lock().cluster.store().is_some() && start.elapsed() < SETTLES_WITHIN {
        edits::delete(&mut shared.lock(), STORES, "shop");
        advance(shared, 1).await?;
    }
    advance(shared, 50).await?;
    wait_for(shared, |world| {
        let claims = world.retention.may_delete_volumes.then_some(CLAIMS);
        let mut kinds = [STORES, COLLECTIONS].into_iter().chain(claims);
        kinds
            .find(|kind| !world.cluster.all(kind).is_empty())
            .map(|kind| format!("the deletion of {kind} hangs"))
    })
    .await?;
    let world = &mut *shared.lock();
    world.log.reach(match world.cluster.all(CLAIMS).is_empty() {
        _ if deletes_namespace => "namespace deleted",
        true => "volumes deleted",
        false => "volumes retained",
    });
    Some(())
}

pub(super) async fn wait_for(
    shared: &Shared,
    obstacle: fn(&World) -> Option<String>,
) -> Option<()> {
    let start = Instant::now();
    loop {
        advance(shared, 2).await?;
        let world = &mut *shared.lock();
        match obstacle(world) {
            None => return Some(()),
            Some(why) if start.elapsed() > SETTLES_WITHIN => {
                world.log.fail(format!("the store does not settle: {why}"));
            }
            Some(_) => {}
        }
    }
}

async fn advance(shared: &Shared, ticks: u32) -> Option<()> {
    for _ in 0..ticks {
        sleep(TICK).await;
        let world = &mut *shared.lock();
        retention::check_writes(world);
        retention::check_completed_deletions(world);
        revocation::excuse(world);
        revocation::check_contact(world);
        world.faults.expire();
        controllers::run(world);
        world.regions.replicate(&world.faults, &mut world.dice);
        api_server::deliver(world);
        match world.focus.map(|_| world.dice.below(14)) {
            Some(0) => faults::draw(world),
            Some(1..=4) => edits::draw(world),
            _ => {}
        }
        if world.log.violation.is_some() {
            return None;
        }
    }
    Some(())
}
