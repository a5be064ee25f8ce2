//! Makes scripts and other writes to the same keys take turns on the leader.
//!
//! The locks only prevent starvation: apply checks that a script's keys are unchanged. A write can therefore ignore keys that no script
//! has locked, and can stop waiting. All keys are locked in ascending order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock};

use atoll_core::state::SlotName;

type Locks = BTreeMap<SlotName, Arc<RwLock<()>>>;

#[derive(Default)]
pub(crate) struct KeyLocks {
    locks: Mutex<Locks>,
    is_used: AtomicBool,
}

/// Releases its keys on drop.
pub struct LockedKeys<'a> {
    table: &'a KeyLocks,
    locks: Locks,
    exclusive: Vec<OwnedRwLockWriteGuard<()>>,
    shared: Vec<OwnedRwLockReadGuard<()>>,
}

impl KeyLocks {
    pub(crate) fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Relaxed)
    }

    /// For a script.
    pub(crate) async fn exclusive(&self, keys: &BTreeSet<SlotName>) -> LockedKeys<'_> {
        let mut locked = self.select(keys, find_or_create);
        for lock in locked.locks.values() {
            let guard = Arc::clone(lock).write_owned().await;
            locked.exclusive.push(guard);
        }
        locked
    }

    /// Never waits, so the caller may hold other keys. The error is a key that is in use.
    pub(crate) fn try_exclusive(
        &self,
        keys: &BTreeSet<SlotName>,
    ) -> Result<LockedKeys<'_>, Box<SlotName>> {
        let mut locked = self.select(keys, find_or_create);
        for (key, lock) in &locked.locks {
            let guard = Arc::clone(lock).try_write_owned();
            locked
                .exclusive
                .push(guard.map_err(|_| Box::new(key.clone()))?);
        }
        Ok(locked)
    }

    /// For any other write.
    pub(crate) async fn shared(&self, keys: &BTreeSet<SlotName>) -> LockedKeys<'_> {
        let mut locked = self.select(keys, |all, key| all.get(key).cloned());
        for lock in locked.locks.values() {
            let guard = Arc::clone(lock).read_owned().await;
            locked.shared.push(guard);
        }
        locked
    }

    fn select(
        &self,
        keys: &BTreeSet<SlotName>,
        find: fn(&mut Locks, &SlotName) -> Option<Arc<RwLock<()>>>,
    ) -> LockedKeys<'_> {
        let mut all = self.all();
        let locks = keys
            .iter()
            .filter_map(|key| find(&mut all, key).map(|lock| (key.clone(), lock)))
            .collect();
        self.is_used.store(!all.is_empty(), Ordering::Relaxed);
        LockedKeys {
            table: self,
            locks,
            exclusive: Vec::new(),
            shared: Vec::new(),
        }
    }

    fn all(&self) -> MutexGuard<'_, Locks> {
        self.locks.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn find_or_create(all: &mut Locks, key: &SlotName) -> Option<Arc<RwLock<()>>> {
    Some(Arc::clone(all.entry(key.clone()).or_default()))
}

impl Drop for LockedKeys<'_> {
    fn drop(&mut self) {
        self.exclusive.clear();
        self.shared.clear();
        let mut all = self.table.all();
        for (key, lock) in std::mem::take(&mut self.locks) {
            // The other reference is the table's.
            if Arc::strong_count(&lock) == 2 {
                all.remove(&key);
            }
        }
        self.table.is_used.store(!all.is_empty(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn scripts_and_writes_get_a_key_in_order_of_arrival() {
        let [hot, other] = ["hot", "other"].map(|key| {
            BTreeSet::from([SlotName::root(
                &"cache".parse().unwrap(),
                &key.parse().unwrap(),
            )])
        });
        let locks = KeyLocks::default();
        let first = locks.exclusive(&hot).now_or_never().unwrap();
        let (mut write, mut second) = (
            Box::pin(locks.shared(&hot)),
            Box::pin(locks.exclusive(&hot)),
        );
        assert!(write.as_mut().now_or_never().is_none());
        assert!(second.as_mut().now_or_never().is_none());
        assert!(locks.shared(&other).now_or_never().is_some());
        let busy = locks.try_exclusive(&(&hot | &other)).err();
        assert_eq!(busy.as_deref(), hot.first());
        assert!(locks.try_exclusive(&other).is_ok());

        drop(first);
        assert!(second.as_mut().now_or_never().is_none());
        assert!(write.now_or_never().is_some());
        assert!(second.now_or_never().is_some());
        assert!(!locks.is_used());
    }
}
