//! Stores the slices of a large delete, and applies them later. See docs/develop/large-keys.md.
//!
//! Invariants: reads show the slots [as they will be](crate::preview), and a slot gets its slices before any other change. Indexes
//! have their final state from the start. The records change only in the overlay and after a spill, so a rollback undoes them together
//! with the slots.

use std::collections::VecDeque;
use std::mem::{replace, take};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::apply::{EntryWrite, NewSlice, Survivors, slot_share};
use atoll_core::slot::{HistoryEnd, Superseded};
use atoll_core::state::{ReadState as _, SlotName, WriteState as _};
use atoll_core::{CollectionName, Key, Path, Slot, wire};

use super::{Moved, Transaction};
use crate::compare::after;
use crate::engine::{Batch, Direction, Family, Read as _, flow};
use crate::error::StoreError;
use crate::preview::Preview;
use crate::records::deferred::{self, Deferred, Delete, Range};
use crate::records::index::end_of;
use crate::records::{log_index, slot_key};

// Stored bytes depend on these numbers.
/// The number of removals, or of slots below an object, from which a delete is deferred.
pub(crate) const DEFERRED_DELETES_MIN: usize = 8192;
/// The number of steps in a delete of that size.
const STEPS_MIN: usize = 4;
/// Readers decode the whole list, so the deletes of further keys apply at once.
const DELETES_MAX: usize = 64;
/// Of the slices for one slot, all of which a reader applies.
const DEPTH_MAX: u32 = 8;
/// The oldest delete holds back log truncation, so later ones get at most this many background steps in a row.
const OVERTAKES_MAX: u32 = 3;
/// What one entry may spend on applying the slices of single slots, each of which copies its frames. Beyond that, finishing the key
/// costs less.
const SINGLE_BYTES_MAX: usize = 8 << 20;
const SINGLE_OVERHEAD_BYTES: usize = 256;

static NOTHING_DEFERRED: Deferred = Deferred {
    deletes: Vec::new(),
};

impl Transaction<'_> {
    pub(crate) fn deferred(&self) -> Result<&Deferred, StoreError> {
        if self.may_have_deferred {
            self.preview.deferred(&self.base)
        } else {
            Ok(&NOTHING_DEFERRED)
        }
    }

    /// Precedes any use of a key's records that bypasses [`ReadState`](atoll_core::state::ReadState).
    pub(crate) fn finish_delete(
        &mut self,
        collection: &CollectionName,
        key: &Key,
    ) -> Result<(), StoreError> {
        self.advance_deletes([(collection, key)], usize::MAX)
            .map(drop)
    }

    pub(crate) fn finish_all_deletes(&mut self) -> Result<(), StoreError> {
        for delete in self.deferred()?.deletes.clone() {
            while self.continue_delete(&delete.root)? {}
        }
        Ok(())
    }

    /// Takes at most `steps_max` steps for these keys. Returns whether no slices remain.
    pub(crate) fn advance_deletes<'k>(
        &mut self,
        keys: impl IntoIterator<Item = (&'k CollectionName, &'k Key)>,
        mut steps_max: usize,
    ) -> Result<bool, StoreError> {
        if self.deferred()?.deletes.is_empty() {
            return Ok(true);
        }
        for (collection, key) in keys {
            let root = Bytes::from(slot_key::key_prefix(collection, key));
            while self.deferred()?.containing(&root).is_some() {
                if steps_max == 0 {
                    return Ok(false);
                }
                steps_max -= 1;
                self.continue_delete(&root)?;
            }
        }
        Ok(true)
    }

    /// One step of the oldest delete. One that drops elements may overtake it, because majority writes wait for those.
    /// Returns whether any key has further slices.
    pub(crate) fn continue_next_delete(&mut self) -> Result<bool, StoreError> {
        let mut list: Deferred = self.deferred()?.clone();
        let urgent: Option<usize> = list.deletes.iter().position(|delete| delete.has_drops);
        let Some(oldest) = list.deletes.first_mut() else {
            return Ok(false);
        };
        let next: usize = urgent
            .filter(|_| oldest.overtaken < OVERTAKES_MAX)
            .unwrap_or(0);
        oldest.overtaken = if next == 0 { 0 } else { oldest.overtaken + 1 };
        self.spill()?;
        self.store_list(&list)?;
        Ok(self.continue_delete(&list.deletes[next].root)? || list.deletes.len() > 1)
    }

    /// One step: applies the slices of the key's first unfinished slots. Returns whether the key has further slices.
    fn continue_delete(&mut self, root: &Bytes) -> Result<bool, StoreError> {
        self.apply_slices(root, root.clone(), &end_of(root).into())
    }

    /// See [`atoll_core::state::WriteState::apply_deferred`].
    pub(super) fn finish_slot(&mut self, at: &SlotName) -> Result<bool, StoreError> {
        // The caller's page may be older than the step that finished the whole key.
        let may_be_stale: bool = self.single_slice_bytes > SINGLE_BYTES_MAX;
        let Some(root) = self.deferred_root(at)? else {
            return Ok(may_be_stale);
        };
        if self.preview(at, &mut self.stored_slot(at)?)?.is_none() {
            return Ok(may_be_stale);
        }
        let key = Bytes::from(slot_key::encode(at));
        let section = self.preview.section(&self.base, &root, &key)?;
        let bytes: usize = SINGLE_OVERHEAD_BYTES + section.frame_bytes;
        self.spend(bytes);
        self.single_slice_bytes += bytes;
        if self.single_slice_bytes > SINGLE_BYTES_MAX {
            self.finish_delete(&at.collection, &at.key)?;
        } else {
            self.apply_slices(&root, key.clone(), &after(&key))?;
        }
        Ok(true)
    }

    /// Finishes a key whose slices drop elements. Otherwise no limit would count the scans that pass those, and a slice could outlast
    /// its slot and drop the element that the same entry adds there next.
    pub(crate) fn finish_drops(
        &mut self,
        collection: &CollectionName,
        key: &Key,
    ) -> Result<(), StoreError> {
        let list: &Deferred = self.deferred()?;
        if !list.deletes.is_empty()
            && list
                .of(&SlotName::root(collection, key))
                .is_some_and(|delete| delete.has_drops)
        {
            self.finish_delete(collection, key)?;
        }
        Ok(())
    }

    /// [`Preview::apply`] for a slot of this transaction.
    pub(super) fn preview(
        &self,
        at: &SlotName,
        slot: &mut Slot,
    ) -> Result<Option<Vec<Superseded>>, StoreError> {
        if !self.may_have_deferred {
            return Ok(None);
        }
        self.preview.apply(&self.base, at, slot)
    }

    /// The part of a slot's history that only its slices will store, in the order of a scan.
    pub(super) fn deferred_history(
        &self,
        at: &SlotName,
        end: HistoryEnd,
        seqs: (u64, u64),
        descending: bool,
    ) -> Result<VecDeque<Superseded>, StoreError> {
        if self.deferred_root(at)?.is_none() {
            return Ok(VecDeque::new());
        }
        let mut versions = self
            .preview(at, &mut self.stored_slot(at)?)?
            .unwrap_or_default();
        versions.retain(|one| {
            (one.class, one.dot.replica) == (end.class, end.last.replica)
                && (seqs.0..=seqs.1).contains(&one.dot.seq)
        });
        versions.sort_unstable_by_key(|one| one.dot.seq);
        if descending {
            versions.reverse();
        }
        Ok(versions.into())
    }

    /// See [`atoll_core::state::WriteState::may_defer`].
    pub(super) fn admit_slices(&mut self, write: EntryWrite<'_>) -> Result<bool, StoreError> {
        let root = write.operation.slot(&Path::root());
        let is_suitable = self.catalog.as_ref().is_some_and(|catalog| {
            let spec = catalog.collections.get(&root.collection);
            let index = catalog.mixed_index(&root.collection);
            spec.is_some_and(|spec| deferred::applies_to(spec.data_type))
                // Each part of an expiry would rebuild the whole index.
                && index.is_none_or(|index| index.building.is_none() && !write.operation.is_partial_expiry())
        });
        if !is_suitable {
            return Ok(false);
        }
        let list: &Deferred = self.deferred()?;
        let Some(delete) = list.of(&root) else {
            return Ok(list.deletes.len() < DELETES_MAX);
        };
        if delete.depth >= DEPTH_MAX {
            self.finish_delete(&root.collection, &root.key)?;
        }
        Ok(true)
    }

    /// See [`atoll_core::state::WriteState::defer`].
    pub(super) fn store_slices(
        &mut self,
        write: EntryWrite<'_>,
        slices: &mut dyn Iterator<Item = NewSlice>,
        survivors: Survivors,
    ) -> Result<(), StoreError> {
        self.spill()?;
        let at = write.operation.slot(&Path::root());
        let root = Bytes::from(slot_key::encode(&at));
        let (mut depth, mut has_drops) = (0_usize, false);
        for slice in slices {
            has_drops |= slice.has_drops;
            depth = depth.max(self.add_slice(&root, &slice)?);
        }
        let (depth, mut list) = (
            u32::try_from(depth).unwrap_or(u32::MAX),
            self.deferred()?.clone(),
        );
        match list.deletes.iter_mut().find(|delete| delete.root == root) {
            Some(delete) => {
                delete.depth = delete.depth.max(depth);
                delete.has_drops |= has_drops;
            }
            None => list.deletes.push(Delete {
                root,
                entry: Bytes::copy_from_slice(&log_index::key(write.entry.dot)),
                depth,
                has_drops,
                overtaken: 0,
            }),
        }
        self.store_list(&list)?;
        self.may_have_deferred = true;
        self.index_survivors(&at, survivors)
    }

    /// Must follow a spill.
    fn store_list(&mut self, list: &Deferred) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        list.write(&mut batch);
        self.base.write(batch)?;
        self.preview = Preview::default();
        Ok(())
    }

    /// Discards the deletes of a collection, whose slots begin with `prefix`. The caller writes `batch` next.
    pub(super) fn discard_deletes(
        &mut self,
        prefix: &[u8],
        batch: &mut Batch,
    ) -> Result<(), StoreError> {
        let mut list: Deferred = self.deferred()?.clone();
        let before = list.deletes.len();
        list.deletes
            .retain(|delete| !delete.root.starts_with(prefix));
        if list.deletes.len() < before {
            let slices = deferred::slice_key(prefix);
            batch.delete_range(Family::Meta, &slices, &end_of(&slices));
            list.write(batch);
            self.preview = Preview::default();
        }
        Ok(())
    }

    /// The stored key of the root, if a slot below it may lack a slice.
    fn deferred_root(&self, at: &SlotName) -> Result<Option<Bytes>, StoreError> {
        if at.path.is_root() {
            return Ok(None);
        }
        Ok(self.deferred()?.of(at).map(|delete| delete.root.clone()))
    }

    /// Adds a slice after the earlier ones of its slots. Returns the most slices that one of those slots now has.
    fn add_slice(&mut self, root: &Bytes, slice: &NewSlice) -> Result<usize, StoreError> {
        let key = |path: &Path| Bytes::from([&root[..], path.as_bytes()].concat());
        let mut from: Bytes = key(&slice.first).max(after(root));
        let to = Bytes::from(end_of(&key(&slice.last)));
        let (frame, mut depth) = (wire::encode_entry(&slice.entry), 0_usize);
        while from < to {
            let mut batch = Batch::new();
            let mut range = match Range::next(&self.base, root, &from)? {
                Some(stored) if stored.from <= from => stored.cut(&from, &to, &mut batch),
                later => Range {
                    from,
                    to: later.map_or_else(|| to.clone(), |later| later.from.min(to.clone())),
                    frames: Vec::new(),
                },
            };
            range.frames.push(frame.clone());
            (from, depth) = (range.to.clone(), depth.max(range.frames.len()));
            range.write(&mut batch);
            self.base.write(batch)?;
        }
        Ok(depth)
    }

    /// Gives the index of a Mixed key its final state.
    fn index_survivors(&mut self, root: &SlotName, survivors: Survivors) -> Result<(), StoreError> {
        let catalog = self.catalog.clone();
        let Some(index) = catalog
            .as_ref()
            .and_then(|catalog| catalog.mixed_index(&root.collection))
        else {
            return Ok(());
        };
        self.delete_rows(index, &root.key)?;
        let Some(paths) = survivors.into_paths() else {
            return self.index_key(index, &root.key);
        };
        let mut moved = Vec::<Moved>::new();
        for path in &paths {
            moved.extend(Moved::of(None, path, &self.slot(&root.at(path.clone()))?));
        }
        self.delete_summary(index, &root.key)?;
        self.move_elements(index, &root.key, &moved)
    }

    /// Applies the slices of one step's slots between `from` and `to`. Returns whether the key has further slices.
    fn apply_slices(
        &mut self,
        root: &Bytes,
        mut from: Bytes,
        to: &Bytes,
    ) -> Result<bool, StoreError> {
        self.spill()?;
        let mut list: Deferred = self.deferred()?.clone();
        // Slices work on the stored slots, and must not change an index a second time.
        let outer = (
            self.catalog.replace(Arc::default()),
            take(&mut self.mixed),
            replace(&mut self.may_have_deferred, false),
        );
        let mut room: usize = self.deferred_deletes_min.div_ceil(STEPS_MIN);
        while room > 0
            && from < to
            && let Some(stored) = Range::next(&self.base, root, &from)?
            && stored.from < to
        {
            let (start, end) = (from.max(stored.from.clone()), to.min(&stored.to));
            let (paths, end) = self.stored_paths(root, &start, end, &mut room)?;
            let mut batch = Batch::new();
            let range: Range = stored.cut(&start, &end, &mut batch);
            self.base.write(batch)?;
            for (position, slice) in range.slices()?.into_iter().enumerate() {
                // Pruning counts a slot's writes by spill, which must not depend on memory.
                if position > 0 {
                    self.spill()?;
                }
                slice.apply(self, &paths)?;
            }
            from = range.to;
        }
        // Expiry may read a part next, whose end must not depend on memory.
        self.spill()?;
        (self.catalog, self.mixed, self.may_have_deferred) = outer;
        self.preview = Preview::default();
        let has_more: bool = Range::next(&self.base, root, root)?.is_some();
        if !has_more {
            list.deletes.retain(|delete| delete.root != root);
            self.store_list(&list)?;
        }
        Ok(has_more)
    }

    /// The paths of the first slots of a range that fit into `room`, and where they end. No slot there may have changed since the
    /// last spill.
    fn stored_paths(
        &self,
        root: &[u8],
        from: &[u8],
        to: &Bytes,
        room: &mut usize,
    ) -> Result<(Vec<Path>, Bytes), StoreError> {
        let (mut paths, mut end) = (Vec::new(), to.clone());
        self.base.scan(
            Family::State,
            Bound::Included(from),
            Bound::Excluded(to),
            Direction::Forward,
            &mut |key, record| {
                if *room == 0 {
                    end = Bytes::copy_from_slice(key);
                    return flow(false);
                }
                *room = room.saturating_sub(slot_share(key.len() + record.len()));
                paths.push(slot_key::decode_path(&key[root.len()..]));
                flow(true)
            },
        )?;
        if paths.is_empty() {
            *room -= 1;
        }
        Ok((paths.into_iter().collect::<Result<Vec<Path>, _>>()?, end))
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::{Entry, Level, ReplicaId, SlotWrite, Timestamp, VersionVector};

    use super::*;
    use crate::engine::{Engine as _, MemoryEngine};
    use crate::transaction::Limits;

    #[test]
    fn a_step_leaves_no_decoded_slot_that_could_move_the_end_of_a_page() {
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
        let (engine, mut batch) = (MemoryEngine::default(), Batch::new());
        let from = Bytes::from(slot_key::encode(&field));
        let range = Range {
            to: after(&from),
            from,
            frames: vec![wire::encode_entry(&entry(
                1,
                SlotWrite::Drop { path: path() },
            ))],
        };
        range.write(&mut batch);
        engine.commit(&batch).unwrap();

        let mut tx = Transaction::new(&engine, 0);
        tx.limit(Limits::DEFAULT, Some(&engine));
        // A concurrent version keeps the removal from bypassing the cache.
        let concurrent = entry(2, SlotWrite::Mark { path: path() });
        atoll_core::apply::apply(&mut tx, &concurrent).unwrap();
        assert!(!tx.continue_delete(&slot_key::encode(&root).into()).unwrap());
        assert_eq!(tx.slots.borrow().bytes(), 0);
        assert!(tx.slot(&field).unwrap().has_live_sibling());
    }
}
