//! What a large group has changed so far, encoded: a decoded slot takes ten times the memory of its record.
//!
//! The records lie in the batch that will be committed. Until then the transaction reads them as if the engine had them.

use std::ops::{Bound, ControlFlow};

use atoll_core::CollectionName;
use bytes::Bytes;

use super::{Transaction, Undo};
use crate::engine::{Batch, Change, Direction, EngineError, Family, Read, Visit};
use crate::records::index::end_of;
use crate::records::{slot_key, superseded};

/// Slots and versions of history that stay decoded; the last operation may go beyond.
pub(crate) const DECODED_MAX: usize = 16_384;

/// The engine's records, and the spilled slots and history over them.
pub(super) struct Spill<'a> {
    engine: &'a dyn Read,
    batch: Batch,
    /// Positions in the batch of slots and history, in the order of families, keys and positions.
    order: Vec<u32>,
    /// The engine's slots and history that begin so are gone.
    cleared: Vec<Vec<u8>>,
}

/// How much was spilled before the entry at hand.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    changes: usize,
    writes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Name<'k> {
    family: Family,
    key: &'k [u8],
}

impl Transaction<'_> {
    /// Changes no result: nodes of one region group their log differently, and so spill at different times.
    pub(super) fn spill_if_large(&mut self) {
        let slots = self.slots.get_mut();
        if slots.len() + self.history.len() < self.decoded_max {
            return;
        }
        let replaced = self.undo.iter().filter_map(|step| match step {
            Undo::Slot(replaced) => replaced.slot(),
            _ => None,
        });
        if !slots.can_be_stored(replaced) {
            self.decoded_max *= 2;
            return;
        }
        if self.before_entry.is_none() {
            let mut undo = std::mem::take(&mut self.undo);
            undo.iter_mut().rev().for_each(|step| self.swap(step));
            let of_entry = undo.iter().filter(|step| matches!(step, Undo::Slot(_)));
            self.spill(of_entry.count());
            self.before_entry = Some(Mark {
                changes: self.base.batch.len(),
                writes: self.slots.get_mut().spilled_writes(),
            });
            undo.iter_mut().for_each(|step| self.swap(step));
            self.undo = undo;
        }
        self.spill(0);
        self.forget_decoded();
        self.undo
            .retain(|step| matches!(step, Undo::Record(..) | Undo::Ledger(..)));
    }

    /// Removes the slots of a collection and their history, between two entries.
    pub(crate) fn clear_slots(&mut self, collection: &CollectionName) {
        self.begin();
        self.spill(0);
        self.forget_decoded();
        let (base, prefix) = (&mut self.base, slot_key::collection_prefix(collection));
        let mut order = std::mem::take(&mut base.order);
        order.retain(|&at| !base.key(at).starts_with(&prefix));
        base.order = order;
        for family in [Family::State, Family::History] {
            base.batch.delete_range(family, &prefix, &end_of(&prefix));
        }
        base.cleared.push(prefix);
    }

    /// Whether the group is so large that it has spilled.
    pub(crate) fn has_spilled(&self) -> bool {
        !self.base.batch.is_empty()
    }

    /// Takes back all that the entry at hand has done to slots and history, if some of it was spilled.
    pub(super) fn roll_back_spill(&mut self) {
        if let Some(Mark { changes, writes }) = self.before_entry.take() {
            self.forget_decoded();
            self.slots.get_mut().keep_spilled_writes(writes);
            self.base.batch.truncate(changes);
            self.base.order.retain(|&at| (at as usize) < changes);
        }
    }

    /// The last `undone` writes of slots are not in force.
    fn spill(&mut self, undone: usize) {
        let (slots, mut changes) = (self.slots.get_mut(), Batch::new());
        slots.write(&mut changes);
        for (key, version) in &self.history {
            superseded::write(key, version.as_ref(), &mut changes);
        }
        self.base.add(&changes);
        slots.note_spilled(&self.base, undone);
    }

    fn forget_decoded(&mut self) {
        self.slots.get_mut().clear();
        self.history.clear();
    }
}

impl<'a> Spill<'a> {
    pub(super) fn new(engine: &'a dyn Read) -> Self {
        Spill {
            engine,
            batch: Batch::new(),
            order: Vec::new(),
            cleared: Vec::new(),
        }
    }

    /// Where the last spilled record of a key lies.
    pub(super) fn position(&self, family: Family, key: &[u8]) -> Option<u32> {
        let name = Name { family, key };
        let end = self.order.partition_point(|&at| self.name(at) <= name);
        let last = *self.order[..end].last()?;
        (self.name(last) == name).then_some(last)
    }

    pub(super) fn key(&self, at: u32) -> &[u8] {
        self.name(at).key
    }

    /// Puts its changes behind those of `batch`.
    pub(super) fn into_batch(self, batch: &mut Batch) {
        if batch.is_empty() && !self.batch.is_empty() {
            *batch = self.batch;
        } else {
            batch.extend(&self.batch);
        }
    }

    /// Slots and history come in the order of their keys.
    fn add(&mut self, changes: &Batch) {
        let mut fresh = Vec::with_capacity(changes.len());
        for change in changes.changes() {
            let Name { family, key } = name_of(change);
            if matches!(family, Family::State | Family::History) {
                let last = self.position(family, key);
                if last.is_some_and(|at| self.batch.change(at as usize) == change) {
                    continue;
                }
                fresh.push(u32::try_from(self.batch.len()).expect("entries are bounded"));
            }
            self.batch.add(change);
        }
        // Merged in place, from the end.
        let mut order = std::mem::take(&mut self.order);
        let mut end = order.len();
        order.resize(end + fresh.len(), 0);
        for (before, &new) in fresh.iter().enumerate().rev() {
            let name = self.name(new);
            let start = match order[..end].last() {
                Some(&last) if self.name(last) <= name => end,
                _ => order[..end].partition_point(|&at| self.name(at) <= name),
            };
            order.copy_within(start..end, start + before + 1);
            order[start + before] = new;
            end = start;
        }
        self.order = order;
    }

    fn is_cleared(&self, family: Family, key: &[u8]) -> bool {
        matches!(family, Family::State | Family::History)
            && self.cleared.iter().any(|prefix| key.starts_with(prefix))
    }

    /// A transaction scans slots and history within one key.
    fn scan_engine(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        match from {
            Bound::Included(key) | Bound::Excluded(key) if self.is_cleared(family, key) => Ok(()),
            _ => self.engine.scan(family, from, to, direction, visit),
        }
    }

    fn name(&self, at: u32) -> Name<'_> {
        name_of(self.batch.change(at as usize))
    }

    fn value(&self, at: u32) -> Option<&[u8]> {
        match self.batch.change(at as usize) {
            Change::Put { value, .. } => Some(value),
            Change::Delete { .. } | Change::DeleteRange { .. } => None,
        }
    }

    /// The last record of each key within the bounds.
    fn within(&self, family: Family, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Vec<u32> {
        let up_to = |key, is_included: bool| {
            let bound = Name { family, key };
            self.order.partition_point(|&at| {
                self.name(at) < bound || (is_included && self.name(at) == bound)
            })
        };
        let start = match from {
            Bound::Included(key) => up_to(key, false),
            Bound::Excluded(key) => up_to(key, true),
            Bound::Unbounded => up_to(b"", false),
        };
        let end = match to {
            Bound::Included(key) => up_to(key, true),
            Bound::Excluded(key) => up_to(key, false),
            Bound::Unbounded => self
                .order
                .partition_point(|&at| self.name(at).family <= family),
        };
        let of_keys =
            self.order[start..end.max(start)].chunk_by(|&a, &b| self.key(a) == self.key(b));
        of_keys.filter_map(|run| run.last().copied()).collect()
    }
}

fn name_of(change: Change<'_>) -> Name<'_> {
    let (Change::Put { family, key, .. }
    | Change::Delete { family, key }
    | Change::DeleteRange {
        family, from: key, ..
    }) = change;
    Name { family, key }
}

impl Read for Spill<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        match self.position(family, key) {
            Some(at) => Ok(self.value(at).map(Bytes::copy_from_slice)),
            None if self.is_cleared(family, key) => Ok(None),
            None => self.engine.get(family, key),
        }
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        match self.position(family, key) {
            Some(_) => self.get(family, key),
            None if self.is_cleared(family, key) => Ok(None),
            None => self.engine.get_uncached(family, key),
        }
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let mut spilled = self.within(family, from, to);
        if spilled.is_empty() {
            return self.scan_engine(family, from, to, direction, visit);
        }
        let is_forward = direction == Direction::Forward;
        if !is_forward {
            spilled.reverse();
        }
        let mut spilled = spilled.into_iter().peekable();
        let mut next = |stored: Option<(&[u8], &[u8])>| {
            let is_due = |&at: &u32| {
                stored.is_none_or(|(key, _)| {
                    self.key(at) == key || (self.key(at) < key) == is_forward
                })
            };
            let mut left = stored;
            while let Some(at) = spilled.next_if(is_due) {
                left = left.filter(|(key, _)| *key != self.key(at));
                if let Some(value) = self.value(at) {
                    visit(self.key(at), value)?;
                }
            }
            left.map_or(ControlFlow::Continue(()), |(key, value)| visit(key, value))
        };
        let mut flow = ControlFlow::Continue(());
        self.scan_engine(family, from, to, direction, &mut |key, value| {
            flow = next(Some((key, value)));
            flow
        })?;
        if flow.is_continue() {
            let _ = next(None);
        }
        Ok(())
    }
}
