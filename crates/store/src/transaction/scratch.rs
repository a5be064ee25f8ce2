//! Sets that can grow with an entry's slots, and move to disk when they are large. They are never committed or rolled back.
//!
//! Invariant: a set's pages do not depend on which of its items are on disk.

use std::collections::BTreeSet;
use std::ops::Bound;

use bytes::Bytes;

use super::overlay::Overlay;
use crate::engine::{Batch, Direction, EngineError, Family, KeyRange, Stage, flow};

/// Each page of slots gets its own retraction entry, so another number needs a new level.
const PAGE_ITEMS: usize = 1024;
/// What an item in memory takes beside its bytes.
const OVERHEAD_BYTES: usize = 64;
/// One set may use the overlay's memory divided by this.
const MEMORY_DIVISOR: usize = 16;

/// Ordered byte strings, none of which is empty.
#[derive(Default)]
pub(crate) struct ScratchSet {
    items: BTreeSet<Vec<u8>>,
    bytes: usize,
    inserts: u64,
    /// Precedes its items on disk, if it has any there.
    number: Option<u64>,
}

/// The disk that the sets of one transaction share.
#[derive(Default)]
pub(crate) struct Scratch {
    stage: Option<Stage>,
    sets: u64,
}

impl ScratchSet {
    pub(crate) fn is_empty(&self) -> bool {
        self.inserts == 0
    }

    pub(super) fn insert(&mut self, item: Vec<u8>) {
        self.inserts += 1;
        let bytes = OVERHEAD_BYTES + item.capacity();
        if self.items.insert(item) {
            self.bytes += bytes;
        }
    }

    /// Inserts the item behind a sequence number, which makes the set a list.
    pub(super) fn push(&mut self, item: &[u8]) {
        self.insert(numbered(self.inserts, item));
    }

    pub(super) fn clear(&mut self) {
        if !self.is_empty() {
            *self = ScratchSet::default();
        }
    }
}

impl Scratch {
    pub(super) fn spill_if_large(
        &mut self,
        set: &mut ScratchSet,
        overlay: &Overlay<'_>,
    ) -> Result<(), EngineError> {
        if set.bytes <= overlay.memory_bytes / MEMORY_DIVISOR {
            return Ok(());
        }
        self.sets += 1;
        let (number, mut batch) = (*set.number.get_or_insert(self.sets), Batch::new());
        for item in std::mem::take(&mut set.items) {
            batch.put(Family::Meta, &numbered(number, &item), b"");
        }
        set.bytes = 0;
        self.write(batch, overlay)
    }

    /// Stores one record, and returns its number.
    pub(super) fn put(&mut self, record: &[u8], overlay: &Overlay<'_>) -> Result<u64, EngineError> {
        self.sets += 1;
        let mut batch = Batch::new();
        batch.put(Family::Meta, &numbered(self.sets, b""), record);
        self.write(batch, overlay)?;
        Ok(self.sets)
    }

    pub(super) fn get(&self, number: u64) -> Result<Option<Bytes>, EngineError> {
        let Some(stage) = &self.stage else {
            return Ok(None);
        };
        Ok(stage.get(Family::Meta, &numbered(number, b""))?.flatten())
    }

    fn write(&mut self, batch: Batch, overlay: &Overlay<'_>) -> Result<(), EngineError> {
        let stage = match self.stage.take() {
            Some(stage) => stage,
            None => overlay.engine.ok_or(EngineError::OverBudget)?.stage()?,
        };
        self.stage.insert(stage).write(batch)
    }

    pub(super) fn contains(&self, set: &ScratchSet, item: &[u8]) -> Result<bool, EngineError> {
        if set.items.contains(item) {
            return Ok(true);
        }
        let Some((stage, number)) = self.stage.as_ref().zip(set.number) else {
            return Ok(false);
        };
        Ok(stage.get(Family::Meta, &numbered(number, item))?.is_some())
    }

    /// The items that follow `after`, which starts empty and is advanced. `None` at the end.
    pub(crate) fn next_page(
        &self,
        set: &ScratchSet,
        after: &mut Vec<u8>,
    ) -> Result<Option<Vec<Vec<u8>>>, EngineError> {
        let mut page = Vec::<Vec<u8>>::new();
        if let Some((stage, number)) = self.stage.as_ref().zip(set.number) {
            let (from, to) = (numbered(number, after), numbered(number + 1, b""));
            let range = KeyRange::new(
                Family::Meta,
                Bound::Excluded(&from[..]),
                Bound::Excluded(&to[..]),
            );
            let _flow =
                stage
                    .cursor(range, Direction::Forward)
                    .visit_through(None, &mut |key, _| {
                        page.push(key[size_of::<u64>()..].to_vec());
                        flow(page.len() < PAGE_ITEMS)
                    })?;
        }
        let in_memory = set
            .items
            .range::<[u8], _>((Bound::Excluded(&after[..]), Bound::Unbounded));
        page.extend(in_memory.take(PAGE_ITEMS).cloned());
        page.sort();
        page.dedup();
        page.truncate(PAGE_ITEMS);
        let Some(last) = page.last() else {
            return Ok(None);
        };
        after.clone_from(last);
        Ok(Some(page))
    }
}

fn numbered(number: u64, item: &[u8]) -> Vec<u8> {
    [&number.to_be_bytes()[..], item].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::MemoryEngine;

    #[test]
    fn sets_stay_within_their_memory_and_have_the_same_pages_on_disk() {
        let (engine, mut dice) = (MemoryEngine::new(), atoll_dice::Dice::new(1));
        let (mut overlay, mut scratch) = (Overlay::new(&engine), Scratch::default());
        overlay.engine = Some(&engine);
        overlay.memory_bytes = 10_000 * MEMORY_DIVISOR;
        let mut sets: [(ScratchSet, BTreeSet<Vec<u8>>); 2] = Default::default();
        for _ in 0..8000 {
            let (set, model) = &mut sets[dice.index(2)];
            let item = numbered(dice.below(4000), b"");
            assert_eq!(scratch.contains(set, &item).unwrap(), model.contains(&item));
            model.insert(item.clone());
            set.insert(item);
            scratch.spill_if_large(set, &overlay).unwrap();
            assert!(set.items.len() * OVERHEAD_BYTES <= 10_000);
        }
        for (set, model) in sets {
            let mut after = Vec::new();
            for expected in Vec::from_iter(model).chunks(PAGE_ITEMS) {
                assert_eq!(
                    scratch.next_page(&set, &mut after).unwrap().unwrap(),
                    expected
                );
            }
            assert!(scratch.next_page(&set, &mut after).unwrap().is_none());
        }
    }
}
