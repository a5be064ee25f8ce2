//! Limits the rows that a lookup holds at once.

use crate::engine::{EngineError, Read};

/// A count reads up to 100,000 rows, and each can have 1.5 KiB.
const BYTES_MAX: usize = 32 << 20;

/// Further rows can follow the last row of a full list. Any other list is complete.
#[derive(Clone, Copy)]
pub(super) struct Quota {
    rows: usize,
    bytes: usize,
}

impl Quota {
    /// Exactly `rows`, for a caller that asks for few.
    pub(super) fn exactly(rows: usize) -> Quota {
        let bytes: usize = usize::MAX;
        Quota { rows, bytes }
    }

    /// `rows`, or fewer if they are long.
    pub(super) fn up_to(rows: usize) -> Quota {
        let bytes: usize = BYTES_MAX;
        Quota { rows, bytes }
    }

    /// `bytes` is the sum of [`row_bytes`].
    pub(super) fn is_filled_by(self, rows: usize, bytes: usize) -> bool {
        rows >= self.rows || bytes >= self.bytes
    }
}

/// The memory of a row, with the allocator's rounding and the row's place in lists or trees.
pub(super) fn row_bytes(row: &[u8]) -> usize {
    row.len() + row.len() / 4 + 128
}

/// Collects rows up to a quota, and reserves the memory of each row before copying it.
pub(super) struct RowList<'a> {
    read: &'a dyn Read,
    quota: Quota,
    rows: Vec<Vec<u8>>,
    bytes: usize,
    reserved: Result<(), EngineError>,
}

impl<'a> RowList<'a> {
    pub(super) fn new(read: &'a dyn Read, quota: Quota) -> Self {
        RowList {
            read,
            quota,
            rows: Vec::new(),
            bytes: 0,
            reserved: Ok(()),
        }
    }

    /// Adds the row unless the list is full. Returns whether a further row fits.
    pub(super) fn push(&mut self, row: &[u8]) -> bool {
        if self.has_room() {
            self.reserved = self.read.keep_memory(row_bytes(row));
            self.bytes += row_bytes(row);
            self.rows.push(row.to_vec());
        }
        self.has_room()
    }

    pub(super) fn finish(self) -> Result<Vec<Vec<u8>>, EngineError> {
        self.reserved.map(|()| self.rows)
    }

    fn has_room(&self) -> bool {
        self.reserved.is_ok() && !self.quota.is_filled_by(self.rows.len(), self.bytes)
    }
}
