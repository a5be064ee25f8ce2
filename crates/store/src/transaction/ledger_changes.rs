//! Tracks the ledger rows that a group has created, and those that an entry has resolved. Only metrics and notifications use them.

use atoll_core::Dot;
use atoll_core::conflict::conflict_id;
use atoll_core::slot::Superseded;
use atoll_core::state::{ConflictId, LedgerRow, SlotName};

use super::Transaction;
use crate::error::StoreError;

const ID_BYTES: usize = size_of::<u128>();

impl Transaction<'_> {
    /// Visits the ledger rows that this group made.
    pub(crate) fn each_fresh_row(
        &mut self,
        mut visit: impl FnMut(ConflictId, &LedgerRow),
    ) -> Result<(), StoreError> {
        self.note_fresh_rows();
        let mut after = Vec::new();
        while let Some(page) = self.scratch.next_page(&self.fresh_rows, &mut after)? {
            for item in page {
                let id = last_id(&item);
                if let Some(row) = self.peek_row(id)? {
                    visit(id, &row);
                }
            }
        }
        Ok(())
    }

    /// Visits the ledger rows of which the current entry has replaced both versions.
    pub(crate) fn each_settled_row(
        &self,
        mut visit: impl FnMut(&LedgerRow),
    ) -> Result<(), StoreError> {
        if self.replaced.is_empty() {
            return Ok(());
        }
        let (mut after, mut visited) = (Vec::new(), None::<ConflictId>);
        while let Some(page) = self.scratch.next_page(&self.replaced, &mut after)? {
            for item in page.iter().filter(|item| item.len() > ID_BYTES) {
                let (id, partner) = (last_id(&item[..ID_BYTES]), &item[ID_BYTES..]);
                if visited != Some(id)
                    && self.scratch.contains(&self.replaced, partner)?
                    && let Some(row) = self.peek_row(id)?
                {
                    visited = Some(id);
                    visit(&row);
                }
            }
        }
        Ok(())
    }

    /// Before the decoded rows are forgotten.
    pub(super) fn note_fresh_rows(&mut self) {
        for (id, row) in &*self.ledger.get_mut() {
            if !row.stored && row.kept.is_some() {
                self.fresh_rows.insert(id.0.to_be_bytes().to_vec());
            }
        }
    }

    /// Adds two items: the version's hash, and its row's ID followed by the partner's hash.
    pub(super) fn note_replaced(&mut self, at: &SlotName, version: &Superseded, partner: Dot) {
        let hash = |one: Dot, other: Dot| conflict_id(at, one, other).0.to_be_bytes();
        self.replaced.insert(hash(version.dot, version.by).to_vec());
        self.replaced
            .insert([hash(version.dot, partner), hash(partner, version.by)].concat());
    }
}

/// The ID with which an item of a scratch set ends.
pub(super) fn last_id(item: &[u8]) -> ConflictId {
    ConflictId(item.last_chunk().copied().map_or(0, u128::from_be_bytes))
}
