//! Deletes many values or counters of one key in one pass, without the cache, the undo log and pruning. The due list prunes them later.
//!
//! Invariant: skipping the pruning changes stored bytes, so which slots are taken depends only on the state, and never on memory.

use std::collections::VecDeque;
use std::mem::take;
use std::ops::Bound;

use bytes::Bytes;

use atoll_core::Path;
use atoll_core::state::{Remove, SlotName};
use atoll_core::types::mixed::hidden_increments;
use atoll_core::types::mixed::index::Indexed;

use super::bulk::PART_BYTES;
use super::due::is_tidy;
use super::{Moved, Transaction};
use crate::engine::{Batch, Direction, Family, Read as _, flow};
use crate::error::StoreError;
use crate::records::due::{self, Progress};
use crate::records::{inline_history, slot, slot_key, superseded};

/// A scan ends after so many unwanted records in a row.
const SKIPPED_MAX: usize = 32;
/// Lookups fill a page up to so many records, so that scattered slots cost few scans.
const PAGE_RECORDS_MIN: usize = 256;

impl Transaction<'_> {
    pub(super) fn remove_uncontested(
        &mut self,
        root: &SlotName,
        paths: &[&Path],
        remove: &Remove<'_>,
    ) -> Result<Vec<bool>, StoreError> {
        let mut removed = vec![false; paths.len()];
        let Some((catalog, arrival)) = self.catalog.clone().zip(self.first_arrival) else {
            return Ok(removed);
        };
        let index = catalog.mixed_index(&root.collection);
        if index.is_some_and(|index| index.building.is_some())
            || self.deferred()?.of(root).is_some()
        {
            return Ok(removed);
        }
        // Afterwards no slot is cached, and a rollback reaches the overlay.
        self.spill()?;
        let (prefix, progress) = (slot_key::encode(root), due::encode(&Progress::default()));
        let (mut batch, mut moved) = (Batch::new(), Vec::<Moved>::new());
        let mut page = VecDeque::<Option<Bytes>>::new();
        for (position, path) in paths.iter().enumerate() {
            let key = [&prefix[..], path.as_bytes()].concat();
            if page.is_empty() {
                page = self.read_sorted(&prefix, &paths[position..])?.into();
            }
            let stored = page
                .pop_front()
                .flatten()
                .map(slot::decode_or_mark)
                .transpose()?;
            let Some(mut changed) = stored.filter(|one| !one.is_damaged) else {
                continue;
            };
            let before = Indexed::of(path, &changed);
            let Some(versions) = remove(position, &mut changed) else {
                continue;
            };
            if changed.is_empty() || hidden_increments::are_in(path, &changed) {
                continue;
            }
            for version in versions {
                for record in inline_history::put(&mut changed, &version, self.inline_history_max)?
                {
                    let history_key = superseded::key(&key, record.class, record.dot);
                    superseded::write(&history_key, Some(&record), &mut batch);
                }
                changed.note_history(&version);
            }
            if !changed.is_due && !is_tidy(&changed) {
                changed.is_due = true;
                batch.put(Family::Meta, &due::key(arrival, &key), &progress);
            }
            batch.put(Family::State, &key, &slot::encode_checked(&changed));
            moved.extend(Moved::of(before, path, &changed));
            removed[position] = true;
            if batch.size_bytes() >= PART_BYTES {
                self.base.write(take(&mut batch))?;
            }
        }
        self.base.write(batch)?;
        if let Some(index) = index {
            self.index_written(index, &root.key, &moved)?;
        }
        Ok(removed)
    }

    /// The records of the first of these sorted paths, at least one.
    fn read_sorted(
        &self,
        prefix: &[u8],
        paths: &[&Path],
    ) -> Result<Vec<Option<Bytes>>, StoreError> {
        let key_at = |position: usize| [prefix, paths[position].as_bytes()].concat();
        let (first, last) = (key_at(0), key_at(paths.len() - 1));
        let (mut records, mut bytes, mut skipped) = (Vec::<Option<Bytes>>::new(), 0_usize, 0_usize);
        self.base.scan(
            Family::State,
            Bound::Included(&first[..]),
            Bound::Included(&last[..]),
            Direction::Forward,
            &mut |key, record| {
                let found = &key[prefix.len()..];
                skipped += 1;
                while let Some(wanted) = paths.get(records.len())
                    && wanted.as_bytes() <= found
                {
                    records
                        .push((wanted.as_bytes() == found).then(|| Bytes::copy_from_slice(record)));
                    skipped = 0;
                }
                bytes += if skipped == 0 { record.len() } else { 0 };
                flow(bytes < PART_BYTES && skipped < SKIPPED_MAX)
            },
        )?;
        while records.len() < paths.len().min(PAGE_RECORDS_MIN) && bytes < PART_BYTES {
            let record = self.base.get(Family::State, &key_at(records.len()))?;
            bytes += record.as_ref().map_or(0, Bytes::len);
            records.push(record);
        }
        Ok(records)
    }
}
