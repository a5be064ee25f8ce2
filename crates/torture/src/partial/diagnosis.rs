//! Checks what the store reports about itself during a fault.

use std::time::Duration;

use anyhow::{bail, ensure};
use atoll_api::http::Finding;
use http::Method;

use super::scenario::Incident;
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
        if let Some(finding) = findings.iter().find(|finding| names(finding, region))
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
    bail!("doctor does not name {region}: {}", outputs.join("; "))
}

/// A node with a hung disk still responds, and is not ready.
pub(super) async fn hung_node(node: &Node) -> anyhow::Result<()> {
    let reply = Call::new(Method::GET, "/readyz").send(node).await;
    ensure!(reply.status == Some(503), "/readyz must be 503: {reply:?}");
    Call::new(Method::GET, "/v1/status")
        .fetch(node)
        .await
        .map(drop)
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
