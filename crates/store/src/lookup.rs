//! Finds Documents by a declared field. A row of the index is a hint: the key is read, and the policy decides.

mod readable;

use std::ops::Bound;

use atoll_core::selector::IndexRanges;
use atoll_core::view::Lens;
use atoll_core::{DataType, Key, expiry};

use self::readable::ReadableRows;
use crate::engine::{Direction, Family, Read, flow};
use crate::error::StoreError;
use crate::query::{self, Slots};
use crate::records::index::{self, Index};
use crate::scan::Scan;
use crate::transaction::Transaction;
use crate::{footprint, recount};

/// Rows that are fetched at once when the first ones have not filled the page.
const MORE_ROWS: usize = 256;
/// Rows of unreadable keys that are skipped before each step of [`ReadableRows`].
const SKIPPED_ROWS: usize = 2048;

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

/// A filter can skip the key that was too large, and a later one can be larger.
fn count_rows(read: &dyn Read, index: &Index, rows: &[Vec<u8>]) {
    let mut earlier_bytes: usize = 0;
    for row in rows {
        if let Ok((_, key)) = index::decode_row(index, row) {
            let kept_bytes: usize = earlier_bytes.min(footprint::PAGE_BYTES_MAX);
            earlier_bytes += recount::key(
                read,
                DataType::Document,
                &index.collection,
                &key,
                kept_bytes,
            );
        }
    }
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
        let (mut keys, mut bytes, mut kept_bytes) = (Vec::new(), 0, 0_usize);
        let is_full = |found: usize, bytes: usize, kept_bytes: usize| {
            found >= self.limit
                || kept_bytes > footprint::PAGE_BYTES_MAX
                || scan.is_exhausted()
                || self.bytes_max.is_some_and(|max| bytes > max)
        };
        let (mut next, mut count) = (self.start.clone(), self.limit);
        loop {
            let mut rows = self.rows(read, lens, index, next.as_deref(), count + 1)?;
            next = if rows.len() > count { rows.pop() } else { None };
            for (position, row) in rows.iter().enumerate() {
                if is_full(keys.len(), bytes, kept_bytes) {
                    return Ok(Matches {
                        keys,
                        next: Some(row.clone()),
                    });
                }
                let (value, key) = index::decode_row(index, row)?;
                let mut slots = match self.bytes_max {
                    Some(_) => query::slots(read, &index.collection, &key)
                        .inspect_err(|_| count_rows(read, index, &rows[position + 1..]))?,
                    None => index
                        .field
                        .slots(&Transaction::new(read, 0), &index.slot(&key))?,
                };
                bytes += query::size_of(&slots);
                expiry::hide(&mut slots, || self.now_ms);
                if scan.accepts(index.field.shows(lens, &slots, value), &slots) {
                    let kept: Slots = self.bytes_max.map(|_| slots).unwrap_or_default();
                    let more_bytes = footprint::overhead_bytes(&kept) + 2 * query::size_of(&kept);
                    read.keep_memory(more_bytes)?;
                    kept_bytes += more_bytes;
                    keys.push((key, kept));
                }
            }
            if next.is_none() || is_full(keys.len(), bytes, kept_bytes) {
                return Ok(Matches { keys, next });
            }
            // With `under`, each fetch can read all of the caller's keys.
            count = if self.under.is_some() {
                scan.remaining()
            } else {
                MORE_ROWS
            };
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
        lens: &Lens<'_>,
        index: &Index,
        start: Option<&[u8]>,
        count: usize,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        let narrowed = self
            .under
            .as_ref()
            .and_then(|prefixes| self.ranges.of_keys(&index.field, prefixes));
        let ranges = narrowed.as_ref().unwrap_or(&self.ranges);
        let mut readable = ReadableRows::new(self, start, count);
        let (mut rows, mut from) = (Vec::new(), start.map(<[u8]>::to_vec));
        loop {
            from = self.add_rows(read, index, ranges, from.as_deref(), count, &mut rows)?;
            if from.is_none() {
                return Ok(rows);
            }
            if let Some(rows) = readable.step(read, lens, &index.field)? {
                return Ok(rows);
            }
        }
    }

    /// Extends `rows` to `count` rows. If it stops early after [`SKIPPED_ROWS`], returns the last row that it skipped.
    fn add_rows(
        &self,
        read: &dyn Read,
        index: &Index,
        ranges: &IndexRanges,
        start: Option<&[u8]>,
        count: usize,
        rows: &mut Vec<Vec<u8>>,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let mut ranges = Vec::from_iter(ranges.as_slice());
        let direction = if self.reverse {
            ranges.reverse();
            Direction::Backward
        } else {
            Direction::Forward
        };
        let prefix_bytes = index.row(b"", b"").len();
        let (mut skipped, mut stopped_at) = (0_usize, None::<Vec<u8>>);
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
                    let row = &row[prefix_bytes..];
                    if self.is_wanted(index, row) {
                        rows.push(row.to_vec());
                    } else {
                        skipped += 1;
                        stopped_at = (skipped == SKIPPED_ROWS).then(|| row.to_vec());
                    }
                    flow(rows.len() < count && stopped_at.is_none())
                },
            )?;
            if rows.len() == count || stopped_at.is_some() {
                break;
            }
        }
        Ok(stopped_at)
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
