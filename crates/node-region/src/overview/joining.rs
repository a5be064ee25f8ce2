//! A joining region learns its collections from the status of an active region, even over a slow link.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use atoll_api::http::{Status, StatusWithChores};
use atoll_client::NodeClient;
use atoll_core::{MemberState, RegionName};

use super::regions_statuses;
use crate::node::LocalRegion;
use crate::remote::fetch;

const SLOW_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether the region has joined without learning its collections. A join does not wait for them indefinitely.
pub fn lacks_collections(node: &LocalRegion) -> bool {
    let learning = &node.asking.learning;
    !learning.is_complete.load(Ordering::Relaxed)
        && (node.host.config.join || learning.was_joining.load(Ordering::Relaxed))
        && !node
            .host
            .config
            .collections
            .as_ref()
            .is_some_and(Vec::is_empty)
        && node.catalog().collections.is_empty()
        && !active_others(node).is_empty()
}

/// Keeps [`lacks_collections`] up to date. Every node calls this periodically.
pub(crate) async fn track_collections(node: &LocalRegion) {
    let learning = &node.asking.learning;
    learning
        .was_joining
        .fetch_or(node.members.is_joiner(), Ordering::Relaxed);
    let mut is_complete = !node.catalog().collections.is_empty();
    if lacks_collections(node) {
        let mut statuses = Box::pin(regions_statuses(node)).await;
        statuses.retain(is_active);
        is_complete =
            !statuses.is_empty() && statuses.iter().all(|(_, one)| one.collections.is_empty());
    }
    learning
        .is_complete
        .fetch_or(is_complete, Ordering::Relaxed);
}

/// The active regions that this region can learn its collections from. Empty once it has joined and has collections.
pub(crate) fn sources(node: &LocalRegion) -> Vec<RegionName> {
    let catalog = node.catalog();
    let is_learning = catalog.regions.state(node.replica()) == Some(MemberState::Joining)
        || (node.members.is_joiner() && catalog.collections.is_empty());
    if !is_learning {
        return Vec::new();
    }
    active_others(node)
}

fn active_others(node: &LocalRegion) -> Vec<RegionName> {
    node.catalog()
        .regions
        .present()
        .filter(|member| {
            member.state == MemberState::Active && member.region != node.raft.identity.region
        })
        .map(|member| member.region.clone())
        .collect()
}

pub(crate) fn is_active((_, status): &(RegionName, Status)) -> bool {
    status.state == Some(atoll_api::http::MemberState::Active)
}

/// The first response from the leader of one of the [`sources`]. A failed region does not delay it.
pub(super) async fn first_status(node: &LocalRegion) -> Option<(RegionName, Status)> {
    let mut requests = FuturesUnordered::new();
    for region in sources(node) {
        for address in node.members.addresses_of(&region) {
            // The shared clients have a short connect timeout.
            let client = NodeClient::new(node.host.dialer_to(&region), SLOW_TIMEOUT);
            requests.push(ask(client, region.clone(), address));
        }
    }
    while let Some(response) = requests.next().await {
        if response.as_ref().is_some_and(is_active) {
            return response;
        }
    }
    None
}

async fn ask(
    client: NodeClient,
    region: RegionName,
    address: String,
) -> Option<(RegionName, Status)> {
    let response = fetch::<StatusWithChores>(&client, &address, "/v1/status", SLOW_TIMEOUT).await;
    let status = response.ok()?.status;
    let is_leader = status.region == region.as_str() && status.leads != Some(false);
    is_leader.then_some((region, status))
}
