//! Decides which slots of a large operation the store may insert or remove in bulk.

use std::borrow::Cow;

use super::EntryWrite;
use crate::slot::Superseded;
use crate::state::{SlotName, WriteState};
use crate::{Content, Level, Path, Slot, SlotWrite, Version};

/// Writes that are offered to the store at once. Stored bytes depend on this number.
const RUN_MAX: usize = 10_240;

/// Consecutive writes of one sort commute, unless they share a slot.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Run {
    Inserts,
    Removals,
}

impl EntryWrite<'_> {
    pub(super) fn apply_many<'w, S: WriteState>(
        &self,
        state: &mut S,
        writes: impl Iterator<Item = Cow<'w, SlotWrite>>,
        index: &mut u32,
    ) -> Result<usize, S::Error> {
        let (mut pending, mut run, mut conflicts) =
            (Vec::<Cow<'_, SlotWrite>>::new(), None::<Run>, 0);
        for write in writes {
            let next = self.run_of(&write);
            if next != run || pending.len() == RUN_MAX {
                conflicts += self.apply_run(state, run, &mut pending, index)?;
                pending.clear();
            }
            run = next;
            pending.push(write);
        }
        Ok(conflicts + self.apply_run(state, run, &mut pending, index)?)
    }

    fn run_of(&self, write: &SlotWrite) -> Option<Run> {
        if may_insert(write) {
            return Some(Run::Inserts);
        }
        self.is_plain_removal(write).then_some(Run::Removals)
    }

    pub(super) fn is_plain_removal(&self, write: &SlotWrite) -> bool {
        let is_removal = matches!(
            write,
            SlotWrite::Assign {
                content: Content::Tombstone,
                clear: false,
                ..
            } | SlotWrite::Reset { .. }
        );
        is_removal && !write.path().is_root() && self.entry.level >= Level::BULK_DELETES
    }

    fn apply_run<S: WriteState>(
        &self,
        state: &mut S,
        run: Option<Run>,
        writes: &mut [Cow<'_, SlotWrite>],
        index: &mut u32,
    ) -> Result<usize, S::Error> {
        match run {
            Some(Run::Inserts) => self.insert(state, writes, index),
            Some(Run::Removals) if writes.len() >= state.bulk_deletes_min() => {
                self.remove(state, writes, index)
            }
            Some(Run::Removals) | None => writes
                .iter()
                .map(|write| self.apply_one(state, write, index))
                .sum(),
        }
    }

    pub(super) fn remove<S: WriteState>(
        &self,
        state: &mut S,
        writes: &mut [Cow<'_, SlotWrite>],
        index: &mut u32,
    ) -> Result<usize, S::Error> {
        writes.sort_by(|a, b| a.path().cmp(b.path()));
        let slots = Vec::from_iter(writes.chunk_by(|a, b| a.path() == b.path()));
        let paths = Vec::from_iter(slots.iter().map(|of_slot| of_slot[0].path()));
        let remove = |position: usize, slot: &mut Slot| self.remove_seen(slots[position], slot);
        let removed = state.remove_in_bulk(&self.operation.slot(&Path::root()), &paths, &remove)?;
        let mut conflicts = 0;
        for (of_slot, is_removed) in slots.iter().zip(removed) {
            if !is_removed {
                for write in *of_slot {
                    conflicts += self.apply_one(state, write, index)?;
                }
            }
        }
        Ok(conflicts)
    }

    /// Applies the removals of one slot, if they can neither create nor resolve a conflict.
    pub(super) fn remove_seen(
        &self,
        writes: &[Cow<'_, SlotWrite>],
        slot: &mut Slot,
    ) -> Option<Vec<Superseded>> {
        let (seen, own, mut superseded) = (self.context(), self.entry.version_dot(), Vec::new());
        for write in writes {
            if let SlotWrite::Reset { floors, .. } = &**write {
                // Only `put_counter` removes their records.
                if !slot.counter.discounts.external.is_empty() {
                    return None;
                }
                self.reset(slot, floors);
                continue;
            }
            if let SlotWrite::Drop { .. } = **write {
                slot.siblings.retain(|version| !self.has_seen(version.dot));
                continue;
            }
            let is_plain = |version: &Version| {
                version.dot != own && seen.covers(version.dot) && version.conflict.partner.is_none()
            };
            if !slot.history.iter().all(|end| seen.covers(end.last))
                || !slot.siblings.iter().all(is_plain)
            {
                return None;
            }
            superseded.extend(slot.siblings.drain(..).map(|one| one.superseded(own)));
            slot.insert(self.version(write));
        }
        Some(superseded)
    }

    fn insert<S: WriteState>(
        &self,
        state: &mut S,
        writes: &[Cow<'_, SlotWrite>],
        index: &mut u32,
    ) -> Result<usize, S::Error> {
        let paths = Vec::from_iter(writes.iter().map(|write| SlotWrite::path(write.as_ref())));
        let make = |position: usize| Slot {
            siblings: vec![self.version(&writes[position])],
            ..Slot::default()
        };
        let inserted = state.insert_in_bulk(&self.operation.slot(&Path::root()), &paths, &make)?;
        let mut conflicts = 0;
        for (write, is_inserted) in writes.iter().zip(inserted) {
            if !is_inserted {
                conflicts += self.apply_one(state, write, index)?;
            }
        }
        Ok(conflicts)
    }

    pub(super) fn drop_elements<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
    ) -> Result<(), S::Error> {
        state.drop_in_bulk(at, *self)?;
        let page = state.page_below(at, None)?;
        self.change_below(state, at, page, |_, below, slot| {
            slot.siblings
                .retain(|version| !self.drops(&below.path, version));
            Ok(())
        })
    }

    /// Whether a [`SlotWrite::DropElements`] above the slot leaves nothing of it.
    #[must_use]
    pub fn empties(&self, path: &Path, slot: &Slot) -> bool {
        slot.siblings
            .iter()
            .all(|version| self.drops(path, version))
            && slot.history.is_empty()
            && slot.counter.is_empty()
            && !(slot.is_due || slot.is_damaged)
    }

    fn drops(&self, path: &Path, version: &Version) -> bool {
        version.is_element(path) && self.has_seen(version.dot)
    }
}

/// Whether the write leaves nothing but one live version, if its slot does not exist.
fn may_insert(write: &SlotWrite) -> bool {
    matches!(
        write,
        SlotWrite::Assign { clear: false, .. } | SlotWrite::Mark { .. }
    ) && !write.deletes()
        && !write.path().is_root()
}
