//! Finds Documents by a declared field. A row of the index is a hint: the key is read, and the policy decides.

use std::ops::Bound;

use atoll_core::scalar::Scalar;
use atoll_core::view::Lens;
use atoll_core::{Key, expiry};

use crate::engine::{Direction, Family, Read, flow};
use crate::error::StoreError;
use crate::query::{self, Slots};
use crate::records::index::{self, Index};
use crate::transaction::Transaction;

/// Which keys are wanted.
#[derive(Debug, Clone, Default)]
pub struct Lookup {
    /// The least value.
    pub from: Option<Scalar>,
    /// The greatest one.
    pub to: Option<Scalar>,
    /// The greatest first.
    pub reverse: bool,
    /// [`Matches::next`] of the page before.
    pub start: Option<Vec<u8>>,
    /// Rows that are looked at. A page may have fewer keys, and a next one.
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
        let (mut matches, mut bytes) = (Matches::default(), 0);
        for (n, row) in self.rows(read, index)?.into_iter().enumerate() {
            if n == self.limit || self.bytes_max.is_some_and(|max| bytes > max) {
                matches.next = Some(row);
                break;
            }
            let (value, key) = index::decode_row(index, &row)?;
            let mut slots = match self.bytes_max {
                Some(_) => query::slots(read, &index.collection, &key)?,
                None => index
                    .field
                    .slots(&Transaction::new(read, 0), &index.slot(&key))?,
            };
            expiry::hide(&mut slots, || self.now_ms);
            let shown = index.field.shown(lens, &slots);
            if shown.iter().any(|shown| shown.as_bytes() == value) {
                bytes += query::size_of(&slots);
                matches
                    .keys
                    .push((key, self.bytes_max.map(|_| slots).unwrap_or_default()));
            }
        }
        Ok(matches)
    }

    fn is_wanted(&self, index: &Index, row: &[u8]) -> bool {
        self.under.as_ref().is_none_or(|prefixes| {
            let is_under = |key: Key| prefixes.iter().any(|one| key.as_str().starts_with(one));
            index::decode_row(index, row).is_ok_and(|(_, key)| is_under(key))
        })
    }

    /// One more than the limit, without what all rows begin with.
    fn rows(&self, read: &dyn Read, index: &Index) -> Result<Vec<Vec<u8>>, StoreError> {
        let prefix = |value: Option<&Scalar>| index.row(value.map_or(b"", Scalar::as_bytes), b"");
        let (mut from, mut to) = (
            prefix(self.from.as_ref()),
            index::end_of(&prefix(self.to.as_ref())),
        );
        match &self.start {
            Some(start) if self.reverse => to = to.min(index.row(start, &[0])),
            Some(start) => from = from.max(index.row(start, b"")),
            None => {}
        }
        let direction = if self.reverse {
            Direction::Backward
        } else {
            Direction::Forward
        };
        let (skipped, mut rows) = (prefix(None).len(), Vec::new());
        read.scan(
            Family::Meta,
            Bound::Included(&from),
            Bound::Excluded(&to),
            direction,
            &mut |row, _| {
                if self.is_wanted(index, &row[skipped..]) {
                    rows.push(row[skipped..].to_vec());
                }
                flow(rows.len() <= self.limit)
            },
        )?;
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
