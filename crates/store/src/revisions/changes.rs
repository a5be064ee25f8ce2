//! The changes of a database since a [`Sequence`] of any region.
//!
//! Each head has a row, in the order of its origin, so reading costs what has changed. A document is due with each of its
//! heads: a client may stop between two of them, and go on in a region that has only the other one.

use atoll_core::revisions::{Position, Sequence};

use super::{Document, Reader, Span};
use crate::error::StoreError;
use crate::records::revisions::{self, ChangeRow, Table};

/// One head.
pub struct Changed {
    /// Where a reader is who has taken it.
    pub position: Position,
    /// Counts the database's changes in this region.
    pub number: u64,
    /// Absent if it has no leaf, and in descending order at all heads but its last.
    pub document: Option<Document>,
}

impl Reader<'_> {
    /// The next changes after `since`, or before it. There are `limit` of them, unless they are the last.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn changes(
        &self,
        since: &Sequence,
        is_descending: bool,
        limit: usize,
    ) -> Result<Vec<Changed>, StoreError> {
        let mut origins = Vec::new();
        for last in self
            .totals
            .counts
            .last
            .positions()
            .iter()
            .filter(|last| is_descending || !since.covers(**last))
        {
            origins.push(self.changes_of(last.replica, since, is_descending, limit)?);
        }
        let mut changes = Vec::new();
        let turn = |(_, row): &(Position, ChangeRow)| {
            if is_descending {
                row.number
            } else {
                !row.number
            }
        };
        while changes.len() < limit
            && let Some((position, row)) = origins
                .iter_mut()
                .max_by_key(|rows| rows.last().map(turn))
                .and_then(Vec::pop)
        {
            let is_its_turn = |document: &Document| {
                !is_descending || document.summary.changes.last() == Some(&position)
            };
            changes.push(Changed {
                position,
                number: row.number,
                document: self
                    .document(revisions::decode_key(&row.key)?.1)?
                    .filter(is_its_turn),
            });
        }
        Ok(changes)
    }

    /// The number of a document's last change in this region.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn number_of(&self, document: &Document) -> Result<u64, StoreError> {
        let Some(last) = document.summary.changes.last() else {
            return Ok(0);
        };
        let key = revisions::change_key(self.collection, &self.name, *last);
        let row = self.read.get(crate::engine::Family::Meta, &key)?;
        let row: Option<ChangeRow> = row.map(revisions::decode).transpose()?;
        Ok(row.map_or(0, |row| row.number))
    }

    /// The next one last.
    fn changes_of(
        &self,
        replica: u64,
        since: &Sequence,
        is_descending: bool,
        limit: usize,
    ) -> Result<Vec<(Position, ChangeRow)>, StoreError> {
        let prefix = Table::Changes.key(self.collection, &[self.name.key().as_bytes()]);
        let mut span = Span {
            is_descending,
            ..Span::of_prefix(&replica.to_be_bytes())
        };
        if let Some(position) = since.get(replica) {
            span.pass(
                &revisions::change_key(self.collection, &self.name, position)[prefix.len()..],
            );
        }
        let rows = span.read(self.read, &prefix, limit)?.into_iter().rev();
        rows.map(|(place, row)| Ok((revisions::decode_position(&place)?, revisions::decode(row)?)))
            .collect()
    }
}
