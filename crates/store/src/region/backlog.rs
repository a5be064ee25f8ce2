//! Moves the rows of array and compound indexes in the background, once a command has moved many. See docs/develop/rules.md.
//!
//! A short batch can change the second field of 10,000 long arrays, and siblings can give one key millions of rows.
//! Invariant: a key's rows reflect its [backlog record](crate::records::backlog) if it has one, and otherwise its slots.

use std::sync::Arc;

use atoll_core::extent::{COMMAND_WORK_MAX, WRITE_WORK};
use atoll_core::field::{Held, RowChanges};
use atoll_core::state::WriteState as _;
use atoll_core::{Key, Level};

use super::{Outcome, Work};
use crate::error::StoreError;
use crate::records::backlog::{self, Pending};
use crate::records::index::{self, Index};

/// A command may move as many rows as so many background steps.
const STEPS_PER_COMMAND: usize = 4;
/// The work of about 100,000 short rows. A command adds its further keys to the backlog.
pub(super) const IMMEDIATE_WORK_MAX: usize = STEPS_PER_COMMAND * COMMAND_WORK_MAX;
/// The work of parsing and sorting a byte of an array.
const PARSE_WORK: usize = 8;
/// The work of finding a key of the backlog, and of reading its slots.
const KEY_WORK: usize = 8 * WRITE_WORK;

impl Work<'_> {
    /// Whether a key can have many rows in this index. Constraints use other indexes.
    pub(super) fn allows_backlog(&self, index: &Index) -> bool {
        (index.field.has_elements || index.field.then.is_some())
            && self.catalog.level >= Level::INDEX_BACKLOG
    }

    /// Only for an index that [allows a backlog](Work::allows_backlog). Only a discarded draft may repeat a call.
    pub(super) fn move_or_defer_rows(
        &mut self,
        index: &Index,
        key: &Key,
        before: &Held,
        after: &Held,
    ) -> Result<(), StoreError> {
        if before == after || self.tx.record(&backlog::key(index, key))?.is_some() {
            return Ok(());
        }
        if self.move_few_rows(index, key, before, after)? {
            return Ok(());
        }
        self.defer(index, key, vec![before.clone()])
    }

    /// The same for a build. Writes have already added some of the rows, which only a later state of the record can remove.
    pub(super) fn build_or_defer_rows(
        &mut self,
        index: &Index,
        key: &Key,
    ) -> Result<(), StoreError> {
        let mut states: Vec<Held> = vec![Held::default()];
        if let Some(record) = self.tx.record(&backlog::key(index, key))? {
            states.extend(backlog::decode(record.into())?.states);
        } else {
            let held: Held = index.held(&self.tx, key)?;
            if self.move_few_rows(index, key, &states[0], &held)? {
                return Ok(());
            }
            states.push(held);
        }
        self.defer(index, key, states)
    }

    /// Takes one background step in one index.
    pub(super) fn continue_backlog(&mut self) -> Result<Outcome, StoreError> {
        let mut cursors = self.tx.first_records(backlog::CURSORS, usize::MAX)?;
        if cursors.is_empty() || self.is_copying() {
            return Ok(Outcome::Done);
        }
        // An index that keeps getting writes must not starve the others.
        let turn: u64 = self.next.arrival % cursors.len() as u64;
        let (prefix, cursor) = cursors.swap_remove(usize::try_from(turn).unwrap_or_default());
        let catalog = Arc::clone(&self.catalog);
        let next: Option<Vec<u8>> = match catalog.indexes.iter().find(|it| it.prefix() == prefix) {
            Some(index) => self.advance_keys(index, cursor)?,
            None => None,
        };
        let is_done: bool = next.is_none() && cursors.is_empty();
        self.tx
            .set_record([backlog::CURSORS, &prefix].concat(), next);
        Ok(if is_done {
            Outcome::Done
        } else {
            Outcome::Unfinished
        })
    }

    /// Returns `false`, and moves nothing, if the rows could exceed what the command may still move.
    fn move_few_rows(
        &mut self,
        index: &Index,
        key: &Key,
        before: &Held,
        after: &Held,
    ) -> Result<bool, StoreError> {
        let rows_max: usize = before.rows_max() + after.rows_max();
        let work_max: usize = rows_max * (WRITE_WORK + key.as_bytes().len());
        if self.index_work + work_max > self.region.immediate_index_work_max {
            return Ok(false);
        }
        let spent_before: usize = self.tx.spent.get();
        self.spend(parse_work(before, after));
        let changes = RowChanges::between(before, after);
        self.tx.write_rows(index, key, changes.rows())?;
        self.index_work += self.tx.spent.get() - spent_before;
        Ok(true)
    }

    fn defer(&mut self, index: &Index, key: &Key, states: Vec<Held>) -> Result<(), StoreError> {
        let record: Vec<u8> = backlog::encode(&Pending { states, moved: 0 });
        self.spend(WRITE_WORK + record.len());
        self.tx.set_record(backlog::key(index, key), Some(record));
        if self.tx.record(&backlog::cursor_key(index))?.is_none() {
            self.tx
                .set_record(backlog::cursor_key(index), Some(Vec::new()));
        }
        Ok(())
    }

    /// Gives the keys a turn each, from `cursor` on and wrapping around. Returns the next key, unless the backlog is empty.
    fn advance_keys(
        &mut self,
        index: &Index,
        cursor: Vec<u8>,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let work_max: usize = self.region.immediate_index_work_max / STEPS_PER_COMMAND;
        let spent_max: usize = self.tx.spent.get() + work_max;
        let prefix: Vec<u8> = backlog::prefix(index);
        let mut from: Vec<u8> = [prefix.clone(), cursor].concat();
        loop {
            let mut found = self.tx.records_from(&prefix, &from, 1)?;
            if found.is_empty() {
                found = self.tx.first_records(&prefix, 1)?;
            }
            let (key, record) = match found.pop() {
                Some(pair) if self.tx.spent.get() <= spent_max => pair,
                next => return Ok(next.map(|(key, _)| key)),
            };
            from = [prefix.as_slice(), &key, &[0]].concat();
            let pending: Pending = backlog::decode(record.into())?;
            self.advance_key(index, &index::decode_key(&key)?, pending, work_max)?;
        }
    }

    /// Moves the rows of at least one value, from the record's first state towards its second.
    fn advance_key(
        &mut self,
        index: &Index,
        key: &Key,
        mut pending: Pending,
        work_max: usize,
    ) -> Result<(), StoreError> {
        let current: Held = index.held(&self.tx, key)?;
        if pending.states.len() == 1 {
            pending.states.push(current.clone());
        }
        let (before, after) = (&pending.states[0], &pending.states[1]);
        // Each turn parses the arrays again, which must not dominate.
        let parsing: usize = parse_work(before, after);
        self.spend(KEY_WORK + parsing);
        let spent_max: usize = self.tx.spent.get() + work_max.max(parsing);
        let has_more: bool = {
            let changes = RowChanges::between(before, after);
            let moved: usize = usize::try_from(pending.moved).unwrap_or_default();
            let mut values = changes.by_first_value().skip(moved);
            while self.tx.spent.get() <= spent_max
                && let Some(rows) = values.next()
            {
                self.tx.write_rows(index, key, rows)?;
                pending.moved += 1;
            }
            values.next().is_some()
        };
        if !has_more {
            pending.states.remove(0);
            pending.moved = 0;
        }
        let record: Option<Vec<u8>> =
            (pending.states != [current]).then(|| backlog::encode(&pending));
        self.tx.set_record(backlog::key(index, key), record);
        self.tx.release_memory()
    }
}

fn parse_work(before: &Held, after: &Held) -> usize {
    PARSE_WORK * (before.array_bytes() + after.array_bytes())
}
