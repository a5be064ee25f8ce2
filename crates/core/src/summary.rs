//! Remembers what conditions and PUTs need to know of a large key, so that a batch does not read the key again for each of them.
//!
//! Invariant: a summary gives the same result, and counts the same slots and work, as reading the key. It therefore needs no level.

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::extent::READ_WORK;
use crate::intent::PARTS_MAX;
use crate::state::{ReadState, SlotName};
use crate::writer::{Failure, Keyed};
use crate::{DataType, Operation, Path, Slot, types, view};

/// A smaller key is read again.
const KEY_BYTES_MIN: usize = 16 << 10;
/// Looking up a slot takes about as long as scanning this many bytes.
const LOOKUP_BYTES: usize = 1024;
/// Bounds the memory of [`Parts`]. A larger operation discards its key's summary.
const WRITES_MAX: usize = 4 * PARTS_MAX;
/// No Document is nested this deeply.
const DEPTH_MAX: usize = 128;

/// The large keys that one entry has read. A key gets its summary with the second read.
#[derive(Debug, Default)]
pub(crate) struct Summaries(RefCell<BTreeMap<SlotName, Option<Known>>>);

#[derive(Debug, Clone, Copy)]
struct Known {
    whole: Summary,
    /// The position of an operation that `whole` does not include yet, and the summary of its slots before it.
    pending: Option<(usize, Summary)>,
}

/// Of a key's root, and of some or all of its other slots.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Summary {
    /// These two exclude the root, like the counts of a scan.
    slots: usize,
    value_bytes: usize,
    /// The slots that alone make the key present.
    pub(crate) present_slots: usize,
    /// `None` once a write has changed it, because the hash cannot be updated in the middle.
    pub(crate) fingerprint: Option<u128>,
}

impl Summary {
    /// Whether looking up a slot is faster than scanning past one.
    pub(crate) fn has_large_values(self) -> bool {
        self.value_bytes > self.slots * LOOKUP_BYTES
    }
}

/// Paths of a key, and whether each includes the slots below it.
type Parts = BTreeMap<Path, bool>;

impl<S: ReadState> Keyed<'_, S> {
    /// Visits the slots below `root`, and remembers the key if it is large.
    pub(crate) fn scan_key(
        &self,
        root: &Slot,
        visit: &mut dyn FnMut(Path, Slot),
    ) -> Result<(), Failure<S::Error>> {
        let cost = |slot: &Slot| slot.held_bytes() + READ_WORK * (1 + slot.counter.discounts.len());
        let mut bytes: usize = cost(root);
        self.each_below(&Path::root(), &mut |path, slot| {
            bytes += path.as_bytes().len() + cost(&slot);
            visit(path, slot);
        })?;
        // No single slot makes a Text present, and the store adds its own writes to an escrow counter.
        let spec = self.lens.spec;
        if bytes >= KEY_BYTES_MIN && spec.data_type != DataType::Text && !spec.rules.has_minimum {
            self.remember(None);
        }
        Ok(())
    }

    /// The summary of a key that [`Keyed::scan_key`] has remembered. It counts as another scan.
    pub(crate) fn summary(
        &self,
        needs_fingerprint: bool,
    ) -> Result<Option<Summary>, Failure<S::Error>> {
        if !self.extent.summaries.0.borrow().contains_key(&self.root) {
            return Ok(None);
        }
        let whole: Summary = match self.updated_summary()? {
            Some(whole) if whole.fingerprint.is_some() || !needs_fingerprint => whole,
            Some(_) | None => self.summarize(&whole_key())?,
        };
        self.remember(Some(Known {
            whole,
            pending: None,
        }));
        self.extent.spend(whole.value_bytes);
        self.extent.read(whole.slots)?;
        Ok(Some(whole))
    }

    /// Like [`Keyed::scan_key`], but may skip the slots that are not above, at or below one of the `fields`.
    pub(crate) fn scan_fields(
        &self,
        root: &Slot,
        fields: &[Path],
        visit: &mut dyn FnMut(Path, Slot),
    ) -> Result<(), Failure<S::Error>> {
        let Some(whole) = self.summary(false)? else {
            return self.scan_key(root, visit);
        };
        let mut parts = Parts::new();
        for field in fields {
            for parent in field.above().into_iter().take(DEPTH_MAX) {
                parts.entry(parent).or_default();
            }
            parts.insert(field.clone(), true);
        }
        if parts.len() * LOOKUP_BYTES > whole.value_bytes + whole.slots * READ_WORK {
            parts = whole_key();
        }
        self.each_in(&parts, visit)
    }

    /// Precedes the application of the entry's next operation.
    pub(crate) fn note_write(&self, operation: &Operation) -> Result<(), Failure<S::Error>> {
        if operation.writes.is_empty() {
            return Ok(());
        }
        let Some(whole) = self.updated_summary()? else {
            return Ok(());
        };
        if operation.writes.len() > WRITES_MAX {
            self.remember(None);
            return Ok(());
        }
        let before: Summary = self.summarize(&written_parts(operation))?;
        let pending = Some((self.entry.operations.len(), before));
        self.remember(Some(Known { whole, pending }));
        Ok(())
    }

    fn remember(&self, known: Option<Known>) {
        self.extent
            .summaries
            .0
            .borrow_mut()
            .insert(self.root.clone(), known);
    }

    /// Includes the pending operation. That waits for the key's next intent, which may never come.
    fn updated_summary(&self) -> Result<Option<Summary>, Failure<S::Error>> {
        let known: Option<Known> = self
            .extent
            .summaries
            .0
            .borrow()
            .get(&self.root)
            .copied()
            .flatten();
        let Some(Known { whole, pending }) = known else {
            return Ok(None);
        };
        let Some((position, before)) = pending else {
            return Ok(Some(whole));
        };
        let Some(operation) = self.entry.operations.get(position) else {
            return Ok(None);
        };
        let after: Summary = self.summarize(&written_parts(operation))?;
        Ok(Some(Summary {
            slots: (whole.slots + after.slots).saturating_sub(before.slots),
            value_bytes: (whole.value_bytes + after.value_bytes).saturating_sub(before.value_bytes),
            present_slots: (whole.present_slots + after.present_slots)
                .saturating_sub(before.present_slots),
            fingerprint: whole
                .fingerprint
                .filter(|_| after.fingerprint == before.fingerprint),
        }))
    }

    fn summarize(&self, parts: &Parts) -> Result<Summary, Failure<S::Error>> {
        let root = [(Path::root(), self.slot(&Path::root())?)];
        let mut fingerprint: u128 = view::fingerprint(&root);
        let mut summary = Summary {
            present_slots: usize::from(types::is_present(&self.lens, &root)),
            ..Summary::default()
        };
        self.each_in(parts, &mut |path, slot| {
            summary.slots += 1;
            summary.value_bytes += slot.value_bytes();
            let one = [(path, slot)];
            summary.present_slots += usize::from(types::is_present(&self.lens, &one));
            fingerprint = view::extend_fingerprint(fingerprint, &one);
        })?;
        summary.fingerprint = Some(fingerprint);
        Ok(summary)
    }

    /// Visits each stored slot of these parts once, in path order, except the root. Counts nothing.
    fn each_in(
        &self,
        parts: &Parts,
        visit: &mut dyn FnMut(Path, Slot),
    ) -> Result<(), Failure<S::Error>> {
        let mut scanned: Option<&Path> = None;
        for (path, &includes_below) in parts {
            if scanned.is_some_and(|parent| path.as_bytes().starts_with(parent.as_bytes())) {
                continue;
            }
            if !path.is_root() {
                let slot: Slot = self.state.slot(&self.name(path)).map_err(Failure::State)?;
                if !slot.is_empty() {
                    visit(path.clone(), slot);
                }
            }
            if includes_below {
                self.state
                    .each_below(&self.name(path), visit)
                    .map_err(Failure::State)?;
                scanned = Some(path);
            }
        }
        Ok(())
    }
}

fn whole_key() -> Parts {
    Parts::from([(Path::root(), true)])
}

fn written_parts(operation: &Operation) -> Parts {
    let mut parts = Parts::new();
    for write in operation.writes.stream() {
        let includes_below: &mut bool = parts.entry(write.path().clone()).or_default();
        *includes_below |= !write.changes_one_slot();
    }
    parts
}
