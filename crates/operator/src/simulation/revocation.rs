//! Invariant: revoked access ends in every region that the operator can write to, the status names the other regions, and declared
//! access keeps working.

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_api::access::UserSpec;
use k8s_openapi::ByteString;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::admin_api::NOW_MS;
use super::cluster::{Fields as _, PODS, SETS, STORES, USERS};
use super::faults::Fault;
use super::regions::Region;
use super::retention::IN_FLIGHT;
use super::world::World;
use super::{edits, readiness};

/// One reconcile may have read the cache before the edit, and another may be overtaken by replication.
const RECONCILES_MAX: u32 = 3;
/// Longer than the longest pause after a failed request to a region.
const CONTACT_EVERY: Duration = Duration::from_secs(35);
/// The operator limits the rate of status updates that change only a message.
const STATUS_DELAY: Duration = Duration::from_secs(6);
/// How long an unreachable region delays the replacement of a token that all other regions reject.
pub(super) const UNREACHABLE_WAIT: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(super) struct History {
    /// Every token that a binding has contained, oldest first.
    published: Vec<Credential>,
    /// By region and description of the access.
    pending: BTreeMap<(String, String), Pending>,
    /// When a reconcile last contacted a region, or a fault prevented that.
    last_contact: Option<Instant>,
}

struct Credential {
    user: String,
    /// The uid of the StoreUser.
    owner: String,
    token: String,
}

/// Revoked access that a region still grants.
struct Pending {
    since: Instant,
    /// Reconciles that could have revoked the access.
    missed: u32,
    /// Reconciles that could have reported the region, as counted by each region.
    unreported: BTreeMap<usize, u32>,
}

/// Whether a token may write in a region. `None` if the region rejects the token.
pub(super) fn grant(region: &Region, user: &str, token: &str) -> Option<bool> {
    let user = region.book.user(user, NOW_MS)?;
    let digest = atoll_client::tls::fingerprint(token.rsplit('_').next()?.as_bytes());
    user.tokens
        .iter()
        .find(|known| digest.starts_with(&known.id))?;
    let allows = |spec: &UserSpec| allows_writes(&json!(spec));
    Some(if user.versions.is_empty() {
        allows(&user.spec)
    } else {
        user.versions.iter().flatten().all(allows)
    })
}

pub(super) fn allows_writes(spec: &Value) -> bool {
    spec["permissions"][0]["verbs"]
        .items()
        .iter()
        .any(|verb| verb == "Write")
}

pub(super) fn secret_value(secret: &Value, key: &str) -> String {
    String::from_utf8(
        serde_json::from_value::<ByteString>(secret["data"][key].clone())
            .unwrap()
            .0,
    )
    .unwrap()
}

/// Describes the access that `region` grants although no StoreUser has declared that access during the last `period`.
pub(super) fn excess(world: &World, region: &Region, period: Duration) -> Vec<String> {
    let mut found = Vec::new();
    let published = &world.revocation.published;
    for (owner, user) in BTreeMap::from_iter(published.iter().map(|one| (&one.owner, &one.user))) {
        let mut grants = published
            .iter()
            .filter(|one| one.owner == *owner)
            .filter_map(|one| grant(region, user, &one.token));
        let states = world.cluster.recent(USERS, user, period);
        let declares = |writes: bool| {
            states.iter().flatten().any(|object| {
                object.uid() == owner
                    && (!writes || edits::is_unreadable(object) || allows_writes(&object["spec"]))
            })
        };
        if !declares(true) && grants.any(|writes| !declares(writes)) {
            let current =
                states[0].map(|object| (object.uid(), object["metadata"]["generation"].as_u64()));
            found.push(format!(
                "revoked access to {user} {owner} (current object: {current:?})"
            ));
        }
    }
    found
}

/// Restarts the counts of reconciles while a fault excuses the operator.
pub(super) fn excuse(world: &mut World) {
    let faults = &world.faults;
    let is_stale = |kind| faults.has(Fault::StaleWatch, kind);
    if faults.has(Fault::OperatorDown, "") || faults.has(Fault::ApiErrors, "") || is_stale(USERS) {
        world.revocation.pending.clear();
    }
    for ((region, _), pending) in &mut world.revocation.pending {
        if [
            Fault::Unreachable,
            Fault::RejectsWrites,
            Fault::LosesResponses,
        ]
        .iter()
        .any(|fault| faults.has(*fault, region))
        {
            pending.missed = 0;
        }
        if [STORES, SETS, PODS].into_iter().any(is_stale) {
            pending.unreported.clear();
        }
    }
}

/// A bound on the number of reconciles means nothing if the operator stops contacting regions.
pub(super) fn check_contact(world: &mut World) {
    let faults = &world.faults;
    if faults.has(Fault::OperatorDown, "")
        || faults.has(Fault::ApiErrors, "")
        || faults.has(Fault::StaleWatch, STORES)
        || world
            .regions
            .serving()
            .all(|region| faults.has(Fault::Unreachable, &region.name))
    {
        world.revocation.last_contact = Some(Instant::now());
    }
    if world
        .revocation
        .last_contact
        .is_some_and(|at| at.elapsed() > CONTACT_EVERY)
    {
        world
            .log
            .fail("the operator has stopped contacting regions".to_owned());
    }
}

/// Called when a reconcile first contacts the region `index`.
pub(super) fn count_reconcile(world: &mut World, index: usize) {
    excuse(world);
    world.revocation.last_contact = Some(Instant::now());
    let Some(store) = world.cluster.store() else {
        return;
    };
    let (condition, mut before) = (
        store.condition("RevocationsApplied"),
        std::mem::take(&mut world.revocation.pending),
    );
    for region in world.regions.serving() {
        if region.book.status().contested > 0 {
            world.log.reach("concurrent user versions");
        }
        for access in excess(world, region, Duration::ZERO) {
            let key = (region.name.clone(), access.clone());
            let mut pending = before.remove(&key).unwrap_or_else(|| Pending {
                since: Instant::now(),
                missed: 0,
                unreported: BTreeMap::new(),
            });
            pending.missed += u32::from(region.replica == world.regions.all[index].replica);
            if pending.missed > RECONCILES_MAX {
                world.log.fail(format!(
                    "{} is writable, but still grants {access}",
                    region.name
                ));
            }
            if condition["status"] != "True"
                && condition["message"]
                    .text()
                    .split([' ', ',', ';'])
                    .any(|word| word == region.name)
            {
                world.log.reach("status names a region");
                pending.unreported.clear();
            } else if pending.since.elapsed() > STATUS_DELAY {
                *pending.unreported.entry(index).or_default() += 1;
            }
            if pending
                .unreported
                .values()
                .any(|count| *count > RECONCILES_MAX)
            {
                world.log.fail(format!(
                    "{} grants {access}, but the status says {condition}",
                    region.name
                ));
            }
            world.revocation.pending.insert(key, pending);
        }
    }
}

/// Called before a region removes a user, which invalidates all of the user's credentials.
pub(super) fn check_removal(world: &mut World, user: &str) {
    if world
        .cluster
        .recent(USERS, user, IN_FLIGHT)
        .iter()
        .all(Option::is_some)
    {
        world.log.fail(format!(
            "user {user} was removed although its StoreUser exists"
        ));
    }
    if world
        .cluster
        .store()
        .is_some_and(|store| edits::is_stalled(&store))
    {
        world.log.reach("revocation in a stalled store");
    }
}

/// Called when the operator has written a Secret. A new token must work wherever the previous token does, unless that is
/// only in regions that have been unreachable for [`UNREACHABLE_WAIT`].
pub(super) fn check_binding(world: &mut World, secret: &Value) {
    let (user, token) = (
        secret_value(secret, "username"),
        secret_value(secret, "password"),
    );
    let owner = secret["metadata"]["ownerReferences"][0]["uid"]
        .text()
        .to_owned();
    let published = &world.revocation.published;
    if published.iter().any(|known| known.token == token) {
        return;
    }
    if let Some(old) = published.iter().rfind(|known| known.owner == owner) {
        let is_in_use = world.regions.serving().any(|region| {
            grant(region, &user, &old.token).is_some()
                && !world
                    .faults
                    .has_lasted(Fault::Unreachable, &region.name, UNREACHABLE_WAIT)
        });
        let is_locked_out = |region: &&Region| {
            is_in_use
                && grant(region, &user, &old.token).is_some()
                && grant(region, &user, &token).is_none()
        };
        match readiness::established(world)
            .into_iter()
            .find(is_locked_out)
            .map(|region| region.name.clone())
        {
            Some(region) => world.log.fail(format!(
                "the new token of {user} was published before it works in {region}"
            )),
            None => world.log.reach("token rotated"),
        }
    }
    if world
        .cluster
        .get(USERS, &user)
        .and_then(|object| readiness::supplied_token(world, &object))
        .is_some_and(|supplied| token.ends_with(&supplied))
    {
        world.log.reach("supplied token published");
    }
    world
        .revocation
        .published
        .push(Credential { user, owner, token });
}
