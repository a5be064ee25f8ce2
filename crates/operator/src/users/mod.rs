//! Applies `spec.access` and StoreUsers to the store.
//!
//! Each reconcile compares every reachable region with the declaration, so a StoreUser needs no finalizer. Revocations go to all
//! regions that lack them, before anything else and also while the store is paused or invalid. Grants go to one region and replicate.
//!
//! - `changes`: the comparison; `region`: the requests
//! - `binding`: a user's Secret; `token`: the token in that Secret
//! - `issuers`: whose JWTs count, this cluster among them
//! - `status`: what a StoreUser says

mod binding;
mod changes;
mod issuers;
mod region;
mod status;
mod token;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::future::join_all;
use kube::ResourceExt as _;

use atoll_api::access::{ANONYMOUS, FieldFault};
use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{DeclaredUser, RegionName, StoreUser, UserFault, UserPlace};

use self::changes::{Change, Desired};
use self::region::Region;
use self::token::Holder;
use crate::certificates::Arranged;
use crate::observe::AccessSeen;
use crate::pass::{Store, Tools};
use crate::plan::Explanation;

/// From this level on, a store has users.
const USERS_FROM_LEVEL: u8 = 9;
const MANAGER: &str = "operator";

/// What is remembered between passes.
#[derive(Default)]
pub(crate) struct Users {
    /// By the uid of their StoreUser.
    bindings: Mutex<HashMap<String, binding::Written>>,
    unpublished: Mutex<HashMap<String, token::Unpublished>>,
    cluster: Mutex<Option<issuers::Discovered>>,
}

/// The declared and the enforced access rules of a store, during one reconcile.
pub(crate) struct Access {
    wanted: Vec<Wanted>,
    desired: Desired,
    /// The regions whose rules are known.
    regions: BTreeMap<RegionName, Region>,
    /// Users that one region removed while another region created or changed them.
    concurrently_removed: BTreeSet<String>,
    /// Why parts of the declaration are not in effect.
    problems: Vec<String>,
}

/// A StoreUser, and what it comes to.
struct Wanted {
    object: Arc<StoreUser>,
    user: Result<DeclaredUser, UserFault>,
}

impl Tools {
    /// Reads all regions, and sends each the revocations that it lacks. A slow region delays no other.
    pub(crate) async fn revoke_access(&self, store: Store<'_>) -> Access {
        let mut access = self.declared_access(store).await;
        let Access {
            wanted, desired, ..
        } = &access;
        let regions = store.observed.regions.keys().map(async |name| {
            let mut region = self.read_region(store, name).await?;
            let revocations = desired.changes(&region.enforced).revocations;
            self.change_region(store.declared, wanted, desired, &mut region, revocations)
                .await;
            Some((name.clone(), region))
        });
        access.regions = join_all(regions).await.into_iter().flatten().collect();
        let users = access
            .regions
            .values()
            .flat_map(|region| region.enforced.users.values());
        access.concurrently_removed = users
            .filter(|user| user.versions.contains(&None))
            .map(|user| user.name.clone())
            .collect();
        for Wanted { object, user } in &access.wanted {
            if let Err(fault) = user
                && !store
                    .declared
                    .invalid_tenants
                    .contains(&object.namespace().unwrap_or_default())
            {
                self.write_user(object, Some(store.declared), Err(status::of_fault(fault)))
                    .await;
            }
        }
        access
    }

    async fn declared_access(&self, store: Store<'_>) -> Access {
        let (declared, spec) = (store.declared, &store.declared.manifest.access);
        let objects = self.caches.users(&declared.namespace, &declared.name);
        let mut desired = Desired {
            is_manager: manages_users(store),
            is_partitioned: is_separated_from_first_region(store),
            cluster: declared.cluster.as_deref().unwrap_or("cluster").to_owned(),
            closed: spec.closed,
            users: objects.as_ref().map(|_| BTreeMap::new()),
            untouched_users: self
                .caches
                .unread_users(&declared.namespace)
                .into_iter()
                .collect(),
            issuers: BTreeMap::new(),
        };
        let (mut wanted, mut problems) = (Vec::new(), Vec::new());
        for object in objects.into_iter().flatten() {
            let (name, namespace) = (object.name_any(), object.namespace().unwrap_or_default());
            let place = UserPlace {
                name: &name,
                namespace: &namespace,
                store_namespace: &declared.namespace,
            };
            let user = spec.declare_user(place, &object.spec);
            if let Ok(user) = &user {
                let entry = (object.uid().unwrap_or_default(), user.spec.clone());
                desired
                    .users
                    .get_or_insert_default()
                    .insert(user.name.clone(), entry);
            } else if declared.invalid_tenants.contains(&namespace) {
                desired.untouched_users.insert(
                    format!("{namespace}.{name}"),
                    object.uid().unwrap_or_default(),
                );
            }
            wanted.push(Wanted { object, user });
        }
        if desired.is_manager || desired.is_partitioned {
            let invalid = declared
                .invalid_issuers
                .iter()
                .map(|name| (name.clone(), None));
            let issuers = self
                .issuers(declared, &mut problems)
                .await
                .into_iter()
                .chain(invalid);
            desired
                .issuers
                .extend(issuers.map(|(name, issuer)| (name, (MANAGER.to_owned(), issuer))));
        }
        let has_service_account = |user: &DeclaredUser| {
            user.spec
                .identities
                .iter()
                .any(|identity| identity.service_account.is_some())
        };
        if wanted
            .iter()
            .any(|one| one.user.as_ref().is_ok_and(has_service_account))
        {
            match self.cluster_issuer(declared).await {
                Ok((name, issuer)) => {
                    desired.issuers.insert(name.clone(), (name, Some(issuer)));
                }
                Err(problem) => problems.push(problem),
            }
        }
        Access {
            wanted,
            desired,
            regions: BTreeMap::new(),
            concurrently_removed: BTreeSet::new(),
            problems,
        }
    }

    /// Sends the remaining changes to the first region that accepts them, and gives each user its Secret and its status.
    pub(crate) async fn grant_access(
        &self,
        store: Store<'_>,
        mut access: Access,
        arranged: Option<&Arranged>,
    ) -> AccessSeen {
        let mut primary = Err(match is_too_old(store) {
            true => format!(
                "users require feature level {USERS_FROM_LEVEL}: upgrade every node to this version, and wait for the rollback window to end"
            ),
            false => "no writable region is reachable".to_owned(),
        });
        for name in store.observed.writers(store.declared) {
            let Some(region) = access.regions.get_mut(name) else {
                continue;
            };
            if !region.is_failing {
                let grants = access.desired.changes(&region.enforced).grants;
                self.change_region(
                    store.declared,
                    &access.wanted,
                    &access.desired,
                    region,
                    grants,
                )
                .await;
            }
            if !region.is_failing {
                access.problems.extend(region.errors.clone());
                primary = Ok(name);
                break;
            }
            primary = Err(format!("region {name}: {}", region.errors.join("; ")));
        }
        let mut seen = access.summary(store);
        for Wanted { object, user } in &access.wanted {
            let outcome = match (user, &primary) {
                (Err(_), _) => continue,
                (Ok(user), Ok(primary)) => {
                    let outcome = self
                        .provision(
                            Holder {
                                store,
                                access: &access,
                                primary,
                                object,
                                user,
                            },
                            arranged,
                        )
                        .await;
                    seen.is_under_way |= outcome
                        .as_ref()
                        .is_err_and(|why| !status::stalls(why.reason));
                    let stored = access.regions[*primary].enforced.users.get(&user.name);
                    outcome.map(|()| stored.map(|user| user.warnings.clone()).unwrap_or_default())
                }
                // What was Ready stays so: the store has it.
                (Ok(_), Err(_)) if status::is_ready(object) => continue,
                (Ok(_), Err(why)) => Err(because(ConditionReason::NotEverywhere, why)),
            };
            self.write_user(object, Some(store.declared), outcome).await;
        }
        seen.waits = primary
            .err()
            .filter(|_| access.is_declared(store))
            .or(seen.waits);
        seen
    }

    /// Writes the user's Secret. Succeeds when the user works in every region.
    async fn provision(
        &self,
        holder: Holder<'_>,
        arranged: Option<&Arranged>,
    ) -> Result<(), Explanation> {
        let Holder {
            store,
            access,
            object,
            user,
            ..
        } = holder;
        let (primary, name) = (&access.regions[holder.primary], &user.name);
        let differs = |message| match access.desired.is_manager {
            true => again(format!(
                "region {} has not applied the user yet",
                holder.primary
            )),
            false => because(ConditionReason::SpecsDiffer, message),
        };
        if let Some(error) = primary.rejected_users.get(name) {
            return Err(because(ConditionReason::Refused, error));
        }
        let has = primary.enforced.users.get(name).ok_or_else(|| differs("this user is missing in the cluster that manages the topology: apply the StoreUser there too"))?;
        if !changes::is_managed(has) {
            let message = format!(
                "the store already has a user {name} that this StoreUser does not manage: remove that user, or choose another name"
            );
            return Err(because(ConditionReason::NameTaken, message));
        }
        let token = match name == ANONYMOUS {
            true => None,
            false => Some(self.bind(holder, arranged).await?),
        };
        if !changes::matches(has, &user.spec) {
            return Err(differs(
                "this user is defined differently in the cluster that manages the topology: apply the same StoreUser there",
            ));
        }
        let manifest = &store.declared.manifest;
        if let Some(unknown) = object
            .spec
            .preferred_region
            .as_ref()
            .filter(|region| manifest.region(region.as_str()).is_none())
        {
            let message = format!(
                "spec.preferredRegion: the GeoStore has no region {unknown}, so the binding uses the default order"
            );
            return Err(because(ConditionReason::InvalidSpec, message));
        }
        let lacks_user = |region: &&RegionName| match access.regions.get(*region) {
            Some(region) => {
                !region
                    .enforced
                    .users
                    .get(name)
                    .is_some_and(|has| changes::matches(has, &user.spec))
                    || token
                        .as_ref()
                        .is_some_and(|token| holder.find(region, token).is_none())
            }
            // A region does not lose a user by becoming unreachable.
            None => !status::is_ready(object),
        };
        let lacking = manifest
            .regions
            .iter()
            .map(|region| &region.name)
            .filter(lacks_user);
        let lacking = Vec::from_iter(lacking.map(RegionName::as_str)).join(", ");
        match lacking.is_empty() {
            true => Ok(()),
            false => Err(because(
                ConditionReason::NotEverywhere,
                format!("these regions are unreachable or do not have the user yet: {lacking}"),
            )),
        }
    }

    /// StoreUsers of stores that are not there say so.
    pub(crate) async fn pass_over_users_without_store(&self) {
        for object in self.caches.users_without_store() {
            let named = &object.spec.store_ref;
            let namespace = named
                .namespace
                .clone()
                .or(object.namespace())
                .unwrap_or_default();
            let message = format!(
                "there is no GeoStore {} in namespace {namespace}, or no operator watches both namespaces",
                named.name
            );
            self.write_user(
                &object,
                None,
                Err(because(ConditionReason::StoreNotFound, message)),
            )
            .await;
        }
        let uids = self.caches.user_uids();
        lock(&self.users.bindings).retain(|uid, _| uids.contains(uid));
        lock(&self.users.unpublished).retain(|uid, _| uids.contains(uid));
    }
}

impl Access {
    /// The state to report in the GeoStore's status.
    pub(crate) fn summary(&self, store: Store<'_>) -> AccessSeen {
        let (mut unrevoked, mut waits) = (BTreeMap::new(), self.problems.first().cloned());
        for (name, region) in &self.regions {
            let changes = self.desired.changes(&region.enforced);
            if let Some(first) = changes.revocations.first() {
                let error = region
                    .errors
                    .last()
                    .map_or_else(String::new, |error| format!(" ({error})"));
                unrevoked.insert(name.clone(), format!("{first}{error}"));
            }
            // A StoreUser reports its own progress.
            if let Some(change) = changes
                .grants
                .iter()
                .find(|change| !matches!(change, Change::PutUser(..)))
            {
                waits.get_or_insert_with(|| format!("region {name} has not applied {change} yet"));
            }
        }
        let known = || self.regions.values().map(|region| &region.enforced);
        let closed = match is_too_old(store) {
            true => Some(false),
            false => known()
                .map(|rules| rules.closed)
                .reduce(|one, other| one && other),
        };
        if self.desired.closed == Some(true) && closed != Some(true) {
            waits.get_or_insert_with(|| "not all regions require authentication yet".to_owned());
        }
        let unknown = store.observed.regions.keys().filter(|name| {
            // Users cannot be compared until StoreUsers have been listed.
            self.regions.get(*name).is_none_or(|region| {
                self.desired.users.is_none()
                    && region.enforced.users.values().any(changes::is_managed)
            })
        });
        AccessSeen {
            closed,
            is_used: self.is_declared(store)
                || known().any(|rules| rules.users.values().any(changes::is_managed)),
            is_under_way: !self.regions.is_empty() && waits.is_some() || !unrevoked.is_empty(),
            unknown_are_connected: unknown.clone().all(|name| {
                store.declared.here().all(|region| region.name != *name)
                    && store.observed.is_connected(name)
            }),
            unknown: unknown.cloned().collect(),
            unrevoked,
            waits,
        }
    }

    fn is_declared(&self, store: Store<'_>) -> bool {
        let spec = &store.declared.manifest.access;
        spec.closed == Some(true) || !spec.issuers.is_empty() || !self.wanted.is_empty()
    }
}

/// Whether this cluster runs the first region of the store. The running topology decides, because a manifest may omit that region by mistake.
fn manages_users(store: Store<'_>) -> bool {
    let Store {
        declared, observed, ..
    } = store;
    let topologies = observed
        .answering()
        .filter_map(|(_, report)| report.topology.as_ref());
    let running = topologies
        .filter(|topology| topology.revision > 0)
        .max_by_key(|topology| topology.revision);
    let first = running.and_then(|topology| Some(&topology.regions.first()?.name));
    let first = first.or(declared.manifest.regions.first().map(|region| &region.name));
    declared.cluster.is_none()
        || first.is_some_and(|first| {
            declared.here().any(|region| region.name == *first)
                || observed
                    .regions
                    .get(first)
                    .is_some_and(|seen| seen.objects.is_some())
        })
}

/// Whether a partition separates a region of this cluster from the first region, whose cluster manages the users.
fn is_separated_from_first_region(store: Store<'_>) -> bool {
    let first = store.declared.manifest.regions.first();
    let mut sides = store
        .declared
        .here()
        .map(|region| store.observed.side(&region.name));
    first.is_some_and(|first| sides.any(|side| !side.is_empty() && !side.contains(&&first.name)))
}

/// Whether the store's feature level has no users yet.
fn is_too_old(store: Store<'_>) -> bool {
    let levels = store.observed.answering().map(|(_, report)| report.level);
    levels.max().is_some_and(|level| level < USERS_FROM_LEVEL)
}

fn because(reason: ConditionReason, message: impl Into<String>) -> Explanation {
    Explanation {
        reason,
        message: message.into(),
    }
}

fn again(error: impl std::fmt::Display) -> Explanation {
    because(ConditionReason::TryingAgain, error.to_string())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// In one line.
fn told(faults: &[FieldFault]) -> String {
    FieldFault::none_of(faults).err().unwrap_or_default()
}
