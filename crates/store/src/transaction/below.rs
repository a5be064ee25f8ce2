//! Reads and removes the slots of a key that may not fit into memory.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use atoll_core::state::{ReadState as _, SlotName, SlotPage};
use atoll_core::types::mixed::{Kind, index as shapes};
use atoll_core::{Path, Slot};

use super::Transaction;
use super::slots::decoded_bytes;
use crate::engine::{Batch, Direction, Family, Read as _, flow};
use crate::error::StoreError;
use crate::records::index::end_of;
use crate::records::{slot, slot_key};

/// Of the decoded slots of a page. The last one may go beyond.
pub(super) const PAGE_BYTES: usize = 1 << 20;
/// Each deleted range slows reads until it is compacted, so only a few long runs become one.
const RUN_BYTES_MIN: usize = 1 << 20;
const RUNS_MAX: usize = 64;

/// Consecutive slots that are to be removed.
struct Run {
    first: Path,
    last: Path,
    bytes: usize,
}

impl Transaction<'_> {
    pub(super) fn read_below(
        &self,
        at: &SlotName,
        after: Option<&Path>,
        bytes_max: usize,
    ) -> Result<SlotPage, StoreError> {
        let prefix = slot_key::encode(at);
        let start = after.map(|path| slot_key::encode(&at.at(path.clone())));
        let from = start
            .as_deref()
            .map_or(Bound::Included(&prefix[..]), Bound::Excluded);
        let (mut pairs, mut bytes) = (Vec::<(Vec<u8>, Bytes)>::new(), 0);
        self.base.scan(
            Family::State,
            from,
            Bound::Excluded(&end_of(&prefix)),
            Direction::Forward,
            &mut |key, value| {
                pairs.push((key.to_vec(), Bytes::copy_from_slice(value)));
                bytes += super::ITEM_BYTES + key.len() + value.len();
                flow(bytes < bytes_max)
            },
        )?;
        let last = pairs
            .last()
            .filter(|_| bytes >= bytes_max)
            .map(|(key, _)| &key[..]);

        let may_cache = !self.is_large();
        let mut cached = self.slots.borrow_mut();
        let mut found: BTreeMap<&[u8], Slot> = BTreeMap::new();
        for (key, record) in &pairs {
            if *key != prefix {
                found.insert(key, slot::decode_or_mark(record.clone())?);
            } else if may_cache {
                cached.keep_scanned(at, record.clone());
            }
        }
        let (cached, damage) = cached.below(&prefix, start.as_deref().unwrap_or(&prefix));
        let cached = cached.take_while(|(key, _)| last.is_none_or(|last| *key <= last));
        found.extend(cached.map(|(key, slot)| (key, slot.clone())));

        let path_from = prefix.len() - at.path.as_bytes().len();
        let mut slots = Vec::with_capacity(found.len());
        for (key, slot) in found {
            damage.check(key, &slot)?;
            if !slot.is_empty() {
                slots.push((slot_key::decode_path(&key[path_from..])?, slot));
            }
        }
        let next = last
            .map(|key| slot_key::decode_path(&key[path_from..]))
            .transpose()?;
        Ok(SlotPage { slots, next })
    }

    /// Runs `work` on each page of the slots below `at`, and spills between pages.
    pub(super) fn with_pages_below(
        &mut self,
        at: &SlotName,
        mut work: impl FnMut(&mut Self, Vec<(Path, Slot)>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut page = self.page_below(at, None)?;
        loop {
            work(self, page.slots)?;
            let Some(after) = page.next else {
                return Ok(());
            };
            self.spill_if_large()?;
            page = self.page_below(at, Some(&after))?;
        }
    }

    /// Deletes long runs of slots as ranges, whose space compaction reclaims, and rebuilds the key's index from the other slots.
    pub(super) fn remove_runs(
        &mut self,
        root: &SlotName,
        is_emptied: &dyn Fn(&Path, &Slot) -> bool,
    ) -> Result<(), StoreError> {
        let Some(catalog) = self.catalog.clone() else {
            return Ok(());
        };
        let (mut runs, mut current, mut total_bytes) = (Vec::<Run>::new(), None::<Run>, 0_usize);
        let is_long = |run: &Run| run.bytes >= RUN_BYTES_MIN;
        self.each_below(root, &mut |path, slot| {
            let bytes = decoded_bytes(&slot);
            total_bytes += bytes;
            if is_emptied(&path, &slot) {
                let run = current.get_or_insert_with(|| Run {
                    first: path.clone(),
                    last: Path::root(),
                    bytes: 0,
                });
                run.last = path;
                run.bytes += bytes;
            } else {
                runs.extend(current.take().filter(is_long));
            }
        })?;
        runs.extend(current.filter(is_long));
        runs.truncate(RUNS_MAX);
        if runs.iter().map(|run| run.bytes).sum::<usize>() <= total_bytes / 2 {
            return Ok(());
        }

        let (mut batch, index) = (Batch::new(), catalog.mixed_index(&root.collection));
        for Run { first, last, .. } in runs {
            let [from, mut to] = [first, last].map(|path| slot_key::encode(&root.at(path)));
            to.push(0);
            batch.delete_range(Family::State, &from, &to);
        }
        if let Some(index) = index {
            let [first, .., last] =
                Kind::ALL.map(|kind| index.key(&[&shapes::rows_prefix(&root.key, kind)]));
            batch.delete_range(Family::Meta, &first, &end_of(&last));
        }
        self.spill()?;
        self.base.write(batch)?;
        index.map_or(Ok(()), |index| self.index_key(index, &root.key))
    }
}
