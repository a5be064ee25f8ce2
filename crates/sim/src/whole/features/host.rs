//! A machine: a disk that survives crashes, and the production node that runs on that disk.

use std::cell::{Cell, RefCell};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use atoll_api::http::RegionSettings;
use atoll_core::VersionVector;
use atoll_node::surroundings::Work;
use atoll_node::{Node, NodeConfig, Surroundings};
use atoll_store::engine::MemoryEngine;

use super::network::{Interface, Network};
use super::runtime::{Runtime, now_ms, wall_ms};
use crate::Violation;
use crate::whole::disk::Plugged;
use crate::whole::power::Power;

/// How long a sync of the Raft log takes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Syncs {
    #[default]
    Fast,
    Slow,
    Hung {
        until_ms: u64,
    },
}

thread_local! {
    /// Of the host whose turn it is.
    static SYNCS: Cell<Syncs> = Cell::default();
}

#[derive(Default)]
pub(super) struct Host {
    pub(super) name: String,
    pub(super) region: usize,
    pub(super) disk: RefCell<Arc<MemoryEngine>>,
    pub(super) syncs: Cell<Syncs>,
    /// The entries that earlier processes had applied when they were killed.
    pub(super) applied_before: RefCell<VersionVector>,
    process: RefCell<Option<Process>>,
}

struct Process {
    runtime: Runtime,
    power: Power,
    node: Arc<OnceLock<Node>>,
    failure: Arc<OnceLock<String>>,
}

impl Host {
    pub(super) fn new(name: String, region: usize) -> Host {
        Host {
            name,
            region,
            ..Host::default()
        }
    }

    /// Starts a node, after killing the one that is running.
    pub(super) fn start(
        &self,
        network: &Arc<Network>,
        config: NodeConfig,
        settings: RegionSettings,
    ) {
        self.kill();
        let process = Process {
            runtime: Runtime::new(),
            power: Power::on(),
            node: Arc::default(),
            failure: Arc::default(),
        };
        let interface = Arc::new(Interface {
            network: Arc::clone(network),
            host: self.name.clone(),
            power: process.power.clone(),
        });
        let surroundings = Surroundings {
            network: atoll_client::Network::Other(interface.clone()),
            listen: Some(interface),
            engine: Some(Arc::new(Plugged {
                engine: Arc::clone(&self.disk.borrow()),
                power: process.power.clone(),
                lies: false,
            })),
            wall_ms,
            work: Work::InLine { sync_after },
            ..Surroundings::default()
        };
        let (node, failure) = (Arc::clone(&process.node), Arc::clone(&process.failure));
        process.runtime.handle().spawn(async move {
            let why = match Box::pin(Node::start_in(config, surroundings)).await {
                Ok(running) => {
                    let node = node.get_or_init(|| running.node().clone());
                    match node.set_settings(&settings) {
                        Ok(_) => running.failed().await,
                        Err(error) => format!("{error:?}"),
                    }
                }
                Err(error) => error.to_string(),
            };
            failure.get_or_init(|| why);
        });
        self.process.replace(Some(process));
    }

    /// Cuts the power, which loses a random part of the unsynced data.
    pub(super) fn kill(&self) {
        self.inspect(|node| self.applied_before.borrow_mut().merge(&node.vector()));
        let Some(process) = self.process.take() else {
            return;
        };
        process.power.cut();
        process.runtime.kill();
        self.disk
            .replace_with(|disk| Arc::new(disk.crash(rand::random_range(0..=disk.unsynced()))));
    }

    pub(super) fn kill_after_writes(&self, writes: u64) {
        if let Some(process) = &*self.process.borrow() {
            process.power.cut_after(writes);
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.borrow().is_some()
    }

    /// Runs the node up to the current time. A node must not stop on its own.
    pub(super) fn catch_up(&self) -> Result<(), Violation> {
        if let Some(process) = &*self.process.borrow() {
            SYNCS.set(self.syncs.get());
            process.runtime.catch_up(None);
            if !process.power.is_off() {
                let stopped = |why| Err(Violation::broken(format!("{} stopped: {why}", self.name)));
                return process.failure.get().map_or(Ok(()), stopped);
            }
        }
        self.kill();
        Ok(())
    }

    /// Looks at the running node, with that node's clock.
    pub(super) fn inspect<T>(&self, look: impl FnOnce(&Node) -> T) -> Option<T> {
        let process = self.process.borrow();
        let process = process.as_ref()?;
        let _context = process.runtime.handle().enter();
        process.node.get().map(look)
    }

    pub(super) fn has_confirmed_clock(&self) -> bool {
        self.inspect(|node| node.host().clock.estimate().is_confirmed) == Some(true)
    }

    pub(super) fn leads(&self) -> bool {
        self.inspect(|node| node.raft().group.leads()) == Some(true)
    }
}

fn sync_after() -> Duration {
    Duration::from_millis(match SYNCS.get() {
        Syncs::Fast => rand::random_range(0..4),
        Syncs::Slow => rand::random_range(1000..3000),
        Syncs::Hung { until_ms } => until_ms.saturating_sub(now_ms()),
    })
}
