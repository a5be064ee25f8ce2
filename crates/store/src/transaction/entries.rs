//! The entries that a transaction has applied, and those that it has read from the log, decoded once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Place;

use atoll_core::{Dot, Entry, wire};

use crate::engine::Read;
use crate::error::StoreError;
use crate::records::arrival;

/// Bytes of the log that stay decoded; the last entry may go beyond.
const READ_BYTES_MAX: usize = 4 << 20;

#[derive(Default)]
pub(super) struct Entries {
    applied: BTreeMap<Dot, Box<Entry>>,
    read: BTreeMap<Dot, Box<Entry>>,
    read_bytes: usize,
}

impl Entries {
    pub(super) fn add(&mut self, entry: Entry) {
        self.applied.insert(entry.version_dot(), Box::new(entry));
    }

    pub(super) fn remove(&mut self, dot: Dot) {
        self.applied.remove(&dot);
    }

    /// `None` when the log does not have it.
    pub(super) fn get(&mut self, base: &dyn Read, dot: Dot) -> Result<Option<&Entry>, StoreError> {
        if let Some(entry) = self.applied.get(&dot) {
            return Ok(Some(entry));
        }
        if self.read_bytes > READ_BYTES_MAX && !self.read.contains_key(&dot) {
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
        Ok(Some(
            place.insert(Box::new(wire::decode_entry(&arrival.frame)?)),
        ))
    }
}
