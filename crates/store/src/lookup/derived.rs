//! Rows that a lookup derives from Documents instead of reading them from the index.

use std::collections::BTreeSet;

use super::Lookup;
use super::quota::{Quota, row_bytes};
use crate::engine::{EngineError, Read};

/// The first rows from `start` on, among those that were added.
pub(super) struct DerivedRows<'a> {
    lookup: &'a Lookup,
    start: Option<&'a [u8]>,
    quota: Quota,
    rows: BTreeSet<Vec<u8>>,
    bytes: usize,
    reserved_bytes: usize,
}

impl<'a> DerivedRows<'a> {
    pub(super) fn new(lookup: &'a Lookup, start: Option<&'a [u8]>, quota: Quota) -> Self {
        DerivedRows {
            lookup,
            start,
            quota,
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
            let bytes: usize = row_bytes(&row);
            self.bytes += if self.rows.insert(row) { bytes } else { 0 };
        }
        while let Some(bytes) = self.surplus_row_bytes() {
            self.bytes -= bytes;
            if self.lookup.reverse {
                self.rows.pop_first();
            } else {
                self.rows.pop_last();
            }
        }
        if self.bytes > self.reserved_bytes {
            read.keep_memory(self.bytes - self.reserved_bytes)?;
            self.reserved_bytes = self.bytes;
        }
        Ok(())
    }

    /// The memory of the last row, if the other rows fill the quota.
    fn surplus_row_bytes(&self) -> Option<usize> {
        let last: &[u8] = if self.lookup.reverse {
            self.rows.first()?
        } else {
            self.rows.last()?
        };
        let (others, bytes) = (self.rows.len() - 1, row_bytes(last));
        (self.quota.is_filled_by(others, self.bytes - bytes)).then_some(bytes)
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
