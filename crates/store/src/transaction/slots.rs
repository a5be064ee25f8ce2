//! The slots that a transaction has read or written, decoded.
//!
//! A write asks for its slot several times in a row. It is searched for once, and known by its place afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::rc::Rc;

use bytes::Bytes;

use atoll_core::Slot;
use atoll_core::expiry::Expires;
use atoll_core::revisions::keys;
use atoll_core::state::SlotName;

use super::spill::Spill;
use crate::engine::{Batch, Family, Read};
use crate::error::StoreError;
use crate::records::{BadRecord, expiry, slot, slot_key};

#[derive(Default)]
pub(super) struct Slots {
    places: BTreeMap<Rc<[u8]>, usize>,
    all: Vec<Cached>,
    /// The key and the place that were asked for last.
    last: (Vec<u8>, usize),
    /// The place of each write of the command at hand.
    written: Vec<usize>,
    /// Its writes that were spilled.
    spilled: Vec<SpilledWrite>,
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

impl Replaced {
    pub(super) fn slot(&self) -> Option<&Slot> {
        self.slot.as_ref()
    }
}

struct SpilledWrite {
    /// Of a record of its slot.
    position: u32,
    has_remains: bool,
}

/// A slot with history or tombstones that a command wrote.
pub(super) struct Overwritten {
    pub(super) key: Box<[u8]>,
    pub(super) times: usize,
}

impl Slots {
    pub(super) fn get(&mut self, base: &dyn Read, at: &SlotName) -> Result<&Slot, StoreError> {
        let place = self.place(at);
        Ok(self.all[place].load(base, at, &mut self.damage)?)
    }

    /// For a change that is never undone, and counts as no write.
    pub(super) fn get_mut(
        &mut self,
        base: &dyn Read,
        at: &SlotName,
    ) -> Result<&mut Slot, StoreError> {
        let place = self.place(at);
        self.all[place].changed = self.change();
        self.all[place].load(base, at, &mut self.damage)
    }

    pub(super) fn put(&mut self, at: &SlotName, slot: Slot) -> Replaced {
        let place = self.place(at);
        self.written.push(place);
        let change = self.change();
        let cached = &mut self.all[place];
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
        cached.scanned = cached.slot.is_none().then_some(record);
    }

    /// Takes back a [`Slots::put`], or does it again.
    pub(super) fn swap(&mut self, other: &mut Replaced) {
        let cached = &mut self.all[other.place];
        std::mem::swap(&mut cached.slot, &mut other.slot);
        std::mem::swap(&mut cached.changed, &mut other.changed);
    }

    pub(super) fn forget_last_write(&mut self) {
        self.written.pop();
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    /// An empty slot has no record, but keeps its notes until its command ends.
    pub(super) fn can_be_stored<'s>(&'s self, others: impl Iterator<Item = &'s Slot>) -> bool {
        let all = self.all.iter().filter_map(|cached| cached.slot.as_ref());
        all.chain(others)
            .all(|slot| !slot.is_empty() || *slot == Slot::default())
    }

    /// All writes but the last `undone` are in the spill now.
    pub(super) fn note_spilled(&mut self, spill: &Spill<'_>, undone: usize) {
        for place in self.written.drain(..self.written.len() - undone) {
            let cached = &self.all[place];
            let position = spill.position(Family::State, &cached.key);
            self.spilled.push(SpilledWrite {
                position: position.expect("what was written is spilled"),
                has_remains: cached.slot.as_ref().is_some_and(has_remains),
            });
        }
    }

    pub(super) fn spilled_writes(&self) -> usize {
        self.spilled.len()
    }

    pub(super) fn keep_spilled_writes(&mut self, writes: usize) {
        self.spilled.truncate(writes);
    }

    /// Forgets the decoded slots.
    pub(super) fn clear(&mut self) {
        self.places.clear();
        self.all.clear();
        self.written.clear();
    }

    /// Those whose keys are longer than `prefix` and begin with it, in order; and where their reader notes damage.
    pub(super) fn below<'a>(
        &'a mut self,
        prefix: &'a [u8],
    ) -> (impl Iterator<Item = (&'a [u8], &'a Slot)>, &'a mut Damage) {
        let below = self
            .places
            .range::<[u8], _>((Bound::Excluded(prefix), Bound::Unbounded))
            .take_while(|(key, _)| key.starts_with(prefix))
            .filter_map(|(key, &place)| Some((&**key, self.all[place].slot.as_ref()?)));
        (below, &mut self.damage)
    }

    /// Ends a command. Answers in key order, which does not depend on earlier commands of the group.
    pub(super) fn take_overwritten(&mut self, spill: &Spill<'_>) -> Vec<Overwritten> {
        for &place in &self.written {
            if let Some(slot) = &mut self.all[place].slot {
                forget_if_empty(slot);
            }
        }
        let is_left = |cached: &Cached| cached.slot.as_ref().is_some_and(has_remains);
        let may_be_left = |place: &usize| is_left(&self.all[*place]);
        let written = self.written.drain(..).filter(may_be_left);
        let mut keys: Vec<_> = written.map(|place| &*self.all[place].key).collect();
        keys.sort_unstable();
        // The last that is known of a slot counts.
        self.spilled.sort_by_key(|write| spill.key(write.position));
        let same =
            |a: &SpilledWrite, b: &SpilledWrite| spill.key(a.position) == spill.key(b.position);
        for writes in self.spilled.chunk_by(same) {
            let last = &writes[writes.len() - 1];
            let key = spill.key(last.position);
            let decoded = self.places.get(key).map(|&place| &self.all[place]);
            if decoded
                .filter(|cached| cached.slot.is_some())
                .map_or(last.has_remains, is_left)
            {
                keys.extend(std::iter::repeat_n(key, writes.len()));
            }
        }
        if !std::mem::take(&mut self.spilled).is_empty() {
            keys.sort();
        }
        let counted = keys.chunk_by(|a, b| a == b).map(|run| Overwritten {
            key: run[0].into(),
            times: run.len(),
        });
        counted.collect()
    }

    /// Encodes what has changed since the last time. In key order, which RocksDB inserts fastest.
    pub(super) fn write(&mut self, batch: &mut Batch) {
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
            match std::mem::replace(changed, Change::None) {
                _ if slot.is_empty() => batch.delete(Family::State, key),
                Change::Checked => batch.put(Family::State, key, &slot::encode_checked(slot)),
                Change::Plain | Change::None => batch.put(Family::State, key, &slot::encode(slot)),
            }
            let now = slot.expires();
            if let Some(before) = expires.filter(|_| *expires != now) {
                batch.delete(Family::Meta, &expiry::key(before, key));
            }
            if let Some(now) = now.filter(|_| *expires != now) {
                batch.put(Family::Meta, &expiry::key(now, key), b"");
            }
            *expires = now;
        }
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

fn has_remains(slot: &Slot) -> bool {
    !slot.history.is_empty() || slot.is_deleted()
}

/// An empty slot is not stored, so the next command of the group must not find its notes either.
pub(super) fn forget_if_empty(slot: &mut Slot) {
    if slot.is_empty() {
        *slot = Slot::default();
    }
}

impl Cached {
    fn load(
        &mut self,
        base: &dyn Read,
        at: &SlotName,
        damage: &mut Damage,
    ) -> Result<&mut Slot, StoreError> {
        if self.slot.is_none() {
            let record = match self.scanned.take() {
                // Even looking for a new one may read a neighbour.
                None if keys::is_chunk(&at.key) => base.get_uncached(Family::State, &self.key)?,
                None => base.get(Family::State, &self.key)?,
                scanned => scanned,
            };
            self.slot = record.map(slot::decode_or_mark).transpose()?;
            self.expires = self.slot.as_ref().and_then(Slot::expires);
        }
        let slot = self.slot.get_or_insert_default();
        damage.check(&self.key, slot)?;
        Ok(slot)
    }
}
