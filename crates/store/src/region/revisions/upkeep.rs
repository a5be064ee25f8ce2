//! Work in steps: building the index, sweeping databases that were deleted or compacted, dropping chunks that nothing names.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::revisions::keys::{self, Kind, Name};
use atoll_core::revisions::{Database, Tree};
use atoll_core::state::{ReadState as _, SlotName, WriteState as _};
use atoll_core::{CollectionName, Entry, Key, Operation, Path, SlotWrite, Timestamp, piece, sweep};

use crate::catalog::Catalog;
use crate::engine::Family;
use crate::error::StoreError;
use crate::part::{Part, Size};
use crate::records::index::end_of;
use crate::records::revisions::{self, Sweep, Table};
use crate::records::{self, slot, slot_key};
use crate::region::{Outcome, Work};

const STEP: Size = Size {
    records: 4096,
    bytes: 4 << 20,
};
/// Chunks that one command looks at, and drops.
const CHUNKS_LOOKED_AT: usize = 256;
const CHUNKS_DROPPED: usize = 16;
/// A chunk is looked at so long after something happened to it.
const DUE_AFTER_MS: u64 = 10_000;
/// For so long a chunk waits for the revision that names it.
const UPLOAD_MS: u64 = 3_600_000;

/// What is to become of a chunk.
enum Fate {
    Stays,
    /// Is looked at again after this time.
    Waits(u64),
    Goes,
}

impl Work<'_> {
    /// Begins the index anew of each collection that was declared otherwise `before`.
    pub(in crate::region) fn index_revisions_anew(&mut self, before: &Catalog) {
        for spec in Arc::clone(&self.catalog)
            .of_revisions()
            .filter(|spec| before.collections.get(&spec.name) != Some(spec))
        {
            self.tx.clear_records(revisions::prefix(&spec.name));
            self.tx.set_record(
                Table::Building.key(&spec.name, &[]),
                Some(slot_key::collection_prefix(&spec.name)),
            );
        }
    }

    /// One step for each index that is not whole. Answers whether there was one.
    pub(in crate::region) fn build_revisions(&mut self) -> Result<bool, StoreError> {
        let mut has_built = false;
        for collection in Arc::clone(&self.catalog)
            .of_revisions()
            .map(|spec| &spec.name)
        {
            let building = Table::Building.key(collection, &[]);
            let Some(from) = self.tx.record(&building)? else {
                continue;
            };
            let part = Part::read(
                self.read,
                Family::State,
                &from,
                &slot_key::lower_bound(collection, b"~"),
                STEP,
            )?;
            self.tx.set_record(building, part.next.map(Into::into));
            for (slot, _) in &part.pairs {
                let SlotName { key, path, .. } = slot_key::decode(slot)?;
                match keys::parse(&key) {
                    Some((name, Kind::Database)) => {
                        drop(self.index_database(collection, &name, false)?);
                    }
                    Some((name, Kind::Document)) if piece::is_head(&path) => {
                        self.index_documents(collection, &name, [(&key, None)])?;
                    }
                    Some((_, Kind::Owner)) => self.make_chunk_due(collection, &key, 0),
                    _ => {}
                }
            }
            has_built = true;
        }
        Ok(has_built)
    }

    pub(in crate::region) fn keep_revisions(
        &mut self,
        now: Timestamp,
    ) -> Result<Outcome, StoreError> {
        if self.recovery.is_under_way() || self.build_revisions()? {
            return Ok(Outcome::Done);
        }
        let mut operations = Vec::new();
        for collection in Arc::clone(&self.catalog)
            .of_revisions()
            .map(|spec| &spec.name)
        {
            self.look_at_chunks(collection, now, &mut operations)?;
            self.sweep(collection, now, &mut operations)?;
            self.tx.release_memory()?;
        }
        if !operations.is_empty() {
            self.originate_whole(Entry {
                operations,
                ..self.next_entry(now)
            })?;
        }
        Ok(Outcome::Done)
    }

    /// What a delete covers, no reader sees and no writer needs. So each region removes it by itself, at once.
    fn sweep(
        &mut self,
        collection: &CollectionName,
        now: Timestamp,
        operations: &mut Vec<Operation>,
    ) -> Result<(), StoreError> {
        let Some((key, sweep)) = self
            .tx
            .first_records(&Table::Sweeps.key(collection, &[]), 1)?
            .pop()
        else {
            return Ok(());
        };
        let ((name, _), Sweep { from, compacts }) =
            (revisions::decode_key(&key)?, revisions::decode(sweep)?);
        let (database, first) = (
            self.totals(collection, &name)?.unwrap_or_default().database,
            slot_key::lower_bound(collection, &key),
        );
        let part = Part::read(
            self.read,
            Family::State,
            (&first[..]).max(&from[..]),
            &end_of(&first),
            STEP,
        )?;
        for (place, value) in part.pairs {
            let (at, mut slot) = (slot_key::decode(&place)?, slot::decode(value)?);
            match keys::parse(&at.key).map(|(_, kind)| kind) {
                None | Some(Kind::Database) => {}
                Some(Kind::Owner) => self.make_chunk_due(collection, &at.key, now.millis()),
                Some(_)
                    if slot
                        .siblings
                        .iter()
                        .any(|version| !database.keeps(version.dot)) =>
                {
                    slot.siblings.retain(|version| database.keeps(version.dot));
                    self.tx.put_slot(&at, slot);
                    if piece::is_head(&at.path) {
                        self.list_conflict(
                            collection,
                            &at.key,
                            self.summary(collection, &at.key)?.conflict_time,
                        )?;
                    }
                }
                Some(Kind::Document)
                    if compacts && piece::is_head(&at.path) && self.may_write(now).is_ok() =>
                {
                    operations.extend(self.compact(&at, &database)?);
                }
                Some(Kind::Document | Kind::Local) => {}
            }
        }
        self.tx.set_record(
            Table::Sweeps.key(collection, &[&key]),
            part.next
                .map(|from| records::encode(&Sweep { from, compacts })),
        );
        Ok(())
    }

    fn compact(
        &self,
        document: &SlotName,
        database: &Database,
    ) -> Result<Option<Operation>, StoreError> {
        let (tree, mut writes) = (Tree::read(&self.tx, document, database)?, Vec::new());
        // What one head replaces is a leaf again if only that head goes with a delete of the database. The next write drops it.
        if tree.changes.len() > 1 {
            return Ok(None);
        }
        for stored in tree.merged.stored {
            if stored.is_compacted(database)
                && !self.tx.slot(&document.at(stored.path()))?.is_empty()
            {
                writes.push(SlotWrite::Drop {
                    path: stored.path(),
                });
            }
        }
        Ok((!writes.is_empty()).then(|| document.operation(writes)))
    }

    pub(super) fn make_chunk_due(
        &mut self,
        collection: &CollectionName,
        owner: &Key,
        after_ms: u64,
    ) {
        self.tx.set_record(
            Table::DueChunks.key(
                collection,
                &[&(after_ms + DUE_AFTER_MS).to_be_bytes(), owner.as_bytes()],
            ),
            Some(Vec::new()),
        );
    }

    fn look_at_chunks(
        &mut self,
        collection: &CollectionName,
        now: Timestamp,
        operations: &mut Vec<Operation>,
    ) -> Result<(), StoreError> {
        let most = operations.len() + 2 * CHUNKS_DROPPED;
        for (due, _) in self
            .tx
            .first_records(&Table::DueChunks.key(collection, &[]), CHUNKS_LOOKED_AT)?
        {
            let (due_ms, owner) = revisions::split_time(&due)?;
            if due_ms > now.millis() || operations.len() >= most {
                break;
            }
            let (name, owner) = revisions::decode_key(owner)?;
            self.tx
                .set_record(Table::DueChunks.key(collection, &[&due]), None);
            match self.fate(&SlotName::root(collection, &owner), &name, now)? {
                Fate::Stays => {}
                Fate::Waits(after_ms) => self.make_chunk_due(collection, &owner, after_ms),
                Fate::Goes => operations.extend([keys::chunk(&owner), owner].map(|key| {
                    SlotName::root(collection, &key)
                        .operation(vec![SlotWrite::Drop { path: Path::root() }])
                })),
            }
        }
        Ok(())
    }

    fn fate(&self, at: &SlotName, name: &Name, now: Timestamp) -> Result<Fate, StoreError> {
        let Some(owner) = piece::read::<Bytes, _>(&self.tx, at)? else {
            return Ok(Fate::Stays);
        };
        let Ok(document) = Key::new(owner.value) else {
            return Ok(Fate::Stays);
        };
        let database = self
            .totals(&at.collection, name)?
            .unwrap_or_default()
            .database;
        let tree = Tree::read(
            &self.tx,
            &SlotName::root(&at.collection, &document),
            &database,
        )?;
        if tree
            .merged
            .readable(&database)
            .flat_map(|stored| &stored.uploads)
            .any(|upload| keys::is_chunk_of(&at.key, upload))
        {
            return Ok(Fate::Stays);
        }
        let (stable, abandoned_ms) = (&self.next.stable, owner.time.millis() + UPLOAD_MS);
        // Until then, a write may be on its way that has seen a revision with this chunk.
        let is_known_to_all = stable.covers_all(&database.changed)
            && tree
                .changes
                .iter()
                .all(|change| stable.covers(change.dot()))
            && !self.keeps_chunk(owner.dot);
        let is_mine = sweep::responsible(owner.dot.replica, &self.catalog.regions)
            == Some(self.me())
            && self.may_write(now).is_ok();
        Ok(
            if database.keeps(owner.dot) && now.millis() < abandoned_ms {
                Fate::Waits(abandoned_ms)
            } else if is_known_to_all && is_mine {
                Fate::Goes
            } else {
                Fate::Waits(now.millis() + 5 * DUE_AFTER_MS)
            },
        )
    }
}
