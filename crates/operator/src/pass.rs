//! One pass over one store: each [`Step`] in turn.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{
    CollectionStatus, DeletionPolicy, GeoStore, GeoStoreStatus, RegionName, ReplicationLink,
    ReplicationLinkStatus,
};
use atoll_client::{Client, ClientError, Network};
use jiff::Timestamp;
use kube::Resource as _;

use crate::apply::{Applier, orphans};
use crate::ask::{self, NodeClients};
use crate::cache::collections::CollectionObject;
use crate::cache::{Caches, Children};
use crate::certificates::{Arranged, Certificates, Opened};
use crate::error::{Class, PassError};
use crate::events::{Events, Weight};
use crate::observe::Observed;
use crate::observe::objects::observe;
use crate::plan::{Action, Chore, Explanation, Next, Plan, plan};
use crate::rate::Rates;
use crate::report::{self, Found, StatusWriter, Written};
use crate::settings::Settings;
use crate::step::Step;
use crate::traces::PassSpan;
use crate::validate::{Declared, Verdict, validate};
use crate::volume_retention::deletes_volumes;
use crate::{build, happened};

/// How soon a store is looked at again while something is under way.
pub(crate) const SOON: Duration = Duration::from_secs(2);

/// Stores at rest are looked at no faster than one in this time.
const LOOK_PAUSE: Duration = Duration::from_millis(50);

/// All that passes need.
pub(crate) struct Tools {
    pub(crate) settings: Settings,
    pub(crate) caches: Caches,
    pub(crate) applier: Applier,
    pub(crate) statuses: StatusWriter,
    pub(crate) events: Events,
    pub(crate) rates: Mutex<Rates>,
    pub(crate) certificates: Certificates,
    pub(crate) users: crate::users::Users,
    pub(crate) deletion_times: crate::finalizer::DeletionTimes,
    /// How nodes are reached.
    pub(crate) network: Network,
    /// What events have told.
    pub(crate) told: Mutex<happened::Reported>,
}

/// A store's declaration, its observed state, and the means to reach its regions.
#[derive(Clone, Copy)]
pub(crate) struct Store<'a> {
    pub(crate) declared: &'a Declared,
    pub(crate) observed: &'a Observed,
    pub(crate) clients: &'a NodeClients,
}

impl Tools {
    /// A pass over one store. Answers when to look again.
    ///
    /// # Errors
    /// What did not succeed, after everything else was tried and reported.
    pub(crate) async fn pass(
        &self,
        store: &GeoStore,
        span: &mut PassSpan,
    ) -> Result<Duration, PassError> {
        span.step(Step::Validate);
        let (namespace, name) = report::place(store);
        let mut collections = self.caches.collections(&namespace, &name);
        let active = Vec::from_iter(collections.iter().filter_map(|object| object.active()));
        let (mut declared, verdicts) = match validate(store, &active, &self.settings) {
            Ok(valid) if store.metadata.deletion_timestamp.is_none() => valid,
            unusable => {
                let errors = unusable.err().unwrap_or_default();
                let problem = Explanation {
                    reason: ConditionReason::InvalidSpec,
                    message: Vec::from_iter(errors.iter().map(ToString::to_string)).join("; "),
                };
                return Box::pin(self.safeguard(&serde_json::json!(store), &problem)).await;
            }
        };
        declared.exclude_finalizing(&collections);
        span.step(Step::Observe);
        let (children, store) = (self.caches.children(&namespace, &name), &mut store.clone());
        let retention = self
            .applier
            .sync_volume_retention(store, &declared, &children)
            .await;
        let finalizers = self.sync_finalizers(&declared, &mut collections).await;
        let mut observed = observe(&declared, &children);
        let (opened, mut failures) = match self.open_certificates(&declared, &children).await {
            Ok(opened) => (opened, Vec::new()),
            Err(failure) => (None, vec![failure]),
        };
        let clients = self.node_clients(&declared, opened.as_ref());
        // Without certificates nobody would answer, and no node could start.
        let may_go_on = declared.tls.is_none() || opened.is_some();
        if may_go_on {
            span.step(Step::Ask);
            ask::ask(&declared, &mut observed, &clients, self.settings.timeout).await;
        } else if let Some(why) = failures.first() {
            observed.nobody_was_asked(&why.to_string());
        }
        let regions = Store {
            declared: &declared,
            observed: &observed,
            clients: &clients,
        };
        // First, so that no other failure delays a revocation.
        let access = Box::pin(self.revoke_access(regions)).await;
        // No StatefulSet may get `Delete` before the status says so.
        match retention {
            Err(failure) if declared.deletion_policy == DeletionPolicy::Delete => {
                return Err(failure);
            }
            retention => failures.extend(retention.err()),
        }
        if !declared.is_paused && self.applier.label_strays(&declared, &children).await? {
            // Seen as soon as the API server tells of them.
            return Ok(SOON);
        }
        span.step(Step::Plan);
        let (mut plan, mut arranged) = (plan(&declared, &observed), None);
        if declared.is_paused {
            plan.chores.clear();
            plan.next = Next::Wait(Explanation {
                reason: ConditionReason::ReconciliationPaused,
                message: "spec.paused is set: nothing is changed or repaired, and no certificate is renewed; revocations still apply".into(),
            });
        } else if may_go_on {
            arranged = Box::pin(self.change(
                store,
                regions,
                opened.as_ref(),
                &children,
                &mut plan,
                &mut failures,
                span,
            ))
            .await;
        }
        // These failures hold up no other change.
        failures.extend(finalizers);
        let postponed = declared
            .is_paused
            .then_some("the drop starts when the GeoStore is no longer paused");
        failures.extend(
            Box::pin(self.finalize_collections(regions, &collections, postponed))
                .await
                .err(),
        );
        let (access, jobs) = match declared.is_paused {
            true => (access.summary(regions), Ok(false)),
            false => (
                Box::pin(self.grant_access(regions, access, arranged.as_ref())).await,
                Box::pin(self.drive_jobs(store, &declared, &observed, &clients)).await,
            ),
        };
        let has_jobs = jobs.unwrap_or_else(|failure| {
            tracing::warn!(%failure, "cannot update the status of a backup or restore");
            true
        });
        let has_jobs = has_jobs || access.is_under_way || !declared.finalizing.is_empty();
        observed.access = Some(access);
        let world = World {
            declared: &declared,
            observed: &observed,
            plan: &plan,
            arranged: arranged.as_ref(),
            children: &children,
            collections: &collections,
            verdicts: &verdicts,
        };
        span.step(Step::Report);
        let failed = self.report(store, &world, &failures).await;
        self.tell_news(store, &world).await;
        match failures.into_iter().next().or(failed) {
            Some(failure) => Err(failure),
            None if has_jobs => Ok(SOON.min(self.settings.look_every)),
            None if declared.is_paused => Ok(self.at_rest()),
            None => Ok(self.again(&plan, arranged.as_ref(), &observed)),
        }
    }

    /// Issues certificates, applies the objects and acts on the plan. Returns the certificates.
    #[allow(clippy::too_many_arguments, reason = "the state of one reconcile")]
    async fn change(
        &self,
        store: &GeoStore,
        regions: Store<'_>,
        opened: Option<&Opened>,
        children: &Children,
        plan: &mut Plan,
        failures: &mut Vec<PassError>,
        span: &mut PassSpan,
    ) -> Option<Arranged> {
        let Store {
            declared,
            observed,
            clients,
        } = regions;
        let arranging = self.arrange_certificates(declared, observed, plan, opened, clients);
        let arranged = arranging.await.unwrap_or_else(|failure| {
            failures.push(failure);
            None
        });
        let lacks = arranged.as_ref().and_then(|all| all.lacks.clone());
        failures.extend(lacks.map(PassError::certificates));
        span.step(Step::Make);
        let made = self.make(declared, plan, arranged.as_ref(), children).await;
        failures.extend(made.failures);
        let is_retaining =
            declared.deletion_policy == DeletionPolicy::Retain && deletes_volumes(store);
        plan.next = plan
            .next
            .clone()
            .after_making(made.are_nodes_as_seen && !is_retaining);
        let waits = |failure: &PassError| matches!(failure.class(), Class::User | Class::Others);
        let is_time = made.are_nodes_as_seen && !failures.iter().any(waits);
        span.step(Step::Act);
        failures.extend(self.act(store, regions, children, plan, is_time).await);
        arranged
    }

    /// When to look again. Of nodes that answer nobody yet, the API server tells when they do.
    fn again(&self, plan: &Plan, arranged: Option<&Arranged>, observed: &Observed) -> Duration {
        let is_changing = arranged.is_some_and(|arranged| arranged.progress.is_some());
        let is_settled =
            matches!(plan.next, Next::Nothing) && plan.chores.is_empty() && !is_changing;
        if is_settled || observed.answering().next().is_none() {
            return self.at_rest();
        }
        SOON.min(self.settings.look_every)
    }

    /// When to look again at a store at which nothing happens: with many stores less often, so that looks at those at
    /// rest never keep one waiting that is new.
    fn at_rest(&self) -> Duration {
        look_again(self.settings.look_every, self.caches.stores.len())
    }

    /// Makes the objects. One that fails does not stop the others, except that no pod is made before all that
    /// it needs.
    async fn make(
        &self,
        declared: &Declared,
        plan: &Plan,
        arranged: Option<&Arranged>,
        children: &Children,
    ) -> Made {
        let mut wanted = arranged.map_or_else(Vec::new, |arranged| arranged.objects(declared));
        wanted.extend(build::build(declared, plan));
        wanted.sort_by_key(|built| built.kind);
        let mut failures = Vec::new();
        let mut are_nodes_as_seen = true;
        let mut failed_regions = Vec::new();
        // The regions that a store begins with begin together: one that came later would have to join.
        let is_new = children.stateful_sets.is_empty();
        for built in &wanted {
            let is_held = failed_regions.contains(&built.region) || is_new && !failures.is_empty();
            if built.kind == build::Kind::StatefulSet && is_held {
                continue;
            }
            match self.applier.apply(declared, built, children).await {
                Ok(is_written) => {
                    are_nodes_as_seen &= !is_written || built.kind != build::Kind::StatefulSet;
                }
                Err(failure) => {
                    failures.push(failure);
                    failed_regions.push(built.region.clone());
                    if built.region.is_none() {
                        // Everybody needs it.
                        return Made {
                            failures,
                            are_nodes_as_seen,
                        };
                    }
                }
            }
        }
        if declared.tls.is_some() && arranged.is_none() {
            // Nobody knows which Secrets are needed. A pod that matches two budgets cannot be evicted, so obsolete budgets still go.
            let mut budgets = orphans(declared, plan, &wanted, children);
            budgets.retain(|(kind, ..)| *kind == build::Kind::PodDisruptionBudget);
            failures.extend(self.applier.remove(declared, budgets).await.err());
            return Made {
                failures,
                are_nodes_as_seen,
            };
        }
        let applier = &self.applier;
        let removing = async {
            if !plan.dropped.is_empty() || !orphans(declared, plan, &wanted, children).is_empty() {
                applier.confirm_storage(declared, children).await?;
            }
            applier
                .remove_orphans(declared, plan, &wanted, children)
                .await
        };
        failures.extend(removing.await.err());
        Made {
            failures,
            are_nodes_as_seen,
        }
    }

    /// Does chores, and when it is time, the one thing that is next.
    async fn act(
        &self,
        store: &GeoStore,
        regions: Store<'_>,
        children: &Children,
        plan: &Plan,
        is_time: bool,
    ) -> Vec<PassError> {
        let Store {
            declared,
            observed,
            clients,
        } = regions;
        let mut failed = Vec::new();
        for chore in &plan.chores {
            if matches!(chore, Chore::RemoveClaim { .. } | Chore::RemakeNodes { .. })
                && let Err(failure) = self.applier.confirm_storage(declared, children).await
            {
                failed.push(failure);
                continue;
            }
            let doing = self.applier.chore(declared, observed, clients, chore);
            failed.extend(doing.await);
        }
        let Next::Act { action, told } = &plan.next else {
            return failed;
        };
        if !is_time {
            return failed;
        }
        if matches!(
            action,
            Action::DrainRegion { .. } | Action::RemoveNode { .. }
        ) && let Err(failure) = self.applier.confirm_store(declared).await
        {
            failed.push(failure);
            return failed;
        }
        tracing::info!(
            store = declared.name,
            namespace = declared.namespace,
            "{}",
            told.message
        );
        let acting = self
            .applier
            .act(declared, observed, clients, action, &told.message);
        match acting.await {
            Ok(()) => {
                self.applier.metrics.acted(told.reason.as_str());
                self.events.done(store, told).await;
            }
            Err(failure) => failed.push(failure),
        }
        failed
    }

    async fn report(
        &self,
        store: &GeoStore,
        world: &World<'_>,
        failures: &[PassError],
    ) -> Option<PassError> {
        let World {
            declared,
            observed,
            plan,
            arranged,
            children,
            collections,
            verdicts,
        } = world;
        let now = Instant::now();
        let conflicts = report::conflict_rates(&self.rates, declared, observed, now);
        let found = Found {
            declared,
            observed,
            plan,
            arranged: *arranged,
            failures,
            conflicts: &conflicts,
            now: Timestamp::now(),
        };
        let mut failed = None;
        let status = report::of_store(store, &found);
        failed = failed.or(self.write_store(store, &status).await.err());
        for object in collections.iter().filter(|object| !object.is_deleted()) {
            let verdict = verdicts
                .iter()
                .find(|verdict| verdict.name == object.name());
            let status = match (&object.parsed, verdict) {
                (Ok(collection), Some(verdict)) => {
                    report::of_collection(collection, verdict, &found)
                }
                (Ok(_), None) => continue,
                (Err(error), _) => {
                    let message = format!(
                        "this version of the operator cannot read the object ({error}), and leaves the collection unchanged: correct the object, or upgrade the operator"
                    );
                    report::not_ready(object, ConditionReason::Unreadable, &message, found.now)
                }
            };
            failed = failed.or(self.write_collection(object, &status).await.err());
        }
        let links = children.links.iter().map(|(_, link)| link);
        let links = links.filter(|link| declared.made(&link.kept));
        for link in links.filter_map(|link| link.link.as_ref()) {
            let status = report::of_link(link, &found);
            failed = failed.or(self.write_link(link, &status).await.err());
        }
        failed
    }

    pub(crate) async fn write_link(
        &self,
        link: &ReplicationLink,
        status: &ReplicationLinkStatus,
    ) -> Result<(), PassError> {
        let (namespace, name) = report::place(link);
        let object = Written {
            kind: "ReplicationLink",
            plural: "replicationlinks",
            namespace: &namespace,
            name: &name,
            version: None,
        };
        let before = link.status.as_ref();
        let is_news = report::is_news_of_link(before, status);
        self.statuses
            .write(&self.applier, &object, before, status, is_news)
            .await
    }

    /// An event for each thing that happened since the store was looked at last.
    async fn tell_news(&self, store: &GeoStore, world: &World<'_>) {
        let World {
            declared,
            observed,
            plan,
            ..
        } = world;
        let now = Timestamp::now();
        let mut happenings = happened::all(declared, observed, plan, now);
        let at_first = (store.status.as_ref()).and_then(|status| status.restore_from.as_deref());
        happenings.extend(happened::not_restored(declared, observed, at_first));
        let news = self.told().news(&declared.uid, happenings, now);
        for happening in news {
            let (reason, note) = (&happening.reason, &happening.note);
            self.events.tell(store, Weight::Warning, reason, note).await;
        }
    }

    fn told(&self) -> MutexGuard<'_, happened::Reported> {
        self.told.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn write_store(
        &self,
        store: &GeoStore,
        status: &GeoStoreStatus,
    ) -> Result<(), PassError> {
        let (namespace, name) = report::place(store);
        let object = Written {
            kind: "GeoStore",
            plural: "geostores",
            namespace: &namespace,
            name: &name,
            version: store.metadata.resource_version.as_deref(),
        };
        let is_news = report::is_news(store.status.as_ref(), status);
        self.tell_of_stalling(store, status).await;
        // An outdated CRD does not store the restore, so the status alone cannot tell whether the event was published.
        let key = format!("{:?} {:?}", store.metadata.uid, status.restore);
        if status.restore.is_some() && !self.statuses.has_told(&key) {
            self.events.restored(store, status).await;
            self.statuses.tell(key);
        }
        self.statuses
            .write(
                &self.applier,
                &object,
                store.status.as_ref(),
                status,
                is_news,
            )
            .await
    }

    /// An event when a store begins to stall.
    async fn tell_of_stalling(&self, store: &GeoStore, status: &GeoStoreStatus) {
        let stalled = |status: &GeoStoreStatus| {
            let mut all = status.conditions.iter();
            all.find(|condition| condition.type_ == "Stalled").cloned()
        };
        let before = store.status.as_ref().and_then(stalled);
        let Some(now) = stalled(status) else {
            return;
        };
        if before.is_some_and(|before| before.reason == now.reason) {
            return;
        }
        let mut reasons = ConditionReason::ALL.iter();
        let reason = reasons.find(|reason| reason.as_str() == now.reason);
        let told = Explanation {
            reason: reason.copied().unwrap_or(ConditionReason::Refused),
            message: now.message,
        };
        self.events.wrong(store, &told).await;
    }

    pub(crate) async fn write_collection(
        &self,
        object: &CollectionObject,
        status: &CollectionStatus,
    ) -> Result<(), PassError> {
        let target = Written {
            kind: "Collection",
            plural: "collections",
            namespace: object.namespace(),
            name: object.name(),
            version: object.meta.resource_version.as_deref(),
        };
        match self
            .statuses
            .write(&self.applier, &target, object.status.as_ref(), status, true)
            .await
        {
            // The API server rejects every status of an object that violates the schema.
            Err(error) if object.parsed.is_err() && error.class() == Class::User => Ok(()),
            written => written,
        }
    }

    /// Collections of stores that are not there say so.
    pub(crate) async fn pass_over_collections_without_store(&self) {
        for object in self
            .caches
            .collections_without_store(|object| !object.is_deleted())
        {
            let message = format!(
                "there is no GeoStore {} in this namespace: create it, or change storeRef",
                object.store
            );
            let status = report::not_ready(
                &object,
                ConditionReason::StoreNotFound,
                &message,
                Timestamp::now(),
            );
            if let Err(error) = self.write_collection(&object, &status).await {
                tracing::warn!(%error, "cannot update the status of a Collection whose GeoStore is missing");
            }
        }
    }

    /// A client of one region.
    pub(crate) fn client_of(
        &self,
        store: Store<'_>,
        region: &RegionName,
    ) -> Result<Client, ClientError> {
        ask::client_of(
            store.declared,
            store.observed,
            store.clients,
            region,
            self.settings.timeout,
        )
    }

    /// Forgets stores that are gone.
    pub(crate) fn tidy(&self) {
        self.statuses.forget_old();
        let stores = self.caches.stores.state();
        let uids: HashSet<&str> = stores
            .iter()
            .filter_map(|store| store.meta().uid.as_deref())
            .collect();
        self.certificates.keep_only(|uid| uids.contains(uid));
        self.applier.keep_only(|uid| uids.contains(uid));
        self.deletion_times.keep_only(|uid| uids.contains(uid));
        self.told().keep_only(|uid| uids.contains(uid));
        let rates = self.rates.lock();
        let mut rates = rates.unwrap_or_else(PoisonError::into_inner);
        rates.forget_old(Instant::now());
    }
}

fn look_again(every: Duration, stores: usize) -> Duration {
    let stores = u32::try_from(stores).unwrap_or(u32::MAX);
    every.max(LOOK_PAUSE.saturating_mul(stores))
}

/// What came of making the objects.
struct Made {
    failures: Vec<PassError>,
    /// Whether no StatefulSet was written: one that was, gives its pods another revision than the plan knows of.
    are_nodes_as_seen: bool,
}

/// What a pass is about.
struct World<'a> {
    declared: &'a Declared,
    observed: &'a Observed,
    plan: &'a Plan,
    arranged: Option<&'a Arranged>,
    children: &'a Children,
    collections: &'a [Arc<CollectionObject>],
    verdicts: &'a [Verdict],
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Caught: a thousand stores looked at every ten seconds each, which left no time for the last three hundred.
    #[test]
    fn many_stores_at_rest_are_looked_at_less_often() {
        let every = Duration::from_secs(10);
        assert_eq!(look_again(every, 3), every);
        assert_eq!(look_again(every, 1000), Duration::from_secs(50));
    }
}
