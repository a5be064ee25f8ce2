//! Stops apply or a background read before a huge record, so that its caller can reserve the memory and then repeat the read.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use super::{Direction, EngineError, Family, HugeRecord, Read, Visit, scan_in_steps};

/// Fails with [`EngineError::OverBudget`] instead of loading a huge record above the permitted size. Serves one read at a time.
pub struct Gated {
    read: Arc<dyn Read>,
    permitted_bytes: AtomicUsize,
    wanted_bytes: AtomicUsize,
}

impl Gated {
    /// Permits every record until the first [`Gated::permit`]. A scan runs in steps, so its records must not change meanwhile.
    #[must_use]
    pub fn new(read: Arc<dyn Read>) -> Gated {
        Gated {
            read,
            permitted_bytes: AtomicUsize::new(usize::MAX),
            wanted_bytes: AtomicUsize::new(0),
        }
    }

    /// Prepares the next read, which may load records of up to this size.
    pub fn permit(&self, record_bytes: usize) {
        self.permitted_bytes.store(record_bytes, Ordering::Relaxed);
        self.wanted_bytes.store(0, Ordering::Relaxed);
    }

    /// The size of the record that has stopped a read since the last [`Gated::permit`].
    #[must_use]
    pub fn wanted_bytes(&self) -> Option<usize> {
        Some(self.wanted_bytes.load(Ordering::Relaxed)).filter(|bytes| *bytes > 0)
    }

    fn check_key(&self, family: Family, key: &[u8]) -> Result<(), EngineError> {
        HugeRecord::at(&*self.read, family, key).map_or(Ok(()), |record| self.check(&record))
    }

    fn check(&self, record: &HugeRecord) -> Result<(), EngineError> {
        if record.bytes > self.permitted_bytes.load(Ordering::Relaxed) {
            self.wanted_bytes.store(record.bytes, Ordering::Relaxed);
            return Err(EngineError::OverBudget);
        }
        Ok(())
    }
}

impl Read for Gated {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.check_key(family, key)?;
        self.read.get(family, key)
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.check_key(family, key)?;
        self.read.get_uncached(family, key)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        scan_in_steps(
            &*self.read,
            (family, (from, to), direction),
            |(from, to), visit| self.read.scan(family, from, to, direction, visit),
            |record| self.check(record).map(|()| true),
            visit,
        )
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        scan_in_steps(
            &*self.read,
            (family, (from, to), Direction::Forward),
            |(from, to), visit| self.read.scan_uncached(family, from, to, visit),
            |record| self.check(record).map(|()| true),
            visit,
        )
    }
}
