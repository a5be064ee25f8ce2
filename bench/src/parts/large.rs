//! A node with `--keys` beside one with a thirtieth of them. Then it gets two followers, and one of them loses its disk.
//!
//! Filling takes minutes, so both nodes stay for all runs, and take their turns here.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::future::try_join;
use hyper::Method;
use serde_json::json;

use super::recovery::{p99, rest};
use crate::data::scatter;
use crate::load::{BATCH_ITEMS, CONNECTIONS, Length, Load};
use crate::options::{Options, Program};
use crate::report::{Goal, Report};
use crate::systems::atoll::{Atoll, Shape};
use crate::systems::{Bulk as _, Connection as _, System as _};
use crate::usage::{forget_peak, peak_megabytes, until_idle};
use crate::wait;

pub(super) const FIGURES: [&str; 2] = ["keys", "replace"];
const GETS: &str = "random GETs a core-second";
const OVERWRITES: &str = "random overwrites a core-second";

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let began = Instant::now();
    let mut large = Filled::with(options.keys, program, options).await?;
    report.add("filling, s", began.elapsed().as_secs_f64());
    report.add("disk, MB", large.store.megabytes_on_disk(0)?);
    if options.wants("keys") {
        let mut small = Filled::with(options.keys / 30, program, options).await?;
        report.add("disk, small, MB", small.store.megabytes_on_disk(0)?);
        for memory in &options.memory {
            try_join(small.warm_with(memory), large.warm_with(memory)).await?;
            for run in 1..=options.runs {
                report.turn(run, &program.name);
                small
                    .measure(&format!("{memory}, small"), options, report)
                    .await?;
                large
                    .measure(&format!("{memory}, large"), options, report)
                    .await?;
            }
        }
    }
    if options.wants("replace") {
        replace(&mut large.store, program, options, report).await?;
    }
    Ok(())
}

pub(super) fn compare(name: &str, options: &Options, report: &mut Report) {
    let with = |memory| [GETS, OVERWRITES].map(|figure| format!("{figure}, {memory}"));
    for figure in options.memory.iter().flat_map(with) {
        let [title, large, small] =
            ["large / small", "large", "small"].map(|size| format!("{figure}, {size}"));
        report.ratio(
            &title,
            (&large, name),
            (&small, name),
            Some(Goal::AtLeast(0.7)),
        );
    }
}

struct Filled {
    store: Atoll,
    keys: u64,
    /// Counts the draws, so that no run repeats the keys of another.
    drawn: Cell<u64>,
}

impl Filled {
    async fn with(keys: u64, program: &Program, options: &Options) -> Result<Self> {
        let store = Atoll::start(
            program,
            options,
            Shape {
                regions: 1,
                nodes: Some(1),
                ..Shape::USUAL
            },
        )
        .await?;
        fill(&store, keys).await?;
        // As if the keys had come long ago.
        let mut node = store.connect(0).await?;
        for changes in ["1s", "1h"] {
            node.call(
                Method::PUT,
                "/v1/admin/settings",
                json!({"changes": changes}).to_string(),
            )
            .await?;
            until_idle(store.servers()).await;
            rest(&mut node).await?;
        }
        until_idle(store.servers()).await;
        Ok(Self {
            store,
            keys,
            drawn: Cell::new(0),
        })
    }

    /// Starts the node anew, and lists all keys: a cache that has served for hours is full.
    async fn warm_with(&mut self, memory: &str) -> Result<()> {
        self.store.server(0).set_variable("ATOLL_MEMORY", memory);
        self.store.server(0).start_again()?;
        wait::until("the node to be back", async || {
            self.store.connect(0).await?.get("/readyz").await
        })
        .await?;
        let mut load = Load::on(&self.store).await?;
        load.keys = self.keys;
        load.verify().await?;
        // A listing reads no filter.
        let reads = Length::Requests(self.keys / 10_000);
        load.run(CONNECTIONS, reads, async |from, n| {
            from.read_many(100 * n..100 * (n + 1)).await
        })
        .await?;
        until_idle(self.store.servers()).await;
        Ok(())
    }

    async fn measure(&self, size: &str, options: &Options, report: &mut Report) -> Result<()> {
        let (mut load, length) = (Load::on(&self.store).await?, Length::Time(options.seconds));
        let any = || scatter(self.drawn.replace(self.drawn.get() + 1)) % self.keys;
        let gets = load.run(CONNECTIONS, length, async |from, _| {
            ensure!(from.has(any()).await?, "a key is missing");
            Ok(())
        });
        report.add(&format!("{GETS}, {size}"), gets.await?.per_core_second());
        let puts = load.run(CONNECTIONS, length, async |to, _| to.put(any()).await);
        report.add(
            &format!("{OVERWRITES}, {size}"),
            puts.await?.per_core_second(),
        );
        report.add(
            &format!("peak memory, {size}, MB"),
            peak_megabytes(self.store.servers())?,
        );
        until_idle(self.store.servers()).await;
        Ok(())
    }
}

/// Nine tenths come in key order, which spares most compactions. The others are scattered over them, and fill the upper levels.
async fn fill(store: &Atoll, keys: u64) -> Result<()> {
    let mut numbers = Vec::from_iter(0..keys);
    let ordered = numbers.len() / 10 * 9;
    numbers[..ordered].sort_unstable_by_key(|number| scatter(*number));
    let mut node = store.connect(0).await?;
    for batch in numbers.chunks(BATCH_ITEMS.try_into()?) {
        node.put_over(batch.iter().copied(), keys).await?;
    }
    Ok(())
}

async fn replace(
    store: &mut Atoll,
    program: &Program,
    options: &Options,
    report: &mut Report,
) -> Result<()> {
    store.add_nodes(2, program)?;
    try_join(has_joined(store, 1), has_joined(store, 2)).await?;
    until_idle(store.servers()).await;
    let (mut leader, began) = (store.connect(0).await?, Instant::now());
    report.add(
        "puts before the loss, p99, ms",
        p99(&mut leader, || began.elapsed() < 2 * options.seconds).await?,
    );

    store.lose_disk(2)?;
    let before = forget_peak(&store.servers()[0])?;
    store.server(2).start_again()?;
    let (began, goes_on) = (Instant::now(), Cell::new(true));
    let joining = async { has_joined(store, 2).await.map(|()| goes_on.set(false)) };
    let ((), busy) = try_join(joining, p99(&mut leader, || goes_on.get())).await?;
    report.add("replacing a node, s", began.elapsed().as_secs_f64());
    report.add("puts meanwhile, p99, ms", busy);
    report.add(
        "the new node's peak memory, MB",
        peak_megabytes(&store.servers()[2..])?,
    );
    report.add(
        "the leader's memory above before, MB",
        peak_megabytes(&store.servers()[..1])? - before,
    );
    store.settle(&mut store.connections(3).await?).await
}

/// The turn's bound ends the wait.
async fn has_joined(store: &Atoll, node: usize) -> Result<()> {
    while async { store.connect(node).await?.get("/readyz").await }
        .await
        .is_err()
    {
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    ensure!(
        store.connect(node).await?.has(0).await?,
        "node {node} lacks a key"
    );
    Ok(())
}
