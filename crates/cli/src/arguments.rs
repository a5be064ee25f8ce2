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
    /// Run a multi-region store on this machine for development
    Dev(commands::dev::DevCommand),
    /// Run one storage node
    Node(commands::node::NodeCommand),
    /// Run the Kubernetes operator
    Operator(commands::operator::OperatorCommand),
    #[command(flatten)]
    OfStore(StoreCommand),
    /// Generate load and measure throughput, latency and server CPU
    Bench(commands::bench::BenchCommand),
    /// Print the custom resource definitions (CRDs), or write them to files
    Crds(commands::crds::CrdsCommand),
    /// Print a shell completion script
    Completion(commands::completion::CompletionCommand),
    /// Print the version
    Version,
    /// Run a TCP proxy that adds latency
    #[command(hide = true)]
    Proxy(commands::proxy::ProxyCommand),
    /// Run a demonstration that checks each of its results
    #[command(hide = true)]
    Demo(commands::demo::DemoCommand),
}

/// What is asked of a store, wherever it is.
#[derive(Subcommand, Debug)]
pub(crate) enum StoreCommand {
    /// List, add or remove the nodes of a region
    Nodes(commands::nodes::NodesCommand),
    /// Read a key
    Get(commands::get::GetCommand),
    /// Write a Register or replace a whole Document
    Put(commands::put::PutCommand),
    /// Write a Register or Document under a generated key, and print the key
    Create(commands::create::CreateCommand),
    /// Update selected fields of a Document
    Patch(commands::patch::PatchCommand),
    /// Delete a key, or all keys with a prefix
    Delete(commands::delete::DeleteCommand),
    /// Drop a collection and all its keys in all regions
    Drop(crate::commands::drop::DropCommand),
    /// Update a Counter, Set or Map; restore or purge a Document; change a TTL
    Op(commands::op::OpCommand),
    /// List the keys of a collection
    List(commands::list::ListCommand),
    /// Query Documents by a secondary index or a filter
    Find(commands::find::FindCommand),
    /// Show a region's change feed, in order of arrival
    Changes(commands::changes::ChangesCommand),
    /// Import NDJSON, JSON, CSV, TSV, another database's export or a running Redis
    Import(Box<commands::import::ImportCommand>),
    /// Export a collection as NDJSON, CSV or TSV, optionally compressed with gzip
    Export(commands::export::ExportCommand),
    /// Show the health of the store: regions, links, replication lag and conflicts
    Status(commands::status::StatusCommand),
    /// Diagnose problems and suggest fixes, or print a runbook
    Doctor(commands::doctor::DoctorCommand),
    /// List, drain or force-remove regions
    Region(commands::region::RegionCommand),
    /// Show, plan or change the replication topology
    Topology(commands::topology::TopologyCommand),
    /// List, pause or resume the replication links between regions
    Links(commands::links::LinksCommand),
    /// List, inspect and resolve conflicts
    Conflicts(commands::conflicts::ConflictsCommand),
    /// Preview which values would change under a manifest's conflict policies
    Preview(commands::preview::PreviewCommand),
    /// Verify that all regions have the same data, and list any differences
    Verify(commands::verify::VerifyCommand),
    /// Show the differences that anti-entropy repair found between nodes
    Differences,
    /// Show or change region settings, such as retention, browser origins and backups
    Settings(commands::settings::SettingsCommand),
    /// List collections with their settings, estimated sizes and open conflicts
    Collections(commands::collections::CollectionsCommand),
    /// Suggest collection settings that would have prevented the recorded conflicts
    Advise(commands::advise::AdviseCommand),
    /// Open the web console in a browser, with your permissions
    Console(commands::console::ConsoleCommand),
    /// Show, require or disable authentication; check a user's permissions
    Access(commands::access::AccessCommand),
    /// Manage users, permissions (RBAC), tokens and passwords
    User(commands::user::UserCommand),
    /// Create, list and verify backups
    Backup(commands::backup::BackupCommand),
    /// Restore keys into the running store from a backup or a point in time (PITR)
    Restore(commands::restore::RestoreCommand),
}

impl Command {
    /// Worker threads to run on; `None` leaves it to the runtime: one a CPU, or `TOKIO_WORKER_THREADS`.
    ///
    /// A node takes half the CPUs: flushing and compacting run on threads of their own, and with fewer workers a
    /// request's hops between tasks wake nobody. One more worker is reserved to take over when the disk blocks the others.
    pub(crate) fn worker_threads(&self) -> Option<usize> {
        if !matches!(self, Command::Node(_)) {
            return None;
        }
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        let configured = std::env::var("TOKIO_WORKER_THREADS").ok();
        let workers = configured
            .and_then(|text| text.parse().ok())
            .unwrap_or(cpus / 2);
        Some(workers.max(1) + 1)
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
