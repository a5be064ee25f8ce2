//! The store under torture: its nodes' configuration files, processes and addresses, and a proxy on the way
//! from every region to every node.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use atoll_client::{Client, Settings};
use atoll_core::StoreId;
use atoll_testkit::proxy::Proxy;
use atoll_testkit::{Port, Process};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::features::Workload;
use super::journal::Journal;
use super::preload::Preload;
use super::settle::patiently;
use super::shape::{Link, NodeId, Shape, region_name};
use super::{collections, users};

/// The id of the store.
pub(crate) const STORE: StoreId = StoreId(0xa7011);
/// The default of a GeoStore.
pub(crate) const FAILOVER_AFTER: Duration = Duration::from_secs(5);
/// How long a client waits for an answer, on top of what it asks the server to wait.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);
/// How long a node may take until it welcomes requests.
const READY_WITHIN: Duration = Duration::from_secs(120);
const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(50);
/// Few, so that flushes happen and kills hit them.
const BUFFER_BYTES: usize = 256 << 10;

/// All nodes, all links.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) shape: Shape,
    pub(crate) nodes: Vec<Node>,
    pub(crate) links: Vec<(Link, Proxy)>,
    pub(crate) preload: Preload,
    pub(crate) program: PathBuf,
    pub(crate) directory: PathBuf,
}

/// One node.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) client: Client,
    /// Sends its session along: once it has one, this node answers itself and hands nothing on.
    pub(crate) reader: Client,
    /// Held by whatever fault is being done to it.
    pub(crate) process: Mutex<Process>,
    pub(crate) data: PathBuf,
    pub(crate) log: PathBuf,
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) redis: Port,
    config: Value,
    _port: Port,
}

impl Cluster {
    /// Writes the configuration files into `directory` and starts all nodes of `program`.
    pub(crate) async fn start(
        shape: Shape,
        program: &Path,
        directory: &Path,
    ) -> anyhow::Result<Cluster> {
        let ids = shape.node_ids();
        let mut ports = Vec::new();
        for _ in &ids {
            ports.push(Port::take());
        }
        let addresses = Vec::from_iter(ports.iter().map(|port| port.address));
        let address_of = |id: NodeId| addresses[id.region * shape.nodes + id.place];
        let mut links = Vec::new();
        for link in shape.links() {
            let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
            links.push((link, Proxy::start(any, &[address_of(link.to)]).await?));
        }
        let preload = Preload::build(directory)?;
        let mut nodes = Vec::new();
        for (id, port) in ids.into_iter().zip(ports) {
            let mut node = Node::new(id, port, config(shape, id, address_of), program, directory)?;
            let outbound = links.iter().filter(|(link, _)| link.from == id.region);
            let routes =
                outbound.map(|(link, proxy)| (address_of(link.to).port(), proxy.address().port()));
            node.environment = preload.environment(id, routes);
            node.start().await?;
            nodes.push(node);
        }
        for node in &nodes {
            node.ready().await?;
        }
        let cluster = Cluster {
            shape,
            nodes,
            links,
            preload,
            program: program.to_owned(),
            directory: directory.to_owned(),
        };
        super::settle::settle(&cluster).await?;
        ensure!(
            cluster
                .links
                .iter()
                .any(|(_, proxy)| proxy.traffic().connections > 0),
            "the nodes bypass the proxies: fault injection needs Linux and a dynamically linked program"
        );
        Ok(cluster)
    }

    /// Runs a command of the CLI against a node.
    pub(crate) async fn command(&self, node: &Node, arguments: &[&str]) -> anyhow::Result<Output> {
        let output = tokio::process::Command::new(&self.program)
            .args(arguments)
            .env_clear()
            .env("HOME", &self.directory)
            .env("ATOLL_SERVER", node.client.server())
            .env("ATOLL_TOKEN", users::token(users::ADMIN))
            .current_dir(&self.directory)
            .kill_on_drop(true)
            .output();
        let output = tokio::time::timeout(READY_WITHIN, output).await;
        Ok(output.with_context(|| format!("atoll {}", arguments.join(" ")))??)
    }

    /// Changes the settings of every region.
    pub(crate) async fn patch_settings(&self, patch: &Value) -> anyhow::Result<()> {
        for region in 0..self.shape.regions {
            let client = &self.nodes_of(region)[0].client;
            patiently(async || Ok(client.patch_settings(patch).await?)).await?;
        }
        Ok(())
    }

    pub(crate) fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id.region * self.shape.nodes + id.place]
    }

    /// The nodes of a region.
    pub(crate) fn nodes_of(&self, region: usize) -> &[Node] {
        let first = region * self.shape.nodes;
        &self.nodes[first..first + self.shape.nodes]
    }

    /// The node that reports itself as the region's Raft leader.
    pub(crate) async fn leader_of(&self, region: usize) -> Option<NodeId> {
        for node in self.nodes_of(region) {
            if node
                .client
                .status()
                .await
                .is_ok_and(|status| status.leads != Some(false))
            {
                return Some(node.id);
            }
        }
        None
    }

    /// Reports the nodes that have exited unexpectedly, and starts them again.
    pub(crate) fn restart_crashed(&self, journal: &Journal) -> anyhow::Result<()> {
        for node in &self.nodes {
            if let Ok(mut process) = node.process.try_lock()
                && let Some(status) = process.ended()?
            {
                let log = fs::read_to_string(&node.log)?;
                let lines = Vec::from_iter(log.lines());
                let tail = lines[lines.len().saturating_sub(5)..].join("\n      ");
                journal.violation(
                    "crash",
                    &format!("{} exited with {status}:\n      {tail}", node.id.name()),
                );
                process.kill()?;
                process.start_with(&node.environment)?;
            }
        }
        Ok(())
    }

    /// Fails when a process has ended that nobody told to.
    pub(crate) async fn all_alive(&self) -> anyhow::Result<()> {
        for node in &self.nodes {
            // One that a fault holds is looked at when the fault is over.
            let Ok(mut process) = node.process.try_lock() else {
                continue;
            };
            if let Some(status) = process.ended()? {
                bail!("{} ended by itself with {status}", node.id.name());
            }
        }
        Ok(())
    }

    /// Heals everything, and waits until all nodes welcome requests.
    pub(crate) async fn heal(&self) -> anyhow::Result<()> {
        self.links.iter().for_each(|(_, proxy)| proxy.heal());
        for node in &self.nodes {
            let mut process = node.process.lock().await;
            process.start_with(&node.environment)?;
            process.thaw()?;
        }
        for node in &self.nodes {
            node.ready().await?;
        }
        self.all_alive().await
    }
}

impl Node {
    /// Completes `config` with the node's own addresses and paths.
    pub(crate) fn new(
        id: NodeId,
        port: Port,
        mut config: Value,
        program: &Path,
        directory: &Path,
    ) -> anyhow::Result<Node> {
        let file = |end: &str| directory.join(format!("{}.{end}", id.name()));
        let redis = Port::take();
        config["region"] = json!(region_name(id.region));
        config["listen"] = json!(port.address);
        config["data"] = json!(data_directory(directory, id));
        config["redis"] =
            json!({"listen": redis.address, "databases": [Workload::Redis.collection()]});
        let settings = Settings {
            attempts: 1,
            token: Some(users::token(users::ADMIN)),
            connect_timeout: Duration::from_secs(1),
            request_timeout: ANSWER_WITHIN,
            ..Settings::default()
        };
        let server = format!("http://{}", port.address);
        let reading = Settings {
            attempts: 3,
            request_timeout: READY_WITHIN,
            keeps_session: true,
            ..settings.clone()
        };
        let process = Process::new(program.to_owned(), file("yaml"), file("log"));
        let node = Node {
            id,
            client: Client::with_settings(&server, settings)?,
            reader: Client::with_settings(&server, reading)?,
            process: Mutex::new(process.in_own_group()),
            data: data_directory(directory, id),
            log: file("log"),
            environment: Vec::new(),
            redis,
            config,
            _port: port,
        };
        node.write_config(|_| {})?;
        Ok(node)
    }

    /// Writes the original configuration with an edit, for the next start.
    pub(crate) fn write_config(&self, edit: impl Fn(&mut Value)) -> std::io::Result<()> {
        let mut config = self.config.clone();
        edit(&mut config);
        // JSON is YAML.
        fs::write(self.log.with_extension("yaml"), format!("{config:#}"))
    }

    /// Does nothing if the node is running.
    pub(crate) async fn start(&self) -> std::io::Result<()> {
        self.process.lock().await.start_with(&self.environment)
    }

    /// Waits until it welcomes requests.
    pub(crate) async fn ready(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            if let Ok(readiness) = self.client.readiness().await
                && readiness.ready
            {
                return Ok(());
            }
            let ended = self.process.lock().await.ended();
            if let Some(status) = ended.context("looking after a process")? {
                bail!("{} ended with {status} instead of starting", self.id.name());
            }
            if started.elapsed() > READY_WITHIN {
                bail!("{} is not ready after {READY_WITHIN:?}", self.id.name());
            }
            tokio::time::sleep(LOOK_AGAIN_AFTER).await;
        }
    }
}

/// A node's configuration: what `docs/nodes.md` shows.
fn config(shape: Shape, id: NodeId, address_of: impl Fn(NodeId) -> SocketAddr) -> Value {
    let others = || (0..shape.regions).filter(|region| *region != id.region);
    let url = |node| format!("http://{}", address_of(node));
    let peer = |region: usize| {
        let endpoints = Vec::from_iter((0..shape.nodes).map(|place| url(NodeId { region, place })));
        json!({"region": region_name(region), "endpoints": endpoints})
    };
    let link = |region: usize| json!({"from": region_name(region), "carries": "OwnEntries"});
    let mut config = json!({
        "store": {"name": "torture", "id": STORE.to_string()},
        "failoverAfter": format!("{}s", FAILOVER_AFTER.as_secs()),
        "peers": others().map(peer).collect::<Vec<_>>(),
        "links": others().map(link).collect::<Vec<_>>(),
        "collections": collections::declared(),
        "memory": {"bufferBytes": BUFFER_BYTES},
        // Everything runs on one machine and is stopped for seconds at a time.
        "objectives": {"maxClockSkew": "60s"},
    });
    if shape.nodes > 1 {
        let region = id.region;
        let neighbour = |place| {
            let dialled = NodeId { region, place };
            json!({"name": dialled.name(), "address": url(dialled)})
        };
        let nodes: Vec<Value> = (0..shape.nodes).map(neighbour).collect();
        config["node"] = nodes[id.place].clone();
        config["nodes"] = nodes.into();
    }
    config
}

fn data_directory(directory: &Path, id: NodeId) -> PathBuf {
    directory.join(format!("{}-data", id.name()))
}
