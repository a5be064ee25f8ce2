//! Makes the records of one document say what its slots say.

use std::collections::BTreeSet;

use bytes::Bytes;

use atoll_core::revisions::keys::{self, Name};
use atoll_core::revisions::{Database, Head, Stored, Tree};
use atoll_core::state::{SlotName, WriteState as _};
use atoll_core::{CollectionName, Dot, Entry, Key, Operation, Timestamp, VersionVector, piece};

use crate::error::StoreError;
use crate::records;
use crate::records::revisions::{self, ChangeRow, Counts, Summary, Table, Totals};
use crate::region::{NewConflict, Resolution, Work};
use crate::revisions::conflicts::{self, KIND, OUTCOME};

/// A head that was just put. Mostly it is its document's only one.
pub(super) struct NewHead<'a> {
    head: Head,
    dot: Dot,
    /// By its writer.
    seen: &'a VersionVector,
}

impl<'a> NewHead<'a> {
    pub(super) fn of(entry: &'a Entry, operation: &'a Operation) -> Option<Self> {
        Some(NewHead {
            head: piece::head_of(operation)?,
            dot: entry.version_dot(),
            seen: operation.context.as_ref().unwrap_or(&entry.dependencies),
        })
    }
}

impl Work<'_> {
    /// Of one database, whose totals are read and written once.
    pub(super) fn index_documents<'a>(
        &mut self,
        collection: &CollectionName,
        name: &Name,
        documents: impl IntoIterator<Item = (&'a Key, Option<NewHead<'a>>)>,
    ) -> Result<(), StoreError> {
        let mut totals = match self.totals(collection, name)? {
            Some(totals) => totals,
            None => self.index_database(collection, name, false)?,
        };
        let mut has_changed = false;
        for (key, written) in documents {
            has_changed |= self.index_document(collection, name, &mut totals, key, written)?;
            self.tx.release_memory()?;
        }
        if has_changed {
            self.set_totals(collection, name, totals);
        }
        Ok(())
    }

    /// Answers whether its records have changed.
    fn index_document(
        &mut self,
        collection: &CollectionName,
        name: &Name,
        totals: &mut Totals,
        key: &Key,
        written: Option<NewHead<'_>>,
    ) -> Result<bool, StoreError> {
        let (root, before) = (
            SlotName::root(collection, key),
            self.summary(collection, key)?,
        );
        let is_news = written.is_some();
        // A writer that has not seen its database's delete keeps revisions that went with it.
        let tree = match written {
            Some(NewHead { head, dot, seen })
                if seen.covers_all(&totals.database.changed)
                    && before
                        .changes
                        .iter()
                        .all(|change| seen.covers(change.dot())) =>
            {
                Tree::of(head, dot)
            }
            _ => Tree::read(&self.tx, &root, &totals.database)?,
        };
        let after = self.summarize(&root, tree, &totals.database)?;
        if after == before {
            return Ok(false);
        }
        for gone in before
            .changes
            .iter()
            .filter(|change| !after.changes.contains(change))
        {
            self.tx
                .set_record(revisions::change_key(collection, name, *gone), None);
        }
        for new in after
            .changes
            .iter()
            .filter(|change| !before.changes.contains(change))
        {
            totals.counts.changes += 1;
            totals.counts.last.raise(*new);
            let row = ChangeRow {
                key: key.bytes(),
                number: totals.counts.changes,
            };
            self.tx.set_record(
                revisions::change_key(collection, name, *new),
                Some(records::encode(&row)),
            );
        }
        for (summary, step) in [(&before, -1), (&after, 1)] {
            count(&mut totals.counts, key, summary, step);
            for field in summary
                .fields
                .iter()
                .filter(|_| before.fields != after.fields)
            {
                self.tx.set_record(
                    Table::Fields.key(collection, &[name.key().as_bytes(), field, key.as_bytes()]),
                    (step > 0).then(|| key.as_bytes().to_vec()),
                );
            }
        }
        for owner in before
            .uploads
            .iter()
            .filter(|upload| after.uploads.binary_search(upload).is_err())
            .flat_map(|upload| name.owners(upload))
        {
            self.make_chunk_due(collection, &owner, self.next.time.millis());
        }
        if before.conflict_time != after.conflict_time {
            self.list_conflict(collection, key, after.conflict_time)?;
            if is_news {
                self.tell_conflict(&root, before.conflict_time, &after);
            }
        }
        self.tx.set_record(
            Table::Documents.key(collection, &[key.as_bytes()]),
            Some(records::encode(&after)),
        );
        Ok(true)
    }

    pub(super) fn summary(
        &self,
        collection: &CollectionName,
        key: &Key,
    ) -> Result<Summary, StoreError> {
        Ok(self
            .tx
            .record(&Table::Documents.key(collection, &[key.as_bytes()]))?
            .map(revisions::decode)
            .transpose()?
            .unwrap_or_default())
    }

    fn summarize(
        &self,
        root: &SlotName,
        Tree {
            merged, changes, ..
        }: Tree,
        database: &Database,
    ) -> Result<Summary, StoreError> {
        let summary = Summary {
            changes,
            winner: merged.leaves().next().map(|winner| Stored {
                uploads: Vec::new(),
                ..winner.clone()
            }),
            has_branches: merged.leaves().nth(1).is_some(),
            conflict_time: merged
                .live()
                .nth(1)
                .and(merged.live().map(|leaf| leaf.time).max()),
            uploads: BTreeSet::from_iter(
                merged.readable(database).flat_map(|stored| &stored.uploads),
            )
            .into_iter()
            .copied()
            .collect(),
            fields: merged
                .live()
                .next()
                .map_or(Ok(Vec::new()), |winner| self.field_rows(root, winner))?,
            long_id: merged.long_id.clone(),
        };
        Ok(summary)
    }

    fn field_rows(&self, root: &SlotName, winner: &Stored) -> Result<Vec<Bytes>, StoreError> {
        let fields = &self.catalog.collections[&root.collection].rules.fields;
        if fields.is_empty() {
            return Ok(Vec::new());
        }
        Ok(winner
            .body(&self.tx, root)?
            .unwrap_or_default()
            .field_rows(fields, self.catalog.level))
    }

    pub(super) fn list_conflict(
        &mut self,
        collection: &CollectionName,
        key: &Key,
        time: Option<u64>,
    ) -> Result<(), StoreError> {
        let (id, time) = (
            conflicts::id(collection, key).0.to_be_bytes(),
            time.map(|time| time.to_be_bytes().to_vec()),
        );
        let listed = self
            .tx
            .record(&Table::ConflictTimes.key(collection, &[&id]))?;
        if listed != time {
            for (time, value) in [(&listed, None), (&time, Some(key.as_bytes().to_vec()))] {
                if let Some(time) = time {
                    self.tx
                        .set_record(Table::Conflicts.key(collection, &[time, &id]), value);
                }
            }
            self.tx
                .set_record(Table::ConflictTimes.key(collection, &[&id]), time);
        }
        Ok(())
    }

    fn tell_conflict(&mut self, root: &SlotName, since: Option<u64>, after: &Summary) {
        let collection = root.collection.clone();
        match (since, after.conflict_time) {
            (None, _) => self.group.conflicts.create(
                conflicts::id(&collection, &root.key),
                NewConflict {
                    collection,
                    kind: KIND,
                    outcome: OUTCOME,
                },
            ),
            (Some(since), None) => {
                let after_ms = self
                    .next
                    .time
                    .millis()
                    .saturating_sub(Timestamp(since).millis());
                self.group.conflicts.resolve(Resolution {
                    collection,
                    kind: KIND,
                    after_ms,
                });
            }
            (Some(_), Some(_)) => {}
        }
    }
}

fn count(counts: &mut Counts, key: &Key, summary: &Summary, step: i64) {
    let Some(winner) = &summary.winner else {
        return;
    };
    let all = if winner.is_deleted {
        &mut counts.deleted
    } else {
        &mut counts.documents
    };
    *all = all.saturating_add_signed(step);
    if !winner.is_deleted && keys::short_id(key).starts_with(keys::DESIGN) {
        counts.designs = counts.designs.saturating_add_signed(step);
    }
}
