//! The slots and versions that large groups have looked up lately.
//!
//! A write buffer keeps every version of a hot key, so a lookup there misses the processor's cache at most steps.
//! The records here equal the engine's for as long as every commit is [noted](HotRecords::note): only apply may use them.

use std::collections::HashMap;
use std::ops::Bound;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use super::{Batch, Change, Direction, EngineError, Family, Read, Visit};

/// Of one family. When there are so many, all are forgotten.
const RECORDS_MAX: usize = 4096;
/// Of key and value.
const RECORD_BYTES_MAX: usize = 512;
/// A group that finds no more records than this spends its time elsewhere, and leaves none here.
const FEW: usize = 16;

type Records = HashMap<Box<[u8]>, Bytes>;

#[derive(Default)]
pub(crate) struct HotRecords {
    state: Mutex<Records>,
    history: Mutex<Records>,
}

impl HotRecords {
    /// What one group reads.
    pub(crate) fn over<'a>(&'a self, engine: &'a dyn Read) -> impl Read + 'a {
        Reading {
            hot: self,
            engine,
            found: AtomicUsize::new(0),
        }
    }

    /// Follows a batch that is committed.
    pub(crate) fn note(&self, batch: &Batch) {
        for change in batch.changes() {
            let (Change::Put { family, .. }
            | Change::Delete { family, .. }
            | Change::DeleteRange { family, .. }) = change;
            let Some(mut records) = self.of(family) else {
                continue;
            };
            match change {
                Change::Put { key, value, .. } if fits(key, value) => {
                    if let Some(kept) = records.get_mut(key) {
                        *kept = Bytes::copy_from_slice(value);
                    }
                }
                Change::Put { key, .. } | Change::Delete { key, .. } => drop(records.remove(key)),
                Change::DeleteRange { .. } => records.clear(),
            }
        }
    }

    pub(crate) fn forget(&self) {
        let all = Family::ALL.into_iter().filter_map(|family| self.of(family));
        all.for_each(|mut records| records.clear());
    }

    fn of(&self, family: Family) -> Option<MutexGuard<'_, Records>> {
        let records = match family {
            Family::State => &self.state,
            Family::History => &self.history,
            Family::Raft | Family::Meta | Family::Log | Family::Arrival | Family::Ledger => {
                return None;
            }
        };
        Some(records.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

fn fits(key: &[u8], value: &[u8]) -> bool {
    key.len() + value.len() <= RECORD_BYTES_MAX
}

struct Reading<'a> {
    hot: &'a HotRecords,
    engine: &'a dyn Read,
    found: AtomicUsize,
}

impl Read for Reading<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        let Some(mut records) = self.hot.of(family) else {
            return self.engine.get(family, key);
        };
        if let Some(value) = records.get(key) {
            return Ok(Some(value.clone()));
        }
        let value = self.engine.get(family, key)?;
        if let Some(value) = value.as_ref().filter(|value| fits(key, value))
            && self.found.fetch_add(1, Ordering::Relaxed) >= FEW
        {
            if records.len() == RECORDS_MAX {
                records.clear();
            }
            records.insert(key.into(), value.clone());
        }
        Ok(value)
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
        self.engine.scan(family, from, to, direction, visit)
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
}

#[cfg(test)]
mod tests {
    use atoll_dice::Dice;

    use super::super::{Engine as _, MemoryEngine};
    use super::*;

    #[test]
    fn what_is_read_is_what_the_engine_has_after_any_commits() -> Result<(), EngineError> {
        let (engine, hot, mut dice) = (MemoryEngine::new(), HotRecords::default(), Dice::new(1));
        let (families, mut most_kept) = ([Family::State, Family::History, Family::Meta], 0);
        for round in 0..=u8::MAX {
            let mut batch = Batch::new();
            for _ in 0..30 {
                let (family, key) = (*dice.pick(&families), dice.below(64));
                let [key, end] = [key, key + 3].map(u64::to_be_bytes);
                match dice.below(50) {
                    0 => batch.delete_range(family, &key, &end),
                    1..=5 => batch.delete(family, &key),
                    6..=9 => batch.put(family, &key, &[round; RECORD_BYTES_MAX]),
                    _ => batch.put(family, &key, &[round]),
                }
            }
            hot.note(&batch);
            engine.commit(&batch)?;
            let reading = hot.over(&engine);
            for key in (0..64).map(u64::to_be_bytes) {
                for family in families {
                    assert_eq!(reading.get(family, &key)?, engine.get(family, &key)?);
                }
            }
            most_kept = most_kept.max(hot.of(Family::State).map_or(0, |records| records.len()));
        }
        assert!(most_kept > FEW);
        Ok(())
    }
}
