//! Carries a GeoStore's change to `deletionPolicy: Retain` to its volumes, even if the store is paused or invalid.
//!
//! Kubernetes deletes volumes according to the StatefulSets, not the GeoStore. `status.deletesVolumes` is therefore set before a
//! StatefulSet gets `Delete`, and cleared only when the API server shows that all volumes are safe. In between, the chart's
//! admission policy rejects the deletion of a GeoStore that says `Retain`.

use atoll_api::manifest::{DeletionPolicy, GeoStore};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt as _;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::apply::Applier;
use crate::cache::Children;
use crate::cache::kept::KeptSet;
use crate::error::PassError;
use crate::validate::Declared;

/// Whether the status says that deleting the store may delete its volumes.
pub(crate) fn deletes_volumes(store: &GeoStore) -> bool {
    store
        .status
        .as_ref()
        .and_then(|status| status.deletes_volumes)
        == Some(true)
}

impl Applier {
    /// Applies `Retain`, and updates `status.deletesVolumes` both in the API server and in `store`.
    pub(crate) async fn sync_volume_retention(
        &self,
        store: &mut GeoStore,
        declared: &Declared,
        cached: &Children,
    ) -> Result<(), PassError> {
        let reported = deletes_volumes(store);
        let mut sets = cached.stateful_sets.iter();
        let is_at_risk =
            reported || sets.any(|(_, set)| declared.made(&set.kept) && set.deletes_volumes);
        let deletes = match declared.deletion_policy {
            DeletionPolicy::Delete => true,
            DeletionPolicy::Retain => is_at_risk && self.retain_volumes(declared).await?,
        };
        if deletes == reported {
            return Ok(());
        }
        let patch = Patch::Merge(json!({
            "metadata": { "resourceVersion": store.metadata.resource_version },
            "status": { "deletesVolumes": deletes.then_some(true) },
        }));
        let (api, what) = (
            self.untyped::<GeoStore>(&declared.namespace),
            format!("status of GeoStore {}", declared.name),
        );
        let patched = self
            .call(
                &what,
                api.patch_status(&declared.name, &PatchParams::default(), &patch),
            )
            .await?;
        self.metrics.wrote("status");
        store.metadata.resource_version = patched.metadata.resource_version;
        store.status.get_or_insert_default().deletes_volumes =
            patched.data["status"]["deletesVolumes"].as_bool();
        Ok(())
    }

    /// Detaches the volumes from their StatefulSets. Returns whether any object had to be changed.
    async fn retain_volumes(&self, declared: &Declared) -> Result<bool, PassError> {
        let (namespace, parameters, mut has_changed) =
            (&declared.namespace, PatchParams::default(), false);
        let mut sets = self.live_children::<StatefulSet>(declared).await?;
        sets.retain(|set| declared.owns(&set.metadata));
        for set in sets.iter().filter(|set| KeptSet::of(set).deletes_volumes) {
            let (api, name) = (self.untyped::<StatefulSet>(namespace), set.name_any());
            let patch = Patch::Merge(
                json!({ "spec": { "persistentVolumeClaimRetentionPolicy": { "whenDeleted": "Retain" } } }),
            );
            self.call(
                &format!("StatefulSet {name}"),
                api.patch(&name, &parameters, &patch),
            )
            .await?;
            self.metrics.wrote("StatefulSet");
            has_changed = true;
        }
        // Kubernetes updates only the claims of pods that exist.
        for claim in self
            .live_children::<PersistentVolumeClaim>(declared)
            .await?
        {
            let (dropped, kept): (Vec<_>, Vec<_>) =
                (claim.owner_references().iter()).partition(|owner| {
                    sets.iter()
                        .any(|set| set.metadata.uid.as_ref() == Some(&owner.uid))
                });
            if dropped.is_empty() {
                continue;
            }
            let (api, name) = (
                self.untyped::<PersistentVolumeClaim>(namespace),
                claim.name_any(),
            );
            let patch = Patch::Merge(json!({ "metadata": { "ownerReferences": kept } }));
            self.call(
                &format!("PersistentVolumeClaim {name}"),
                api.patch(&name, &parameters, &patch),
            )
            .await?;
            self.metrics.wrote("PersistentVolumeClaim");
            has_changed = true;
        }
        Ok(has_changed)
    }
}
