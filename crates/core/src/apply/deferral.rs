//! Splits an operation with many removals into writes that apply at once, and [slices](super::Slice) that can wait.
//!
//! Invariant: a deferred slot has no other write in the operation, not even one that reaches it from above.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::EntryWrite;
use super::slice::{Effect, NewSlice, PATH_OVERHEAD_BYTES, Survivors, is_deferrable};
use crate::state::{ReadState, WriteState};
use crate::types::mixed::{Kind, hidden_increments};
use crate::{Operation, Path, Slot, SlotWrite};

// Stored bytes depend on these numbers.
/// With more slots than this for each removal, reading the key takes longer than applying the writes.
const SCANNED_PER_WRITE: usize = 16;
/// By how much a part of an expiry may be smaller than another deferred delete, because one command can have all parts of a key.
const PART_DIVISOR: usize = 128;
/// The first drops, up to this fraction of the threshold, apply at once. A key with deferred drops is finished before its next write.
const DROPS_DIVISOR: usize = 8;
/// By how many the other writes may outnumber the removals.
const OTHER_WRITES_MAX: usize = 32 << 10;
/// The bytes of paths in a slice, for each element of the bulk threshold. A reader of one slot decodes its whole slice.
const SLICE_BYTES_PER_ELEMENT: usize = 8;

/// How one operation is split. Writes are named by their offsets.
struct Deferral<'a> {
    write: EntryWrite<'a>,
    /// The paths of the writes other than removals.
    written: BTreeSet<Path>,
    /// Those among them whose writes also change the slots below.
    subtrees: BTreeSet<Path>,
    /// How many more drops apply at once.
    drops_left: usize,
    survivors: Survivors,
    immediate: Vec<usize>,
    slices: Vec<Vec<usize>>,
}

impl EntryWrite<'_> {
    /// Applies an operation that consists mostly of removals, and returns the number of new ledger rows. Does nothing, and returns
    /// `None`, if no write can wait.
    pub(super) fn defer_removals<S: WriteState>(
        &self,
        state: &mut S,
        index: &mut u32,
    ) -> Result<Option<usize>, S::Error> {
        let operation: &Operation = self.operation;
        let Some(threshold) = self.deferred_min(state) else {
            return Ok(None);
        };
        let removals_min: usize = if operation.is_partial_expiry() {
            threshold.div_ceil(PART_DIVISOR)
        } else {
            threshold
        };
        if operation.writes.len() < removals_min {
            return Ok(None);
        }
        let mut plan = Deferral {
            write: *self,
            written: BTreeSet::new(),
            subtrees: BTreeSet::new(),
            drops_left: threshold.div_ceil(DROPS_DIVISOR),
            survivors: Survivors::new(!operation.is_partial_expiry()),
            immediate: Vec::new(),
            slices: Vec::new(),
        };
        let Some(removals) = plan.sorted_removals(removals_min) else {
            return Ok(None);
        };
        if !state.may_defer(*self)? || !plan.divide(state, removals)? {
            return Ok(None);
        }
        plan.immediate.sort_unstable();
        let immediate = plan.immediate.iter();
        let immediate = immediate.filter_map(|offset| write_at(operation, *offset));
        let conflicts: usize = self.apply_many(state, immediate, index)?;
        let mut slices = plan.slices.iter().filter_map(|one| self.slice_of(one));
        state.defer(*self, &mut slices, plan.survivors)?;
        Ok(Some(conflicts))
    }

    fn slice_of(&self, offsets: &[usize]) -> Option<NewSlice> {
        let writes = offsets
            .iter()
            .filter_map(|offset| write_at(self.operation, *offset));
        let writes: Vec<SlotWrite> = writes.map(Cow::into_owned).collect();
        let (first, last) = (writes.first()?.path(), writes.last()?.path());
        Some(self.slice(first.clone(), last.clone(), Effect::Remove(writes)))
    }

    /// Whether the removals of a slot leave nothing that concerns an index or the ledger.
    fn leaves_nothing(&self, writes: &[Cow<'_, SlotWrite>], path: &Path, mut slot: Slot) -> bool {
        // Pruning can remove a slot that has only history, and slices apply only to stored slots.
        is_deferrable(path, &slot)
            && !(slot.siblings.is_empty() && slot.counter.is_empty())
            && self.remove_seen(writes, &mut slot).is_some()
            && !is_live(&slot)
            && !hidden_increments::are_in(path, &slot)
    }
}

impl Deferral<'_> {
    /// Notes the writes that can never wait, and returns the others in path order.
    fn sorted_removals(&mut self, removals_min: usize) -> Option<Vec<usize>> {
        let operation: &Operation = self.write.operation;
        let (mut removals, mut previous, mut is_sorted) = (Vec::<usize>::new(), None::<Path>, true);
        let mut offset = 0_usize;
        while let Some((write, next)) = operation.writes.read_at(offset) {
            let path: &Path = write.path();
            let is_drop = matches!(*write, SlotWrite::Drop { .. }) && !path.is_root();
            if is_drop || self.write.is_plain_removal(&write) {
                is_sorted &= previous.replace(path.clone()).is_none_or(|it| it <= *path);
                removals.push(offset);
            } else if self.immediate.len() < OTHER_WRITES_MAX + removals.len() {
                if !write.changes_one_slot() {
                    self.subtrees.insert(path.clone());
                }
                if !path.is_root() {
                    self.survivors.add(path);
                }
                self.written.insert(path.clone());
                self.immediate.push(offset);
            } else {
                return None;
            }
            offset = next;
        }
        if removals.len() < removals_min || self.subtrees.contains(&Path::root()) {
            return None;
        }
        if !is_sorted {
            removals.sort_by_cached_key(|offset| {
                write_at(operation, *offset).map(|one| one.path().clone())
            });
        }
        Some(removals)
    }

    /// Reads the key once. Returns whether any removal can wait.
    fn divide<S: ReadState>(&mut self, state: &S, offsets: Vec<usize>) -> Result<bool, S::Error> {
        let (write, operation) = (self.write, self.write.operation);
        let (mut unread, mut room_bytes) = (SCANNED_PER_WRITE * offsets.len(), 0_usize);
        // The index of a Mixed key is rebuilt from the remaining elements, which must cost less than the removals.
        let mut untouched_max: usize = offsets.len() / 2;
        let slice_bytes = state
            .bulk_deletes_min()
            .saturating_mul(SLICE_BYTES_PER_ELEMENT);
        let mut removals = offsets
            .into_iter()
            .filter_map(|offset| Some((offset, write_at(operation, offset)?)))
            .peekable();
        // A part of an expiry begins at its leading sweep, and ends before the next part.
        let part_start = operation.writes.first().map(|first| first.path().clone());
        let part_start: Option<Path> = part_start.filter(|_| operation.is_partial_expiry());
        let is_part = part_start.is_some();
        let root = operation.slot(&Path::root());
        let mut next = Some(part_start.unwrap_or_default());
        while let Some(after) = next {
            let page = state.page_below(&root, Some(&after))?;
            next = page.next;
            for (path, slot) in page.slots {
                if is_part && removals.peek().is_none() {
                    next = None;
                    break;
                }
                let (mut named, mut writes) =
                    (Vec::<usize>::new(), Vec::<Cow<'_, SlotWrite>>::new());
                while let Some((offset, removal)) = removals.next_if(|(_, one)| *one.path() <= path)
                {
                    if *removal.path() == path {
                        named.push(offset);
                        writes.push(removal);
                    } else {
                        self.immediate.push(offset);
                    }
                }
                let was_live: bool = is_live(&slot);
                let is_untouched = was_live && named.is_empty() && Kind::of(&path).is_some();
                if named.is_empty()
                    || self.has_other_write(&path)
                    || self.counts_early_drop(&writes)
                    || !write.leaves_nothing(&writes, &path, slot)
                {
                    self.immediate.append(&mut named);
                    if was_live {
                        self.survivors.add(&path);
                    }
                } else {
                    match self.slices.last_mut() {
                        Some(slice) if room_bytes > 0 => slice.append(&mut named),
                        _ => {
                            self.slices.push(named);
                            room_bytes = slice_bytes;
                        }
                    }
                    let bytes = PATH_OVERHEAD_BYTES + path.as_bytes().len();
                    room_bytes = room_bytes.saturating_sub(bytes);
                }
                let left = unread
                    .checked_sub(1)
                    .zip(untouched_max.checked_sub(is_untouched.into()));
                let Some(left) = left else {
                    return Ok(false);
                };
                (unread, untouched_max) = left;
            }
        }
        self.immediate.extend(removals.map(|(offset, _)| offset));
        Ok(!self.slices.is_empty())
    }

    /// Whether a slot's writes drop an element that is among the first few.
    fn counts_early_drop(&mut self, writes: &[Cow<'_, SlotWrite>]) -> bool {
        let is_drop = |write: &Cow<'_, SlotWrite>| matches!(**write, SlotWrite::Drop { .. });
        let is_early: bool = self.drops_left > 0 && writes.iter().any(is_drop);
        self.drops_left -= usize::from(is_early);
        is_early
    }

    fn has_other_write(&self, path: &Path) -> bool {
        self.written.contains(path)
            || (!self.subtrees.is_empty()
                && path.above().iter().any(|one| self.subtrees.contains(one)))
    }
}

fn is_live(slot: &Slot) -> bool {
    slot.counter.is_live() || slot.siblings.iter().any(|one| one.content.is_live())
}

fn write_at(operation: &Operation, offset: usize) -> Option<Cow<'_, SlotWrite>> {
    operation.writes.read_at(offset).map(|(write, _)| write)
}
