//! How findings are written for people.

use atoll_api::http::{Finding, Overview};

use crate::{output, wording};

/// All findings, worst first, a blank line between them.
pub(crate) fn text(findings: &[Finding]) -> String {
    let parts: Vec<String> = findings.iter().map(one).collect();
    parts.join("\n\n")
}

/// Points to replaced values, which have no ledger row. This is not a finding, because a repaired store is healthy.
pub(crate) fn note_repairs(overview: &Overview) {
    for region in &overview.regions {
        let compared = region.status.as_ref().and_then(|status| status.compared);
        if compared.is_some_and(|compared| compared.repaired > 0) {
            let name = &region.region;
            output::note(&format!(
                "Note: anti-entropy repair in {name} replaced data within the last day. The old values are not in the \
                 conflict ledger. Run `atoll differences --region {name}` to see them."
            ));
        }
    }
}

fn one(finding: &Finding) -> String {
    let Finding {
        name,
        subject,
        summary,
        seconds,
        evidence,
        explains,
        remedies,
    } = finding;
    let lasted = seconds.map_or_else(String::new, |seconds| {
        format!(", for {}", wording::seconds(seconds))
    });
    let mut lines = vec![format!("✗ {name} {subject}: {summary}{lasted}")];
    lines.extend(evidence.iter().map(|seen| format!("    evidence: {seen}")));
    if !explains.is_empty() {
        let explained = explains
            .iter()
            .map(|of| format!("{} {}", of.name, of.subject));
        let explained: Vec<String> = explained.collect();
        lines.push(format!("    also causes: {}", explained.join(", ")));
    }
    lines.extend(remedies.iter().map(|remedy| format!("    fix: {remedy}")));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use serde_json::json;

    use super::*;

    #[test]
    fn a_finding_is_told_with_what_was_seen_and_what_to_do() {
        let finding = json!({
            "name": "RegionSilent", "subject": "ap", "summary": "ap does not answer", "seconds": 12.0,
            "evidence": ["http://ap-0 cannot be reached"],
            "explains": [{"name": "LinkDown", "subject": "ap:eu", "summary": ""}],
            "remedies": ["bring its nodes back"],
        });
        let finding = serde_json::from_value(finding).unwrap();
        assert_eq!(
            text(&[finding]),
            "✗ RegionSilent ap: ap does not answer, for 12.0 s\n    evidence: http://ap-0 cannot be reached\n    \
             also causes: LinkDown ap:eu\n    fix: bring its nodes back"
        );
    }
}
