//! The `atoll` binary: commands for people, and the local store of `atoll dev`.
//!
//! - `arguments`: the command line; `help`: command groups and examples; `commands`: one file each, thin
//! - `target`: which server a command talks to; `kubectl`: the same commands for a store on Kubernetes; `install`: what
//!   installs its operator; `report`: an archive for a bug report
//! - `dev`: a whole store on this machine; `demo` and `bench` stand on it, and on nodes that are processes of
//!   their own (`cluster`)
//! - `overview`: all regions as one answer; `findings` and `runbooks`: what is wrong with them, in words
//! - `input`: all that people hand in, as text; `transfer`: files in and out; `delivery`: the change feed to a webhook
//! - `output`, `listing`, `wording`, `failure`: all that people see; `json`, `yaml`: values as they were written
//! - `job`: waits for a backup or a restore; `retry`: waits for temporary errors to clear
//! - `logging`: what nodes and the operator log; `allocator`: returns freed memory near the memory limit

mod allocator;
mod arguments;
mod bench;
mod certificates;
mod cluster;
mod commands;
mod connection_guard;
mod delivery;
mod demo;
mod dev;
mod drain;
mod failure;
mod findings;
mod help;
mod input;
mod install;
mod job;
mod json;
mod kubectl;
mod ledger;
mod listing;
mod logging;
mod metrics;
mod output;
mod overview;
mod progress;
mod report;
mod retry;
mod runtime;
mod target;
mod transfer;
mod verify;
mod wording;
mod yaml;

use std::process::ExitCode;

use arguments::Arguments;
use failure::Failure;
use kubectl::KubectlArguments;

fn main() -> ExitCode {
    atoll_node::enable_workers();
    failure::init();
    if std::env::args()
        .next()
        .is_some_and(|program| kubectl::is_called(&program))
    {
        let arguments = help::parse::<KubectlArguments>();
        logging::init(arguments::QUIET);
        return run(None, arguments.run());
    }
    let arguments = help::parse::<Arguments>();
    let logs = arguments.command.init_logging();
    let threads = arguments.command.worker_threads();
    run(threads, commands::run(arguments, logs))
}

fn run(threads: Option<usize>, work: impl Future<Output = Result<(), Failure>>) -> ExitCode {
    let runtime = match runtime::builder(threads).build() {
        Ok(runtime) => runtime,
        Err(error) => return Failure::new(error.to_string()).report(),
    };
    match runtime.block_on(Box::pin(work)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}
