//! The command line.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::{Parser, ValueEnum as _, value_parser};

use crate::parts::Part;
use crate::systems::Peer;

/// Measures Atoll programs and other databases side by side, by turns.
#[derive(Parser)]
#[command(after_help = figures())]
pub(crate) struct Options {
    /// What to measure
    pub(crate) part: Part,
    /// Atoll programs; the first is compared with each of the others
    #[arg(value_name = "NAME=PATH", value_parser = program, required_unless_present = "peers")]
    pub(crate) programs: Vec<Program>,
    /// Also measure other databases; without a list, all
    #[arg(long, num_args = 0.., require_equals = true, value_delimiter = ',')]
    #[arg(default_missing_value = "pglogical,pglogical-synced,galera,etcd,redis,rocksdb")]
    pub(crate) peers: Vec<Peer>,
    /// Measure only these figures
    #[arg(long, value_name = "FIGURES", value_delimiter = ',')]
    only: Vec<String>,
    /// Turns of each system. paired: by default 20
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..))]
    #[arg(default_value_if("part", "paired", "20"))]
    pub(crate) runs: u32,
    /// Length of a load; half of it for latencies and reads. copies: how long nodes are watched. production: by default 10. paired: rounded up to whole seconds, by default 4
    #[arg(long, default_value = "2", value_parser = seconds)]
    #[arg(default_value_if("part", "paired", "4"))]
    #[arg(default_value_if("part", "production", "10"))]
    pub(crate) seconds: Duration,
    /// Nodes in each of Atoll's regions: 1 or 3
    #[arg(long, default_value_t = 1)]
    pub(crate) nodes: usize,
    /// region: leaders killed in each run
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    pub(crate) kills: u32,
    /// large: keys of the larger node, by default 30,000,000. recovery, copies: keys copied. rules: keys searched. reads: keys before kill -9; reading takes a tenth as many, conflicts and catch-up a hundredth. production: Documents, by default 20,000
    #[arg(long, default_value_t = 1_000_000, value_parser = value_parser!(u64).range(1..))]
    #[arg(default_value_if("part", "large", "30000000"))]
    #[arg(default_value_if("part", "production", "20000"))]
    pub(crate) keys: u64,
    /// large: what nodes plan with, one size after the other
    #[arg(
        long,
        value_name = "SIZES",
        value_delimiter = ',',
        default_value = "1Gi,6Gi"
    )]
    pub(crate) memory: Vec<String>,
    /// growth: the larger number of versions and parts; collections are a tenth as many
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(u64).range(100..=10_000))]
    pub(crate) size: u64,
    /// growth: seconds after which a case is given up
    #[arg(long, default_value = "60", value_parser = seconds)]
    pub(crate) bound: Duration,
    /// counts: writes under callgrind
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u64).range(1..))]
    pub(crate) writes: u64,
    /// counts: save callgrind's profiles here
    #[arg(long, value_name = "DIR")]
    pub(crate) profiles: Option<PathBuf>,
    /// Servers keep their data below it: the disk that is measured
    #[arg(long, value_name = "DIR", default_value = "/var/tmp")]
    pub(crate) data: PathBuf,
}

/// A build of `atoll`, and its name in the report.
#[derive(Clone)]
pub(crate) struct Program {
    pub(crate) name: String,
    pub(crate) path: PathBuf,
}

impl Options {
    /// Refuses what does not go together, and leaves out peers that are not installed.
    pub(crate) fn checked(mut self) -> Result<Self> {
        ensure!(matches!(self.nodes, 1 | 3), "--nodes is 1 or 3");
        ensure!(
            self.keys >= 10_000 || matches!(self.part, Part::Production),
            "--keys must be at least 10000 for this part"
        );
        ensure!(
            self.peers.is_empty() || !matches!(self.part, Part::Paired),
            "paired compares only builds of Atoll; remove --peers"
        );
        let known = self.part.figures();
        for figure in &self.only {
            ensure!(
                known.contains(&figure.as_str()),
                "there is no figure {figure}; choose from {}",
                known.join(", ")
            );
        }
        let names = self.names();
        for (at, name) in names.iter().enumerate() {
            ensure!(!names[..at].contains(name), "two systems are named {name}");
        }
        self.peers.retain(|peer| {
            let missing = peer.missing_packages().join(" ");
            if !missing.is_empty() {
                println!(
                    "{} is left out. It needs: apt-get install {missing}",
                    peer.name()
                );
            }
            missing.is_empty()
        });
        Ok(self)
    }

    pub(crate) fn wants(&self, figure: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|only| only == figure)
    }

    pub(crate) fn wants_any(&self, figures: &[&str]) -> bool {
        figures.iter().any(|figure| self.wants(figure))
    }

    /// Of programs, then of peers.
    pub(crate) fn names(&self) -> Vec<&str> {
        let programs = self.programs.iter().map(|program| program.name.as_str());
        programs
            .chain(self.peers.iter().map(|peer| peer.name()))
            .collect()
    }
}

fn program(text: &str) -> Result<Program> {
    let (name, path) = text.split_once('=').context("write NAME=PATH")?;
    Ok(Program {
        name: name.to_owned(),
        path: std::fs::canonicalize(path)?,
    })
}

fn seconds(text: &str) -> Result<Duration> {
    let seconds = text.parse()?;
    ensure!((0.1..=3600.0).contains(&seconds), "give 0.1 to 3600");
    Ok(Duration::from_secs_f64(seconds))
}

fn figures() -> String {
    let line = |part: &Part| format!("\n  {part:?}: {}", part.figures().join(", ")).to_lowercase();
    format!(
        "Figures:{}",
        Part::value_variants().iter().map(line).collect::<String>()
    )
}
