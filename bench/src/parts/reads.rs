//! Reads and the remaining operations, each beside a peer or a simpler operation that limits it.

use std::cell::Cell;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use futures_util::future::{try_join, try_join_all};
use http_body_util::BodyExt as _;
use hyper::Method;
use serde_json::Value;

use super::writes::{GETS, NOTHING, WRITES, nothing};
use crate::data::value;
use crate::http::Http;
use crate::load::{BATCH_ITEMS, CONNECTIONS, Length, Load, cost, drive};
use crate::options::{Options, Program};
use crate::report::Report;
use crate::systems::atoll::{Atoll, REGIONS, Shape};
use crate::systems::atoll_requests::path;
use crate::systems::pglogical::Pglogical;
use crate::systems::redis::Redis;
use crate::systems::{Bulk, Connection as _, Ordered, Peer, Restart, System};
use crate::wait;

pub(super) const FIGURES: [&str; 9] = [
    "get", "read", "page", "changes", "follow", "patch", "conflict", "catch-up", "restart",
];
const READ: &str = "reads of 100 keys, items a core-second";
const PAGE: &str = "pages of 100, items a core-second";
const CHANGES: &str = "past changes, lines a core-second";
const FOLLOWED: &str = "writes a core-second, 9 clients follow";
const UNFOLLOWED: &str = "writes a core-second, no client follows";
const PATCH: &str = "PATCHes of 1 field in 10 a core-second";
const CONFLICT: &str = "cut-off writes a core-second, all in conflict";
const APART: &str = "cut-off writes a core-second, none in conflict";
const CATCH_UP: &str = "catch-up, entries a second";
const BACKLOG: &str = "writing that backlog, entries a second";
const RESTART: &str = "start after kill -9, s";
const RESTART_EMPTY: &str = "start after kill -9 without keys, s";

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let fresh = async || Atoll::start(program, options, Shape::USUAL).await;
    let writes = options.keys / 100;
    if options.wants_any(&["get", "read", "page", "changes"]) {
        reading(&fresh().await?, options, report).await?;
    }
    if options.wants("follow") {
        report.add(UNFOLLOWED, followed(&fresh().await?, writes, 0).await?);
        report.add(FOLLOWED, followed(&fresh().await?, writes, 9).await?);
    }
    if options.wants("patch") {
        patches(&fresh().await?, options, report).await?;
    }
    if options.wants("conflict") {
        report.add(APART, cut_off(&fresh().await?, writes, false).await?);
        report.add(CONFLICT, cut_off(&fresh().await?, writes, true).await?);
    }
    if options.wants("catch-up") {
        let store = Atoll::start(
            program,
            options,
            Shape {
                regions: 2,
                ..Shape::USUAL
            },
        )
        .await?;
        catch_up(&store, writes, report).await?;
    }
    if options.wants("restart") {
        let store = Atoll::start(program, options, Shape::ONE_REGION).await?;
        restarts(store, options, report).await?;
    }
    Ok(())
}

pub(super) async fn peer(peer: Peer, options: &Options, report: &mut Report) -> Result<()> {
    if matches!(peer, Peer::Pglogical | Peer::PglogicalSynced)
        && options.wants_any(&["get", "read", "page"])
    {
        let system = Pglogical::start(&options.data, peer).await?;
        pages(
            &mut by_key(&system, options, report).await?,
            options,
            report,
        )
        .await?;
    }
    if peer == Peer::Redis && options.wants_any(&["get", "read"]) {
        by_key(&Redis::start(&options.data).await?, options, report).await?;
    }
    if peer == Peer::Redis && options.wants("restart") {
        restarts(Redis::start(&options.data).await?, options, report).await?;
    }
    Ok(())
}

pub(super) fn compare(name: &str, report: &mut Report) {
    for (title, figure, limit) in [
        ("GETs / empty requests", GETS, NOTHING),
        ("items in reads of 100 / GETs", READ, GETS),
        ("items in pages / GETs", PAGE, GETS),
        ("past changes / items in pages", CHANGES, PAGE),
        ("writes, followed / not followed", FOLLOWED, UNFOLLOWED),
        ("PATCHes / writes of new keys", PATCH, WRITES),
        ("writes, all / none in conflict", CONFLICT, APART),
        ("catch-up / writing that backlog", CATCH_UP, BACKLOG),
        ("time to start, with / without keys", RESTART, RESTART_EMPTY),
    ] {
        report.ratio(title, (figure, name), (limit, name), None);
    }
}

async fn reading(store: &Atoll, options: &Options, report: &mut Report) -> Result<()> {
    let length = Length::Time(options.seconds / 2);
    let mut load = by_key(store, options, report).await?;
    pages(&mut load, options, report).await?;
    if options.wants("get") {
        report.add(NOTHING, nothing(&mut load, length).await?);
    }
    if options.wants("changes") {
        let keys = load.keys;
        let cost = load
            .run(REGIONS, length, async |from, _| follow(from, keys).await)
            .await?;
        report.add(CHANGES, cost.per_core_second() * keys as f64);
    }
    Ok(())
}

/// Fills a system, and reads its keys singly and by the hundred.
async fn by_key<'a, S: System<Connection: Bulk>>(
    system: &'a S,
    options: &Options,
    report: &mut Report,
) -> Result<Load<'a, S>> {
    let length = Length::Time(options.seconds / 2);
    let mut load = Load::on(system).await?;
    load.batches(Length::Requests(options.keys / 10 / BATCH_ITEMS))
        .await?;
    load.verify().await?;
    // Warms caches, and lets flushes end.
    load.gets(length).await?;
    if options.wants("get") {
        report.add(GETS, load.gets(length).await?.per_core_second());
    }
    if options.wants("read") {
        let keys = load.keys;
        let cost = load
            .run(CONNECTIONS, length, async |from, n| {
                let first = n * 100 % keys;
                ensure!(
                    from.read_many(first..first + 100).await? == 100,
                    "keys are missing"
                );
                Ok(())
            })
            .await?;
        report.add(READ, cost.per_core_second() * 100.0);
    }
    Ok(load)
}

async fn pages(
    load: &mut Load<'_, impl System<Connection: Ordered>>,
    options: &Options,
    report: &mut Report,
) -> Result<()> {
    if options.wants("page") {
        let items = Cell::new(0);
        let cost = load
            .run(
                CONNECTIONS,
                Length::Time(options.seconds / 2),
                async |from, n| {
                    from.page(n)
                        .await
                        .map(|found| items.set(items.get() + found))
                },
            )
            .await?;
        report.add(PAGE, items.get() as f64 / cost.cpu_seconds);
    }
    Ok(())
}

/// Writes per core-second, until every follower has every change.
async fn followed(store: &Atoll, writes: u64, followers: usize) -> Result<f64> {
    let (mut writers, mut followers) = (
        store.connections(CONNECTIONS).await?,
        store.connections(followers).await?,
    );
    let following = try_join_all(followers.iter_mut().map(|from| follow(from, writes)));
    let writing = drive(&mut writers, Length::Requests(writes), async |to, n| {
        to.put(n).await
    });
    let cost = cost(store, async { Ok(try_join(following, writing).await?.1) }).await?;
    Ok(cost.per_core_second())
}

/// Follows the changes from the first one on, and hangs up after so many.
async fn follow(from: &mut Http, changes: u64) -> Result<()> {
    let path = "/v1/changes?follow=true";
    let mut response = from.send(Method::GET, path, String::new()).await?;
    let mut seen = 0;
    while seen < changes
        && let Some(frame) = response.frame().await
    {
        // A change is one flat object; lines may also be empty.
        let bytes = frame?.into_data().unwrap_or_default();
        seen += bytes.iter().filter(|byte| **byte == b'}').count() as u64;
    }
    ensure!(
        seen == changes,
        "{path}: {}, {seen} changes",
        response.status()
    );
    Ok(())
}

async fn patches(store: &Atoll, options: &Options, report: &mut Report) -> Result<()> {
    // So many that a patch has replicated before its document's next one.
    const DOCUMENTS: u64 = 2000;
    let length = Length::Time(options.seconds);
    let mut load = Load::warmed(store).await?;
    report.add(
        WRITES,
        load.puts(CONNECTIONS, length).await?.per_core_second(),
    );
    let document = Value::from_iter((0..10).map(|n| (format!("f{n}"), n))).to_string();
    let put = async |to: &mut Http, n| {
        to.call(Method::PUT, &path("documents", n), document.clone())
            .await
    };
    load.run(CONNECTIONS, Length::Requests(DOCUMENTS), put)
        .await?;
    let patch = async |to: &mut Http, n| {
        let body = format!(r#"{{"f1":{}}}"#, value(n));
        to.call(Method::PATCH, &path("documents", n % DOCUMENTS), body)
            .await
    };
    report.add(
        PATCH,
        load.run(CONNECTIONS, length, patch)
            .await?
            .per_core_second(),
    );
    Ok(())
}

/// Writes per core-second: with links paused, regions write the same keys or their own, and then merge.
async fn cut_off(store: &Atoll, writes: u64, same_keys: bool) -> Result<f64> {
    let each = writes / REGIONS as u64;
    store.links("pause").await?;
    let cost = cost(store, async {
        let mut latencies = Vec::new();
        for region in 0..REGIONS {
            let own = region as u64 * each;
            let first = if same_keys { 0 } else { own };
            let put = async |to: &mut Http, n| {
                to.call(Method::PUT, &path("pages", first + n), value(own + n))
                    .await
            };
            latencies.extend(
                drive(
                    &mut writers(store, region).await?,
                    Length::Requests(each),
                    put,
                )
                .await?,
            );
        }
        store.links("resume").await?;
        Ok(latencies)
    })
    .await?;
    let ledger = store.connect(0).await?.json("/v1/conflicts").await?;
    let rows = ledger["conflicts"].as_array().context("no ledger")?.len();
    ensure!((rows > 0) == same_keys, "the ledger shows {rows} conflicts");
    Ok(cost.per_core_second())
}

async fn catch_up(store: &Atoll, entries: u64, report: &mut Report) -> Result<()> {
    let mut writers = writers(store, 0).await?;
    store.links("pause").await?;
    let began = Instant::now();
    let latencies = drive(&mut writers, Length::Requests(entries), async |to, n| {
        to.put(n).await
    })
    .await?;
    report.add(BACKLOG, entries as f64 / began.elapsed().as_secs_f64());
    ensure!(
        !store.connect(1).await?.has(0).await?,
        "a paused link delivered"
    );
    let cost = cost(store, async {
        store.links("resume").await.map(|()| latencies)
    })
    .await?;
    report.add(CATCH_UP, cost.per_second());
    report.add("catch-up, entries a core-second", cost.per_core_second());
    Ok(())
}

/// From the kill until the last key that was written is read again.
async fn restarts(
    mut system: impl System<Connection: Bulk> + Restart,
    options: &Options,
    report: &mut Report,
) -> Result<()> {
    for (figure, batches) in [(RESTART_EMPTY, 0), (RESTART, options.keys / BATCH_ITEMS)] {
        Load::on(&system)
            .await?
            .batches(Length::Requests(batches))
            .await?;
        let (keys, began) = (batches * BATCH_ITEMS, Instant::now());
        system.restart()?;
        let found = wait::until("a start", async || {
            system.connect(0).await?.has(keys.saturating_sub(1)).await
        })
        .await?;
        report.add(figure, began.elapsed().as_secs_f64());
        ensure!(found == (keys > 0), "the last key is lost");
        let count = system.connect(0).await?.count().await?;
        ensure!(count == keys, "{count} of {keys} keys are left");
    }
    Ok(())
}

async fn writers(store: &Atoll, region: usize) -> Result<Vec<Http>> {
    try_join_all((0..CONNECTIONS).map(|_| store.connect(region))).await
}
