//! A write-through cache of records above an engine. See docs/develop/cache.md.
//!
//! Every read returns what the engine would return, provided that all commits pass through the cache.
//! Every method that an engine overrides must be forwarded here.

mod doorkeeper;
mod group;
mod table;
#[cfg(test)]
mod tests;

use std::ops::Bound;
use std::sync::Arc;

use atoll_core::Level;
use bytes::Bytes;

use self::group::Group;
use self::table::{Table, Version};
use super::{
    Batch, Bounds, Decode, Decoded, Direction, Disk, Engine, EngineError, Family, Figures,
    HugeRecord, OpenError, Read, Stage, Visit,
};

/// The size of the largest record or group that is cached, including keys.
const ITEM_BYTES_MAX: usize = 16 << 10;

/// Puts a cache above `engine`, unless `capacity_bytes` is zero. Afterwards, nothing may commit to `engine` directly.
#[must_use]
pub fn cached(engine: Arc<dyn Engine>, capacity_bytes: usize) -> Arc<dyn Engine> {
    if capacity_bytes == 0 {
        return engine;
    }
    Arc::new(Cached {
        engine,
        table: Table::new(capacity_bytes),
    })
}

struct Cached {
    engine: Arc<dyn Engine>,
    table: Table,
}

impl Cached {
    fn current(&self) -> View<'_> {
        View {
            stored: &*self.engine,
            table: &self.table,
            version: self.table.version(),
        }
    }
}

impl Read for Cached {
    fn first_huge(
        &self,
        family: Family,
        bounds: Bounds<'_>,
        direction: Direction,
    ) -> Option<HugeRecord> {
        self.engine.first_huge(family, bounds, direction)
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.current().get(family, key)
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.engine.get_uncached(family, key)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.current().scan(family, from, to, direction, visit)
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.engine.scan_uncached(family, from, to, visit)
    }

    fn short_scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.current()
            .short_scan(family, from, to, direction, visit)
    }

    fn decoded(&self, prefix: &[u8], decode: &Decode<'_>) -> Result<Option<Decoded>, EngineError> {
        self.current().decoded(prefix, decode)
    }
}

impl Engine for Cached {
    fn with_snapshot(&self, read: &mut dyn FnMut(&dyn Read)) {
        let (table, version) = (&self.table, self.table.version());
        self.engine.with_snapshot(&mut |stored| {
            read(&View {
                stored,
                table,
                version,
            });
        });
    }

    fn commit(&self, batch: &Batch) -> Result<(), EngineError> {
        let commit = self.table.begin();
        commit.write(batch);
        self.engine.commit(batch).map(|()| commit.finish())
    }

    fn commit_owned(&self, batch: Batch) -> Result<(), EngineError> {
        let commit = self.table.begin();
        commit.write(&batch);
        self.engine.commit_owned(batch).map(|()| commit.finish())
    }

    fn stage(&self) -> Result<Stage, EngineError> {
        self.engine.stage()
    }

    fn commit_stage(&self, stage: Stage) -> Result<(), EngineError> {
        let commit = self.table.begin();
        commit.invalidate(&Family::ALL);
        self.engine.commit_stage(stage).map(|()| commit.finish())
    }

    fn invalidate_cache(&self) {
        let commit = self.table.begin();
        commit.invalidate(&Family::ALL);
        commit.finish();
    }

    fn append(&self, batch: &Batch, sync: bool) -> Result<(), EngineError> {
        self.engine.append(batch, sync)
    }

    fn append_owned(&self, batch: Batch) -> Result<(), EngineError> {
        self.engine.append_owned(batch)
    }

    fn checkpoint(&self) -> Result<Arc<dyn Read>, EngineError> {
        self.engine.checkpoint()
    }

    fn scratch(&self) -> Result<Arc<dyn Engine>, OpenError> {
        self.engine.scratch()
    }

    fn flush(&self) -> Result<(), EngineError> {
        self.engine.flush()
    }

    fn compact(&self, family: Family, from: &[u8], to: &[u8]) {
        self.engine.compact(family, from, to);
    }

    fn unflushed_bytes(&self) -> Result<u64, EngineError> {
        self.engine.unflushed_bytes()
    }

    fn disk(&self) -> Result<Disk, EngineError> {
        self.engine.disk()
    }

    fn figures(&self) -> Figures {
        let mut figures = self.engine.figures();
        figures.cache_bytes += self.table.used_bytes();
        figures
    }

    fn raise_format(&self, level: Level) -> Result<(), EngineError> {
        self.engine.raise_format(level)
    }

    fn note_damage(&self) {
        self.engine.note_damage();
    }

    fn writable(&self) -> Result<(), EngineError> {
        self.engine.writable()
    }
}

/// The engine or a snapshot, behind the cache.
struct View<'a> {
    stored: &'a dyn Read,
    table: &'a Table,
    /// Taken before `stored` fixes the instant of its read.
    version: Version,
}

impl View<'_> {
    /// Serves a scan within a cached group. Otherwise runs `scan`, and caches the result if that is one complete group.
    fn scan_with(
        &self,
        family: Family,
        (from, to): (Bound<&[u8]>, Bound<&[u8]>),
        direction: Direction,
        visit: &mut Visit<'_>,
        scan: impl FnOnce(&mut Visit<'_>) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        let Some(prefix) = group::enclosing(from, to).filter(|_| family == group::FAMILY) else {
            return scan(visit);
        };
        if let Some(group) = self.table.group(self.version, prefix) {
            group.scan(from, to, direction, visit);
            return Ok(());
        }
        if direction == Direction::Backward
            || from != Bound::Included(prefix)
            || !group::ends_at(prefix, to)
        {
            return scan(visit);
        }
        let (mut found, mut is_complete) = (Group::default(), true);
        scan(&mut |key: &[u8], value: &[u8]| {
            let flow = visit(key, value);
            is_complete = is_complete && flow.is_continue() && found.push(key, value);
            flow
        })?;
        if is_complete {
            self.table.fill_group(self.version, prefix, found);
        }
        Ok(())
    }
}

impl Read for View<'_> {
    fn first_huge(
        &self,
        family: Family,
        bounds: Bounds<'_>,
        direction: Direction,
    ) -> Option<HugeRecord> {
        self.stored.first_huge(family, bounds, direction)
    }

    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        if !table::holds(family) {
            return self.stored.get(family, key);
        }
        if let Some(value) = self.table.record(self.version, family, key) {
            return Ok(value);
        }
        let value = self.stored.get(family, key)?;
        // Each new key is looked up once before it is written, and many are never read.
        if value.is_some() || self.table.absences.admits(key) {
            self.table
                .fill_record(self.version, family, key, value.as_ref());
        }
        Ok(value)
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.stored.get_uncached(family, key)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.scan_with(family, (from, to), direction, visit, |visit| {
            self.stored.scan(family, from, to, direction, visit)
        })
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.stored.scan_uncached(family, from, to, visit)
    }

    fn short_scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.scan_with(family, (from, to), direction, visit, |visit| {
            self.stored.short_scan(family, from, to, direction, visit)
        })
    }

    fn decoded(&self, prefix: &[u8], decode: &Decode<'_>) -> Result<Option<Decoded>, EngineError> {
        Ok(self.table.decoded(self.version, prefix).or_else(|| {
            // Caching the records too would triple the key's memory.
            let records = View {
                stored: self.stored,
                table: self.table,
                version: self.version.without_fills(),
            };
            decode(&records).inspect(|found| self.table.fill_decoded(self.version, prefix, found))
        }))
    }
}
