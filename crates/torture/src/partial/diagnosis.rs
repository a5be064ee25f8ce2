//! Checks what the store reports about itself during a fault.

use std::time::Duration;

use anyhow::{bail, ensure};
use atoll_api::diagnosis::Kind;
use atoll_api::http::Finding;
use http::Method;

use super::scenario::{Incident, Scenario};
use crate::call::Call;
use crate::cluster::{Cluster, Node};
use crate::shape::region_name;

/// Runs `atoll doctor` against another region, and returns the finding that names the failing one.
pub(super) async fn doctor(cluster: &Cluster, incident: Incident) -> anyhow::Result<String> {
    let (region, mut outputs) = (region_name(incident.region), Vec::new());
    for node in cluster.nodes_of(incident.peer).iter().cycle().take(3) {
        let output = cluster
            .command(node, &["doctor", "--output", "json"])
            .await?;
        let findings: Vec<Finding> = serde_json::from_slice(&output.stdout).unwrap_or_default();
        if let Some(finding) = findings
            .iter()
            .find(|finding| names(finding, region) && explains(finding, incident.scenario))
            && !output.status.success()
        {
            return Ok(format!("{} {}", finding.name, finding.subject));
        }
        let summaries = Vec::from_iter(
            findings
                .iter()
                .map(|finding| (&finding.name, &finding.summary)),
        );
        let errors = String::from_utf8_lossy(&output.stderr);
        outputs.push(format!(
            "at {}: {}, findings {summaries:?} {errors}",
            node.id.name(),
            output.status
        ));
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    bail!(
        "doctor does not explain the fault in {region}: {}",
        outputs.join("; ")
    )
}

/// A node with a hung disk still responds, and is not ready.
pub(super) async fn hung_node(node: &Node, scenario: Scenario) -> anyhow::Result<()> {
    let reply = Call::new(Method::GET, "/readyz").send(node).await;
    ensure!(reply.status == Some(503), "/readyz must be 503: {reply:?}");
    let status = Call::new(Method::GET, "/v1/status").fetch(node).await?;
    ensure!(
        scenario != Scenario::HungSyncs || status["majority"]["available"].as_bool() != Some(true),
        "{} reports majority.available, although all disks of its region hang",
        node.id.name()
    );
    Ok(())
}

/// Behind a slow link, `doctor` may know only that the region's status is missing.
fn explains(finding: &Finding, scenario: Scenario) -> bool {
    if scenario.hangs_syncs() {
        finding.name == Kind::DiskStalled.as_str()
    } else {
        scenario == Scenario::SlowLink || finding.name != Kind::HealthUnknown.as_str()
    }
}

/// Evidence and remedies do not count, because they mention healthy regions too.
fn names(finding: &Finding, region: &str) -> bool {
    let mut words = [&finding.subject, &finding.summary]
        .into_iter()
        .flat_map(|text| text.split(|c: char| !c.is_alphanumeric()));
    words.any(|word| word == region)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vague_finding_explains_only_a_slow_link() {
        for (name, scenario, expected) in [
            ("DiskStalled", Scenario::HungSyncs, true),
            ("ConsensusStalled", Scenario::HungSyncs, false),
            ("DiskSlow", Scenario::SlowSyncs, true),
            ("HealthUnknown", Scenario::SlowSyncs, false),
            ("HealthUnknown", Scenario::SlowLink, true),
        ] {
            let finding = Finding {
                name: name.into(),
                ..Finding::default()
            };
            assert_eq!(explains(&finding, scenario), expected, "{name}");
        }
    }

    #[test]
    fn a_region_is_named_only_by_a_whole_word_in_the_subject_or_summary() {
        let finding = Finding {
            subject: "eu-1".into(),
            summary: "consensus has stopped".into(),
            evidence: vec!["ap responds".into()],
            ..Finding::default()
        };
        assert_eq!(
            ["eu", "us", "ap"].map(|region| names(&finding, region)),
            [true, false, false]
        );
    }
}
