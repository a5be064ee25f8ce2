//! This node's view of the store's regions: which are members, where they are, and which are reachable.
//!
//! The view combines the configuration file, the log and gossip. It proposes nothing; `members` changes the membership.

mod concern;
pub mod visitors;

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, future};

use atoll_api::http::{MemberList, MemberStatus};
use atoll_api::manifest;
use atoll_core::member::Member;
use atoll_core::topology::{LinkedRegion, Role};
use atoll_core::{Level, MemberState, RegionName};
use atoll_node_host::config::PeerConfig;
use atoll_node_host::host::Host;
use atoll_node_raft::write_error::WriteError;
use atoll_replication::membership::{Joining, Standing};
use atoll_replication::topology::CheckedTopology;
use atoll_store::Catalog;

use crate::peers::Peers;
use crate::peers::board::LinkBoard;
use crate::peers::declared::Declared;
use crate::raft_node::RaftNode;
use crate::remote::{ANSWER_WITHIN, ask_any};

/// The store's regions, as this node knows them.
pub struct MemberView {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    peers: Arc<Peers>,
    board: Arc<LinkBoard>,
    /// The topology of the configuration file.
    pub(crate) declared: Declared,
    /// The peers in the configuration file.
    configured: Vec<RegionName>,
    /// What was known while this region joins.
    joining: Mutex<Joining>,
}

impl MemberView {
    /// Fails if the configured topology is invalid.
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        peers: &Arc<Peers>,
        board: &Arc<LinkBoard>,
    ) -> Result<Arc<Self>, String> {
        Ok(Arc::new(MemberView {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            peers: Arc::clone(peers),
            board: Arc::clone(board),
            declared: Declared::by(&host.config)?,
            configured: host.configured_peers().collect(),
            joining: Mutex::default(),
        }))
    }

    /// Asks something of how members stand, as this node knows them.
    pub(crate) fn standing<T>(&self, ask: impl FnOnce(&Standing<'_>) -> T) -> T {
        let (catalog, applied) = (self.raft.catalog(), self.raft.vector());
        let knowledge = self.peers.knowledge();
        ask(&Standing {
            me: self.raft.replica(),
            level: catalog.level,
            configured: &self.configured,
            declared_topology: catalog.declared_topology.as_ref(),
            members: &catalog.regions,
            applied: &applied,
            knowledge: &knowledge,
        })
    }

    /// The state to which this region may go on by itself.
    pub(crate) fn next_state(&self) -> Option<MemberState> {
        let lag_max = self.host.config.objectives.max_lag.as_duration();
        let now = self.host.clock.elapsed();
        let mut joining = self.joining();
        self.standing(|standing| standing.next(&mut joining, lag_max, now))
    }

    pub(crate) fn joining(&self) -> MutexGuard<'_, Joining> {
        let joining = self.joining.lock();
        joining.unwrap_or_else(PoisonError::into_inner)
    }

    /// The topology to go by: the log's, once it has one that knows this region; the file's until then.
    pub(crate) fn declared(&self) -> Declared {
        let catalog = self.raft.catalog();
        let declared_topology = catalog
            .declared_topology
            .as_ref()
            .map(|agreed| &agreed.declared_topology);
        let mine = declared_topology.filter(|declared_topology| {
            declared_topology
                .region(&self.raft.identity.region)
                .is_some()
        });
        match mine.map(CheckedTopology::try_from) {
            Some(Ok(topology)) => Declared::Topology(topology),
            Some(Err(_)) | None => self.declared.clone(),
        }
    }

    /// Where a region's nodes are: first as the file says, then as the log's topology does.
    pub fn addresses_of(&self, region: &RegionName) -> Vec<String> {
        let catalog = self.raft.catalog();
        let known = declared_region(&catalog, region);
        let mut peers = self.host.config.peers.iter();
        let peer = peers.find(|peer| peer.region == region.as_str());
        let mut endpoints = peer.map_or_else(Vec::new, PeerConfig::addresses);
        for endpoint in known.iter().flat_map(|known| &known.endpoints) {
            if !endpoints.contains(endpoint) {
                endpoints.push(endpoint.clone());
            }
        }
        endpoints
    }

    /// Whether this region takes writes: as its topology says, and its file until there is one.
    pub(crate) fn role(&self) -> manifest::Role {
        let catalog = self.raft.catalog();
        let mine = declared_region(&catalog, &self.raft.identity.region);
        mine.map_or(self.host.config.role, |region| role_in_api(region.role))
    }

    /// Refuses writes of clients where the region is to follow only. What it writes itself goes on.
    pub(crate) fn takes_writes(&self) -> Result<(), WriteError> {
        if self.role() == manifest::Role::Leader {
            return Ok(());
        }
        let catalog = self.raft.catalog();
        let regions = catalog
            .declared_topology
            .iter()
            .flat_map(|agreed| &agreed.declared_topology.regions);
        let leaders = regions.filter(|region| region.role == Role::Leader);
        let leaders: Vec<&str> = leaders.map(|region| region.name.as_str()).collect();
        // What others are to do is in their own files, until there is a topology.
        let to = match leaders.as_slice() {
            [] => "another region".to_owned(),
            leaders => leaders.join(" or "),
        };
        Err(WriteError::ReadOnly { to })
    }

    pub(crate) fn is_declared(&self, catalog: &Catalog, region: &RegionName) -> bool {
        match &catalog.declared_topology {
            Some(agreed) => agreed.declared_topology.region(region).is_some(),
            None => self
                .host
                .config
                .region_names()
                .any(|name| name == region.as_str()),
        }
    }

    /// The members that were removed in their absence, and are expected back.
    pub(crate) fn let_go<'a>(&'a self, catalog: &'a Catalog) -> impl Iterator<Item = &'a Member> {
        catalog.regions.removed_for_now().filter(|member| {
            catalog.level >= Level::REJOINING && self.is_declared(catalog, &member.region)
        })
    }

    pub(crate) fn is_let_go(&self, catalog: &Catalog, member: &Member) -> bool {
        self.let_go(catalog)
            .any(|one| one.replica == member.replica)
    }

    /// Whether no way leads to a region, as the leader sees it.
    pub fn is_away(&self, region: &RegionName) -> bool {
        let topology = self.board.topology();
        // Sides do not overlap, so a third region's failed link can separate two regions that hear each other.
        let is_linked = || {
            let (knowledge, me) = (self.peers.knowledge(), &self.raft.identity.region);
            knowledge.hears(me, region) && knowledge.hears(region, me)
        };
        topology.is_some_and(|topology| {
            topology
                .sides
                .iter()
                .skip(1)
                .flatten()
                .any(|name| name == region.as_str())
                && !is_linked()
        })
    }

    /// Whether this region joins a store that is there when it announces itself: its file says so, or others know it
    /// from before its data was lost. It must not write then before it has seen what they have: values that it had
    /// deleted would come back.
    pub async fn joins(&self) -> bool {
        let is_new = self.raft.vector().get(self.raft.replica()) == 0;
        self.is_joiner()
            || is_new && (self.raft.published.is_salvaging() || self.had_a_former_life().await)
    }

    /// Whether its file says that it joins, or the log does.
    pub(crate) fn is_joiner(&self) -> bool {
        let state = self.raft.catalog().regions.state(self.raft.replica());
        self.host.config.join || state == Some(MemberState::Joining)
    }

    /// Asks all other regions. Those that do not answer in time keep nobody from founding a store.
    async fn had_a_former_life(&self) -> bool {
        let asked = self.host.config.peers.iter().filter_map(|peer| {
            let dialer = self.host.dialer_to(&peer.region.parse().ok()?);
            let ask = async move { ask_any(&peer.addresses(), &dialer, ANSWER_WITHIN).await };
            Some(ask)
        });
        let asked: FuturesUnordered<_> = asked.collect();
        let mut answers = pin!(asked.filter_map(future::ready));
        while let Some(list) = answers.next().await {
            if let Some(life) = self.former_life(&list) {
                let (region, known_by) = (&self.raft.identity.region, &list.region);
                let number = if life.name == life.region { "~1" } else { "" };
                tracing::warn!(
                    %region,
                    known_by,
                    "this region previously existed with other data and is rejoining. Writes are rejected until the old \
                     incarnation is retired: run `atoll region remove {}{number} --force` against another region",
                    life.name
                );
                return true;
            }
        }
        false
    }

    fn former_life<'a>(&self, list: &'a MemberList) -> Option<&'a MemberStatus> {
        let (store, me) = (
            self.raft.identity.store.to_string(),
            self.raft.replica().to_string(),
        );
        let is_it = |member: &&MemberStatus| {
            member.region == self.raft.identity.region.as_str() && member.replica != me
        };
        let mut members = list.members.iter();
        members.rfind(is_it).filter(|_| list.store == store)
    }
}

pub(crate) fn role_in_api(role: Role) -> manifest::Role {
    match role {
        Role::Leader => manifest::Role::Leader,
        Role::ReadOnly => manifest::Role::ReadOnly,
    }
}

/// A region's entry in the topology of the log.
pub(crate) fn declared_region<'a>(
    catalog: &'a Catalog,
    region: &RegionName,
) -> Option<&'a LinkedRegion> {
    let agreed = catalog.declared_topology.as_ref()?;
    agreed.declared_topology.region(region)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    #[tokio::test]
    async fn the_configuration_applies_until_the_log_has_a_topology() {
        let eu = Fixture::new().await;
        let (members, catalog) = (&eu.members, eu.raft.catalog());
        assert!(members.is_declared(&catalog, &"eu".parse().unwrap()));
        assert!(!members.is_declared(&catalog, &"us".parse().unwrap()));
        assert_eq!(members.role(), manifest::Role::Leader);
        assert!(!members.joins().await);
    }
}
