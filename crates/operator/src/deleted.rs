//! Which Collections this operator has seen deleted. One that merely has no object, as in a store that was just restored, stays.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use atoll_api::manifest::Collection;
use kube::ResourceExt;

use crate::names;
use crate::validate::Declared;

/// By namespace and name of each store.
#[derive(Default)]
pub(crate) struct Deleted(Mutex<BTreeMap<String, Seen>>);

#[derive(Default)]
struct Seen {
    store_uid: String,
    /// The collection of each object, by its uid.
    objects: BTreeMap<String, String>,
    deleted: BTreeSet<String>,
}

impl Deleted {
    /// Takes in the objects of a store as they are now, and answers with the collections that have lost one.
    pub(crate) fn note(&self, store: &Declared, objects: &[Arc<Collection>]) -> Vec<String> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let seen = all
            .entry(format!("{}/{}", store.namespace, store.name))
            .or_default();
        if seen.store_uid != store.uid {
            *seen = Seen::default();
            seen.store_uid.clone_from(&store.uid);
        }
        let named = |one: &Arc<Collection>| (one.uid().unwrap_or_default(), names::collection(one));
        let before = std::mem::replace(&mut seen.objects, objects.iter().map(named).collect());
        let gone = before
            .into_iter()
            .filter(|(uid, _)| !seen.objects.contains_key(uid));
        seen.deleted.extend(gone.map(|(_, name)| name));
        seen.deleted.iter().cloned().collect()
    }
}
