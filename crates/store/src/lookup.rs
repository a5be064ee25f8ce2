//! Finds Documents by a declared field. A row of the index is a hint: the key is read, and the policy decides.

use std::ops::Bound;

use atoll_core::selector::IndexRanges;
use atoll_core::view::Lens;
use atoll_core::{Key, expiry};

use crate::engine::{Direction, Family, Read, flow};
use crate::error::StoreError;
use crate::query::{self, Slots};
use crate::records::index::{self, Index};
use crate::scan::Scan;
use crate::transaction::Transaction;

/// Rows that are fetched at once when the first ones have not filled the page.
const MORE_ROWS: usize = 256;

/// Which keys are wanted.
#[derive(Debug, Clone, Default)]
pub struct Lookup {
    /// The rows to read.
    pub ranges: IndexRanges,
    /// The greatest first.
    pub reverse: bool,
    /// [`Matches::next`] of the page before.
    pub start: Option<Vec<u8>>,
    /// Most keys. A page may have fewer, and a next one.
    pub limit: usize,
    /// Whole documents are read up to about so many bytes; `None`: only keys are wanted.
    pub bytes_max: Option<usize>,
    /// Keys that have expired by then are absent.
    pub now_ms: u64,
    /// Only keys that begin with one of these. Other rows are not counted, and no page starts at one.
    pub under: Option<Vec<String>>,
}

/// Keys in order of their values, and then of their own bytes.
#[derive(Debug, Default)]
pub struct Matches {
    /// With their slots, if those were wanted.
    pub keys: Vec<(Key, Slots)>,
    /// Where the next page starts.
    pub next: Option<Vec<u8>>,
}

impl Lookup {
    /// Reads one page.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn read(
        &self,
        read: &dyn Read,
        lens: &Lens<'_>,
        index: &Index,
    ) -> Result<Matches, StoreError> {
        self.scan(read, lens, index, &Scan::new(&|_: &Slots| true, self.limit))
    }

    /// Reads one page of the keys that `scan` accepts.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn scan(
        &self,
        read: &dyn Read,
        lens: &Lens<'_>,
        index: &Index,
        scan: &Scan<'_>,
    ) -> Result<Matches, StoreError> {
        let (mut keys, mut bytes) = (Vec::new(), 0);
        let is_full = |found: usize, bytes: usize| {
            found >= self.limit
                || scan.is_exhausted()
                || self.bytes_max.is_some_and(|max| bytes > max)
        };
        let (mut next, mut count) = (self.start.clone(), self.limit);
        loop {
            let mut rows = self.rows(read, index, next.as_deref(), count + 1)?;
            next = if rows.len() > count { rows.pop() } else { None };
            for row in rows {
                if is_full(keys.len(), bytes) {
                    return Ok(Matches {
                        keys,
                        next: Some(row),
                    });
                }
                let (value, key) = index::decode_row(index, &row)?;
                let mut slots = match self.bytes_max {
                    Some(_) => query::slots(read, &index.collection, &key)?,
                    None => index
                        .field
                        .slots(&Transaction::new(read, 0), &index.slot(&key))?,
                };
                bytes += query::size_of(&slots);
                expiry::hide(&mut slots, || self.now_ms);
                let shown = index.field.shown(lens, &slots);
                if scan.accepts(shown.iter().any(|shown| shown.as_bytes() == value), &slots) {
                    keys.push((key, self.bytes_max.map(|_| slots).unwrap_or_default()));
                }
            }
            if next.is_none() || is_full(keys.len(), bytes) {
                return Ok(Matches { keys, next });
            }
            count = MORE_ROWS;
        }
    }

    fn is_wanted(&self, index: &Index, row: &[u8]) -> bool {
        self.under.as_ref().is_none_or(|prefixes| {
            let is_under = |key: Key| prefixes.iter().any(|one| key.as_str().starts_with(one));
            index::decode_row(index, row).is_ok_and(|(_, key)| is_under(key))
        })
    }

    /// Up to `count` rows from `start` on, without their common prefix.
    fn rows(
        &self,
        read: &dyn Read,
        index: &Index,
        start: Option<&[u8]>,
        count: usize,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        let mut ranges = Vec::from_iter(self.ranges.as_slice());
        let direction = if self.reverse {
            ranges.reverse();
            Direction::Backward
        } else {
            Direction::Forward
        };
        let (skipped, mut rows) = (index.row(b"", b"").len(), Vec::new());
        for range in ranges {
            let (mut from, mut to) = (index.row(&range.from, b""), index.row(&range.to, b""));
            match start {
                Some(start) if self.reverse => to = to.min(index.row(start, &[0])),
                Some(start) => from = from.max(index.row(start, b"")),
                None => {}
            }
            if from >= to {
                continue;
            }
            read.scan(
                Family::Meta,
                Bound::Included(&from),
                Bound::Excluded(&to),
                direction,
                &mut |row, _| {
                    if self.is_wanted(index, &row[skipped..]) {
                        rows.push(row[skipped..].to_vec());
                    }
                    flow(rows.len() < count)
                },
            )?;
            if rows.len() == count {
                break;
            }
        }
        Ok(rows)
    }
}

/// Whether an index is whole in this snapshot: the catalog may be a moment older.
///
/// # Errors
/// When the state cannot be read.
pub fn is_whole(read: &dyn Read, index: &Index) -> Result<bool, StoreError> {
    Ok(index.building.is_none()
        && index::decode(read.get(Family::Meta, index::KEY)?)?.contains(index))
}
