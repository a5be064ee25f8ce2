//! What archives, expiries and comparing cost.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join_all;
use hyper::Method;
use serde_json::{Value, json};

use crate::data::{key, value};
use crate::http::Http;
use crate::load::{BATCH_ITEMS, CONNECTIONS, Length, Load};
use crate::options::{Options, Program};
use crate::report::{Goal, Report};
use crate::systems::atoll::{Atoll, Shape};
use crate::systems::{Bulk as _, Connection as _, System as _};
use crate::usage::{cpu_seconds, forget_peak, peak_megabytes};
use crate::wait;

pub(super) const FIGURES: [&str; 4] = ["archives", "expiry", "idle", "busy"];

const FIRST: &str = "first backup, MB";
const SECOND: &str = "second backup after 1 % changed, MB";
const JOINED: &str = "keys a second of a region that joins";
const RESTORED: &str = "keys a second of a new store from a folder";
const PLAIN: &str = "puts per core-second";
const EXPIRING: &str = "puts with an expiry per core-second";

const TWO_REGIONS: Shape = Shape {
    regions: 2,
    ..Shape::USUAL
};
/// For the compactions that follow many writes.
const REST: Duration = Duration::from_secs(30);
const BUSY_PUT_EVERY: Duration = Duration::from_millis(10);

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    ensure!(options.nodes == 1, "this part is for regions of one node");
    if options.wants("archives") {
        archives(program, options, report).await?;
    }
    if options.wants("expiry") {
        expiry(program, options, report).await?;
    }
    if options.wants_any(&["idle", "busy"]) {
        comparing(program, options, report).await?;
    }
    Ok(())
}

pub(super) fn compare(name: &str, report: &mut Report) {
    for (title, above, below, goal) in [
        ("second backup / first", SECOND, FIRST, Goal::AtMost(0.05)),
        ("restored / joined", RESTORED, JOINED, Goal::AtLeast(0.7)),
        ("expiring / plain", EXPIRING, PLAIN, Goal::AtLeast(0.9)),
    ] {
        report.ratio(title, (above, name), (below, name), Some(goal));
    }
}

async fn archives(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let mut store = Atoll::start(program, options, TWO_REGIONS).await?;
    let mut source = store.connect(0).await?;
    let short_log = json!({"changes": "1s", "catchUpRate": "1Gi"});
    set(&mut source, &short_log).await?;
    fill(&store, options).await?;
    wait::until("an empty log", async || {
        ensure!(source.json("/v1/status").await?["log"]["entries"] == 0);
        Ok(())
    })
    .await?;
    let seconds = start_empty(&mut store, 1).await?;
    report.add(JOINED, options.keys as f64 / seconds);

    set(&mut source, &json!({})).await?;
    // So that its memory is not that which the writes have left.
    store.server(0).start_again()?;
    wait::until("it to take writes", async || source.put(0).await).await?;
    let url = format!("file://{}", store.site.path("archive").display());
    fs::create_dir(store.site.path("archive"))?;
    let before = forget_peak(&store.servers()[0])?;
    report.add(FIRST, back_up(&mut source, &url, "first").await?);
    let more = peak_megabytes(&store.servers()[..1])? - before;
    report.add("memory above before the first backup, MB", more);
    for batch in 0..options.keys / 10_000 {
        source.put_many(batch * 100..(batch + 1) * 100).await?;
    }
    report.add(SECOND, back_up(&mut source, &url, "second").await?);

    store.server(1).kill();
    let file = store.site.path("0.yaml");
    let mut config: Value = serde_json::from_slice(&fs::read(&file)?)?;
    config["store"]["id"] = json!("5bd1e995cafe0002");
    config["peers"] = json!([]);
    config["topology"]["regions"] = json!(["r0"]);
    config["restoreFrom"] = json!({"url": url});
    fs::write(file, config.to_string())?;
    let seconds = start_empty(&mut store, 0).await?;
    report.add(RESTORED, options.keys as f64 / seconds);
    let restored = store.connect(0).await?.count().await?;
    ensure!(restored == options.keys, "{restored} keys were restored");
    Ok(())
}

/// By turns, on one node.
async fn expiry(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let shape = Shape::ONE_REGION;
    let store = Atoll::start(program, options, shape).await?;
    let mut load = Load::warmed(&store).await?;
    let (mut plain_seconds, mut expiring_seconds) = (0.0, 0.0);
    let (rounds, puts) = (20, 9600);
    for expires in [false, true, true, false].repeat(rounds / 2) {
        let headers = expires.then_some(("atoll-expires-after", "1h"));
        let put = async |to: &mut Http, n| {
            let path = format!("/v1/collections/pages/keys/{expires}-{}", key(n));
            to.call_with(Method::PUT, &path, headers.as_slice(), value(n))
                .await
        };
        let cost = load.run(CONNECTIONS, Length::Requests(puts), put).await?;
        match expires {
            true => expiring_seconds += cost.cpu_seconds,
            false => plain_seconds += cost.cpu_seconds,
        }
    }
    let each = rounds as f64 * puts as f64;
    report.add(PLAIN, each / plain_seconds);
    report.add(EXPIRING, each / expiring_seconds);
    Ok(())
}

/// All that the nodes do counts here, so this is more than comparing takes.
async fn comparing(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let large = Atoll::start(program, options, TWO_REGIONS).await?;
    fill(&large, options).await?;
    tokio::time::sleep(REST).await;
    if options.wants("idle") {
        let idle = async {
            tokio::time::sleep(options.seconds).await;
            Ok(())
        };
        report.add("an idle node, % of a core", share(&large, idle).await?);
    }
    if options.wants("busy") {
        // It takes the same writes, and has next to nothing to compare.
        let small = Atoll::start(program, options, TWO_REGIONS).await?;
        let busy = [&large, &small].map(|store| share(store, keep_busy(store, options.seconds)));
        let shares = try_join_all(busy).await?;
        report.add("a busy node with many keys, % of a core", shares[0]);
        report.add("a busy node with few keys, % of a core", shares[1]);
    }
    Ok(())
}

async fn fill(store: &Atoll, options: &Options) -> Result<()> {
    let batches = Length::Requests(options.keys / BATCH_ITEMS);
    Load::on(store).await?.batches(batches).await.map(drop)
}

async fn set(node: &mut Http, settings: &Value) -> Result<()> {
    let put = node.call(Method::PUT, "/v1/admin/settings", settings.to_string());
    put.await.map(drop)
}

/// Starts a node without its data; answers with the seconds until it has the store's.
async fn start_empty(store: &mut Atoll, node: usize) -> Result<f64> {
    store.lose_disk(node)?;
    let began = Instant::now();
    store.server(node).start_again()?;
    wait::until("it to have the data", async || {
        let mut node = store.connect(node).await?;
        let status = node.json("/v1/status").await?;
        ensure!(status["restoring"].is_null() && status["state"] == "Active");
        ensure!(node.has(0).await?);
        Ok(())
    })
    .await?;
    Ok(began.elapsed().as_secs_f64())
}

/// Answers with the megabytes that were written.
pub(super) async fn back_up(node: &mut Http, url: &str, name: &str) -> Result<f64> {
    let request = json!({"name": name, "archive": url}).to_string();
    wait::until("the backup", async || {
        let job = node.call(Method::POST, "/v1/admin/backups", request.clone());
        let job: Value = serde_json::from_slice(&job.await?)?;
        ensure!(job["state"] == "Complete", "{job}");
        Ok(job["bytes"].as_f64().context("no bytes")? / 1e6)
    })
    .await
}

/// Puts to a hundred keys of its own in each region, at a fixed rate.
async fn keep_busy(store: &Atoll, length: Duration) -> Result<()> {
    let began = Instant::now();
    let write = async |region: u16| {
        let mut to = store.connect(region.into()).await?;
        let mut ticks = tokio::time::interval(BUSY_PUT_EVERY);
        for n in (0..100).cycle().take_while(|_| began.elapsed() < length) {
            ticks.tick().await;
            to.put(u64::from(region) * 100 + n).await?;
        }
        anyhow::Ok(())
    };
    try_join_all([0, 1].map(&write)).await.map(drop)
}

/// The percentage of a core that a node of the store takes meanwhile, on average.
async fn share(store: &Atoll, meanwhile: impl Future<Output = Result<()>>) -> Result<f64> {
    let (before, began) = (cpu_seconds(store.servers()), Instant::now());
    meanwhile.await?;
    let each = (cpu_seconds(store.servers()) - before) / store.servers().len() as f64;
    Ok(100.0 * each / began.elapsed().as_secs_f64())
}
