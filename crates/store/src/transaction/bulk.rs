//! Inserts many slots of one key directly in the overlay, without the cache and the undo log.
//!
//! Invariant: the stored result depends neither on memory nor on page boundaries.

use std::mem::take;
use std::ops::{Bound, ControlFlow};

use atoll_core::state::{BULK_INSERTS_MIN, SlotName};
use atoll_core::{Path, Slot};

use super::{ITEM_BYTES, Moved, Transaction};
use crate::engine::{Batch, Direction, Family, Read as _};
use crate::error::StoreError;
use crate::records::{slot, slot_key};

/// Of the changes that go into the overlay at once.
pub(super) const PART_BYTES: usize = 1 << 20;
/// So many inserts repay a spill that would not have happened otherwise.
const INSERTS_TO_SPILL: usize = 2048;
/// An existing slot is looked up twice, so a write that mostly meets those leaves the rest to the cache.
const EXISTING_MAX: usize = 8;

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
        let [first, last] = [order[0], order[order.len() - 1]]
            .map(|position| slot_key::encode(&root.at(paths[position].clone())));
        let is_vacant = self.is_vacant(Family::State, &first, Bound::Included(&last[..]))?;
        let is_unread = !self.slots.get_mut().has_any(&first, &last);

        let mut key = slot_key::encode(root);
        let (root_bytes, mut existing) = (key.len(), 0);
        let (mut batch, mut moved) = (Batch::new(), Vec::new());
        let mut encoder = slot::Encoder::default();
        for (tried, position) in order.into_iter().enumerate() {
            key.truncate(root_bytes);
            key.extend_from_slice(paths[position].as_bytes());
            let is_absent = (is_unread || self.slots.get_mut().forget_if_absent(&key))
                && (is_vacant || self.base.get(Family::State, &key)?.is_none());
            if !is_absent {
                existing += 1;
                if existing > EXISTING_MAX + tried / 2 {
                    break;
                }
                continue;
            }
            let new = make(position);
            let record = encoder.encode(&new, self.slots.get_mut().has_checksums);
            batch.put(Family::State, &key, record);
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

    /// Whether no record lies between two keys.
    pub(super) fn is_vacant(
        &self,
        family: Family,
        from: &[u8],
        to: Bound<&[u8]>,
    ) -> Result<bool, StoreError> {
        let mut is_vacant = true;
        self.base.scan(
            family,
            Bound::Included(from),
            to,
            Direction::Forward,
            &mut |_, _| {
                is_vacant = false;
                ControlFlow::Break(())
            },
        )?;
        Ok(is_vacant)
    }
}
