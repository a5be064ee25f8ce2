//! Reads objects from the API server instead of the cache.
//!
//! The cache can lag by any amount, so every irreversible step first confirms its inputs here. Single objects are read as
//! filtered lists, which need no permission beyond the operator's watches.

use std::fmt::Debug;

use atoll_api::manifest::GeoStore;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::api::{Api, DynamicObject, ListParams};
use kube::core::{ApiResource, NamespaceResourceScope};
use kube::{Resource, ResourceExt as _};
use serde::de::DeserializeOwned;

use crate::apply::Applier;
use crate::cache::Children;
use crate::cache::kept::KeptClaim;
use crate::error::PassError;
use crate::names::STORE;
use crate::validate::Declared;

impl Applier {
    /// An API for objects of kind `K` that also returns those which this version cannot parse.
    pub(crate) fn untyped<K: Resource<DynamicType = ()>>(
        &self,
        namespace: &str,
    ) -> Api<DynamicObject> {
        Api::namespaced_with(
            self.client.clone(),
            namespace,
            &ApiResource::erase::<K>(&()),
        )
    }

    /// The current state of one object, or `None` if the object does not exist.
    pub(crate) async fn live<K: Resource<DynamicType = ()>>(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<DynamicObject>, PassError> {
        let filter = ListParams::default().fields(&format!("metadata.name={name}"));
        let what = format!("reading {} {namespace}/{name}", K::kind(&()));
        let list = self
            .call(&what, self.untyped::<K>(namespace).list(&filter))
            .await?;
        Ok(list.items.into_iter().next())
    }

    /// The current objects of kind `K` that have the store's label.
    pub(crate) async fn live_children<K>(&self, declared: &Declared) -> Result<Vec<K>, PassError>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
            + Clone
            + DeserializeOwned
            + Debug,
    {
        let api = Api::<K>::namespaced(self.client.clone(), &declared.namespace);
        let filter = ListParams::default().labels(&format!("{STORE}={}", declared.name));
        let what = format!("listing {}", K::plural(&()));
        Ok(self.call(&what, api.list(&filter)).await?.items)
    }

    /// Fails unless the GeoStore still has the spec that `declared` came from.
    pub(crate) async fn confirm_store(&self, declared: &Declared) -> Result<(), PassError> {
        let live = self
            .live::<GeoStore>(&declared.namespace, &declared.name)
            .await?;
        match live.is_some_and(|live| declared.describes(&live.metadata)) {
            true => Ok(()),
            false => Err(PassError::Stale(format!("GeoStore {}", declared.name))),
        }
    }

    /// Fails unless the GeoStore, its StatefulSets and its volume claims are those that the plan was based on.
    pub(crate) async fn confirm_storage(
        &self,
        declared: &Declared,
        cached: &Children,
    ) -> Result<(), PassError> {
        let sets = self.live_children::<StatefulSet>(declared).await?;
        for set in sets.iter().filter(|set| declared.owns(&set.metadata)) {
            let mut known = cached.stateful_sets.iter();
            if !known.any(|(_, known)| set.metadata.uid.as_deref() == Some(&known.kept.uid)) {
                return Err(PassError::Stale(format!("StatefulSet {}", set.name_any())));
            }
        }
        for claim in self
            .live_children::<PersistentVolumeClaim>(declared)
            .await?
        {
            let live = KeptClaim::of(&claim).seen;
            let is_known = cached.claims.iter().any(|(_, known)| {
                let known = &known.seen;
                (&known.uid, known.is_unbound, known.is_used)
                    == (&live.uid, live.is_unbound, live.is_used)
            });
            if !is_known {
                return Err(PassError::Stale(format!(
                    "PersistentVolumeClaim {}",
                    live.name
                )));
            }
        }
        self.confirm_store(declared).await
    }
}
