//! Collections in the cache, including those that are being deleted or that this version cannot parse.

use std::sync::Arc;

use atoll_api::manifest::{Collection, CollectionStatus};
use kube::ResourceExt as _;
use kube::api::{DynamicObject, ObjectMeta};
use kube::runtime::reflector::ObjectRef;

use super::Caches;
use super::index::Item;
use crate::names::{DROP_FINALIZER, DROP_PROGRESS};

/// A Collection object. The fields that decide about its data are read even if the rest of the spec is unreadable.
#[derive(Clone, Debug)]
pub(crate) struct CollectionObject {
    pub(crate) meta: ObjectMeta,
    pub(crate) store: String,
    /// The collection's name in the store.
    pub(crate) collection: String,
    pub(crate) data_type: String,
    /// Whether `deletionPolicy` is `Delete`.
    pub(crate) deletes_data: bool,
    pub(crate) status: Option<CollectionStatus>,
    /// The whole object, or the parser's error.
    pub(crate) parsed: Result<Arc<Collection>, String>,
}

impl CollectionObject {
    pub(crate) fn of(mut object: DynamicObject) -> Self {
        object.metadata.managed_fields = None;
        object
            .annotations_mut()
            .retain(|key, _| key == DROP_PROGRESS);
        let text = |path| Some(object.data.pointer(path)?.as_str()?.to_owned());
        CollectionObject {
            meta: object.metadata.clone(),
            store: text("/spec/storeRef/name").unwrap_or_default(),
            collection: text("/spec/name").unwrap_or_else(|| object.name_any()),
            data_type: text("/spec/type").unwrap_or_default(),
            deletes_data: text("/spec/deletionPolicy").as_deref() == Some("Delete"),
            status: serde_json::from_value(object.data["status"].clone()).ok(),
            parsed: serde_json::from_value(serde_json::json!(object))
                .map(Arc::new)
                .map_err(|error| error.to_string()),
        }
    }

    pub(crate) fn name(&self) -> &str {
        self.meta.name.as_deref().unwrap_or_default()
    }

    pub(crate) fn namespace(&self) -> &str {
        self.meta.namespace.as_deref().unwrap_or_default()
    }

    pub(crate) fn uid(&self) -> &str {
        self.meta.uid.as_deref().unwrap_or_default()
    }

    pub(crate) fn is_deleted(&self) -> bool {
        self.meta.deletion_timestamp.is_some()
    }

    pub(crate) fn has_finalizer(&self) -> bool {
        has_finalizer(&self.meta)
    }

    /// Whether the object's deletion waits for the operator.
    pub(crate) fn is_finalizing(&self) -> bool {
        self.is_deleted() && self.has_finalizer()
    }

    /// The object, if it declares a collection.
    pub(crate) fn active(&self) -> Option<Arc<Collection>> {
        self.parsed.clone().ok().filter(|_| !self.is_deleted())
    }
}

pub(crate) fn has_finalizer(meta: &ObjectMeta) -> bool {
    meta.finalizers
        .iter()
        .flatten()
        .any(|one| one == DROP_FINALIZER)
}

pub(super) fn by_store(object: DynamicObject) -> Item<CollectionObject> {
    let value = CollectionObject::of(object);
    Item {
        namespace: value.namespace().to_owned(),
        name: value.name().to_owned(),
        store: Some(value.store.clone()),
        value,
    }
}

pub(super) fn has_changed(before: &CollectionObject, now: &CollectionObject) -> bool {
    super::fingerprint(&before.meta) != super::fingerprint(&now.meta)
        || before.has_finalizer() != now.has_finalizer()
}

impl Caches {
    /// All Collections that refer to a store.
    pub(crate) fn collections(&self, namespace: &str, store: &str) -> Vec<Arc<CollectionObject>> {
        let all = self.collections.of(namespace, store).into_iter();
        all.map(|(_, object)| object).collect()
    }

    /// The Collections that match `filter` and whose GeoStore is not in the cache.
    pub(crate) fn collections_without_store(
        &self,
        filter: fn(&CollectionObject) -> bool,
    ) -> Vec<Arc<CollectionObject>> {
        let mut all = self.collections.all();
        all.retain(|object| {
            filter(object)
                && self
                    .stores
                    .get(&ObjectRef::new(&object.store).within(object.namespace()))
                    .is_none()
        });
        all
    }
}
