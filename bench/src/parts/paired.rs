//! Small writes on several builds, measured precisely enough to show a difference of a few percent.
//!
//! A shared machine changes its speed within seconds. So the stores of all builds run throughout a run, and the load
//! alternates between them in short bursts.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::writes::{RATE, WRITES};
use crate::load::{Length, Load, drive};
use crate::options::{Options, Program};
use crate::report::Report;
use crate::systems::atoll::{Atoll, Shape};
use crate::systems::{Connection as _, System as _};
use crate::usage::cpu_seconds;

/// Long enough for links to adapt their batching and compression to the load.
const BURST: Duration = Duration::from_secs(1);

/// One build's store during a run.
struct Subject<'a> {
    load: Load<'a, Atoll>,
    keys_before: u64,
    cpu_seconds_before: f64,
    loaded_for: Duration,
}

/// Every second run reverses the order of the builds.
pub(super) async fn run(run: u32, options: &Options, report: &mut Report) -> Result<()> {
    let mut programs: Vec<&Program> = options.programs.iter().collect();
    if run.is_multiple_of(2) {
        programs.reverse();
    }
    let mut stores: Vec<Atoll> = Vec::new();
    for program in &programs {
        stores.push(Atoll::start(program, options, Shape::USUAL).await?);
    }
    let mut subjects: Vec<Subject<'_>> = Vec::new();
    for store in &stores {
        subjects.push(Subject::warmed(store).await?);
    }
    for _ in 0..options.seconds.as_millis().div_ceil(BURST.as_millis()) {
        for subject in &mut subjects {
            subject.burst().await?;
        }
    }
    for (program, subject) in programs.iter().zip(&subjects) {
        report.turn(run, &program.name);
        subject.report(report);
    }
    for subject in &subjects {
        subject.load.verify().await?;
    }
    Ok(())
}

impl<'a> Subject<'a> {
    async fn warmed(store: &'a Atoll) -> Result<Self> {
        let load = Load::warmed(store).await?;
        Ok(Subject {
            keys_before: load.keys,
            load,
            cpu_seconds_before: cpu_seconds(store.servers()),
            loaded_for: Duration::ZERO,
        })
    }

    /// Returns once all regions have the writes, so that replication does not slow the next store's burst.
    async fn burst(&mut self) -> Result<()> {
        let load = &mut self.load;
        let (first, began) = (load.keys, Instant::now());
        let latencies = drive(&mut load.connections, Length::Time(BURST), async |to, n| {
            to.put(first + n).await
        });
        load.keys += latencies.await?.len() as u64;
        self.loaded_for += began.elapsed();
        let copies = load.system.servers().len();
        load.system.settle(&mut load.connections[..copies]).await
    }

    /// CPU time includes the work between the bursts.
    fn report(&self, report: &mut Report) {
        let writes = (self.load.keys - self.keys_before) as f64;
        let used_seconds = cpu_seconds(self.load.system.servers()) - self.cpu_seconds_before;
        report.add(WRITES, writes / used_seconds);
        report.add(RATE, writes / self.loaded_for.as_secs_f64());
    }
}
