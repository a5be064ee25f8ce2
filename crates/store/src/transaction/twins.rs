//! Records [twins](atoll_core::retries) as they arrive, and collects the slots in which one may have to be retracted.

use std::collections::{BTreeMap, BTreeSet};

use atoll_core::counter::Discount;
use atoll_core::entry::{IndexedEntry, Scope};
use atoll_core::extent::READ_WORK;
use atoll_core::idempotency::Application;
use atoll_core::retries::{self, Addition, Generation, Retraction, Twin, TwinState, Twinned};
use atoll_core::state::{ReadState, SlotName, WriteState};
use atoll_core::text::{self, Notice};
use atoll_core::{
    CollectionName, DataType, Dot, Entry, Operation, Path, SlotWrite, VersionVector, apply,
};

use super::{ScratchSet, Transaction};
use crate::error::StoreError;
use crate::records::{discounts, pending_repair, slot_key, twins};

#[derive(Default)]
pub(super) struct Twins {
    /// Caches [`twins::VECTOR`]. A write whose context covers the vector replaces all twins by itself.
    vector: Option<VersionVector>,
    /// The keys of the last entry's slots that need a check.
    unchecked: ScratchSet,
    /// That entry's dot, unless it resets a counter.
    only: Option<Dot>,
}

impl Transaction<'_> {
    /// Remembers an applied entry under its idempotency key, and counts its request once.
    pub(crate) fn admit(
        &mut self,
        entry: &Entry,
        is_local: bool,
        is_stock: impl Fn(&CollectionName) -> bool,
    ) -> Result<(), StoreError> {
        let has_twins = self.link_twins(entry, is_stock)?;
        self.twins.unchecked.clear();
        self.twins.only = Some(entry.version_dot());
        let mut scanned = BTreeSet::<SlotName>::new();
        for operation in &entry.operations {
            let context = operation.context.as_ref().unwrap_or(&entry.dependencies);
            // A compaction that has seen all twins may still have missed their retraction.
            if text::compacts(operation)
                && !self.twin_vector()?.is_empty()
                && let Some(piece) = operation.writes.last()
            {
                self.note_unchecked(&operation.slot(piece.path()))?;
            }
            // The origin may have lacked a write that must not expire with the mark.
            if !is_local && operation.keeps_mark() {
                self.finish_delete(&operation.collection, &operation.key)?;
                self.note_unchecked(&operation.slot(&Path::root()))?;
            }
            let has_seen_all = (is_local && operation.context.is_none())
                || context.covers_all(self.twin_vector()?);
            if has_seen_all || self.is_void(entry, operation) {
                continue;
            }
            self.finish_delete(&operation.collection, &operation.key)?;
            let deletes_text =
                !operation.is_retraction() && matches!(Notice::of(operation), Some(Notice::Delete));
            for write in operation.writes.stream() {
                let write = &*write;
                let at = operation.slot(write.path());
                let reaches_below = deletes_text
                    || matches!(
                        write,
                        SlotWrite::Sweep { .. }
                            | SlotWrite::DropElements { .. }
                            | SlotWrite::Assign { clear: true, .. }
                    );
                if reaches_below && (!at.path.is_root() || scanned.insert(at.clone())) {
                    self.with_pages_below(&at, |tx, page| {
                        for (path, slot) in page {
                            if !(slot.siblings.is_empty() && slot.counter.is_empty()) {
                                tx.note_unchecked(&at.at(path))?;
                            }
                        }
                        Ok(())
                    })?;
                }
                if matches!(write, SlotWrite::Reset { .. }) {
                    self.twins.only = None;
                }
                if has_twins || !matches!(write, SlotWrite::Add { .. }) {
                    self.note_unchecked(&at)?;
                }
            }
        }
        Ok(())
    }

    fn note_unchecked(&mut self, at: &SlotName) -> Result<(), StoreError> {
        self.twins.unchecked.insert(slot_key::encode(at));
        Ok(self
            .scratch
            .spill_if_large(&mut self.twins.unchecked, &self.base)?)
    }

    /// The arguments of [`retries::retractions`] for the last admitted entry.
    pub(crate) fn take_unchecked(&mut self) -> (ScratchSet, Option<Dot>) {
        (std::mem::take(&mut self.twins.unchecked), self.twins.only)
    }

    /// Makes a carrier count its request once. Its origin decides, because other regions may no longer know the twins.
    pub(crate) fn add_discounts(&mut self, carrier: &mut Entry) -> Result<(), StoreError> {
        let Some(named) = &carrier.idempotency else {
            return Ok(());
        };
        // The carrier loses all of a key's additions or none. A retraction for each could make it too large for a link.
        let (own, mut lost_keys) = (carrier.version_dot(), BTreeSet::<SlotName>::new());
        let mut retractions = BTreeMap::<SlotName, Vec<SlotWrite>>::new();
        let mut note = |(at, discount): Addition| {
            let root = at.at(Path::root());
            if Dot::new(discount.replica, discount.position.seq) == own {
                lost_keys.insert(root);
            } else {
                let write = Retraction::Addition(discount).write(&at);
                retractions.entry(root).or_default().push(write);
            }
        };
        for addition in self.superseded_restores(carrier, carrier.seen())? {
            note(addition);
        }
        let known = self.applications(&named.key)?.0.iter();
        let known = known.filter(|one| {
            one.request == named.request && one.counts && !carrier.seen().covers(one.dot)
        });
        for (twin, mut stock) in Vec::from_iter(known.map(|one| (one.as_twin(), one.stock.clone())))
        {
            stock.retain(|(at, _)| !self.drops.have_taken(&at.collection, twin.dot));
            for addition in retries::uncounted(self, carrier, &twin, &stock)? {
                note(addition);
            }
        }
        for operation in carrier.operations.iter_mut().rev() {
            let root = operation.slot(&Path::root());
            operation.merging.is_discounted = lost_keys.contains(&root);
            if let Some(writes) = retractions.remove(&root) {
                operation.writes.surround(None, writes);
            }
        }
        Ok(())
    }

    /// If the entry is a restore, compares it with the restores outside `seen`, and returns the additions that lose.
    fn superseded_restores(
        &self,
        entry: &Entry,
        seen: &VersionVector,
    ) -> Result<Vec<Addition>, StoreError> {
        let mut lost = Vec::new();
        if let Some(named) = &entry.idempotency
            && let Some(generation) = Generation::of(named.request)
        {
            let known = self.read_applications(&named.key)?.0;
            for other in known.iter().filter(|one| !seen.covers(one.dot)) {
                lost.extend(generation.superseded(self, entry, other)?);
            }
        }
        Ok(lost)
    }

    /// Whether an operation that is not applied yet has seen a twin of the write `other`, or that write has seen a twin
    /// of the operation. The two are then not concurrent. `other` must have written the same key.
    pub(crate) fn is_ordered_by_twins(
        &self,
        entry: &Entry,
        operation: &Operation,
        other: Dot,
    ) -> Result<bool, StoreError> {
        let context = operation.context.as_ref().unwrap_or(&entry.dependencies);
        // A mark can be kept after its twin was deleted. A write without an expiry then needs an objection to that mark.
        if operation.expires.is_some()
            && self
                .twins(other)?
                .iter()
                .any(|twin| context.covers(twin.dot))
        {
            return Ok(true);
        }
        let Some(named) = &entry.idempotency else {
            return Ok(false);
        };
        let mut seen = self
            .context_of(&operation.slot(&Path::root()), other)?
            .unwrap_or_default();
        seen.raise(other);
        let mut known = self.read_applications(&named.key)?.0.into_iter();
        Ok(known.any(|one| {
            one.request == named.request && seen.covers(one.dot) && !entry.seen().covers(one.dot)
        }))
    }

    /// Returns whether the entry has twins.
    fn link_twins(
        &mut self,
        entry: &Entry,
        is_stock: impl Fn(&CollectionName) -> bool,
    ) -> Result<bool, StoreError> {
        let Some(named) = &entry.idempotency else {
            return Ok(false);
        };
        let mut new = Application::of(entry, named.request);
        for operation in &entry.operations {
            if self.is_void(entry, operation) && !new.voided.contains(&operation.collection) {
                new.voided.push(operation.collection.clone());
            }
        }
        let is_restore = Generation::of(named.request).is_some();
        let superseded = self.superseded_restores(entry, &entry.dependencies)?;
        if is_restore {
            new.stock = retries::additions(self, entry);
        } else if new.counts && entry.operations.iter().any(|one| is_stock(&one.collection)) {
            new.stock = retries::additions_in(self, entry, |one| is_stock(&one.collection));
        }
        self.keys.count_memory(&new);
        let (own, mut found) = (new.as_twin(), Vec::new());
        let known = self.applications(&named.key)?;
        for other in &mut known.0 {
            // A no-op is logged only if no copy is known, and its carrier has no context to say so.
            if other.request == named.request && (new.is_noop || !entry.seen().covers(other.dot)) {
                (other.has_twins, new.has_twins) = (true, true);
                found.push((other.as_twin(), other.counts && new.counts));
            }
        }
        known.insert(new);
        if entry.returns.is_some_and(|returned| returned.repeats) {
            apply::discount(self, entry)?;
            if !self.first_records(pending_repair::PREFIX, 1)?.is_empty() {
                for (at, discount) in retries::additions(self, entry) {
                    self.stage_if_pending(&at, &discount)?;
                    self.spill_if_large()?;
                }
            }
        }
        self.discount_all(superseded)?;
        let has_twins = !found.is_empty();
        for (twin, both_count) in found {
            // Retractions assume that a twin that has left the log wrote the same values, and restores need not.
            if !is_restore || entry.returns.is_none() {
                self.link(own.dot, twin.clone())?;
                self.link(twin.dot, own.clone())?;
            }
            // A concurrent twin is not stable, so every region has it and derives the same discounts.
            if both_count && !entry.dependencies.covers(twin.dot) {
                let uncounted = retries::uncounted(self, entry, &twin, &[])?;
                self.discount_all(uncounted)?;
            }
        }
        Ok(has_twins)
    }

    fn discount_all(
        &mut self,
        additions: impl IntoIterator<Item = Addition>,
    ) -> Result<(), StoreError> {
        for (at, discount) in additions {
            self.stage_if_pending(&at, &discount)?;
            self.apply_deferred(&at)?;
            let mut slot = self.slot(&at)?;
            slot.discount_if_present(discount);
            self.put_counter(&at, slot)?;
            self.spill_if_large()?;
        }
        Ok(())
    }

    fn link(&mut self, dot: Dot, twin: Twin) -> Result<(), StoreError> {
        let mut all = self.twins(dot)?;
        all.push(twin);
        all.sort_unstable_by_key(|one| one.dot);
        self.set_record(twins::key(dot), Some(twins::encode(&all)));
        let vector = self.twin_vector()?;
        vector.raise(dot);
        let record = twins::encode_vector(vector);
        self.set_record(twins::VECTOR.to_vec(), Some(record));
        Ok(())
    }

    fn twin_vector(&mut self) -> Result<&mut VersionVector, StoreError> {
        if self.twins.vector.is_none() {
            self.twins.vector = self
                .record(twins::VECTOR)?
                .map(twins::decode_vector)
                .transpose()?;
        }
        Ok(self.twins.vector.get_or_insert_default())
    }
}

impl TwinState for Transaction<'_> {
    fn holds_documents(&self, collection: &CollectionName) -> bool {
        let spec = self
            .catalog
            .as_ref()
            .and_then(|catalog| catalog.collections.get(collection));
        spec.is_some_and(|spec| spec.data_type == DataType::Document)
    }

    fn count_reads(&self, records: usize) {
        self.spend(records * READ_WORK);
    }

    fn twins(&self, dot: Dot) -> Result<Vec<Twin>, StoreError> {
        if self
            .twins
            .vector
            .as_ref()
            .is_some_and(|all| !all.covers(dot))
        {
            return Ok(Vec::new());
        }
        let record = self.record(&twins::key(dot))?;
        Ok(record.map(twins::decode).transpose()?.unwrap_or_default())
    }

    fn twins_page(&self, from: Dot, count: usize) -> Result<Vec<Twinned>, StoreError> {
        let mut all = Vec::new();
        for (rest, record) in
            self.records_from(&twins::prefix(from.replica), &twins::key(from), count)?
        {
            all.push((
                Dot::new(from.replica, twins::decode_seq(&rest)?),
                twins::decode(record)?,
            ));
        }
        Ok(all)
    }

    fn read_entry<T>(
        &self,
        dot: Dot,
        scope: Scope<'_>,
        read: impl FnOnce(&IndexedEntry) -> T,
    ) -> Result<Option<T>, StoreError> {
        let mut entries = self.entries.borrow_mut();
        entries.read(&self.base, dot, scope, read)
    }

    fn external_discounts(&self, at: &SlotName, dot: Dot) -> Result<Vec<Discount>, StoreError> {
        let mut all = Vec::<Discount>::new();
        for (_, record) in self.first_records(&discounts::entry_prefix(at, dot), usize::MAX)? {
            match discounts::decode(&record) {
                Ok(discount) => all.push(discount),
                // The addition is retracted again, which changes nothing.
                Err(_) if self.slots.borrow().damage.is_tolerated => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(all)
    }

    fn may_be_dropped(&self, collection: &CollectionName, twin: &Twin) -> bool {
        self.drops.have_taken(collection, twin.dot) || twin.voided.contains(collection)
    }
}
