//! The slots that a transaction has read or written, decoded.
//!
//! A write asks for its slot several times in a row. It is searched for once, and known by its place afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::rc::Rc;

use bytes::Bytes;

use atoll_core::Slot;
use atoll_core::counter::Discount;
use atoll_core::expiry::Expires;
use atoll_core::revisions::keys;
use atoll_core::state::SlotName;

use super::ITEM_BYTES;
use super::overlay::Overlay;
use crate::engine::{Batch, Family, Read};
use crate::error::StoreError;
use crate::records::{BadRecord, expiry, number, slot, slot_key};

/// Temporary records in the overlay: slot → how often the current command has written it (8). Only slots with history or tombstones have
/// one. Earlier writes need not count, since all history after them is too new to prune.
pub(super) const UNPRUNED: &[u8] = b"apply/unpruned/";
/// The same for the notes of an empty slot, which has no record but keeps its notes until its command ends.
pub(super) const NOTES: &[u8] = b"apply/notes/";
/// Below the smallest node's limit for decoded slots.
const SHARED_BYTES_MAX: usize = 2 << 20;
/// Larger siblings are encoded one at a time, which saves a copy of their record.
const STREAMED_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(super) struct Slots {
    places: BTreeMap<Rc<[u8]>, usize>,
    all: Vec<Cached>,
    /// The key and the place that were asked for last.
    last: (Vec<u8>, usize),
    /// The place of each write of the command at hand.
    written: Vec<usize>,
    /// Whether the overlay may have records of [`UNPRUNED`], and of [`NOTES`].
    pub(super) has_unpruned: bool,
    pub(super) has_notes: bool,
    /// About the memory of the slots, and the part of it that only the undo log holds.
    bytes: usize,
    replaced_bytes: usize,
    /// How often scans have passed an empty or unread slot.
    pub(super) passed_empty: usize,
    /// Whether what is written from now on gets a checksum.
    pub(super) has_checksums: bool,
    pub(super) damage: Damage,
}

/// The damaged slots that were met.
#[derive(Default)]
pub(crate) struct Damage {
    /// Without this, meeting one is an error.
    pub(crate) is_tolerated: bool,
    /// How often one was met.
    pub(crate) times: usize,
    pub(crate) keys: BTreeSet<Bytes>,
}

impl Damage {
    pub(super) fn check(&mut self, key: &[u8], slot: &Slot) -> Result<(), BadRecord> {
        if slot.is_damaged {
            self.is_tolerated.then_some(()).ok_or(BadRecord::Checksum)?;
            self.times += 1;
            self.keys.insert(Bytes::copy_from_slice(key));
        }
        Ok(())
    }
}

/// Whether a slot has to be written, and how. That depends on the level at its last change, not at the end of its group.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    None,
    Plain,
    Checked,
}

struct Cached {
    key: Rc<[u8]>,
    /// `None` until it is read or written.
    slot: Option<Slot>,
    /// Its record, if a scan has come by before it was read.
    scanned: Option<Bytes>,
    changed: Change,
    /// As the engine has it.
    expires: Option<Expires>,
}

/// What a write replaced.
pub(super) struct Replaced {
    place: usize,
    slot: Option<Slot>,
    changed: Change,
}

/// A slot with history or tombstones that a command wrote.
pub(super) struct Overwritten {
    pub(super) key: Box<[u8]>,
    pub(super) times: usize,
}

impl Slots {
    pub(super) fn get(&mut self, base: &dyn Read, at: &SlotName) -> Result<&Slot, StoreError> {
        let place = self.place(at);
        Ok(self.load(place, base, at)?)
    }

    /// Like [`Slots::get`], without keeping a slot that was not at hand.
    pub(super) fn peek(&mut self, base: &dyn Read, at: &SlotName) -> Result<Slot, StoreError> {
        let key = slot_key::encode(at);
        // A root keeps its place, since writing it must remove the record of its former expiry.
        if at.path.is_root() || self.places.contains_key(&key[..]) {
            let place = self.place(at);
            let was_loaded = self.all[place].slot.is_some();
            let slot: Slot = self.load(place, base, at)?.clone();
            let bytes = loaded_bytes(&slot);
            if !was_loaded && bytes > 2 * ITEM_BYTES {
                self.all[place].slot = None;
                self.bytes = self.bytes.saturating_sub(bytes);
            }
            return Ok(slot);
        }
        let slot = stored(base, at, &key, self.has_notes)?
            .map(slot::decode_or_mark)
            .transpose()?
            .unwrap_or_default();
        self.damage.check(&key, &slot)?;
        Ok(slot)
    }

    /// For a change that is never undone, and counts as no write.
    pub(super) fn get_mut(
        &mut self,
        base: &dyn Read,
        at: &SlotName,
    ) -> Result<&mut Slot, StoreError> {
        let place = self.place(at);
        self.all[place].changed = self.change();
        self.load(place, base, at)
    }

    pub(super) fn put(&mut self, at: &SlotName, slot: Slot) -> Replaced {
        let place = self.place(at);
        self.written.push(place);
        let change = self.change();
        let cached = &mut self.all[place];
        self.bytes += decoded_bytes(&slot);
        self.replaced_bytes += cached.slot.as_ref().map_or(0, decoded_bytes);
        Replaced {
            place,
            slot: cached.slot.replace(slot),
            changed: std::mem::replace(&mut cached.changed, change),
        }
    }

    /// Spares a slot that is read later its lookup.
    pub(super) fn keep_scanned(&mut self, at: &SlotName, record: Bytes) {
        let place = self.place(at);
        let cached = &mut self.all[place];
        self.bytes += if cached.slot.is_none() {
            record.len()
        } else {
            0
        };
        cached.scanned = cached.slot.is_none().then_some(record);
    }

    /// Whether the slot is loaded, and is large or may have replaced a large one.
    pub(super) fn holds_large(&self, key: &[u8]) -> bool {
        (self.places.get(key))
            .and_then(|place| self.all[*place].slot.as_ref())
            .is_some_and(|slot| decoded_bytes(slot) + self.replaced_bytes > STREAMED_BYTES)
    }

    /// Whether it has met a slot from `first` to `last`, both included.
    pub(super) fn has_any(&self, first: &[u8], last: &[u8]) -> bool {
        self.places
            .range::<[u8], _>((Bound::Included(first), Bound::Included(last)))
            .next()
            .is_some()
    }

    /// Before a slot is written past this cache. Returns `false`, and forgets nothing, if the slot has changed or is known to exist.
    pub(super) fn forget_if_absent(&mut self, key: &[u8]) -> bool {
        let Some(&place) = self.places.get(key) else {
            return true;
        };
        let cached = &mut self.all[place];
        let is_absent =
            cached.changed == Change::None && cached.slot.as_ref().is_none_or(Slot::is_empty);
        if is_absent {
            cached.slot = None;
        }
        is_absent
    }

    /// Takes back a [`Slots::put`], or does it again.
    pub(super) fn swap(&mut self, other: &mut Replaced) {
        let cached = &mut self.all[other.place];
        std::mem::swap(&mut cached.slot, &mut other.slot);
        std::mem::swap(&mut cached.changed, &mut other.changed);
    }

    pub(super) fn forget_last_write(&mut self) {
        self.written.pop();
        // The replaced slots are in force again.
        self.replaced_bytes = 0;
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The undo log was cleared.
    pub(super) fn forget_replaced(&mut self) {
        self.bytes = self
            .bytes
            .saturating_sub(std::mem::take(&mut self.replaced_bytes));
    }

    /// Before a spill: encodes what the current command still needs to know, except for its last `undone` writes.
    pub(super) fn write_temporary(
        &mut self,
        base: &Overlay<'_>,
        undone: usize,
        batch: &mut Batch,
    ) -> Result<(), StoreError> {
        for Overwritten { key, times } in self.count_writes(self.written.len() - undone) {
            let key = [UNPRUNED, &key[..]].concat();
            let earlier = base
                .changed(Family::Meta, &key)?
                .flatten()
                .map_or(Ok(0), |count| decode_times(&count))?;
            batch.put(
                Family::Meta,
                &key,
                &((earlier + times) as u64).to_be_bytes(),
            );
            self.has_unpruned = true;
        }
        for cached in self
            .all
            .iter()
            .filter(|cached| cached.changed != Change::None)
        {
            if let Some(slot) = cached.slot.as_ref().filter(|slot| slot.is_empty())
                && (self.has_notes || *slot != Slot::default())
            {
                batch.put(
                    Family::Meta,
                    &[NOTES, &cached.key[..]].concat(),
                    &slot::encode_checked(slot),
                );
                self.has_notes = true;
            }
        }
        Ok(())
    }

    /// Returns whether the overlay may have notes, which the caller then discards.
    pub(super) fn forget_notes(&mut self) -> bool {
        if self.has_notes {
            self.all
                .iter_mut()
                .filter_map(|cached| cached.slot.as_mut())
                .for_each(forget_if_empty);
        }
        std::mem::take(&mut self.has_notes)
    }

    /// Forgets the decoded slots.
    pub(super) fn clear(&mut self) {
        self.places.clear();
        self.all.clear();
        self.written.clear();
        (self.bytes, self.replaced_bytes, self.passed_empty) = (0, 0, 0);
    }

    /// Those whose keys follow `after` and begin with `prefix`, in order; and where their reader notes damage.
    pub(super) fn below<'a>(
        &'a mut self,
        prefix: &'a [u8],
        after: &'a [u8],
    ) -> (impl Iterator<Item = (&'a [u8], &'a Slot)>, &'a mut Damage) {
        let (all, passed_empty) = (&self.all, &mut self.passed_empty);
        let below = self
            .places
            .range::<[u8], _>((Bound::Excluded(after), Bound::Unbounded))
            .take_while(|(key, _)| key.starts_with(prefix))
            .filter_map(move |(key, &place)| {
                let slot: Option<&Slot> = all[place].slot.as_ref();
                *passed_empty += usize::from(slot.is_none_or(Slot::is_empty));
                Some((&**key, slot?))
            });
        (below, &mut self.damage)
    }

    /// Ends a command. Answers in key order, which does not depend on earlier commands of the group.
    pub(super) fn take_overwritten(&mut self) -> Vec<Overwritten> {
        for &place in &self.written {
            if let Some(slot) = &mut self.all[place].slot {
                forget_if_empty(slot);
            }
        }
        self.count_writes(self.written.len())
    }

    /// Takes the first writes of the command, and counts those to slots with history or tombstones.
    fn count_writes(&mut self, writes: usize) -> Vec<Overwritten> {
        let is_left = |cached: &Cached| cached.slot.as_ref().is_some_and(has_remains);
        let may_be_left = |place: &usize| is_left(&self.all[*place]);
        let written = self.written.drain(..writes).filter(may_be_left);
        let mut keys: Vec<_> = written.map(|place| &*self.all[place].key).collect();
        keys.sort_unstable();

        let counted = keys.chunk_by(|a, b| a == b).map(|run| Overwritten {
            key: run[0].into(),
            times: run.len(),
        });
        counted.collect()
    }

    /// Encodes what has changed since the last time. In key order, which RocksDB inserts fastest.
    pub(super) fn write(&mut self, batch: &mut Batch) {
        let mut encoder = slot::Encoder::default();
        for &place in self.places.values() {
            let Cached {
                key,
                slot,
                changed,
                expires,
                scanned: _,
            } = &mut self.all[place];
            let Some(slot) = slot.as_ref().filter(|_| *changed != Change::None) else {
                continue;
            };
            let has_checksum = std::mem::replace(changed, Change::None) == Change::Checked;
            if slot.is_empty() {
                batch.delete(Family::State, key);
            } else if has_checksum
                && slot.siblings.len() > 1
                && decoded_bytes(slot) > STREAMED_BYTES
            {
                batch.put_streamed(Family::State, key, decoded_bytes(slot), |write| {
                    slot::write_checked(slot, write);
                });
            } else {
                batch.put(Family::State, key, encoder.encode(slot, has_checksum));
            }
            let now = slot.next_expiry();
            if let Some(before) = expires.filter(|_| *expires != now) {
                batch.delete(Family::Meta, &expiry::key(before, key));
            }
            if let Some(now) = now.filter(|_| *expires != now) {
                batch.put(Family::Meta, &expiry::key(now, key), b"");
            }
            *expires = now;
        }
    }

    fn load(
        &mut self,
        place: usize,
        base: &dyn Read,
        at: &SlotName,
    ) -> Result<&mut Slot, StoreError> {
        let cached = &mut self.all[place];
        if cached.slot.is_none() {
            let record = match cached.scanned.take() {
                None => stored(base, at, &cached.key, self.has_notes)?,
                scanned => scanned,
            };
            cached.slot = record.map(slot::decode_or_mark).transpose()?;
            cached.expires = cached.slot.as_ref().and_then(Slot::next_expiry);
            self.bytes += cached.slot.as_ref().map_or(0, loaded_bytes);
        }
        let slot = cached.slot.get_or_insert_default();
        self.damage.check(&cached.key, slot)?;
        Ok(slot)
    }

    fn change(&self) -> Change {
        if self.has_checksums {
            Change::Checked
        } else {
            Change::Plain
        }
    }

    fn place(&mut self, at: &SlotName) -> usize {
        let (key, place) = &mut self.last;
        key.clear();
        key.reserve(64);
        slot_key::write(key, at);
        if self.all.get(*place).is_none_or(|last| *last.key != **key) {
            *place = *self.places.entry(key[..].into()).or_insert_with_key(|key| {
                self.bytes += ITEM_BYTES + 2 * key.len();
                self.all.push(Cached {
                    key: Rc::clone(key),
                    slot: None,
                    scanned: None,
                    changed: Change::None,
                    expires: None,
                });
                self.all.len() - 1
            });
        }
        *place
    }
}

pub(super) fn has_remains(slot: &Slot) -> bool {
    !slot.history.is_empty() || slot.is_deleted() || slot.has_deleted_counter()
}

/// An empty slot is not stored, so the next command of the group must not find its notes either.
pub(super) fn forget_if_empty(slot: &mut Slot) {
    if slot.is_empty() {
        *slot = Slot::default();
    }
}

pub(super) fn decode_times(record: &[u8]) -> Result<usize, BadRecord> {
    Ok(usize::try_from(number("write count", record, 0)?).unwrap_or(usize::MAX))
}

/// About the memory of one copy of a slot.
fn decoded_bytes(slot: &Slot) -> usize {
    let versions = slot
        .siblings
        .iter()
        .map(|v| size_of_val(v) + v.content.value_bytes() + v.provenance.keeps.bytes());
    versions.sum::<usize>() + slot.inline_history.len() + slot.counter.discounts.copy_bytes()
}

/// Includes what copies of the slot share. One slot must not fill the cache, or each write to it would spill.
fn loaded_bytes(slot: &Slot) -> usize {
    let shared = slot.counter.discounts.len() * size_of::<Discount>();
    decoded_bytes(slot) + shared.min(SHARED_BYTES_MAX)
}

fn stored(
    base: &dyn Read,
    at: &SlotName,
    key: &[u8],
    has_notes: bool,
) -> Result<Option<Bytes>, StoreError> {
    // Even looking for a new chunk may read a neighbour.
    let record = match keys::is_chunk(&at.key) {
        true => base.get_uncached(Family::State, key)?,
        false => base.get(Family::State, key)?,
    };
    if record.is_none() && has_notes {
        return Ok(base.get(Family::Meta, &[NOTES, key].concat())?);
    }
    Ok(record)
}
