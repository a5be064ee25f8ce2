//! Replaces the outdated rows of an index's [backlog] with those that its Documents have now.

use std::cell::Cell;
use std::collections::BTreeSet;

use bytes::Bytes;
use twox_hash::XxHash3_128;

use atoll_core::Key;
use atoll_core::view::Lens;

use super::Lookup;
use super::derived::DerivedRows;
use super::quota::Quota;
use crate::engine::{Family, Read};
use crate::error::StoreError;
use crate::part::{Part, Size};
use crate::records::backlog;
use crate::records::index::{self, Index};

const PART: Size = Size {
    records: 256,
    bytes: 256 << 10,
};
/// The memory of a hash in a tree.
const KEY_BYTES: usize = 32;
/// Further outdated rows count as candidates, which are rejected when their keys are read. That only shortens the page.
const SKIPPED_ROWS_MAX: usize = 250_000;

/// The part of a backlog that one page needs.
#[derive(Default)]
pub(super) struct Backlog {
    /// Hashes, because keys can be long.
    keys: BTreeSet<u128>,
    /// In the lookup's order.
    rows: Vec<Vec<u8>>,
    skipped: Cell<usize>,
}

impl Backlog {
    /// Reads each wanted key of the backlog, and keeps the lookup's first rows among theirs.
    pub(super) fn read(
        lookup: &Lookup,
        read: &dyn Read,
        lens: &Lens<'_>,
        index: &Index,
        quota: Quota,
    ) -> Result<Backlog, StoreError> {
        let cursor: Option<Bytes> = read.get(Family::Meta, &backlog::cursor_key(index))?;
        if cursor.is_none() {
            return Ok(Backlog::default());
        }
        let prefix = Bytes::from(backlog::prefix(index));
        let mut derived = DerivedRows::new(lookup, lookup.start.as_deref(), quota);
        let (mut keys, mut next) = (BTreeSet::<u128>::new(), Some(prefix.clone()));
        while let Some(from) = next {
            let part = Part::read(read, Family::Meta, &from, &index::end_of(&prefix), PART)?;
            for (name, _) in &part.pairs {
                let key: Key = index::decode_key(&name[prefix.len()..])?;
                if !lookup.is_wanted(&key) {
                    continue;
                }
                let slots = lookup.field_slots(read, index, &key)?;
                for value in index.field.shown(lens, &slots) {
                    derived.add(read, [value.as_slice(), key.as_bytes()].concat())?;
                }
                keys.insert(XxHash3_128::oneshot(key.as_bytes()));
                read.keep_memory(KEY_BYTES)?;
            }
            next = part.next;
        }
        Ok(Backlog {
            keys,
            rows: derived.take(),
            skipped: Cell::new(0),
        })
    }

    /// Whether to skip a stored row as outdated.
    pub(super) fn skips(&self, index: &Index, row: &[u8]) -> bool {
        let is_listed = |key: Key| self.keys.contains(&XxHash3_128::oneshot(key.as_bytes()));
        let skips: bool = !self.keys.is_empty()
            && self.skipped.get() < SKIPPED_ROWS_MAX
            && index::decode_row(index, row).is_ok_and(|(_, key)| is_listed(key));
        self.skipped.set(self.skipped.get() + usize::from(skips));
        skips
    }

    /// The rows from `start` on.
    pub(super) fn rows_from(&self, lookup: &Lookup, start: Option<&[u8]>) -> &[Vec<u8>] {
        let is_behind = |row: &Vec<u8>| start.is_some_and(|start| lookup.order(row, start).is_lt());
        &self.rows[self.rows.partition_point(is_behind)..]
    }
}
