//! Checks that no traffic crosses a partition, using what the nodes report instead of the proxies' own counts.

use anyhow::{Context as _, ensure};
use atoll_api::http::LinkState;

use super::scenario::{Incident, Scenario};
use crate::call::Call;
use crate::cluster::Cluster;
use crate::collections::PROBES;
use crate::settle::patiently;
use crate::shape::region_name;

/// Call this at the end of a fault that began at `since_ms`.
pub(super) async fn check(
    cluster: &Cluster,
    incident: Incident,
    since_ms: u64,
) -> anyhow::Result<()> {
    let Incident {
        scenario,
        region,
        peer,
    } = incident;
    if scenario == Scenario::RegionPartition {
        for other in (0..cluster.shape.regions).filter(|other| *other != region) {
            no_new_write(cluster, region, other, since_ms).await?;
            no_new_write(cluster, other, region, since_ms).await?;
        }
    }
    // Writes legitimately arrive through a third region here.
    if scenario.is_between_two() {
        no_direct_link(cluster, region, peer).await?;
    }
    if scenario == Scenario::PairPartition {
        no_direct_link(cluster, peer, region).await?;
    }
    Ok(())
}

/// The liveness probes of each region keep writing the current time to that region's key.
async fn no_new_write(
    cluster: &Cluster,
    from: usize,
    to: usize,
    since_ms: u64,
) -> anyhow::Result<()> {
    let call = Call::get(PROBES, &format!("probe-{}", region_name(from)));
    let value = patiently(async || call.fetch(&cluster.nodes_of(to)[0]).await).await?;
    // The key is absent if the partition began before its first write had replicated.
    let written_ms = value.as_u64().unwrap_or(0);
    let source = patiently(async || call.fetch(&cluster.nodes_of(from)[0]).await).await?;
    let (from, to) = (region_name(from), region_name(to));
    ensure!(
        source.as_u64().is_some_and(|ms| ms > since_ms),
        "cannot check for a leak, because {from} wrote nothing during the partition"
    );
    ensure!(
        written_ms <= since_ms,
        "{to} has what {from} wrote at {written_ms} ms, but the partition began at {since_ms} ms"
    );
    Ok(())
}

async fn no_direct_link(cluster: &Cluster, from: usize, to: usize) -> anyhow::Result<()> {
    let list = patiently(async || {
        let leader = cluster
            .leader_of(to)
            .await
            .context("the region has no Raft leader")?;
        Ok(cluster.node(leader).client.links().await?)
    })
    .await?;
    let link = list
        .links
        .iter()
        .find(|link| link.from == region_name(from))
        .with_context(|| format!("the partitioned link is not listed: {:?}", list.links))?;
    ensure!(
        !matches!(link.state, LinkState::Streaming | LinkState::CatchingUp),
        "a link crosses the partition: {link:?}"
    );
    Ok(())
}
