//! The entries that a transaction has applied, and those that it has read from the log, decoded once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Place;

use atoll_core::entry::IndexedEntry;
use atoll_core::{Dot, Entry, wire};

use crate::engine::Read;
use crate::error::StoreError;
use crate::records::arrival;

/// Bytes of the log that stay decoded; the last entry may go beyond.
const READ_BYTES_MAX: usize = 4 << 20;
/// Each conflict between large batches reads the same few entries, so this many may take more.
const FEW: usize = 4;
const FEW_BYTES_MAX: usize = 32 << 20;

#[derive(Default)]
pub(super) struct Entries {
    applied: BTreeMap<Dot, Box<IndexedEntry>>,
    read: BTreeMap<Dot, Box<IndexedEntry>>,
    read_bytes: usize,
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
        self.read_bytes += arrival.frame.len();
        let entry = IndexedEntry::new(wire::decode_entry(&arrival.frame)?);
        Ok(Some(place.insert(Box::new(entry))))
    }
}
