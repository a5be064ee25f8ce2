//! Drops the elements of a large set or list with range deletes, whose space compaction reclaims in the background.
//!
//! Invariant: the stored result depends only on the state and the log, not on memory, grouping or page boundaries.

use std::collections::BTreeSet;
use std::mem::take;
use std::ops::Bound;

use atoll_core::apply::EntryWrite;
use atoll_core::extent::READ_WORK;
use atoll_core::state::{SlotName, WriteState as _};
use atoll_core::types::mixed::{Kind, index as shapes};
use atoll_core::{Dot, Key, Path};

use super::Transaction;
use super::bulk::PART_BYTES;
use crate::engine::{Batch, Family, Read as _};
use crate::error::StoreError;
use crate::records::index::{Index, end_of};
use crate::records::slot_key;

/// Each deleted range slows reads until it is compacted, so only a few long runs of slots become one.
const RANGES_MAX: usize = 64;
/// With more concurrent entries, the list is read instead of the log.
const CONCURRENT_ENTRIES_MAX: u64 = 8192;

impl Transaction<'_> {
    pub(super) fn drop_elements(
        &mut self,
        at: &SlotName,
        write: EntryWrite<'_>,
    ) -> Result<(), StoreError> {
        let Some(catalog) = self.catalog.clone() else {
            return Ok(());
        };
        self.finish_drops(&at.collection, &at.key)?;
        // Afterwards no slot is cached, and a rollback reaches the overlay.
        self.spill()?;
        if at.path.is_root() {
            self.drop_list(at, write)?;
        }
        self.drop_scanned(at, write)?;
        let Some(index) = catalog.mixed_index(&at.collection) else {
            return Ok(());
        };
        self.delete_rows(index, &at.key)?;
        self.index_key(index, &at.key)
    }

    /// Deletes a key's index rows as one range. None may have changed since the last spill.
    pub(super) fn delete_rows(&mut self, index: &Index, key: &Key) -> Result<(), StoreError> {
        let [first, .., last] = Kind::ALL.map(|kind| index.key(&[&shapes::rows_prefix(key, kind)]));
        let mut rows = Batch::new();
        rows.delete_range(Family::Meta, &first, &end_of(&last));
        Ok(self.base.write(rows)?)
    }

    /// Deletes a list or stream without reading it, except for the slots of concurrent writes. Does nothing unless the log names those.
    fn drop_list(&mut self, root: &SlotName, write: EntryWrite<'_>) -> Result<(), StoreError> {
        let prefix = slot_key::encode(root);
        let [from, last] = [Kind::List, Kind::StreamEnd]
            .map(|kind| [&prefix[..], &kind.path_prefix()[..]].concat());
        let to = end_of(&last);
        if self.is_vacant(Family::State, &from, Bound::Excluded(&to[..]))? {
            return Ok(());
        }
        let Some(concurrent) = self.concurrent_elements(root, write)? else {
            return Ok(());
        };
        let mut batch = Batch::new();
        batch.delete_range(Family::State, &from, &to);
        // Only a sweep leaves history here, and no ledger row needs it.
        if !self.is_vacant(Family::History, &from, Bound::Excluded(&to[..]))? {
            batch.delete_range(Family::History, &from, &to);
        }
        for path in concurrent {
            let at = root.at(path);
            if !self
                .slots
                .get_mut()
                .peek(&self.base, &at)?
                .history
                .is_empty()
            {
                return Ok(());
            }
            let key = slot_key::encode(&at);
            if let Some(record) = self.base.get(Family::State, &key)? {
                batch.put(Family::State, &key, &record);
            }
        }
        Ok(self.base.write(batch)?)
    }

    /// The list elements that the applied entries outside the write's context have added to a key.
    fn concurrent_elements(
        &self,
        root: &SlotName,
        write: EntryWrite<'_>,
    ) -> Result<Option<BTreeSet<Path>>, StoreError> {
        let applied = self.applied.as_ref().unwrap_or(&write.entry.dependencies);
        let context = write.context();
        if applied.ahead_of(context) > CONCURRENT_ENTRIES_MAX {
            return Ok(None);
        }
        let dots = applied.iter().flat_map(|(replica, last)| {
            (context.get(replica)..last).map(move |before| Dot::new(replica, before + 1))
        });
        self.added_elements(root, dots)
    }

    /// Reads the slots below `at` once, and deletes those that the write empties.
    fn drop_scanned(&mut self, at: &SlotName, write: EntryWrite<'_>) -> Result<(), StoreError> {
        let mut deletes = Deletes {
            prefix: slot_key::encode(&at.at(Path::root())),
            range_slots_min: self.bulk_deletes_min,
            ..Deletes::default()
        };
        self.with_pages_below(at, |tx, page| {
            tx.spend(page.len() * (READ_WORK + at.key.as_bytes().len()));
            for (path, slot) in page {
                if write.empties(&path, &slot) {
                    deletes.add(path);
                } else {
                    deletes.end_run();
                }
            }
            if deletes.ready.size_bytes() >= PART_BYTES {
                tx.base.write(take(&mut deletes.ready))?;
            }
            Ok(())
        })?;
        deletes.end_run();
        Ok(self.base.write(deletes.ready)?)
    }
}

/// Turns the slots of one key, in order, into deletes.
#[derive(Default)]
struct Deletes {
    prefix: Vec<u8>,
    range_slots_min: usize,
    ready: Batch,
    ranges: usize,
    /// Consecutive slots. Once they suffice for a range, each further one replaces the last.
    run: Vec<Path>,
}

impl Deletes {
    fn add(&mut self, path: Path) {
        self.run.truncate(self.range_slots_min);
        self.run.push(path);
        if self.ranges == RANGES_MAX {
            self.end_run();
        }
    }

    fn end_run(&mut self) {
        let key = |path: &Path| [&self.prefix[..], path.as_bytes()].concat();
        if let [first, .., last] = &self.run[..]
            && self.run.len() >= self.range_slots_min
        {
            self.ready
                .delete_range(Family::State, &key(first), &shapes::after(&key(last)));
            self.ranges += 1;
        } else {
            for path in &self.run {
                self.ready.delete(Family::State, &key(path));
            }
        }
        self.run.clear();
    }
}
