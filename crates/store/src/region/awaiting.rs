//! Keeps from sweeps what regions that are expected back may rest on ([`atoll_core::awaited`]).
//!
//! A new object hides that there was one before it. So each slot where that happens meanwhile gets an empty record in the
//! family `meta`, with the key `remade/` · slot.

use std::sync::Arc;

use atoll_core::awaited::Awaited;
use atoll_core::state::{ReadState, SlotName};
use atoll_core::{Dot, Entry, Level, SlotWrite, VersionVector};

use super::Work;
use crate::error::StoreError;
use crate::records::slot_key;

const REMADE: &[u8] = b"remade/";

impl Work<'_> {
    pub(super) fn awaited(&self) -> Awaited<'_> {
        Awaited {
            known: &self.retained.known_to_removed,
            members: &self.catalog.regions,
        }
    }

    /// Before the stable vector rises. A region gets entries until all members know of its removal.
    pub(super) fn note_removals(&mut self) {
        if self.is_removal_under_way() {
            Arc::make_mut(&mut self.retained).known_to_removed = self.next.vector.clone();
        }
    }

    /// Whether a chunk has to stay although nothing names it. No stable vector has to pass it first, so none may have noted a removal.
    pub(super) fn keeps_chunk(&self, dot: Dot) -> bool {
        self.is_removal_under_way() || self.awaited().may_have(dot)
    }

    pub(super) fn note_remade(&mut self, entry: &Entry) {
        if !self.awaited().is_anybody() {
            return;
        }
        for operation in &entry.operations {
            if self.tx.is_void(entry, operation) {
                continue;
            }
            for write in operation.writes.stream() {
                if let SlotWrite::Assign {
                    path, clear: true, ..
                } = &*write
                {
                    self.tx
                        .set_record(remade(&operation.slot(path)), Some(Vec::new()));
                }
            }
        }
    }

    pub(super) fn forget_remade(&mut self, collection: &atoll_core::CollectionName) {
        let prefix = slot_key::collection_prefix(collection);
        self.tx.clear_records([REMADE, &prefix].concat());
    }

    /// Nobody is expected any more, unless another region was removed since the leader looked.
    pub(super) fn stop_awaiting(&mut self, retired: u64) {
        if self.catalog.regions.retired() == retired && self.awaited().is_anybody() {
            Arc::make_mut(&mut self.retained).known_to_removed = VersionVector::new();
            self.tx.clear_records(REMADE.to_vec());
        }
    }

    /// Whether the tombstones of a slot have to stay, with the fields that they hide.
    pub(super) fn keeps_delete(&self, at: &SlotName) -> Result<bool, StoreError> {
        let awaited = self.awaited();
        Ok(awaited.is_anybody()
            && (awaited.may_know(&self.tx.slot(at)?) || self.tx.record(&remade(at))?.is_some()))
    }

    /// Whether a key has to stay although it has expired.
    pub(super) fn keeps_expired(&self, root: &SlotName) -> Result<bool, StoreError> {
        let awaited = self.awaited();
        Ok(awaited.is_anybody()
            && (self.keeps_delete(root)?
                || self.tx.any_below(root, &|slot| awaited.may_know(slot))?))
    }

    /// Whether a removed region may still bring writes back.
    pub(super) fn awaits_anybody(&self) -> bool {
        self.awaited().is_anybody() || !self.is_every_removal_stable()
    }

    fn is_removal_under_way(&self) -> bool {
        self.catalog.level >= Level::EIGHTH && !self.is_every_removal_stable()
    }

    fn is_every_removal_stable(&self) -> bool {
        self.catalog.is_every_removal_stable(&self.next.stable)
    }
}

fn remade(at: &SlotName) -> Vec<u8> {
    [REMADE, &slot_key::encode(at)].concat()
}
