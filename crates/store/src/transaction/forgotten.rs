//! Keeps account of the deletes that leave nothing in the state.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Place;

use atoll_core::retries::{Retracted, Retraction};
use atoll_core::{CollectionName, Dot, Entry, Level, Operation, SlotWrite, VersionVector, sweep};

use super::Transaction;
use crate::engine::{Batch, Family};
use crate::error::StoreError;
use crate::records::forgotten::{self, Forgotten};

/// The records that a group has changed.
#[derive(Default)]
pub(super) struct Collections(BTreeMap<CollectionName, Forgotten>);

impl Transaction<'_> {
    /// Notes the sweeps and removed elements of an applied entry.
    pub(crate) fn note_forgotten(&mut self, entry: &Entry) -> Result<(), StoreError> {
        for operation in &entry.operations {
            let collection = &operation.collection;
            if self.drops.voids(entry, operation) {
                continue;
            }
            let is_document = operation.lineage.is_some();
            if operation.expires.is_some() && is_document && entry.level >= Level::NINTH {
                self.forgotten(collection)?.has_expiry = true;
            }
            if operation.is_expiry() {
                self.forgotten(collection)?.removed.raise(entry.dot);
            }
            for write in operation.writes.without_versions() {
                match &*write {
                    SlotWrite::Sweep { tombstones, .. } => {
                        self.forgotten(collection)?.swept.merge(tombstones);
                    }
                    SlotWrite::Collect { resets, .. } => {
                        self.forgotten(collection)?.removed.merge(resets);
                    }
                    SlotWrite::Drop { .. }
                    | SlotWrite::DropElements { .. }
                    | SlotWrite::Retract {
                        retraction:
                            Retraction::Version(_, Retracted::Removed) | Retraction::LevelOneObject(_),
                        ..
                    } => {
                        self.forgotten(collection)?.removed.raise(entry.dot);
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// A drop leaves no tombstones, and makes all that was noted before pointless.
    pub(crate) fn note_dropped(
        &mut self,
        collection: &CollectionName,
        dot: Dot,
    ) -> Result<(), StoreError> {
        let forgotten = self.forgotten(collection)?;
        forgotten.swept.raise(dot);
        (forgotten.removed, forgotten.has_expiry) = (VersionVector::new(), false);
        Ok(())
    }

    /// See [`sweep::may_revive`].
    pub(crate) fn may_revive(&self, operation: &Operation) -> Result<bool, StoreError> {
        if operation.context.is_none() {
            return Ok(false);
        }
        sweep::may_revive(self, operation, &self.swept(&operation.collection)?)
    }

    /// Covers the tombstones of a collection that were swept.
    pub(crate) fn swept(&self, collection: &CollectionName) -> Result<VersionVector, StoreError> {
        Ok(match self.forgotten.0.get(collection) {
            Some(changed) => changed.swept.clone(),
            None => forgotten::read(&self.base, collection)?.swept,
        })
    }

    fn forgotten(&mut self, collection: &CollectionName) -> Result<&mut Forgotten, StoreError> {
        Ok(match self.forgotten.0.entry(collection.clone()) {
            Place::Occupied(changed) => changed.into_mut(),
            Place::Vacant(place) => place.insert(forgotten::read(&self.base, collection)?),
        })
    }
}

impl Collections {
    pub(super) fn into_batch(self, batch: &mut Batch) {
        for (collection, record) in self.0 {
            batch.put(
                Family::Meta,
                &forgotten::key(&collection),
                &forgotten::encode(&record),
            );
        }
    }
}
