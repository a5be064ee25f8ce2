//! Stores the slices of a large delete, and applies them later. See docs/develop/large-keys.md.
//!
//! Invariants: every operation first finishes its key's deferred delete. The key's index has its final state from the start.
//! The records change only in the overlay and after a spill, so a rollback undoes them together with the slots.

use std::mem::take;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::apply::{Clearing, Deferral, EntryWrite};
use atoll_core::state::{ReadState as _, SlotName};
use atoll_core::{CollectionName, DataType, Dot, Entry, Key, Path, wire};

use super::{Moved, Transaction};
use crate::engine::{Batch, Family};
use crate::error::StoreError;
use crate::part::{Part, Size};
use crate::records::deferred::{self, Deferred, Delete};
use crate::records::index::end_of;
use crate::records::{log_index, slot_key};

// Stored bytes depend on these numbers.
/// The number of writes, or of old fields of a Document, from which a delete is deferred.
pub(crate) const DEFERRED_DELETES_MIN: usize = 8192;
/// The number of slices in a delete of that size.
const SLICES_MIN: usize = 4;
/// Readers decode the whole list, so further deletes apply at once.
const DELETES_MAX: usize = 64;

impl Transaction<'_> {
    pub(crate) fn deferred(&self) -> Result<Deferred, StoreError> {
        if self.may_have_deferred {
            Deferred::read(&self.base)
        } else {
            Ok(Deferred::default())
        }
    }

    /// The guard that precedes any use of a key's slots.
    pub(crate) fn finish_delete(
        &mut self,
        collection: &CollectionName,
        key: &Key,
    ) -> Result<(), StoreError> {
        self.advance_deletes([(collection, key)], usize::MAX)
            .map(drop)
    }

    pub(crate) fn finish_all_deletes(&mut self) -> Result<(), StoreError> {
        for delete in self.deferred()?.deletes {
            while self.apply_next_slice(&delete.root)? {}
        }
        Ok(())
    }

    /// Applies at most `slices_max` slices of these keys. Returns whether none remain.
    pub(crate) fn advance_deletes<'k>(
        &mut self,
        keys: impl IntoIterator<Item = (&'k CollectionName, &'k Key)>,
        mut slices_max: usize,
    ) -> Result<bool, StoreError> {
        let mut deletes = self.deferred()?.deletes;
        if deletes.is_empty() {
            return Ok(true);
        }
        for (collection, key) in keys {
            let root = slot_key::key_prefix(collection, key);
            while let Some(position) = deletes.iter().position(|delete| delete.root == root) {
                if slices_max == 0 {
                    return Ok(false);
                }
                slices_max -= 1;
                if !self.apply_next_slice(&root)? {
                    deletes.remove(position);
                }
            }
        }
        Ok(true)
    }

    /// Returns whether the key has further slices.
    pub(crate) fn apply_next_slice(&mut self, root: &[u8]) -> Result<bool, StoreError> {
        self.spill()?;
        let (prefix, one) = (
            deferred::slice_key(root),
            Size {
                records: 1,
                bytes: usize::MAX,
            },
        );
        let part = Part::read(&self.base, Family::Meta, &prefix, &end_of(&prefix), one)?;
        // A catalog without indexes keeps the slice from changing them a second time.
        let outer = (self.catalog.replace(Arc::default()), take(&mut self.mixed));
        let mut batch = Batch::new();
        for (key, frame) in &part.pairs {
            let entry = &wire::decode_entry(frame)?;
            for operation in &entry.operations {
                EntryWrite { entry, operation }.apply_slice(self)?;
            }
            batch.delete(Family::Meta, key);
        }
        // Expiry may read a part next, whose end must not depend on memory.
        self.spill()?;
        (self.catalog, self.mixed) = outer;
        if part.next.is_none() {
            let mut list = self.deferred()?;
            list.deletes.retain(|delete| delete.root[..] != *root);
            list.write(&mut batch);
        }
        self.base.write(batch)?;
        Ok(part.next.is_some())
    }

    /// See [`atoll_core::state::WriteState::defer`].
    pub(super) fn defer_delete(
        &mut self,
        write: EntryWrite<'_>,
        additions: &mut u32,
    ) -> Result<Option<usize>, StoreError> {
        let EntryWrite { entry, operation } = write;
        self.finish_delete(&operation.collection, &operation.key)?;
        // A consensus draft is thrown away, so each later draft would finish the delete again.
        if operation.writes.len() < self.deferred_deletes_min || entry.dot.replica.is_majority() {
            return Ok(None);
        }
        let Some(catalog) = self.catalog.clone() else {
            return Ok(None);
        };
        let (spec, index) = (
            catalog.collections.get(&operation.collection),
            catalog.mixed_index(&operation.collection),
        );
        let may_defer = spec
            .is_some_and(|spec| matches!(spec.data_type, DataType::Map | DataType::Mixed))
            && index.is_none_or(|index| index.building.is_none())
            && self.deferred()?.deletes.len() < DELETES_MAX;
        if !may_defer {
            return Ok(None);
        }
        let slice_slots = self.deferred_deletes_min.div_ceil(SLICES_MIN);
        let Some(plan) = Deferral::plan(&*self, write, slice_slots)? else {
            return Ok(None);
        };
        let conflicts = plan.apply_immediate(self, additions)?;
        let root = SlotName::root(&operation.collection, &operation.key);
        self.store_slices(&root, entry.dot, plan.visible(), plan.slices())?;

        if let Some(index) = index {
            let mut moved = Vec::<Moved>::new();
            for path in plan.visible() {
                moved.extend(Moved::of(None, path, &self.slot(&root.at(path.clone()))?));
            }
            self.delete_rows(index, &root.key)?;
            self.delete_summary(index, &root.key)?;
            self.move_elements(index, &root.key, &moved)?;
        }
        Ok(Some(conflicts))
    }

    /// See [`atoll_core::state::WriteState::defer_clearing`].
    pub(super) fn defer_fields(
        &mut self,
        write: EntryWrite<'_>,
        object: &SlotName,
    ) -> Result<bool, StoreError> {
        let Some(catalog) = self.catalog.clone() else {
            return Ok(false);
        };
        let spec = catalog.collections.get(&object.collection);
        let Some(spec) = spec.filter(|spec| spec.data_type == DataType::Document) else {
            return Ok(false);
        };
        let list = self.deferred()?;
        // The same operation may already have deferred another object.
        if write.entry.dot.replica.is_majority()
            || list.deletes.len() >= DELETES_MAX
            || list.of(object).is_some()
        {
            return Ok(false);
        }
        // A guarded field is indexed even if its object is gone.
        let indexed: Vec<&Path> = catalog
            .indexes
            .iter()
            .filter(|index| index.collection == object.collection)
            .map(|index| &index.field.path)
            .chain(spec.guarded_field())
            .collect();
        let slice_slots = self.deferred_deletes_min.div_ceil(SLICES_MIN);
        let plan = Clearing::plan(&*self, write, object, &indexed, slice_slots)?;
        let Some(plan) = plan.filter(|plan| plan.deferred_slots() >= self.deferred_deletes_min)
        else {
            return Ok(false);
        };
        plan.apply_immediate(self)?;
        self.store_slices(object, write.entry.dot, plan.visible(), plan.slices())?;
        Ok(true)
    }

    /// Hides the slots below `object`, except the `visible` ones, until the slices of the entry `dot` are applied.
    fn store_slices<'p>(
        &mut self,
        object: &SlotName,
        dot: Dot,
        visible: impl Iterator<Item = &'p Path>,
        slices: impl Iterator<Item = (Path, Entry)>,
    ) -> Result<(), StoreError> {
        self.spill()?;
        let (mut list, mut batch) = (self.deferred()?, Batch::new());
        for (last, slice) in slices {
            let key = deferred::slice_key(&slot_key::encode(&object.at(last)));
            batch.put(Family::Meta, &key, &wire::encode_entry(&slice));
            self.base.write(take(&mut batch))?;
        }
        list.deletes.push(Delete {
            root: slot_key::encode(&object.at(Path::root())).into(),
            visible: visible.map(Path::bytes).collect(),
            entry: Bytes::copy_from_slice(&log_index::key(dot)),
            object: object.path.bytes(),
        });
        list.write(&mut batch);
        self.base.write(batch)?;
        self.may_have_deferred = true;
        Ok(())
    }

    /// Discards the deletes of the keys whose slots begin with `prefix`.
    pub(super) fn discard_deletes(
        &self,
        prefix: &[u8],
        batch: &mut Batch,
    ) -> Result<(), StoreError> {
        let mut list = self.deferred()?;
        let before = list.deletes.len();
        list.deletes
            .retain(|delete| !delete.root.starts_with(prefix));
        if list.deletes.len() < before {
            let slices = deferred::slice_key(prefix);
            batch.delete_range(Family::Meta, &slices, &end_of(&slices));
            list.write(batch);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::{Level, ReplicaId, SlotWrite, Timestamp, VersionVector};

    use super::*;
    use crate::engine::{Engine as _, MemoryEngine};
    use crate::transaction::Limits;

    #[test]
    fn a_slice_leaves_no_decoded_slot_that_could_move_the_end_of_a_page() {
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let field = root.at(Path::root().child(b"f"));
        let entry = |origin: u64, write: SlotWrite| Entry {
            operations: vec![root.operation(vec![write])],
            ..Entry::next(
                ReplicaId(origin),
                &VersionVector::new(),
                Timestamp(0),
                Timestamp(1),
                Level::NEWEST,
            )
        };
        let path = || field.path.clone();
        let slice = entry(1, SlotWrite::Drop { path: path() });
        let (engine, mut batch) = (MemoryEngine::default(), Batch::new());
        let key = deferred::slice_key(&slot_key::encode(&field));
        batch.put(Family::Meta, &key, &wire::encode_entry(&slice));
        engine.commit(&batch).unwrap();

        let mut tx = Transaction::new(&engine, 0);
        tx.limit(Limits::DEFAULT, Some(&engine));
        // A concurrent version keeps the removal from bypassing the cache.
        let concurrent = entry(2, SlotWrite::Mark { path: path() });
        atoll_core::apply::apply(&mut tx, &concurrent).unwrap();
        assert!(!tx.apply_next_slice(&slot_key::encode(&root)).unwrap());
        assert_eq!(tx.slots.borrow().bytes(), 0);
        assert!(tx.slot(&field).unwrap().has_live_sibling());
    }
}
