//! Stores the [abridged](atoll_core::abridged) slots of a draft, and keeps their whole versions.
//!
//! Invariant: the overlay changes only after a spill, so a rollback undoes everything. The caller must roll back.

use atoll_core::abridged::WHOLE_BYTES_MAX;
use atoll_core::extent::READ_WORK;
use atoll_core::state::{ReadState as _, SlotName, WriteState as _};
use atoll_core::{Operation, Path, Slot, Version};

use super::Transaction;
use super::bulk::PART_BYTES;
use crate::engine::{Batch, Family, Read as _};
use crate::error::StoreError;
use crate::part::{Part, Size};
use crate::records::index::end_of;
use crate::records::{log_index, slot, slot_key};

/// Temporary records in the overlay: dot, slot → a slot with only that version.
const WHOLE: &[u8] = b"apply/whole/";
/// A smaller key is read again.
const KEY_BYTES_MIN: usize = 16 << 10;
const PART: Size = Size {
    records: 4096,
    bytes: PART_BYTES,
};

impl Transaction<'_> {
    /// Abridges a key that consists mostly of large values. Returns whether it did.
    pub(crate) fn abridge_key(&mut self, root: &SlotName) -> Result<bool, StoreError> {
        let mut bytes: usize = self.slot(root)?.held_bytes();
        let slots: usize = self.each_below(root, &mut |_, one| bytes += one.held_bytes())?;
        self.spend(bytes + slots * READ_WORK);
        if bytes < KEY_BYTES_MIN.max(slots * WHOLE_BYTES_MAX) {
            return Ok(false);
        }
        self.spill()?;
        let mut from: Vec<u8> = slot_key::encode(root);
        let (root_bytes, end): (usize, Vec<u8>) = (from.len(), end_of(&from));
        while from < end {
            let part = Part::read(&self.base, Family::State, &from, &end, PART)?;
            let to: Vec<u8> = part.next.as_deref().unwrap_or(end.as_slice()).to_vec();
            let mut batch = Batch::new();
            // Without this, a scan would still pass the engine's records.
            batch.delete_range(Family::State, &from, &to);
            for (key, record) in part.pairs {
                let path: Path = slot_key::decode_path(&key[root_bytes..])?;
                let mut one: Slot = slot::decode_or_mark(record.clone())?;
                if abridge(&key, &path, &mut one, &mut batch) {
                    batch.put(Family::State, &key, &slot::encode_checked(&one));
                } else {
                    batch.put(Family::State, &key, &record);
                }
            }
            self.base.write(batch)?;
            from = to;
        }
        Ok(true)
    }

    /// Abridges the slots that an applied operation has written. Returns whether any was large.
    pub(crate) fn abridge_written(&mut self, operation: &Operation) -> Result<bool, StoreError> {
        let mut is_abridged = false;
        for write in operation.writes.stream() {
            let at: SlotName = operation.slot(write.path());
            let (mut one, mut batch) = (self.stored_slot(&at)?, Batch::new());
            if abridge(&slot_key::encode(&at), &at.path, &mut one, &mut batch) {
                self.put_slot(&at, one);
                // The rest of the slot may still refer to its large record.
                self.record_bytes += batch.size_bytes();
                if self.before_entry.is_none() || self.is_large() {
                    self.spill()?;
                }
                self.base.write(batch)?;
                is_abridged = true;
            }
        }
        Ok(is_abridged)
    }

    /// See [`atoll_core::state::ReadState::restore`].
    pub(super) fn restore_whole(
        &self,
        at: &SlotName,
        version: &mut Version,
    ) -> Result<(), StoreError> {
        if version.is_abridged()
            && let Some(record) = self
                .base
                .get(Family::Meta, &whole_key(&slot_key::encode(at), version))?
            && let Some(whole) = slot::decode(record)?.siblings.pop()
        {
            version.content = whole.content;
            version.provenance.keeps = whole.provenance.keeps;
        }
        Ok(())
    }
}

/// Moves the large versions of a slot into `batch`. Returns whether there were any.
fn abridge(key: &[u8], path: &Path, one: &mut Slot, batch: &mut Batch) -> bool {
    if one.is_damaged {
        return false;
    }
    let before: usize = batch.len();
    for version in &mut one.siblings {
        if let Some(short) = version.abridged(path) {
            let whole = Slot {
                siblings: vec![std::mem::replace(version, short)],
                ..Slot::default()
            };
            batch.put(
                Family::Meta,
                &whole_key(key, version),
                &slot::encode_checked(&whole),
            );
        }
    }
    batch.len() > before
}

fn whole_key(key: &[u8], version: &Version) -> Vec<u8> {
    [WHOLE, &log_index::key(version.dot)[..], key].concat()
}
