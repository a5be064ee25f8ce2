//! Splits the delete of a large key into writes that apply at once, and slices that can wait. See docs/develop/large-keys.md.
//!
//! Invariant: a deferred write neither creates nor resolves a conflict, and leaves nothing live in its slot. A reader that skips
//! all slots except the visible ones therefore finds the same values before and after the slices.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::EntryWrite;
use crate::entry::Merging;
use crate::extent::write_work;
use crate::state::{ReadState, WriteState};
use crate::types::mixed::{Kind, hidden_increments};
use crate::{Entry, Operation, Path, Slot, SlotWrite};

// Stored bytes depend on these numbers.
/// Of the visible paths, each with [`PATH_OVERHEAD_BYTES`].
const VISIBLE_BYTES_MAX: usize = 64 << 10;
const PATH_OVERHEAD_BYTES: usize = 32;
/// With more slots than this for each write, reading the key takes longer than applying the writes.
const SCANNED_PER_WRITE: usize = 16;
/// So many bytes of a slot count as one more slot of its slice.
const SLOT_BYTES: usize = 1024;

/// How one operation is split. Writes are named by their offsets.
pub struct Deferral<'a> {
    write: EntryWrite<'a>,
    visible: VisiblePaths,
    immediate: Vec<usize>,
    slices: Vec<Vec<usize>>,
}

impl<'a> Deferral<'a> {
    /// Reads the key once. Returns `None` unless the operation leaves little of it.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn plan<S: ReadState>(
        state: &S,
        write: EntryWrite<'a>,
        slice_slots: usize,
    ) -> Result<Option<Deferral<'a>>, S::Error> {
        let mut plan = Deferral {
            write,
            visible: VisiblePaths::default(),
            immediate: Vec::new(),
            slices: Vec::new(),
        };
        let Some(offsets) = plan.sorted_removals() else {
            return Ok(None);
        };
        let (operation, scanned_max) = (write.operation, SCANNED_PER_WRITE * offsets.len());
        let mut removals = offsets
            .into_iter()
            .filter_map(|offset| Some((offset, write_at(operation, offset)?)))
            .peekable();
        let (root, mut next) = (operation.slot(&Path::root()), Some(Path::root()));
        let (mut scanned, mut room) = (0_usize, 0_usize);
        while let Some(after) = next {
            let page = state.page_below(&root, Some(&after))?;
            for (path, mut slot) in page.slots {
                let (mut named, mut writes) =
                    (Vec::<usize>::new(), Vec::<Cow<'_, SlotWrite>>::new());
                while let Some((offset, removal)) = removals.next_if(|(_, one)| *one.path() <= path)
                {
                    if *removal.path() == path {
                        named.push(offset);
                        writes.push(removal);
                    } else {
                        plan.keep(removal.path(), &[offset]);
                    }
                }
                let share = slice_share(&path, &slot);
                if plan.visible.paths.contains(&path)
                    || !write.leaves_nothing(&writes, &path, &mut slot)
                {
                    plan.keep(&path, &named);
                } else if !named.is_empty() {
                    match plan.slices.last_mut() {
                        Some(slice) if room > 0 => slice.extend(named),
                        _ => {
                            plan.slices.push(named);
                            room = slice_slots;
                        }
                    }
                    room = room.saturating_sub(share);
                }
                scanned += 1;
                if plan.is_too_large() || scanned > scanned_max {
                    return Ok(None);
                }
            }
            next = page.next;
        }
        for (offset, removal) in removals {
            plan.keep(removal.path(), &[offset]);
        }
        plan.immediate.sort_unstable();
        Ok((!plan.is_too_large() && !plan.slices.is_empty()).then_some(plan))
    }

    /// The slots below the root that readers must still see, in order.
    pub fn visible(&self) -> impl Iterator<Item = &Path> {
        self.visible.paths.iter()
    }

    /// Like [`EntryWrite::apply`], for the writes to the root and to the visible slots.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn apply_immediate<S: WriteState>(
        &self,
        state: &mut S,
        index: &mut u32,
    ) -> Result<usize, S::Error> {
        self.immediate
            .iter()
            .filter_map(|offset| write_at(self.write.operation, *offset))
            .map(|one| self.write.apply_one(state, &one, index))
            .sum()
    }

    /// The other writes in path order, as entries for [`EntryWrite::apply_slice`]. Each comes with its last path.
    pub fn slices(&self) -> impl Iterator<Item = (Path, Entry)> {
        let operation = self.write.operation;
        self.slices.iter().filter_map(move |offsets| {
            let writes = offsets
                .iter()
                .filter_map(|offset| write_at(operation, *offset));
            let writes: Vec<SlotWrite> = writes.map(Cow::into_owned).collect();
            let last = writes.last()?.path().clone();
            Some((last, self.write.slice(writes)))
        })
    }

    /// Keeps the writes that can never wait, and returns the others in path order.
    fn sorted_removals(&mut self) -> Option<Vec<usize>> {
        let EntryWrite { entry, operation } = self.write;
        if entry.returns.is_some() || operation.merging.ledger_note.is_some() {
            return None;
        }
        let (mut removals, mut previous, mut is_sorted) = (Vec::<usize>::new(), None::<Path>, true);
        let mut offset = 0_usize;
        while let Some((write, next)) = operation.writes.read_at(offset) {
            let path = write.path();
            // Readers look up a string directly.
            if self.write.is_plain_removal(&write) && Kind::of(path) != Some(Kind::String) {
                match previous.replace(path.clone()) {
                    Some(earlier) => is_sorted &= earlier <= *path,
                    // A listing of changed keys needs one trace of the delete.
                    None => self.keep(path, &[]),
                }
                removals.push(offset);
            } else if write.changes_one_slot() && !self.is_too_large() {
                self.keep(path, &[offset]);
            } else {
                return None;
            }
            offset = next;
        }
        if !is_sorted {
            removals.sort_by_cached_key(|offset| {
                write_at(operation, *offset).map(|one| one.path().clone())
            });
        }
        (!removals.is_empty()).then_some(removals)
    }

    /// Leaves a slot visible, and applies these writes to it at once.
    fn keep(&mut self, path: &Path, offsets: &[usize]) {
        if self.is_too_large() {
            return;
        }
        self.immediate.extend_from_slice(offsets);
        if !path.is_root() {
            self.visible.insert(path);
        }
    }

    fn is_too_large(&self) -> bool {
        self.visible.is_too_large()
    }
}

/// The slots that readers still see. The set stops growing once it is too large.
#[derive(Default)]
pub(super) struct VisiblePaths {
    pub(super) paths: BTreeSet<Path>,
    bytes: usize,
}

impl VisiblePaths {
    pub(super) fn insert(&mut self, path: &Path) {
        if !self.is_too_large() && self.paths.insert(path.clone()) {
            self.bytes += PATH_OVERHEAD_BYTES + path.as_bytes().len();
        }
    }

    pub(super) fn is_too_large(&self) -> bool {
        self.bytes > VISIBLE_BYTES_MAX
    }
}

impl EntryWrite<'_> {
    /// An entry with this write's dot and context, and only these slot writes.
    pub(super) fn slice(&self, writes: Vec<SlotWrite>) -> Entry {
        let EntryWrite { entry, operation } = *self;
        let part = Operation {
            merging: Merging {
                is_derived: operation.merging.is_derived,
                ..Merging::default()
            },
            ..operation.slot(&Path::root()).operation(writes)
        };
        Entry {
            dot: entry.dot,
            time: entry.time,
            written: entry.written,
            operations: vec![part],
            ..Entry::next(
                entry.dot.replica,
                &entry.dependencies,
                entry.time,
                entry.time,
                entry.level,
            )
        }
    }

    /// Applies one of the [`Deferral::slices`] or [`Clearing::slices`](super::Clearing::slices).
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn apply_slice<S: WriteState>(&self, state: &mut S) -> Result<(), S::Error> {
        let mut writes = Vec::from_iter(self.operation.writes.stream());
        state.spend(write_work(self.operation, writes.len()));
        if let [after, last] = &writes[..]
            && matches!(**last, SlotWrite::Sweep { .. })
        {
            return self.clear_range(state, after.path(), last.path());
        }
        self.remove(state, &mut writes, &mut 0).map(drop)
    }

    /// Whether the removals of a slot, if any, leave nothing that concerns readers or the ledger.
    fn leaves_nothing(&self, writes: &[Cow<'_, SlotWrite>], path: &Path, slot: &mut Slot) -> bool {
        // Expiry or separate writes may have moved both sides of an open conflict into history. This write then resolves it.
        let has_one_value = matches!(&slot.siblings[..], [only] if only.content.is_live());
        let may_resolve = !has_one_value && !slot.history.is_empty() && !writes.is_empty();
        !slot.is_damaged
            && !may_resolve
            && self.remove_seen(writes, slot).is_some()
            && !slot.counter.is_live()
            && slot
                .siblings
                .iter()
                .all(|one| !one.content.is_live() && self.has_seen(one.dot))
            && !hidden_increments::are_in(path, slot)
    }
}

/// How many slots of a slice this slot counts as.
pub(super) fn slice_share(path: &Path, slot: &Slot) -> usize {
    let values = slot.siblings.iter().map(|one| one.content.value_bytes());
    1 + (values.sum::<usize>() + path.as_bytes().len()) / SLOT_BYTES
}

fn write_at(operation: &Operation, offset: usize) -> Option<Cow<'_, SlotWrite>> {
    operation.writes.read_at(offset).map(|(write, _)| write)
}
