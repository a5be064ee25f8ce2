//! A new ledger row gets a copy of both values.
//!
//! A version that is concurrent with an arriving entry is not stable, so its own entry is still in the log. One that a
//! narrowed context passed over may be of any age. It stood at the origin, which quotes it in the entry.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;

use atoll_core::content::Class;
use atoll_core::entry::Scope;
use atoll_core::state::{ConflictId, ReadState, SlotName};
use atoll_core::{Content, Dot, Quote, Value};

use super::ledger_changes::last_id;
use super::{CachedRow, ScratchSet, Transaction};
use crate::engine::{Batch, Family, Read as _};
use crate::error::StoreError;
use crate::records::ledger_values;

/// Bytes of quotes in one entry, which must fit into a link's frame.
const QUOTED_BYTES_MAX: usize = 8 << 20;
/// What a quote takes beside its value and media type, at most.
const QUOTE_BYTES: usize = 40;

#[derive(Default)]
pub(super) struct Values {
    /// The rows that the entry at hand has made, in order.
    pub(super) fresh: ScratchSet,
    pub(super) records: HashMap<ConflictId, Vec<u8>>,
}

impl Transaction<'_> {
    /// What the origin of the entry that was just applied has to quote.
    pub(crate) fn quotes(&self) -> Result<Vec<Quote>, StoreError> {
        if self.values.fresh.is_empty() {
            return Ok(Vec::new());
        }
        let (mut quotes, mut bytes, mut after) = (Vec::new(), 0, Vec::new());
        while let Some(page) = self.scratch.next_page(&self.values.fresh, &mut after)? {
            for item in page {
                let conflict = last_id(&item);
                // The entry is later than all that its origin has.
                if let Some(row) = self.peek_row(conflict)?
                    && !row.is_expiry()
                    && let Some(value) = self.value_of(&row.at, row.first.dot, row.classes.0)?
                {
                    bytes += QUOTE_BYTES + value.media_type().len() + value.data.len();
                    if bytes > QUOTED_BYTES_MAX {
                        return Ok(quotes);
                    }
                    quotes.push(Quote { conflict, value });
                }
            }
        }
        Ok(quotes)
    }

    /// Copies the values of the rows that the last entry has made. It must be remembered by now.
    pub(crate) fn keep_values(&mut self, quotes: Vec<Quote>) -> Result<(), StoreError> {
        if self.values.fresh.is_empty() {
            return Ok(());
        }
        let mut quotes: BTreeMap<_, _> = quotes
            .into_iter()
            .map(|quote| (quote.conflict, quote.value))
            .collect();
        let (fresh, mut after) = (std::mem::take(&mut self.values.fresh), Vec::new());
        while let Some(page) = self.scratch.next_page(&fresh, &mut after)? {
            for item in page {
                let id = last_id(&item);
                self.keep_values_of(id, quotes.remove(&id))?;
                self.spill_if_large()?;
            }
        }
        Ok(())
    }

    /// Copies the values of one row, and answers with their bytes.
    pub(crate) fn keep_values_of(
        &mut self,
        id: ConflictId,
        first: Option<Value>,
    ) -> Result<usize, StoreError> {
        let Some(row) = self.ledger_row(id)? else {
            return Ok(0);
        };
        let first = match first {
            None if !row.is_expiry() => self.value_of(&row.at, row.first.dot, row.classes.0)?,
            quoted => quoted,
        };
        let record = ledger_values::encode(&[
            first,
            self.value_of(&row.at, row.second.dot, row.classes.1)?,
        ]);
        let bytes = record.len();
        self.record_bytes += bytes;
        self.values.records.insert(id, record);
        Ok(bytes)
    }

    /// Copies the result of a requested resolution before its entry leaves the log. The caller must mark the row as changed.
    pub(super) fn keep_result(
        &mut self,
        id: ConflictId,
        at: &SlotName,
        dot: Dot,
    ) -> Result<(), StoreError> {
        let Some(resolver) = self
            .with_excerpt(dot, Scope::Header, |entry| entry.resolver.clone())?
            .flatten()
        else {
            return Ok(());
        };
        let record = match self.values.records.get(&id) {
            Some(record) => Some(Bytes::copy_from_slice(record)),
            None => self.base.get(Family::Ledger, &ledger_values::key(id))?,
        };
        let write = ledger_values::ResolvingWrite {
            dot,
            user: resolver.user,
            content: self.said(at, dot)?,
        };
        if let Some(record) = record {
            let record = ledger_values::with_result(record, write)?;
            self.record_bytes += record.len();
            self.values.records.insert(id, record);
        }
        Ok(())
    }

    fn value_of(&self, at: &SlotName, dot: Dot, class: Class) -> Result<Option<Value>, StoreError> {
        if matches!(class, Class::Tombstone | Class::Swept) {
            return Ok(None);
        }
        let slot = self.slot(at)?;
        let stands = slot.siblings.iter().find(|v| v.dot == dot);
        if let Some(Content::Value(value)) = stands.map(|v| &v.content) {
            return Ok(Some(value.clone()));
        }
        Ok(match self.said(at, dot)? {
            Some(Content::Value(value)) => Some(value),
            _ => (class == Class::Object).then(|| Value::json("{}")),
        })
    }
}

impl Values {
    /// They come and go with their row.
    pub(super) fn write(
        &self,
        id: ConflictId,
        row: &CachedRow,
        may_be_stored: bool,
        batch: &mut Batch,
    ) {
        match (&row.kept, self.records.get(&id)) {
            (Some(_), Some(record)) => batch.put(Family::Ledger, &ledger_values::key(id), record),
            (None, _) if may_be_stored => batch.delete(Family::Ledger, &ledger_values::key(id)),
            _ => {}
        }
    }
}
