//! Invariant: data and volumes are destroyed if, and only if, the user asked for that.

use std::time::Duration;

use atoll_api::http::MemberState;
use serde_json::Value;

use super::cluster::{COLLECTIONS, Fields as _, NAMESPACES, STORES};
use super::edits;
use super::faults::Fault;
use super::world::World;

/// An edit cannot stop a request that has been sent.
pub(super) const IN_FLIGHT: Duration = Duration::from_millis(15);
/// Kubernetes has no transactions, so the operator may miss an edit of another object for a few requests.
const FEW_REQUESTS: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct History {
    /// Collections that were deleted while Ready with `Delete`, each with the number of entries at that time.
    due: Vec<(Value, usize)>,
    /// Whether the GeoStore was deleted with `Delete`.
    pub(super) may_delete_volumes: bool,
    /// Whether the Collections were deleted as part of removing the whole store.
    pub(super) is_uninstalling: bool,
}

pub(super) fn record_deletion(world: &mut World, kind: &str, object: &Value) {
    match kind {
        STORES => world.retention.may_delete_volumes = object.has_delete_policy(),
        COLLECTIONS if object.is_ready() && object.has_delete_policy() => world
            .retention
            .due
            .push((object.clone(), world.regions.entries.len())),
        _ => {}
    }
}

/// Forgets the drops that an edit has cancelled.
pub(super) fn record_edit(world: &mut World) {
    let (objects, has_store) = (
        world.cluster.all(COLLECTIONS),
        world
            .cluster
            .store()
            .is_some_and(|store| !edits::is_guarded(&store))
            && !world.cluster.is_terminating(),
    );
    world.retention.due.retain(|(due, _)| {
        has_store
            && !objects.iter().any(|object| {
                object["spec"]["name"] == due["spec"]["name"] && !requests_drop(object)
            })
    });
}

fn requests_drop(object: &Value) -> bool {
    object.is_deleted() && object.has_delete_policy()
}

/// Called before a region commits a drop.
pub(super) fn check_drop(world: &mut World, index: usize, name: &str) {
    let (cluster, region) = (&world.cluster, &world.regions.all[index]);
    let was = |kind, name: &str, period, test: fn(Option<&Value>) -> bool| {
        cluster.recent(kind, name, period).into_iter().any(test)
    };
    let mut owners = cluster.all(COLLECTIONS);
    owners.retain(|object| {
        object["spec"]["name"] == name && object["spec"]["type"] == region.collections[name]["type"]
    });
    let is_request = |state: Option<&Value>| {
        state.is_some_and(|object| requests_drop(object) && !edits::is_unreadable(object))
    };
    let conditions = [
        (
            !world.retention.is_uninstalling,
            "the whole store is being removed",
        ),
        (
            owners
                .iter()
                .any(|owner| was(COLLECTIONS, owner.name(), IN_FLIGHT, is_request)),
            "no readable Collection is being deleted with Delete",
        ),
        (
            owners.iter().all(|owner| {
                !owner.is_ready()
                    && was(COLLECTIONS, owner.name(), FEW_REQUESTS, |state| {
                        state.is_none_or(requests_drop)
                    })
            }),
            "another Collection declares the data",
        ),
        (
            was(STORES, "shop", FEW_REQUESTS, |state| {
                state.is_some_and(|store| !edits::is_stalled(store))
            }),
            "the GeoStore is deleted, paused or invalid",
        ),
        (
            was(NAMESPACES, "team", FEW_REQUESTS, |state| {
                state.is_some_and(|namespace| !namespace.is_deleted())
            }),
            "the namespace is being deleted",
        ),
    ];
    if let Some((_, problem)) = conditions.iter().find(|(holds, _)| !holds) {
        world
            .log
            .fail(format!("{name} was dropped although {problem}"));
    }
    if world
        .regions
        .serving()
        .any(|other| world.faults.has(Fault::InboundCut, &other.name))
    {
        world.log.reach("drop during a partition");
    }
    if world.faults.has(Fault::LosesResponses, &region.name) {
        world.log.reach("drop with a lost response");
    }
}

/// A drop voids every write that has not seen the drop, so no region may accept writes for a Ready Collection while it lacks one.
pub(super) fn check_writes(world: &mut World) {
    for object in world
        .cluster
        .all(COLLECTIONS)
        .iter()
        .filter(|object| object.is_ready())
    {
        let name = object["spec"]["name"].text();
        let drops = world.regions.drops(name);
        if let Some(region) = world.regions.serving().find(|region| {
            region.collections.contains_key(name) && !drops.is_subset(&region.applied)
        }) {
            world.log.fail(format!(
                "Collection {} is Ready, but a drop will void its writes in {}",
                object.name(),
                region.name
            ));
        }
        if !drops.is_empty() {
            world.log.reach("recreated Collection is Ready");
        }
    }
}

/// When a Collection with `Delete` disappears, its data must be gone in every region.
pub(super) fn check_completed_deletions(world: &mut World) {
    for (object, since) in world.retention.due.extract_if(.., |(object, _)| {
        world.cluster.get(COLLECTIONS, object.name()).is_none()
    }) {
        let drops = world
            .regions
            .drops(object["spec"]["name"].text())
            .split_off(&since);
        if let Some(region) = world
            .regions
            .serving()
            .find(|region| drops.is_disjoint(&region.applied))
        {
            world.log.fail(format!(
                "Collection {} is gone, but {} still has its data",
                object.name(),
                region.name
            ));
        }
    }
}

pub(super) fn check_deleted_volume(world: &mut World, index: usize) {
    let region = &world.regions.all[index];
    let has_own_data = matches!(region.state(), MemberState::Active | MemberState::Draining);
    if has_own_data && !world.retention.may_delete_volumes && !world.cluster.is_terminating() {
        world.log.fail(format!(
            "the retained volume of {} was deleted",
            region.name
        ));
    }
}
