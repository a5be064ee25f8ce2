//! The values that status and metrics read from storage. While the disk is slow, the last values are reported instead.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use atoll_core::{CollectionName, VersionVector};
use atoll_node_host::disk_health::DiskHealth;
use atoll_store::engine::{Disk, Figures};
use atoll_store::{damage, query, revisions};

use crate::node::LocalRegion;

#[derive(Debug, Default)]
pub(crate) struct Readings {
    disk: LastRead<Disk>,
    figures: LastRead<Figures>,
    log_bytes: LastRead<u64>,
    stable: LastRead<VersionVector>,
    damaged_file: LastRead<String>,
    is_indexing: LastRead<bool, CollectionName>,
    has_expiry: LastRead<bool, CollectionName>,
}

pub(crate) fn disk(node: &LocalRegion) -> Option<Disk> {
    let last = &node.wellbeing.readings.disk;
    last.refresh(node.group.disk(), (), || node.engine.disk().ok())
}

pub(crate) fn figures(node: &LocalRegion) -> Figures {
    let last = &node.wellbeing.readings.figures;
    last.refresh(node.group.disk(), (), || Some(node.engine.figures()))
        .unwrap_or_default()
}

pub(crate) fn log_bytes(node: &LocalRegion) -> Option<u64> {
    let last = &node.wellbeing.readings.log_bytes;
    last.refresh(node.group.disk(), (), || {
        Some(query::applied(&*node.engine).ok()?.log_bytes)
    })
}

pub(crate) fn stable(node: &LocalRegion) -> Option<VersionVector> {
    let last = &node.wellbeing.readings.stable;
    last.refresh(node.group.disk(), (), || {
        Some(query::applied(&*node.engine).ok()?.stable)
    })
}

pub(crate) fn damaged_file(node: &LocalRegion) -> Option<String> {
    let last = &node.wellbeing.readings.damaged_file;
    last.refresh(node.group.disk(), (), || damage::noted(&node.config.data))
}

pub(crate) fn is_indexing(node: &LocalRegion, name: &CollectionName) -> Option<bool> {
    let last = &node.wellbeing.readings.is_indexing;
    last.refresh(node.group.disk(), name.clone(), || {
        revisions::is_indexing(&*node.engine, name).ok()
    })
}

pub(crate) fn has_expiry(node: &LocalRegion, name: &CollectionName) -> Option<bool> {
    let last = &node.wellbeing.readings.has_expiry;
    last.refresh(node.group.disk(), name.clone(), || {
        query::has_expiry(&*node.engine, name).ok()
    })
}

#[derive(Debug)]
struct LastRead<T, K = ()>(Mutex<BTreeMap<K, Option<T>>>);

impl<T, K> Default for LastRead<T, K> {
    fn default() -> Self {
        LastRead(Mutex::default())
    }
}

impl<T: Clone, K: Ord> LastRead<T, K> {
    fn refresh(&self, disk: &DiskHealth, key: K, read: impl FnOnce() -> Option<T>) -> Option<T> {
        let values = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if disk.is_slow() {
            return values().get(&key)?.clone();
        }
        let value = disk.call(read);
        values().insert(key, value.clone());
        value
    }
}
