//! Durable writes: what they cost, how long they take, and when another region shows them.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::future::{try_join, try_join_all};
use hyper::Method;

use crate::load::{BATCH_ITEMS, CONNECTIONS, Length, Load, cost, drive};
use crate::options::{Options, Program};
use crate::report::{Goal, Report, spread};
use crate::systems::atoll::{Atoll, REGIONS, Shape};
use crate::systems::atoll_requests::path;
use crate::systems::galera::Galera;
use crate::systems::pglogical::Pglogical;
use crate::systems::redis::Redis;
use crate::systems::{Connection as _, Peer, System, rocksdb};

pub(super) const FIGURES: [&str; 6] = ["one", "visible", "many", "get", "batch", "delete"];
pub(super) const WRITES: &str = "writes a core-second, 32 connections";
pub(super) const GETS: &str = "GETs a core-second";
pub(super) const NOTHING: &str = "empty requests a core-second";
const DELETES_MAX: u64 = 20_000;
const LATENCY: &str = "one connection, p50, ms";
const VISIBLE: &str = "visible in another region, p50, ms";
const BATCHES: &str = "batches of 1,000, items a core-second";

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let store = Atoll::start(program, options, Shape::USUAL).await?;
    let mut load = Load::warmed(&store).await?;
    puts(&mut load, options, report).await?;
    if options.wants("get") {
        let length = Length::Time(options.seconds / 2);
        report.add(GETS, load.gets(length).await?.per_core_second());
        report.add(NOTHING, nothing(&mut load, length).await?);
    }
    if options.wants("batch") {
        let cost = load.batches(Length::Time(options.seconds)).await?;
        report.add(BATCHES, cost.per_core_second() * BATCH_ITEMS as f64);
    }
    load.verify().await?;
    if options.wants("delete") {
        let length = Length::Requests(load.keys.min(DELETES_MAX));
        let cost = load
            .run(CONNECTIONS, length, async |to, n| {
                to.call(Method::DELETE, &path("pages", n), String::new())
                    .await
            })
            .await?;
        report.add(
            "deletes of those keys a core-second",
            cost.per_core_second(),
        );
    }
    Ok(())
}

pub(super) async fn peer(peer: Peer, options: &Options, report: &mut Report) -> Result<()> {
    report.note(peer.durability());
    match peer {
        Peer::Rocksdb if options.wants("batch") => {
            let copies = (REGIONS * options.nodes) as f64;
            report.add(
                BATCHES,
                rocksdb::items_per_core_second(&options.data).await? / copies,
            );
            report.note(&format!("the rate of one copy, divided by {copies}"));
            Ok(())
        }
        Peer::Rocksdb => Ok(()),
        _ if !options.wants_any(&["one", "visible", "many"]) => Ok(()),
        Peer::Pglogical | Peer::PglogicalUnsynced => {
            turn(
                &Pglogical::start(&options.data, peer).await?,
                options,
                report,
            )
            .await
        }
        Peer::Galera => turn(&Galera::start(&options.data).await?, options, report).await,
        Peer::Redis => turn(&Redis::start(&options.data).await?, options, report).await,
    }
}

/// For Atoll's figure divided by the peer's, with regions of one node.
pub(super) fn goal(figure: &str, peer: Peer) -> Option<Goal> {
    match (figure, peer) {
        (WRITES, Peer::Pglogical) => Some(Goal::AtLeast(1.5)),
        (WRITES, Peer::Galera) => Some(Goal::AtLeast(4.0)),
        (LATENCY, Peer::Pglogical) => Some(Goal::AtMost(1.2)),
        (VISIBLE, Peer::Pglogical) => Some(Goal::AtMost(1.1)),
        (BATCHES, Peer::Rocksdb) => Some(Goal::AtLeast(0.4)),
        _ => None,
    }
}

pub(super) fn compare(name: &str, options: &Options, report: &mut Report) {
    let goal = (options.nodes == 1).then_some(Goal::AtLeast(0.8));
    report.ratio("GETs / empty requests", (GETS, name), (NOTHING, name), goal);
}

/// Requests that do nothing, per core-second: what HTTP alone costs.
pub(super) async fn nothing(load: &mut Load<'_, Atoll>, length: Length) -> Result<f64> {
    let cost = load
        .run(CONNECTIONS, length, async |from, _| {
            from.get("/healthz").await
        })
        .await?;
    Ok(cost.per_core_second())
}

async fn turn(system: &impl System, options: &Options, report: &mut Report) -> Result<()> {
    let mut load = Load::warmed(system).await?;
    puts(&mut load, options, report).await?;
    load.verify().await
}

async fn puts(
    load: &mut Load<'_, impl System>,
    options: &Options,
    report: &mut Report,
) -> Result<()> {
    if options.wants("one") {
        let cost = load.puts(1, Length::Time(options.seconds / 2)).await?;
        report.add(
            "one connection, CPU a write, ms",
            1e3 / cost.per_core_second(),
        );
        report.add(LATENCY, spread(cost.latencies_ms)[1]);
    }
    if options.wants("visible") && load.system.servers().len() > 1 {
        for (figure, writers) in [(VISIBLE, 0), ("visible beside a busy writer, p50, ms", 1)] {
            let cost = cost(load.system, visible(load, writers, options.seconds / 2)).await?;
            report.add(figure, spread(cost.latencies_ms)[1]);
        }
    }
    if options.wants("many") {
        let cost = load
            .puts(CONNECTIONS, Length::Time(options.seconds))
            .await?;
        report.add(WRITES, cost.per_core_second());
        report.add("writes a second, 32 connections", cost.per_second());
    }
    Ok(())
}

/// Milliseconds from sending a write until a read of another copy returns it.
/// Reading starts at the acknowledgement, so it takes no CPU from the write itself.
/// So many other `writers` write to the same copy meanwhile, without a pause.
async fn visible(
    load: &mut Load<'_, impl System>,
    writers: usize,
    time: Duration,
) -> Result<Vec<f64>> {
    let keys = Cell::from_mut(&mut load.keys);
    let new_key = || keys.replace(keys.get() + 1);
    let mut others = try_join_all((0..writers).map(|_| load.system.connect(0))).await?;
    let beside = drive(&mut others, Length::Time(time), async |to, _| {
        to.put(new_key()).await
    });
    let watched = async {
        let (began, mut latencies) = (Instant::now(), Vec::new());
        while began.elapsed() < time {
            let (sent, key) = (Instant::now(), new_key());
            load.connections[0].put(key).await?;
            while !load.connections[1].has(key).await? {
                ensure!(sent.elapsed().as_secs() < 30, "a write does not arrive");
            }
            latencies.push(sent.elapsed().as_secs_f64() * 1e3);
            // All copies are done with this write before the next one.
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        Ok(latencies)
    };
    Ok(try_join(watched, beside).await?.0)
}
