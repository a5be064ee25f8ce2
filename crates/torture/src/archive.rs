//! Archives the store to a folder during the faults, and checks that a store restored from it has the same data.

use anyhow::{Context as _, ensure};
use atoll_testkit::Port;
use serde_json::json;

use crate::cluster::{Cluster, Node};
use crate::collections;
use crate::end::first_difference;
use crate::features::Workload;
use crate::settle::{self, patiently};
use crate::shape::{NodeId, region_name};

const BACKUP: &str = "after-faults";

pub(crate) async fn enable(cluster: &Cluster) -> anyhow::Result<()> {
    std::fs::create_dir_all(cluster.directory.join("archive"))?;
    let settings = json!({
        "backup": {"to": url(cluster), "region": region_name(0)},
        "backupPolicy": {"anyRegion": true},
    });
    cluster.patch_settings(&settings).await
}

/// Clients must have stopped.
pub(crate) async fn check(cluster: &Cluster) -> anyhow::Result<()> {
    let original = &cluster.nodes[0];
    for command in [&["backup", "create", BACKUP][..], &["backup", "verify"]] {
        let output = cluster.command(original, command).await?;
        ensure!(
            output.status.success(),
            "atoll {}: {output:?}",
            command.join(" ")
        );
    }
    let restored = restore(cluster)
        .await
        .context("cannot restore the archive; see restored/")?;
    let stable = Workload::ALL
        .into_iter()
        .filter(|workload| workload.is_stable());
    let names = Vec::from_iter(stable.map(Workload::collection).chain(collections::ALL));
    let expected = settle::keys(&original.reader, &names).await?;
    let found = patiently(async || settle::keys(&restored.reader, &names).await).await?;
    match first_difference(&expected, &found) {
        Some(difference) => {
            anyhow::bail!("the store and its restored copy differ at key {difference}")
        }
        None => Ok(()),
    }
}

async fn restore(cluster: &Cluster) -> anyhow::Result<Node> {
    let directory = cluster.directory.join("restored");
    std::fs::create_dir_all(&directory)?;
    let config = json!({
        "store": {"name": "restored", "id": "00000000000a7012"},
        "restoreFrom": {"url": url(cluster), "backup": BACKUP},
        "collections": collections::declared(),
    });
    let node = Node::new(
        NodeId {
            region: 0,
            place: 0,
        },
        Port::take(),
        config,
        &cluster.program,
        &directory,
    )?;
    node.start().await?;
    node.ready().await?;
    Ok(node)
}

fn url(cluster: &Cluster) -> String {
    format!("file://{}/archive", cluster.directory.display())
}
