//! What happened to a store, in the words of somebody on call: one event for each thing, when it is new.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use atoll_api::diagnosis::Kind;
use atoll_api::http::{Finding, MemberState, RecoveryPhase};
use atoll_api::manifest::RegionName;
use jiff::{SignedDuration, Timestamp};

use crate::observe::{Fate, Observed, PodSeen, RECOVERS_FROM_LEVEL, RegionSeen};
use crate::plan::{Next, Plan};
use crate::validate::Declared;

/// What ended longer ago is no news, also to an operator that has just begun.
const NEWS_FOR: SignedDuration = SignedDuration::from_mins(15);

/// What the diagnosis finds is an event once it has lasted so long: while nodes start, or move to another machine, links are
/// down for longer than among processes, as names are known late.
const FOUND_AFTER: SignedDuration = SignedDuration::from_secs(30);

/// How long a start may take before its symptoms become events. Volumes have to be provisioned, and images pulled.
const START_GRACE: SignedDuration = SignedDuration::from_mins(3);

/// Findings that a starting region causes.
const START_SYMPTOMS: [Kind; 14] = [
    Kind::JoinWaits,
    Kind::VolumePending,
    Kind::LeaderMissing,
    Kind::RegionSilent,
    Kind::HealthUnknown,
    Kind::HomeAway,
    Kind::NoMajority,
    Kind::RegionsCutOff,
    Kind::NodeDown,
    Kind::CollectionsDiffer,
    Kind::LinkDown,
    Kind::LinkTooSlow,
    Kind::LagAboveObjective,
    Kind::BackupBehind,
];

/// Something that happened, or goes on, and that somebody is to look at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Happening {
    /// What is in it; as long as nothing is added, it has been told.
    about: BTreeSet<String>,
    /// How long the operator must have observed the problem before publishing an event.
    delay: SignedDuration,
    /// In one word.
    pub(crate) reason: String,
    pub(crate) note: String,
}

/// What goes on in each store, by its uid.
#[derive(Debug, Default)]
pub(crate) struct Reported(HashMap<String, Ongoing>);

#[derive(Debug, Default)]
struct Ongoing {
    told: BTreeSet<String>,
    /// When each happening was first seen.
    since: BTreeMap<BTreeSet<String>, Timestamp>,
}

impl Reported {
    /// Those of them that were not told when the store was looked at last.
    pub(crate) fn news(
        &mut self,
        store: &str,
        mut happenings: Vec<Happening>,
        now: Timestamp,
    ) -> Vec<Happening> {
        let ongoing = self.0.entry(store.to_owned()).or_default();
        let before = std::mem::take(ongoing);
        happenings.retain(|happening| {
            let since = before
                .since
                .get(&happening.about)
                .copied()
                .unwrap_or(now)
                .min(now);
            ongoing.since.insert(happening.about.clone(), since);
            let is_new = !happening.about.is_subset(&before.told);
            if is_new && now.duration_since(since) < happening.delay {
                return false;
            }
            ongoing.told.extend(happening.about.iter().cloned());
            is_new
        });
        happenings
    }

    /// Forgets stores that are gone.
    pub(crate) fn keep_only(&mut self, is_there: impl Fn(&str) -> bool) {
        self.0.retain(|uid, _| is_there(uid));
    }
}

/// All that goes on now, or ended a moment ago.
pub(crate) fn all(
    declared: &Declared,
    observed: &Observed,
    plan: &Plan,
    now: Timestamp,
) -> Vec<Happening> {
    let findings = observed.findings.iter().flatten();
    // What stalls the store is told as such.
    let is_told = |finding: &&Finding| match &plan.next {
        Next::Blocked(told) => told.reason.as_str() == finding.name,
        Next::Nothing | Next::Wait(_) | Next::Act { .. } => false,
    };
    let lasts = |finding: &&Finding| {
        finding
            .seconds
            .is_none_or(|s| s >= FOUND_AFTER.as_secs_f64())
    };
    let findings = findings.filter(|finding| !is_told(finding) && lasts(finding));
    let is_starting = is_start_in_progress(declared, observed);
    // A restore can take hours, and stalls the store if it fails.
    let is_restoring = !observed.regions.values().any(RegionSeen::is_active)
        && observed
            .answering()
            .any(|(_, said)| said.restoring.is_some());
    let findings = findings.filter_map(|finding| {
        let is_symptom = START_SYMPTOMS
            .iter()
            .any(|kind| kind.as_str() == finding.name);
        let mut happening = found(finding);
        if is_symptom && is_starting {
            // The finding's own duration may count from before the starting region existed.
            happening.delay = START_GRACE;
        }
        (!(is_symptom && is_restoring)).then_some(happening)
    });
    let mut all: Vec<Happening> = findings.collect();
    all.extend(
        declared
            .here()
            .filter_map(|region| not_starting(declared, observed, &region.name)),
    );
    all.extend(on_machines(declared, observed));
    all.extend(
        declared
            .here()
            .filter_map(|region| away_or_back(observed, &region.name)),
    );
    all.extend(level_rises(observed));
    all.extend(of_pods(declared, observed, now));
    let passed_over = declared.manifest.warnings().into_iter();
    all.extend(passed_over.map(|what| warning("PassedOver", what.clone(), [what])));
    all
}

/// Whether a region is being created, joining or restarting, and no pod is known to have failed.
fn is_start_in_progress(declared: &Declared, observed: &Observed) -> bool {
    let objects = || observed.regions.values().flat_map(|seen| &seen.objects);
    let lacks_pods = objects().any(|objects| {
        objects.pods.iter().filter(|pod| pod.is_ready).count() < usize::from(objects.replicas)
    });
    let has_new_region = declared.manifest.regions.iter().any(|region| {
        let member = observed.member(&region.name);
        member.is_none_or(|member| member.state == MemberState::Joining)
    });
    (observed.has_new_node || lacks_pods || has_new_region)
        && !objects().flat_map(|objects| &objects.pods).any(has_failed)
}

/// An unscheduled pod has not failed: most new pods wait for a volume or a machine. Nor has a pod that is being replaced.
fn has_failed(pod: &PodSeen) -> bool {
    let has_error = pod.machine.is_some() && pod.trouble.is_some();
    let has_stopped = !pod.is_ready && !pod.is_leaving && !pod.fates.is_empty();
    has_error || has_stopped || pod.fates.contains(&Fate::MachineAway)
}

/// A region without a running node. In a new store, no other region may be there to report the failure.
fn not_starting(
    declared: &Declared,
    observed: &Observed,
    region: &RegionName,
) -> Option<Happening> {
    let seen = observed.regions.get(region)?;
    let pods = &seen.objects.as_ref()?.pods;
    let may_run = |pod: &PodSeen| pod.is_ready || pod.fates.contains(&Fate::MachineAway);
    if seen.said().is_some() || pods.iter().any(may_run) {
        return None;
    }
    let names = declared.names(region);
    let pod = pods.iter().min_by_key(|pod| pod.trouble.is_none());
    let why = pod
        .and_then(|pod| pod.trouble.as_deref())
        .unwrap_or("no pod is ready");
    let object = match pod {
        Some(pod) => format!("pod {}", names.pod(pod.ordinal)),
        None => format!("statefulset {}", names.object()),
    };
    let note = format!("region {region} has not started: {why}; see `kubectl describe {object}`");
    Some(Happening {
        delay: if pods.iter().any(has_failed) {
            FOUND_AFTER
        } else {
            START_GRACE
        },
        ..warning("RegionNotStarting", note, [region.to_string()])
    })
}

/// A `restoreFrom` that was set or changed when the store had data. `at_first` is the one that was declared before it had.
pub(crate) fn not_restored(
    declared: &Declared,
    observed: &Observed,
    at_first: Option<&str>,
) -> Option<Happening> {
    let from = declared.manifest.restore_from.as_ref()?.to_string();
    let has_begun = observed.regions.values().any(RegionSeen::is_active);
    (has_begun && !observed.is_empty() && at_first != Some(&from)).then(|| {
        let note = format!(
            "restoreFrom has no effect on a store that has data: {from} was not restored. Use a StoreRestore, or create a new store"
        );
        warning("RestoreFromIgnored", note, [from])
    })
}

/// While the last version can still be put back.
fn level_rises(observed: &Observed) -> Option<Happening> {
    let mut reports = observed.answering().map(|(_, said)| said);
    let (said, seconds) = reports
        .find_map(|said| Some((said, said.level_seconds_left.filter(|left| *left >= 1.0)?)))?;
    let note = format!(
        "all nodes run version {}. In {:.0} minutes the feature level rises from {} to {}, after which earlier versions cannot read \
         the store. To roll back before then, set spec.version; for more time, increase updateStrategy.rollbackWindow",
        said.version,
        (seconds / 60.0).ceil(),
        said.level,
        said.newest_level
    );
    Some(warning(
        "LevelWillRise",
        note,
        [said.newest_level.to_string()],
    ))
}

fn warning(reason: &str, note: String, about: impl IntoIterator<Item = String>) -> Happening {
    let about = about.into_iter().map(|what| format!("{reason} {what}"));
    Happening {
        about: about.collect(),
        delay: SignedDuration::ZERO,
        reason: reason.to_owned(),
        note,
    }
}

fn found(finding: &Finding) -> Happening {
    let note = match finding.remedies.first() {
        Some(remedy) => format!("{}; {remedy}", finding.summary),
        None => finding.summary.clone(),
    };
    Happening {
        delay: finding
            .seconds
            .map_or(FOUND_AFTER, |_| SignedDuration::ZERO),
        ..warning(&finding.name, note, [finding.subject.clone()])
    }
}

/// A declared region that the store has gone on without, or that has brought back what only it had.
fn away_or_back(observed: &Observed, region: &RegionName) -> Option<Happening> {
    let (member, said) = (observed.member(region)?, observed.said(region));
    let about = [member.replica.clone()];
    // A restored store has retired the members of the former one, whose volumes are gone.
    let has_volumes = (observed.regions.get(region)).is_some_and(|seen| seen.has_volumes);
    let recovers = observed
        .answering()
        .any(|(_, said)| said.level >= RECOVERS_FROM_LEVEL);
    if recovers
        && member.state == MemberState::Retired
        && said.map_or(has_volumes, |said| said.state == Some(MemberState::Active))
    {
        let note = format!(
            "region {region} was evicted and the store continues without it; the number of its unreplicated writes is unknown, so keep its volumes: the region can then rejoin automatically with those writes"
        );
        return Some(warning("RegionLetGo", note, about));
    }
    let recovery = said?.recovery.as_ref()?;
    (recovery.phase == RecoveryPhase::Done && (recovery.returned > 0 || recovery.damaged.is_some()))
        .then(|| {
            warning(
                "RegionReturned",
                format!("region {region} has rejoined: {recovery}"),
                about,
            )
        })
}

/// All pods of this cluster, with what happened to each.
fn fates(observed: &Observed) -> impl Iterator<Item = (&RegionName, &PodSeen, &Fate)> {
    let pods = observed.regions.iter().flat_map(|(region, seen)| {
        let pods = seen.objects.iter().flat_map(|objects| &objects.pods);
        pods.map(move |pod| (region, pod))
    });
    pods.flat_map(|(region, pod)| pod.fates.iter().map(move |fate| (region, pod, fate)))
}

/// Machines that are away, or are emptied: each with all that it takes along.
fn on_machines(declared: &Declared, observed: &Observed) -> Vec<Happening> {
    let mut machines = BTreeMap::<(&Fate, &str), Vec<(&RegionName, &PodSeen)>>::new();
    for (region, pod, fate) in fates(observed) {
        let is_of_machine = matches!(fate, Fate::MachineAway | Fate::Evicted);
        if let Some(machine) = pod.machine.as_deref().filter(|_| is_of_machine) {
            machines
                .entry((fate, machine))
                .or_default()
                .push((region, pod));
        }
    }
    let told = machines.into_iter().map(|((fate, machine), pods)| {
        let named = pods.iter().map(|(region, pod)| {
            format!("{} (region {region})", declared.names(region).pod(pod.ordinal))
        });
        let named = named.collect::<Vec<_>>().join(", ");
        let about = pods.iter().map(|(_, pod)| pod.uid.clone());
        if *fate == Fate::Evicted {
            let note = format!("machine {machine} is being drained, which stops {named}: the pods will be rescheduled");
            return warning("MachineDrained", note, about);
        }
        let note = format!(
            "machine {machine} is unreachable, which affects {named}; if the machine is permanently lost, run `kubectl delete node \
             {machine}` so that the pods can be rescheduled"
        );
        warning("MachineAway", note, about)
    });
    told.collect()
}

/// What happened to single pods.
fn of_pods(declared: &Declared, observed: &Observed, now: Timestamp) -> Vec<Happening> {
    let told = fates(observed).filter_map(|(region, pod, fate)| {
        let name = declared.names(region).pod(pod.ordinal);
        let node = format!("{name} (region {region})");
        let is_news = |at: &str| {
            let at = at.parse::<Timestamp>();
            at.is_ok_and(|at| now.duration_since(at) < NEWS_FOR)
        };
        let (reason, at, note) = match fate {
            Fate::MachineAway | Fate::Evicted => return None,
            Fate::PushedOut => (
                "PodEvicted",
                "",
                format!(
                    "{node} was evicted because its machine ran low on memory or disk space: set sufficient requests in `template.resources`"
                ),
            ),
            Fate::OutOfMemory(at) if is_news(at) => (
                "OOMKilled",
                at.as_str(),
                format!(
                    "{node} exceeded its memory limit, and was killed and restarted at {at}: increase `template.resources.limits.memory`"
                ),
            ),
            Fate::Ended(code, at) if is_news(at) => (
                "NodeCrashed",
                at.as_str(),
                match &pod.last_words {
                    Some(words) => format!("{node} exited with code {code} and was restarted at {at}; last output: {words}"),
                    None => format!(
                        "{node} exited with code {code} and was restarted at {at}: see `kubectl logs {name} --previous`"
                    ),
                },
            ),
            Fate::OutOfMemory(_) | Fate::Ended(..) => return None,
        };
        Some(warning(reason, note, [format!("{} {at}", pod.uid)]))
    });
    told.collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;
    use crate::plan::plan;
    use crate::plan::scenarios::{STORE, at_rest, declared, world};

    /// What is told of the store as it is in each text, one after the other.
    fn told(worlds: &[String]) -> Vec<String> {
        let declared = declared(STORE);
        let now = "2026-01-01T12:00:00Z".parse().unwrap();
        let mut memory = Reported::default();
        let news = worlds.iter().flat_map(|text| {
            let observed = world(text);
            let plan = plan(&declared, &observed);
            memory.news("7c9e", all(&declared, &observed, &plan, now), now)
        });
        let news = news.map(|happening| format!("{}: {}", happening.reason, happening.note));
        news.collect()
    }

    fn with(pods: &[&str], fate: &str) -> String {
        let mut text = at_rest();
        for pod in pods {
            let uid = format!("uid: {pod},");
            text = text.replacen(&uid, &format!("{uid} machine: m1, fates: [{fate}],"), 1);
        }
        text
    }

    #[test]
    fn a_region_that_is_let_go_and_returns_is_told_once_each() {
        let eu_says = |more: &str| {
            at_rest().replacen(
                "isConverged: true",
                &format!("isConverged: true\n      {more}"),
                1,
            )
        };
        let away = eu_says("level: 3").replacen("r-us, state: Active", "r-us, state: Retired", 1);
        let back = eu_says(
            "recovery: { phase: Done, source: us, bytes: 9, keys: 1, returned: 2, conflicts: 1 }",
        );
        let told = told(&[away.clone(), away, back.clone(), back]);
        assert_eq!(told.len(), 2, "{told:?}");
        assert!(told[0].starts_with("RegionLetGo: region us was evicted"));
        assert!(told[1].starts_with("RegionReturned") && told[1].contains("2 entries returned"));
    }

    /// Caught: a drain that took two regions, of which no event told; and others that were counted under its text.
    #[test]
    fn a_machine_that_is_drained_is_one_event_that_names_all_it_takes() {
        let (both, one) = (with(&["eu1", "us0"], "Evicted"), with(&["us0"], "Evicted"));
        let told = told(&[at_rest(), both.clone(), both, one, at_rest()]);
        assert_eq!(
            told,
            [
                "MachineDrained: machine m1 is being drained, which stops shop-eu-1 (region eu), shop-us-0 (region us): the pods will be rescheduled"
            ]
        );
    }

    /// Caught: every store that started, and every drain, with a handful of warnings that nobody had to read.
    #[test]
    fn what_passes_by_itself_is_no_event() {
        let declared = declared(STORE);
        let mut observed = world(&at_rest());
        let mut told = |seconds| {
            let name = "RegionSilent".to_owned();
            let finding = Finding {
                name,
                seconds,
                ..Finding::default()
            };
            observed.findings = Some(vec![finding]);
            let plan = plan(&declared, &observed);
            all(&declared, &observed, &plan, Timestamp::UNIX_EPOCH).len()
        };
        assert_eq!([Some(12.0), Some(31.0), None].map(&mut told), [0, 1, 1]);
    }

    /// Caught: a healthy store whose start left warnings that its regions are cut off and their collections differ.
    #[test]
    fn a_finding_without_a_duration_is_an_event_once_the_operator_has_seen_it_last() {
        let mut memory = Reported::default();
        let looks = [(0, 1), (10, 0), (20, 1), (40, 1), (50, 1), (90, 1)];
        let told = looks.map(|(second, findings)| {
            let happenings = vec![found(&Finding::default()); findings];
            memory
                .news("7c9e", happenings, Timestamp::from_second(second).unwrap())
                .len()
        });
        assert_eq!(told, [0, 0, 0, 0, 1, 0]);
    }

    /// The events of five minutes in which `us` is unreachable and has this pod, each with its second.
    fn events_while_us_has(pod: PodSeen) -> Vec<String> {
        let (declared, mut observed) = (declared(STORE), world(&at_rest()));
        let us: RegionName = "us".parse().unwrap();
        let us = observed.regions.get_mut(&us).unwrap();
        us.answer = crate::observe::Answer::Nobody;
        us.objects.as_mut().unwrap().pods = vec![pod];
        observed.findings = Some(vec![Finding {
            name: "RegionSilent".to_owned(),
            seconds: Some(86_400.0),
            ..Finding::default()
        }]);
        let (plan, mut memory) = (plan(&declared, &observed), Reported::default());
        let events = (0..300).step_by(10).flat_map(|second| {
            let now = Timestamp::from_second(second).unwrap();
            let news = memory.news("7c9e", all(&declared, &observed, &plan, now), now);
            news.into_iter()
                .map(move |event| format!("{second} {}", event.reason))
        });
        events.collect()
    }

    #[test]
    fn a_starting_region_raises_warnings_only_after_the_grace_period() {
        let unscheduled = PodSeen {
            trouble: Some("unbound PersistentVolumeClaims".to_owned()),
            ..PodSeen::default()
        };
        let replaced = PodSeen {
            is_leaving: true,
            fates: vec![Fate::Ended(1, String::new())],
            ..PodSeen::default()
        };
        for pod in [PodSeen::default(), unscheduled, replaced] {
            assert_eq!(
                events_while_us_has(pod),
                ["180 RegionSilent", "180 RegionNotStarting"]
            );
        }
    }

    #[test]
    fn a_region_whose_container_cannot_start_gets_no_grace_period() {
        let pod = PodSeen {
            machine: Some("m1".to_owned()),
            trouble: Some("ImagePullBackOff".to_owned()),
            ..PodSeen::default()
        };
        assert_eq!(
            events_while_us_has(pod),
            ["0 RegionSilent", "30 RegionNotStarting"]
        );
    }

    #[test]
    fn dead_machines_memory_kills_and_crashes_are_told_once() {
        let killed = |at: &str| with(&["eu0"], &format!("!OutOfMemory '2026-01-01T{at}:00Z'"));
        let worlds = [
            with(&["eu0"], "MachineAway"),
            killed("11:50"),
            killed("11:50"),
            killed("11:55"),
            killed("09:00"),
            with(&["eu0"], "!Ended [2, '2026-01-01T11:59:00Z']"),
        ];
        let told = told(&worlds);
        let reasons = told.iter().map(|told| told.split(':').next().unwrap());
        assert_eq!(
            reasons.collect::<Vec<_>>(),
            ["MachineAway", "OOMKilled", "OOMKilled", "NodeCrashed"]
        );
    }
}
