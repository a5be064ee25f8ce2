//! The command line.

use atoll_client::otlp::Outlet;
use clap::{Parser, Subcommand};

use crate::commands;
use crate::logging;
use crate::target::TargetArguments;

/// Atoll: a geo-distributed, multi-leader store
#[derive(Parser, Debug)]
#[command(
    name = "atoll",
    version,
    max_term_width = 100,
    arg_required_else_help = true
)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) target: TargetArguments,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Run every region of some manifests on this machine
    Dev(commands::dev::DevCommand),
    /// Run one storage node
    Node(commands::node::NodeCommand),
    /// Run the Kubernetes operator
    Operator(commands::operator::OperatorCommand),
    #[command(flatten)]
    OfStore(StoreCommand),
    /// Generate load; measure latency and server CPU
    Bench(commands::bench::BenchCommand),
    /// Print the custom resource definitions, or keep them as files
    Crds(commands::crds::CrdsCommand),
    /// Print a completion script
    Completion(commands::completion::CompletionCommand),
    /// Print the version
    Version,
    /// Delay everything that passes through a TCP port
    #[command(hide = true)]
    Proxy(commands::proxy::ProxyCommand),
    /// Show what Atoll does, with every claim checked
    #[command(hide = true)]
    Demo(commands::demo::DemoCommand),
}

/// What is asked of a store, wherever it is.
#[derive(Subcommand, Debug)]
pub(crate) enum StoreCommand {
    /// Show the nodes of a region, add one, or remove one
    Nodes(commands::nodes::NodesCommand),
    /// Read a key
    Get(commands::get::GetCommand),
    /// Set a Register or a whole Document
    Put(commands::put::PutCommand),
    /// Write a Register or Document under a new key, and print that key
    Create(commands::create::CreateCommand),
    /// Change the named fields of a Document
    Patch(commands::patch::PatchCommand),
    /// Delete a key
    Delete(commands::delete::DeleteCommand),
    /// Drop a collection with all its keys, in all regions
    Drop(crate::commands::drop::DropCommand),
    /// Apply typed operations to a Counter, a Set or a Map; restore or purge a Document
    Op(commands::op::OpCommand),
    /// List the keys of a collection
    List(commands::list::ListCommand),
    /// Find Documents by a declared field
    Find(commands::find::FindCommand),
    /// Show what was changed, in order of arrival
    Changes(commands::changes::ChangesCommand),
    /// Write the keys of a file: NDJSON, JSON, CSV, TSV, mongoexport, CouchDB
    Import(commands::import::ImportCommand),
    /// Write a collection's keys to an NDJSON file
    Export(commands::export::ExportCommand),
    /// Show what is wrong, regions, links, lag and conflicts
    Status(commands::status::StatusCommand),
    /// Say what is wrong with the store, and what to do; print a runbook
    Doctor(commands::doctor::DoctorCommand),
    /// Show the members of the store; drain or remove one
    Region(commands::region::RegionCommand),
    /// Show, plan and change how regions are linked
    Topology(commands::topology::TopologyCommand),
    /// Show the links between regions, their state and lag; pause or resume one
    Links(commands::links::LinksCommand),
    /// Show and resolve conflicts
    Conflicts(commands::conflicts::ConflictsCommand),
    /// Show the keys that a manifest's conflict policies would show differently
    Preview(commands::preview::PreviewCommand),
    /// Prove that regions are equal, or name what differs
    Verify(commands::verify::VerifyCommand),
    /// Show what nodes have found to differ, with both copies
    Differences,
    /// Show or change the settings of each region: retention, origins, archive
    Settings(commands::settings::SettingsCommand),
    /// Tell which declarations would have prevented the recorded conflicts
    Advise(commands::advise::AdviseCommand),
    /// Open the console in a browser, with your rights
    Console(commands::console::ConsoleCommand),
    /// Show whether the store is closed; close or open it; ask what a user may do
    Access(commands::access::AccessCommand),
    /// List, show, put and remove users; make their tokens and set their passwords
    User(commands::user::UserCommand),
    /// Make, list and verify backups
    Backup(commands::backup::BackupCommand),
    /// Write keys as they were at a moment into the running store
    Restore(commands::restore::RestoreCommand),
}

impl Command {
    /// Worker threads to run on; `None` leaves it to the runtime: one a CPU, or `TOKIO_WORKER_THREADS`.
    ///
    /// A node takes half the CPUs: flushing and compacting run on threads of their own, and with fewer workers a
    /// request's hops between tasks wake nobody.
    pub(crate) fn worker_threads(&self) -> Option<usize> {
        let is_set = std::env::var_os("TOKIO_WORKER_THREADS").is_some();
        if is_set || !matches!(self, Command::Node(_)) {
            return None;
        }
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        Some((cpus / 2).max(1))
    }

    /// Logs go to standard error; `ATOLL_LOG` says which (as `info` or `atoll_node=debug`),
    /// `ATOLL_LOG_FORMAT=json` makes them JSON.
    pub(crate) fn init_logging(&self) -> Outlet {
        logging::init(match self {
            Command::Node(_) | Command::Operator(_) => "info,openraft=error",
            _ => QUIET,
        })
    }
}

/// What commands for people log.
pub(crate) const QUIET: &str = "warn,openraft=error";

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_command_line_holds_together() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn general_options_stand_after_a_commands_own() {
        let mut atoll = Arguments::command();
        atoll.build();
        for command in atoll
            .get_subcommands_mut()
            .filter(|c| c.get_name() != "help")
        {
            let help = command.render_long_help().to_string();
            let (own, general) = help.split_once("General options:").unwrap_or_default();
            for flag in [
                "--server",
                "--region",
                "--output",
                "--ca",
                "--cert",
                "--store-id",
            ] {
                let line = format!("{flag} <");
                let name = command.get_name();
                assert!(
                    general.contains(&line) && !own.contains(&line),
                    "{name} {flag}"
                );
            }
        }
    }
}
