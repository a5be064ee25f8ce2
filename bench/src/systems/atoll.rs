//! An Atoll store: regions in a mesh, each node a process with default settings.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use hyper::Method;
use serde_json::{Value, json};

use super::{Elects, Restart, System};
use crate::http::Http;
use crate::options::{Options, Program};
use crate::process::Process;
use crate::site::{HOST, Site, ports};
use crate::tls::Credentials;
use crate::wait;

pub(crate) const REGIONS: usize = 3;
const STORE_ID: &str = "5bd1e995cafe0001";
const ARCHIVE_KEY: &str = "the archive of a benchmark holds no secrets";

pub(crate) struct Atoll {
    servers: Vec<Process>,
    /// Node `n` is of region `n % regions`. Those that led at the start come first.
    ports: Vec<u16>,
    /// The same as `ports`, unless the store uses TLS.
    client_ports: Vec<u16>,
    admin: Option<Credentials>,
    directories: Vec<PathBuf>,
    shape: Shape,
    pub(crate) site: Site,
}

#[derive(Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) regions: usize,
    /// In each region, unless `--nodes` decides.
    pub(crate) nodes: Option<usize>,
    /// Registers `c0`, `c1`, …, beside the collections `pages`, `documents` and `sets`.
    pub(crate) collections: u64,
    /// Node `n` dumps its profiles to `callgrind.n.1`, `callgrind.n.2`, ….
    pub(crate) callgrind: bool,
    /// `limits.connections`, unless it is the default.
    pub(crate) connections: Option<usize>,
    /// Also encrypts backups. It needs `nodes`.
    pub(crate) tls: bool,
}

impl Shape {
    pub(crate) const USUAL: Self = Self {
        regions: REGIONS,
        nodes: None,
        collections: 1,
        callgrind: false,
        connections: None,
        tls: false,
    };
    pub(crate) const ONE_REGION: Self = Self {
        regions: 1,
        ..Self::USUAL
    };
}

impl Atoll {
    pub(crate) async fn start(program: &Program, options: &Options, shape: Shape) -> Result<Self> {
        let nodes = shape.nodes.unwrap_or(options.nodes);
        let mut store = Self {
            servers: Vec::new(),
            ports: Vec::new(),
            client_ports: Vec::new(),
            admin: None,
            directories: Vec::new(),
            shape,
            site: Site::new(&options.data)?,
        };
        if shape.tls {
            let holder = |node: usize| format!("r{}/{}", node % shape.regions, store.name(node));
            let holders = (0..shape.regions * nodes).map(holder).collect();
            store.admin = Some(Credentials::issue(&store.site, STORE_ID, holders).await?);
        }
        store.add_nodes(shape.regions * nodes, program)?;
        for node in 0..store.ports.len() {
            let (port, admin) = (store.ports[node], store.admin.clone());
            let status = store.servers[node]
                .ready(async || formed(port, admin.clone(), shape.regions, nodes).await)
                .await?;
            if status["leads"] == true {
                store.ports.swap(node, node % shape.regions);
                store.client_ports.swap(node, node % shape.regions);
                store.directories.swap(node, node % shape.regions);
                store.servers.swap(node, node % shape.regions);
            }
        }
        store
            .settle(&mut store.connections(store.ports.len()).await?)
            .await?;
        Ok(store)
    }

    /// Starts them without waiting for them.
    pub(crate) fn add_nodes(&mut self, count: usize, program: &Program) -> Result<()> {
        let added = ports(count)?;
        self.ports.extend(&added);
        self.client_ports
            .extend(if self.shape.tls { ports(count)? } else { added });
        for node in self.servers.len()..self.ports.len() {
            self.directories.push(self.site.path(&node.to_string()));
            let file = self.site.path(&format!("{node}.yaml"));
            fs::write(&file, self.node_file(node).to_string())?;
            let mut command = self.site.command(&program.path, "");
            if self.shape.callgrind {
                let arguments = format!("--tool=callgrind --callgrind-out-file=callgrind.{node}");
                command = self.site.command("valgrind", &arguments);
                command.arg(&program.path);
            }
            if self.shape.tls {
                command.env("ATOLL_BACKUP_ENCRYPTION_KEY", ARCHIVE_KEY);
            }
            command.args(["node", "--config"]).arg(file);
            self.servers.push(Process::start(command)?);
        }
        Ok(())
    }

    /// Connects as an application. [`System::connect`] connects as an administrator.
    pub(crate) async fn connect_client(
        &self,
        node: usize,
        credentials: Option<Credentials>,
    ) -> Result<Http> {
        Http::connect(self.client_ports[node], credentials).await
    }

    pub(crate) fn megabytes_on_disk(&self, node: usize) -> Result<f64> {
        let files = fs::read_dir(&self.directories[node])?;
        let bytes = files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len()));
        Ok(bytes.sum::<u64>() as f64 / 1e6)
    }

    /// Leaves the node stopped.
    pub(crate) fn lose_disk(&mut self, node: usize) -> Result<()> {
        self.servers[node].kill();
        Ok(fs::remove_dir_all(&self.directories[node])?)
    }

    pub(crate) fn server(&mut self, node: usize) -> &mut Process {
        &mut self.servers[node]
    }

    /// Does `pause` or `resume` to every link.
    pub(crate) async fn links(&self, action: &str) -> Result<()> {
        for to in 0..self.shape.regions {
            let mut target = self.connect(to).await?;
            for from in (0..self.shape.regions).filter(|from| *from != to) {
                let path = format!("/v1/links/r{from}:r{to}/{action}");
                target.call(Method::POST, &path, String::new()).await?;
            }
        }
        Ok(())
    }

    fn name(&self, node: usize) -> String {
        format!(
            "r{}-{}",
            node % self.shape.regions,
            node / self.shape.regions
        )
    }

    fn node_file(&self, node: usize) -> Value {
        let shape = self.shape;
        let region = node % self.shape.regions;
        let nodes = |region| (region..self.ports.len()).step_by(self.shape.regions);
        let scheme = if shape.tls { "https" } else { "http" };
        let address = |node: usize| format!("{scheme}://{HOST}:{}", self.ports[node]);
        let member = |node| json!({"name": self.name(node), "address": address(node)});
        let peer = |peer| json!({"region": format!("r{peer}"), "endpoints": Value::from_iter(nodes(peer).map(address))});
        let named = [
            ("pages", "Register"),
            ("documents", "Document"),
            ("sets", "Set"),
        ]
        .map(|(name, kind)| json!({"name": name, "type": kind}));
        let numbered =
            (0..shape.collections).map(|n| json!({"name": format!("c{n}"), "type": "Register"}));
        let regions = Value::from_iter((0..self.shape.regions).map(|n| format!("r{n}")));
        let mut file = json!({
            "store": {"name": "bench", "id": STORE_ID},
            "region": format!("r{region}"),
            "listen": format!("{HOST}:{}", self.client_ports[node]),
            "data": &self.directories[node],
            "peers": Value::from_iter((0..self.shape.regions).filter(|n| *n != region).map(peer)),
            "topology": {"type": "AllToAll", "regions": regions},
            // All have one clock: on a crowded machine, delay would be taken for skew.
            "objectives": {"maxClockSkew": "60s"},
            "collections": Value::from_iter(numbered.chain(named)),
        });
        if let Some(connections) = shape.connections {
            file["limits"] = json!({"connections": connections});
        }
        if self.ports.len() > self.shape.regions || shape.nodes.is_some() {
            file["node"] = member(node);
            file["nodes"] = nodes(region).map(member).collect();
        }
        if shape.tls {
            let own = self.site.path(&self.name(node));
            file["node"]["listen"] = json!(format!("{HOST}:{}", self.ports[node]));
            file["tls"] = json!({
                "certificate": own.with_extension("crt"),
                "key": own.with_extension("key"),
                "ca": self.site.path("ca.crt"),
            });
        }
        file
    }
}

impl System for Atoll {
    type Connection = Http;

    fn servers(&self) -> &[Process] {
        &self.servers
    }

    async fn connect(&self, copy: usize) -> Result<Http> {
        Http::connect(self.ports[copy], self.admin.clone()).await
    }

    async fn settle(&self, copies: &mut [Http]) -> Result<()> {
        wait::until("all nodes to have all entries", async || {
            let first = copies[0].json("/v1/status").await?["vector"].take();
            for copy in &mut copies[1..] {
                let vector = copy.json("/v1/status").await?["vector"].take();
                ensure!(vector == first, "one has {first}, another {vector}");
            }
            Ok(())
        })
        .await
    }
}

impl Elects for Atoll {
    fn member(&mut self, copy: usize) -> &mut Process {
        self.server(copy)
    }

    async fn leads(&self, copy: usize) -> Result<bool> {
        Ok(self.connect(copy).await?.json("/v1/status").await?["leads"] == true)
    }
}

impl Restart for Atoll {
    fn restart(&mut self) -> Result<()> {
        self.servers.iter_mut().for_each(Process::kill);
        self.servers.iter_mut().try_for_each(Process::start_again)
    }
}

/// A node's status, once it knows all regions, is at its newest level, and all nodes of its region vote.
async fn formed(
    port: u16,
    admin: Option<Credentials>,
    regions: usize,
    nodes: usize,
) -> Result<Value> {
    let mut node = Http::connect(port, admin).await?;
    node.get("/readyz").await?;
    let status = node.json("/v1/status").await?;
    let known = status["vector"].as_object().context("no vector")?.len();
    ensure!(
        known == regions && status["level"]["next"].is_null(),
        "{status}"
    );
    let list = node.json("/v1/nodes").await?;
    let members = list["nodes"].as_array().context("no nodes")?;
    ensure!(
        members
            .iter()
            .filter(|node| node["role"] != "Learner")
            .count()
            == nodes,
        "{list}"
    );
    Ok(status)
}
