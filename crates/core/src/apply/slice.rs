//! A part of a large delete that a region applies later. See docs/develop/large-keys.md.
//!
//! Invariants: a slice changes no ledger row, and changes each slot independently of all others.
//! [`Slice::preview`] therefore gives the same versions and counters as [`Slice::apply`].

use std::borrow::Cow;

use super::EntryWrite;
use crate::deleted_fields;
use crate::entry::Merging;
use crate::extent::write_work;
use crate::slot::Superseded;
use crate::state::{ReadState, SlotName, SlotPage, WriteState};
use crate::types::mixed::Kind;
use crate::{Entry, Level, Operation, Path, Slot, SlotWrite};

// Stored bytes depend on this number.
/// So many bytes of a slot count as one more slot.
const SLOT_BYTES: usize = 1024;
/// Of the paths in [`Survivors`], each with [`PATH_OVERHEAD_BYTES`].
const SURVIVOR_BYTES_MAX: usize = 2 << 20;
pub(crate) const PATH_OVERHEAD_BYTES: usize = 32;

/// A slice for the store to keep. It concerns the slots from `first` to `last`, and those below `last`.
pub struct NewSlice {
    /// The first path.
    pub first: Path,
    /// The last path.
    pub last: Path,
    /// Whether it drops elements. Their slots vanish from reads, but scans still have to pass them.
    pub has_drops: bool,
    /// The argument of [`Slice::of`].
    pub entry: Entry,
}

/// A stored slice, decoded.
pub struct Slice {
    /// Without operations.
    entry: Entry,
    /// Without writes.
    operation: Operation,
    effect: Effect,
}

/// What a slice does to the slots in its range.
pub(crate) enum Effect {
    /// Applies these removals, which are in path order.
    Remove(Vec<SlotWrite>),
    /// Supersedes the versions that the context covers.
    Clear,
    /// [Counts](deleted_fields) the deletes of these objects.
    Count(Vec<Path>),
}

impl Slice {
    /// `None` if the entry is not a slice.
    #[must_use]
    pub fn of(mut entry: Entry) -> Option<Slice> {
        let mut operation: Operation = entry.operations.pop()?;
        let stored = std::mem::take(&mut operation.writes);
        let effect = if operation.merging.counts_deletes {
            Effect::Count(stored.stream().map(|one| one.path().clone()).collect())
        } else if matches!(stored.first()?, SlotWrite::Sweep { .. }) {
            Effect::Clear
        } else {
            Effect::Remove(stored.stream().map(Cow::into_owned).collect())
        };
        Some(Slice {
            entry,
            operation,
            effect,
        })
    }

    /// Changes a copy of a stored slot in its range. Returns the versions that enter its history, or `None` if the slot stays as it is.
    pub fn preview(&self, path: &Path, slot: &mut Slot) -> Option<Vec<Superseded>> {
        let write: EntryWrite<'_> = self.write();
        let superseded: Vec<Superseded> = match &self.effect {
            Effect::Remove(all) => {
                let writes = Vec::from_iter(writes_at(all, path).iter().map(Cow::Borrowed));
                if writes.is_empty() {
                    return None;
                }
                write.remove_seen(&writes, slot)?
            }
            Effect::Clear if write.has_covered(slot) => slot
                .siblings
                .extract_if(.., |one| write.has_seen(one.dot))
                .map(|one| one.superseded(self.entry.dot))
                .collect(),
            Effect::Clear => return None,
            Effect::Count(objects) => {
                return deleted_fields::count_in(write, objects, path, slot).then(Vec::new);
            }
        };
        for past in &superseded {
            slot.note_history(past);
        }
        Some(superseded)
    }

    /// Changes some stored slots in its range. `paths` are in order.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn apply<S: WriteState>(&self, state: &mut S, paths: &[Path]) -> Result<(), S::Error> {
        let write: EntryWrite<'_> = self.write();
        state.spend(write_work(&self.operation, paths.len().max(1)));
        if let Effect::Remove(all) = &self.effect {
            let writes = paths.iter().flat_map(|path| writes_at(all, path));
            let mut writes = Vec::from_iter(writes.map(Cow::Borrowed));
            return write.remove(state, &mut writes, &mut 0).map(drop);
        }
        for path in paths {
            let at: SlotName = self.operation.slot(path);
            let mut slot: Slot = state.slot(&at)?;
            if let Effect::Count(objects) = &self.effect {
                if deleted_fields::count_in(write, objects, path, &mut slot) {
                    state.put_slot(&at, slot);
                    state.release_memory()?;
                }
            } else if write.has_covered(&slot) {
                write.clear_slot(state, &at, slot)?;
            }
        }
        Ok(())
    }

    fn write(&self) -> EntryWrite<'_> {
        EntryWrite {
            entry: &self.entry,
            operation: &self.operation,
        }
    }
}

/// The slots of a key that may still be live after a deferred delete. A store rebuilds the key's index from them.
pub struct Survivors {
    /// `None` if there are too many, or a part of the key was not read.
    paths: Option<Vec<Path>>,
    bytes: usize,
}

impl Survivors {
    pub(crate) fn new(reads_whole_key: bool) -> Survivors {
        Survivors {
            paths: reads_whole_key.then(Vec::new),
            bytes: 0,
        }
    }

    pub(crate) fn add(&mut self, path: &Path) {
        self.bytes += PATH_OVERHEAD_BYTES + path.as_bytes().len();
        match &mut self.paths {
            Some(paths) if self.bytes <= SURVIVOR_BYTES_MAX => paths.push(path.clone()),
            paths => *paths = None,
        }
    }

    /// The distinct paths in order. `None` means that any slot may be live.
    #[must_use]
    pub fn into_paths(self) -> Option<Vec<Path>> {
        let mut paths: Vec<Path> = self.paths?;
        paths.sort_unstable();
        paths.dedup();
        Some(paths)
    }
}

/// How many more slots an operation may change before it defers the rest.
pub(crate) struct Room(Option<usize>);

impl Room {
    /// Counts the slots below `at`, whose first `page` has been read. Returns `true` once, when they do not fit. The result does not
    /// depend on page boundaries.
    pub(crate) fn is_exceeded_by<S: ReadState>(
        &mut self,
        state: &S,
        at: &SlotName,
        page: &SlotPage,
    ) -> Result<bool, S::Error> {
        let Some(room) = self.0 else {
            return Ok(false);
        };
        let size = |page: &SlotPage| -> usize {
            let slots = page.slots.iter();
            slots
                .map(|(path, slot)| slot_share(path.as_bytes().len() + slot.value_bytes()))
                .sum()
        };
        let (mut slots, mut next) = (size(page), page.next.clone());
        while let Some(after) = next.take_if(|_| slots < room) {
            let later: SlotPage = state.page_below(at, Some(&after))?;
            (slots, next) = (slots + size(&later), later.next);
        }
        // An empty object costs a scan too.
        self.0 = room.checked_sub(slots.max(1)).filter(|left| *left > 0);
        Ok(self.0.is_none())
    }
}

/// How many slots a slot of this size counts as.
#[must_use]
pub fn slot_share(bytes: usize) -> usize {
    1 + bytes / SLOT_BYTES
}

/// Whether a slice may remove the slot's value. Readers look up a Redis string directly.
pub(super) fn is_deferrable(path: &Path, slot: &Slot) -> bool {
    !slot.is_damaged && Kind::of(path) != Some(Kind::String)
}

impl EntryWrite<'_> {
    /// The number of slots from which this write defers its changes. `None` if it never does.
    pub(super) fn deferred_min<S: WriteState>(&self, state: &S) -> Option<usize> {
        let is_plain = self.entry.level >= Level::BULK_DELETES
            && self.entry.returns.is_none()
            && self.operation.merging.ledger_note.is_none();
        state.deferred_deletes_min().filter(|_| is_plain)
    }

    pub(crate) fn room<S: WriteState>(&self, state: &S) -> Room {
        Room(self.deferred_min(state))
    }

    /// A slice with this write's dot and context.
    pub(crate) fn slice(&self, first: Path, last: Path, effect: Effect) -> NewSlice {
        let EntryWrite { entry, operation } = *self;
        let merging = Merging {
            is_derived: operation.merging.is_derived,
            counts_deletes: matches!(effect, Effect::Count(_)),
            ..Merging::default()
        };
        let is_drop = |write: &SlotWrite| matches!(write, SlotWrite::Drop { .. });
        let has_drops = matches!(&effect, Effect::Remove(writes) if writes.iter().any(is_drop));
        let writes: Vec<SlotWrite> = match effect {
            Effect::Remove(writes) => writes,
            Effect::Clear => vec![SlotWrite::Sweep {
                path: Path::root(),
                tombstones: crate::VersionVector::new(),
            }],
            Effect::Count(objects) => {
                let names = objects.into_iter().map(|path| SlotWrite::Drop { path });
                names.collect()
            }
        };
        let part = Operation {
            context: operation.context.clone(),
            lineage: operation.lineage.clone(),
            merging,
            ..operation.slot(&Path::root()).operation(writes)
        };
        let entry = Entry {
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
        };
        NewSlice {
            first,
            last,
            has_drops,
            entry,
        }
    }

    /// Unlike `has_seen`, the context excludes the versions that the entry has written after the slice was stored.
    fn has_covered(&self, slot: &Slot) -> bool {
        let mut siblings = slot.siblings.iter();
        siblings.any(|one| self.context().covers(one.dot))
    }
}

fn writes_at<'w>(sorted: &'w [SlotWrite], path: &Path) -> &'w [SlotWrite] {
    let rest: &[SlotWrite] = &sorted[sorted.partition_point(|one| one.path() < path)..];
    &rest[..rest.iter().take_while(|one| one.path() == path).count()]
}
