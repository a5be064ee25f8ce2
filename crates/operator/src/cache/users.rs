//! StoreUsers, found by their store. It may be in another namespace than they are.

use std::collections::HashSet;
use std::sync::Arc;

use kube::ResourceExt as _;
use kube::core::DeserializeGuard;
use kube::runtime::reflector::ObjectRef;

use atoll_api::manifest::StoreUser;

use super::Caches;
use super::index::Item;
use crate::kinds::Kind;

pub(super) struct KeptUser {
    /// Its object; or, if that cannot be read, its namespace, name and uid.
    object: Result<Arc<StoreUser>, [String; 3]>,
    is_deleted: bool,
    pub(super) print: u64,
}

pub(super) fn of_its_store(guarded: DeserializeGuard<StoreUser>) -> Item<KeptUser> {
    let (namespace, name, print) = (
        guarded.namespace().unwrap_or_default(),
        guarded.name_any(),
        super::fingerprint(kube::Resource::meta(&guarded)),
    );
    let is_deleted = kube::Resource::meta(&guarded).deletion_timestamp.is_some();
    let uid = guarded.uid().unwrap_or_default();
    let object = guarded.0.map(|mut object| {
        (object.metadata.managed_fields, object.metadata.annotations) = (None, None);
        Arc::new(object)
    });
    let store = object
        .as_ref()
        .ok()
        .map(|object| object.spec.store_ref.clone());
    Item {
        name: format!("{namespace}/{name}"),
        namespace: store
            .as_ref()
            .and_then(|store| store.namespace.clone())
            .unwrap_or_else(|| namespace.clone()),
        store: store.map(|store| store.name.to_string()),
        value: KeptUser {
            object: object.map_err(|_| [namespace, name, uid]),
            is_deleted,
            print,
        },
    }
}

impl Caches {
    /// Those of a store that stay. `None` until all have been listed: their definition may not be installed.
    pub(crate) fn users(&self, namespace: &str, store: &str) -> Option<Vec<Arc<StoreUser>>> {
        let is_listed = *self.users_listing.borrow() == 0;
        let objects = self
            .users
            .of(namespace, store)
            .into_iter()
            .filter_map(|(_, kept)| kept.object.clone().ok());
        is_listed.then(|| {
            objects
                .filter(|object| object.metadata.deletion_timestamp.is_none())
                .collect()
        })
    }

    /// The user name in a store of this namespace, and the uid, of each unreadable StoreUser.
    pub(crate) fn unread_users(&self, store_namespace: &str) -> Vec<(String, String)> {
        self.unreadable_users()
            .map(|[namespace, name, uid]| {
                if namespace == store_namespace {
                    (name, uid)
                } else {
                    (format!("{namespace}.{name}"), uid)
                }
            })
            .collect()
    }

    /// The namespace, name and uid of each unreadable StoreUser that is not being deleted.
    pub(crate) fn unreadable_users(&self) -> impl Iterator<Item = [String; 3]> {
        let all = self.users.all().into_iter();
        all.filter(|kept| !kept.is_deleted)
            .filter_map(|kept| kept.object.clone().err())
    }

    pub(crate) fn users_without_store(&self) -> Vec<Arc<StoreUser>> {
        let lacks_it = |object: &Arc<StoreUser>| {
            let store = &object.spec.store_ref;
            let namespace = store
                .namespace
                .clone()
                .or(object.namespace())
                .unwrap_or_default();
            self.stores
                .get(&ObjectRef::new(store.name.as_str()).within(&namespace))
                .is_none()
        };
        self.all_users().filter(lacks_it).collect()
    }

    pub(crate) fn user_uids(&self) -> HashSet<String> {
        self.all_users().filter_map(|object| object.uid()).collect()
    }

    fn all_users(&self) -> impl Iterator<Item = Arc<StoreUser>> {
        self.users
            .all()
            .into_iter()
            .filter_map(|kept| kept.object.clone().ok())
    }

    /// The fingerprint of a Secret that the operator has made.
    pub(crate) fn secret(&self, namespace: &str, name: &str) -> Option<u64> {
        Some(self.others.get(&Kind::Secret)?.get(namespace, name)?.print)
    }
}
