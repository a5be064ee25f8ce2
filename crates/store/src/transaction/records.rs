//! Small records of the family `meta` that a transaction keeps as bytes: indexes, and numbers given out.

use std::collections::BTreeMap;
use std::ops::Bound;

use atoll_core::types::mixed::Span;
use bytes::Bytes;

use super::{ITEM_BYTES, Transaction, Undo};
use crate::engine::{Batch, Direction, Family, Read, flow};
use crate::error::StoreError;
use crate::records::index::end_of;

const FEW: usize = 256;

type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

#[derive(Default)]
pub(super) struct Records {
    /// `None` is a delete.
    pub(super) changes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// Prefixes that the group deletes before its changes are written.
    cleared: Vec<Vec<u8>>,
}

impl Transaction<'_> {
    pub(crate) fn record(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        match self.records.changes.get(key) {
            Some(changed) => Ok(changed.clone()),
            None if self.records.is_cleared(key) => Ok(None),
            None => Ok(self.base.get(Family::Meta, key)?.map(Into::into)),
        }
    }

    pub(crate) fn set_record(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        let bytes = ITEM_BYTES / 2 + 2 * key.len() + value.as_ref().map_or(0, Vec::len);
        let before = self.records.changes.insert(key.clone(), value);
        self.record_bytes += if before.is_none() { bytes } else { 0 };
        self.undo.push(Undo::Record(key, before));
    }

    /// Deletes the stored records that begin so. Neither this nor any earlier change can be rolled back.
    pub(crate) fn clear_records(&mut self, prefix: Vec<u8>) {
        self.records
            .changes
            .retain(|key, _| !key.starts_with(&prefix));
        self.records.cleared.push(prefix);
        self.forbid_rollback();
    }

    /// The same where that happens often: many deleted ranges would slow every read, so few records go one by one.
    pub(crate) fn clear_few_or_many(&mut self, prefix: Vec<u8>) -> Result<(), StoreError> {
        let first = self.first_records(&prefix, FEW)?;
        if first.len() == FEW {
            self.clear_records(prefix);
        } else {
            for (key, _) in first {
                self.set_record([&prefix[..], &key].concat(), None);
            }
        }
        Ok(())
    }

    /// The first records that begin with `prefix`, without it.
    pub(crate) fn first_records(&self, prefix: &[u8], count: usize) -> Result<Pairs, StoreError> {
        self.records_from(prefix, prefix, count)
    }

    /// The same from a key on, which has the prefix.
    pub(crate) fn records_from(
        &self,
        prefix: &[u8],
        from: &[u8],
        count: usize,
    ) -> Result<Pairs, StoreError> {
        let (changes, mut found) = (&self.records.changes, Pairs::new());
        if !self.records.is_cleared(prefix) {
            self.base.scan(
                Family::Meta,
                Bound::Included(from),
                Bound::Excluded(&end_of(prefix)),
                Direction::Forward,
                &mut |key, value| {
                    if !changes.contains_key(key) {
                        found.push((key[prefix.len()..].to_vec(), value.to_vec()));
                    }
                    flow(found.len() < count)
                },
            )?;
        }
        let changed = changes
            .range::<[u8], _>((Bound::Included(from), Bound::Unbounded))
            .map_while(|(key, value)| Some((key.strip_prefix(prefix)?, value)));
        found.extend(
            changed
                .filter_map(|(key, value)| value.clone().map(|value| (key.to_vec(), value)))
                .take(count),
        );
        found.sort_unstable();
        found.truncate(count);
        Ok(found)
    }

    /// What follows `prefix` in the keys of a span.
    pub(crate) fn rows(&self, prefix: &[u8], span: &Span) -> Result<Vec<Bytes>, StoreError> {
        let (from, to) = (
            [prefix, &span.from].concat(),
            [prefix, (&span.to).max(&span.from)].concat(),
        );
        let (from, to) = (Bound::Included(&from[..]), Bound::Excluded(&to[..]));
        let (changes, row) = (&self.records.changes, |key: &[u8]| {
            Bytes::copy_from_slice(&key[prefix.len()..])
        });
        let added = changes
            .range::<[u8], _>((from, to))
            .filter(|(_, value)| value.is_some())
            .map(|(key, _)| row(key));
        let (direction, mut found): (_, Vec<_>) = match span.is_backward {
            true => (Direction::Backward, added.rev().take(span.count).collect()),
            false => (Direction::Forward, added.take(span.count).collect()),
        };
        let enough = span.count.saturating_add(found.len());
        if !self.records.is_cleared(prefix) {
            self.base
                .scan(Family::Meta, from, to, direction, &mut |key, _| {
                    found.extend((!changes.contains_key(key)).then(|| row(key)));
                    flow(found.len() < enough)
                })?;
        }
        span.sort(&mut found);
        Ok(found)
    }
}

impl Records {
    fn is_cleared(&self, key: &[u8]) -> bool {
        self.cleared.iter().any(|prefix| key.starts_with(prefix))
    }

    pub(super) fn write(&mut self, batch: &mut Batch) {
        for prefix in self.cleared.drain(..) {
            batch.delete_range(Family::Meta, &prefix, &end_of(&prefix));
        }
        for (key, value) in &self.changes {
            match value {
                Some(value) => batch.put(Family::Meta, key, value),
                None => batch.delete(Family::Meta, key),
            }
        }
    }
}
