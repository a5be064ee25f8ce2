//! Durable writes: what they cost, how long they take, and when another region shows them.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::future::{try_join, try_join_all};
use hyper::Method;

use crate::data::document;
use crate::load::{BATCH_ITEMS, CONNECTIONS, Length, Load, cost, drive};
use crate::options::{Options, Program};
use crate::report::{Goal, Report, percentile, spread};
use crate::systems::atoll::{Atoll, REGIONS, Shape};
use crate::systems::atoll_requests::path;
use crate::systems::galera::Galera;
use crate::systems::pglogical::Pglogical;
use crate::systems::redis::Redis;
use crate::systems::{Connection as _, Peer, System, rocksdb};
use crate::usage::{cpu_seconds, until_idle};

pub(super) const FIGURES: [&str; 10] = [
    "one",
    "alone",
    "visible",
    "many",
    "long",
    "documents",
    "overwrite",
    "get",
    "batch",
    "delete",
];
pub(super) const WRITES: &str = "writes a core-second, 32 connections";
pub(super) const RATE: &str = "writes a second, 32 connections";
pub(super) const GETS: &str = "GETs a core-second";
pub(super) const NOTHING: &str = "empty requests a core-second";
const DELETES_MAX: u64 = 20_000;
const SUSTAINED: &str = "writes a core-second, ten times as long and until idle";
const LATENCY: &str = "one connection, p50, ms";
const TAIL: &str = "one connection, p99, ms";
const NEW: &str = "batches of 100 new keys, items a core-second";
const OVERWRITTEN: &str = "batches of 100 over 1,000 keys, items a core-second";
const CONTESTED: &str = "… from all regions at once, so that they conflict";
const VISIBLE: &str = "visible in another region, p50, ms";
const BATCHES: &str = "batches of 1,000, items a core-second";

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let store = Atoll::start(program, options, Shape::USUAL).await?;
    let mut load = Load::warmed(&store).await?;
    puts(&mut load, options, report).await?;
    if options.wants("documents") {
        let cost = load.run(CONNECTIONS, Length::Time(options.seconds), async |to, n| {
            to.call(Method::PUT, &path("documents", n), document(n))
                .await
        });
        report.add(
            "Documents of ten fields a core-second",
            cost.await?.per_core_second(),
        );
    }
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
    drop(store);
    if options.wants("alone") {
        alone(program, options, report).await?;
    }
    if options.wants("overwrite") {
        overwrites(program, options, report).await?;
    }
    Ok(())
}

/// One region, so that no other shares its cores and its disk.
async fn alone(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let store = Atoll::start(program, options, Shape::ONE_REGION).await?;
    let mut load = Load::warmed(&store).await?;
    let mut one = load.puts(1, Length::Time(options.seconds / 2)).await?;
    for (figure, percent) in [(LATENCY, 50), (TAIL, 99)] {
        report.add(
            &format!("one region: {figure}"),
            percentile(&mut one.latencies_ms, percent),
        );
    }
    let many = load
        .puts(CONNECTIONS, Length::Time(options.seconds))
        .await?;
    report.add(&format!("one region: {WRITES}"), many.per_core_second());
    load.verify().await
}

/// Each load gets a new store. The first two go to one region. Every value is new.
async fn overwrites(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    const ITEMS: u64 = 100;
    for (figure, keys, regions) in [
        (NEW, u64::MAX, 1),
        (OVERWRITTEN, 1000, 1),
        (CONTESTED, 1000, REGIONS),
    ] {
        let store = &Atoll::start(program, options, Shape::USUAL).await?;
        let mut writers = try_join_all((0..6).map(|n| store.connect(n % regions))).await?;
        let batches = drive(
            &mut writers,
            Length::Time(options.seconds),
            async |to, n| to.put_over(n * ITEMS..(n + 1) * ITEMS, keys).await,
        );
        report.add(
            figure,
            cost(store, batches).await?.per_core_second() * ITEMS as f64,
        );
    }
    Ok(())
}

pub(super) async fn peer(peer: Peer, options: &Options, report: &mut Report) -> Result<()> {
    if peer != Peer::Etcd {
        report.note(peer.durability());
    }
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
        Peer::Etcd | Peer::Rocksdb => Ok(()),
        _ if !options.wants_any(&["one", "visible", "many", "long"]) => Ok(()),
        Peer::Pglogical | Peer::PglogicalSynced => {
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
        (WRITES, Peer::Pglogical) => Some(Goal::AtLeast(2.0)),
        (WRITES, Peer::Galera) => Some(Goal::AtLeast(4.0)),
        (SUSTAINED, Peer::Pglogical) => Some(Goal::AtLeast(1.6)),
        (LATENCY, Peer::Pglogical) => Some(Goal::AtMost(1.2)),
        (TAIL, Peer::Pglogical) => Some(Goal::AtMost(1.5)),
        (VISIBLE, Peer::Pglogical) => Some(Goal::AtMost(1.1)),
        (BATCHES, Peer::Rocksdb) => Some(Goal::AtLeast(0.4)),
        _ => None,
    }
}

pub(super) fn compare(name: &str, options: &Options, report: &mut Report) {
    let goal = (options.nodes == 1).then_some(Goal::AtLeast(0.8));
    report.ratio("GETs / empty requests", (GETS, name), (NOTHING, name), goal);
    report.ratio(
        "overwrites / new keys",
        (OVERWRITTEN, name),
        (NEW, name),
        goal,
    );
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
        let mut cost = load.puts(1, Length::Time(options.seconds / 2)).await?;
        report.add(
            "one connection, CPU a write, ms",
            1e3 / cost.per_core_second(),
        );
        report.add(TAIL, percentile(&mut cost.latencies_ms, 99));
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
        report.add(RATE, cost.per_second());
    }
    if options.wants("long") {
        let servers = load.system.servers();
        let before = cpu_seconds(servers);
        let cost = load
            .puts(CONNECTIONS, Length::Time(10 * options.seconds))
            .await?;
        until_idle(servers).await;
        report.add(
            SUSTAINED,
            cost.requests() as f64 / (cpu_seconds(servers) - before),
        );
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
