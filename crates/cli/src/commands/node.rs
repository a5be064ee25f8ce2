//! `atoll node`: one storage node, until it is told to stop.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use atoll_api::node_config::{AccessConfig, InvalidConfig, OwnArchive, RedisConfig};
use atoll_client::otlp::Outlet;
use atoll_node::{Node, NodeConfig, Surroundings, sizing};
use clap::Args;

use super::leaving::Leaving;
use crate::allocator;
use crate::connection_guard;
use crate::dev::signals::Signals;
use crate::failure::Failure;
use crate::input;
use crate::output;

#[derive(Args, Debug)]
pub(crate) struct NodeCommand {
    /// Configuration file (YAML)
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    #[command(flatten)]
    leaving: Leaving,
}

impl NodeCommand {
    pub(crate) async fn run(self, logs: Outlet) -> Result<(), Failure> {
        Box::pin(self.serve(logs))
            .await
            .inspect_err(leave_last_words)
    }

    async fn serve(self, logs: Outlet) -> Result<(), Failure> {
        // From here on: a container's first process that does not listen cannot be told to stop.
        let mut signals = Signals::new()?;
        let (config, file) = (read(&self.config)?, self.config.clone());
        let region = config.region.clone();
        let scheme = config.client_scheme();
        let mut surroundings = Surroundings {
            logs,
            // See `Command::worker_threads`.
            has_spare_worker: true,
            // Not a pipe, which would never end.
            reread: Some(Arc::new(move || {
                file.is_file().then(|| read(&file).ok())?
            })),
            ..Surroundings::default()
        };
        // Before the start, which may replay a large write.
        let plan = sizing::memory_plan(&config, &surroundings).map_err(Failure::new)?;
        if let Some(limit_bytes) = plan.limit_bytes {
            allocator::purge_near_limit(limit_bytes as u64)?;
            surroundings.memory_probe = Some(allocator::held_bytes);
        }
        let running = tokio::select! {
            started = Box::pin(Node::start_in(config, surroundings)) => {
                started.map_err(|error| Failure::new(error.to_string()))?
            }
            () = signals.end() => {
                output::note(&format!("{region} was stopped during startup"));
                return Ok(());
            }
        };
        if let Some(limit_bytes) = plan.limit_bytes {
            connection_guard::start(limit_bytes, &running)?;
        }
        output::note(&format!(
            "{region} answers on {scheme}://{}",
            running.address()
        ));
        tokio::select! {
            () = signals.end() => {}
            // Whoever started it starts it again, or somebody else in its place: it would answer for ever as of now.
            why = running.failed() => return Err(Failure::new(format!("{region} has failed: {why}"))),
        }
        output::note(&format!("{region} is stopping"));
        let node = running.node().clone();
        running.leave(self.leaving.forgotten(&mut signals)).await;
        if node.raft().group.disk_stalled().is_some() {
            // Dropping the engine or the runtime would wait for the disk.
            let failure = Failure::new(format!("{region} stopped with a stalled disk"));
            leave_last_words(&failure);
            let _ = failure.report();
            std::process::exit(1);
        }
        Ok(())
    }
}

/// Kubernetes shows what a container has written to this file, which is there only in a pod.
fn leave_last_words(failure: &Failure) {
    let file = Path::new("/dev/termination-log");
    if file.is_file() {
        // The log has it, too.
        let _ = std::fs::write(file, failure.to_string());
    }
}

fn read(file: &Path) -> Result<NodeConfig, Failure> {
    let invalid = |error: InvalidConfig| Failure::usage(error.to_string());
    let config = NodeConfig::from_yaml(&file.display().to_string(), &input::text(file)?);
    let (mut config, beside) = (
        config.map_err(invalid)?,
        file.with_file_name(OwnArchive::FILE),
    );
    if config.archive.is_none() && beside != file && beside.exists() {
        let read = config.read_archive(&beside.display().to_string(), &input::text(&beside)?);
        read.map_err(invalid)?;
    }
    let beside = file.with_file_name(RedisConfig::FILE);
    if config.redis.is_none() && beside != file && beside.exists() {
        let read = config.read_redis(&beside.display().to_string(), &input::text(&beside)?);
        read.map_err(invalid)?;
    }
    let beside = file.with_file_name(AccessConfig::FILE);
    // An I/O error must not count as an absent file, which would disable authentication.
    if config.access.is_none() && beside != file && beside.try_exists()? {
        let read = config.read_access(&beside.display().to_string(), &input::text(&beside)?);
        read.map_err(invalid)?;
    }
    Ok(config)
}
