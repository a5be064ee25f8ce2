//! Nodes that run are restarted when their configuration or version changed: one at a time.
//!
//! A region's leader comes last, after handing over. Regions follow one another: the canary first, in whatever cluster
//! it is, the next one only when all regions answer and lag is within what is declared. A node that is down already and
//! not up to date goes first: the change may be what it needs.

use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{DeclaredRegion, RegionName, Role};

use super::{Action, Next, World};
use crate::observe::{PodSeen, RegionObjects};

/// A pod that does not run, and was declared otherwise since: a typo that was corrected, a version that was taken back.
/// Comes before all else, which may be waiting for just this pod.
pub(super) fn mending(world: &World<'_>) -> Next {
    let here = world.declared.here().map(|region| &region.name);
    let mut broken = here.filter_map(|region| {
        let objects = world.seen(region)?.objects.as_ref()?;
        let pods = objects.pods.iter();
        let mut broken = pods.filter(|pod| !pod.is_ready && pod.trouble.is_some());
        broken.find_map(|pod| correction(world, region, objects, pod))
    });
    broken.next().unwrap_or(Next::Nothing)
}

/// The restart of a pod that is waited for, if it was declared otherwise since: that may be what it needs.
pub(super) fn correction(
    world: &World<'_>,
    region: &RegionName,
    objects: &RegionObjects,
    pod: &PodSeen,
) -> Option<Next> {
    let is_paused = world.declared.update.paused == Some(true);
    let is_due = !is_paused && !pod.is_leaving && is_old(objects, pod);
    is_due.then(|| restart(world, region, objects, pod))
}

/// The next pod to restart.
pub(super) fn next(world: &World<'_>) -> Next {
    let canary = canary(world);
    let order = order(world, canary);
    if let Some(region) = order.iter().find(|region| is_unknown(world, region)) {
        return Next::wait(
            ConditionReason::Applying,
            format!(
                "region {region}: waiting for the StatefulSet controller to observe the new specification"
            ),
        );
    }
    let Some(at) = order.iter().position(|region| is_outdated(world, region)) else {
        return unready(world, &order);
    };
    if world.declared.update.paused == Some(true) {
        return Next::wait(
            ConditionReason::UpdatesPaused,
            format!(
                "region {} still runs the previous specification; remove updateStrategy.paused to continue",
                order[at]
            ),
        );
    }
    let region = order[at];
    let Some(objects) = world.seen(region).and_then(|seen| seen.objects.as_ref()) else {
        return Next::Nothing;
    };
    let has_begun = objects.pods.iter().any(|pod| !is_old(objects, pod));
    let is_first = canary.is_some_and(|canary| canary.name == *region);
    if !is_first
        && !has_begun
        && let Some(held) = held(world, region, canary)
    {
        return held;
    }
    super::disruption::postpone_restart(world, region)
        .unwrap_or_else(|| in_region(world, region, objects))
}

/// The region that is changed first.
fn canary<'a>(world: &'a World<'_>) -> Option<&'a DeclaredRegion> {
    let regions = &world.declared.manifest.regions;
    match &world.declared.update.canary {
        Some(name) => world.declared.manifest.region(name.as_str()),
        None => regions
            .iter()
            .find(|region| region.role == Role::ReadOnly)
            .or(regions.last()),
    }
}

/// The regions of this cluster in the order of changes.
fn order<'a>(world: &'a World<'_>, canary: Option<&DeclaredRegion>) -> Vec<&'a RegionName> {
    let here = world.declared.here().map(|region| &region.name);
    let is_first = |name: &&RegionName| canary.is_some_and(|canary| canary.name == **name);
    let (first, others): (Vec<_>, Vec<_>) = here.partition(is_first);
    [first, others].concat()
}

/// Whether nobody can tell which nodes are up to date: the StatefulSet's controller has not seen the last change.
fn is_unknown(world: &World<'_>, region: &RegionName) -> bool {
    let objects = world.seen(region).and_then(|seen| seen.objects.as_ref());
    objects.is_some_and(|objects| objects.update_revision.is_none())
}

fn is_outdated(world: &World<'_>, region: &RegionName) -> bool {
    let objects = world.seen(region).and_then(|seen| seen.objects.as_ref());
    objects.is_some_and(|objects| objects.pods.iter().any(|pod| is_old(objects, pod)))
}

fn is_old(objects: &RegionObjects, pod: &PodSeen) -> bool {
    let newest = objects.update_revision.as_ref();
    newest.is_some_and(|newest| pod.revision != *newest)
}

/// Nodes that are down, when none is out of date.
fn unready(world: &World<'_>, order: &[&RegionName]) -> Next {
    let down = order.iter().find_map(|region| {
        let objects = world.seen(region)?.objects.as_ref()?;
        let ready = objects.pods.iter().filter(|pod| pod.is_ready).count();
        let all = usize::from(objects.replicas);
        (ready < all).then(|| {
            let why = super::trouble(world, region);
            format!("region {region}: {ready} of {all} nodes are ready{why}")
        })
    });
    down.map_or(Next::Nothing, |message| {
        Next::wait(ConditionReason::NodesNotReady, message)
    })
}

/// Why a region has to wait: another one does not answer, one lags, or the canary is in another cluster and yet to
/// change. Its own silence may be what the change is for.
fn held(world: &World<'_>, region: &RegionName, canary: Option<&DeclaredRegion>) -> Option<Next> {
    let (declared, observed) = (world.declared, world.observed);
    let manifest = &declared.manifest;
    let lag_max = manifest.objectives.max_lag;
    let lag_seconds_max = lag_max.as_duration().as_secs_f64();
    let mut others = manifest.regions.iter().filter(|r| r.name != *region);
    let silent = others.find(|other| observed.said(&other.name).is_none());
    let mut answering = observed.answering();
    let why = if let Some(other) = silent {
        format!("{} is unreachable", other.name)
    } else if let Some((other, _)) = answering.find(|(_, said)| !said.is_in_step(lag_seconds_max)) {
        format!("{other} lags by more than {lag_max}")
    } else {
        let first = canary.filter(|canary| !declared.is_here(canary))?;
        let (has, wanted) = (&observed.said(&first.name)?.version, version(world, first)?);
        if wanted.starts_with(has) {
            return None;
        }
        format!("the canary region {} does not run {wanted} yet", first.name)
    };
    let message = format!(
        "region {region} is waiting: {why}; to update this region first, set updateStrategy.canary: {region}"
    );
    Some(Next::wait(ConditionReason::WaitingForConvergence, message))
}

/// The version that a region is to run, when the tag of its image names one: `latest` does not.
fn version<'a>(world: &'a World<'_>, region: &'a DeclaredRegion) -> Option<&'a str> {
    let image = region.template.image.as_ref();
    let (_, tag) = image.unwrap_or(&world.declared.image).rsplit_once(':')?;
    let version = tag.trim_start_matches('v');
    (version.split('.').count() > 2).then_some(version)
}

fn in_region(world: &World<'_>, region: &RegionName, objects: &RegionObjects) -> Next {
    let names = world.declared.names(region);
    let wait = |message: String| {
        Next::wait(
            ConditionReason::RollingUpdate,
            format!("region {region}: {message}"),
        )
    };
    let restart = |pod: &PodSeen| restart(world, region, objects, pod);
    let mut leaving = objects.pods.iter().filter(|pod| pod.is_leaving);
    if let Some(pod) = leaving.next() {
        return wait(format!("{} is stopping", names.pod(pod.ordinal)));
    }
    if objects.pods.len() < usize::from(objects.replicas) {
        return wait("waiting for a pod to be recreated".to_owned());
    }
    let down: Vec<&PodSeen> = objects.pods.iter().filter(|pod| !pod.is_ready).collect();
    match down.as_slice() {
        [] => {}
        [pod] if is_old(objects, pod) => return restart(pod),
        // More than one is down: a restart of those that are old takes nothing away.
        several if several.len() > 1 => {
            if let Some(pod) = several.iter().find(|pod| is_old(objects, pod)) {
                return restart(pod);
            }
            return wait(format!(
                "its nodes are down{}",
                super::trouble(world, region)
            ));
        }
        [pod, ..] => {
            let pod = names.pod(pod.ordinal);
            let why = super::trouble(world, region);
            return wait(format!("waiting for {pod} to become ready{why}"));
        }
    }
    let Some(said) = world.observed.said(region) else {
        return wait("the region is unreachable".to_owned());
    };
    let leader = said.leader.as_deref().unwrap_or_default();
    let leads = |pod: &PodSeen| {
        let node = names.node(pod.ordinal);
        let mut nodes = said.nodes.iter();
        nodes.any(|known| known.name == node && known.address == leader)
    };
    let old: Vec<_> = objects.pods.iter().filter(|p| is_old(objects, p)).collect();
    let followers = old.iter().rev().find(|pod| !leads(pod));
    followers
        .or(old.first())
        .map_or(Next::Nothing, |pod| restart(pod))
}

fn restart(world: &World<'_>, region: &RegionName, objects: &RegionObjects, pod: &PodSeen) -> Next {
    let done = objects.pods.iter().filter(|p| !is_old(objects, p)).count();
    let all = objects.pods.len();
    let (region, uid) = (region.clone(), pod.uid.clone());
    let pod = world.declared.names(&region).pod(pod.ordinal);
    let message = format!("region {region}: restarting {pod}, {done} of {all} are done");
    let action = Action::RestartPod { region, pod, uid };
    Next::act(action, ConditionReason::RollingUpdate, message)
}

#[cfg(test)]
mod tests {
    use super::super::plan;
    use super::super::scenarios::{STORE, at_rest, declared_in, next, settings, told, world};
    use crate::settings::Settings;

    /// Caught: a corrected manifest whose broken pods stayed for ever, because what they were waited for came first.
    #[test]
    fn a_pod_that_does_not_run_gets_what_was_corrected() {
        let pod = |trouble: &str| {
            format!("pods: [{{ordinal: 0, uid: u, isReady: false, revision: old{trouble}}}]")
        };
        let new = |pod: &str| {
            let objects = format!("objects: {{replicas: 1, updateRevision: new, {pod}}}");
            format!("regions:\n  eu: {{{objects}}}\n  us: {{{objects}}}")
        };
        let starting = next(STORE, &new(&pod("")));
        assert!(starting.starts_with("wait Forming"), "{starting}");
        let broken = new(&pod(", trouble: 'ErrImagePull: no such tag'"));
        assert!(next(STORE, &broken).starts_with("RestartPod"));
        let same = broken.replace("revision: old", "revision: new");
        assert!(next(STORE, &same).starts_with("wait Forming"));
        // Of a version that was taken back, the node that has it and is far behind.
        let back = at_rest()
            .replacen(
                "ip: 10.0.0.2, isReady: true, revision: new",
                "trouble: 'CrashLoopBackOff', revision: other",
                1,
            )
            .replacen("id: '2', role: Follower", "id: '2', role: Learner", 1);
        let told = next(STORE, &back);
        assert!(told.contains("restarting shop-eu-2"), "{told}");
    }

    /// Caught: a store with one region in each cluster, all of which were restarted at once: each was the first of its
    /// own.
    #[test]
    fn regions_of_other_clusters_are_waited_for_too() {
        let two = STORE
            .replace("{ name: us }", "{ name: us, location: { cluster: west } }")
            .replace("replicas: 3", "replicas: 3, location: { cluster: east }");
        let at = |cluster: &str, store: &str, world_text: &str| {
            let settings = Settings {
                cluster: Some(cluster.to_owned()),
                ..settings()
            };
            told(&plan(&declared_in(store, &settings), &world(world_text)).next)
        };
        let old = at_rest().replace("revision: new", "revision: old");
        assert!(at("west", &two, &old).contains("restarting shop-us-0"));
        let (eu, us) = old.split_at(old.find("  us:").unwrap_or_default());
        let before = format!("{eu}{}", us.replace("version: 1.2.3", "version: 1.2.2"));
        assert_eq!(
            at("east", &two, &before),
            "wait WaitingForConvergence: region eu is waiting: the canary region us does not run 1.2.3 yet; \
             to update this region first, set updateStrategy.canary: eu"
        );
        assert!(at("east", &two, &old).contains("restarting shop-eu-2"));
        let silent = format!("{eu}  us: {{answer: !Silent why}}\n");
        let told = at("east", &two, &silent);
        assert!(told.contains("eu is waiting: us is unreachable"), "{told}");
        let first = "  updateStrategy: { canary: eu }\n  template:";
        let named = two.replace("  template:", first);
        assert!(at("east", &named, &silent).contains("restarting shop-eu-2"));
    }
}
