//! Measures Atoll programs and other databases side by side.
//!
//! `parts` say what is measured, `systems` start servers and talk to them, `load` drives them, `report` prints.
//! Except in the `paired` part, a system is started for its turn and killed after it, so it never disturbs another.
//! Processes and directories end when their owners are dropped, which a signal also brings about.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "printing is this program's job"
)]

mod data;
mod http;
mod load;
mod options;
mod parts;
mod process;
mod report;
mod site;
mod systems;
mod tls;
mod usage;
mod wait;
mod ycsb;

use anyhow::{Result, anyhow};
use clap::Parser as _;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let options = options::Options::parse().checked()?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    let mut report = report::Report::default();
    let outcome = tokio::select! {
        outcome = Box::pin(parts::measure(&options, &mut report)) => outcome,
        _ = interrupt.recv() => Err(anyhow!("interrupted")),
        _ = terminate.recv() => Err(anyhow!("terminated")),
        _ = hangup.recv() => Err(anyhow!("the terminal was closed")),
    };
    parts::compare(&options, &mut report);
    print!("{report}");
    outcome
}
