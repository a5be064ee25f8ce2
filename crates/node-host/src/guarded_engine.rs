//! An engine whose calls are watched for stalls, and leave the worker thread while the disk is slow.
//!
//! Reads and unsynced writes normally run on a worker. Behind a hung sync they can block too, in the kernel or on a RocksDB lock.
//! Flushes, compactions and callbacks can be long on a working disk, so their time never counts as a stall.
//! Every method that an engine overrides must be forwarded here.

use std::ops::{Bound, Deref};
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::Level;
use atoll_store::engine::{
    Batch, Bounds, Direction, Disk, Engine, EngineError, Family, Figures, HugeRecord, OpenError,
    Read, Stage, Visit,
};

use crate::disk_health::DiskHealth;

/// Passes every call to `engine` through [`DiskHealth::guard`].
pub fn guarded(engine: Arc<dyn Engine>, health: &DiskHealth) -> Arc<dyn Engine> {
    Arc::new(Guarded {
        engine,
        health: health.clone(),
    })
}

/// `E` points to an engine or to a snapshot.
struct Guarded<E> {
    engine: E,
    health: DiskHealth,
}

impl<E> Guarded<E> {
    /// Tracks each step of a scan as a separate call.
    fn stepwise<T>(&self, visit: &mut Visit<'_>, scan: impl FnOnce(&mut Visit<'_>) -> T) -> T {
        let calls = self.health.calls();
        self.health.guard(|| {
            let mut step = calls.begin();
            scan(&mut |key: &[u8], value: &[u8]| {
                drop(step.take());
                let flow = visit(key, value);
                step = calls.begin();
                flow
            })
        })
    }
}

impl<E: Deref<Target: Read> + Send + Sync> Read for Guarded<E> {
    fn first_huge(
        &self,
        family: Family,
        bounds: Bounds<'_>,
        direction: Direction,
    ) -> Option<HugeRecord> {
        self.engine.first_huge(family, bounds, direction)
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.health.call(|| self.engine.get(family, key))
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.health.call(|| self.engine.get_uncached(family, key))
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.stepwise(visit, |visit| {
            self.engine.scan(family, from, to, direction, visit)
        })
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.stepwise(visit, |visit| {
            self.engine.scan_uncached(family, from, to, visit)
        })
    }

    fn short_scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.stepwise(visit, |visit| {
            self.engine.short_scan(family, from, to, direction, visit)
        })
    }
}

impl Engine for Guarded<Arc<dyn Engine>> {
    fn with_snapshot(&self, read: &mut dyn FnMut(&dyn Read)) {
        self.health.guard(|| {
            let mut opening = self.health.calls().begin();
            self.engine.with_snapshot(&mut |engine| {
                drop(opening.take());
                read(&Guarded {
                    engine,
                    health: self.health.clone(),
                });
            });
        });
    }

    fn commit(&self, batch: &Batch) -> Result<(), EngineError> {
        self.health.call(|| self.engine.commit(batch))
    }

    fn commit_owned(&self, batch: Batch) -> Result<(), EngineError> {
        self.health.call(|| self.engine.commit_owned(batch))
    }

    fn stage(&self) -> Result<Stage, EngineError> {
        self.health.guard(|| self.engine.stage())
    }

    fn commit_stage(&self, stage: Stage) -> Result<(), EngineError> {
        self.health.guard(|| self.engine.commit_stage(stage))
    }

    fn invalidate_cache(&self) {
        self.engine.invalidate_cache();
    }

    fn append(&self, batch: &Batch, sync: bool) -> Result<(), EngineError> {
        let append = || self.engine.append(batch, sync);
        // Callers time their syncs through `DiskHealth::sync`.
        if sync {
            self.health.guard(append)
        } else {
            self.health.call(append)
        }
    }

    fn append_owned(&self, batch: Batch) -> Result<(), EngineError> {
        self.health.call(|| self.engine.append_owned(batch))
    }

    fn checkpoint(&self) -> Result<Arc<dyn Read>, EngineError> {
        self.health.guard(|| self.engine.checkpoint())
    }

    fn scratch(&self) -> Result<Arc<dyn Engine>, OpenError> {
        let scratch = self.health.guard(|| self.engine.scratch())?;
        Ok(guarded(scratch, &self.health))
    }

    fn flush(&self) -> Result<(), EngineError> {
        self.health.guard(|| self.engine.flush())
    }

    fn compact(&self, family: Family, from: &[u8], to: &[u8]) {
        self.health.guard(|| self.engine.compact(family, from, to));
    }

    fn unflushed_bytes(&self) -> Result<u64, EngineError> {
        self.health.call(|| self.engine.unflushed_bytes())
    }

    fn disk(&self) -> Result<Disk, EngineError> {
        self.health.call(|| self.engine.disk())
    }

    fn figures(&self) -> Figures {
        self.health.call(|| self.engine.figures())
    }

    fn raise_format(&self, level: Level) -> Result<(), EngineError> {
        self.health.guard(|| self.engine.raise_format(level))
    }

    fn note_damage(&self) {
        self.health.guard(|| self.engine.note_damage());
    }

    fn writable(&self) -> Result<(), EngineError> {
        self.health.call(|| self.engine.writable())
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;

    use atoll_store::engine::MemoryEngine;

    use super::*;
    use crate::surroundings::Work;

    #[test]
    fn time_in_a_callback_is_not_attributed_to_the_disk() {
        let health = DiskHealth::new(Work::Threads);
        let (engine, mut batch) = (
            guarded(Arc::new(MemoryEngine::default()), &health),
            Batch::new(),
        );
        batch.put(Family::State, b"a", b"1");
        batch.put(Family::State, b"b", b"2");
        engine.commit(&batch).unwrap();
        let mut running = Vec::new();
        engine.with_snapshot(&mut |snapshot| {
            let all = Bound::Unbounded;
            let scanned = snapshot.scan_uncached(Family::State, all, all, &mut |_, _| {
                running.push(health.calls().running());
                ControlFlow::Continue(())
            });
            scanned.unwrap();
        });
        assert_eq!(running, [0, 0]);
    }
}
