//! Decides which slots of a large operation the store may insert or remove in bulk.

use std::borrow::Cow;

use super::EntryWrite;
use crate::retries::is_mark;
use crate::slot::Version;
use crate::state::WriteState;
use crate::types::mixed::Kind;
use crate::{Path, Slot, SlotWrite, VersionVector};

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

    /// Whether the slot holds list elements or set members, which have no ledger rows.
    pub(super) fn is_conflict_free(&self, path: &Path, slot: &Slot) -> bool {
        // A Document's objects of level 1 look like marks, but no client deletes a Document with a sweep.
        let is_delete = matches!(self.operation.writes.first(), Some(SlotWrite::Drop { .. }));
        Kind::is_conflict_free(path) || (is_delete && slot.siblings.iter().all(is_mark))
    }

    /// Whether this sweep empties the slot, and the ledger needs none of its history. Only a narrowed context can still conflict with
    /// a stable version, and that entry [quotes](crate::Quote) the version.
    pub(super) fn is_disposable(&self, path: &Path, slot: &Slot, stable: &VersionVector) -> bool {
        let Slot {
            siblings,
            history,
            counter,
            swept,
            is_due,
            is_damaged,
        } = slot;
        let is_conflict_free = self.is_conflict_free(path, slot);
        let may_vanish = |version: &Version| {
            self.has_seen(version.dot)
                && version.content.is_live()
                && version.conflict.partner.is_none()
                && (is_conflict_free || stable.covers(version.dot))
        };
        // A conflict in history makes the slot due.
        !(*is_due || *is_damaged || siblings.is_empty())
            && siblings.iter().all(may_vanish)
            && history
                .iter()
                .all(|end| end.first == end.last.seq && stable.covers(end.last))
            && counter.is_empty()
            && swept.is_empty()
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
