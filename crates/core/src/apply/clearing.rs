//! Splits the clearing of a large object's fields into slots that change at once, and slices that can wait. See
//! docs/develop/large-keys.md.
//!
//! Invariant: a deferred slot loses all its versions, has no conflict, and belongs to no remaining object. A reader that skips it
//! therefore finds the final values and fingerprint, and a reader that starts at the root never reaches it.

use super::EntryWrite;
use super::deferral::{VisiblePaths, slice_share};
use crate::extent::write_work;
use crate::state::{ReadState, SlotName, WriteState};
use crate::{Entry, Level, Path, Slot, SlotWrite, Version, VersionVector};

/// How a sweep, or the creation of an object, clears the old fields of a Document.
pub struct Clearing<'a> {
    write: EntryWrite<'a>,
    object: &'a SlotName,
    visible: VisiblePaths,
    /// The last path of each slice.
    ends: Vec<Path>,
    deferred_slots: usize,
}

impl<'a> Clearing<'a> {
    /// Reads the object once. The paths in `immediate` never wait. Returns `None` if the fields must be cleared at once.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn plan<S: ReadState>(
        state: &S,
        write: EntryWrite<'a>,
        object: &'a SlotName,
        immediate: &[&Path],
        slice_slots: usize,
    ) -> Result<Option<Clearing<'a>>, S::Error> {
        let EntryWrite { entry, operation } = write;
        let is_old = |version: &Version| write.context().covers(version.dot);
        let is_new = |version: &Version| {
            version.dot == entry.dot
                && version
                    .provenance
                    .births
                    .iter()
                    .all(|birth| birth == entry.dot)
        };
        if entry.level < Level::BULK_DELETES
            || entry.returns.is_some()
            || operation.context.is_some()
            || !state
                .slot(object)?
                .siblings
                .iter()
                .all(|one| is_old(one) || is_new(one))
        {
            return Ok(None);
        }
        let mut visible = VisiblePaths::default();
        let mut keep = |path: &Path| {
            if *path != object.path && path.as_bytes().starts_with(object.path.as_bytes()) {
                visible.insert(path);
            }
        };
        for &path in immediate {
            keep(path);
        }
        for one in operation.writes.stream() {
            keep(one.path());
        }
        if visible.is_too_large() {
            return Ok(None);
        }
        let (mut ends, mut room, mut deferred_slots) = (Vec::<Path>::new(), 0_usize, 0_usize);
        state.each_below(object, &mut |path: Path, slot: Slot| {
            let can_wait = !slot.is_damaged
                && slot.counter.is_empty()
                && slot
                    .siblings
                    .iter()
                    .all(|one| is_old(one) && one.conflict.partner.is_none());
            if !can_wait {
                visible.insert(&path);
            } else if !slot.siblings.is_empty() && !visible.paths.contains(&path) {
                deferred_slots += 1;
            }
            // A slice reads its whole range, so every slot counts.
            if room == 0 {
                room = slice_slots;
            } else {
                ends.pop();
            }
            room = room.saturating_sub(slice_share(&path, &slot));
            ends.push(path);
        })?;
        let fits = !visible.is_too_large() && deferred_slots > 0;
        Ok(fits.then_some(Clearing {
            write,
            object,
            visible,
            ends,
            deferred_slots,
        }))
    }

    /// The number of slots that the slices clear.
    #[must_use]
    pub fn deferred_slots(&self) -> usize {
        self.deferred_slots
    }

    /// The slots below the object that readers must still see, in order.
    pub fn visible(&self) -> impl Iterator<Item = &Path> {
        self.visible.paths.iter()
    }

    /// Clears the visible slots.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn apply_immediate<S: WriteState>(&self, state: &mut S) -> Result<(), S::Error> {
        state.spend(write_work(self.write.operation, self.deferred_slots));
        for path in self.visible() {
            let at = self.write.operation.slot(path);
            let slot = state.slot(&at)?;
            if slot.siblings.iter().any(|one| self.write.has_seen(one.dot)) {
                self.write.clear_slot(state, &at, slot)?;
            }
        }
        Ok(())
    }

    /// Like [`Deferral::slices`](super::Deferral::slices). Each has two sweeps, which stand for the range after the first path,
    /// up to and including the second.
    pub fn slices(&self) -> impl Iterator<Item = (Path, Entry)> {
        let starts = std::iter::once(&self.object.path).chain(&self.ends);
        starts.zip(&self.ends).map(move |(after, last)| {
            let bounds = [after, last].map(|path| SlotWrite::Sweep {
                path: path.clone(),
                tombstones: VersionVector::new(),
            });
            (last.clone(), self.write.slice(Vec::from(bounds)))
        })
    }
}

impl EntryWrite<'_> {
    /// Applies one of the [`Clearing::slices`].
    pub(super) fn clear_range<S: WriteState>(
        &self,
        state: &mut S,
        after: &Path,
        last: &Path,
    ) -> Result<(), S::Error> {
        let (root, mut next) = (self.operation.slot(&Path::root()), Some(after.clone()));
        while let Some(start) = next {
            let page = state.page_below(&root, Some(&start))?;
            for (path, slot) in page.slots {
                // Unlike `has_seen`, the context excludes the fields that the entry has written since.
                if start < path
                    && path <= *last
                    && slot
                        .siblings
                        .iter()
                        .any(|one| self.context().covers(one.dot))
                {
                    state.spend(write_work(self.operation, 1));
                    self.clear_slot(state, &root.at(path), slot)?;
                }
            }
            next = page.next.filter(|path| path < last);
        }
        Ok(())
    }

    pub(super) fn clear_slot<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        mut slot: Slot,
    ) -> Result<(), S::Error> {
        self.supersede(state, at, &mut slot)?;
        state.put_slot(at, slot);
        state.release_memory()
    }
}
