//! The `features` scenario: HTTP and Redis clients combine features on the same keys of real nodes, during a partial failure.
//!
//! - [`plan`] draws the [`collection`]s and one of the [`faults`], and avoids the known [`defects`]
//! - [`store`] runs each [`host`] on a simulated [`runtime`] and [`network`]
//! - [`clients`] and the [`administrator`] record a history, which the [`model`] judges
//! - [`liveness`] and [`diagnosis`] are checked during the fault, and [`results`] and [`audits`] afterwards
//! - [`mirrors`] follow the change feed throughout

mod administrator;
mod audits;
mod clients;
mod collection;
mod coverage;
mod defects;
mod diagnosis;
mod escrow;
mod faults;
mod host;
mod http;
mod liveness;
mod mirrors;
mod model;
mod network;
mod plan;
mod redis;
mod requests;
mod results;
mod runtime;
mod slow_links;
mod store;
mod world;

use std::rc::Rc;

use atoll_core::Dot;
use tokio::task::LocalSet;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

use self::clients::Workload;
pub use self::coverage::Coverage;
pub use self::defects::Defect;
pub use self::faults::Fault;
use self::plan::{EU, Plan, US};
use self::runtime::{Runtime, now_ms, sleep_ms};
use self::world::{Checked, World, ensure, wait_until_none};
use super::torment::PANICKED;
use super::{Played, Report};
use crate::Violation;
use crate::dice::Dice;

/// The seeds from 1 to this number exercise every fault, feature and audit.
pub const COVERING_SCHEDULES: u64 = 36;
const DURATION_MAX_MS: u64 = 600_000;
/// A log filter such as `atoll=info`, which adds the nodes' logs to the trace.
const LOG_VARIABLE: &str = "ATOLL_SIM_LOG";

/// Overrides what the seed selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::Args)]
pub struct Options {
    /// In the `features` scenario, inject this fault
    #[arg(long, requires = "scenario")]
    pub fault: Option<Fault>,
    /// In the `features` scenario, provoke this known defect. Without --seed or --schedules, play its recorded seed
    #[arg(long, requires = "scenario")]
    pub defect: Option<Defect>,
}

/// Plays one schedule. Simulated time is global, so a process can play only one.
pub(super) fn play(seed: u64, options: Options, is_shown: bool) -> Played {
    if let Ok(filter) = std::env::var(LOG_VARIABLE) {
        // `EnvFilter` creates hash maps, which would shift the keys of later maps and change the schedule.
        let targets: Targets = filter.parse().expect("a log filter such as atoll=info");
        let output = tracing_subscriber::fmt::layer()
            .without_time()
            .with_ansi(false);
        tracing_subscriber::registry()
            .with(targets)
            .with(output)
            .init();
    } else {
        // Without a subscriber, every span is offered to the `log` crate, which is slower.
        let _ = tracing::dispatcher::set_global_default(tracing::Dispatch::none());
    }
    let mut dice = Dice::new(seed);
    let world = Rc::new(World::new(Plan::draw(seed, options, &mut dice), dice));
    world.trace.borrow_mut().is_shown = is_shown;
    format!("{:?}", world.plan)
        .split("Collection ")
        .for_each(|line| world.log(line));
    let _ = std::fs::remove_dir_all(&world.store.directory);
    world.record(run(&world));
    world.store.hosts.iter().for_each(host::Host::kill);
    let _ = std::fs::remove_dir_all(&world.store.directory);
    let violations = world.violations.take().into_iter();
    Played {
        report: Report {
            schedules: 1,
            simulated_ms: now_ms(),
            ..world.report.take()
        },
        hash: world.trace.borrow().hash(),
        violation: violations.reduce(|first, next| {
            Violation::new(first.invariant, format!("{}\n  and {next}", first.what))
        }),
    }
}

fn run(world: &Rc<World>) -> Checked {
    let (clients, tasks, shared) = (Runtime::new(), LocalSet::new(), Rc::clone(world));
    let script = tasks.spawn_local(async move { shared.record(Box::pin(script(&shared)).await) });
    while !script.is_finished() {
        runtime::tick();
        world.store.network.deliver();
        for host in &world.store.hosts {
            tracing::info_span!("node", name = host.name, ms = now_ms())
                .in_scope(|| host.catch_up())?;
        }
        world.store.network.deliver();
        clients.catch_up(Some(&tasks));
        if let Some(panic) = runtime::lock(&PANICKED).take() {
            return Err(Violation::new("no-panics", panic));
        }
        ensure(now_ms() < DURATION_MAX_MS, "recovery", || {
            "the schedule does not end".into()
        })?;
    }
    Ok(())
}

async fn script(world: &Rc<World>) -> Checked {
    let (plan, store) = (&world.plan, &world.store);
    store.restart(plan.first_region, &|_| {});
    wait_until_none(&|| {
        store
            .applied_in(plan.first_region)
            .is_empty()
            .then(|| "the first region is not up".into())
    })
    .await?;
    sleep_ms(200).await;
    store.start_stopped_nodes();
    world.settle().await?;
    administrator::prepare(world).await?;
    liveness::prepare(world).await?;

    let mut workload = Workload::default();
    workload.start(world);
    let mut mirrors = mirrors::Mirrors::new(world);
    mirrors.follow_during(world, sleep_ms(1500)).await;
    world.record(diagnosis::check_healthy(world, 0).await);
    let backup_ms = administrator::back_up_before_fault(world).await?;
    let first_replica = store.leader(EU).inspect(|node| node.replica());
    let (injected, ()) = tokio::join!(
        mirrors.follow_during(world, Box::pin(faults::inject(world))),
        administrator::change_collections(world, backup_ms)
    );
    injected?;
    // Later writes exercise the recovery, but can also overwrite a wrong merge before anyone reads it.
    sleep_ms(world.pick([0, 2000])).await;
    workload.stop().await;

    administrator::finish_declarations(world).await?;
    world.settle().await?;
    if let Some(replica) = first_replica.filter(|_| plan.fault.destroys_data()) {
        let first_lost = Dot::new(replica, store.applied_in(US).get(replica) + 1);
        world.history.borrow_mut().lose_from(first_lost);
    }
    liveness::check_recovered(world).await?;
    world.record(diagnosis::check_healthy(world, world::RECOVERY_MS).await);
    Box::pin(escrow::check(world)).await?;
    results::check(world).await?;
    world.record(Box::pin(mirrors.check(world)).await);
    audits::run(world, &mut workload).await?;
    // That audit changes who may read.
    if plan.audit != audits::Audit::Access {
        world.record(Box::pin(mirrors.check(world)).await);
    }
    results::check_nodes_are_equal(world).await
}
