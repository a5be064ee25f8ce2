//! Keeps the sizes of huge records, because RocksDB reports a value's size only by loading the value.
//!
//! The default column family has a row for each: family name · 0x00 · key → size (8). A row changes in the same write as its record.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

use atoll_core::Level;
use bytes::Bytes;
use rocksdb::WriteBatch;

use super::{Database, RocksEngine};
use crate::engine::{
    Batch, Bounds, Change, Direction, Engine as _, EngineError, Family, HUGE_VALUE_BYTES,
    HugeRecord, is_empty_range,
};
use crate::format;

/// Versions that do not update the rows can open a directory with an earlier format.
const FORMAT_WITH_SIZES: u32 = format::of(Level::TENTH);
/// The Raft log's readers have their own limits, and [`Family::Log`] has only small records.
const FAMILIES: [Family; 5] = [
    Family::Meta,
    Family::Arrival,
    Family::State,
    Family::History,
    Family::Ledger,
];

type ByKey<T> = [BTreeMap<Bytes, T>; Family::ALL.len()];

#[derive(Default)]
pub(super) struct Sizes {
    known: RwLock<ByKey<usize>>,
    /// Most stores have no huge record, and never take the lock.
    has_any: AtomicBool,
}

/// New sizes. `None` for a record that is no longer huge.
#[derive(Default)]
pub(super) struct Updates(ByKey<Option<usize>>);

impl Sizes {
    /// For the checkpoint of an open engine, whose rows are current.
    pub(super) fn stored_in(database: &Database) -> Sizes {
        let sizes = Sizes::default();
        sizes.apply(read_rows(database));
        sizes
    }

    fn known(&self) -> RwLockReadGuard<'_, ByKey<usize>> {
        self.known.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// For an open engine. Its readers of the replication log already take turns, and must not reserve again.
    pub(super) fn first_outside_log(
        &self,
        family: Family,
        bounds: Bounds<'_>,
        direction: Direction,
    ) -> Option<HugeRecord> {
        if family == Family::Arrival {
            return None;
        }
        self.first(family, bounds, direction)
    }

    pub(super) fn first(
        &self,
        family: Family,
        bounds: Bounds<'_>,
        direction: Direction,
    ) -> Option<HugeRecord> {
        if !self.has_any.load(Ordering::Acquire) || is_empty_range(bounds.0, bounds.1) {
            return None;
        }
        let known = self.known();
        let mut records = known[family.ordinal()].range::<[u8], _>(bounds);
        let (key, bytes) = match direction {
            Direction::Forward => records.next(),
            Direction::Backward => records.next_back(),
        }?;
        Some(HugeRecord {
            key: key.clone(),
            bytes: *bytes,
        })
    }

    pub(super) fn updates_of(&self, batch: &Batch) -> Option<Updates> {
        let may_matter: bool = self.has_any.load(Ordering::Acquire) || batch.has_huge_value();
        if !may_matter || !FAMILIES.iter().any(|family| batch.touches(*family)) {
            return None;
        }
        let (known, mut updates) = (self.known(), Updates::default());
        for change in batch.changes() {
            let (family, removed): (Family, Bounds<'_>) = match change {
                Change::Put { family, key, value } if value.len() > HUGE_VALUE_BYTES => {
                    if FAMILIES.contains(&family) {
                        let key: Bytes = Bytes::copy_from_slice(key);
                        updates.0[family.ordinal()].insert(key, Some(value.len()));
                    }
                    continue;
                }
                Change::Put { family, key, .. } | Change::Delete { family, key } => {
                    (family, (Bound::Included(key), Bound::Included(key)))
                }
                Change::DeleteRange { family, from, to } => {
                    (family, (Bound::Included(from), Bound::Excluded(to)))
                }
            };
            let changed = &mut updates.0[family.ordinal()];
            for (_, bytes) in changed.range_mut::<[u8], _>(removed) {
                *bytes = None;
            }
            for (key, _) in known[family.ordinal()].range::<[u8], _>(removed) {
                changed.insert(key.clone(), None);
            }
        }
        Some(updates).filter(|updates| updates.rows().next().is_some())
    }

    pub(super) fn apply(&self, updates: Updates) {
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        for (sizes, changed) in known.iter_mut().zip(updates.0) {
            for (key, bytes) in changed {
                match bytes {
                    Some(bytes) => sizes.insert(key, bytes),
                    None => sizes.remove(&key),
                };
            }
        }
        let has_any: bool = known.iter().any(|sizes| !sizes.is_empty());
        self.has_any.store(has_any, Ordering::Release);
    }
}

impl Updates {
    fn rows(&self) -> impl Iterator<Item = (Vec<u8>, Option<usize>)> {
        FAMILIES.into_iter().flat_map(|family| {
            let changed = self.0[family.ordinal()].iter();
            changed.map(move |(key, bytes)| ([&row_prefix(family), &key[..]].concat(), *bytes))
        })
    }

    /// The part that readers must know before the records are written.
    pub(super) fn growth(&self, sizes: &Sizes) -> Updates {
        let (known, mut grown) = (sizes.known(), self.0.clone());
        for (changed, earlier) in grown.iter_mut().zip(known.iter()) {
            changed.retain(|key, bytes| bytes.as_ref() > earlier.get(key));
        }
        Updates(grown)
    }

    pub(super) fn add_to(&self, write: &mut WriteBatch) {
        for (row, bytes) in self.rows() {
            match bytes {
                Some(bytes) => write.put(row, (bytes as u64).to_be_bytes()),
                None => write.delete(row),
            }
        }
    }
}

/// Loads the rows of a directory with the given format, or deletes them if they may be outdated.
pub(super) fn load(engine: &RocksEngine, format: u32) -> Result<(), EngineError> {
    let stored: Updates = read_rows(&engine.database);
    if format >= FORMAT_WITH_SIZES {
        engine.sizes.apply(stored);
        return Ok(());
    }
    let mut write: WriteBatch = WriteBatch::default();
    stored.rows().for_each(|(row, _)| write.delete(row));
    if write.is_empty() {
        return Ok(());
    }
    (engine.database.write_opt(write, &engine.unlogged))
        .map_err(|error| engine.error("write to", error))?;
    // The deletion must be durable before the format is raised.
    engine.flush()
}

/// Unreadable rows are omitted, so that a damaged directory still opens for salvage.
fn read_rows(database: &Database) -> Updates {
    let (mut stored, mut rows) = (Updates::default(), database.raw_iterator());
    for family in FAMILIES {
        let prefix: Vec<u8> = row_prefix(family);
        rows.seek(&prefix);
        while let Some((row, value)) = rows.item()
            && let Some(key) = row.strip_prefix(&prefix[..])
        {
            let bytes: Option<usize> = (value.try_into().ok())
                .and_then(|size: [u8; 8]| usize::try_from(u64::from_be_bytes(size)).ok());
            stored.0[family.ordinal()].insert(Bytes::copy_from_slice(key), bytes);
            rows.next();
        }
    }
    stored
}

fn row_prefix(family: Family) -> Vec<u8> {
    [family.name().as_bytes(), &[0]].concat()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::engine::{Read, Settings};

    const HUGE: usize = HUGE_VALUE_BYTES + 1;

    fn open(directory: &Path) -> RocksEngine {
        RocksEngine::open(directory, &Settings::default()).unwrap()
    }

    fn put_huge(keys: &[u8]) -> Batch {
        let mut batch = Batch::new();
        for key in keys {
            batch.put(Family::State, &[*key], &vec![0; HUGE]);
        }
        batch
    }

    fn huge_keys(read: &dyn Read) -> String {
        let size = |key: &u8| HugeRecord::at(read, Family::State, &[*key]).map(|one| one.bytes);
        let keys = (b'a'..=b'z').filter(|key| size(key) == Some(HUGE));
        keys.map(char::from).collect()
    }

    #[test]
    fn sizes_follow_every_kind_of_write_and_survive_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let engine = open(directory.path());
        engine.raise_format(Level::TENTH).unwrap();
        engine.commit(&put_huge(b"abcde")).unwrap();
        let mut batch = put_huge(b"f");
        batch.put(Family::State, b"a", b"small");
        batch.delete(Family::State, b"b");
        batch.delete_range(Family::State, b"c", b"d");
        batch.delete(Family::State, b"f");
        batch.delete(Family::History, b"d");
        engine.commit(&batch).unwrap();
        assert_eq!(huge_keys(&engine), "de");

        let (mut stage, mut batch) = (engine.stage().unwrap(), put_huge(b"g"));
        batch.put(Family::State, b"d", b"small");
        stage.write(batch).unwrap();
        engine.commit_stage(stage).unwrap();
        engine.with_snapshot(&mut |read| assert_eq!(huge_keys(read), "eg"));
        drop(engine);
        assert_eq!(huge_keys(&open(directory.path())), "eg");
    }

    #[test]
    fn only_a_checkpoint_reports_huge_log_entries_until_they_are_truncated() {
        let directory = tempfile::tempdir().unwrap();
        let engine = open(directory.path());
        let size = |read: &dyn Read| HugeRecord::at(read, Family::Arrival, b"b").map(|at| at.bytes);
        let mut batch = Batch::new();
        batch.put(Family::Arrival, b"b", &vec![0; HUGE]);
        engine.commit(&batch).unwrap();
        assert_eq!(size(&*engine.checkpoint().unwrap()), Some(HUGE));
        assert_eq!(size(&engine), None);
        engine.with_snapshot(&mut |read| assert_eq!(size(read), None));

        let mut batch = Batch::new();
        batch.delete_range(Family::Arrival, b"a", b"c");
        engine.commit(&batch).unwrap();
        assert_eq!(size(&*engine.checkpoint().unwrap()), None);
    }

    #[test]
    fn sizes_are_discarded_if_an_older_version_may_have_written() {
        let directory = tempfile::tempdir().unwrap();
        let engine = open(directory.path());
        engine.commit(&put_huge(b"a")).unwrap();
        assert_eq!(huge_keys(&engine), "a");
        drop(engine);
        open(directory.path()).raise_format(Level::TENTH).unwrap();
        assert_eq!(huge_keys(&open(directory.path())), "");
    }
}
