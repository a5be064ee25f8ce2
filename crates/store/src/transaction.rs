//! Transaction: what one applied group changes, over what the engine holds.
//!
//! Slots and ledger rows are decoded once per group and encoded once, however often the group touches
//! them, unless it is large and has to [`spill`]. Nothing reaches the engine before [`Transaction::into_batch`]; an entry that is refused half-way
//! is rolled back alone. What a command does depends on the commands before it and never on which of
//! them share its group: nodes of one region group the same log differently.

mod abridging;
mod below;
mod bulk;
mod bulk_drop;
mod bulk_remove;
mod deferred;
mod discounts;
mod due;
mod entries;
mod excerpts;
mod forgotten;
mod idempotency;
mod index;
mod ledger_changes;
mod ledger_values;
mod list_additions;
mod mixed;
mod overlay;
mod parked;
mod prune;
mod read_ahead;
mod records;
mod rescans;
mod resolution;
mod resolved;
mod scratch;
mod slots;
mod spill;
mod trim;
mod twins;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use std::sync::Arc;

use atoll_core::apply::{ClearedObjects, EntryWrite, NewSlice, Survivors};
use atoll_core::content::Content;
use atoll_core::drops::Drops;
use atoll_core::entry::Scope;
use atoll_core::expiry::Expires;
use atoll_core::lifetime::Outlived;
use atoll_core::retries::TwinState as _;
use atoll_core::slot::{HistoryEnd, Superseded};
use atoll_core::state::{
    BULK_DELETES_MIN, ConflictId, LedgerRow, ReadState, Remove, SlotName, SlotPage, WriteState,
};
use atoll_core::types::mixed::hidden_increments;
use atoll_core::{Dot, Entry, Level, Path, Slot, Timestamp, Version, VersionVector};

pub(crate) use self::below::PAGE_BYTES;
pub(crate) use self::deferred::DEFERRED_DELETES_MIN;
pub(crate) use self::due::{Horizon, Look};
pub(crate) use self::idempotency::{KEYS_A_CALL, Retention};
pub(crate) use self::index::Review;
pub(crate) use self::mixed::Moved;
pub(crate) use self::overlay::Changes;
use self::overlay::Overlay;
pub(crate) use self::parked::Parked;
pub(crate) use self::scratch::ScratchSet;
pub(crate) use self::slots::Damage;
pub(crate) use self::spill::{ITEM_BYTES, Limits};
use crate::catalog::Catalog;
use crate::engine::{Batch, Direction, Family, Read, flow};
use crate::error::StoreError;
use crate::preview::Preview;
use crate::records::ledger_row::{self, KeptRow};
use crate::records::{inline_history, slot_key, superseded};

/// The changes of one group.
pub(crate) struct Transaction<'a> {
    base: Overlay<'a>,
    decoded_bytes_max: usize,
    /// The memory of changed records, and of keys and values that [`ITEM_BYTES`] does not cover.
    record_bytes: usize,
    /// By how much the spilled changes have grown the ledger.
    spilled_growth: i64,
    pub(crate) scratch: scratch::Scratch,
    /// The IDs of the group's new ledger rows, including some that were removed or rolled back.
    fresh_rows: ScratchSet,
    /// Set while an entry is applied, so that a spill can update the indexes of Mixed keys.
    pub(crate) catalog: Option<Arc<Catalog>>,
    /// The lists, sorted sets and streams that may have got elements.
    pub(crate) pushed: Vec<SlotName>,
    /// Of the current command. `None` in a draft that is thrown away.
    pub(crate) first_arrival: Option<u64>,
    /// As the catalog has them.
    pub(crate) drops: Arc<Drops>,
    /// The entries before the current one. `None` while the region drafts an entry, which depends on them all.
    pub(crate) applied: Option<VersionVector>,
    /// The entry of which a further operation is being drafted. From level 10.
    extended_draft: Option<Dot>,
    pub(crate) bulk_deletes_min: usize,
    pub(crate) deferred_deletes_min: usize,
    /// `false` spares each write the lookup of deferred deletes.
    pub(crate) may_have_deferred: bool,
    preview: Preview,
    /// What the current entry has spent on applying the slices of single slots.
    single_slice_bytes: usize,
    /// The most versions in a slot that the current entry has stored. Bulk writes and slices add no sibling to a slot.
    pub(crate) most_siblings: usize,
    /// The bytes of history that a slot may hold. 0 before level 10.
    pub(crate) inline_history_max: usize,
    /// The region's feature level. Only apply sets it.
    pub(crate) level: Level,
    /// The work of the current command. A rollback does not undo it.
    pub(crate) spent: Cell<usize>,
    /// Set once the entry at hand has spilled.
    before_entry: Option<spill::Mark>,
    /// The leader's clock when it proposed: when new ledger rows were seen here.
    now_ms: u64,
    slots: RefCell<slots::Slots>,
    history: BTreeMap<Vec<u8>, Option<Superseded>>,
    ledger: RefCell<HashMap<ConflictId, CachedRow>>,
    entries: RefCell<entries::Entries>,
    list_additions: RefCell<list_additions::ListAdditions>,
    keys: idempotency::Keys,
    twins: twins::Twins,
    values: ledger_values::Values,
    due: due::Due,
    forgotten: forgotten::Collections,
    records: records::Records,
    pub(crate) mixed: mixed::Before,
    /// The keys of the slots in which the current entry may have hidden increments.
    pub(crate) hidden_increments: ScratchSet,
    undo: Vec<Undo>,
    /// The versions with a conflict that the current entry has replaced.
    replaced: ScratchSet,
}

#[derive(Clone)]
struct CachedRow {
    /// The row as it is now, if it still is there.
    kept: Option<KeptRow>,
    detected: Timestamp,
    /// Whether the engine has it.
    stored: bool,
    changed: bool,
}

enum Undo {
    Slot(slots::Replaced),
    Record(Vec<u8>, Option<Option<Vec<u8>>>),
    History(Vec<u8>, Option<Box<Option<Superseded>>>),
    Ledger(ConflictId, Option<Box<CachedRow>>),
}

impl<'a> Transaction<'a> {
    pub(crate) fn new(base: &'a dyn Read, now_ms: u64) -> Self {
        Transaction {
            base: Overlay::new(base),
            decoded_bytes_max: Limits::DEFAULT.decoded_bytes,
            record_bytes: 0,
            spilled_growth: 0,
            scratch: scratch::Scratch::default(),
            fresh_rows: ScratchSet::default(),
            catalog: None,
            pushed: Vec::new(),
            first_arrival: None,
            drops: Arc::default(),
            applied: None,
            extended_draft: None,
            bulk_deletes_min: BULK_DELETES_MIN,
            deferred_deletes_min: usize::MAX,
            may_have_deferred: true,
            preview: Preview::default(),
            single_slice_bytes: 0,
            most_siblings: 0,
            inline_history_max: 0,
            level: Level::FIRST,
            spent: Cell::new(0),
            before_entry: None,
            now_ms,
            slots: RefCell::default(),
            history: BTreeMap::new(),
            ledger: RefCell::default(),
            entries: RefCell::default(),
            list_additions: RefCell::default(),
            keys: idempotency::Keys::default(),
            twins: twins::Twins::default(),
            values: ledger_values::Values::default(),
            due: due::Due::default(),
            forgotten: forgotten::Collections::default(),
            records: records::Records::default(),
            mixed: BTreeMap::new(),
            hidden_increments: ScratchSet::default(),
            undo: Vec::new(),
            replaced: ScratchSet::default(),
        }
    }

    /// What new ledger rows note as the time at which they were seen here.
    pub(crate) fn set_now(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
    }

    /// Slots get a checksum from now on.
    pub(crate) fn add_checksums(&mut self) {
        self.slots.get_mut().has_checksums = true;
    }

    pub(crate) fn damage(&mut self) -> &mut Damage {
        &mut self.slots.get_mut().damage
    }

    /// When the key of a root slot expires. Of a damaged one that is not known.
    pub(crate) fn expires(&mut self, root: &SlotName) -> Result<Option<Expires>, StoreError> {
        self.spill_if_large()?;
        let slot = self.slots.get_mut().get(&self.base, root)?;
        Ok(slot.expires().filter(|_| !slot.is_damaged))
    }

    /// The outlived part of a key, and when the rest expires.
    pub(crate) fn expiries(
        &mut self,
        root: &SlotName,
        now_ms: u64,
    ) -> Result<(Option<Outlived>, Option<Expires>), StoreError> {
        self.spill_if_large()?;
        let slot = self.slots.get_mut().get(&self.base, root)?;
        let Some(outlived) = slot.outlived(now_ms) else {
            return Ok((None, slot.expires().filter(|_| !slot.is_damaged)));
        };
        let mut rest = slot.clone();
        outlived.hide(&root.path, &mut rest);
        Ok((Some(outlived), rest.expires()))
    }

    /// Starts an entry: what follows can be rolled back.
    pub(crate) fn begin(&mut self) {
        self.forbid_rollback();
        self.single_slice_bytes = 0;
        self.most_siblings = 0;
        self.hidden_increments.clear();
        self.mixed.clear();
        self.values.fresh.clear();
        self.replaced.clear();
    }

    /// Applies the next operation of a draft. `cleared` lasts as long as the draft.
    pub(crate) fn draft(
        &mut self,
        write: EntryWrite<'_>,
        cleared: &mut ClearedObjects,
        index: &mut u32,
    ) -> Result<(), StoreError> {
        let entry: &Entry = write.entry;
        if entry.level < Level::SHORT_DRAFTS || entry.operations.is_empty() {
            return write.apply(self, index).map(drop);
        }
        self.extended_draft = Some(entry.dot);
        let applied: Result<(), StoreError> = cleared.apply(self, write, index);
        self.extended_draft = None;
        applied
    }

    /// Takes back everything since [`Transaction::begin`].
    pub(crate) fn roll_back(&mut self) {
        self.single_slice_bytes = 0;
        self.values.fresh.clear();
        self.mixed.clear();
        self.replaced.clear();
        while let Some(mut step) = self.undo.pop() {
            self.swap(&mut step);
            if matches!(step, Undo::Slot(_)) {
                self.slots.get_mut().forget_last_write();
            }
        }
        self.roll_back_spill();
    }

    /// Takes a step back. The step then holds what it takes to do it again.
    fn swap(&mut self, step: &mut Undo) {
        match step {
            Undo::Slot(replaced) => self.slots.get_mut().swap(replaced),
            Undo::Record(key, other) => {
                *other = match other.take() {
                    Some(record) => self.records.changes.insert(key.clone(), record),
                    None => self.records.changes.remove(key),
                };
            }
            Undo::History(key, other) => {
                let taken = match other.take() {
                    Some(version) => self.history.insert(key.clone(), *version),
                    None => self.history.remove(key),
                };
                *other = taken.map(Box::new);
            }
            Undo::Ledger(id, other) => {
                let taken = match other.take() {
                    Some(row) => self.ledger.get_mut().insert(*id, *row),
                    None => self.ledger.get_mut().remove(id),
                };
                *other = taken.map(Box::new);
            }
        }
    }

    /// Keeps an entry of this group at hand for [`ReadState::context_of`].
    pub(crate) fn remember(&mut self, entry: Entry) {
        self.entries.get_mut().add(entry);
        self.list_additions.take();
    }

    /// Undoes [`Transaction::remember`].
    pub(crate) fn forget_entry(&mut self, dot: Dot) {
        self.entries.get_mut().remove(dot);
        self.list_additions.take();
    }

    /// A slot without the [slices](deferred) that it still lacks.
    fn stored_slot(&self, at: &SlotName) -> Result<Slot, StoreError> {
        if self.is_large() {
            return self.slots.borrow_mut().peek(&self.base, at);
        }
        self.slots.borrow_mut().get(&self.base, at).cloned()
    }

    /// A ledger row, without keeping it at hand.
    fn peek_row(&self, id: ConflictId) -> Result<Option<LedgerRow>, StoreError> {
        let kept = match self.ledger.borrow().get(&id) {
            Some(cached) => cached.kept.clone(),
            None => ledger_row::read(&self.base, id)?,
        };
        Ok(kept.map(|kept| kept.row))
    }

    /// By how much the number of ledger rows grew.
    pub(crate) fn ledger_growth(&mut self) -> i64 {
        self.decoded_ledger_growth() + self.spilled_growth
    }

    fn decoded_ledger_growth(&mut self) -> i64 {
        let rows = self.ledger.get_mut().values();
        rows.map(|row| i64::from(row.kept.is_some()) - i64::from(row.stored))
            .sum()
    }

    /// Writes the decoded changes into `batch`, and returns the spilled ones, which precede them.
    pub(crate) fn into_batch(mut self, batch: &mut Batch) -> Result<Overlay<'a>, StoreError> {
        self.forget_notes()?;
        self.encode(batch);
        self.keys.into_batch(batch);
        self.forgotten.into_batch(batch);
        Ok(self.base)
    }

    /// Encodes the changes that can spill.
    fn encode(&mut self, batch: &mut Batch) {
        self.slots.get_mut().write(batch);
        for (key, version) in &self.history {
            superseded::write(key, version.as_ref(), batch);
        }
        let has_spilled = self.has_spilled();
        for (&id, row) in &*self.ledger.get_mut() {
            let (key, id_key) = (ledger_row::key(row.detected, id), ledger_row::id_key(id));
            // An entry's first spill also writes the rows as they were before the entry.
            let may_be_stored = row.stored || has_spilled;
            self.values.write(id, row, may_be_stored, batch);
            match &row.kept {
                Some(kept) if row.changed => {
                    batch.put(Family::Ledger, &key, &ledger_row::encode(kept));
                    if !row.stored {
                        let detected = row.detected.0.to_be_bytes();
                        batch.put(Family::Ledger, &id_key, &detected);
                    }
                }
                None if may_be_stored => {
                    batch.delete(Family::Ledger, &key);
                    batch.delete(Family::Ledger, &id_key);
                }
                Some(_) | None => {}
            }
        }
        self.records.write(batch);
        self.due.write(batch);
    }

    fn version_in_history(&self, key: &[u8]) -> Result<Option<Superseded>, StoreError> {
        if let Some(changed) = self.history.get(key) {
            return Ok(changed.clone());
        }
        let stored = self.base.get(Family::History, key)?;
        Ok(stored
            .map(|bytes| superseded::decode(key, bytes))
            .transpose()?)
    }

    fn history_of(
        &self,
        slot_key: &[u8],
        inline: &Bytes,
        end: HistoryEnd,
        seqs: (u64, u64),
        descending: bool,
        visit: &mut dyn FnMut(Superseded) -> bool,
    ) -> Result<(), StoreError> {
        if !inline.is_empty() {
            return Ok(inline_history::scan(inline, end, seqs, descending, visit)?);
        }
        let (class, origin) = (end.class, end.last.replica);
        let from = superseded::key(slot_key, class, Dot::new(origin, seqs.0));
        let to = superseded::key(slot_key, class, Dot::new(origin, seqs.1));
        if from > to {
            return Ok(());
        }
        // The usual case, for which an iterator of the engine would cost several times as much.
        if from == to {
            if let Some(version) = self.version_in_history(&from)? {
                visit(version);
            }
            return Ok(());
        }
        let range = (Bound::Included(from.clone()), Bound::Included(to.clone()));
        let mut changes = self.history.range(range);
        let mut next_change = || {
            if descending {
                changes.next_back()
            } else {
                changes.next()
            }
        };
        let mut change = next_change();
        let precedes = |a: &[u8], b: &[u8]| if descending { a > b } else { a < b };
        let direction = if descending {
            Direction::Backward
        } else {
            Direction::Forward
        };
        let mut failed = None;
        let mut done = false;
        self.base.scan(
            Family::History,
            Bound::Included(&from),
            Bound::Included(&to),
            direction,
            &mut |key, value| {
                while let Some((_, version)) = change.filter(|(k, _)| precedes(k, key)) {
                    change = next_change();
                    done = version.as_ref().is_some_and(|v| !visit(v.clone()));
                    if done {
                        return ControlFlow::Break(());
                    }
                }
                let version = match change.filter(|(k, _)| k.as_slice() == key) {
                    Some((_, version)) => {
                        change = next_change();
                        Ok(version.clone())
                    }
                    None => superseded::decode(key, Bytes::copy_from_slice(value)).map(Some),
                };
                match version {
                    Ok(version) => {
                        done = version.is_some_and(|v| !visit(v));
                        flow(!done)
                    }
                    Err(error) => {
                        failed = Some(error);
                        ControlFlow::Break(())
                    }
                }
            },
        )?;
        if let Some(error) = failed {
            return Err(error.into());
        }
        while let Some((_, version)) = change.filter(|_| !done) {
            change = next_change();
            done = version.as_ref().is_some_and(|v| !visit(v.clone()));
        }
        Ok(())
    }

    /// What `read` makes of the entry of a dot; `None` when the log does not have it.
    pub(crate) fn with_entry<T>(
        &self,
        dot: Dot,
        read: impl FnOnce(&Entry) -> T,
    ) -> Result<Option<T>, StoreError> {
        self.with_excerpt(dot, Scope::Whole, read)
    }

    /// The same for a question that is asked for each slot or row.
    pub(crate) fn with_excerpt<T>(
        &self,
        dot: Dot,
        scope: Scope<'_>,
        read: impl FnOnce(&Entry) -> T,
    ) -> Result<Option<T>, StoreError> {
        self.read_entry(dot, scope, |indexed| {
            let entry: &Entry = indexed;
            read(entry)
        })
    }

    /// [`Entry::said`] of the entry of a dot.
    pub(crate) fn said(&self, at: &SlotName, dot: Dot) -> Result<Option<Content>, StoreError> {
        let said = self.read_entry(dot, Scope::SlotAndBelow(at), |entry| entry.said(at))?;
        Ok(said.flatten())
    }

    fn kept_row(&self, id: ConflictId) -> Result<Option<KeptRow>, StoreError> {
        if let Some(cached) = self.ledger.borrow().get(&id) {
            return Ok(cached.kept.clone());
        }
        let kept = ledger_row::read(&self.base, id)?;
        if let Some(kept) = &kept {
            let cached = CachedRow {
                detected: ledger_row::detected(&kept.row),
                kept: Some(kept.clone()),
                stored: true,
                changed: false,
            };
            self.ledger.borrow_mut().insert(id, cached);
        }
        Ok(kept)
    }

    fn change_row(
        &mut self,
        id: ConflictId,
        detected: Timestamp,
        kept: Option<KeptRow>,
    ) -> Option<CachedRow> {
        let ledger = self.ledger.get_mut();
        let row = CachedRow {
            kept,
            detected,
            stored: ledger.get(&id).is_some_and(|row| row.stored),
            changed: true,
        };
        ledger.insert(id, row)
    }
}

impl ReadState for Transaction<'_> {
    type Error = StoreError;

    fn slot(&self, at: &SlotName) -> Result<Slot, StoreError> {
        let mut slot: Slot = self.stored_slot(at)?;
        self.preview(at, &mut slot)?;
        Ok(slot)
    }

    fn restore(&self, at: &SlotName, version: &mut Version) -> Result<(), StoreError> {
        self.restore_whole(at, version)
    }

    fn below(&self, at: &SlotName) -> Result<Vec<(Path, Slot)>, StoreError> {
        Ok(self.read_below(at, None, usize::MAX)?.slots)
    }

    fn search_below(
        &self,
        at: &SlotName,
        test: &mut dyn FnMut(&Slot) -> bool,
    ) -> Result<bool, StoreError> {
        self.read_until(at, test)
    }

    fn next_below(&self, at: &SlotName, after: &Path) -> Result<SlotPage, StoreError> {
        self.read_below(at, Some(after), 1)
    }

    fn page_below(&self, at: &SlotName, after: Option<&Path>) -> Result<SlotPage, StoreError> {
        self.read_below(at, after, PAGE_BYTES.min(self.decoded_bytes_max))
    }

    fn history(
        &self,
        at: &SlotName,
        slot: &Slot,
        end: HistoryEnd,
        seqs: (u64, u64),
        descending: bool,
        visit: &mut dyn FnMut(Superseded) -> bool,
    ) -> Result<(), StoreError> {
        let (mut deferred, mut continues) =
            (self.deferred_history(at, end, seqs, descending)?, true);
        self.history_of(
            &slot_key::encode(at),
            &slot.inline_history,
            end,
            seqs,
            descending,
            &mut |stored| {
                let precedes = |one: &mut Superseded| (one.dot.seq < stored.dot.seq) != descending;
                while continues && let Some(one) = deferred.pop_front_if(precedes) {
                    continues = visit(one);
                }
                continues = continues && visit(stored);
                continues
            },
        )?;
        while continues && let Some(one) = deferred.pop_front() {
            continues = visit(one);
        }
        Ok(())
    }

    fn context_of(&self, at: &SlotName, dot: Dot) -> Result<Option<VersionVector>, StoreError> {
        let context = self.read_entry(dot, Scope::SlotAndAbove(at), |entry| {
            entry.context_at(at).cloned()
        })?;
        Ok(context.flatten())
    }

    fn bulk_deletes_min(&self) -> usize {
        self.bulk_deletes_min
    }

    fn is_void(&self, entry: &Entry, operation: &atoll_core::Operation) -> bool {
        self.drops.voids(entry, operation)
    }

    fn ledger_row(&self, id: ConflictId) -> Result<Option<LedgerRow>, StoreError> {
        Ok(self.kept_row(id)?.map(|kept| kept.row))
    }
}

impl WriteState for Transaction<'_> {
    fn spend(&self, work: usize) {
        self.spent.set(self.spent.get().saturating_add(work));
    }

    fn extends_draft(&self, dot: Dot) -> bool {
        self.extended_draft == Some(dot)
    }

    fn release_memory(&mut self) -> Result<(), StoreError> {
        self.spill_if_large()
    }

    fn insert_in_bulk(
        &mut self,
        root: &SlotName,
        paths: &[&Path],
        make: &dyn Fn(usize) -> Slot,
    ) -> Result<Vec<bool>, StoreError> {
        self.insert_absent(root, paths, make)
    }

    fn drop_in_bulk(&mut self, at: &SlotName, write: EntryWrite<'_>) -> Result<(), StoreError> {
        self.drop_elements(at, write)
    }

    fn remove_in_bulk(
        &mut self,
        root: &SlotName,
        paths: &[&Path],
        remove: &Remove<'_>,
    ) -> Result<Vec<bool>, StoreError> {
        self.remove_uncontested(root, paths, remove)
    }

    fn deferred_deletes_min(&self) -> Option<usize> {
        (self.deferred_deletes_min < usize::MAX).then_some(self.deferred_deletes_min)
    }

    fn may_defer(&mut self, write: EntryWrite<'_>) -> Result<bool, StoreError> {
        self.admit_slices(write)
    }

    fn defer(
        &mut self,
        write: EntryWrite<'_>,
        slices: &mut dyn Iterator<Item = NewSlice>,
        survivors: Survivors,
    ) -> Result<(), StoreError> {
        self.store_slices(write, slices, survivors)
    }

    fn apply_deferred(&mut self, at: &SlotName) -> Result<bool, StoreError> {
        self.finish_slot(at)
    }

    fn put_slot(&mut self, at: &SlotName, slot: Slot) {
        self.note_mixed(at);
        self.most_siblings = self.most_siblings.max(slot.siblings.len());
        if hidden_increments::are_in(&at.path, &slot) {
            self.hidden_increments.insert(slot_key::encode(at));
        }
        self.undo
            .push(Undo::Slot(self.slots.get_mut().put(at, slot)));
    }

    fn put_counter(&mut self, at: &SlotName, mut slot: Slot) -> Result<(), StoreError> {
        // Corrupt floors must not remove any record.
        if slot.is_damaged {
            if self.moves_discounts() {
                // The repair supplies the discounts, so the slot need not grow.
                slot.counter.discounts = self.slot(at)?.counter.discounts;
            }
        } else if !self.update_discounts(at, &mut slot.counter)? {
            slot.is_damaged = true;
            self.damage().check(&slot_key::encode(at), &slot)?;
        }
        self.put_slot(at, slot);
        Ok(())
    }

    fn put_history(
        &mut self,
        at: &SlotName,
        slot: &mut Slot,
        version: &Superseded,
    ) -> Result<(), StoreError> {
        if let Some(partner) = version.conflict.partner {
            let slot_key = slot_key::encode(at);
            let is_new = if slot.inline_history.is_empty() {
                let key = superseded::key(&slot_key, version.class, version.dot);
                !self.history.contains_key(&key) && self.base.get(Family::History, &key)?.is_none()
            } else {
                !inline_history::contains(&slot.inline_history, version)
            };
            // A version enters history once, when it is replaced; later changes are of its marks.
            if is_new {
                self.note_replaced(at, version, partner.dot);
            }
            self.due.contested.insert(slot_key);
        }
        for record in inline_history::put(slot, version, self.inline_history_max)? {
            let key = superseded::key(&slot_key::encode(at), record.class, record.dot);
            let before = self.history.insert(key.clone(), Some(record));
            self.record_bytes += 2 * key.len();
            self.undo.push(Undo::History(key, before.map(Box::new)));
        }
        Ok(())
    }

    fn put_ledger_row(&mut self, id: ConflictId, row: &LedgerRow, fresh: bool) {
        if fresh {
            self.values.fresh.push(&id.0.to_be_bytes());
        }
        let known = self.ledger.get_mut().get(&id).and_then(|r| r.kept.as_ref());
        let kept = KeptRow {
            row: row.clone(),
            seen_here_ms: known.map_or(self.now_ms, |kept| kept.seen_here_ms),
            resolved: known.and_then(|kept| kept.resolved),
        };
        let before = self.change_row(id, ledger_row::detected(row), Some(kept));
        self.undo.push(Undo::Ledger(id, before.map(Box::new)));
    }

    fn remove_ledger_row(&mut self, id: ConflictId, row: &LedgerRow) {
        let before = self.change_row(id, ledger_row::detected(row), None);
        self.undo.push(Undo::Ledger(id, before.map(Box::new)));
    }
}
