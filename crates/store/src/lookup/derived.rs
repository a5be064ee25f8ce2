//! Rows that a lookup derives from Documents instead of reading them from the index.

use std::collections::BTreeSet;

use super::Lookup;
use crate::engine::{EngineError, Read};

/// The first `count` rows from `start` on, among those that were added.
pub(super) struct DerivedRows<'a> {
    lookup: &'a Lookup,
    start: Option<&'a [u8]>,
    count: usize,
    rows: BTreeSet<Vec<u8>>,
    bytes: usize,
    reserved_bytes: usize,
}

impl<'a> DerivedRows<'a> {
    pub(super) fn new(lookup: &'a Lookup, start: Option<&'a [u8]>, count: usize) -> Self {
        DerivedRows {
            lookup,
            start,
            count,
            rows: BTreeSet::new(),
            bytes: 0,
            reserved_bytes: 0,
        }
    }

    /// Ignores a row outside the lookup's ranges.
    pub(super) fn add(&mut self, read: &dyn Read, row: Vec<u8>) -> Result<(), EngineError> {
        let ranges = self.lookup.ranges.as_slice();
        let range = ranges.get(ranges.partition_point(|range| range.to <= row));
        let is_ahead: bool = self
            .start
            .is_none_or(|start| self.lookup.order(start, &row).is_le());
        if is_ahead && range.is_some_and(|range| range.from <= row) {
            let bytes: usize = super::row_bytes(&row);
            self.bytes += if self.rows.insert(row) { bytes } else { 0 };
        }
        if self.rows.len() > self.count {
            let last: Option<Vec<u8>> = if self.lookup.reverse {
                self.rows.pop_first()
            } else {
                self.rows.pop_last()
            };
            self.bytes -= last.as_deref().map_or(0, super::row_bytes);
        }
        if self.bytes > self.reserved_bytes {
            read.keep_memory(self.bytes - self.reserved_bytes)?;
            self.reserved_bytes = self.bytes;
        }
        Ok(())
    }

    /// In the lookup's order.
    pub(super) fn take(&mut self) -> Vec<Vec<u8>> {
        let mut rows = Vec::from_iter(std::mem::take(&mut self.rows));
        self.bytes = 0;
        if self.lookup.reverse {
            rows.reverse();
        }
        rows
    }
}
