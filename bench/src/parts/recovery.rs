//! A region copies the state of another: after a lost disk, and after 1 % of the keys have changed.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join;
use hyper::Method;

use crate::http::Http;
use crate::load::{BATCH_ITEMS, Length, Load};
use crate::options::{Options, Program};
use crate::report::{Goal, Report, percentile};
use crate::systems::atoll::{Atoll, Shape};
use crate::systems::{Bulk as _, Connection as _, Peer, System as _, rocksdb};
use crate::usage::{forget_peak, peak_megabytes};
use crate::wait;

const RATE: &str = "keys taken a second";
const QUIET: &str = "puts at the source before, p99, ms";
const BUSY: &str = "puts at the source meanwhile, p99, ms";
const WHOLE: &str = "sent to an empty region, MB";
const CHANGED: &str = "sent after 1 % changed, MB";

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    ensure!(options.nodes == 1, "this part is for regions of one node");
    let mut store = Atoll::start(
        program,
        options,
        Shape {
            regions: 2,
            ..Shape::USUAL
        },
    )
    .await?;
    let mut source = store.connect(0).await?;
    source
        .call(
            Method::PUT,
            "/v1/admin/settings",
            r#"{"changes": "1s"}"#.into(),
        )
        .await?;
    Load::on(&store)
        .await?
        .batches(Length::Requests(options.keys / BATCH_ITEMS))
        .await?;
    report.add(
        "target's peak memory while the keys were written, MB",
        peak_megabytes(&store.servers()[1..])?,
    );
    rest(&mut source).await?;
    let began = Instant::now();
    report.add(
        QUIET,
        p99(&mut source, || began.elapsed() < 2 * options.seconds).await?,
    );

    store.lose_disk(1)?;
    let before = forget_peak(&store.servers()[0])?;
    store.server(1).start_again()?;
    let mut target = copies(&store).await?;
    let (began, goes_on) = (Instant::now(), Cell::new(true));
    let taking = async {
        let megabytes = copied(&mut target).await;
        goes_on.set(false);
        megabytes
    };
    let (whole, busy) = try_join(taking, p99(&mut source, || goes_on.get())).await?;
    report.add(RATE, options.keys as f64 / began.elapsed().as_secs_f64());
    report.add(BUSY, busy);
    report.add(WHOLE, whole);
    report.add(
        "target's peak memory, MB",
        peak_megabytes(&store.servers()[1..])?,
    );
    report.add(
        "source's memory above before, MB",
        peak_megabytes(&store.servers()[..1])? - before,
    );

    wait::until("the target to be admitted", async || target.put(0).await).await?;
    rest(&mut source).await?;
    store.server(1).kill();
    wait::until("its removal", async || {
        source
            .call(
                Method::DELETE,
                "/v1/regions/r1?force=true&lost=0",
                String::new(),
            )
            .await
    })
    .await?;
    for batch in 0..options.keys / 10_000 {
        source.put_many(batch * 100..(batch + 1) * 100).await?;
    }
    rest(&mut source).await?;
    store.server(1).start_again()?;
    report.add(CHANGED, copied(&mut copies(&store).await?).await?);
    Ok(())
}

pub(super) async fn peer(peer: Peer, options: &Options, report: &mut Report) -> Result<()> {
    if matches!(peer, Peer::Rocksdb) {
        report.add(RATE, rocksdb::items_per_core_second(&options.data).await?);
        report.note("items of synced batches, in a second of CPU time");
    }
    Ok(())
}

pub(super) fn compare(name: &str, report: &mut Report) {
    report.ratio(
        "p99 meanwhile / before",
        (BUSY, name),
        (QUIET, name),
        Some(Goal::AtMost(1.3)),
    );
    report.ratio(
        "sent after 1 % changed / whole",
        (CHANGED, name),
        (WHOLE, name),
        Some(Goal::AtMost(0.2)),
    );
}

/// Waits for an empty log, and for the compactions that follow.
pub(super) async fn rest(source: &mut Http) -> Result<()> {
    wait::until("an empty log", async || {
        ensure!(source.json("/v1/status").await?["log"]["entries"] == 0);
        Ok(())
    })
    .await?;
    tokio::time::sleep(Duration::from_secs(6)).await;
    Ok(())
}

/// Waits until the second region has a source.
async fn copies(store: &Atoll) -> Result<Http> {
    wait::until("the copy to begin", async || {
        let mut target = store.connect(1).await?;
        let recovery = target.json("/v1/status").await?["recovery"].take();
        ensure!(recovery["phase"] == "Copying" && recovery["source"].is_string());
        Ok(target)
    })
    .await
}

/// Waits until the copy is whole; answers with its megabytes.
async fn copied(target: &mut Http) -> Result<f64> {
    wait::until("the copy to end", async || {
        let recovery = target.json("/v1/status").await?["recovery"].take();
        ensure!(recovery["phase"] != "Copying");
        Ok(recovery["bytes"].as_f64().context("no bytes")? / 1e6)
    })
    .await
}

/// Of about 300 puts a second.
pub(super) async fn p99(source: &mut Http, goes_on: impl Fn() -> bool) -> Result<f64> {
    let mut latencies = Vec::new();
    while goes_on() || latencies.is_empty() {
        let sent = Instant::now();
        source.put(latencies.len() as u64).await?;
        latencies.push(sent.elapsed().as_secs_f64() * 1e3);
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    Ok(percentile(&mut latencies, 99))
}
