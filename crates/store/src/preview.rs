//! Applies the [slices of deferred deletes](crate::records::deferred) to slots in memory, so that readers get the final state.
//!
//! Invariant: a preview is valid for one snapshot. Its owner replaces it after any change to the slices.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use bytes::Bytes;

use atoll_core::apply::Slice;
use atoll_core::slot::Superseded;
use atoll_core::state::SlotName;
use atoll_core::{Path, Slot};

use crate::engine::Read;
use crate::error::StoreError;
use crate::records::deferred::{Deferred, Range};
use crate::records::index::end_of;
use crate::records::slot_key;

/// What a reader has loaded of the deferred deletes.
#[derive(Default)]
pub(crate) struct Preview {
    deferred: OnceLock<Deferred>,
    /// Readers mostly go through a key in order.
    last: Mutex<Option<Arc<Section>>>,
}

/// Consecutive slots of one key that lack the same slices, or none.
pub(crate) struct Section {
    from: Bytes,
    to: Bytes,
    slices: Vec<Slice>,
    pub(crate) frame_bytes: usize,
}

impl Preview {
    pub(crate) fn deferred(&self, read: &dyn Read) -> Result<&Deferred, StoreError> {
        if let Some(known) = self.deferred.get() {
            return Ok(known);
        }
        let found: Deferred = Deferred::read(read)?;
        Ok(self.deferred.get_or_init(|| found))
    }

    /// Like [`Section::apply`], for any slot.
    pub(crate) fn apply(
        &self,
        read: &dyn Read,
        at: &SlotName,
        slot: &mut Slot,
    ) -> Result<Option<Vec<Superseded>>, StoreError> {
        if at.path.is_root() || slot.is_empty() {
            return Ok(None);
        }
        let Some(delete) = self.deferred(read)?.of(at) else {
            return Ok(None);
        };
        let section = self.section(read, &delete.root, &slot_key::encode(at))?;
        Ok(section.apply(&at.path, slot))
    }

    /// The same for some slots of one key, in order. Removes those that become empty.
    pub(crate) fn apply_to_all(
        &self,
        read: &dyn Read,
        at: &SlotName,
        slots: &mut Vec<(Path, Slot)>,
    ) -> Result<(), StoreError> {
        if slots.is_empty() {
            return Ok(());
        }
        let Some(delete) = self.deferred(read)?.of(at) else {
            return Ok(());
        };
        let mut key: Vec<u8> = delete.root.to_vec();
        for (path, slot) in &mut *slots {
            key.truncate(delete.root.len());
            key.extend_from_slice(path.as_bytes());
            self.section(read, &delete.root, &key)?.apply(path, slot);
        }
        slots.retain(|(_, slot)| !slot.is_empty());
        Ok(())
    }

    /// The section of a slot. Both arguments are stored keys.
    pub(crate) fn section(
        &self,
        read: &dyn Read,
        root: &Bytes,
        slot: &[u8],
    ) -> Result<Arc<Section>, StoreError> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = last.as_ref().filter(|known| known.contains(slot)) {
            return Ok(Arc::clone(known));
        }
        let section = match Range::next(read, root, slot)? {
            Some(range) if range.from[..] <= *slot => Section {
                slices: range.slices()?,
                frame_bytes: range.frames.iter().map(Bytes::len).sum(),
                from: range.from,
                to: range.to,
            },
            next => Section {
                from: Range::previous(read, root, slot)?.map_or_else(|| root.clone(), |it| it.to),
                to: next.map_or_else(|| end_of(root).into(), |it| it.from),
                slices: Vec::new(),
                frame_bytes: 0,
            },
        };
        Ok(Arc::clone(last.insert(Arc::new(section))))
    }
}

impl Section {
    pub(crate) fn contains(&self, slot: &[u8]) -> bool {
        self.from[..] <= *slot && *slot < self.to[..]
    }

    pub(crate) fn has_slices(&self) -> bool {
        !self.slices.is_empty()
    }

    /// Gives a copy of a stored slot its final versions and counter. Returns the versions that its history still lacks, or `None` if
    /// the slot is final already.
    pub(crate) fn apply(&self, path: &Path, slot: &mut Slot) -> Option<Vec<Superseded>> {
        if slot.is_damaged {
            return None;
        }
        let changes = self.slices.iter();
        changes
            .filter_map(|slice| slice.preview(path, slot))
            .reduce(|mut all, more| {
                all.extend(more);
                all
            })
    }
}
