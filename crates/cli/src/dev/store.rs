//! The nodes of a local store, running in this process.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use atoll_api::http::{MemberState, RegionSettings, Status};
use atoll_api::manifest::{BackupSettings, Origin, RegionName, StoreManifest, TimeSpan};
use atoll_api::node_config::{AccessConfig, OwnArchive};
use atoll_client::Network;
use atoll_node::{Node, NodeConfig, Running, Surroundings};
use futures_util::future;

use super::data::Data;
use super::plan::{NodePlan, node_name};
use super::wan::Wan;
use crate::failure::Failure;
use crate::output;

/// How long a start waits for the newest level; the store works without it, too.
const LEVEL_WITHIN: Duration = Duration::from_secs(10);
/// The same for regions that join after a restore.
const JOINED_WITHIN: Duration = Duration::from_secs(30);
const LOOKED_AT_EVERY: Duration = Duration::from_millis(20);

/// All nodes of all regions; the delays between regions end with them.
pub(crate) struct LocalStore {
    nodes: Vec<(RegionName, Running)>,
    wan: Wan,
}

impl LocalStore {
    /// Starts every node of every region; `addresses`: of each region, where its nodes listen. When one
    /// cannot start, none stays.
    pub(crate) async fn start(
        manifest: &StoreManifest,
        data: &Data,
        addresses: &[Vec<SocketAddr>],
        wan: Wan,
    ) -> Result<Self, Failure> {
        let names = manifest.regions.iter().map(|region| &region.name);
        let regions: Vec<(&RegionName, &[SocketAddr])> =
            names.zip(addresses.iter().map(Vec::as_slice)).collect();
        let mut starting = Vec::new();
        for (region, nodes) in &regions {
            wan.add(region, nodes);
            for (place, listen) in nodes.iter().enumerate() {
                let mut peers = Vec::new();
                for (peer, theirs) in regions.iter().filter(|(peer, _)| peer != region) {
                    peers.push((*peer, theirs.to_vec()));
                }
                let plan = NodePlan {
                    manifest,
                    store_id: data.store_id(),
                    region,
                    listen: *listen,
                    data: &data.node(region, place),
                    joins: false,
                    peers,
                    place,
                    nodes,
                };
                let config = NodeConfig {
                    archive: OwnArchive::of(manifest).filter(|_| data.goes_on()),
                    ..plan.config()
                };
                starting.push(start(manifest, region, place, config, wan.network(region)));
            }
        }
        let mut nodes = Vec::new();
        let mut failure = None;
        for started in future::join_all(starting).await {
            match started {
                Ok(node) => nodes.push(node),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        let store = LocalStore { nodes, wan };
        if failure.is_none() && (manifest.restore_from.is_some() || data.goes_on()) {
            failure = store.restored().await.err();
        }
        match failure {
            None => {
                store.newest_level().await;
                Ok(store)
            }
            Some(failure) => {
                store.stop().await;
                Err(failure)
            }
        }
    }

    /// Waits until a store that begins with an archive has read it, and a little for the regions that join.
    async fn restored(&self) -> Result<(), Failure> {
        let statuses = || {
            self.nodes
                .iter()
                .map(|(_, running)| running.node().status())
        };
        let mut told = BTreeSet::new();
        while statuses().any(|status| status.restoring.is_some()) {
            if let Some(why) = statuses()
                .filter_map(|status| status.restoring)
                .find(|how_far| how_far.starts_with(Status::NOT_RESTORED))
            {
                return Err(Failure::new(why));
            }
            for waits in statuses().filter_map(|status| status.restoring) {
                if waits.contains("nothing has been written") && told.insert(waits.clone()) {
                    output::note(&waits);
                }
            }
            tokio::time::sleep(LOOKED_AT_EVERY).await;
        }
        let joined = async {
            while statuses().any(|status| status.state != Some(MemberState::Active)) {
                tokio::time::sleep(LOOKED_AT_EVERY).await;
            }
        };
        let _ = tokio::time::timeout(JOINED_WITHIN, joined).await;
        Ok(())
    }

    /// Waits for the newest level, and the collections that need it, so that the first write is like all later ones.
    async fn newest_level(&self) {
        let waits = |(_, running): &(RegionName, Running)| {
            let (status, declared) = (
                running.node().status(),
                running.node().config().collections.as_ref(),
            );
            status.level.is_some_and(|level| level.next.is_some())
                || status.collections.len() < declared.map_or(0, Vec::len)
                || status
                    .collections
                    .iter()
                    .flat_map(|one| &one.rules)
                    .any(|rules| rules.pending.is_some())
        };
        let reached = async {
            while self.nodes.iter().any(waits) {
                tokio::time::sleep(LOOKED_AT_EVERY).await;
            }
        };
        let _ = tokio::time::timeout(LEVEL_WITHIN, reached).await;
    }

    /// The Redis address of a region's first node.
    pub(crate) fn redis_address(&self, region: &str) -> Option<std::net::SocketAddr> {
        let (_, node) = self
            .nodes
            .iter()
            .find(|(name, _)| name.as_str() == region)?;
        node.redis_address()
    }

    /// Of each region's first node.
    pub(crate) fn redis_urls(&self) -> Vec<String> {
        let regions = self.nodes.chunk_by(|a, b| a.0 == b.0);
        regions
            .filter_map(|nodes| Some(format!("redis://{}", nodes[0].1.redis_address()?)))
            .collect()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.nodes.iter().any(|(_, running)| running.is_closed())
    }

    /// Puts a user in a region whoever else may, and answers with its token. The region may still be electing a leader.
    pub(crate) async fn appoint(
        &self,
        region: &str,
        name: &str,
        spec: &atoll_api::access::UserSpec,
    ) -> Result<String, Failure> {
        let (until, mut why) = (tokio::time::Instant::now() + JOINED_WITHIN, String::new());
        while tokio::time::Instant::now() < until {
            for (_, running) in self.nodes.iter().filter(|(of, _)| of.as_str() == region) {
                match running.appoint(name, spec.clone()).await {
                    Ok(token) => return Ok(token),
                    Err(error) => why = error,
                }
            }
            tokio::time::sleep(LOOKED_AT_EVERY).await;
        }
        Err(Failure::new(why).during("cannot apply the declared users"))
    }

    /// Waits a little until every node has what any has now.
    pub(crate) async fn wait_until_even(&self) {
        let vectors = || {
            self.nodes
                .iter()
                .map(|(_, running)| running.node().vector())
        };
        let now = Vec::from_iter(vectors());
        let even = async {
            while !vectors().all(|has| now.iter().all(|other| has.covers_all(other))) {
                tokio::time::sleep(LOOKED_AT_EVERY).await;
            }
        };
        let _ = tokio::time::timeout(LEVEL_WITHIN, even).await;
    }

    /// Starts the nodes of a region that joins.
    pub(crate) async fn add(
        &mut self,
        manifest: &StoreManifest,
        data: &Data,
        region: &RegionName,
        nodes: &[SocketAddr],
        peers: &[(&RegionName, Vec<SocketAddr>)],
    ) -> Result<(), Failure> {
        self.wan.add(region, nodes);
        let network = self.wan.network(region);
        let starting = nodes.iter().enumerate().map(|(place, listen)| {
            let plan = NodePlan {
                manifest,
                store_id: data.store_id(),
                region,
                listen: *listen,
                data: &data.node(region, place),
                joins: true,
                peers: peers.to_vec(),
                place,
                nodes,
            };
            start(manifest, region, place, plan.config(), network.clone())
        });
        for started in future::join_all(starting).await {
            self.nodes.push(started?);
        }
        Ok(())
    }

    /// Stops a region that has left, and removes its data: its replica id is never used again.
    pub(crate) async fn remove(&mut self, data: &Data, region: &RegionName) -> Result<(), Failure> {
        let nodes = std::mem::take(&mut self.nodes).into_iter();
        let (gone, stay): (Vec<_>, _) = nodes.partition(|(name, _)| name == region);
        self.nodes = stay;
        for (place, (_, node)) in gone.into_iter().enumerate() {
            node.stop().await;
            data.forget(region, place)?;
        }
        Ok(())
    }

    /// Stops all nodes at once.
    pub(crate) async fn stop(self) {
        let nodes = self.nodes.into_iter().map(|(_, node)| node.stop());
        future::join_all(nodes).await;
    }
}

async fn start(
    manifest: &StoreManifest,
    region: &RegionName,
    place: usize,
    config: NodeConfig,
    network: Network,
) -> Result<(RegionName, Running), Failure> {
    let name = node_name(region, place);
    let config = NodeConfig {
        access: AccessConfig::of(manifest),
        ..config
    };
    let failed = |why: String| Failure::new(why).during(format!("node {name}"));
    let env = manifest
        .region(region.as_str())
        .and_then(|one| one.template.env.as_ref()?.as_array());
    let variables = env
        .into_iter()
        .flatten()
        .filter_map(|one| {
            Some((
                one["name"].as_str()?.to_owned(),
                one["value"].as_str()?.to_owned(),
            ))
        })
        .collect();
    let surroundings = Surroundings {
        variables,
        network,
        ..Surroundings::default()
    };
    let running = Box::pin(Node::start_in(config, surroundings))
        .await
        .map_err(|error| failed(error.to_string()))?;
    let mut settings =
        RegionSettings::with_rollback_window(TimeSpan::from_secs(0)).with_retention_of(manifest);
    settings.browser_origins = manifest
        .browser_origins
        .iter()
        .cloned()
        .chain(Origin::loopback())
        .collect();
    // Credentials come from this process's variables.
    settings.backup = manifest.backup.clone().map(|backup| BackupSettings {
        secret: None,
        ..backup
    });
    settings.bandwidth_limit = manifest.objectives.bandwidth_limit;
    settings.backup_policy = manifest.backup_policy.clone();
    running
        .node()
        .set_settings(&settings)
        .map_err(|error| failed(error.to_string()))?;
    Ok((region.clone(), running))
}
