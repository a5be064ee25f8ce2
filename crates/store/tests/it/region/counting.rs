//! An engine that counts what is read, and keeps every change.

use std::ops::Bound;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use atoll_store::engine::{
    Batch, Change, Direction, Disk, Engine, EngineError, Family, MemoryEngine, Read, Visit,
};
use bytes::Bytes;

#[derive(Default)]
pub(crate) struct Counting {
    inner: MemoryEngine,
    pub(crate) committed: Mutex<Batch>,
    pub(crate) reads: AtomicUsize,
    pub(crate) entries_read: AtomicUsize,
    pub(crate) slot_bytes_read: AtomicUsize,
    pub(crate) scans: AtomicUsize,
}

impl Counting {
    /// The puts, deletes and range deletes in one family.
    pub(crate) fn changes(&self, wanted: Family) -> usize {
        let committed = self.committed.lock().unwrap();
        let families = committed.changes().map(|change| match change {
            Change::Put { family, .. }
            | Change::Delete { family, .. }
            | Change::DeleteRange { family, .. } => family,
        });
        families.filter(|family| *family == wanted).count()
    }

    fn count_bytes(&self, family: Family, bytes: usize) {
        if family == Family::State {
            self.slot_bytes_read.fetch_add(bytes, Ordering::Relaxed);
        }
    }
}

impl Read for Counting {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.reads.fetch_add(1, Ordering::Relaxed);
        self.entries_read
            .fetch_add(usize::from(family == Family::Arrival), Ordering::Relaxed);
        let record: Option<Bytes> = self.inner.get(family, key)?;
        self.count_bytes(family, record.as_ref().map_or(0, Bytes::len));
        Ok(record)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.reads.fetch_add(1, Ordering::Relaxed);
        self.scans.fetch_add(1, Ordering::Relaxed);
        let mut count = |key: &[u8], value: &[u8]| {
            self.reads.fetch_add(1, Ordering::Relaxed);
            self.count_bytes(family, value.len());
            visit(key, value)
        };
        self.inner.scan(family, from, to, direction, &mut count)
    }
}

impl Engine for Counting {
    fn with_snapshot(&self, read: &mut dyn FnMut(&dyn Read)) {
        self.inner.with_snapshot(read);
    }

    fn commit(&self, batch: &Batch) -> Result<(), EngineError> {
        self.committed.lock().unwrap().extend(batch);
        self.inner.commit(batch)
    }

    fn append(&self, batch: &Batch, sync: bool) -> Result<(), EngineError> {
        self.inner.append(batch, sync)
    }

    fn checkpoint(&self) -> Result<Arc<dyn Read>, EngineError> {
        self.inner.checkpoint()
    }

    fn flush(&self) -> Result<(), EngineError> {
        self.inner.flush()
    }

    fn unflushed_bytes(&self) -> Result<u64, EngineError> {
        self.inner.unflushed_bytes()
    }

    fn disk(&self) -> Result<Disk, EngineError> {
        self.inner.disk()
    }

    fn writable(&self) -> Result<(), EngineError> {
        self.inner.writable()
    }
}
