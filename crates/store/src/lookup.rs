//! Finds Documents by a declared field. A row of the index is a hint: the key is read, and the policy decides.

mod backlog;
mod derived;
mod quota;
mod readable;
mod repeats;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use atoll_core::selector::IndexRanges;
use atoll_core::view::Lens;
use atoll_core::{DataType, Key, Path, Slot, expiry};

use self::backlog::Backlog;
use self::quota::{Quota, RowList, row_bytes};
use self::readable::ReadableRows;
use self::repeats::Candidate;
pub use self::repeats::Repeats;
use crate::engine::{Direction, Family, Read, flow};
use crate::error::StoreError;
use crate::query::{self, Slots};
use crate::records::index::{self, Index};
use crate::scan::Scan;
use crate::transaction::Transaction;
use crate::{footprint, recount};

/// Rows that are fetched at once when the first ones have not filled the page.
const MORE_ROWS: usize = 256;
/// Unreadable or outdated rows that one scan skips. A step of [`ReadableRows`] follows if the caller cannot read all keys.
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
    /// What the caller needs of a Document that a page returns more than once. The page returns about `bytes_max` of that.
    pub repeats: Repeats,
    /// Keys that have expired by then are absent.
    pub now_ms: u64,
    /// Only keys that begin with one of these. Other rows are not counted, and no page starts at one.
    pub under: Option<Vec<String>>,
}

/// Keys in order of their values, and then of their own bytes.
#[derive(Debug, Default)]
pub struct Matches {
    /// With their slots, if those were wanted. A repeated key may have only [some](Repeats).
    pub keys: Vec<(Key, Slots)>,
    /// Where the next page starts.
    pub next: Option<Vec<u8>>,
}

/// A filter can skip the key that was too large, and a later one can be larger.
fn count_rows(read: &dyn Read, index: &Index, too_large: &Key, rows: &[Vec<u8>]) {
    let (mut earlier_bytes, mut counted) = (0_usize, BTreeSet::from([too_large.clone()]));
    for row in rows {
        if let Ok((_, key)) = index::decode_row(index, row)
            && counted.insert(key.clone())
        {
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

/// The memory of a slot that a page returns, and of its text in the response.
fn item_bytes(pair: &(Path, Slot)) -> usize {
    let (path, slot) = pair;
    footprint::slot_bytes(slot)
        + query::size_of_slot(pair)
        + footprint::slot_text_bytes(DataType::Document, path, slot)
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
        match self.bytes_max {
            Some(_) => self.scan(read, lens, index, &Scan::new(&|_: &Slots| true, self.limit)),
            None => self.keys(read, lens, index),
        }
    }

    /// Reads each key once, because one array can have all rows of the page.
    fn keys(&self, read: &dyn Read, lens: &Lens<'_>, index: &Index) -> Result<Matches, StoreError> {
        let quota = Quota::up_to(self.limit + 1);
        let backlog = Backlog::read(self, read, lens, index, quota)?;
        let mut rows = self.rows(read, lens, index, &backlog, self.start.as_deref(), quota)?;
        let bytes: usize = rows.iter().map(|row| row_bytes(row)).sum();
        let is_full: bool = quota.is_filled_by(rows.len(), bytes);
        let next: Option<Vec<u8>> = rows.pop_if(|_| is_full);
        drop(backlog);
        let by_key = repeats::sorted_by_key(index, &rows)?;
        let mut found: Vec<Option<Key>> = vec![None; rows.len()];
        for own in by_key.chunk_by(|a, b| a.0 == b.0) {
            let key: Key = index::decode_key(own[0].0)?;
            read.keep_memory(row_bytes(key.as_bytes()))?;
            let slots: Slots = self.field_slots(read, index, &key)?;
            for position in repeats::shown_positions(own, index.field.shown(lens, &slots)) {
                found[position] = Some(key.clone());
            }
        }
        let keys = Vec::from_iter(found.into_iter().flatten().map(|key| (key, Slots::new())));
        Ok(Matches { keys, next })
    }

    /// Reads one page of the Documents that `scan` accepts. Each fetch of rows reads and tests a Document once.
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
        let mut keys = Vec::<(Key, Slots)>::new();
        let (mut read_bytes, mut returned_bytes, mut kept_bytes) = (0_usize, 0_usize, 0_usize);
        let is_full = |found: usize, bytes: usize, kept_bytes: usize| {
            found >= self.limit
                || kept_bytes > footprint::PAGE_BYTES_MAX
                || scan.is_exhausted()
                || self.bytes_max.is_some_and(|max| bytes > max)
        };
        // The row after the last examined one starts the next page.
        let examined = Quota::exactly(scan.remaining().saturating_add(1));
        let backlog = Backlog::read(self, read, lens, index, examined)?;
        let (mut next, mut count) = (self.start.clone(), self.limit);
        loop {
            let quota = Quota::exactly(count + 1);
            let mut rows = self.rows(read, lens, index, &backlog, next.as_deref(), quota)?;
            next = if rows.len() > count { rows.pop() } else { None };
            let by_key = repeats::sorted_by_key(index, &rows)?;
            let mut candidates = BTreeMap::<Key, Candidate>::new();
            for (position, row) in rows.iter().enumerate() {
                let (_, key) = index::decode_row(index, row)?;
                let earlier: Option<Candidate> = candidates.remove(&key);
                // The limit on reading does not apply to a row that needs no read.
                let bytes: usize =
                    returned_bytes.max(if earlier.is_some() { 0 } else { read_bytes });
                if is_full(keys.len(), bytes, kept_bytes) {
                    return Ok(Matches {
                        keys,
                        next: Some(row.clone()),
                    });
                }
                let own = repeats::rows_of(&by_key, &key);
                let mut candidate: Candidate = if let Some(candidate) = earlier {
                    scan.count_key();
                    candidate
                } else {
                    let mut slots = query::slots(read, &index.collection, &key)
                        .inspect_err(|_| count_rows(read, index, &key, &rows[position + 1..]))?;
                    read_bytes += query::size_of(&slots);
                    expiry::hide(&mut slots, || self.now_ms);
                    let positions = repeats::shown_positions(own, index.field.shown(lens, &slots));
                    if scan.accepts(!positions.is_empty(), &slots) {
                        let more_bytes: usize = slots.iter().map(item_bytes).sum();
                        read.keep_memory(more_bytes)?;
                        kept_bytes += more_bytes;
                        Candidate {
                            positions,
                            slots,
                            last_item: None,
                        }
                    } else {
                        Candidate::default()
                    }
                };
                if candidate.positions.contains(&position) {
                    let mut slots: Slots = std::mem::take(&mut candidate.slots);
                    // Copying from the latest item visits the unwanted slots only once.
                    if let Some(last) = candidate.last_item.replace(keys.len()) {
                        let source: &Slots = &keys[last].1;
                        let more_bytes: usize = row_bytes(key.as_bytes())
                            + self.repeats.select(source).map(item_bytes).sum::<usize>();
                        read.keep_memory(more_bytes)?;
                        kept_bytes += more_bytes;
                        slots = self.repeats.select(source).cloned().collect();
                    }
                    returned_bytes += self
                        .repeats
                        .select(&slots)
                        .map(query::size_of_slot)
                        .sum::<usize>();
                    keys.push((key.clone(), slots));
                }
                if own.len() > 1 {
                    candidates.insert(key, candidate);
                }
            }
            if next.is_none() || is_full(keys.len(), read_bytes.max(returned_bytes), kept_bytes) {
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

    /// The slots that determine a key's rows.
    fn field_slots(&self, read: &dyn Read, index: &Index, key: &Key) -> Result<Slots, StoreError> {
        let state = Transaction::new(read, 0);
        let mut slots: Slots = index.field.slots(&state, &index.slot(key))?;
        expiry::hide(&mut slots, || self.now_ms);
        Ok(slots)
    }

    fn order(&self, a: &[u8], b: &[u8]) -> Ordering {
        if self.reverse { b.cmp(a) } else { a.cmp(b) }
    }

    fn is_wanted(&self, key: &Key) -> bool {
        let is_under = |prefix: &String| key.as_str().starts_with(prefix);
        (self.under.as_ref()).is_none_or(|prefixes| prefixes.iter().any(is_under))
    }

    /// The first rows from `start` on, without their common prefix.
    fn rows(
        &self,
        read: &dyn Read,
        lens: &Lens<'_>,
        index: &Index,
        backlog: &Backlog,
        start: Option<&[u8]>,
        quota: Quota,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        let narrowed = self
            .under
            .as_ref()
            .and_then(|prefixes| self.ranges.of_keys(&index.field, prefixes));
        let ranges = narrowed.as_ref().unwrap_or(&self.ranges);
        let is_skipped = |row: &[u8]| {
            let is_wanted = || index::decode_row(index, row).is_ok_and(|it| self.is_wanted(&it.1));
            (self.under.is_some() && !is_wanted()) || backlog.skips(index, row)
        };
        let mut readable = ReadableRows::new(self, start, quota);
        let (mut rows, mut from) = (RowList::new(read, quota), start.map(<[u8]>::to_vec));
        let mut derived = backlog.rows_from(self, start).iter().peekable();
        loop {
            let mut skipped: usize = 0;
            let mut stopped_at = None::<Vec<u8>>;
            self.visit_rows(read, index, ranges, from.as_deref(), &mut |row: &[u8]| {
                while let Some(earlier) = derived.next_if(|it| self.order(it, row).is_lt()) {
                    if !rows.push(earlier) {
                        return false;
                    }
                }
                if derived.peek().is_none_or(|it| *it != row) && !is_skipped(row) {
                    return rows.push(row);
                }
                skipped += 1;
                stopped_at = (skipped == SKIPPED_ROWS).then(|| row.to_vec());
                stopped_at.is_none()
            })?;
            from = stopped_at;
            if from.is_none() {
                break;
            }
            if self.under.is_some()
                && let Some(rows) = readable.step(read, lens, &index.field)?
            {
                return Ok(rows);
            }
        }
        while derived.next().is_some_and(|row| rows.push(row)) {}
        Ok(rows.finish()?)
    }

    /// Visits the stored rows from `start` on, until `visit` returns `false`.
    fn visit_rows(
        &self,
        read: &dyn Read,
        index: &Index,
        ranges: &IndexRanges,
        start: Option<&[u8]>,
        visit: &mut dyn FnMut(&[u8]) -> bool,
    ) -> Result<(), StoreError> {
        let mut ranges = Vec::from_iter(ranges.as_slice());
        let direction = if self.reverse {
            ranges.reverse();
            Direction::Backward
        } else {
            Direction::Forward
        };
        let prefix_bytes = index.row(b"", b"").len();
        let mut continues: bool = true;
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
                    continues = visit(&row[prefix_bytes..]);
                    flow(continues)
                },
            )?;
            if !continues {
                break;
            }
        }
        Ok(())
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
