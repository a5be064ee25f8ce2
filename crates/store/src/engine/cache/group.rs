//! A group is all records whose keys are equal through the first [`TERMINATOR`]. In practice, those are the slots of one key.
//!
//! Groups are disjoint ranges for keys of any bytes, so only the hit rate depends on the layout of slot keys.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow, RangeBounds};

use super::ITEM_BYTES_MAX;
use crate::engine::{Direction, Family, Visit};

/// The only family whose groups are cached.
pub(super) const FAMILY: Family = Family::State;
const TERMINATOR: [u8; 2] = [0, 1];
/// Bounds the cost of a write, which rebuilds its group.
const RECORDS_MAX: usize = 64;

/// The records of a small group, in key order.
#[derive(Default)]
pub(super) struct Group {
    bytes: Vec<u8>,
    /// The start of each key, the start of its value, and the end of the value.
    offsets: Vec<[usize; 3]>,
}

impl Group {
    /// Appends a record with a greater key. Returns `false` if the record does not fit.
    pub(super) fn push(&mut self, key: &[u8], value: &[u8]) -> bool {
        let start = self.bytes.len();
        let end = start + key.len() + value.len();
        let fits = end <= ITEM_BYTES_MAX && self.offsets.len() < RECORDS_MAX;
        if fits {
            self.bytes.extend_from_slice(key);
            self.bytes.extend_from_slice(value);
            self.offsets.push([start, start + key.len(), end]);
        }
        fits
    }

    /// The group after puts and deletes, unless it becomes too large.
    pub(super) fn updated(&self, writes: &[Write<'_>]) -> Option<Group> {
        let mut records: BTreeMap<&[u8], &[u8]> = self.records().collect();
        for &(key, value) in writes {
            match value {
                Some(value) => records.insert(key, value),
                None => records.remove(key),
            };
        }
        let bytes: usize = records
            .iter()
            .map(|(key, value)| key.len() + value.len())
            .sum();
        let mut group = Group {
            bytes: Vec::with_capacity(bytes.min(ITEM_BYTES_MAX)),
            offsets: Vec::with_capacity(records.len()),
        };
        let fits = records
            .into_iter()
            .all(|(key, value)| group.push(key, value));
        fits.then_some(group)
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&[u8]> {
        let found = self
            .offsets
            .binary_search_by(|at| self.record(*at).0.cmp(key));
        found.ok().map(|index| self.record(self.offsets[index]).1)
    }

    pub(super) fn scan(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) {
        let mut records = self
            .records()
            .filter(|record| RangeBounds::<[u8]>::contains(&(from, to), record.0));
        let _: ControlFlow<()> = match direction {
            Direction::Forward => records.try_for_each(|(key, value)| visit(key, value)),
            Direction::Backward => records.rev().try_for_each(|(key, value)| visit(key, value)),
        };
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.bytes.shrink_to_fit();
        self.offsets.shrink_to_fit();
    }

    pub(super) fn memory_bytes(&self) -> usize {
        size_of::<Group>()
            + self.bytes.capacity()
            + self.offsets.capacity() * size_of::<[usize; 3]>()
    }

    fn records(&self) -> impl DoubleEndedIterator<Item = (&[u8], &[u8])> {
        self.offsets.iter().map(move |at| self.record(*at))
    }

    fn record(&self, [key, value, end]: [usize; 3]) -> (&[u8], &[u8]) {
        (&self.bytes[key..value], &self.bytes[value..end])
    }
}

/// A key and its new value. `None` is a delete.
pub(super) type Write<'a> = (&'a [u8], Option<&'a [u8]>);

/// The prefix of the group that contains `key`.
pub(super) fn prefix_of(key: &[u8]) -> Option<&[u8]> {
    let start = key.windows(2).position(|pair| pair == TERMINATOR)?;
    Some(&key[..start + 2])
}

/// The prefix of the group that contains a whole range.
pub(super) fn enclosing<'a>(from: Bound<&'a [u8]>, to: Bound<&[u8]>) -> Option<&'a [u8]> {
    let (
        Bound::Included(first) | Bound::Excluded(first),
        Bound::Included(last) | Bound::Excluded(last),
    ) = (from, to)
    else {
        return None;
    };
    prefix_of(first).filter(|&prefix| last.starts_with(prefix) || ends_at(prefix, to))
}

/// Whether `to` is the exact end of the group with this prefix.
pub(super) fn ends_at(prefix: &[u8], to: Bound<&[u8]>) -> bool {
    matches!(to, Bound::Excluded([stem @ .., last]) if *last == TERMINATOR[1] + 1 && *stem == prefix[..prefix.len() - 1])
}
