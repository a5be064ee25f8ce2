//! Followers that want only some keys sleep here. One task reads each entry once, and wakes those that it concerns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use atoll_core::{CollectionName, Entry, VersionVector, wire};
use tokio::sync::oneshot;

use super::Data;

/// Of entries that are looked at under the lock.
const CHUNK_BYTES: usize = 64 << 10;

#[derive(Default)]
pub(super) struct Watchers(Mutex<Option<Watching>>);

/// There while the task runs.
#[derive(Default)]
struct Watching {
    passed: Passed,
    /// By prefix and number.
    sleepers: BTreeMap<(Arc<[u8]>, u64), Sleeper>,
    /// Those of all prefixes that there have been.
    lengths: BTreeSet<usize>,
}

struct Sleeper {
    collection: Option<CollectionName>,
    wake: oneshot::Sender<Passed>,
}

/// The entries that held nothing for a sleeper.
#[derive(Clone, Default)]
pub(super) struct Passed {
    /// The arrival behind them.
    pub(super) next: u64,
    pub(super) vector: VersionVector,
}

/// A follower's place among the sleepers, until it is dropped.
pub(super) struct Sleep {
    data: Data,
    name: (Arc<[u8]>, u64),
    pub(super) woken: oneshot::Receiver<Passed>,
}

impl Data {
    /// `None` if the task has looked at the arrival `next` already.
    pub(super) fn sleep(
        &self,
        collection: Option<CollectionName>,
        prefix: &str,
        next: u64,
    ) -> Option<Sleep> {
        let mut watching = self.watching();
        let watching = watching.get_or_insert_with(|| {
            self.spawn(self.clone().wake_watchers());
            let mut new = Watching::default();
            new.passed.next = next;
            new
        });
        if watching.passed.next > next {
            return None;
        }
        let (name, (wake, woken)) = (
            (prefix.as_bytes().into(), rand::random()),
            oneshot::channel(),
        );
        watching.lengths.insert(prefix.len());
        (watching.sleepers).insert(Clone::clone(&name), Sleeper { collection, wake });
        let data = self.clone();
        Some(Sleep { data, name, woken })
    }

    fn watching(&self) -> MutexGuard<'_, Option<Watching>> {
        let watching = self.0.watchers.0.lock();
        watching.unwrap_or_else(PoisonError::into_inner)
    }

    async fn wake_watchers(self) {
        let mut arrivals = self.node().arrivals();
        loop {
            let next = self.watching().as_ref().map_or(0, |all| all.passed.next);
            let has_arrived = arrivals.wait_for(|last| *last >= next).await.is_ok();
            if !(has_arrived && self.look_at(next)) {
                return;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Answers whether the task goes on. Where it cannot tell, all sleepers are woken and look for themselves.
    fn look_at(&self, next: u64) -> bool {
        let arrivals = self.node().raft().published.tail(next, CHUNK_BYTES);
        let frames = || arrivals.iter().flatten().map(|arrival| &arrival.frame);
        let bytes: usize = frames().map(bytes::Bytes::len).sum();
        let entries = self.work().run_sized(bytes, || {
            Vec::from_iter(frames().map(|frame| wire::decode_entry(frame).ok()))
        });
        let mut guard = self.watching();
        let Some(watching) = guard.as_mut() else {
            return false;
        };
        let mut goes_on = arrivals.as_ref().is_some_and(|all| !all.is_empty());
        for (arrival, entry) in arrivals.iter().flatten().zip(entries) {
            let Some(entry) = entry.filter(|entry| entry.drops.is_none()) else {
                goes_on = false;
                break;
            };
            watching.wake_for(&entry);
            watching.passed.next = arrival.index + 1;
            watching.passed.vector.raise(entry.dot);
            watching.passed.vector.raise(entry.version_dot());
        }
        if goes_on && !watching.sleepers.is_empty() {
            return true;
        }
        for sleeper in std::mem::take(&mut watching.sleepers).into_values() {
            let _ = sleeper.wake.send(watching.passed.clone());
        }
        *guard = None;
        false
    }
}

impl Watching {
    fn wake_for(&mut self, entry: &Entry) {
        for operation in &entry.operations {
            let key = operation.key.as_bytes();
            for length in self.lengths.range(..=key.len()) {
                let prefix = Arc::<[u8]>::from(&key[..*length]);
                let of_prefix = (Arc::clone(&prefix), 0)..=(prefix, u64::MAX);
                let is_concerned = |_: &_, one: &mut Sleeper| {
                    (one.collection.as_ref()).is_none_or(|name| *name == operation.collection)
                };
                for (_, sleeper) in self.sleepers.extract_if(of_prefix, is_concerned) {
                    let _ = sleeper.wake.send(self.passed.clone());
                }
            }
        }
    }
}

impl Sleep {
    /// Ends it.
    pub(super) fn end(&mut self) -> Passed {
        let mut watching = self.data.watching();
        let asleep =
            (watching.as_mut()).and_then(|all| all.sleepers.remove(&self.name).map(|_| all));
        let passed = asleep.map(|all| all.passed.clone());
        passed
            .or_else(|| self.woken.try_recv().ok())
            .unwrap_or_default()
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.end();
    }
}
