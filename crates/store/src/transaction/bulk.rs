//! Inserts and removes many slots of one key directly in the overlay, without the cache and the undo log.
//!
//! Invariant: the stored result depends neither on memory nor on page boundaries.

use std::mem::take;
use std::ops::{Bound, ControlFlow};

use atoll_core::state::{BULK_INSERTS_MIN, BULK_REMOVALS_MIN, IsDisposable, SlotName};
use atoll_core::types::mixed::{Kind, index as shapes};
use atoll_core::{Path, Slot};

use super::{ITEM_BYTES, Moved, Transaction};
use crate::engine::{Batch, Direction, Family, Read as _};
use crate::error::StoreError;
use crate::records::index::end_of;
use crate::records::{slot, slot_key, superseded};

/// Of the changes that go into the overlay at once.
pub(super) const PART_BYTES: usize = 1 << 20;
/// So many inserts repay a spill that would not have happened otherwise.
const INSERTS_TO_SPILL: usize = 2048;
/// An existing slot is looked up twice, so a write that mostly meets those leaves the rest to the cache.
const EXISTING_MAX: usize = 8;
/// Each deleted range slows reads until it is compacted, so only a few long runs of slots become one.
const RANGE_SLOTS_MIN: usize = 1024;
const RANGES_MAX: usize = 64;

impl Transaction<'_> {
    pub(super) fn insert_absent(
        &mut self,
        root: &SlotName,
        paths: &[&Path],
        make: &dyn Fn(usize) -> Slot,
    ) -> Result<Vec<bool>, StoreError> {
        let mut inserted = vec![false; paths.len()];
        let cached_max =
            (self.decoded_bytes_max / ITEM_BYTES).clamp(BULK_INSERTS_MIN, INSERTS_TO_SPILL);
        if self.before_entry.is_none() && paths.len() >= cached_max {
            self.spill()?;
        }
        // A rollback reaches the overlay only once the entry has spilled.
        let is_direct = self.before_entry.is_some()
            && paths.len() >= BULK_INSERTS_MIN
            && !self.slots.get_mut().has_notes;
        let Some(catalog) = self.catalog.clone().filter(|_| is_direct) else {
            return Ok(inserted);
        };
        let index = catalog.mixed_index(&root.collection);
        if index.is_some_and(|index| index.building.is_some()) {
            return Ok(inserted);
        }
        let mut order = Vec::from_iter(0..paths.len());
        order.sort_by_key(|position| paths[*position].as_bytes());
        order.dedup_by_key(|position| paths[*position].as_bytes());
        let is_vacant = self.is_vacant(root, [paths[order[0]], paths[order[order.len() - 1]]])?;

        let mut key = slot_key::encode(root);
        let (root_bytes, mut existing) = (key.len(), 0);
        let (mut batch, mut moved) = (Batch::new(), Vec::new());
        for (tried, position) in order.into_iter().enumerate() {
            key.truncate(root_bytes);
            key.extend_from_slice(paths[position].as_bytes());
            let is_absent = self.slots.get_mut().forget_if_absent(&key)
                && (is_vacant || self.base.get(Family::State, &key)?.is_none());
            if !is_absent {
                existing += 1;
                if existing > EXISTING_MAX + tried / 2 {
                    break;
                }
                continue;
            }
            let new = make(position);
            let record = if self.slots.get_mut().has_checksums {
                slot::encode_checked(&new)
            } else {
                slot::encode(&new)
            };
            batch.put(Family::State, &key, &record);
            moved.extend(Moved::of(None, paths[position], &new));
            inserted[position] = true;
            if batch.size_bytes() >= PART_BYTES {
                self.base.write(take(&mut batch))?;
            }
        }
        self.base.write(batch)?;
        if let Some(index) = index {
            self.index_written(index, &root.key, &moved)?;
        }
        Ok(inserted)
    }

    /// Whether no record lies between two paths, both included.
    fn is_vacant(&self, root: &SlotName, ends: [&Path; 2]) -> Result<bool, StoreError> {
        let [first, last] = ends.map(|path| slot_key::encode(&root.at(path.clone())));
        let (from, to) = (Bound::Included(&first[..]), Bound::Included(&last[..]));
        let mut is_vacant = true;
        self.base
            .scan(Family::State, from, to, Direction::Forward, &mut |_, _| {
                is_vacant = false;
                ControlFlow::Break(())
            })?;
        Ok(is_vacant)
    }

    /// Reads the key once, and rebuilds its index from the slots that remain. Compaction reclaims the space.
    pub(super) fn remove_disposable(
        &mut self,
        root: &SlotName,
        is_disposable: &IsDisposable<'_>,
    ) -> Result<(), StoreError> {
        let Some(catalog) = self.catalog.clone() else {
            return Ok(());
        };
        let mut removal = Removal {
            prefix: slot_key::encode(root),
            ..Removal::default()
        };
        // A slot with others below it keeps its history, which may be the record that it cleared them.
        let mut candidate: Option<(Path, Slot)> = None;
        self.with_pages_below(root, |tx, page| {
            for (path, slot) in page {
                match candidate.take() {
                    Some((leaf, slot)) if !path.as_bytes().starts_with(leaf.as_bytes()) => {
                        removal.add(leaf, &slot)
                    }
                    _ => removal.end_run(),
                }
                candidate = is_disposable(&path, &slot, &tx.stable).then_some((path, slot));
            }
            if removal.slots >= BULK_REMOVALS_MIN && removal.ready.size_bytes() >= PART_BYTES {
                tx.spill()?;
                tx.base.write(take(&mut removal.ready))?;
            }
            Ok(())
        })?;
        if let Some((leaf, slot)) = candidate {
            removal.add(leaf, &slot);
        }
        if removal.slots < BULK_REMOVALS_MIN {
            return Ok(());
        }
        removal.end_run();
        let index = catalog.mixed_index(&root.collection);
        if let Some(index) = index {
            let [first, .., last] =
                Kind::ALL.map(|kind| index.key(&[&shapes::rows_prefix(&root.key, kind)]));
            removal
                .ready
                .delete_range(Family::Meta, &first, &end_of(&last));
        }
        self.spill()?;
        self.base.write(removal.ready)?;
        index.map_or(Ok(()), |index| self.index_key(index, &root.key))
    }
}

/// Turns the slots of one key, in order, into deletes.
#[derive(Default)]
struct Removal {
    prefix: Vec<u8>,
    ready: Batch,
    slots: usize,
    ranges: usize,
    run: Run,
}

/// Consecutive slots.
#[derive(Default)]
struct Run {
    first: Path,
    last: Path,
    slots: usize,
    has_history: bool,
    /// Incomplete once the run is long enough for a range.
    deletes: Batch,
}

impl Removal {
    /// The slot's history may have one version of each class and origin.
    fn add(&mut self, path: Path, slot: &Slot) {
        let run = &mut self.run;
        if run.slots == 0 {
            run.first.clone_from(&path);
        }
        if run.slots < RANGE_SLOTS_MIN {
            let key = [&self.prefix[..], path.as_bytes()].concat();
            run.deletes.delete(Family::State, &key);
            for end in &slot.history {
                run.deletes
                    .delete(Family::History, &superseded::key(&key, end.class, end.last));
            }
        }
        run.last = path;
        run.has_history |= !slot.history.is_empty();
        run.slots += 1;
        self.slots += 1;
        if self.ranges == RANGES_MAX {
            self.end_run();
        }
    }

    fn end_run(&mut self) {
        let run = take(&mut self.run);
        if run.slots < RANGE_SLOTS_MIN {
            self.ready.extend(&run.deletes);
            return;
        }
        let from = [&self.prefix[..], run.first.as_bytes()].concat();
        // After the last slot's history, and before any other slot.
        let to = [&self.prefix[..], run.last.as_bytes(), &[0, 1]].concat();
        self.ready.delete_range(Family::State, &from, &to);
        if run.has_history {
            self.ready.delete_range(Family::History, &from, &to);
        }
        self.ranges += 1;
    }
}
