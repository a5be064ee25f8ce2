//! A run from its first process to its verdict.

use std::fs::{self, File};
use std::io::BufWriter;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Context as _;
use atoll_dice::Dice;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::calm;
use super::check::{self, Fault};
use super::clients::{Customer, Floor};
use super::cluster::Cluster;
use super::end::End;
use super::faults;
use super::features::client::{FeatureClient, record_final_state};
use super::features::{self, Workload};
use super::history::{self, Event, Recorder};
use super::journal::Journal;
use super::mischief::{self, FaultLog, Stage};
use super::progress::Progress;
use super::report::{self, Report};
use super::selection::Selection;
use super::settle;
use super::shape::Shape;
use super::{absences, archive, partial, users};

const HISTORY: &str = "history.jsonl";
const FAULTS: &str = "faults.jsonl";
const FEATURES: &str = "features.jsonl";
const JOURNAL: &str = "journal.txt";
const ENDS: &str = "end";

/// What is tortured, how, and for how long.
#[derive(Clone, Debug)]
pub struct Options {
    /// The `atoll` program.
    pub program: PathBuf,
    /// An empty directory for configuration, data, logs and everything recorded.
    pub directory: PathBuf,
    /// Regions and nodes.
    pub shape: Shape,
    /// What it stands for is in [`super`].
    pub seed: u64,
    /// The planned length of all phases together.
    pub length: Duration,
    /// The faults to inject.
    pub faults: Selection,
    /// Clients of each region.
    pub clients: usize,
    /// How long a client rests after each answer.
    pub pause: Duration,
    /// How often progress is told.
    pub tell_every: Duration,
}

/// Starts the nodes, tortures them, heals them and judges what was recorded. The processes end with it,
/// however it ends.
///
/// # Errors
/// If the store cannot be set up, or the run cannot be recorded. Violations are in the report.
pub async fn run(options: &Options, tell: fn(&str)) -> anyhow::Result<Report> {
    let Options {
        directory,
        shape,
        seed,
        faults,
        ..
    } = options;
    let floor = set_up(options).await.context("cannot set up the store")?;
    let cluster = &floor.cluster;
    let journal = Journal::new(&directory.join(JOURNAL), floor.started, tell)?;
    let log = Arc::new(FaultLog::new(&directory.join(FAULTS))?);
    let [first, second, third] = faults.divide(options.length);
    let played = tokio::select! {
        played = Box::pin(torture(options, &floor, &log, &journal)) => played?,
        error = supervise(&floor, &journal, options.tell_every, first + second) => return Err(error),
    };
    let length = floor.started.elapsed();
    journal.note("waiting until all nodes are equal");
    let equal_after = journal.require("equal", settle::settle(cluster).await);
    let ends = read_ends(&floor, &journal, equal_after.is_some()).await;
    keep(&directory.join(ENDS), &ends)?;
    let (events, operations) = (floor.recorder.finish()?, floor.operations.finish()?);
    journal.note(&format!(
        "checking {} requests",
        events.len() + operations.len()
    ));
    journal.extend(
        [
            check::check(&events, &ends),
            features::check::check(&operations),
        ]
        .concat(),
    );
    journal.note("restoring the archive");
    journal.require("archive", Box::pin(archive::check(cluster)).await);
    if !faults.absences.is_empty() {
        // The third phase depends on punctual expiry.
        let wrong_until =
            Duration::from_millis(floor.clocks_wrong_until_ms.load(Ordering::Relaxed));
        tokio::time::sleep(wrong_until.saturating_sub(floor.started.elapsed())).await;
    }
    let absences = Box::pin(absences::play(cluster, *seed, third, faults, &journal)).await;
    let absences = journal.require("rejoin", absences).unwrap_or_default();
    journal.note("looking for differences, findings and errors");
    calm::check(
        cluster,
        absences.old_copies > 0,
        &played.expected_errors,
        &journal,
    )
    .await;
    Ok(Report {
        absences,
        shape: *shape,
        seed: *seed,
        length,
        faults: log.counts(),
        partial_failures: played.summaries,
        features: report::features(&operations),
        violations: journal.violations(),
        writes: report::writes(&events),
        reads: report::reads(&events),
        longest_pauses: report::longest_pauses(&events, length),
        equal_after,
        keys: ends.first().map_or(0, |end| end.keys.len()),
        conflicts: ends.first().map_or(0, |end| end.ledger.len()),
    })
}

async fn set_up(options: &Options) -> anyhow::Result<Floor> {
    let Options {
        program,
        directory,
        shape,
        ..
    } = options;
    let cluster = Cluster::start(*shape, program, directory).await?;
    users::require_authentication(&cluster).await?;
    archive::enable(&cluster).await?;
    let started = Instant::now();
    Ok(Floor {
        cluster: Arc::new(cluster),
        recorder: Arc::new(Recorder::new(&directory.join(HISTORY))?),
        operations: Arc::new(Recorder::new(&directory.join(FEATURES))?),
        progress: Arc::new(Progress::new(started, shape.regions)),
        stop: Arc::default(),
        throttled: Arc::default(),
        clocks_wrong_until_ms: Arc::default(),
        started,
        pause: options.pause,
    })
}

/// The first two phases, during which the clients run.
async fn torture(
    options: &Options,
    floor: &Floor,
    log: &Arc<FaultLog>,
    journal: &Journal,
) -> anyhow::Result<partial::Played> {
    let (seed, shape) = (options.seed, options.shape);
    let (mut clients, mut dice) = (JoinSet::new(), Dice::new(seed));
    for number in 0..options.clients * shape.regions {
        clients.spawn(Customer::new(floor.clone(), seed, number).run());
    }
    for region in 0..shape.regions {
        for workload in Workload::ALL {
            clients.spawn(FeatureClient::new(floor.clone(), workload, region, dice.draw()).run());
        }
    }
    let [first, second, _] = options.faults.divide(options.length);
    let stage = Stage {
        cluster: Arc::clone(&floor.cluster),
        progress: Arc::clone(&floor.progress),
        log: Arc::clone(log),
        started: floor.started,
        ends: floor.started + first,
    };
    mischief::play(
        stage,
        faults::plan(seed, shape, first, &options.faults.brief),
        journal,
    )
    .await?;
    tokio::time::sleep_until(floor.started + first).await;
    floor.throttled.store(true, Ordering::Relaxed);
    journal.require("recovery", floor.cluster.heal().await);
    let scenarios = partial::plan(seed, &options.faults, second);
    let played = Box::pin(partial::play(floor, journal, seed, &scenarios)).await;
    floor.stop.store(true, Ordering::Relaxed);
    while let Some(ended) = clients.join_next().await {
        ended?;
    }
    Ok(played)
}

/// Prints progress and restarts crashed nodes. Returns only if a node cannot be started.
async fn supervise(
    floor: &Floor,
    journal: &Journal,
    every: Duration,
    length: Duration,
) -> anyhow::Error {
    loop {
        tokio::time::sleep(every).await;
        journal.note(&floor.progress.line(length));
        if let Err(error) = floor.cluster.restart_crashed(journal) {
            return error;
        }
    }
}

/// Reads the final data of every node that responds.
async fn read_ends(floor: &Floor, journal: &Journal, has_converged: bool) -> Vec<End> {
    let mut ends: Vec<End> = Vec::new();
    for node in &floor.cluster.nodes {
        let read = settle::patiently(async || {
            let end = settle::read(node).await?;
            record_final_state(floor, node).await?;
            Ok(end)
        });
        let read = read
            .await
            .with_context(|| format!("cannot read {}", node.id.name()));
        if let Some(mut end) = journal.require("equal", read) {
            // The vectors were equal at convergence. Garbage collection of expired keys advances them afterwards.
            if let Some(first) = ends.first().filter(|_| has_converged) {
                end.vector.clone_from(&first.vector);
            }
            ends.push(end);
        }
    }
    ends
}

/// Judges again what a run has recorded.
///
/// # Errors
/// When the files cannot be read.
pub fn again(directory: &Path) -> anyhow::Result<Vec<Fault>> {
    let events: Vec<Event> = history::read(&directory.join(HISTORY))?;
    let mut ends: Vec<End> = Vec::new();
    let mut files: Vec<PathBuf> = fs::read_dir(directory.join(ENDS))?
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<Result<_, _>>()?;
    files.sort();
    for file in files {
        ends.push(serde_json::from_slice(&fs::read(file)?)?);
    }
    let mut violations = check::check(&events, &ends);
    // Recordings of earlier releases lack this file.
    if directory.join(FEATURES).exists() {
        violations.extend(features::check::check(&history::read(
            &directory.join(FEATURES),
        )?));
    }
    Ok(violations)
}

fn keep(directory: &Path, ends: &[End]) -> anyhow::Result<()> {
    fs::create_dir_all(directory)?;
    for end in ends {
        let file = File::create(directory.join(format!("{}.json", end.of)))?;
        serde_json::to_writer(BufWriter::new(file), end)?;
    }
    Ok(())
}
