//! Bounds a transaction's memory: decoded changes are encoded into the [overlay](super::overlay) when they reach their limit.
//!
//! Invariant: spilling changes no result. The nodes of a region differ in memory and grouping, so they spill at different times.

use atoll_core::CollectionName;

use super::{Transaction, Undo, slots};
use crate::engine::{Batch, Engine, Family, Read};
use crate::error::StoreError;
use crate::preview::Preview;
use crate::records::index::end_of;
use crate::records::slot_key;

/// About what a decoded version, ledger row or empty slot takes, with its undo step.
pub(crate) const ITEM_BYTES: usize = 384;
/// Passing this many empty slots takes about as long as spilling a full cache.
const PASSED_EMPTY_MAX: usize = 64 << 10;

/// How apply divides its memory.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// Decoded slots, history, ledger rows and index records. The last write may go beyond.
    pub(crate) decoded_bytes: usize,
    /// Encoded changes. More go to disk.
    pub(crate) encoded_bytes: usize,
    /// The group's finished entries. The last two may go beyond.
    pub(crate) entry_bytes: usize,
}

impl Limits {
    pub(crate) const DEFAULT: Limits = Limits::of(64 << 20);

    pub(crate) const fn of(bytes: usize) -> Limits {
        Limits {
            decoded_bytes: bytes / 4,
            encoded_bytes: bytes / 2,
            entry_bytes: bytes / 8,
        }
    }
}

/// What a rollback of the current entry restores, once that entry has spilled.
pub(super) struct Mark {
    ledger_growth: i64,
}

impl<'a> Transaction<'a> {
    /// Without an `engine`, a transaction that has to spill fails with `OverBudget`.
    pub(crate) fn limit(&mut self, limits: Limits, engine: Option<&'a dyn Engine>) {
        self.decoded_bytes_max = limits.decoded_bytes;
        self.base.memory_bytes = limits.encoded_bytes;
        self.base.engine = engine;
    }

    pub(crate) fn has_spilled(&self) -> bool {
        !self.base.is_empty()
    }

    /// The engine's records and the spilled ones, without the changes that are still decoded.
    pub(crate) fn encoded(&self) -> &dyn Read {
        &self.base
    }

    /// Adds changes to records that the transaction never decodes, between two entries.
    pub(crate) fn write_encoded(&mut self, batch: Batch) -> Result<(), StoreError> {
        self.forbid_rollback();
        Ok(self.base.write(batch)?)
    }

    /// Removes the slots of a collection and their history, between two entries.
    pub(crate) fn clear_slots(&mut self, collection: &CollectionName) -> Result<(), StoreError> {
        self.begin();
        self.spill()?;
        self.forget_notes()?;
        let (mut batch, prefix) = (Batch::new(), slot_key::collection_prefix(collection));
        for family in [Family::State, Family::History] {
            batch.delete_range(family, &prefix, &end_of(&prefix));
        }
        self.discard_deletes(&prefix, &mut batch)?;
        self.write_encoded(batch)
    }

    /// Drops all that is decoded, including changes.
    pub(crate) fn forget_decoded(&mut self) {
        self.slots.get_mut().clear();
        self.history.clear();
        self.ledger.get_mut().clear();
        self.values.records.clear();
        self.records.changes.clear();
        self.undo.clear();
        self.record_bytes = 0;
    }

    pub(super) fn is_large(&self) -> bool {
        let items = self.history.len() + self.ledger.borrow().len() + self.mixed.len();
        self.slots.borrow().bytes() + self.record_bytes + items * ITEM_BYTES
            >= self.decoded_bytes_max
    }

    pub(super) fn spill_if_large(&mut self) -> Result<(), StoreError> {
        if self.is_large() {
            self.spill()
        } else {
            Ok(())
        }
    }

    /// Spills once scans have passed many empty slots in the cache. The overlay can [skip them](super::rescans).
    pub(crate) fn spill_if_sparse(&mut self) -> Result<(), StoreError> {
        if self.slots.get_mut().passed_empty > PASSED_EMPTY_MAX {
            self.spill()?;
        }
        Ok(())
    }

    /// Afterwards nothing is decoded, and the overlay's upper layer holds the current entry's changes.
    pub(crate) fn spill(&mut self) -> Result<(), StoreError> {
        if let Some(catalog) = self.catalog.clone() {
            self.index_mixed(&catalog)?;
        }
        if self.before_entry.is_none() {
            let mut undo = std::mem::take(&mut self.undo);
            undo.iter_mut().rev().for_each(|step| self.swap(step));
            let of_entry = undo.iter().filter(|step| matches!(step, Undo::Slot(_)));
            let (batch, growth) = self.encode_for_overlay(of_entry.count())?;
            self.base.write(batch)?;
            self.before_entry = Some(Mark {
                ledger_growth: self.spilled_growth + growth,
            });
            self.base.begin()?;
            undo.iter_mut().for_each(|step| self.swap(step));
        }
        let (batch, growth) = self.encode_for_overlay(0)?;
        self.spilled_growth += growth;
        // Writing copies the batch, so the loaded records are released first.
        self.forget_decoded();
        self.base.write(batch)?;
        for set in [
            &mut self.fresh_rows,
            &mut self.replaced,
            &mut self.values.fresh,
            &mut self.due.contested,
            &mut self.hidden_increments,
        ] {
            self.scratch.spill_if_large(set, &self.base)?;
        }
        Ok(())
    }

    pub(super) fn roll_back_spill(&mut self) {
        if let Some(Mark { ledger_growth }) = self.before_entry.take() {
            self.forget_decoded();
            self.base.roll_back();
            self.preview = Preview::default();
            self.spilled_growth = ledger_growth;
        }
    }

    /// Makes all changes so far final.
    pub(super) fn forbid_rollback(&mut self) {
        self.undo.clear();
        self.slots.get_mut().forget_replaced();
        self.before_entry = None;
    }

    /// Forgets the [notes](slots::NOTES) of spilled empty slots.
    pub(super) fn forget_notes(&mut self) -> Result<(), StoreError> {
        if self.slots.get_mut().forget_notes() {
            self.base.discard(slots::NOTES)?;
        }
        Ok(())
    }

    /// The last `undone` writes of slots are not in force. Also returns by how much the ledger grows.
    fn encode_for_overlay(&mut self, undone: usize) -> Result<(Batch, i64), StoreError> {
        let mut batch = Batch::new();
        self.slots
            .get_mut()
            .write_temporary(&self.base, undone, &mut batch)?;
        self.encode(&mut batch);
        self.note_fresh_rows();
        Ok((batch, self.decoded_ledger_growth()))
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::counter::{Discount, Fraction, Position};
    use atoll_core::provenance::Provenance;
    use atoll_core::slot::ConflictMark;
    use atoll_core::state::{ReadState as _, SlotName, WriteState as _};
    use atoll_core::{Content, Dot, Key, ReplicaId, Slot, Timestamp, Value, Version};

    use super::*;
    use crate::engine::MemoryEngine;
    use crate::records::expiry;

    #[test]
    fn the_discounts_of_a_retried_batch_spill_and_all_count() {
        let (engine, replica) = (MemoryEngine::default(), ReplicaId(1));
        let at = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let mut tx = Transaction::new(&engine, 0);
        tx.limit(Limits::DEFAULT, Some(&engine));
        for index in 1..=10_000_u32 {
            let (mut slot, position) = (tx.slot(&at).unwrap(), Position { seq: 1, index });
            slot.counter.add(replica, position, 3);
            slot.counter.discount(Discount {
                replica,
                position,
                delta: 1,
                fraction: Fraction::ZERO,
            });
            tx.put_slot(&at, slot);
            tx.release_memory().unwrap();
            assert!(tx.undo.len() < 2000);
        }
        assert_eq!(tx.slot(&at).unwrap().counter.value(), 20_000);
    }

    #[test]
    fn reading_many_large_roots_keeps_only_their_expiries() {
        let (engine, mut slot) = (MemoryEngine::default(), Slot::default());
        slot.insert(Version {
            dot: Dot::new(ReplicaId(1), 1),
            time: Timestamp(1),
            content: Content::Value(Value::json("1".repeat(20_000))),
            creates: true,
            provenance: Provenance {
                level: atoll_core::Level::NEWEST,
                expires: Some(9),
                ..Provenance::default()
            },
            conflict: ConflictMark::default(),
        });
        let collection: CollectionName = "c".parse().unwrap();
        let roots = Vec::from_iter(
            (0..50_u32)
                .map(|n| SlotName::root(&collection, &n.to_string().parse::<Key>().unwrap())),
        );
        let mut tx = Transaction::new(&engine, 0);
        tx.limit(Limits::DEFAULT, Some(&engine));
        tx.decoded_bytes_max = 64 << 10;
        for root in &roots {
            tx.put_slot(root, slot.clone());
        }
        tx.spill().unwrap();
        assert_eq!(tx.first_records(expiry::PREFIX, 100).unwrap().len(), 50);

        for root in &roots {
            assert_eq!(
                tx.slot(root).unwrap().siblings[0].content,
                slot.siblings[0].content
            );
        }
        assert!(tx.slots.borrow().bytes() < 2 * tx.decoded_bytes_max);
        for root in &roots {
            tx.put_slot(root, Slot::default());
        }
        tx.spill().unwrap();
        assert!(tx.first_records(expiry::PREFIX, 100).unwrap().is_empty());
    }
}
