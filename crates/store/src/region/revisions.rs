//! Collections of type Revisions: expands their intents, and keeps their [index](crate::records::revisions).
//!
//! Indexing a key compares its slots with its records, so it may be done twice, and in any order. [`upkeep`] relies on that.

mod documents;
mod upkeep;

use atoll_core::expand::Failure;
use atoll_core::extent::Extent;
use atoll_core::intent::{Intent, Refusal};
use atoll_core::revisions::keys::{self, Kind, Name};
use atoll_core::revisions::{Answer, CHUNK_BYTES, Database, Position, Writer};
use atoll_core::state::{ReadState, SlotName};
use atoll_core::{CollectionName, Content, Dot, Entry, Key, Operation, SlotWrite};

use self::documents::NewHead;
use super::Work;
use crate::error::StoreError;
use crate::records::revisions::{self, ChangeRow, Counts, Sweep, Table, Totals};
use crate::records::{self, slot_key};

/// If more documents outlive the delete of their database, they are indexed in steps.
const SURVIVORS_MAX: usize = 4096;

impl Work<'_> {
    pub(super) fn expand_revisions(
        &self,
        entry: &Entry,
        intent: &Intent,
        extent: &Extent,
        answers: &mut Vec<Answer>,
    ) -> Result<Operation, Failure<StoreError>> {
        let Intent {
            collection,
            key,
            action,
            ..
        } = intent;
        let has = |table: Table, key| {
            self.tx
                .record(&table.key(collection, &[key]))
                .map(|record| record.is_some())
                .map_err(Failure::State)
        };
        if entry.operations.is_empty() && has(Table::Building, b"")? {
            return Err(Refusal::IndexBuilding
                .because(StoreError::Indexing.to_string())
                .into());
        }
        let totals = keys::parse(key)
            .map_or(Ok(None), |(name, _)| self.totals(collection, &name))
            .map_err(Failure::State)?
            .unwrap_or_default();
        let is_new = !has(Table::Documents, key.as_bytes())?;
        Writer {
            state: &self.tx,
            entry,
            root: SlotName::root(collection, key),
            database: &totals.database,
            exists: totals.exists(),
            is_new,
            level: self.catalog.level,
        }
        .expand(action, extent, answers)
    }

    /// After an entry was applied for good.
    pub(super) fn index_revisions(&mut self, entry: &Entry) -> Result<(), StoreError> {
        for run in entry
            .operations
            .chunk_by(|a, b| a.collection == b.collection)
        {
            let collection = &run[0].collection;
            if !self.catalog.has_revisions(collection) {
                continue;
            }
            self.next.time = self.next.time.max(entry.time);
            let written = (run.iter())
                .filter(|operation| !operation.deletes() && !self.tx.is_void(entry, operation));
            let written =
                Vec::from_iter(written.map(|operation| (keys::parse(&operation.key), operation)));
            for alike in written.chunk_by(|a, b| a.0 == b.0) {
                let operations = alike.iter().map(|(_, operation)| *operation);
                match &alike[0].0 {
                    Some((name, Kind::Database)) => {
                        self.index_database(collection, name, entry.dot.replica == self.me())?;
                    }
                    Some((name, Kind::Document)) => {
                        let documents = operations
                            .map(|operation| (&operation.key, NewHead::of(entry, operation)));
                        self.index_documents(collection, name, documents)?;
                    }
                    Some((_, Kind::Owner)) => {
                        for operation in operations {
                            self.make_chunk_due(collection, &operation.key, entry.time.millis());
                        }
                    }
                    Some((_, Kind::Local)) => {}
                    None => {
                        self.group.chunks += operations
                            .filter(|operation| is_full_chunk(operation))
                            .count();
                    }
                }
            }
        }
        Ok(())
    }

    fn totals(
        &self,
        collection: &CollectionName,
        name: &Name,
    ) -> Result<Option<Totals>, StoreError> {
        Ok(self
            .tx
            .record(&Table::Databases.key(collection, &[name.key().as_bytes()]))?
            .map(Totals::decode)
            .transpose()?)
    }

    fn set_totals(&mut self, collection: &CollectionName, name: &Name, totals: Totals) {
        self.tx.set_record(
            Table::Databases.key(collection, &[name.key().as_bytes()]),
            Some(totals.encode()),
        );
        if self
            .group
            .databases
            .last()
            .is_none_or(|last| (&last.0, &last.1) != (collection, name))
        {
            self.group
                .databases
                .push((collection.clone(), name.clone()));
        }
    }

    fn index_database(
        &mut self,
        collection: &CollectionName,
        name: &Name,
        was_asked_here: bool,
    ) -> Result<Totals, StoreError> {
        let (before, database) = (
            self.totals(collection, name)?.unwrap_or_default(),
            Database::read(&self.tx, &SlotName::root(collection, name.key()))?,
        );
        let (is_emptied, is_compacted) = (
            database.emptied != before.database.emptied,
            database.compacted != before.database.compacted,
        );
        let (mut totals, mut survivors) = (
            Totals {
                database,
                counts: before.counts,
            },
            Vec::new(),
        );
        let of = |table: Table| table.key(collection, &[name.key().as_bytes()]);
        if is_emptied || is_compacted {
            let begun: Option<Sweep> = self
                .tx
                .record(&of(Table::Sweeps))?
                .map(revisions::decode)
                .transpose()?;
            let compacts =
                (is_compacted && was_asked_here) || begun.is_some_and(|sweep| sweep.compacts);
            self.tx.set_record(
                of(Table::Sweeps),
                Some(records::encode(&Sweep {
                    compacts,
                    ..Sweep::default()
                })),
            );
        }
        if is_emptied && totals.counts.changes > 0 {
            survivors = self.survivors(collection, name, &totals)?;
            totals.counts = Counts::default();
            for table in [Table::Documents, Table::Changes, Table::Fields] {
                self.tx.clear_few_or_many(of(table))?;
            }
        }
        self.set_totals(collection, name, totals.clone());
        if survivors.len() >= SURVIVORS_MAX {
            let (building, from) = (
                Table::Building.key(collection, &[]),
                slot_key::key_prefix(collection, name.key()),
            );
            let from = self.tx.record(&building)?.into_iter().chain([from]).min();
            self.tx.set_record(building, from);
        } else {
            self.index_documents(collection, name, survivors.iter().map(|key| (key, None)))?;
        }
        Ok(totals)
    }

    /// The documents that were written without knowing of their database's delete.
    fn survivors(
        &self,
        collection: &CollectionName,
        name: &Name,
        totals: &Totals,
    ) -> Result<Vec<Key>, StoreError> {
        let mut keys = Vec::new();
        for last in totals.counts.last.positions() {
            let origin = last.dot().replica;
            let from = revisions::change_key(
                collection,
                name,
                Position::new(Dot::new(origin, totals.database.emptied.get(origin) + 1), 0),
            );
            let prefix = Table::Changes.key(
                collection,
                &[name.key().as_bytes(), &origin.0.to_be_bytes()],
            );
            for (_, row) in self.tx.records_from(&prefix, &from, SURVIVORS_MAX)? {
                keys.push(revisions::decode_key(&revisions::decode::<ChangeRow>(row)?.key)?.1);
            }
        }
        Ok(keys)
    }
}

fn is_full_chunk(operation: &Operation) -> bool {
    operation.writes.len() == 1
        && matches!(&operation.writes[..], [SlotWrite::Assign { content: Content::Value(value), .. }] if value.data.len() >= CHUNK_BYTES)
}
