//! Health is reported truthfully: `doctor` names the failing region, and finds nothing in a healthy store.

use atoll_api::diagnosis;
use atoll_api::http::{Finding, Overview, RegionOverview, fault};
use atoll_core::VersionVector;
use serde_json::json;

use super::faults::Fault;
use super::host::Syncs;
use super::http::{Request, Response};
use super::liveness::Failing;
use super::plan::{AP, EU, REGIONS, US};
use super::runtime::{now_ms, sleep_ms};
use super::world::{Checked, World, ensure};
use crate::Violation;

/// The clients cause these findings on purpose.
const ABOUT_DATA: [&str; 2] = ["ConstraintBroken", "ConflictRateJump"];

/// What `atoll doctor` finds when given the address of one region.
async fn doctor(world: &World, region: usize) -> Checked<Vec<Finding>> {
    let mut response = Request::get("/v1/overview").send(world, region).await;
    if response.body.contains(fault::SLOW_LINK) {
        let patient = Request::get("/v1/overview?waitForSlowLinks=true").timeout_ms(60_000);
        response = patient.send(world, region).await;
    }
    let name = REGIONS[region].to_owned();
    let view = if response.is_success() {
        serde_json::from_str(&response.body).map_err(Violation::broken)?
    } else {
        let silent = RegionOverview {
            region: name.clone(),
            error: Some(response.to_string()),
            ..RegionOverview::default()
        };
        Overview {
            regions: vec![silent],
            ..Overview::default()
        }
    };
    let mut overview = diagnosis::together(vec![view], &[name], &[]);
    overview
        .findings
        .retain(|finding| !ABOUT_DATA.contains(&finding.name.as_str()));
    // Behind a slow link, `doctor` may know only that the region's status is missing. Other faults need a specific finding.
    let findings = if world.plan.fault == Fault::SlowLink {
        diagnosis::findings_or_unknown(&overview)
    } else {
        overview.findings
    };
    world.log(&format!("doctor finds {:?}", headlines(&findings)));
    Ok(findings)
}

fn headlines(findings: &[Finding]) -> Vec<String> {
    findings
        .iter()
        .map(|one| format!("{} {}: {}", one.name, one.subject, one.summary))
        .collect()
}

pub(super) async fn check_healthy(world: &World, within_ms: u64) -> Checked {
    let deadline_ms = now_ms() + within_ms;
    loop {
        let findings = headlines(&doctor(world, world.pick(world.store.regions())).await?);
        if findings.is_empty() {
            return Ok(());
        }
        ensure(now_ms() < deadline_ms, "no-false-finding", || {
            format!("the store is healthy, but doctor finds {findings:?}")
        })?;
        sleep_ms(1000).await;
    }
}

pub(super) async fn check_during_fault(world: &World, failing: &Failing) {
    world.record(check_hung_nodes(world).await);
    world.record(check_findings(world, failing).await);
}

async fn check_findings(world: &World, failing: &Failing) -> Checked {
    let fault = world.plan.fault;
    let findings = doctor(world, world.pick([US, AP])).await?;
    let headlines = headlines(&findings);
    ensure(
        fault != Fault::TotalOutage || !findings.is_empty(),
        "unknown-is-not-healthy",
        || "no region responds, but doctor finds nothing".into(),
    )?;
    let symptom = match fault {
        Fault::HungDisk | Fault::HungLeaderDisk => Some("a disk in eu hangs".into()),
        _ => failing
            .describe()
            .filter(|_| world.store.regions().contains(&EU)),
    };
    if let Some(symptom) = symptom {
        // The subject of this finding is a collection, and its evidence lists the regions by definition.
        let differing = findings
            .iter()
            .filter(|one| fault == Fault::OldConfiguration && one.name == "CollectionsDiffer");
        let mut words = headlines
            .iter()
            .chain(differing.flat_map(|one| &one.evidence))
            .flat_map(|line| line.split(|c: char| !c.is_alphabetic()));
        let is_named = words.any(|word| word == "eu");
        // Behind a slow link, a backlog drains and a restarted region reconnects while the fault lasts.
        ensure(
            is_named || (fault == Fault::SlowLink && failing.has_recovered(world).await),
            "doctor-names-the-region",
            || format!("doctor finds {headlines:?}, although {symptom}"),
        )?;
    }
    if fault == Fault::BackupRegionLoss {
        let is_helpful = |finding: &Finding| {
            finding.summary.contains("last restorable point")
                && finding
                    .remedies
                    .iter()
                    .any(|remedy| remedy.contains("backup.region"))
        };
        let response = Request::post("/v1/admin/backups", &json!({"name": "orphaned"}))
            .send(world, US)
            .await;
        ensure(
            findings.iter().any(is_helpful) && response.body.contains("backup.region"),
            "stopped-backups-are-reported",
            || {
                format!(
                    "the backup region is evicted, but doctor finds {headlines:?}, and a backup gets {response}"
                )
            },
        )?;
    }
    Ok(())
}

async fn check_hung_nodes(world: &World) -> Checked {
    for host in world
        .store
        .members()
        .filter(|host| matches!(host.syncs.get(), Syncs::Hung { .. }))
    {
        let ready = Request::get("/readyz")
            .timeout_ms(500)
            .send_to(world, host)
            .await
            .status;
        let status = Request::get("/v1/status")
            .timeout_ms(500)
            .send_to(world, host)
            .await;
        let available = status.json()["majority"]["available"] == true;
        let is_truthful = ready == 503
            && status.is_success()
            && !(available && world.plan.fault == Fault::HungDisk);
        ensure(is_truthful, "hung-node-is-not-ready", || {
            format!(
                "the disk of {} hangs: /readyz is {ready}, /v1/status is {}, and majority.available is {available}",
                host.name, status.status
            )
        })?;
    }
    Ok(())
}

/// A forced removal reports the true loss, or says that its number is only a lower bound.
pub(super) fn check_reported_loss(
    world: &World,
    written: &VersionVector,
    response: &Response,
) -> Checked {
    let kept = world.store.ever_applied();
    let lost: u64 = written
        .iter()
        .map(|(replica, last)| last.saturating_sub(kept.get(replica)))
        .sum();
    let report = response.json();
    let is_lower_bound = report["lostIsExact"] == false
        && report["lost"].as_u64().is_some_and(|known| known <= lost);
    ensure(
        report["lost"] == lost || is_lower_bound,
        "loss-is-reported",
        || format!("{lost} entries are lost, but the removal reports {report}"),
    )
}
