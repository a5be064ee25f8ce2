//! Decides which slots of a large operation the store may insert or remove in bulk.

use std::borrow::Cow;

use super::EntryWrite;
use crate::state::{SlotName, WriteState};
use crate::{Path, Slot, SlotWrite, Version};

/// Writes that are offered to the store at once.
const INSERTS_MAX: usize = 10_240;

impl EntryWrite<'_> {
    /// Consecutive writes that only store a version commute, unless they share a slot.
    pub(super) fn apply_many<S: WriteState>(
        &self,
        state: &mut S,
        index: &mut u32,
    ) -> Result<usize, S::Error> {
        let (mut pending, mut conflicts) = (Vec::new(), 0);
        for write in self.operation.writes.stream() {
            let may_insert = may_insert(&write);
            if !may_insert || pending.len() == INSERTS_MAX {
                conflicts += self.insert(state, &pending, index)?;
                pending.clear();
            }
            if may_insert {
                pending.push(write);
            } else {
                conflicts += self.apply_one(state, &write, index)?;
            }
        }
        Ok(conflicts + self.insert(state, &pending, index)?)
    }

    fn insert<S: WriteState>(
        &self,
        state: &mut S,
        writes: &[Cow<'_, SlotWrite>],
        index: &mut u32,
    ) -> Result<usize, S::Error> {
        if writes.is_empty() {
            return Ok(0);
        }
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
        self.change_below(state, at, |_, below, slot| {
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
