//! Starts and ends partial failures.

use std::fs;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Context as _;
use atoll_dice::Dice;
use atoll_testkit::copy_directory;
use atoll_testkit::proxy::{Conditions, Passage, WayConditions};
use serde_json::{Value, json};

use super::overload::Overload;
use super::scenario::{Incident, Scenario};
use crate::clients::Floor;
use crate::cluster::{Cluster, Node};
use crate::settle::patiently;
use crate::shape::NodeId;

/// Longer than any scenario.
const HUNG_SYNC: Duration = Duration::from_secs(600);
const SLOW_SYNC: Duration = Duration::from_secs(2);
/// Beyond the nodes' `maxClockSkew`.
const CLOCK_SHIFT_MS: i64 = 75_000;
/// How much of the clients' work a stale disk lacks.
const STALE_BY: Duration = Duration::from_secs(5);

/// A fault in progress.
pub(super) struct Injected {
    /// What was drawn, for the journal.
    pub(super) detail: String,
    pub(super) hung: Vec<NodeId>,
    _overload: Option<Overload>,
}

pub(super) async fn start(
    floor: &Floor,
    incident: Incident,
    dice: &mut Dice,
) -> anyhow::Result<Injected> {
    let (
        cluster,
        Incident {
            scenario,
            region,
            peer,
        },
    ) = (&*floor.cluster, incident);
    let leader = patiently(async || {
        cluster
            .leader_of(region)
            .await
            .context("the region has no Raft leader")
    })
    .await?;
    let nodes = cluster.nodes_of(region);
    let followers = Vec::from_iter(nodes.iter().filter(|node| node.id != leader));
    let cut = WayConditions::cut(*dice.pick(&[Passage::Held, Passage::Swallowed]));
    let crosses_border = |from, to| (from == region) != (to == region);
    let (mut hung, mut overload) = (Vec::new(), None);
    let detail = match scenario {
        Scenario::HungSyncs | Scenario::HungLeaderSyncs => {
            hung.extend(
                nodes
                    .iter()
                    .map(|node| node.id)
                    .filter(|id| scenario == Scenario::HungSyncs || *id == leader),
            );
            hung.iter()
                .try_for_each(|id| cluster.preload.delay_syncs(*id, HUNG_SYNC))?;
            format!("syncs hang on {} of {} nodes", hung.len(), nodes.len())
        }
        Scenario::SlowSyncs => {
            nodes
                .iter()
                .try_for_each(|node| cluster.preload.delay_syncs(node.id, SLOW_SYNC))?;
            format!("each sync takes {SLOW_SYNC:?}")
        }
        Scenario::QuorumLoss => {
            for node in followers {
                node.process.lock().await.kill()?;
            }
            "all followers are killed".to_owned()
        }
        Scenario::RegionPartition => disturb(cluster, cut, crosses_border),
        Scenario::PairPartition => disturb(cluster, cut, |from, to| {
            [(from, to), (to, from)].contains(&(region, peer))
        }),
        Scenario::OneWayPartition => disturb(cluster, cut, |from, to| (from, to) == (region, peer)),
        Scenario::SlowLink => {
            let slow = WayConditions {
                delay: dice.ms(500, 2000),
                bytes_per_second: Some(4 << 10),
                ..WayConditions::default()
            };
            disturb(cluster, slow, crosses_border)
        }
        Scenario::WrongClock => {
            let shift = *dice.pick(&[CLOCK_SHIFT_MS, -CLOCK_SHIFT_MS]);
            floor
                .clocks_wrong_until_ms
                .store(u64::MAX, Ordering::Relaxed);
            restart_with(nodes, |config| {
                config["testing"] = json!({"clockShiftMs": shift});
            })
            .await?;
            format!("the clock is off by {shift} ms")
        }
        Scenario::OldConfig => {
            let mut old = crate::collections::declared();
            old.retain(|collection| collection["writes"]["at"] != "Majority");
            restart_with(nodes, |config| config["collections"] = json!(old)).await?;
            "the Majority collections are missing".to_owned()
        }
        Scenario::StaleDisk => {
            let node = *dice.pick(&followers);
            roll_back(node).await?;
            format!("{} runs on an earlier copy", node.id.name())
        }
        Scenario::CpuOverload => {
            overload = Some(Overload::start()?);
            "all cores are busy".to_owned()
        }
    };
    Ok(Injected {
        detail: format!("{detail}; the Raft leader was {}", leader.name()),
        hung,
        _overload: overload,
    })
}

/// Also undoes a fault that was only partly injected.
pub(super) async fn heal(floor: &Floor, incident: Incident) -> anyhow::Result<()> {
    if incident.scenario == Scenario::WrongClock {
        // Timestamps from the wrong clock can be in the future for this long.
        let until = floor.now_ms() + CLOCK_SHIFT_MS.unsigned_abs();
        floor.clocks_wrong_until_ms.store(until, Ordering::Relaxed);
    }
    let cluster = &floor.cluster;
    let nodes = cluster.nodes_of(incident.region);
    nodes
        .iter()
        .try_for_each(|node| cluster.preload.delay_syncs(node.id, Duration::ZERO))?;
    if matches!(
        incident.scenario,
        Scenario::WrongClock | Scenario::OldConfig
    ) {
        restart_with(nodes, |_| {}).await?;
    }
    for (_, proxy) in &cluster.links {
        // Queued bytes would keep their arrival times, which can be minutes away.
        if proxy.conditions().there.bytes_per_second.is_some() {
            proxy.heal();
            proxy.reset();
        }
    }
    cluster.heal().await
}

/// Applies `way` to the bytes from one region to another, whichever side opened the connection.
fn disturb(
    cluster: &Cluster,
    way: WayConditions,
    affects: impl Fn(usize, usize) -> bool,
) -> String {
    let between = |from, to| {
        if affects(from, to) {
            way
        } else {
            WayConditions::default()
        }
    };
    for (link, proxy) in &cluster.links {
        proxy.set(Conditions {
            there: between(link.from, link.to.region),
            back: between(link.to.region, link.from),
            refuses: false,
        });
    }
    match way.bytes_per_second {
        Some(rate) => format!("{rate} bytes/s, delayed by {:.1?}", way.delay),
        None => format!("bytes are {:?}", way.passage).to_lowercase(),
    }
}

/// Restarts the nodes together, with an edit to their original configuration.
async fn restart_with(nodes: &[Node], edit: impl Fn(&mut Value)) -> anyhow::Result<()> {
    for node in nodes {
        node.process.lock().await.kill()?;
    }
    for node in nodes {
        node.write_config(&edit)?;
        node.start().await?;
    }
    Ok(())
}

async fn roll_back(node: &Node) -> anyhow::Result<()> {
    let copy = node.data.with_extension("stale");
    node.process.lock().await.kill()?;
    copy_directory(&node.data, &copy)?;
    node.start().await?;
    node.ready().await?;
    tokio::time::sleep(STALE_BY).await;
    node.process.lock().await.kill()?;
    fs::remove_dir_all(&node.data)?;
    fs::rename(&copy, &node.data)?;
    Ok(node.start().await?)
}
