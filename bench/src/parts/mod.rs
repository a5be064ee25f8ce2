//! The parts of the benchmark, and the turns that systems take at one.

mod copies;
mod couch;
mod counts;
mod growth;
mod large;
mod paired;
mod production;
mod reads;
mod recovery;
mod region;
mod rules;
mod writes;

use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::options::{Options, Program};
use crate::report::{Goal, Report};
use crate::systems::Peer;
use crate::ycsb::WORKLOADS;

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum Part {
    /// Throughput, latency and CPU of durable writes
    Writes,
    /// Small writes on several builds in alternating bursts, for differences of a few percent
    Paired,
    /// One region of three nodes: writes at the leader and through a follower, and failover
    Region,
    /// A node with many keys, and its replacement
    Large,
    /// Reads, changes, documents, conflicts, catch-up, start after kill -9
    Reads,
    /// Time and memory at one and ten times a size
    Growth,
    /// System calls, context switches and instructions a write; needs perf, the right to trace, and Valgrind
    Counts,
    /// A region copies the state of another
    Recovery,
    /// Declared fields, homes and merge functions
    Rules,
    /// CouchDB's protocol
    Couch,
    /// Archives, expiry and comparing
    Copies,
    /// YCSB on three regions of three nodes, with and without TLS, authentication and backups; needs OpenSSL 3
    Production,
}

impl Part {
    /// What `--only` takes.
    pub(crate) fn figures(self) -> Vec<&'static str> {
        match self {
            Self::Writes => writes::FIGURES.into(),
            Self::Region => region::FIGURES.into(),
            Self::Large => large::FIGURES.into(),
            Self::Reads => reads::FIGURES.into(),
            Self::Growth => growth::CASES.map(|(name, ..)| name).into(),
            Self::Counts => counts::FIGURES.into(),
            Self::Paired | Self::Recovery => Vec::new(),
            Self::Rules => rules::FIGURES.into(),
            Self::Couch => couch::FIGURES.into(),
            Self::Copies => copies::FIGURES.into(),
            Self::Production => WORKLOADS.map(|workload| workload.name).into(),
        }
    }
}

/// In each run, every system has one turn. [`Part::Paired`] interleaves the turns.
pub(crate) async fn measure(options: &Options, report: &mut Report) -> Result<()> {
    // Only a server that hangs reaches it.
    let bound = Duration::from_secs(600 + options.keys / 5000 + 10 * u64::from(options.kills))
        + (options.seconds + options.bound) * 20;
    // These parts make their runs themselves.
    let (runs, bound) = if matches!(options.part, Part::Large | Part::Production) {
        (1, bound * options.runs)
    } else {
        (options.runs, bound)
    };
    for run in 1..=runs {
        if matches!(options.part, Part::Paired) {
            within(
                bound,
                "the builds",
                Box::pin(paired::run(run, options, report)),
            )
            .await?;
            continue;
        }
        for program in &options.programs {
            report.turn(run, &program.name);
            within(
                bound,
                &program.name,
                Box::pin(atoll_turn(program, options, report)),
            )
            .await?;
        }
        for &peer in &options.peers {
            report.turn(run, peer.name());
            within(
                bound,
                peer.name(),
                Box::pin(peer_turn(peer, options, report)),
            )
            .await?;
        }
    }
    Ok(())
}

/// Adds the ratios: each program to its limits and to the peers, and the first to the other programs.
pub(crate) fn compare(options: &Options, report: &mut Report) {
    for Program { name, .. } in &options.programs {
        for &peer in &options.peers {
            report.compare(name, peer.name(), |figure| match options.part {
                Part::Writes if options.nodes == 1 => writes::goal(figure, peer),
                Part::Recovery => Some(Goal::AtLeast(0.2)),
                Part::Region => region::goal(figure),
                Part::Writes
                | Part::Paired
                | Part::Large
                | Part::Reads
                | Part::Growth
                | Part::Counts
                | Part::Rules
                | Part::Couch
                | Part::Copies
                | Part::Production => None,
            });
        }
        match options.part {
            Part::Writes => writes::compare(name, options, report),
            Part::Region => region::compare(name, report),
            Part::Large => large::compare(name, options, report),
            Part::Reads => reads::compare(name, report),
            Part::Growth => growth::compare(name, options, report),
            Part::Recovery => recovery::compare(name, report),
            Part::Rules => rules::compare(name, report),
            Part::Couch => couch::compare(name, report),
            Part::Copies => copies::compare(name, report),
            Part::Production => production::compare(name, report),
            Part::Counts | Part::Paired => {}
        }
    }
    for other in options.programs.iter().skip(1) {
        report.compare(&options.programs[0].name, &other.name, |_| None);
    }
}

async fn atoll_turn(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    match options.part {
        Part::Writes => writes::atoll(program, options, report).await,
        Part::Region => region::atoll(program, options, report).await,
        Part::Large => large::atoll(program, options, report).await,
        Part::Reads => reads::atoll(program, options, report).await,
        Part::Growth => growth::atoll(program, options, report).await,
        Part::Recovery => recovery::atoll(program, options, report).await,
        Part::Rules => rules::atoll(program, options, report).await,
        Part::Couch => couch::atoll(program, options, report).await,
        Part::Copies => Box::pin(copies::atoll(program, options, report)).await,
        Part::Production => Box::pin(production::atoll(program, options, report)).await,
        Part::Counts => counts::atoll(program, options, report).await,
        Part::Paired => Ok(()),
    }
}

async fn peer_turn(peer: Peer, options: &Options, report: &mut Report) -> Result<()> {
    match options.part {
        Part::Writes => writes::peer(peer, options, report).await,
        Part::Reads => reads::peer(peer, options, report).await,
        Part::Region => region::peer(peer, options, report).await,
        Part::Paired
        | Part::Large
        | Part::Growth
        | Part::Rules
        | Part::Couch
        | Part::Copies
        | Part::Production => Ok(()),
        Part::Recovery => recovery::peer(peer, options, report).await,
        Part::Counts => counts::peer(peer, options, report).await,
    }
}

async fn within(bound: Duration, name: &str, turn: impl Future<Output = Result<()>>) -> Result<()> {
    let outcome = tokio::time::timeout(bound, turn)
        .await
        .context("it hangs")
        .flatten();
    outcome.with_context(|| format!("cannot measure {name}"))
}
