//! A node with a damaged table file starts empty, if others have its data. Otherwise it serves what it can read.
//!
//! ```text
//! damage is noted ─▶ others answer ─▶ the node exits ─▶ files go aside ─▶ as after a lost disk ─▶ salvage ─▶ files go
//! ```

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use atoll_client::{Dialer, NodeClient, progress};
use atoll_core::RegionName;
use atoll_store::damage::{self, SetAside, Spare};

use super::Recovery;
use crate::introduction;
use crate::state_rpc::{Peer, ReportPb, Request, Wants};
use atoll_node_host::chores;
use atoll_node_host::config::NodeConfig;

const LOOKED_AT_EVERY: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// At a start. Answers whether the files go aside when the directory is opened next.
pub async fn set_aside_if_damaged(
    config: &NodeConfig,
    dialer_to: impl Fn(&RegionName) -> Dialer,
) -> io::Result<bool> {
    let Some(file) = damage::noted(&config.data) else {
        return Ok(false);
    };
    let Some(spare) = find_spare(config, dialer_to).await else {
        return Ok(false);
    };
    tracing::warn!(
        file,
        ?spare,
        "a table file is corrupt; this node moves its files aside and starts empty"
    );
    damage::set_aside(&config.data, spare).map(|()| true)
}

/// Has the node fail once it is damaged and others can replace its data.
pub(crate) async fn watch(inner: Arc<Recovery>) {
    let mut has_told = false;
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        let Some(file) = inner.raft.damaged_file() else {
            continue;
        };
        if !std::mem::replace(&mut has_told, true) {
            tracing::error!(
                file,
                "a table file is corrupt; this node keeps running until other nodes that have its data are reachable"
            );
        }
        if find_spare(&inner.host.config, |region| inner.host.dialer_to(region))
            .await
            .is_some()
        {
            let file = inner.host.config.data.join(file);
            return inner.raft.published.fail(format!(
                "{} is corrupt. Restart this node to recover its data from other nodes",
                file.display()
            ));
        }
    }
}

/// Deals with the files that were set aside, once the node has its data again.
pub(crate) async fn clear_up(inner: Arc<Recovery>, waiting: Vec<SetAside>) {
    for aside in waiting {
        while !inner.raft.group.is_whole() {
            tokio::time::sleep(LOOKED_AT_EVERY).await;
        }
        let is_spent = aside.spare == Spare::Nodes || inner.salvage(&aside.folder).await;
        let end = move || {
            if is_spent {
                aside.remove()
            } else {
                aside.keep()
            }
        };
        if let Ok(Err(error)) = inner.host.surroundings.work.run(end).await {
            tracing::warn!(%error, "cannot clean up the corrupt files; leaving them in place");
        }
    }
    inner.raft.published.set_salvaging(false);
}

/// A majority of the region without this node; for a node that is alone, a region that would give its state.
async fn find_spare(
    config: &NodeConfig,
    dialer_to: impl Fn(&RegionName) -> Dialer,
) -> Option<Spare> {
    let (store, name) = (config.store_id().ok()?, config.node_name());
    if config.nodes.len() > 1 {
        let client = NodeClient::new(dialer_to(&config.region_name().ok()?), ANSWER_WITHIN);
        let others = config.nodes.iter().filter(|node| node.name != name);
        let answers =
            join_all(others.map(|node| introduction::introduce(&client, &node.address))).await;
        let sound = answers.iter().flatten().filter(|other| {
            other.store == store.to_string()
                && other.region == config.region
                && other.replica.is_some()
                && !other.lacks_data
        });
        return (sound.count() > config.nodes.len() / 2).then_some(Spare::Nodes);
    }
    let request = Request {
        store: store.0,
        region: config.region.clone(),
        replica: 0,
        wants: Some(Wants::Report(())),
        is_paused: false,
        pipeline: None,
    };
    for peer in &config.peers {
        let region = peer.region.parse().ok()?;
        let mut peer = Peer::at(dialer_to(&region), region, peer.addresses());
        if let Ok(Ok(ReportPb { .. })) = progress::timeout(ANSWER_WITHIN, peer.send(&request)).await
        {
            return Some(Spare::Regions);
        }
    }
    None
}
