//! The whole store, asked from here: all regions at once, within four seconds, at most once a second for all who want to
//! know. What is wrong with it is decided by [`atoll_api::diagnosis`].

pub(crate) mod joining;
mod patience;
mod probe;

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future;
use tokio::time::Instant;

use atoll_api::diagnosis;
use atoll_api::http::{
    Finding, LinkList, NodeList, Overview, RegionOverview, Status, StatusWithChores, fault,
};
use atoll_client::{ClientError, NodeClient};
use atoll_core::RegionName;

pub use self::joining::lacks_collections;
use self::patience::{Patience, marking_slow};
use self::probe::{is_link_up, probe};
use crate::node::LocalRegion;
use crate::overview_cache::discard_if_stale;
use crate::peers::board::Link;
use crate::remote::fetch_until;

/// For how the nodes are; then for links and nodes, which their leader knows.
const STATUS_WITHIN: Duration = Duration::from_millis(1_200);
const REST_WITHIN: Duration = Duration::from_millis(700);
/// The default overview has a deadline, so progress extends its requests only this far.
const EXTENDED_UP_TO: Duration = Duration::from_millis(3_000);
const RELAYED_WITHIN: Duration = Duration::from_millis(1_400);

impl LocalRegion {
    /// All regions as they are now, and what is wrong.
    pub async fn overview(&self) -> Arc<Overview> {
        self.survey(Patience::Brief).await
    }

    /// Like [`LocalRegion::overview`], but waits for responses that are arriving over a slow link.
    pub async fn patient_overview(&self) -> Arc<Overview> {
        self.survey(Patience::Long).await
    }

    async fn survey(&self, patience: Patience) -> Arc<Overview> {
        let cache = match patience {
            Patience::Brief => &self.asking.last,
            Patience::Long => &self.asking.last_patient,
        };
        let mut last = cache.lock().await;
        discard_if_stale(&mut last);
        if let Some((_, overview)) = &*last {
            return Arc::clone(overview);
        }
        let regions = self.regions_to_ask();
        let asked = regions
            .iter()
            .map(|region| marking_slow(Box::pin(ask_by_any_route(self, region, patience))));
        let (regions, failing): (_, Vec<_>) = future::join_all(asked).await.into_iter().unzip();
        let mut overview = Overview {
            regions,
            findings: failing.concat(),
            ..Overview::default()
        };
        overview.findings = self.report(|| diagnosis::diagnose(&overview));
        let overview = Arc::new(overview);
        *last = Some((Instant::now(), Arc::clone(&overview)));
        overview
    }

    /// The next overview shows what has just changed.
    pub async fn forget_overview(&self) {
        *self.asking.last.lock().await = None;
    }

    /// With the chores that keep failing there.
    async fn ask(&self, region: &RegionName, patience: Patience) -> (RegionOverview, Vec<Finding>) {
        let is_own = *region == self.raft.identity.region;
        let addresses = other_nodes(self, region);
        let client = self.client_to(region);
        let until = Some(Instant::now() + patience.total_max(EXTENDED_UP_TO));
        let ask = |within| statuses(&client, &addresses, patience.stall_max(within), until);
        let (mut answers, is_unresponsive) =
            Box::pin(probe(ask, || is_link_up(self, region))).await;
        if is_own {
            answers.insert(
                0,
                (self.raft.me.address.clone(), Ok(self.status_with_chores())),
            );
        }
        let said = answers.iter().flat_map(|(_, answer)| answer);
        let failing = said
            .flat_map(|one| {
                [
                    diagnosis::contested_users(one),
                    diagnosis::overlapping_subjects(one),
                    diagnosis::stalled_consensus(one),
                    diagnosis::slow_disk(one),
                    diagnosis::slow_links(one),
                    diagnosis::unsellable_stock(one),
                    diagnosis::failing_chores(one),
                ]
                .concat()
            })
            .collect();
        let mut asked = Asked::sorted(region, answers);
        if is_unresponsive && asked.0.fault.is_none() {
            asked.0.fault = Some(fault::UNRESPONSIVE.to_owned());
        }
        let Some(server) = asked.answering() else {
            return (asked.0, failing);
        };
        if is_own && server == self.raft.me.address {
            if let (Some((_, leader)), false) = (self.raft.group.leader(), self.raft.group.leads())
            {
                // It was asked, and is not the one who speaks.
                let silent = format!("the leader of {region}, {leader}, does not respond");
                asked.0.error.get_or_insert(silent);
            }
            asked.0.links = self.links();
            put_nodes(&mut asked.0, self.node_list());
            return (asked.0, failing);
        }
        let within = patience.stall_max(REST_WITHIN);
        let (links, nodes) = future::join(
            fetch_until::<LinkList>(&client, &server, "/v1/links", within, until),
            fetch_until::<NodeList>(&client, &server, "/v1/nodes", within, until),
        )
        .await;
        asked.take(links, |region, list| region.links = list.links);
        asked.take(nodes, put_nodes);
        (asked.0, failing)
    }
}

/// The addresses of a region's nodes, except this node.
fn other_nodes(node: &LocalRegion, region: &RegionName) -> Vec<String> {
    if *region != node.raft.identity.region {
        return node.members.addresses_of(region);
    }
    let standings = node.raft.group.standings().into_iter();
    let others = standings.filter(|standing| standing.id != node.raft.group.me);
    others
        .map(|standing| node.raft.group.address_of(&standing.member))
        .collect()
}

/// The current status of each node of a region that responds in time.
pub async fn node_statuses(
    node: &LocalRegion,
    region: &RegionName,
    within: Duration,
) -> Vec<StatusWithChores> {
    let responses = statuses(
        &node.client_to(region),
        &other_nodes(node, region),
        within,
        None,
    )
    .await;
    let own = (*region == node.raft.identity.region).then(|| node.status_with_chores());
    responses
        .into_iter()
        .filter_map(|(_, status)| status.ok())
        .chain(own)
        .collect()
}

/// Asks through a relay if only the direct connection may have failed. A certificate or endpoint fault stays visible.
async fn ask_by_any_route(
    node: &LocalRegion,
    region: &RegionName,
    patience: Patience,
) -> (RegionOverview, Vec<Finding>) {
    let direct = Box::pin(node.ask(region, patience)).await;
    let is_unreachable = direct.0.status.is_none() && direct.0.fault.is_none();
    if !is_unreachable || node.members.is_away(region) || node.board.link_from(region) == Link::Up {
        return direct;
    }
    let relayed = node
        .relay
        .overview(region, patience.stall_max(RELAYED_WITHIN));
    tokio::time::timeout(patience.total_max(RELAYED_WITHIN), relayed)
        .await
        .ok()
        .flatten()
        .and_then(|body| serde_json::from_slice(&body).ok())
        .unwrap_or(direct)
}

/// This region's part of the overview, for a region that asks through a relay.
pub async fn encode_own(node: &LocalRegion) -> Option<Bytes> {
    let own = node.ask(&node.raft.identity.region, Patience::Brief).await;
    serde_json::to_vec(&own).ok().map(Bytes::from)
}

fn put_nodes(region: &mut RegionOverview, list: NodeList) {
    region.nodes = list.nodes;
    region.changing = list.changing;
}

/// What the other regions say of themselves, those that answer soon. A joining region waits longer for one active region.
pub(crate) async fn regions_statuses(inner: &LocalRegion) -> Vec<(RegionName, Status)> {
    let regions = inner.regions_to_ask();
    let others = regions
        .iter()
        .filter(|region| **region != inner.raft.identity.region);
    let asked = others.map(async |region| {
        let answers = statuses(
            &inner.client_to(region),
            &inner.members.addresses_of(region),
            STATUS_WITHIN,
            None,
        )
        .await;
        let speaks = Asked::sorted(region, answers).0.status?;
        Some((region.clone(), speaks))
    });
    let asked = future::join_all(asked).await;
    let mut responses: Vec<(RegionName, Status)> = asked.into_iter().flatten().collect();
    if !responses.iter().any(joining::is_active) {
        let late = Box::pin(joining::first_status(inner)).await;
        responses.extend(late);
    }
    responses
}

impl LocalRegion {
    /// Those that are declared, in that order; then other members, and those that have not come yet, by name.
    fn regions_to_ask(&self) -> Vec<RegionName> {
        let catalog = self.catalog();
        let mut regions = Vec::new();
        let members = catalog
            .regions
            .present()
            .map(|member| member.region.clone());
        let declared_topology = catalog
            .declared_topology
            .iter()
            .flat_map(|agreed| &agreed.declared_topology.regions);
        let declared = declared_topology.map(|region| region.name.clone());
        let was_member = |region: &RegionName| catalog.regions.replica(region).is_some();
        // One that was removed may stand in the file still.
        let configured = self
            .host
            .configured_peers()
            .filter(|region| !was_member(region));
        let own = std::iter::once(self.raft.identity.region.clone());
        let mut others: Vec<RegionName> = members.chain(own).chain(configured).collect();
        others.sort();
        for region in declared.chain(others) {
            if !regions.contains(&region) {
                regions.push(region);
            }
        }
        regions
    }

    pub(crate) fn client_to(&self, region: &RegionName) -> NodeClient {
        if *region == self.raft.identity.region {
            return self.raft.region_nodes.clone();
        }
        let clients = self.asking.regions.lock();
        let mut clients = clients.unwrap_or_else(PoisonError::into_inner);
        let client = clients
            .entry(region.clone())
            .or_insert_with(|| NodeClient::new(self.host.dialer_to(region), STATUS_WITHIN));
        client.clone()
    }
}

/// A region's answers so far.
struct Asked(RegionOverview);

impl Asked {
    /// The one who leads speaks for the region; where nobody does, the first who answers.
    fn sorted(
        region: &RegionName,
        answers: Vec<(String, Result<StatusWithChores, ClientError>)>,
    ) -> Asked {
        let mut asked = Asked(RegionOverview {
            region: region.to_string(),
            server: answers
                .first()
                .map_or_else(String::new, |(server, _)| server.clone()),
            ..RegionOverview::default()
        });
        let mut statuses = Vec::new();
        let mut silence = None;
        for (server, answer) in answers {
            match answer.map(|said| said.status) {
                Ok(status) if status.region == region.as_str() => statuses.push((server, status)),
                Ok(status) => {
                    asked.0.fault = Some(fault::WRONG_ENDPOINT.to_owned());
                    let store = status.store;
                    let detail = format!(
                        "{server} is region {} of store {store}: check the endpoint",
                        status.region
                    );
                    silence = Some(detail);
                }
                Err(error) => {
                    if let ClientError::Untrusted { fault, .. } = &error {
                        asked.0.fault = Some(fault.kind.name().to_owned());
                    }
                    let error = error.to_string();
                    if error.contains(diagnosis::CRASH_LOOP) {
                        asked.0.error = Some(error.clone());
                    }
                    silence.get_or_insert(error);
                }
            }
        }
        let leads = |(_, status): &(String, Status)| {
            // Versions that do not say so know of the topology only where they lead.
            status.leads.unwrap_or(status.topology.is_some())
        };
        let speaker = statuses.iter().position(leads).unwrap_or(0);
        if statuses.is_empty() {
            let silence = asked.0.error.take().or(silence);
            asked.0.error =
                Some(silence.unwrap_or_else(|| format!("no endpoint of {region} is known")));
            return asked;
        }
        let (server, status) = statuses.remove(speaker);
        if status.leader.is_none() && asked.0.error.is_none() {
            asked.0.error = Some(format!("region {region} currently has no leader"));
        }
        asked.0.server = server;
        asked.0.status = Some(status);
        asked.0.others = statuses.into_iter().map(|(_, status)| status).collect();
        asked
    }

    fn answering(&self) -> Option<String> {
        let answers = self.0.status.is_some();
        answers.then(|| self.0.server.clone())
    }

    fn take<T>(
        &mut self,
        answer: Result<T, ClientError>,
        put: impl FnOnce(&mut RegionOverview, T),
    ) {
        match answer {
            Ok(answer) => put(&mut self.0, answer),
            Err(error) => {
                self.0.error.get_or_insert(error.to_string());
            }
        }
    }
}

/// How each of a region's nodes says it is, all asked at once.
async fn statuses(
    client: &NodeClient,
    addresses: &[String],
    within: Duration,
    until: Option<Instant>,
) -> Vec<(String, Result<StatusWithChores, ClientError>)> {
    let answers = addresses.iter().map(async |address| {
        let answer = fetch_until(client, address, "/v1/status", within, until).await;
        (address.clone(), answer)
    });
    future::join_all(answers).await
}
