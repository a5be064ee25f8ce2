//! Maintains the finalizer of Collections with `deletionPolicy: Delete`, and performs the steps of [`crate::plan::deletion`].
//!
//! Every write to a Collection is conditional on the version that was read. A drop is recorded in the object before it is sent, so a
//! change to `Retain` either precedes that record and prevents the drop, or comes too late.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{Collection, GeoStore, RegionName};
use atoll_client::WriteOptions;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use kube::api::{Api, ListParams, Patch, PatchParams};
use kube::core::PartialObjectMetaExt as _;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::cache::collections::CollectionObject;
use crate::error::PassError;
use crate::events::Weight;
use crate::names::{DROP_FINALIZER, DROP_PROGRESS};
use crate::pass::{Store, Tools};
use crate::plan::deletion::{Deletion, DeletionStep, DropProgress, DropRequest};
use crate::report;
use crate::validate::{Declared, judge_all};

/// Helm and `kubectl delete -f` may delete a Collection just before its GeoStore. The drop waits this long to notice that.
const GRACE: Duration = Duration::from_secs(10);
const STORE_IS_DELETED: &str = "the GeoStore is deleted too";

/// When this process first saw each deletion, by the uids of store and Collection. The API server's clock may differ.
#[derive(Default)]
pub(crate) struct DeletionTimes(Mutex<HashMap<String, HashMap<String, Instant>>>);

impl DeletionTimes {
    /// Records the store's current deletions, and returns when each was first seen.
    fn update(&self, store: &str, objects: &[Arc<CollectionObject>]) -> HashMap<String, Instant> {
        let mut stores = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let before = stores.remove(store).unwrap_or_default();
        let uids = objects
            .iter()
            .filter(|object| object.is_finalizing())
            .map(|object| object.uid());
        let now = HashMap::from_iter(uids.map(|uid| {
            (
                uid.to_owned(),
                before.get(uid).copied().unwrap_or_else(Instant::now),
            )
        }));
        if !now.is_empty() {
            stores.insert(store.to_owned(), now.clone());
        }
        now
    }

    pub(crate) fn keep_only(&self, exists: impl Fn(&str) -> bool) {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .retain(|store, _| exists(store));
    }
}

impl Tools {
    /// Gives the finalizer to exactly the objects that need one, and replaces the changed objects in `objects`.
    pub(crate) async fn sync_finalizers(
        &self,
        declared: &Declared,
        objects: &mut [Arc<CollectionObject>],
    ) -> Vec<PassError> {
        let mut failures = Vec::new();
        let active = Vec::from_iter(objects.iter().filter_map(|object| object.active()));
        let verdicts =
            std::sync::LazyLock::new(|| judge_all(&active, &declared.manifest.region_names()).1);
        for object in objects.iter_mut().filter(|object| !object.is_deleted()) {
            // An object that was never valid, such as a duplicate, has never owned any data.
            let is_valid = || {
                verdicts
                    .iter()
                    .any(|verdict| verdict.name == object.name() && verdict.fault.is_none())
            };
            let is_needed = object.deletes_data && (object.has_finalizer() || is_valid());
            if is_needed != object.has_finalizer() {
                match self.set_finalizer(object, is_needed).await {
                    Ok(patched) => *object = Arc::new(patched),
                    Err(failure) => failures.push(failure),
                }
            }
        }
        failures
    }

    /// Advances each deletion by one step. `postponed` says why nothing may be dropped at the moment.
    pub(crate) async fn finalize_collections(
        &self,
        store: Store<'_>,
        cached: &[Arc<CollectionObject>],
        postponed: Option<&str>,
    ) -> Result<(), PassError> {
        let declared = store.declared;
        let first_seen = self.deletion_times.update(&declared.uid, cached);
        if first_seen.is_empty() {
            return Ok(());
        }
        let api = self.applier.untyped::<Collection>(&declared.namespace);
        let live = self
            .applier
            .call("listing Collections", api.list(&ListParams::default()))
            .await?;
        let mut siblings = Vec::from_iter(live.into_iter().map(CollectionObject::of));
        siblings.retain(|object| object.store == declared.name);
        let mut outcome = Ok(());
        for object in siblings.iter().filter(|object| object.is_finalizing()) {
            // Until the cache shows the deletion, reconciles would declare the collection again.
            let Some(since) = first_seen.get(object.uid()) else {
                continue;
            };
            let grace = (since.elapsed() < GRACE)
                .then_some("the drop starts in a few seconds, unless the GeoStore is deleted too");
            let deletion = Deletion {
                object,
                siblings: &siblings,
                declared,
                observed: store.observed,
                postponed: postponed.or(grace),
                age: since.elapsed(),
            };
            let finalized = self.finalize(store, &deletion).await;
            if let Err(failure @ PassError::NotAllowed { .. }) = &finalized {
                self.report_deletion(object, ConditionReason::DropBlocked, &failure.to_string())
                    .await?;
            }
            outcome = outcome.and(finalized);
        }
        outcome
    }

    async fn finalize(&self, store: Store<'_>, deletion: &Deletion<'_>) -> Result<(), PassError> {
        let mut object = deletion.object.clone();
        if let Some(why) = self.reason_to_abandon(store.declared, &object).await? {
            return self.abandon(&object, why).await;
        }
        let mut progress = DropProgress::of(&object);
        let (reason, message) = match deletion.next(&mut progress) {
            DeletionStep::Skip(why) => return self.skip(&object, &why).await,
            DeletionStep::Done => {
                let note = format!(
                    "collection {} was dropped in all regions",
                    object.collection
                );
                return self.release(&object, "Dropped", &note).await;
            }
            DeletionStep::Drop(regions) => (
                ConditionReason::Dropping,
                self.send_drop(store, deletion, &mut object, &mut progress, &regions)
                    .await?,
            ),
            DeletionStep::Wait(message) => (ConditionReason::Dropping, message),
            DeletionStep::Blocked(message) => (ConditionReason::DropBlocked, message),
        };
        self.record(&mut object, &progress).await?;
        self.report_deletion(&object, reason, &message).await
    }

    /// A drop would reach the archive, and so erase the data that a backup of the deleted store restores.
    async fn reason_to_abandon(
        &self,
        declared: &Declared,
        object: &CollectionObject,
    ) -> Result<Option<&'static str>, PassError> {
        let live = self
            .applier
            .live::<GeoStore>(&declared.namespace, &declared.name)
            .await?;
        // The deletion guard rejects the deletion of such a store, but not of the Collections that were deleted with it.
        if live.as_ref().is_some_and(|live| {
            live.data["status"]["deletesVolumes"] == true
                && live.data["spec"]["deletionPolicy"] != "Delete"
        }) && DropProgress::of(object).requests.is_empty()
        {
            return Ok(Some(
                "the GeoStore has just changed to Retain, and may have been meant to be deleted too",
            ));
        }
        let Some(store) = live
            .map(|live| live.metadata)
            .filter(|store| store.deletion_timestamp.is_none())
        else {
            return Ok(Some(STORE_IS_DELETED));
        };
        if store.creation_timestamp >= object.meta.deletion_timestamp {
            return Ok(Some(
                "the GeoStore was recreated after the Collection was deleted",
            ));
        }
        if !declared.describes(&store) {
            return Err(PassError::Stale(format!("GeoStore {}", declared.name)));
        }
        if !object.deletes_data {
            return Ok(None);
        }
        let (api, what) = (
            Api::<Namespace>::all(self.applier.client.clone()),
            format!("reading Namespace {}", declared.namespace),
        );
        let namespace = self
            .applier
            .call(&what, api.get_metadata(&declared.namespace))
            .await?;
        Ok(namespace
            .metadata
            .deletion_timestamp
            .map(|_| "the namespace is being deleted too"))
    }

    /// Returns the message for the status.
    async fn send_drop(
        &self,
        store: Store<'_>,
        deletion: &Deletion<'_>,
        object: &mut CollectionObject,
        progress: &mut DropProgress,
        regions: &[RegionName],
    ) -> Result<String, PassError> {
        let mut errors = Vec::new();
        for region in regions {
            progress
                .requests
                .insert(region.clone(), DropRequest::Unknown);
            // Written even if unchanged, because the write proves that the object still says Delete.
            *object = self.annotate(object, progress).await?;
            let options = WriteOptions {
                idempotency_key: Some(deletion.idempotency_key(region, progress)),
                ..WriteOptions::default()
            };
            let request = async {
                self.client_of(store, region)?
                    .drop_collection_with(&object.collection, false, &options)
                    .await
            };
            match request.await {
                Ok(receipt) => {
                    let outcome =
                        DropRequest::of_receipt(&receipt.dot, store.observed.said(region));
                    progress.requests.insert(region.clone(), outcome);
                    self.applier
                        .metrics
                        .acted(ConditionReason::Dropping.as_str());
                    let note = format!(
                        "region {region} has committed the drop of collection {}",
                        object.collection
                    );
                    self.publish(object, ConditionReason::Dropping.as_str(), &note)
                        .await;
                    return Ok(note);
                }
                Err(error) => errors.push(format!("the drop failed in region {region}: {error}")),
            }
        }
        Ok(errors.join("; "))
    }

    /// Releases Collections whose GeoStore no longer exists. No reconcile covers them.
    pub(crate) async fn release_collections_without_store(&self) {
        for object in self
            .caches
            .collections_without_store(CollectionObject::has_finalizer)
        {
            let released = async {
                match self
                    .applier
                    .live::<GeoStore>(object.namespace(), &object.store)
                    .await?
                {
                    Some(_) => Ok(()),
                    None if object.is_deleted() => self.abandon(&object, STORE_IS_DELETED).await,
                    // Without the finalizer, a deletion that follows cannot be reported.
                    None => self.skip(&object, "the GeoStore no longer exists").await,
                }
            };
            if let Err(error) = released.await {
                tracing::warn!(%error, "cannot remove the finalizer of a Collection whose GeoStore is missing");
            }
        }
    }

    async fn abandon(&self, object: &CollectionObject, why: &str) -> Result<(), PassError> {
        if DropProgress::of(object).requests.is_empty() {
            return self.skip(object, why).await;
        }
        let note = format!(
            "the drop of collection {} was sent, but may not have reached all regions: {why}",
            object.collection
        );
        self.release(object, "DropUnconfirmed", &note).await
    }

    async fn skip(&self, object: &CollectionObject, why: &str) -> Result<(), PassError> {
        self.release(
            object,
            "DropSkipped",
            &format!("collection {} is not dropped: {why}", object.collection),
        )
        .await
    }

    async fn release(
        &self,
        object: &CollectionObject,
        reason: &str,
        note: &str,
    ) -> Result<(), PassError> {
        self.set_finalizer(object, false).await?;
        self.publish(object, reason, note).await;
        Ok(())
    }

    /// Also logs the note, because a namespace that is being deleted accepts no events.
    async fn publish(&self, object: &CollectionObject, reason: &str, note: &str) {
        tracing::info!(
            store = object.store,
            namespace = object.namespace(),
            "{note}"
        );
        let regarding = object.meta.clone().into_request_partial::<Collection>();
        self.events
            .tell(&regarding, Weight::Normal, reason, note)
            .await;
    }

    async fn report_deletion(
        &self,
        object: &CollectionObject,
        reason: ConditionReason,
        message: &str,
    ) -> Result<(), PassError> {
        let message = match DropProgress::of(object).requests.is_empty() {
            true => {
                format!("{message}. To keep the data instead, set spec.deletionPolicy to Retain")
            }
            false => format!("{message}. To stop waiting, remove the finalizer {DROP_FINALIZER}"),
        };
        self.write_collection(
            object,
            &report::not_ready(object, reason, &message, Timestamp::now()),
        )
        .await
    }

    async fn record(
        &self,
        object: &mut CollectionObject,
        progress: &DropProgress,
    ) -> Result<(), PassError> {
        if DropProgress::of(object) != *progress {
            *object = self.annotate(object, progress).await?;
        }
        Ok(())
    }

    async fn annotate(
        &self,
        object: &CollectionObject,
        progress: &DropProgress,
    ) -> Result<CollectionObject, PassError> {
        self.patch_metadata(
            object,
            json!({ "annotations": { DROP_PROGRESS: json!(progress).to_string() } }),
        )
        .await
    }

    async fn set_finalizer(
        &self,
        object: &CollectionObject,
        is_present: bool,
    ) -> Result<CollectionObject, PassError> {
        let others = object
            .meta
            .finalizers
            .iter()
            .flatten()
            .map(String::as_str)
            .filter(|one| *one != DROP_FINALIZER);
        let finalizers = Vec::from_iter(others.chain(is_present.then_some(DROP_FINALIZER)));
        self.patch_metadata(object, json!({ "finalizers": finalizers }))
            .await
    }

    /// Fails if the object has changed since `object` was read.
    async fn patch_metadata(
        &self,
        object: &CollectionObject,
        mut metadata: Value,
    ) -> Result<CollectionObject, PassError> {
        metadata["resourceVersion"] = json!(object.meta.resource_version);
        let (api, patch) = (
            self.applier.untyped::<Collection>(object.namespace()),
            Patch::Merge(json!({ "metadata": metadata })),
        );
        let what = format!("updating Collection {}", object.name());
        let patched = self
            .applier
            .call(
                &what,
                api.patch(object.name(), &PatchParams::default(), &patch),
            )
            .await?;
        self.applier.metrics.wrote("Collection");
        Ok(CollectionObject::of(patched))
    }
}
