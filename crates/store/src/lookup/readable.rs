//! Derives the rows of a lookup from the Documents that its caller can read, without the index.
//!
//! A page cannot end at an unreadable row, because its token would reveal the row. A lookup that skips many such rows therefore
//! alternates with this scan, and takes the result that is ready first. The caller's own data then bounds the cost.

use bytes::Bytes;

use atoll_core::field::Field;
use atoll_core::view::Lens;

use super::Lookup;
use super::derived::DerivedRows;
use super::quota::Quota;
use crate::engine::Read;
use crate::error::StoreError;
use crate::query::{PageBounds, Slots};
use crate::scan::Scan;

const STEP_KEYS: usize = 128;
const STEP_BYTES: usize = 256 << 10;

/// The first rows from `start` on, among the Documents that were read so far.
pub(super) struct ReadableRows<'a> {
    lookup: &'a Lookup,
    unread_prefixes: &'a [String],
    next_key: Bytes,
    rows: DerivedRows<'a>,
}

impl<'a> ReadableRows<'a> {
    pub(super) fn new(lookup: &'a Lookup, start: Option<&'a [u8]>, quota: Quota) -> Self {
        ReadableRows {
            lookup,
            unread_prefixes: lookup.under.as_deref().unwrap_or_default(),
            next_key: Bytes::new(),
            rows: DerivedRows::new(lookup, start, quota),
        }
    }

    /// Reads some more Documents. After the last one, returns the rows in the lookup's order.
    pub(super) fn step(
        &mut self,
        read: &dyn Read,
        lens: &Lens<'_>,
        field: &Field,
    ) -> Result<Option<Vec<Vec<u8>>>, StoreError> {
        if let Some((prefix, later)) = self.unread_prefixes.split_first() {
            let bounds = PageBounds {
                prefix: Bytes::copy_from_slice(prefix.as_bytes()),
                start: std::mem::take(&mut self.next_key),
                limit: STEP_KEYS,
                bytes_max: STEP_BYTES,
                now_ms: self.lookup.now_ms,
                ..PageBounds::default()
            };
            let (keys, next) = Scan::new(&|_: &Slots| true, STEP_KEYS).page(read, lens, &bounds)?;
            for (key, slots) in keys {
                for value in field.shown(lens, &slots) {
                    self.rows
                        .add(read, [value.as_slice(), key.as_bytes()].concat())?;
                }
            }
            match next {
                Some(key) => self.next_key = Bytes::copy_from_slice(key.as_bytes()),
                None => self.unread_prefixes = later,
            }
        }
        Ok(self.unread_prefixes.is_empty().then(|| self.rows.take()))
    }
}
