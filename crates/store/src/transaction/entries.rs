//! The entries that a transaction has applied, and those that it has read from the log, decoded once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Place;

use atoll_core::entry::IndexedEntry;
use atoll_core::extent::ENTRY_BYTES_MAX;
use atoll_core::{Dot, Entry, wire};

use crate::engine::Read;
use crate::error::StoreError;
use crate::records::arrival;

/// Bytes of the log that stay decoded; the last entry may go beyond.
const READ_BYTES_MAX: usize = 4 << 20;
/// Each conflict between large batches reads the same few entries, so this many may take more.
const FEW: usize = 4;
const FEW_BYTES_MAX: usize = 32 << 20;
/// An entry of this size is pinned once it has been decoded so often. A delete that races a retried batch reads every copy for each field.
const PINNED_FROM_BYTES: usize = 256 << 10;
const DECODES_TO_PIN: usize = 8;
/// An entry that has found no room after so many decodes replaces the pinned ones, which may no longer be in use.
const DECODES_TO_REPLACE: usize = 32;
const PINNED_MAX: usize = 8;
const PINNED_BYTES_MAX: usize = 2 * ENTRY_BYTES_MAX;

#[derive(Default)]
pub(super) struct Entries {
    applied: BTreeMap<Dot, Box<IndexedEntry>>,
    read: BTreeMap<Dot, Box<IndexedEntry>>,
    read_bytes: usize,
    pinned: BTreeMap<Dot, Box<IndexedEntry>>,
    pinned_bytes: usize,
    /// Follows apply's pool, and counts within [`FEW_BYTES_MAX`] and [`PINNED_BYTES_MAX`].
    pub(super) pinned_bytes_max: usize,
    /// How often each large entry was decoded.
    decodes: BTreeMap<Dot, usize>,
}

impl Entries {
    pub(super) fn add(&mut self, entry: Entry) {
        self.applied
            .insert(entry.version_dot(), Box::new(IndexedEntry::new(entry)));
    }

    pub(super) fn remove(&mut self, dot: Dot) {
        self.applied.remove(&dot);
    }

    /// `None` when the log does not have it.
    pub(super) fn get(
        &mut self,
        base: &dyn Read,
        dot: Dot,
    ) -> Result<Option<&IndexedEntry>, StoreError> {
        if let Some(entry) = self.applied.get(&dot) {
            return Ok(Some(entry));
        }
        if self.pinned.contains_key(&dot) {
            return Ok(self.pinned.get(&dot).map(|entry| &**entry));
        }
        let bytes_max = match self.read.len() {
            // Otherwise the two entries of a conflict would evict each other for every row.
            0 | 1 => usize::MAX,
            2..FEW => FEW_BYTES_MAX,
            _ => READ_BYTES_MAX,
        };
        if self.read_bytes > bytes_max && !self.read.contains_key(&dot) {
            self.read.clear();
            self.read_bytes = 0;
        }
        let place = match self.read.entry(dot) {
            Place::Occupied(known) => return Ok(Some(known.into_mut())),
            Place::Vacant(place) => place,
        };
        let Some(arrival) = arrival::read(base, dot)? else {
            return Ok(None);
        };
        let entry = IndexedEntry::new(wire::decode_entry(&arrival.frame)?);
        let bytes = arrival.frame.len();
        if bytes >= PINNED_FROM_BYTES {
            let count: &mut usize = self.decodes.entry(dot).or_default();
            *count += 1;
            let decodes: usize = *count;
            if decodes.is_multiple_of(DECODES_TO_REPLACE) {
                self.pinned.clear();
                self.pinned_bytes = 0;
            }
            if decodes >= DECODES_TO_PIN
                && self.pinned.len() < PINNED_MAX
                && self.pinned_bytes + bytes
                    <= self.pinned_bytes_max.clamp(FEW_BYTES_MAX, PINNED_BYTES_MAX)
            {
                self.pinned_bytes += bytes;
                self.pinned.insert(dot, Box::new(entry));
                return Ok(self.pinned.get(&dot).map(|entry| &**entry));
            }
        }
        self.read_bytes += bytes;
        Ok(Some(place.insert(Box::new(entry))))
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::state::SlotName;
    use atoll_core::{Level, Path, ReplicaId, SlotWrite, Timestamp, VersionVector};

    use super::*;
    use crate::engine::{Batch, Engine as _, MemoryEngine};

    #[test]
    fn large_entries_that_are_read_in_turns_stay_decoded() {
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let mark = |number: u32| SlotWrite::Mark {
            path: Path::root().child(format!("{number:x<1000}").as_bytes()),
        };
        let (mut batch, mut dots) = (Batch::new(), Vec::<Dot>::new());
        for index in 1..=6_u64 {
            let mut entry = Entry::next(
                ReplicaId(index),
                &VersionVector::new(),
                Timestamp(0),
                Timestamp(1),
                Level::NEWEST,
            );
            entry
                .operations
                .push(root.operation((0..1200).map(mark).collect()));
            let logged = crate::Arrival {
                index,
                dot: entry.dot,
                sender: None,
                frame: wire::encode_entry(&entry),
            };
            arrival::write(&logged, &mut batch);
            dots.push(entry.dot);
        }
        let (engine, mut entries) = (MemoryEngine::default(), Entries::default());
        engine.commit(&batch).unwrap();
        for &dot in dots.iter().cycle().take(600) {
            assert_eq!(entries.get(&engine, dot).unwrap().unwrap().dot, dot);
        }
        assert_eq!(entries.decodes.values().max(), Some(&DECODES_TO_PIN));
    }
}
