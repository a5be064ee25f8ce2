//! Lets one sale of a key collect shares at a time. A turn affects only progress, never the minimum.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Mutex as FairMutex, OwnedMutexGuard};
use tokio::time::{Instant, timeout_at};

use atoll_core::state::SlotName;

/// Each key that is in use, with the number of its [`Turn`]s.
type Locks = BTreeMap<SlotName, (Arc<FairMutex<()>>, usize)>;

#[derive(Default)]
pub(super) struct Turns(Mutex<Locks>);

pub(super) struct Turn<'a> {
    turns: &'a Turns,
    root: SlotName,
    guard: Option<OwnedMutexGuard<()>>,
}

impl Turns {
    /// Waits for the earlier turns. At `until` the caller proceeds anyway, so a sale that waits for a hung region blocks no other.
    pub(super) async fn take(&self, root: &SlotName, until: Instant) -> Turn<'_> {
        let lock = {
            let mut locks = self.locks();
            let (lock, users) = locks.entry(root.clone()).or_default();
            *users += 1;
            Arc::clone(lock)
        };
        let mut turn = Turn {
            turns: self,
            root: root.clone(),
            guard: None,
        };
        turn.guard = timeout_at(until, lock.lock_owned()).await.ok();
        turn
    }

    fn locks(&self) -> MutexGuard<'_, Locks> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut locks = self.turns.locks();
        match locks.get_mut(&self.root) {
            Some((_, users @ 2..)) => *users -= 1,
            _ => drop(locks.remove(&self.root)),
        }
    }
}
