//! Keeps account of the deletes that leave nothing in the state.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Place;

use atoll_core::{CollectionName, Entry, Operation, SlotWrite, VersionVector, sweep};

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
            if operation.is_expiry() {
                self.forgotten(collection)?.removed.raise(entry.dot);
            }
            for write in &operation.writes {
                match write {
                    SlotWrite::Sweep { tombstones, .. } => {
                        self.forgotten(collection)?.swept.merge(tombstones);
                    }
                    SlotWrite::Drop { .. } => self.forgotten(collection)?.removed.raise(entry.dot),
                    _ => {}
                }
            }
        }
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
