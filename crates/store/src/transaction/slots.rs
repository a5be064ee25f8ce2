//! The slots that a transaction has read or written, decoded.
//!
//! A write asks for its slot several times in a row. It is searched for once, and known by its place afterwards.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::rc::Rc;

use atoll_core::Slot;
use atoll_core::state::SlotName;

use crate::engine::{Batch, Family, Read};
use crate::error::StoreError;
use crate::records::{slot, slot_key};

#[derive(Default)]
pub(super) struct Slots {
    places: BTreeMap<Rc<[u8]>, usize>,
    all: Vec<Cached>,
    /// The key and the place that were asked for last.
    last: (Vec<u8>, usize),
    /// The place of each write of the command at hand.
    written: Vec<usize>,
}

struct Cached {
    key: Rc<[u8]>,
    /// `None` until it is read or written.
    slot: Option<Slot>,
    changed: bool,
}

/// What a write replaced.
pub(super) struct Replaced {
    slot: Option<Slot>,
    changed: bool,
}

/// A slot with history or tombstones that a command wrote.
pub(super) struct Overwritten {
    pub(super) key: Rc<[u8]>,
    pub(super) times: usize,
}

impl Slots {
    pub(super) fn get(&mut self, base: &dyn Read, at: &SlotName) -> Result<&Slot, StoreError> {
        Ok(self.cached(at).load(base)?)
    }

    /// For a change that is never undone, and counts as no write.
    pub(super) fn get_mut(
        &mut self,
        base: &dyn Read,
        at: &SlotName,
    ) -> Result<&mut Slot, StoreError> {
        let cached = self.cached(at);
        cached.changed = true;
        cached.load(base)
    }

    pub(super) fn put(&mut self, at: &SlotName, slot: Slot) -> Replaced {
        let place = self.place(at);
        self.written.push(place);
        let cached = &mut self.all[place];
        Replaced {
            slot: cached.slot.replace(slot),
            changed: std::mem::replace(&mut cached.changed, true),
        }
    }

    /// Takes back the last [`Slots::put`] that stands.
    pub(super) fn undo(&mut self, replaced: Replaced) {
        if let Some(place) = self.written.pop() {
            self.all[place].slot = replaced.slot;
            self.all[place].changed = replaced.changed;
        }
    }

    /// Those whose keys are longer than `prefix` and begin with it, in order.
    pub(super) fn below<'a>(
        &'a self,
        prefix: &'a [u8],
    ) -> impl Iterator<Item = (&'a [u8], &'a Slot)> {
        self.places
            .range::<[u8], _>((Bound::Excluded(prefix), Bound::Unbounded))
            .take_while(|(key, _)| key.starts_with(prefix))
            .filter_map(|(key, &place)| Some((&**key, self.all[place].slot.as_ref()?)))
    }

    /// Ends a command. Answers in key order, which does not depend on earlier commands of the group.
    pub(super) fn take_overwritten(&mut self) -> Vec<Overwritten> {
        let has_remains = |cached: &&Cached| {
            cached
                .slot
                .as_ref()
                .is_some_and(|slot| !slot.history.is_empty() || slot.is_deleted())
        };
        let written = self.written.drain(..).map(|place| &self.all[place]);
        let mut keys: Vec<_> = written
            .filter(has_remains)
            .map(|cached| &cached.key)
            .collect();
        keys.sort_unstable();
        let counted = keys.chunk_by(|a, b| a == b).map(|run| Overwritten {
            key: Rc::clone(run[0]),
            times: run.len(),
        });
        counted.collect()
    }

    /// In key order, which RocksDB inserts fastest.
    pub(super) fn into_batch(mut self, batch: &mut Batch) {
        for &place in self.places.values() {
            let Cached { key, slot, changed } = &mut self.all[place];
            match slot.take().filter(|_| *changed) {
                Some(slot) if slot.is_empty() => batch.delete(Family::State, key),
                Some(slot) => batch.put(Family::State, key, &slot::encode(&slot)),
                None => {}
            }
        }
    }

    fn cached(&mut self, at: &SlotName) -> &mut Cached {
        let place = self.place(at);
        &mut self.all[place]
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
                    changed: false,
                });
                self.all.len() - 1
            });
        }
        *place
    }
}

impl Cached {
    fn load(&mut self, base: &dyn Read) -> Result<&mut Slot, StoreError> {
        if self.slot.is_none() {
            self.slot = base
                .get(Family::State, &self.key)?
                .map(slot::decode)
                .transpose()?;
        }
        Ok(self.slot.get_or_insert_default())
    }
}
