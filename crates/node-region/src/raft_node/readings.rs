//! The values that status and metrics read from storage. While the disk is slow, the last values are reported instead.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use atoll_core::{CollectionName, VersionVector};
use atoll_node_host::disk_health::DiskHealth;
use atoll_store::engine::{Disk, Figures};
use atoll_store::{damage, query, revisions};

use super::RaftNode;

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

pub(crate) fn disk(raft: &RaftNode) -> Option<Disk> {
    let last = &raft.readings.disk;
    last.refresh(raft.group.disk(), (), || raft.engine.disk().ok())
}

pub(crate) fn figures(raft: &RaftNode) -> Figures {
    let last = &raft.readings.figures;
    last.refresh(raft.group.disk(), (), || Some(raft.engine.figures()))
        .unwrap_or_default()
}

pub(crate) fn log_bytes(raft: &RaftNode) -> Option<u64> {
    let last = &raft.readings.log_bytes;
    last.refresh(raft.group.disk(), (), || {
        Some(query::applied(&*raft.engine).ok()?.log_bytes)
    })
}

pub(crate) fn stable(raft: &RaftNode) -> Option<VersionVector> {
    let last = &raft.readings.stable;
    last.refresh(raft.group.disk(), (), || {
        Some(query::applied(&*raft.engine).ok()?.stable)
    })
}

pub(crate) fn damaged_file(raft: &RaftNode) -> Option<String> {
    let last = &raft.readings.damaged_file;
    last.refresh(raft.group.disk(), (), || {
        damage::noted(&raft.host.config.data)
    })
}

pub(crate) fn is_indexing(raft: &RaftNode, name: &CollectionName) -> Option<bool> {
    let last = &raft.readings.is_indexing;
    last.refresh(raft.group.disk(), name.clone(), || {
        revisions::is_indexing(&*raft.engine, name).ok()
    })
}

pub(crate) fn has_expiry(raft: &RaftNode, name: &CollectionName) -> Option<bool> {
    let last = &raft.readings.has_expiry;
    last.refresh(raft.group.disk(), name.clone(), || {
        query::has_expiry(&*raft.engine, name).ok()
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
