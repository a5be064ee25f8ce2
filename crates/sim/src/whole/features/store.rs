//! The simulated store: its hosts, its network, and the configuration that nodes start with.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use atoll_api::http::RegionSettings;
use atoll_core::{MemberState, StoreId, VersionVector};
use atoll_node::{Node, NodeConfig};
use serde_json::{Value, json};

use super::collection::Collection;
use super::host::Host;
use super::network::Network;
use super::plan::{AP, EU, FAILOVER_AFTER_MS, Plan, REGIONS, Topology, US};
use super::{audits, liveness};
use crate::whole::store::{address, node_name};

pub(super) const STORE_ID: StoreId = StoreId(0xaa);
pub(super) const REDIS_PORT: u16 = 6379;
/// The most by which a correct clock is off.
pub(super) const CLOCK_ERROR_MS: i64 = 50;

pub(super) struct Store {
    pub(super) hosts: Vec<Host>,
    pub(super) network: Arc<Network>,
    /// The regions of the topology.
    pub(super) regions: RefCell<Vec<usize>>,
    /// The current collection definitions, beginning with those of the plan.
    pub(super) definitions: RefCell<Vec<Value>>,
    /// A real directory for the archive, and for the scratch data of restores.
    pub(super) directory: PathBuf,
    topology: Topology,
    settings: RegionSettings,
    redis_prefixes: BTreeMap<String, String>,
}

impl Store {
    pub(super) fn new(plan: &Plan) -> Store {
        let mut hosts = Vec::new();
        for (region, name) in REGIONS.iter().enumerate() {
            let nodes = if region == EU { plan.nodes_in_eu } else { 1 };
            hosts.extend((0..nodes).map(|place| Host::new(node_name(name, place), region)));
        }
        // The path appears in messages between nodes, so its length must not vary.
        let parent = if Path::new("/dev/shm").is_dir() {
            "/dev/shm"
        } else {
            "/var/tmp"
        };
        let directory = PathBuf::from(format!("{parent}/atoll-sim-{:010}", std::process::id()));
        let mut settings = json!({});
        if plan.truncates_logs {
            settings["changes"] = json!("2s");
        }
        if plan.fault.evicts() {
            settings["maxAge"] = json!("10s");
        }
        if plan.has_archive() {
            let region = REGIONS[plan.backup_region()];
            settings["backup"] =
                json!({"to": archive_url(&directory), "every": "10s", "region": region});
        }
        let drawn = plan.collections.iter();
        let definitions = drawn
            .clone()
            .map(Collection::definition)
            .chain(liveness::collections())
            .chain(audits::collections(plan.audit));
        let for_redis = drawn.filter(|one| one.kind.supports_redis());
        Store {
            hosts,
            network: Arc::default(),
            regions: RefCell::new(vec![EU, US, AP]),
            definitions: RefCell::new(definitions.collect()),
            directory,
            topology: plan.topology,
            settings: serde_json::from_value(settings).expect("the settings are valid"),
            redis_prefixes: for_redis
                .map(|one| (one.name() + ":", one.name()))
                .collect(),
        }
    }

    pub(super) fn regions(&self) -> Vec<usize> {
        self.regions.borrow().clone()
    }

    pub(super) fn hosts_in(&self, region: usize) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(move |host| host.region == region)
    }

    /// The hosts of all regions of the topology.
    pub(super) fn members(&self) -> impl Iterator<Item = &Host> {
        self.regions()
            .into_iter()
            .flat_map(|region| self.hosts_in(region))
    }

    /// The region's Raft leader, or else its first node.
    pub(super) fn leader(&self, region: usize) -> &Host {
        self.hosts_in(region)
            .min_by_key(|host| !host.leads())
            .expect("every region has a host")
    }

    pub(super) fn endpoints(&self, region: usize) -> Vec<String> {
        self.hosts_in(region)
            .map(|host| address(&host.name))
            .collect()
    }

    pub(super) fn archive_url(&self) -> String {
        archive_url(&self.directory)
    }

    /// Restarts a region with a modified configuration file.
    pub(super) fn restart(&self, region: usize, edit: &dyn Fn(&mut Value)) {
        self.hosts_in(region)
            .for_each(|host| self.start(host, edit));
    }

    pub(super) fn start_stopped_nodes(&self) {
        for host in self.members().filter(|host| !host.is_running()) {
            self.start(host, &|_| {});
        }
    }

    fn start(&self, host: &Host, edit: &dyn Fn(&mut Value)) {
        let node = |host: &Host| json!({"name": host.name, "address": address(&host.name)});
        let peers = self
            .regions()
            .into_iter()
            .filter(|region| *region != host.region);
        let peers =
            peers.map(|peer| json!({"region": REGIONS[peer], "endpoints": self.endpoints(peer)}));
        let names = Vec::from_iter(self.regions().into_iter().map(|region| REGIONS[region]));
        let topology = match self.topology {
            Topology::AllToAll => json!({"type": "AllToAll", "regions": names}),
            Topology::Ring => json!({"type": "Ring", "regions": names}),
            Topology::Star => json!({"type": "Star", "hub": REGIONS[EU], "regions": names}),
        };
        let mut config = json!({
            "store": {"name": "features", "id": STORE_ID.to_string()},
            "region": REGIONS[host.region],
            // Without TLS, authentication requires a loopback address. The simulated network only uses the port.
            "listen": "127.0.0.1:7000",
            "node": node(host),
            "nodes": Vec::from_iter(self.hosts_in(host.region).map(node)),
            "data": self.directory.join(&host.name),
            "peers": Vec::from_iter(peers),
            "topology": topology,
            "failoverAfter": format!("{FAILOVER_AFTER_MS}ms"),
            "collections": *self.definitions.borrow(),
            "redis": {"listen": format!("127.0.0.1:{REDIS_PORT}"), "databases": ["cache"], "prefixes": self.redis_prefixes},
            "testing": {"clockShiftMs": rand::random_range(-CLOCK_ERROR_MS..=CLOCK_ERROR_MS), "tendedEveryMs": 15_000},
        });
        edit(&mut config);
        let config: NodeConfig =
            serde_json::from_value(config).expect("the configuration is valid");
        host.start(&self.network, config, self.settings.clone());
    }

    /// The entries that some node of the region has applied.
    pub(super) fn applied_in(&self, region: usize) -> VersionVector {
        merged(self.hosts_in(region))
    }

    /// The same, including nodes that have crashed since.
    pub(super) fn ever_applied_in(&self, region: usize) -> VersionVector {
        let mut all = self.applied_in(region);
        self.hosts_in(region)
            .for_each(|host| all.merge(&host.applied_before.borrow()));
        all
    }

    pub(super) fn ever_applied(&self) -> VersionVector {
        let mut all = VersionVector::new();
        (0..REGIONS.len()).for_each(|region| all.merge(&self.ever_applied_in(region)));
        all
    }

    pub(super) fn applied_everywhere(&self) -> VersionVector {
        let vectors = self
            .regions()
            .into_iter()
            .map(|region| self.applied_in(region));
        vectors
            .reduce(|all, one| all.meet(&one))
            .unwrap_or_default()
    }

    /// Why the nodes are not yet ready, active and caught up.
    pub(super) fn why_unsettled(&self) -> Option<String> {
        let all = merged(self.members());
        let problem = |node: &Node| {
            let catalog = node.catalog();
            let states = Vec::from_iter(catalog.regions.present().map(|member| member.state));
            if *node.vector() != all {
                Some(format!("has applied {} of {all}", node.vector()))
            } else if states != vec![MemberState::Active; self.regions().len()] {
                Some(format!("has the members {states:?}"))
            } else if !catalog
                .collections
                .keys()
                .any(|name| name.as_str() == "majority")
            {
                Some("has not declared its collections".into())
            } else {
                let readiness = node.readiness();
                (!readiness.ready).then(|| format!("reports {readiness:?}"))
            }
        };
        self.members().find_map(|host| {
            let problem = host
                .inspect(problem)
                .unwrap_or(Some("has not started".into()))?;
            Some(format!("{} {problem}", host.name))
        })
    }
}

fn archive_url(directory: &Path) -> String {
    format!("file://{}/archive", directory.display())
}

fn merged<'a>(hosts: impl Iterator<Item = &'a Host>) -> VersionVector {
    let mut all = VersionVector::new();
    for host in hosts {
        host.inspect(|node| all.merge(&node.vector()));
    }
    all
}
