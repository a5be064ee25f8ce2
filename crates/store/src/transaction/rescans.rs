//! Keeps a copy of the ranges of slots that apply scans repeatedly. A scan of the engine passes deleted records, which no limit can
//! count, because their number differs between nodes.
//!
//! Invariant: within `ranges`, `records` has exactly the overlay's keys. The copy therefore changes no result.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::ops::Bound;

use bytes::Bytes;

use crate::engine::{Batch, Change, Family};

/// A group with fewer scans counts none of them.
const SCANS_MIN: usize = 16;
/// The scans from one key after which the range is copied.
const REPEATS_MIN: usize = 8;
const COUNTERS_MAX: usize = 16 << 10;
const BYTES_MAX: usize = 4 << 20;
/// A larger value is looked up again.
const VALUE_BYTES_MAX: usize = 1024;
/// What a record or range takes beside its keys and value.
const OVERHEAD_BYTES: usize = 128;

#[derive(Default)]
pub(super) struct Rescans {
    scans: usize,
    /// By the hash of the first key.
    repeats: BTreeMap<u64, usize>,
    /// Start, included → end, excluded. No two ranges overlap or touch.
    ranges: BTreeMap<Vec<u8>, Vec<u8>>,
    records: BTreeMap<Bytes, Option<Bytes>>,
    /// Includes what has been removed since the last [`Rescans::discard`].
    bytes: usize,
}

/// What the copy knows from some key on.
pub(super) enum Next {
    /// A key, with its value unless that is large.
    Record(Bytes, Option<Bytes>),
    /// There is no record before this key, where the copy ends.
    End(Vec<u8>),
}

impl Rescans {
    /// Counts a scan, and returns whether the scan should use and extend the copy.
    pub(super) fn is_repeated(&mut self, from: Bound<&[u8]>) -> bool {
        self.scans += 1;
        if self.scans < SCANS_MIN {
            return false;
        }
        if self.repeats.len() >= COUNTERS_MAX {
            self.repeats.clear();
        }
        let hash: u64 = BuildHasherDefault::<DefaultHasher>::default().hash_one(from);
        let repeats: &mut usize = self.repeats.entry(hash).or_default();
        *repeats += 1;
        *repeats >= REPEATS_MIN
    }

    pub(super) fn first_from(&self, from: &[u8]) -> Next {
        let end: &[u8] = self.end_of_range(from).unwrap_or(from);
        let range = (Bound::Included(from), Bound::Excluded(end));
        match self.records.range::<[u8], _>(range).next() {
            Some((key, value)) => Next::Record(key.clone(), value.clone()),
            None => Next::End(end.to_vec()),
        }
    }

    /// Notes that the keys from `from` up to, but not including, `to` have no other record than `found`.
    pub(super) fn add(&mut self, from: &[u8], to: &[u8], found: Option<(&[u8], &[u8])>) {
        let (mut start, mut end) = (from.to_vec(), to.to_vec());
        let mut is_new = true;
        while let Some((other, _)) = self.last_range(to).filter(|(_, end)| *end >= from) {
            let other: Vec<u8> = other.to_vec();
            end = end.max(self.ranges.remove(&other).unwrap_or_default());
            start = start.min(other);
            is_new = false;
        }
        self.bytes += usize::from(is_new) * (OVERHEAD_BYTES + from.len() + to.len());
        self.ranges.insert(start, end);
        if let Some((key, value)) = found {
            self.put(key, value);
        }
        self.discard_if_full();
    }

    /// Follows a change of the overlay.
    pub(super) fn write(&mut self, batch: &Batch) {
        for change in batch.changes() {
            if self.ranges.is_empty() {
                return;
            }
            match change {
                Change::Put {
                    family: Family::State,
                    key,
                    value,
                } if self.end_of_range(key).is_some() => {
                    self.put(key, value);
                    self.discard_if_full();
                }
                Change::Delete {
                    family: Family::State,
                    key,
                } => drop(self.records.remove(key)),
                Change::DeleteRange {
                    family: Family::State,
                    from,
                    to,
                } => {
                    let range = Bytes::copy_from_slice(from)..Bytes::copy_from_slice(to);
                    self.records.extract_if(range, |_, _| true).for_each(drop);
                }
                Change::Put { .. } | Change::Delete { .. } | Change::DeleteRange { .. } => {}
            }
        }
    }

    pub(super) fn discard(&mut self) {
        self.ranges.clear();
        self.records.clear();
        self.bytes = 0;
    }

    fn discard_if_full(&mut self) {
        if self.bytes > BYTES_MAX {
            self.discard();
            // Otherwise every scan of a larger range would copy it in vain.
            self.repeats.clear();
        }
    }

    fn put(&mut self, key: &[u8], value: &[u8]) {
        let value = (value.len() <= VALUE_BYTES_MAX).then(|| Bytes::copy_from_slice(value));
        self.bytes += OVERHEAD_BYTES + key.len() + value.as_ref().map_or(0, Bytes::len);
        self.records.insert(Bytes::copy_from_slice(key), value);
    }

    /// The end of the range that contains `key`.
    fn end_of_range(&self, key: &[u8]) -> Option<&[u8]> {
        let (_, end) = self.last_range(key)?;
        (key < end).then_some(end)
    }

    /// The last range that starts at or before `key`.
    fn last_range(&self, key: &[u8]) -> Option<(&[u8], &[u8])> {
        let before = (Bound::Unbounded, Bound::Included(key));
        let (start, end) = self.ranges.range::<[u8], _>(before).next_back()?;
        Some((start, end))
    }
}
