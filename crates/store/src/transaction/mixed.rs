//! Keeps the [index](atoll_core::types::mixed::index) of a Mixed collection a function of its slots.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message as _;

use atoll_core::state::{BULK_INSERTS_MIN, SlotName};
use atoll_core::types::mixed::index::{self as shapes, Indexed, Part, Summary};
use atoll_core::types::mixed::{Kind, Span};
use atoll_core::{Key, Path, Slot};

use super::Transaction;
use super::bulk::PART_BYTES;
use crate::engine::{Batch, Family};
use crate::records::index::Index;
use crate::records::{damaged, number};
use crate::{Catalog, StoreError};

const KIND: &str = "summary";

/// The slots of Mixed keys that the entry at hand has written, as they were indexed before.
pub(crate) type Before = BTreeMap<SlotName, Result<Option<Indexed>, StoreError>>;

/// What has happened to one element.
pub(crate) struct Moved {
    pub(crate) kind: Kind,
    pub(crate) before: Option<Indexed>,
    pub(crate) after: Option<Indexed>,
}

impl Moved {
    /// `None` if the index stays as it is.
    pub(crate) fn of(before: Option<Indexed>, path: &Path, slot: &Slot) -> Option<Moved> {
        let (kind, after) = (Kind::of(path)?, Indexed::of(path, slot));
        (before != after).then_some(Moved {
            kind,
            before,
            after,
        })
    }
}

impl Transaction<'_> {
    /// Before a slot is written. One that a scan has found is not at hand yet.
    pub(super) fn note_mixed(&mut self, at: &SlotName) {
        if Kind::of(&at.path).is_some() {
            let before = || {
                Ok(Indexed::of(
                    &at.path,
                    self.slots.get_mut().get(&self.base, at)?,
                ))
            };
            self.mixed.entry(at.clone()).or_insert_with(before);
        }
    }

    pub(crate) fn move_elements(
        &mut self,
        index: &Index,
        key: &Key,
        all: &[Moved],
    ) -> Result<(), StoreError> {
        if all.is_empty() {
            return Ok(());
        }
        let record = index.key(&[&shapes::summary_key(key)]);
        let stored = self.record(&record)?;
        let was_there = stored.is_some();
        let mut summary = Summary::decode(Bytes::from(stored.unwrap_or_default()))
            .map_err(|e| damaged(KIND, e))?;
        summary.parts.resize(Kind::ALL.len(), Part::default());
        for of_kind in all.chunk_by(|a, b| a.kind == b.kind) {
            let kind = of_kind[0].kind;
            let part = &mut summary.parts[kind as usize];
            if kind == Kind::String {
                part.length = of_kind[0].after.is_some().into();
            } else {
                self.move_part(
                    &index.key(&[&shapes::rows_prefix(key, kind)]),
                    part,
                    of_kind,
                )?;
            }
        }
        for one in all
            .iter()
            .flat_map(|one| one.before.iter().chain(&one.after))
        {
            summary.digest ^= one.digest;
        }
        while summary.parts.pop_if(|part| part.length == 0).is_some() {}
        let is_there = !summary.parts.is_empty();
        self.set_record(record, is_there.then(|| summary.encode_to_vec()));
        self.count_keys(index, i64::from(is_there) - i64::from(was_there))
    }

    /// Updates the indexes for the slots that were written since the last call.
    pub(crate) fn index_mixed(&mut self, catalog: &Catalog) -> Result<(), StoreError> {
        if self.mixed.is_empty() {
            return Ok(());
        }
        let written = Vec::from_iter(std::mem::take(&mut self.mixed));
        for of_key in
            written.chunk_by(|(a, _), (b, _)| a.key == b.key && a.collection == b.collection)
        {
            let SlotName {
                collection, key, ..
            } = &of_key[0].0;
            let Some(index) = catalog.mixed_index(collection) else {
                continue;
            };
            let mut moved = Vec::new();
            for (at, before) in of_key.iter().filter(|(at, _)| index.has_reached(at)) {
                moved.extend(Moved::of(
                    before.clone()?,
                    &at.path,
                    self.slots.get_mut().get(&self.base, at)?,
                ));
            }
            self.index_written(index, key, &moved)?;
        }
        Ok(())
    }

    /// [`Transaction::move_elements`] for a write, which may unblock clients.
    pub(super) fn index_written(
        &mut self,
        index: &Index,
        key: &Key,
        moved: &[Moved],
    ) -> Result<(), StoreError> {
        let is_push = |one: &Moved| {
            matches!(one.kind, Kind::List | Kind::SortedSet | Kind::Stream) && one.after.is_some()
        };
        if moved.iter().any(is_push) {
            self.pushed.push(SlotName::root(&index.collection, key));
        }
        self.move_elements(index, key, moved)
    }

    /// For a key of which it is not known what was indexed.
    pub(crate) fn index_key_anew(&mut self, index: &Index, key: &Key) -> Result<(), StoreError> {
        for kind in Kind::ALL {
            self.clear_few_or_many(index.key(&[&shapes::rows_prefix(key, kind)]))?;
        }
        self.index_key(index, key)
    }

    /// Rebuilds the summary and the rows of a key whose rows were deleted.
    pub(super) fn index_key(&mut self, index: &Index, key: &Key) -> Result<(), StoreError> {
        self.delete_summary(index, key)?;
        let root = SlotName::root(&index.collection, key);
        self.with_pages_below(&root, |tx, page| {
            let slots = page
                .into_iter()
                .filter(|(path, _)| index.has_reached(&root.at(path.clone())));
            tx.move_elements(
                index,
                key,
                &Vec::from_iter(slots.filter_map(|(path, slot)| Moved::of(None, &path, &slot))),
            )
        })
    }

    pub(super) fn delete_summary(&mut self, index: &Index, key: &Key) -> Result<(), StoreError> {
        let record = index.key(&[&shapes::summary_key(key)]);
        self.count_keys(index, -i64::from(self.record(&record)?.is_some()))?;
        self.set_record(record, None);
        Ok(())
    }

    fn move_part(
        &mut self,
        prefix: &[u8],
        part: &mut Part,
        all: &[Moved],
    ) -> Result<(), StoreError> {
        let (mut lost_first, mut lost_last) = (false, false);
        let is_direct = self.before_entry.is_some() && all.len() >= BULK_INSERTS_MIN;
        let mut direct = is_direct.then(Batch::new);
        for Moved { before, after, .. } in all {
            let [before, after] = [before, after].map(|one| one.as_ref().map(|it| &it.row));
            if let Some(row) = before.filter(|_| before != after) {
                self.set_row([prefix, row].concat(), false, direct.as_mut())?;
                part.length = part.length.saturating_sub(1);
                lost_first |= *row == part.first;
                lost_last |= *row == part.last;
            }
            if let Some(row) = after.filter(|_| before != after) {
                self.set_row([prefix, row].concat(), true, direct.as_mut())?;
                if part.length == 0 || *row < part.first {
                    (part.first, lost_first) = (row.clone(), false);
                }
                if part.length == 0 || *row > part.last {
                    (part.last, lost_last) = (row.clone(), false);
                }
                part.length += 1;
            }
        }
        if let Some(batch) = direct {
            self.base.write(batch)?;
        }
        if part.length == 0 {
            *part = Part::default();
            return Ok(());
        }
        let mut span = Span {
            from: part.first.clone(),
            to: shapes::after(&part.last),
            is_backward: false,
            count: 1,
        };
        if lost_first {
            part.first = self.rows(prefix, &span)?.pop().unwrap_or_default();
        }
        if lost_last {
            span.is_backward = true;
            part.last = self.rows(prefix, &span)?.pop().unwrap_or_default();
        }
        Ok(())
    }

    /// With a `direct` batch, which the caller writes into the overlay, the row needs no undo step.
    fn set_row(
        &mut self,
        key: Vec<u8>,
        exists: bool,
        direct: Option<&mut Batch>,
    ) -> Result<(), StoreError> {
        let Some(batch) = direct else {
            self.set_record(key, exists.then(Vec::new));
            return Ok(());
        };
        self.records.changes.remove(&key);
        if exists {
            batch.put(Family::Meta, &key, b"");
        } else {
            batch.delete(Family::Meta, &key);
        }
        if batch.size_bytes() >= PART_BYTES {
            self.base.write(std::mem::take(batch))?;
        }
        Ok(())
    }

    fn count_keys(&mut self, index: &Index, more: i64) -> Result<(), StoreError> {
        if more != 0 {
            let record = index.key(&[shapes::COUNT]);
            let before = self
                .record(&record)?
                .map_or(Ok(0), |bytes| number(KIND, &bytes, 0))?;
            let count = before.saturating_add_signed(more);
            self.set_record(record, (count > 0).then(|| count.to_be_bytes().to_vec()));
        }
        Ok(())
    }
}
