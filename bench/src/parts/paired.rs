//! Small writes on several builds, measured precisely enough to show a difference of a few percent.
//!
//! A shared machine changes its speed within seconds. So the stores of all builds run throughout a run, and the load
//! alternates between them in short bursts.

use std::time::Duration;

use anyhow::{Context as _, Result};
use futures_util::future::join_all;

use super::writes::{RATE, WRITES};
use crate::load::{CONNECTIONS, Length, Load};
use crate::options::{Options, Program};
use crate::report::Report;
use crate::systems::System as _;
use crate::systems::atoll::{Atoll, Shape};
use crate::usage::{cpu_seconds, until_idle};

/// Long enough for links to adapt their batching and compression to the load.
const BURST: Duration = Duration::from_secs(1);
const BURST_TIMEOUT: Duration = Duration::from_secs(120);
/// Nodes clean up after a write once it is stable, which they check every second.
const CLEANUP: Duration = Duration::from_secs(1);

/// One build's store, and the totals of its bursts.
struct Subject<'a> {
    name: &'a str,
    load: Load<'a, Atoll>,
    writes: f64,
    seconds: f64,
}

impl Subject<'_> {
    async fn burst(&mut self) -> Result<()> {
        let cost = self.load.puts(CONNECTIONS, Length::Time(BURST)).await?;
        self.writes += cost.requests() as f64;
        self.seconds += cost.seconds;
        Ok(())
    }
}

/// The order of the builds reverses after each round of bursts, and between runs.
pub(super) async fn run(run: u32, options: &Options, report: &mut Report) -> Result<()> {
    let mut programs: Vec<&Program> = options.programs.iter().collect();
    if run.is_multiple_of(2) {
        programs.reverse();
    }
    let mut stores: Vec<(&str, Atoll)> = Vec::new();
    for program in programs {
        let store = Atoll::start(program, options, Shape::USUAL).await;
        stores.push((&program.name, store.context(program.name.clone())?));
    }
    let mut subjects: Vec<Subject<'_>> = Vec::new();
    for (name, store) in &stores {
        subjects.push(Subject {
            name,
            load: Load::warmed(store).await.context((*name).to_owned())?,
            writes: 0.0,
            seconds: 0.0,
        });
    }

    let before: Vec<f64> = cpu_seconds_once_idle(&stores).await;
    let mut order: Vec<&mut Subject<'_>> = subjects.iter_mut().collect();
    for _ in 0..options.seconds.as_millis().div_ceil(BURST.as_millis()) {
        for subject in &mut order {
            super::within(BURST_TIMEOUT, subject.name, subject.burst()).await?;
        }
        order.reverse();
    }
    let after: Vec<f64> = cpu_seconds_once_idle(&stores).await;

    for (index, subject) in subjects.iter().enumerate() {
        let verified = subject.load.verify().await;
        verified.context(subject.name.to_owned())?;
        report.turn(run, subject.name);
        report.add(WRITES, subject.writes / (after[index] - before[index]));
        report.add(RATE, subject.writes / subject.seconds);
    }
    Ok(())
}

async fn cpu_seconds_once_idle(stores: &[(&str, Atoll)]) -> Vec<f64> {
    let servers = || stores.iter().map(|(_, store)| store.servers());
    tokio::time::sleep(CLEANUP).await;
    join_all(servers().map(until_idle)).await;
    servers().map(cpu_seconds).collect()
}
