//! Regions that come and go, and another topology, while the store runs: all through the admin API.
//!
//! ```text
//!   declare the new topology, with those that leave still in it ─▶ start those that join, wait for each
//!     ─▶ drain those that leave, one by one, stop them ─▶ declare the topology without them
//! ```
//!
//! The first step finds everything that is wrong, before anything moves.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use atoll_api::http::{MemberState, TopologyDeclaration, TopologyRegion};
use atoll_api::manifest::{RegionName, Role, StoreManifest};
use atoll_api::topology::declaration;
use atoll_client::Client;

use super::control::{self, DevRegion};
use super::ports;
use super::reload::Running;
use crate::drain::retired;
use crate::failure::Failure;
use crate::output;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(100);
/// A change is refused while the last one is still on its way.
const DECLARED_WITHIN: Duration = Duration::from_secs(30);
/// A region that takes longer is left to itself.
const CHANGED_WITHIN: Duration = Duration::from_secs(600);

/// What becomes of the regions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Change {
    added: Vec<RegionName>,
    removed: Vec<RegionName>,
}

/// Which regions take writes.
fn roles(manifest: &StoreManifest) -> Vec<(&RegionName, Role)> {
    let regions = manifest.regions.iter();
    regions.map(|region| (&region.name, region.role)).collect()
}

impl Change {
    /// `None` when regions and topology are the same.
    pub(crate) fn between(old: &StoreManifest, new: &StoreManifest) -> Option<Change> {
        let only_in = |one: &StoreManifest, other: &StoreManifest| {
            let names = one.regions.iter().map(|region| region.name.clone());
            names
                .filter(|name| other.region(name.as_str()).is_none())
                .collect::<Vec<_>>()
        };
        let change = Change {
            added: only_in(new, old),
            removed: only_in(old, new),
        };
        let is_same = roles(old) == roles(new) && old.topology == new.topology;
        (!is_same).then_some(change)
    }
}

impl Running<'_> {
    /// Takes the running store to the regions and the topology of `new`. Answers with what was done.
    pub(crate) async fn change_regions(&mut self, new: &StoreManifest) -> Result<String, Failure> {
        let Some(Change { added, removed }) = Change::between(self.manifest, new) else {
            return Ok("the regions are unchanged".to_owned());
        };
        if new.access.closed == Some(true) {
            // The added regions require authentication at once.
            Box::pin(super::access::ensure_token(
                self.manifest,
                self.store,
                self.entry,
            ))
            .await?;
        }
        let counts: Vec<usize> = added.iter().map(|name| replicas(new, name)).collect();
        let mut free = ports::choose(0, counts.iter().sum())?.into_iter();
        let addresses: Vec<Vec<SocketAddr>> = counts
            .iter()
            .map(|&count| free.by_ref().take(count).collect())
            .collect();
        let mut listeners = BTreeMap::<String, Vec<SocketAddr>>::new();
        for (name, nodes) in added.iter().zip(&addresses) {
            listeners.insert(name.to_string(), nodes.clone());
        }
        for region in &self.entry.regions {
            let first = [&region.server];
            let nodes = region.nodes.iter().map(|node| &node.server);
            // What an older version wrote knows the first node only.
            let servers: BTreeSet<&String> = first.into_iter().chain(nodes).collect();
            for server in servers {
                let address = server.trim_start_matches("http://").parse();
                let address = address.map_err(|_| {
                    Failure::new(format!("{server} is not an IP address with a port"))
                })?;
                listeners
                    .entry(region.name.clone())
                    .or_default()
                    .push(address);
            }
        }
        let endpoint = |name: &str| {
            let ways = listeners.get(name).into_iter().flatten();
            ways.map(|address| format!("http://{address}"))
                .collect::<Vec<_>>()
        };
        let client = self.client_of_one_that_stays(&removed)?;
        let wanted = declaration(new, |region| endpoint(region.name.as_str()));
        self.declare(&client, &self.with_leavers(&wanted, &removed, endpoint))
            .await?;

        let stay = |region: &&DevRegion| !removed.iter().any(|gone| gone.as_str() == region.name);
        for (name, nodes) in added.iter().zip(&addresses) {
            let others = new.regions.iter().map(|region| &region.name);
            let peers = others.filter(|peer| *peer != name);
            let peers =
                peers.filter_map(|peer| Some((peer, listeners.get(peer.as_str())?.clone())));
            let peers: Vec<_> = peers.collect();
            self.store.add(new, self.data, name, nodes, &peers).await?;
            let region = DevRegion::new(name, nodes);
            let client = self.entry.client(&region.server)?;
            self.entry.regions.push(region);
            // Commands can ask it how far it is.
            control::update(self.entry)?;
            within(name, joined(&client, name)).await?;
        }
        for name in &removed {
            let draining = client.drain_region(name.as_str()).await?;
            within(name, retired(&client, &draining)).await?;
            for region in self.entry.regions.iter().filter(stay) {
                let client = self.entry.client(&region.server)?;
                within(name, is_known_retired(&client, &draining.replica)).await?;
            }
            output::note(&format!("{name} is retired."));
            self.store.remove(self.data, name).await?;
            self.entry
                .regions
                .retain(|region| region.name != name.as_str());
        }
        if !removed.is_empty() {
            self.declare(&client, &wanted).await?;
        }
        Ok(told(&added, &removed))
    }

    fn client_of_one_that_stays(&self, removed: &[RegionName]) -> Result<Client, Failure> {
        let is_gone = |region: &&DevRegion| removed.iter().any(|r| r.as_str() == region.name);
        let stays = self.entry.regions.iter().find(|region| !is_gone(region));
        let stays = stays.ok_or_else(|| {
            Failure::usage("cannot remove all regions: keep at least one in the manifest")
        })?;
        Ok(self.entry.client(&stays.server)?)
    }

    /// The topology with those that leave still in it.
    fn with_leavers(
        &self,
        wanted: &TopologyDeclaration,
        removed: &[RegionName],
        endpoint: impl Fn(&str) -> Vec<String>,
    ) -> TopologyDeclaration {
        let leaver = |name: &RegionName| TopologyRegion {
            name: name.clone(),
            role: Role::default(),
            endpoints: endpoint(name.as_str()),
        };
        let leavers: Vec<_> = removed.iter().map(leaver).collect();
        let old_links = self.manifest.topology.links(&self.manifest.region_names());
        wanted.clone().with_leavers(&leavers, &old_links)
    }

    /// Declares a topology, once every region has heard of the last one.
    async fn declare(
        &self,
        client: &Client,
        declaration: &TopologyDeclaration,
    ) -> Result<(), Failure> {
        let deadline = tokio::time::Instant::now() + DECLARED_WITHIN;
        while !client.topology().await?.unheard.is_empty() && tokio::time::Instant::now() < deadline
        {
            tokio::time::sleep(LOOKED_AT_EVERY).await;
        }
        for step in client.plan_topology(declaration).await?.steps {
            output::note(&step);
        }
        client.put_topology(declaration).await?;
        Ok(())
    }
}

/// Bounds what is waited for; what was begun goes on by itself.
async fn within<T>(
    name: &RegionName,
    wait: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let over = |_| {
        Failure::new(format!(
            "timed out waiting for region {name} to join or leave; run `atoll region list` to see the progress"
        ))
    };
    tokio::time::timeout(CHANGED_WITHIN, wait)
        .await
        .map_err(over)?
}

/// Waits until a region that joins is ready, and says how far it is.
async fn joined(client: &Client, name: &RegionName) -> Result<(), Failure> {
    let mut told = 0;
    loop {
        if client.readiness().await?.ready {
            output::note(&format!("{name} has joined."));
            return Ok(());
        }
        // The region rejects the token until the users have been replicated.
        if let Some(join) = client.status().await.ok().and_then(|status| status.join)
            && join.applied > told
        {
            output::note(&format!(
                "{name} is joining: {} of {} entries",
                join.applied, join.known
            ));
            told = join.applied;
        }
        tokio::time::sleep(LOOKED_AT_EVERY).await;
    }
}

/// Waits until a region that stays knows that another one is retired: then it has its last entry.
async fn is_known_retired(client: &Client, replica: &str) -> Result<(), Failure> {
    loop {
        let members = client.members().await?.members;
        let member = members.iter().find(|member| member.replica == replica);
        if member.is_some_and(|member| member.state == MemberState::Retired) {
            return Ok(());
        }
        tokio::time::sleep(LOOKED_AT_EVERY).await;
    }
}

fn replicas(manifest: &StoreManifest, name: &RegionName) -> usize {
    let region = manifest.region(name.as_str());
    region.map_or(1, |region| usize::from(region.replicas.get()))
}

fn told(added: &[RegionName], removed: &[RegionName]) -> String {
    let names = |names: &[RegionName]| {
        let names: Vec<&str> = names.iter().map(RegionName::as_str).collect();
        names.join(", ")
    };
    match (added, removed) {
        ([], []) => "the topology changed".to_owned(),
        (added, []) => format!("{} joined", names(added)),
        ([], removed) => format!("{} left", names(removed)),
        (added, removed) => format!("{} joined, {} left", names(added), names(removed)),
    }
}
