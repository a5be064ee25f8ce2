//! The second phase: one partial failure at a time, with checks of liveness and diagnosis while it lasts.

mod diagnosis;
mod inject;
mod leaks;
mod liveness;
mod overload;
mod scenario;

use std::fs;
use std::time::Duration;

use anyhow::Context as _;
use atoll_dice::Dice;
use http::Method;
use tokio::task::JoinSet;

use self::inject::Injected;
use self::liveness::available;
use self::overload::Terms;
use self::scenario::Incident;
pub(crate) use self::scenario::{Scenario, plan};
use crate::call::Call;
use crate::calm::ExpectedErrors;
use crate::clients::Floor;
use crate::cluster::Cluster;
use crate::faults::Ways;
use crate::journal::Journal;
use crate::mischief::declaration;
use crate::selection::name;
use crate::settle::patiently;
use crate::shape::region_name;

/// More than twice the liveness bound, so that one lucky success does not satisfy it.
const FAULT_LENGTH: Duration = Duration::from_secs(2 * liveness::BOUND.as_secs() + 4);

#[derive(Default)]
pub(crate) struct Played {
    /// One line for each scenario.
    pub(crate) summaries: Vec<String>,
    pub(crate) expected_errors: ExpectedErrors,
}

pub(crate) async fn play(
    floor: &Floor,
    journal: &Journal,
    seed: u64,
    scenarios: &[Scenario],
) -> Played {
    let (cluster, mut dice, mut played) = (&*floor.cluster, Dice::new(seed), Played::default());
    let mesh = declaration(cluster.shape, Ways::AllToAll);
    let declared = patiently(async || Ok(cluster.nodes[0].client.put_topology(&mesh).await?)).await;
    journal.require("recovery", declared.context("cannot declare a full mesh"));
    journal.require("recovery", available(floor, journal).await);
    for (number, &scenario) in scenarios.iter().enumerate() {
        let leader = journal
            .require("recovery", consensus_leader(cluster).await)
            .unwrap_or(0);
        let incident = aim(
            scenario,
            leader,
            scenarios[..number].contains(&scenario),
            cluster.shape.regions,
            &mut dice,
        );
        let logs = ExpectedErrors::begin(cluster.nodes_of(incident.region));
        let evidence = format!("{number}-{}", name(&scenario));
        let injected = inject::start(floor, incident, &mut dice)
            .await
            .context(incident);
        if let Some(injected) = journal.require("injection", injected) {
            journal.note(&format!(
                "{incident}: {}; {} led consensus",
                injected.detail,
                region_name(leader)
            ));
            let known = journal.violations().len();
            let summary = format!(
                "{incident}: {}",
                observe(floor, journal, incident, &injected).await
            );
            journal.note(&summary);
            played.summaries.push(summary);
            if journal.violations().len() > known {
                save_state(floor, journal, &evidence).await;
            }
        }
        let recovery = async {
            inject::heal(floor, incident).await?;
            available(floor, journal).await
        };
        if journal
            .require("recovery", recovery.await.context(incident))
            .is_none()
        {
            save_state(floor, journal, &format!("{evidence}-healed")).await;
        }
        if scenario.explains_errors() {
            played.expected_errors.end(logs);
        }
    }
    played
}

/// A fault first hits the region that leads consensus, where it does the most harm. Repetitions hit any region.
fn aim(
    scenario: Scenario,
    leader: usize,
    is_repeated: bool,
    regions: usize,
    dice: &mut Dice,
) -> Incident {
    let mut region = if is_repeated {
        dice.index(regions)
    } else {
        leader
    };
    let mut peer = (region + 1 + dice.index(regions - 1)) % regions;
    if scenario == Scenario::OneWayPartition && dice.one_in(2) {
        (region, peer) = (peer, region);
    }
    Incident {
        scenario,
        region,
        peer,
    }
}

/// Checks the store while the fault lasts, and returns a summary.
async fn observe(
    floor: &Floor,
    journal: &Journal,
    incident: Incident,
    injected: &Injected,
) -> String {
    let (cluster, scenario, since_ms) = (&*floor.cluster, incident.scenario, floor.now_ms());
    let (timelines, terms) = tokio::join!(
        liveness::watch(floor, FAULT_LENGTH),
        Terms::watch(cluster, FAULT_LENGTH)
    );
    let required = timelines
        .iter()
        .filter(|(probe, _)| incident.requires(**probe, cluster.shape));
    for (probe, timeline) in required.clone() {
        if let Some(outage) = timeline.violation(FAULT_LENGTH) {
            journal.violation(
                "liveness",
                &format!("{incident} since {since_ms} ms: {probe}: {outage}"),
            );
        }
    }
    let longest = required
        .map(|(probe, timeline)| (timeline.longest_outage(FAULT_LENGTH).1, probe))
        .max();
    let mut summary = Vec::from_iter(
        longest.map(|(length, probe)| format!("longest wait {length:.1?} ({probe})")),
    );
    summary.push(terms.summary());
    let keeps_failing = timelines
        .values()
        .any(|timeline| timeline.keeps_failing(FAULT_LENGTH));
    if scenario == Scenario::CpuOverload {
        for violation in terms.violations() {
            journal.violation(
                "leaders",
                &format!("{incident} since {since_ms} ms: {violation}"),
            );
        }
    } else if scenario.hangs_syncs() || scenario == Scenario::SlowSyncs || keeps_failing {
        let finding = journal.require(
            "diagnosis",
            diagnosis::doctor(cluster, incident).await.context(incident),
        );
        summary.extend(finding.map(|finding| format!("doctor: {finding}")));
    }
    for id in &injected.hung {
        journal.require(
            "readiness",
            diagnosis::hung_node(cluster.node(*id), scenario)
                .await
                .context(incident),
        );
    }
    journal.require(
        "leaks",
        leaks::check(cluster, incident, since_ms)
            .await
            .context(incident),
    );
    summary.join("; ")
}

async fn consensus_leader(cluster: &Cluster) -> anyhow::Result<usize> {
    patiently(async || {
        let status = Call::new(Method::GET, "/v1/status")
            .fetch(&cluster.nodes[0])
            .await?;
        let leader = status["majority"]["leader"].as_str().unwrap_or_default();
        let region =
            (0..cluster.shape.regions).find(|region| leader.starts_with(region_name(*region)));
        region.with_context(|| format!("consensus has no leader: {}", status["majority"]))
    })
    .await
}

/// Saves every node's view of the store, which healing would erase.
async fn save_state(floor: &Floor, journal: &Journal, name: &str) {
    let directory = floor.cluster.directory.join("state").join(name);
    let mut requests = JoinSet::new();
    for id in floor.cluster.shape.node_ids() {
        for route in ["status", "overview"] {
            let (floor, directory) = (floor.clone(), directory.clone());
            requests.spawn(async move {
                let reply = Call::new(Method::GET, format!("/v1/{route}"))
                    .send(floor.cluster.node(id))
                    .await;
                fs::create_dir_all(&directory)?;
                fs::write(
                    directory.join(format!("{}.{route}.json", id.name())),
                    serde_json::to_vec_pretty(&reply)?,
                )
            });
        }
    }
    journal.note(
        &match requests.join_all().await.into_iter().find_map(Result::err) {
            None => format!("the status of all nodes is in {}", directory.display()),
            Some(error) => format!("cannot save the status of the nodes: {error}"),
        },
    );
}
