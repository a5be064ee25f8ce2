//! Invariant: `Ready` becomes true only when an object works as declared, and does become true once all faults have ended.

use std::time::Duration;

use serde_json::Value;

use super::cluster::{CLAIMS, COLLECTIONS, Fields as _, SECRETS, STORES, USERS};
use super::faults::STALE_SECONDS_MAX;
use super::regions::Region;
use super::world::World;
use super::{edits, revocation};

/// An object's status cannot reflect edits of other objects that the cache has not received.
const CACHE_LAG: Duration = Duration::from_secs(STALE_SECONDS_MAX + 5);

/// Called when an object becomes Ready.
pub(super) fn check(world: &mut World, kind: &str, object: &Value) {
    if let Some(problem) = problem(world, kind, object) {
        world.log.fail(format!(
            "{kind}/{} became Ready although {problem}",
            object.name()
        ));
    }
}

/// Why the store is not in its declared state yet.
pub(super) fn unsettled(world: &World) -> Option<String> {
    for kind in [COLLECTIONS, USERS, STORES] {
        for object in world.cluster.all(kind) {
            let problem = match object.is_ready() {
                true => problem(world, kind, &object),
                false
                    if kind == COLLECTIONS
                        && !object.is_deleted()
                        && has_conflict(world, &object) =>
                {
                    None
                }
                false => Some(object.condition("Ready").to_string()),
            };
            if let Some(problem) = problem {
                return Some(format!("{kind}/{}: {problem}", object.name()));
            }
        }
    }
    world
        .regions
        .serving()
        .find_map(|region| revocation::excess(world, region, Duration::ZERO).pop())
}

/// The serving regions that even a stale cache shows as declared.
pub(super) fn established(world: &World) -> Vec<&Region> {
    let stores = world.cluster.recent(STORES, "shop", CACHE_LAG);
    let declares = |store: &Value, region: &Region| {
        store["spec"]["regions"]
            .items()
            .iter()
            .any(|one| one["name"] == region.name)
    };
    world
        .regions
        .serving()
        .filter(|region| stores.iter().flatten().all(|store| declares(store, region)))
        .collect()
}

pub(super) fn supplied_token(world: &World, user: &Value) -> Option<String> {
    let secret = world
        .cluster
        .get(SECRETS, user["spec"]["tokenSecretRef"]["name"].as_str()?)?;
    Some(revocation::secret_value(&secret, "token"))
}

fn problem(world: &World, kind: &str, object: &Value) -> Option<String> {
    match kind {
        _ if object.is_deleted() || edits::is_unreadable(object) => {
            Some("the object is deleted or unreadable".to_owned())
        }
        STORES => store_problem(world, object),
        USERS => user_problem(world, object),
        COLLECTIONS => {
            let region = established(world)
                .into_iter()
                .find(|region| has_type(region, object) != Some(true))?;
            Some(format!("{} lacks the collection", region.name))
        }
        _ => None,
    }
}

fn store_problem(world: &World, store: &Value) -> Option<String> {
    if edits::is_stalled(store) {
        return Some("the store is paused or invalid".to_owned());
    }
    for name in store["spec"]["regions"]
        .items()
        .iter()
        .map(|region| region["name"].text())
    {
        let Some(region) = world.regions.serving().find(|region| region.name == name) else {
            return Some(format!("{name} accepts no writes"));
        };
        if let Some(access) = revocation::excess(world, region, CACHE_LAG).pop() {
            return Some(format!("{name} grants {access}"));
        }
        let claim = world.cluster.get(CLAIMS, &format!("data-shop-{name}-0"));
        if claim.is_none_or(|claim| {
            claim["metadata"]["ownerReferences"].items().is_empty() == store.has_delete_policy()
        }) {
            return Some(format!(
                "the deletion policy has not reached the volume of {name}"
            ));
        }
    }
    (world.regions.serving().count() > store["spec"]["regions"].items().len())
        .then(|| "a removed region still accepts writes".to_owned())
}

fn user_problem(world: &World, user: &Value) -> Option<String> {
    let Some(secret) = world.cluster.get(SECRETS, &format!("{}-shop", user.name())) else {
        return Some("the binding is missing".to_owned());
    };
    let (token, writes) = (
        revocation::secret_value(&secret, "password"),
        revocation::allows_writes(&user["spec"]),
    );
    if supplied_token(world, user).is_some_and(|supplied| !token.ends_with(&supplied)) {
        return Some("the binding lacks the supplied token".to_owned());
    }
    let region = established(world)
        .into_iter()
        .find(|region| revocation::grant(region, user.name(), &token) != Some(writes))?;
    Some(format!(
        "the token does not have the declared permissions in {}",
        region.name
    ))
}

/// `None` if the region does not have the collection.
fn has_type(region: &Region, object: &Value) -> Option<bool> {
    Some(region.collections.get(object["spec"]["name"].text())?["type"] == object["spec"]["type"])
}

/// Whether another object, or data of another type, has the collection's name.
fn has_conflict(world: &World, object: &Value) -> bool {
    world
        .regions
        .serving()
        .any(|region| has_type(region, object) == Some(false))
        || world.cluster.all(COLLECTIONS).iter().any(|other| {
            other.uid() != object.uid() && other["spec"]["name"] == object["spec"]["name"]
        })
}
