//! The conditions `AccessControlled` and `RevocationsApplied`. An unreachable region never counts as a confirmation.

use atoll_api::manifest::RegionName;
use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::{ConditionState, Holds};
use crate::observe::AccessSeen;
use crate::plan::Explanation;
use crate::validate::Declared;

pub(super) fn conditions(seen: &AccessSeen, before: &[Condition]) -> Vec<ConditionState> {
    controlled(seen, before)
        .into_iter()
        .chain(revocations(seen, before))
        .collect()
}

/// Why the access rules keep the store from being Ready. The operator need not have a route to other clusters.
pub(super) fn unsettled(
    seen: &AccessSeen,
    declared: &Declared,
    before: &[Condition],
) -> Option<Explanation> {
    let is_unknown_here = declared
        .here()
        .any(|region| seen.unknown.contains(&region.name));
    let waits = seen.waits.clone().map(|message| Explanation {
        reason: ConditionReason::NotEverywhere,
        message,
    });
    let Some(ConditionState {
        holds,
        reason,
        message,
        ..
    }) = revocations(seen, before)
    else {
        return waits;
    };
    match holds {
        Holds::False => Some(Explanation { reason, message }),
        Holds::Unknown if is_unknown_here => waits.or(Some(Explanation {
            reason: ConditionReason::NotEverywhere,
            message,
        })),
        Holds::True | Holds::Unknown => waits,
    }
}

fn controlled(seen: &AccessSeen, before: &[Condition]) -> Option<ConditionState> {
    let kind = ConditionKind::AccessControlled;
    let was_confirmed = before
        .iter()
        .any(|old| old.type_ == kind.as_str() && old.status == "True");
    Some(match seen.closed? {
        true if was_confirmed || seen.unknown.is_empty() || seen.unknown_are_connected => {
            ConditionState::new(
                kind,
                Holds::True,
                ConditionReason::Closed,
                "authentication is required and permissions are enforced",
            )
        }
        true => {
            let message = format!(
                "these regions have not confirmed that authentication is required: {}",
                list(&seen.unknown)
            );
            ConditionState::new(kind, Holds::Unknown, ConditionReason::NotKnown, message)
        }
        false => {
            let message = "authentication is disabled, so anyone who can reach the store can read and write all data: create StoreUsers and set spec.access.closed";
            ConditionState::new(kind, Holds::False, ConditionReason::Open, message)
        }
    })
}

fn revocations(seen: &AccessSeen, before: &[Condition]) -> Option<ConditionState> {
    let kind = ConditionKind::RevocationsApplied;
    // After the last user is deleted, an unreachable region may still have that user.
    let was_used = before.iter().any(|old| old.type_ == kind.as_str());
    let is_relevant =
        seen.is_used || !seen.unrevoked.is_empty() || was_used && !seen.unknown.is_empty();
    let unknown = (!seen.unknown.is_empty()).then(|| {
        format!(
            "these regions are unreachable or starting, and may lack recent revocations: {}",
            list(&seen.unknown)
        )
    });
    let (holds, reason, message) = match (seen.unrevoked.first_key_value(), unknown) {
        (Some((region, change)), unknown) => {
            let parts = [format!(
                "these regions still grant revoked access: {}",
                list(seen.unrevoked.keys())
            )]
            .into_iter()
            .chain(unknown)
            .chain([format!("{region} lacks {change}")]);
            (
                Holds::False,
                ConditionReason::RevocationPending,
                Vec::from_iter(parts).join("; "),
            )
        }
        (None, Some(unknown)) => (Holds::Unknown, ConditionReason::NotKnown, unknown),
        (None, None) => (
            Holds::True,
            ConditionReason::AsDeclared,
            "every region has applied all revocations that this cluster makes".to_owned(),
        ),
    };
    is_relevant.then(|| ConditionState::new(kind, holds, reason, message))
}

fn list<'a>(regions: impl IntoIterator<Item = &'a RegionName>) -> String {
    Vec::from_iter(regions.into_iter().map(RegionName::as_str)).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::scenarios::{STORE, declared};

    #[test]
    fn an_unreachable_region_confirms_nothing_and_is_named() {
        use Holds::{False, True, Unknown};
        let healthy = AccessSeen {
            closed: Some(true),
            is_used: true,
            ..AccessSeen::default()
        };
        let unreachable = AccessSeen {
            unknown: vec!["us".parse().unwrap()],
            ..healthy.clone()
        };
        let lagging = AccessSeen {
            unrevoked: [("eu".parse().unwrap(), "a removal".to_owned())].into(),
            ..unreachable.clone()
        };
        let last_user_deleted = AccessSeen {
            closed: Some(false),
            is_used: false,
            ..unreachable.clone()
        };
        let confirmed = &crate::report::dated(
            conditions(&healthy, &[]),
            &[],
            None,
            jiff::Timestamp::UNIX_EPOCH,
        )[..];
        // The expected values are `AccessControlled`, `RevocationsApplied` and a part of the latter's message.
        for (seen, before, expected, text) in [
            (&healthy, &[][..], [True, True], "every region"),
            (&unreachable, &[], [Unknown, Unknown], ": us"),
            (&unreachable, confirmed, [True, Unknown], ": us"),
            (&lagging, confirmed, [True, False], ": us; eu lacks"),
            (&last_user_deleted, confirmed, [False, Unknown], ": us"),
        ] {
            let found = conditions(seen, before);
            assert_eq!([found[0].holds, found[1].holds], expected, "{seen:?}");
            assert!(found[1].message.contains(text), "{found:?}");
            assert_eq!(
                unsettled(seen, &declared(STORE), before).is_none(),
                expected[1] == True,
                "{seen:?}"
            );
        }
        assert_eq!(revocations(&last_user_deleted, &[]), None);
    }
}
