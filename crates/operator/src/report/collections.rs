//! Collections' statuses: whether what is declared is what the regions have.

use atoll_api::http::{Reason, RulesStatus};
use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};
use atoll_api::manifest::{
    Collection, CollectionDefinition, CollectionDeletionPolicy, CollectionStatus,
};
use jiff::Timestamp;

use super::conditions::{Holds, dated, unchecked};
use super::{ConditionState, Found};
use crate::cache::collections::{CollectionObject, has_finalizer};
use crate::error::PassError;
use crate::names;
use crate::observe::NodeReport;
use crate::plan::collections::of_other_type;
use crate::validate::Verdict;

/// Of a collection of a store that makes sense.
pub(crate) fn of_collection(
    collection: &Collection,
    verdict: &Verdict,
    found: &Found<'_>,
) -> CollectionStatus {
    let states = match &verdict.fault {
        Some(fault) => stalled(ConditionReason::InvalidSpec, fault),
        None => progress(collection, found)
            .into_iter()
            .chain(rules(&names::collection(collection), found))
            .collect(),
    };
    status(collection, states, found.now)
}

/// The status of an object that is not declared to the regions: because of its store, its deletion or an unreadable spec.
pub(crate) fn not_ready(
    object: &CollectionObject,
    reason: ConditionReason,
    message: &str,
    now: Timestamp,
) -> CollectionStatus {
    let states = match reason == ConditionReason::Dropping {
        true => under_way(reason, message),
        false => stalled(reason, message),
    };
    let before = object
        .status
        .as_ref()
        .map_or(&[][..], |status| &status.conditions);
    CollectionStatus {
        observed_generation: object.meta.generation,
        conditions: dated(states, before, object.meta.generation, now),
    }
}

/// The status while the GeoStore is invalid. `Ready` stays, because the regions keep the collection.
pub(crate) fn of_unchecked_collection(
    before: &CollectionStatus,
    now: Timestamp,
) -> CollectionStatus {
    let measured = [
        ConditionKind::InForce.as_str(),
        ConditionKind::ConstraintsHold.as_str(),
    ];
    let mut status = before.clone();
    for condition in &mut status.conditions {
        if measured.contains(&condition.type_.as_str()) {
            *condition = unchecked(condition, before.observed_generation, now);
        }
    }
    status
}

fn status(
    collection: &Collection,
    states: Vec<ConditionState>,
    now: Timestamp,
) -> CollectionStatus {
    let before = collection.status.clone().unwrap_or_default();
    let generation = collection.metadata.generation;
    CollectionStatus {
        observed_generation: generation,
        conditions: dated(states, &before.conditions, generation, now),
    }
}

fn stalled(reason: ConditionReason, words: &str) -> Vec<ConditionState> {
    vec![
        ConditionState::new(ConditionKind::Ready, Holds::False, reason, words),
        ConditionState::new(ConditionKind::Stalled, Holds::True, reason, words),
    ]
}

/// Why the store will never have a collection as it is declared.
fn refused(name: &str, wanted: Option<&CollectionDefinition>, found: &Found<'_>) -> Option<String> {
    let wanted = wanted?;
    if let Some((region, has)) = of_other_type(wanted, found.observed) {
        let (has, wanted) = (has.name(), wanted.data_type.name());
        return Some(format!(
            "region {region} has {name} as a {has}, and the type of a collection is immutable, even if the object is deleted and \
             recreated: set `type: {has}`; or keep {wanted}, choose another `spec.name`, and copy the data with `kubectl atoll export` and \
             `import`"
        ));
    }
    refusal(name, found, &[Reason::TypeMismatch])
}

/// What a region has said against a collection, for one of these reasons.
fn refusal(name: &str, found: &Found<'_>, reasons: &[Reason]) -> Option<String> {
    found.failures.iter().find_map(|failure| match failure {
        PassError::Collection {
            collection,
            reason: Some(reason),
            ..
        } if collection.as_str() == name && reasons.contains(reason) => Some(failure.to_string()),
        _ => None,
    })
}

/// `InForce` and `ConstraintsHold`, where a collection has rules and constraints.
fn rules(name: &str, found: &Found<'_>) -> Vec<ConditionState> {
    use ConditionKind::{ConstraintsHold, InForce};
    use ConditionReason::{AsDeclared, ConstraintBroken, RulesPending};
    let said = || {
        found
            .observed
            .answering()
            .flat_map(|(_, said)| &said.rules)
            .filter(|rules| rules.definition.name.as_str() == name)
    };
    let broken = |rules: &RulesStatus| rules.constraints.iter().map(|one| one.broken).sum::<u64>();
    let Some(worst) = said().max_by_key(|rules| broken(rules)) else {
        return Vec::new();
    };
    let mut states = vec![match said().find_map(|rules| rules.pending.as_deref()) {
        Some(why) => ConditionState::new(InForce, Holds::False, RulesPending, why),
        None if !found.all_local_regions_respond() => ConditionState::new(
            InForce,
            Holds::Unknown,
            ConditionReason::NotKnown,
            "some regions are unreachable",
        ),
        None => ConditionState::new(
            InForce,
            Holds::True,
            AsDeclared,
            "the collection's rules are in effect",
        ),
    }];
    if !worst.constraints.is_empty() {
        let (holds, reason) = if broken(worst) > 0 {
            (Holds::False, ConstraintBroken)
        } else if found.all_local_regions_respond() {
            (Holds::True, AsDeclared)
        } else {
            (Holds::Unknown, ConditionReason::NotKnown)
        };
        let told: Vec<_> = worst.constraints.iter().map(ToString::to_string).collect();
        states.push(ConditionState::new(
            ConstraintsHold,
            holds,
            reason,
            told.join("; "),
        ));
    }
    states
}

fn progress(collection: &Collection, found: &Found<'_>) -> Vec<ConditionState> {
    let name = names::collection(collection);
    if let Some(object) = found.declared.finalizing.get(&name) {
        return under_way(
            ConditionReason::Dropping,
            &format!("waiting for the deletion of Collection {object}, which also names {name}"),
        );
    }
    let deletes_data = collection.spec.deletion_policy == Some(CollectionDeletionPolicy::Delete);
    if deletes_data && !has_finalizer(&collection.metadata) {
        return under_way(
            ConditionReason::TryingAgain,
            "the finalizer has not been added yet; see the GeoStore's status",
        );
    }
    let wanted = found
        .declared
        .collections
        .iter()
        .find(|wanted| wanted.name.as_str() == name);
    if let Some(why) = refused(&name, wanted, found) {
        return stalled(ConditionReason::TypeDiffers, &why);
    }
    if let Some(why) = refusal(&name, found, &[Reason::InvalidValue]) {
        return stalled(ConditionReason::InvalidSpec, &why);
    }
    let lacks = found.declared.here().filter(|region| {
        let said = found.observed.said(&region.name);
        let has = said.and_then(|said| {
            said.collections
                .iter()
                .find(|has| has.name.as_str() == name)
        });
        has != wanted
    });
    let lacks: Vec<String> = lacks.map(|region| region.name.to_string()).collect();
    let is_indexing = |said: &NodeReport| said.indexing.contains(&name);
    if let Some(region) = found
        .declared
        .here()
        .find(|region| found.observed.said(&region.name).is_some_and(is_indexing))
    {
        return under_way(
            ConditionReason::Indexing,
            &format!("region {} is indexing its documents", region.name),
        );
    }
    if lacks.is_empty() {
        let (reason, words) = (
            ConditionReason::AsDeclared,
            "the collection exists in every region of this cluster",
        );
        return vec![ConditionState::new(
            ConditionKind::Ready,
            Holds::True,
            reason,
            words,
        )];
    }
    let words = wanted
        .and_then(|wanted| too_old(wanted, found))
        .or_else(|| refusal(&name, found, &[Reason::RegionTooOld, Reason::WrongState]))
        .unwrap_or_else(|| format!("not yet in {}", lacks.join(", ")));
    under_way(ConditionReason::DeclaringCollections, &words)
}

/// Why a region is not told of a collection.
fn too_old(wanted: &CollectionDefinition, found: &Found<'_>) -> Option<String> {
    let (region, _) = found
        .observed
        .answering()
        .find(|(_, said)| !said.knows(wanted.data_type))?;
    Some(format!(
        "region {region} runs a version without the type {}; the region relays the data, and will serve it after an upgrade",
        wanted.data_type.name()
    ))
}

fn under_way(reason: ConditionReason, words: &str) -> Vec<ConditionState> {
    vec![
        ConditionState::new(ConditionKind::Ready, Holds::False, reason, words),
        ConditionState::new(ConditionKind::Reconciling, Holds::True, reason, words),
    ]
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;
    use crate::observe::Answer;
    use crate::plan::scenarios::{STORE, at_rest, declared, world};
    use crate::plan::{Chore, plan};

    #[test]
    fn revisions_are_kept_from_a_region_of_an_older_version_and_the_status_says_so() {
        let object = "apiVersion: atoll.dev/v1alpha1\nkind: Collection\nmetadata: { name: notes }\n\
                      spec: { storeRef: { name: shop }, type: Revisions }\n";
        let declared = declared(&format!("{STORE}---\n{object}"));
        let observed = world(&at_rest().replacen(
            "isConverged: true",
            "isConverged: true\n      newestLevel: 5",
            1,
        ));
        let plan = plan(&declared, &observed);
        assert!(
            matches!(&plan.chores[..], [Chore::PutCollections { region, .. }] if region.as_str() == "eu"),
            "{:?}",
            plan.chores
        );
        let verdict = Verdict {
            name: "notes".to_owned(),
            fault: None,
        };
        let status = of_collection(
            &serde_yaml_ng::from_str(object).unwrap(),
            &verdict,
            &Found::of(&declared, &observed, &plan),
        );
        assert!(
            status.conditions[0]
                .message
                .contains("region us runs a version without the type Revisions"),
            "{status:?}"
        );
    }

    /// Caught: `TryingAgain` at the store, for ever, and no word at the collection.
    #[test]
    fn a_collection_of_another_type_than_the_store_has_is_stalled_alone() {
        let object = "apiVersion: atoll.dev/v1alpha1\nkind: Collection\nmetadata: { name: pages }\n\
                      spec: { storeRef: { name: shop }, type: Set }\n";
        let declared = declared(&format!("{STORE}---\n{object}"));
        let has = "isConverged: true\n      collections: [{name: pages, type: Register}]";
        let observed = world(&at_rest().replace("isConverged: true", has));
        let plan = plan(&declared, &observed);
        assert!(plan.chores.is_empty(), "{:?}", plan.chores);
        let found = Found::of(&declared, &observed, &plan);
        let collection = serde_yaml_ng::from_str(object).unwrap();
        let verdict = Verdict {
            name: "pages".to_owned(),
            fault: None,
        };
        let conditions = of_collection(&collection, &verdict, &found).conditions;
        let stalled = conditions.iter().find(|c| c.type_ == "Stalled").unwrap();
        assert_eq!(stalled.reason, "TypeDiffers");
        assert!(
            stalled.message.contains("set `type: Register`"),
            "{}",
            stalled.message
        );
    }

    #[test]
    fn rules_are_unknown_while_a_region_is_unreachable_or_the_store_is_invalid() {
        let has = "isConverged: true\n      rules: [{definition: {name: pages, type: Document}}]";
        let declared = declared(STORE);
        let mut observed = world(&at_rest().replace("isConverged: true", has));
        let (plan, now) = (plan(&declared, &observed), Timestamp::UNIX_EPOCH);
        let states = rules("pages", &Found::of(&declared, &observed, &plan));
        assert_eq!(states[0].holds, Holds::True);

        let before = CollectionStatus {
            observed_generation: None,
            conditions: dated(states, &[], None, now),
        };
        let status = of_unchecked_collection(&before, now);
        assert_eq!(status.conditions[0].status, "Unknown");
        assert_eq!(of_unchecked_collection(&status, Timestamp::MAX), status);

        observed.regions.values_mut().next().unwrap().answer = Answer::Silent("timeout".into());
        let states = rules("pages", &Found::of(&declared, &observed, &plan));
        assert_eq!(states[0].holds, Holds::Unknown);
    }
}
