//! An engine whose calls leave the worker thread while the disk is slow.
//!
//! Reads and unsynced writes normally run on a worker. Behind a hung sync they can block too, in the kernel or on a RocksDB lock.
//! Every method that an engine overrides must be forwarded here.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::Level;
use atoll_store::engine::{
    Batch, Direction, Disk, Engine, EngineError, Family, Figures, OpenError, Read, Visit,
};

use crate::disk_health::DiskHealth;

/// Passes every call to `engine` through [`DiskHealth::guard`].
pub fn guarded(engine: Arc<dyn Engine>, health: &DiskHealth) -> Arc<dyn Engine> {
    Arc::new(Guarded {
        engine,
        health: health.clone(),
    })
}

struct Guarded {
    engine: Arc<dyn Engine>,
    health: DiskHealth,
}

impl Read for Guarded {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.health.guard(|| self.engine.get(family, key))
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.health.guard(|| self.engine.get_uncached(family, key))
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.health
            .guard(|| self.engine.scan(family, from, to, direction, visit))
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.health
            .guard(|| self.engine.scan_uncached(family, from, to, visit))
    }

    fn short_scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.health
            .guard(|| self.engine.short_scan(family, from, to, direction, visit))
    }
}

impl Engine for Guarded {
    fn with_snapshot(&self, read: &mut dyn FnMut(&dyn Read)) {
        self.health.guard(|| self.engine.with_snapshot(read));
    }

    fn commit(&self, batch: &Batch) -> Result<(), EngineError> {
        self.health.guard(|| self.engine.commit(batch))
    }

    fn commit_owned(&self, batch: Batch) -> Result<(), EngineError> {
        self.health.guard(|| self.engine.commit_owned(batch))
    }

    fn append(&self, batch: &Batch, sync: bool) -> Result<(), EngineError> {
        self.health.guard(|| self.engine.append(batch, sync))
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
        self.health.guard(|| self.engine.unflushed_bytes())
    }

    fn disk(&self) -> Result<Disk, EngineError> {
        self.health.guard(|| self.engine.disk())
    }

    fn figures(&self) -> Figures {
        self.health.guard(|| self.engine.figures())
    }

    fn raise_format(&self, level: Level) -> Result<(), EngineError> {
        self.health.guard(|| self.engine.raise_format(level))
    }

    fn note_damage(&self) {
        self.health.guard(|| self.engine.note_damage());
    }

    fn writable(&self) -> Result<(), EngineError> {
        self.health.guard(|| self.engine.writable())
    }
}
