//! Limits how many reads load a stored record at once, because a read learns the record's size only afterwards, unless the record is huge.
//!
//! The runtime's workers are no limit: while the disk is slow, each short read gets a thread of its own.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use atoll_core::intent::Intent;
use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};
use atoll_store::engine::{Budgeted, Read};
use atoll_store::footprint;

use crate::{Data, DataError, RECORD_BYTES_MAX, WriteError};

/// The largest record as compressed, decompressed, cached and returned.
const LOAD_BYTES: usize = 4 * RECORD_BYTES_MAX;
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long a request waits for loads that may never end.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// Waits for one of the `turns` of long reads. A `stalled` disk ends the wait, though not at once, because a hung sync need not block reads.
pub(crate) async fn await_turn(
    turns: &Arc<Semaphore>,
    stalled: impl Future<Output = ()>,
) -> Result<OwnedSemaphorePermit, WriteError> {
    let expired = async {
        stalled.await;
        tokio::time::sleep(WAIT_MAX).await;
    };
    tokio::select! {
        biased;
        Ok(turn) = Arc::clone(turns).acquire_owned() => Ok(turn),
        () = expired => Err(WriteError::DiskStalled),
    }
}

impl Data {
    /// Runs a lookup in the stored keys of `intents`. A long lookup reserves the memory for a huge slot of those keys.
    pub(crate) fn look_up_keys<T>(
        &self,
        intents: &[Intent],
        look_up: impl Fn(&dyn Read) -> T,
    ) -> Result<T, DataError> {
        let read: &dyn Read = &**self.node().engine();
        if let Some(found) = Budgeted::attempt(read, self.work().deadline(), &look_up) {
            return Ok(found);
        }
        let keys = intents.iter().map(|one| (&one.collection, &one.key));
        let mut memory: Reservation = self.memory().empty(Pool::Reads);
        memory.resize_or_reject(footprint::huge_load_bytes(read, keys))?;
        Ok(self.work().run_here(|| look_up(read)))
    }
}

/// One short and one long read may always load. Further loads need free memory for the largest record.
pub(crate) struct RecordLoads {
    memory: MemoryBudget,
    short: AtomicUsize,
    long: Mutex<()>,
    further: AtomicUsize,
}

/// The permission to load one record.
pub(crate) enum Load<'a> {
    Counted(&'a AtomicUsize),
    Queued { _turn: MutexGuard<'a, ()> },
}

impl RecordLoads {
    pub(crate) fn new(memory: MemoryBudget) -> RecordLoads {
        RecordLoads {
            memory,
            short: AtomicUsize::new(0),
            long: Mutex::new(()),
            further: AtomicUsize::new(0),
        }
    }

    /// For a short read, which must become a long read on `None`.
    pub(crate) fn try_begin(&self) -> Option<Load<'_>> {
        Load::count(&self.short, |loads: usize| loads == 1).or_else(|| self.try_further())
    }

    /// [`Budgeted::attempt`], unless too many reads are loading records.
    pub(crate) fn attempt<T>(
        &self,
        read: &dyn Read,
        deadline: Option<Instant>,
        work: impl FnOnce(&dyn Read) -> T,
    ) -> Option<T> {
        let _load: Load<'_> = self.try_begin()?;
        Budgeted::attempt(read, deadline, work)
    }

    /// For a write's lookup, which must not queue behind long reads.
    pub(crate) async fn run_when_free<T>(
        &self,
        look_up: impl FnOnce() -> T,
    ) -> Result<T, WriteError> {
        let until = tokio::time::Instant::now() + WAIT_MAX;
        loop {
            if let Some(_load) = self.try_begin() {
                return Ok(look_up());
            }
            if tokio::time::Instant::now() >= until {
                return Err(WriteError::Overloaded);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Blocks until a long read may load. Drop the result once the record is reserved, and before any other load.
    pub(crate) fn begin(&self) -> Load<'_> {
        self.try_further().unwrap_or_else(|| Load::Queued {
            _turn: self.long.lock().unwrap_or_else(PoisonError::into_inner),
        })
    }

    fn try_further(&self) -> Option<Load<'_>> {
        Load::count(&self.further, |loads: usize| {
            !self.memory.is_exhausted(loads * LOAD_BYTES)
        })
    }
}

impl<'a> Load<'a> {
    fn count(counter: &'a AtomicUsize, permits: impl FnOnce(usize) -> bool) -> Option<Load<'a>> {
        let loads: usize = counter.fetch_add(1, Relaxed) + 1;
        let load = Load::Counted(counter);
        permits(loads).then_some(load)
    }
}

impl Drop for Load<'_> {
    fn drop(&mut self) {
        if let Load::Counted(counter) = self {
            counter.fetch_sub(1, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_node_host::memory::{Plan, Pool};
    use atoll_store::engine::MemoryEngine;
    use tokio::time::timeout;

    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn free_memory_limits_concurrent_loads() {
        let memory = MemoryBudget::new(Plan::new(None, Some(512 * MIB)));
        let (loads, engine) = (RecordLoads::new(memory.clone()), MemoryEngine::new());
        for (used_mib, permitted) in [(0, 11), (250, 3), (310, 1), (400, 1)] {
            let _write = memory.charge(Pool::Apply, used_mib * MIB);
            let held: Vec<_> = (0..50).filter_map(|_| loads.try_begin()).collect();
            assert_eq!(held.len(), permitted);
            assert_eq!(loads.attempt(&engine, None, |_| ()), None);
            let _long = loads.begin();
            assert!(loads.long.try_lock().is_err());
            drop(held);
            let has_room = loads.attempt(&engine, None, |_| loads.try_begin().is_some());
            assert_eq!(has_room, Some(permitted > 1));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_lookup_waits_for_other_loads() {
        let loads = RecordLoads::new(MemoryBudget::new(Plan::new(None, Some(512 * MIB))));
        let mut held: Vec<_> = (0..50).filter_map(|_| loads.try_begin()).collect();
        assert!(matches!(
            loads.run_when_free(|| ()).await,
            Err(WriteError::Overloaded)
        ));
        let mut lookup = std::pin::pin!(loads.run_when_free(|| loads.try_begin().is_none()));
        assert!(timeout(10 * POLL_INTERVAL, &mut lookup).await.is_err());
        held.pop();
        assert!(matches!(lookup.await, Ok(true)));
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_stalled_disk_ends_the_wait_for_a_turn() {
        let turns = Arc::new(Semaphore::new(1));
        let first = await_turn(&turns, async {}).await;
        assert!(first.is_ok());
        let healthy = timeout(2 * WAIT_MAX, await_turn(&turns, std::future::pending()));
        assert!(healthy.await.is_err());
        let stalled = timeout(2 * WAIT_MAX, await_turn(&turns, async {}));
        assert!(matches!(stalled.await, Ok(Err(WriteError::DiskStalled))));
    }

    #[test]
    fn a_node_without_a_limit_permits_all_loads() {
        let loads = RecordLoads::new(MemoryBudget::default());
        let held: Vec<_> = (0..1000).filter_map(|_| loads.try_begin()).collect();
        assert_eq!(held.len(), 1000);
    }
}
