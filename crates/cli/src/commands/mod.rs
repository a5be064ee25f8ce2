//! One file for each command, and no more in it than asking and showing.

pub(crate) mod access;
pub(crate) mod advise;
pub(crate) mod backup;
pub(crate) mod bench;
pub(crate) mod changes;
pub(crate) mod collections;
pub(crate) mod completion;
pub(crate) mod conditions;
pub(crate) mod conflicts;
pub(crate) mod console;
pub(crate) mod crds;
pub(crate) mod create;
pub(crate) mod delete;
pub(crate) mod demo;
pub(crate) mod dev;
pub(crate) mod differences;
pub(crate) mod doctor;
pub(crate) mod drop;
mod everywhere;
pub(crate) mod export;
pub(crate) mod find;
pub(crate) mod get;
pub(crate) mod import;
mod leaving;
pub(crate) mod links;
pub(crate) mod list;
pub(crate) mod node;
pub(crate) mod nodes;
pub(crate) mod op;
pub(crate) mod operator;
mod paging;
pub(crate) mod patch;
pub(crate) mod preview;
pub(crate) mod proxy;
pub(crate) mod put;
pub(crate) mod region;
pub(crate) mod restore;
pub(crate) mod settings;
mod settle;
pub(crate) mod status;
pub(crate) mod topology;
pub(crate) mod user;
pub(crate) mod verify;
pub(crate) mod version;

use atoll_client::otlp::Outlet;

use crate::arguments::{Arguments, Command, StoreCommand};
use crate::failure::Failure;
use crate::target::TargetArguments;

/// Does what the command line says.
pub(crate) async fn run(arguments: Arguments, logs: Outlet) -> Result<(), Failure> {
    let Arguments { target, command } = arguments;
    match command {
        Command::Dev(command) => command.run(&target).await,
        Command::Node(command) => command.run(logs).await,
        Command::Operator(command) => command.run(logs).await,
        Command::OfStore(command) => run_on(command, &target).await,
        Command::Bench(command) => command.run(&target).await,
        Command::Crds(command) => command.run(&target),
        Command::Completion(command) => command.run(),
        Command::Version => version::run(&target),
        Command::Proxy(command) => command.run().await,
        Command::Demo(command) => command.run().await,
    }
}

/// Asks a store.
pub(crate) async fn run_on(command: StoreCommand, target: &TargetArguments) -> Result<(), Failure> {
    match command {
        StoreCommand::Nodes(command) => command.run(target).await,
        StoreCommand::Get(command) => command.run(target).await,
        StoreCommand::Put(command) => command.run(target).await,
        StoreCommand::Patch(command) => command.run(target).await,
        StoreCommand::Delete(command) => command.run(target).await,
        StoreCommand::Drop(command) => command.run(target).await,
        StoreCommand::Op(command) => command.run(target).await,
        StoreCommand::Create(command) => command.run(target).await,
        StoreCommand::Find(command) => command.run(target).await,
        StoreCommand::Preview(command) => command.run(target).await,
        StoreCommand::List(command) => command.run(target).await,
        StoreCommand::Changes(command) => command.run(target).await,
        StoreCommand::Import(command) => command.run(target).await,
        StoreCommand::Export(command) => command.run(target).await,
        StoreCommand::Status(command) => command.run(target).await,
        StoreCommand::Doctor(command) => command.run(target).await,
        StoreCommand::Region(command) => command.run(target).await,
        StoreCommand::Topology(command) => command.run(target).await,
        StoreCommand::Links(command) => command.run(target).await,
        StoreCommand::Conflicts(command) => Box::pin(command.run(target)).await,
        StoreCommand::Verify(command) => command.run(target).await,
        StoreCommand::Differences => differences::run(target).await,
        StoreCommand::Settings(command) => command.run(target).await,
        StoreCommand::Access(command) => Box::pin(command.run(target)).await,
        StoreCommand::Collections(command) => command.run(target).await,
        StoreCommand::Advise(command) => command.run(target).await,
        StoreCommand::Console(command) => Box::pin(command.run(target)).await,
        StoreCommand::User(command) => Box::pin(command.run(target)).await,
        StoreCommand::Backup(command) => Box::pin(command.run(target)).await,
        StoreCommand::Restore(command) => command.run(target).await,
    }
}
