//! Deletes many values or counters of one key in one pass, without the cache, the undo log and pruning. The due list prunes them later.
//!
//! Invariant: skipping the pruning changes stored bytes, so which slots are taken depends only on the state, and never on memory.

use std::mem::take;

use atoll_core::Path;
use atoll_core::state::{Remove, SlotName};
use atoll_core::types::mixed::hidden_increments;
use atoll_core::types::mixed::index::Indexed;

use super::bulk::PART_BYTES;
use super::due::is_tidy;
use super::{Moved, Transaction};
use crate::engine::{Batch, Family, Read as _};
use crate::error::StoreError;
use crate::records::due::{self, Progress};
use crate::records::{inline_history, slot, slot_key, superseded};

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
        if index.is_some_and(|index| index.building.is_some()) {
            return Ok(removed);
        }
        // Afterwards no slot is cached, and a rollback reaches the overlay.
        self.spill()?;
        let (prefix, progress) = (slot_key::encode(root), due::encode(&Progress::default()));
        let (mut batch, mut moved) = (Batch::new(), Vec::<Moved>::new());
        for (position, path) in paths.iter().enumerate() {
            let key = [&prefix[..], path.as_bytes()].concat();
            let stored = self
                .base
                .get(Family::State, &key)?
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
}
