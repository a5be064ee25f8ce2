//! Whether anything is wrong with the store, by the diagnosis that `atoll status` and `atoll doctor` show, too.

use atoll_api::diagnosis::{Kind, may_be_of_a_start};
use atoll_api::http::Finding;
use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};

use super::conditions::Holds;
use super::{ConditionState, Found};

pub(super) const STARTING: &str = "nodes are starting or restarting, and are not all connected yet";

pub(super) fn healthy(found: &Found<'_>) -> ConditionState {
    let new = |holds, reason, message: String| {
        ConditionState::new(ConditionKind::Healthy, holds, reason, message)
    };
    let unreported = &found.observed.unreported;
    match found.observed.findings.as_deref() {
        None => {
            let message = "no region is reachable to report the store's health".to_owned();
            new(Holds::Unknown, ConditionReason::NotKnown, message)
        }
        Some([])
            if found.observed.is_starting()
                && found.observed.answering().count() < found.declared.here().count() =>
        {
            new(
                Holds::Unknown,
                ConditionReason::Starting,
                STARTING.to_owned(),
            )
        }
        Some([]) if !unreported.is_empty() => new(
            Holds::Unknown,
            ConditionReason::NotKnown,
            missing_responses(unreported),
        ),
        Some([]) => {
            let message = "the regions report no problems".to_owned();
            new(Holds::True, ConditionReason::Well, message)
        }
        Some(all) if found.observed.is_starting() && all.iter().all(may_be_of_a_start) => new(
            Holds::Unknown,
            ConditionReason::Starting,
            STARTING.to_owned(),
        ),
        Some(all @ [first, others @ ..])
            if all
                .iter()
                .all(|finding| finding.name == Kind::HealthUnknown.as_str()) =>
        {
            new(
                Holds::Unknown,
                ConditionReason::NotKnown,
                told(first, others, unreported),
            )
        }
        Some([worst, others @ ..]) => ConditionState {
            finding: Some(worst.name.clone()),
            ..new(
                Holds::False,
                ConditionReason::Well,
                told(worst, others, unreported),
            )
        },
    }
}

/// `StorageHealthy`, if a node's disk is stalled.
pub(super) fn stalled_disk(found: &Found<'_>) -> Option<ConditionState> {
    let mut findings = found.observed.findings.iter().flatten();
    let stalled = findings
        .find(|finding| finding.name == atoll_api::diagnosis::Kind::DiskStalled.as_str())?;
    Some(ConditionState {
        finding: Some(stalled.name.clone()),
        ..ConditionState::new(
            ConditionKind::StorageHealthy,
            Holds::False,
            ConditionReason::NodesNotReady,
            told(stalled, &[], &[]),
        )
    })
}

fn missing_responses(regions: &[String]) -> String {
    format!("missing or incomplete response from {}", regions.join(", "))
}

fn told(worst: &Finding, others: &[Finding], unreported: &[String]) -> String {
    let mut words = vec![worst.summary.clone()];
    words.extend(worst.remedies.iter().cloned());
    if !others.is_empty() {
        let names = others
            .iter()
            .map(|finding| format!("{} {}", finding.name, finding.subject));
        let names = names.collect::<Vec<_>>().join(", ");
        words.push(format!(
            "other findings: {names}; run `kubectl atoll doctor` for details"
        ));
    }
    if !unreported.is_empty() {
        words.push(missing_responses(unreported));
    }
    words.join("; ")
}

#[cfg(test)]
mod tests {
    use super::super::conditions::{dated, unusable};
    use super::*;
    use crate::plan::scenarios::{STORE, at_rest, declared, world};
    use crate::plan::{Explanation, plan};

    #[test]
    fn health_is_unknown_while_a_region_has_not_reported() {
        let (declared, mut observed) = (declared(STORE), world(&at_rest()));
        (observed.findings, observed.unreported) = (Some(Vec::new()), vec!["us".to_owned()]);
        let plan = plan(&declared, &observed);
        let state = healthy(&Found::of(&declared, &observed, &plan));
        assert_eq!(state.holds, Holds::Unknown);
        assert!(state.message.ends_with("from us"), "{}", state.message);
    }

    #[test]
    fn an_unrelated_finding_does_not_hide_an_unreported_region() {
        let (declared, mut observed) = (declared(STORE), world(&at_rest()));
        observed.findings = Some(vec![Finding {
            name: "ConstraintBroken".to_owned(),
            ..Finding::default()
        }]);
        observed.unreported = vec!["us".to_owned()];
        let plan = plan(&declared, &observed);
        let state = healthy(&Found::of(&declared, &observed, &plan));
        assert_eq!(state.holds, Holds::False);
        assert!(state.message.ends_with("from us"), "{}", state.message);
    }

    #[test]
    fn an_invalid_store_does_not_stay_healthy() {
        let now = jiff::Timestamp::UNIX_EPOCH;
        let healthy = ConditionState::new(
            ConditionKind::Healthy,
            Holds::True,
            ConditionReason::Well,
            "",
        );
        let before = dated(vec![healthy], &[], Some(1), now);
        let why = Explanation {
            reason: ConditionReason::InvalidSpec,
            message: String::new(),
        };
        let invalid = unusable(&before, Some(2), &why, None, now);
        assert!(
            invalid
                .iter()
                .any(|one| one.type_ == "Healthy" && one.status == "Unknown")
        );
        let later = now + jiff::SignedDuration::from_secs(60);
        assert_eq!(unusable(&invalid, Some(2), &why, None, later), invalid);
    }

    #[test]
    fn a_stalled_disk_makes_the_storage_unhealthy() {
        let (declared, mut observed) = (declared(STORE), world(&at_rest()));
        for (name, expected) in [("NodeDown", None), ("DiskStalled", Some(Holds::False))] {
            observed.findings = Some(vec![Finding {
                name: name.to_owned(),
                ..Finding::default()
            }]);
            let plan = plan(&declared, &observed);
            let condition = stalled_disk(&Found::of(&declared, &observed, &plan));
            assert_eq!(condition.map(|condition| condition.holds), expected);
        }
    }

    #[test]
    fn the_worst_finding_is_the_reason_for_bad_health() {
        let (declared, mut observed) = (declared(STORE), world(&at_rest()));
        let mut shown = |findings: Option<Vec<Finding>>| {
            observed.findings = findings;
            let plan = plan(&declared, &observed);
            let found = Found::of(&declared, &observed, &plan);
            let mut condition = dated(vec![healthy(&found)], &[], None, found.now).remove(0);
            condition.message.truncate(24);
            [condition.status, condition.reason, condition.message].join(" ")
        };
        let finding = Finding {
            name: "RegionSilent".to_owned(),
            summary: "no node of us answers".to_owned(),
            remedies: vec!["start it".to_owned()],
            ..Finding::default()
        };
        assert_eq!(
            shown(Some(vec![finding])),
            "False RegionSilent no node of us answers; s"
        );
        assert_eq!(shown(Some(vec![])), "True Well the regions report no pr");
        assert_eq!(shown(None), "Unknown NotKnown no region is reachable t");
    }
}
