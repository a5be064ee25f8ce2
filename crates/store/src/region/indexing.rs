//! Makes the indexes those that are declared, and builds new ones over the keys that are there, in steps.

use std::collections::BTreeMap;
use std::sync::Arc;

use atoll_core::extent::COMMAND_WORK_MAX;
use atoll_core::state::WriteState as _;
use atoll_core::{CollectionName, Level};

use super::{Outcome, Work};
use crate::engine::Family;
use crate::error::StoreError;
use crate::part::{Part, Size};
use crate::records::index::{self, Building, Index};
use crate::records::slot_key;

/// Slots that one command walks over.
const STEP: Size = Size {
    records: 4096,
    bytes: 4 << 20,
};

impl Work<'_> {
    /// `is_new` tells the collections that this region did not have a moment ago.
    pub(super) fn index(
        &mut self,
        is_new: impl Fn(&CollectionName) -> bool,
    ) -> Result<Outcome, StoreError> {
        if !self.catalog.needs_indexing() {
            return Ok(Outcome::Done);
        }
        let mut stored = BTreeMap::<CollectionName, Vec<Index>>::new();
        for index in &self.catalog.indexes {
            stored
                .entry(index.collection.clone())
                .or_default()
                .push(index.clone());
        }
        let mut indexes = self.catalog.declared_indexes();
        for index in &mut indexes {
            let old = stored.entry(index.collection.clone()).or_default();
            let same = old.iter().position(|old| {
                Index {
                    building: None,
                    ..old.clone()
                } == *index
            });
            index.building = match same {
                Some(place) => old.swap_remove(place).building,
                None => Some(Building {
                    is_inherited: is_new(&index.collection),
                    ..Building::default()
                }),
            };
        }
        for dropped in stored.into_values().flatten() {
            self.tx.clear_records(dropped.prefix());
        }
        // Each gets a share, so that an empty collection never waits for a large one.
        let shares = indexes
            .iter()
            .filter(|index| index.building.is_some())
            .count();
        for index in &mut indexes {
            if let Some(building) = index.building.take() {
                index.building = self.build(index, building, shares)?;
            }
        }
        Arc::make_mut(&mut self.catalog).indexes = indexes;
        Ok(if self.catalog.needs_indexing() {
            Outcome::Unfinished
        } else {
            Outcome::Done
        })
    }

    /// The state is another region's now.
    pub(super) fn index_anew(&mut self) {
        for index in &mut Arc::make_mut(&mut self.catalog).indexes {
            self.tx.clear_records(index.prefix());
            index.building = Some(Building {
                is_inherited: true,
                ..Building::default()
            });
        }
    }

    fn build(
        &mut self,
        index: &Index,
        mut building: Building,
        shares: usize,
    ) -> Result<Option<Building>, StoreError> {
        let size = Size {
            records: STEP.records.div_ceil(shares),
            bytes: STEP.bytes / shares,
        };
        let spent_max: usize = self.tx.spent.get() + COMMAND_WORK_MAX / shares;
        let prefix = slot_key::collection_prefix(&index.collection);
        let part = Part::read(
            self.read,
            Family::State,
            (&prefix[..]).max(&building.next[..]),
            &index::end_of(&prefix),
            size,
        )?;
        for (slot, _) in &part.pairs {
            if self.tx.spent.get() > spent_max && self.catalog.level >= Level::INDEX_BACKLOG {
                building.next = slot.clone();
                return Ok(Some(building));
            }
            let at = slot_key::decode(slot)?;
            building.keys += u64::from(at.path.is_root());
            self.build_index(index, &at)?;
            self.tx.release_memory()?;
        }
        Ok(part.next.map(|next| Building { next, ..building }))
    }
}
