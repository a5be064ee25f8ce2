//! Conditions: what holds and what does not, as API.

use atoll_api::http::{ClockState, ConnectivityState, MemberState};
use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};
use atoll_api::manifest::{GeoStore, WritesAt};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

use super::{Found, shortened};
use crate::error::{Class, PassError};
use crate::observe::{AccessSeen, Answer, RegionSeen};
use crate::plan::{Chore, Explanation, Next};

pub(super) const NOT_CHECKED: &str = "not checked while the GeoStore is invalid";

/// Whether a condition holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Holds {
    True,
    False,
    Unknown,
}

/// One condition, before it has times.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConditionState {
    pub(crate) kind: ConditionKind,
    pub(crate) holds: Holds,
    pub(crate) reason: ConditionReason,
    /// In place of the reason: what is wrong, by the diagnosis.
    pub(crate) finding: Option<String>,
    pub(crate) message: String,
}

impl ConditionState {
    pub(crate) fn new(
        kind: ConditionKind,
        holds: Holds,
        reason: ConditionReason,
        message: impl Into<String>,
    ) -> Self {
        let message = message.into();
        ConditionState {
            kind,
            holds,
            reason,
            finding: None,
            message,
        }
    }
}

/// With times: a condition keeps its own until it flips.
pub(crate) fn dated(
    states: Vec<ConditionState>,
    before: &[Condition],
    generation: Option<i64>,
    now: Timestamp,
) -> Vec<Condition> {
    let mut states = states;
    states.sort_by_key(|state| state.kind);
    let dated = states.into_iter().map(|state| {
        let (kind, status) = (state.kind.as_str(), word(state.holds));
        let old = before
            .iter()
            .find(|old| old.type_ == kind && old.status == status);
        Condition {
            type_: kind.to_owned(),
            status: status.to_owned(),
            reason: state
                .finding
                .unwrap_or_else(|| state.reason.as_str().to_owned()),
            message: shortened(&state.message),
            observed_generation: generation,
            last_transition_time: old.map_or(Time(now), |old| old.last_transition_time.clone()),
        }
    });
    dated.collect()
}

const fn word(holds: Holds) -> &'static str {
    match holds {
        Holds::True => "True",
        Holds::False => "False",
        Holds::Unknown => "Unknown",
    }
}

/// Whether more than words differ.
pub(super) fn differ(a: &[Condition], b: &[Condition]) -> bool {
    let shape = |all: &[Condition]| -> Vec<(String, String, String)> {
        let all = all.iter();
        all.map(|c| (c.type_.clone(), c.status.clone(), c.reason.clone()))
            .collect()
    };
    shape(a) != shape(b)
}

/// Of a store that nothing can be done about as it is. The conditions that are no longer checked become unknown.
pub(super) fn unusable(
    before: &[Condition],
    generation: Option<i64>,
    told: &Explanation,
    access: Option<&AccessSeen>,
    now: Timestamp,
) -> Vec<Condition> {
    let states = [
        (ConditionKind::Ready, Holds::False),
        (ConditionKind::Stalled, Holds::True),
    ]
    .map(|(kind, holds)| ConditionState::new(kind, holds, told.reason, told.message.clone()));
    let access = access
        .into_iter()
        .flat_map(|seen| super::access::conditions(seen, before));
    let mut all = dated(
        states.into_iter().chain(access).collect(),
        before,
        generation,
        now,
    );
    let ours = [
        "Ready",
        "Stalled",
        "Reconciling",
        "AccessControlled",
        "RevocationsApplied",
    ];
    let rest = before
        .iter()
        .filter(|old| !ours.contains(&old.type_.as_str()));
    all.extend(rest.map(|old| unchecked(old, generation, now)));
    all
}

/// A condition that the operator no longer evaluates, because the GeoStore is invalid.
pub(super) fn unchecked(old: &Condition, generation: Option<i64>, now: Timestamp) -> Condition {
    let unknown = word(Holds::Unknown);
    Condition {
        type_: old.type_.clone(),
        status: unknown.to_owned(),
        reason: ConditionReason::NotKnown.as_str().to_owned(),
        message: NOT_CHECKED.to_owned(),
        observed_generation: generation,
        last_transition_time: if old.status == unknown {
            old.last_transition_time.clone()
        } else {
            Time(now)
        },
    }
}

pub(super) fn of_store(
    found: &Found<'_>,
    store: &GeoStore,
    before: &[Condition],
) -> Vec<Condition> {
    let mut states = progress(found, before);
    let converged = not_before_ready(converged(found), &states[0], found, before);
    states.extend([
        super::health::healthy(found),
        available(found),
        converged,
        clock_skew(found),
        super::clusters::agreed(found),
        super::certificates::valid(found),
        storage(found),
    ]);
    states.extend(connected(found));
    states.extend(majority_available(found));
    states.extend(super::backups::backed_up(found));
    states.extend(
        found
            .observed
            .access
            .iter()
            .flat_map(|seen| super::access::conditions(seen, before)),
    );
    dated(states, before, store.metadata.generation, found.now)
}

fn majority_available(found: &Found<'_>) -> Option<ConditionState> {
    let said = found.observed.answering().flat_map(|(_, said)| &said.rules);
    let said = Vec::from_iter(said.filter(|rules| rules.is_by_majority()));
    let is_declared = found
        .declared
        .collections
        .iter()
        .filter_map(|collection| collection.writes.as_ref())
        .any(|writes| writes.at == Some(WritesAt::Majority));
    let unknown = (
        Holds::Unknown,
        ConditionReason::NotKnown,
        "no reachable region has reported a consensus leader",
    );
    let (holds, reason, message) = match said.iter().all(|rules| rules.lacks_majority()) {
        _ if said.is_empty() && !is_declared => return None,
        true if said.is_empty() => unknown,
        false if said.iter().all(|rules| rules.homes.is_empty()) => unknown,
        true => (
            Holds::False,
            ConditionReason::NoMajority,
            "no region in this cluster can reach a majority of regions",
        ),
        false => (
            Holds::True,
            ConditionReason::AsDeclared,
            "a majority of regions can reach each other",
        ),
    };
    Some(ConditionState::new(
        ConditionKind::MajorityAvailable,
        holds,
        reason,
        message,
    ))
}

/// Whoever waits until a store that starts has converged goes on to use it.
fn not_before_ready(
    converged: ConditionState,
    ready: &ConditionState,
    found: &Found<'_>,
    before: &[Condition],
) -> ConditionState {
    use ConditionReason::{
        ChangingTopology, DeclaringCollections, Forming, NodesNotReady, Starting,
    };
    let was_true = before
        .iter()
        .any(|old| old.type_ == converged.kind.as_str() && old.status == "True");
    let is_early = [
        Forming,
        ChangingTopology,
        DeclaringCollections,
        NodesNotReady,
    ]
    .contains(&ready.reason)
        && found.observed.is_starting();
    if converged.holds == Holds::True && is_early && !was_true {
        return ConditionState::new(converged.kind, Holds::Unknown, Starting, &*ready.message);
    }
    converged
}

/// Ready, and Reconciling or Stalled while they are true.
fn progress(found: &Found<'_>, before: &[Condition]) -> Vec<ConditionState> {
    let told = |reason, message: String| Explanation { reason, message };
    let mut failures = found.failures.iter();
    let of = |class: Class| failures.clone().find(|failure| failure.class() == class);
    let (users, others) = (of(Class::User), of(Class::Others));
    let (is_stalled, why) = if let Some(failure) = users {
        let reason = match failure {
            PassError::NameTaken { .. } => ConditionReason::NameTaken,
            PassError::Certificates { .. } => ConditionReason::CaNotUsable,
            PassError::CannotGrow { .. } => ConditionReason::CannotGrow,
            _ => ConditionReason::Refused,
        };
        (true, told(reason, failure.to_string()))
    } else if let Next::Blocked(why) = &found.plan.next {
        (true, why.clone())
    } else if let Some(failure) = others.or(failures.next()) {
        let reason = match failure {
            PassError::NotAllowed { .. } => ConditionReason::Refused,
            PassError::SecretMissing { .. } => ConditionReason::CaNotUsable,
            _ => ConditionReason::TryingAgain,
        };
        (false, told(reason, failure.to_string()))
    } else if let Next::Wait(why) | Next::Act { told: why, .. } = &found.plan.next {
        (false, why.clone())
    } else if let Some(why) = unsettled(found, before) {
        (false, why)
    } else {
        let passed_over = &found.declared.manifest.warnings();
        let message = ["everything is as declared".to_owned()];
        let message = [&message[..], passed_over].concat().join("; ");
        let reason = ConditionReason::AsDeclared;
        return vec![ConditionState::new(
            ConditionKind::Ready,
            Holds::True,
            reason,
            message,
        )];
    };
    let abnormal = if is_stalled {
        ConditionKind::Stalled
    } else {
        ConditionKind::Reconciling
    };
    [
        (ConditionKind::Ready, Holds::False),
        (abnormal, Holds::True),
    ]
    .map(|(kind, holds)| ConditionState::new(kind, holds, why.reason, why.message.clone()))
    .into()
}

/// What is being done besides the plan's one thing.
fn unsettled(found: &Found<'_>, before: &[Condition]) -> Option<Explanation> {
    if let Some(message) = silent_here(found).first() {
        return Some(Explanation {
            reason: ConditionReason::RegionUnreachable,
            message: message.clone(),
        });
    }
    if let Some(changing) = found
        .arranged
        .and_then(|arranged| arranged.progress.clone())
    {
        return Some(changing);
    }
    let access = found.observed.access.as_ref();
    if let Some(why) =
        access.and_then(|seen| super::access::unsettled(seen, found.declared, before))
    {
        return Some(why);
    }
    if let Some(object) = found.declared.finalizing.values().next() {
        let message = format!("Collection {object} is being deleted; see its status");
        return Some(Explanation {
            reason: ConditionReason::DeclaringCollections,
            message,
        });
    }
    // Where another cluster declares, it is to follow; and volumes grow for a while after they were told to.
    let mut others = [super::clusters::agreed(found), storage(found)].into_iter();
    if let Some(other) = others.find(|other| other.holds == Holds::False) {
        return Some(Explanation {
            reason: other.reason,
            message: other.message,
        });
    }
    let (reason, message) = found.plan.chores.iter().find_map(|chore| match chore {
        Chore::PutCollections { region, .. } => Some((
            ConditionReason::DeclaringCollections,
            format!("applying collections to region {region}"),
        )),
        // No node is changed by it, and it may have to wait for the end of an upgrade.
        Chore::PutSettings { .. } => None,
        Chore::GrowClaim { claim, size } => Some((
            ConditionReason::VolumesGrowing,
            format!("expanding {claim} to {size}"),
        )),
        Chore::RemoveClaim { claim, .. } => Some((
            ConditionReason::ScalingRegion,
            format!("the volume {claim} is unused and is being deleted"),
        )),
        Chore::RemakeNodes { set, .. } => Some((
            ConditionReason::Applying,
            format!("recreating {set}, because its volume settings have changed"),
        )),
        // A note to ourselves.
        Chore::MarkClaim { .. } => None,
    })?;
    Some(Explanation { reason, message })
}

/// Regions of this cluster that do not take requests, and why.
fn silent_here(found: &Found<'_>) -> Vec<String> {
    let here = found.declared.here();
    here.filter_map(|region| {
        let seen = found.observed.regions.get(&region.name);
        match seen.map(|seen| &seen.answer) {
            Some(Answer::NodeReport(said)) if said.has_lost_its_majority() => Some(format!(
                "region {} rejects writes: most of its volumes are gone",
                region.name
            )),
            Some(Answer::NodeReport(said)) if said.leader.is_none() => {
                Some(format!("region {} has no leader", region.name))
            }
            Some(Answer::NodeReport(said)) if said.state == Some(MemberState::Retired) => {
                Some(format!(
                    "region {} is retired and rejects writes until it has rejoined",
                    region.name
                ))
            }
            Some(Answer::NodeReport(said)) if said.restoring.is_some() => Some(format!(
                "region {} is restoring from an archive",
                region.name
            )),
            Some(Answer::NodeReport(_)) => None,
            Some(Answer::Silent(why)) => {
                Some(format!("region {} is unreachable: {why}", region.name))
            }
            Some(Answer::Nobody) | None => Some(format!("region {} has no node yet", region.name)),
        }
    })
    .collect()
}

/// Never depends on another cluster.
fn available(found: &Found<'_>) -> ConditionState {
    let kind = ConditionKind::Available;
    let silent = silent_here(found);
    if silent.is_empty() {
        let message = "every region in this cluster is serving requests";
        return ConditionState::new(kind, Holds::True, ConditionReason::AsDeclared, message);
    }
    let reason = ConditionReason::RegionUnreachable;
    ConditionState::new(kind, Holds::False, reason, silent.join("; "))
}

fn converged(found: &Found<'_>) -> ConditionState {
    let kind = ConditionKind::Converged;
    let manifest = &found.declared.manifest;
    let compared = || {
        found
            .observed
            .answering()
            .filter_map(|(region, said)| Some((region, said.compared?)))
    };
    if let Some((region, _)) = compared().find(|(_, compared)| compared.differences > 0) {
        let message = format!(
            "nodes that have applied the same writes have different data: see `kubectl atoll differences --region {region}`"
        );
        return ConditionState::new(kind, Holds::False, ConditionReason::RegionsDiffer, message);
    }
    let silent: Vec<&str> = manifest
        .regions
        .iter()
        .filter(|region| found.observed.said(&region.name).is_none())
        .map(|region| region.name.as_str())
        .collect();
    if !silent.is_empty() {
        let message = format!(
            "unknown while these regions are unreachable: {}",
            silent.join(", ")
        );
        return ConditionState::new(kind, Holds::Unknown, ConditionReason::NotKnown, message);
    }
    let max = manifest.objectives.max_lag;
    let lag_max = max.as_duration().as_secs_f64();
    let behind: Vec<String> = found
        .observed
        .answering()
        .filter(|(_, said)| {
            let takes_part = said.state.is_none_or(|state| state == MemberState::Active);
            !takes_part || !said.is_in_step(lag_max)
        })
        .map(|(region, _)| region.to_string())
        .collect();
    if behind.is_empty() {
        let message = format!("no region lags by more than {max}");
        return ConditionState::new(kind, Holds::True, ConditionReason::InStep, message);
    }
    let message = format!("lagging by more than {max}: {}", behind.join(", "));
    ConditionState::new(kind, Holds::False, ConditionReason::Behind, message)
}

/// TopologyConnected and TopologyRedundant.
fn connected(found: &Found<'_>) -> [ConditionState; 2] {
    let both =
        |connected: (Holds, ConditionReason), redundant: (Holds, ConditionReason), words: &str| {
            [
                (ConditionKind::TopologyConnected, connected),
                (ConditionKind::TopologyRedundant, redundant),
            ]
            .map(|(kind, (holds, reason))| ConditionState::new(kind, holds, reason, words))
        };
    if found.declared.manifest.regions.len() == 1 {
        let one = (Holds::True, ConditionReason::Connected);
        return both(one, one, "the store has only one region");
    }
    let states: Vec<_> = found
        .observed
        .answering()
        .filter_map(|(_, said)| Some((said.connectivity?, &said.sides)))
        .collect();
    let cut = states
        .iter()
        .find(|(state, _)| *state == ConnectivityState::Partitioned);
    let findings = found.observed.findings.as_deref().unwrap_or_default();
    if cut.is_some()
        && found.observed.is_starting()
        && findings.iter().all(atoll_api::diagnosis::may_be_of_a_start)
    {
        let unknown = (Holds::Unknown, ConditionReason::Starting);
        return both(unknown, unknown, super::health::STARTING);
    }
    if let Some((_, sides)) = cut {
        let sides: Vec<String> = sides.iter().map(|side| side.join(", ")).collect();
        let words = format!(
            "network partition between these groups of regions: {}",
            sides.join(" | ")
        );
        let no = (Holds::False, ConditionReason::Partitioned);
        return both(no, no, &words);
    }
    let yes = (Holds::True, ConditionReason::Connected);
    if states.is_empty() {
        let unknown = (Holds::Unknown, ConditionReason::NotKnown);
        return both(
            unknown,
            unknown,
            "no reachable region has reported its connectivity",
        );
    }
    let is_redundant = states
        .iter()
        .all(|(state, _)| *state == ConnectivityState::Redundant);
    if is_redundant {
        let words = "all regions are connected, and would stay connected if any one link failed";
        return both(yes, (Holds::True, ConditionReason::SecondWay), words);
    }
    let words = "all regions are connected, but at least one link has no alternative route";
    both(yes, (Holds::False, ConditionReason::NoSecondWay), words)
}

fn clock_skew(found: &Found<'_>) -> ConditionState {
    let kind = ConditionKind::ClockSkew;
    let answering: Vec<_> = found.observed.answering().collect();
    let off: Vec<String> = answering
        .iter()
        .filter(|(_, said)| said.clock == Some(ClockState::Skewed))
        .map(|(region, _)| region.to_string())
        .collect();
    if !off.is_empty() {
        let max = found.declared.manifest.objectives.max_clock_skew;
        let message = format!(
            "the clock of {} is off by more than {max}, so writes are rejected there: synchronize the clock with NTP",
            off.join(", ")
        );
        return ConditionState::new(kind, Holds::True, ConditionReason::ClockOff, message);
    }
    if answering.is_empty() {
        return ConditionState::new(
            kind,
            Holds::Unknown,
            ConditionReason::NotKnown,
            "no region is reachable",
        );
    }
    // The clock of a single region has nothing to be compared with.
    let is_unmeasured = found.declared.manifest.regions.len() > 1
        && answering
            .iter()
            .any(|(_, said)| said.clock == Some(ClockState::Unknown));
    if is_unmeasured || !found.all_local_regions_respond() {
        let message = "the clock offsets of some regions cannot be measured";
        return ConditionState::new(kind, Holds::Unknown, ConditionReason::NotKnown, message);
    }
    let message = "all measured clock offsets are within the limit";
    ConditionState::new(kind, Holds::False, ConditionReason::ClocksAgree, message)
}

fn storage(found: &Found<'_>) -> ConditionState {
    if let Some(stalled) = super::health::stalled_disk(found) {
        return stalled;
    }
    let kind = ConditionKind::StorageHealthy;
    let mut failures = found.failures.iter();
    let small = failures.find(|failure| matches!(failure, PassError::CannotGrow { .. }));
    if let Some(failure) = small {
        return ConditionState::new(
            kind,
            Holds::False,
            ConditionReason::CannotGrow,
            failure.to_string(),
        );
    }
    let here = found.declared.here();
    let objects = |seen: &RegionSeen| seen.objects.clone();
    for region in here {
        let seen = found.observed.regions.get(&region.name);
        let Some(objects) = seen.and_then(objects) else {
            continue;
        };
        let bound = objects.claims.iter().filter(|claim| claim.is_bound).count();
        if bound < usize::from(objects.replicas) {
            let message = format!(
                "region {}: {bound} of {} volumes are bound; see `kubectl describe pvc`",
                region.name, objects.replicas
            );
            return ConditionState::new(
                kind,
                Holds::False,
                ConditionReason::VolumesPending,
                message,
            );
        }
        // A claim may ask for a size that was taken back.
        let declared = region
            .template
            .storage
            .as_ref()
            .and_then(|storage| storage.size);
        let small = objects
            .claims
            .iter()
            .find(|claim| claim.has < claim.wanted.min(declared));
        if let (Some(claim), Some(wanted)) = (small, small.and_then(|claim| claim.wanted)) {
            let message = format!("expanding {} to {wanted}", claim.name);
            return ConditionState::new(
                kind,
                Holds::False,
                ConditionReason::VolumesGrowing,
                message,
            );
        }
    }
    if found.observed.findings.is_none() || !found.all_local_regions_respond() {
        let message =
            "all volumes are bound, but some regions have not reported the state of their disks";
        return ConditionState::new(kind, Holds::Unknown, ConditionReason::NotKnown, message);
    }
    let message = "all volumes are bound and have the declared size";
    ConditionState::new(kind, Holds::True, ConditionReason::VolumesBound, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::Observed;
    use crate::plan::plan;
    use crate::plan::scenarios::{STORE, at_rest, declared, world};

    #[test]
    fn storage_health_is_unknown_until_every_region_has_reported() {
        let (declared, mut observed) = (declared(STORE), world(&at_rest()));
        let plan = plan(&declared, &observed);
        let holds = |observed: &Observed| storage(&Found::of(&declared, observed, &plan)).holds;
        // The scenario has no volume claims.
        for seen in observed.regions.values_mut() {
            seen.objects = None;
        }
        assert_eq!(holds(&observed), Holds::Unknown);
        observed.findings = Some(Vec::new());
        assert_eq!(holds(&observed), Holds::True);
        observed.regions.values_mut().next().unwrap().answer = Answer::Silent("timeout".into());
        assert_eq!(holds(&observed), Holds::Unknown);
    }
}
