//! Collections that were dropped; from level 9 on. See docs/develop/dropping.md.
//!
//! A drop is an entry. It takes all that its collection has, and every operation that has not seen it is void.

use std::collections::BTreeMap;

use crate::entry::{Entry, Operation};
use crate::hlc::Timestamp;
use crate::ids::{CollectionName, Dot};
use crate::state::ConflictId;
use crate::version_vector::VersionVector;

/// What an entry says of the collection that it drops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dropping {
    /// The collection.
    pub collection: CollectionName,
    /// Whether regions keep it declared, and empty.
    pub stays_declared: bool,
    /// Of a drop that returns: the writes that the store took meanwhile.
    pub discarded: u64,
}

/// One drop, as a region remembers it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dropped {
    /// Its entry.
    pub dot: Dot,
    /// That entry's time.
    pub time: Timestamp,
    /// The writes of keys that were concurrent with it.
    pub discarded: u64,
    /// As in [`Dropping`].
    pub stays_declared: bool,
}

/// The drops of one name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DropsOfName {
    /// In order of time.
    pub all: Vec<Dropped>,
    /// Covers them.
    pub dots: VersionVector,
    /// Covers all versions that they took in this region.
    pub taken: VersionVector,
}

/// The drops of a store.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Drops(pub BTreeMap<CollectionName, DropsOfName>);

impl Dropped {
    /// The id of its ledger row.
    #[must_use]
    pub fn row_id(&self) -> ConflictId {
        let name = format!("dropped {}", self.dot);
        ConflictId(twox_hash::XxHash3_128::oneshot(name.as_bytes()))
    }
}

impl Drops {
    /// Whether a writer with this context has missed a drop of the collection.
    #[must_use]
    pub fn are_missed(&self, collection: &CollectionName, context: &VersionVector) -> bool {
        (self.0.get(collection)).is_some_and(|drops| !context.covers_all(&drops.dots))
    }

    /// Whether an operation does nothing.
    #[must_use]
    pub fn voids(&self, entry: &Entry, operation: &Operation) -> bool {
        let context = operation.context.as_ref().unwrap_or(&entry.dependencies);
        self.are_missed(&operation.collection, context)
    }

    /// Whether a version went with its collection.
    #[must_use]
    pub fn have_taken(&self, collection: &CollectionName, dot: Dot) -> bool {
        (self.0.get(collection)).is_some_and(|drops| drops.taken.covers(dot))
    }

    /// Takes in a drop, in a region that has `applied` so much before it.
    pub fn note(&mut self, collection: &CollectionName, new: Dropped, applied: &VersionVector) {
        let drops = self.0.entry(collection.clone()).or_default();
        drops.dots.raise(new.dot);
        drops.taken.merge(applied);
        drops.all.push(new);
        drops.all.sort_by_key(|one| (one.time, one.dot));
    }

    /// Counts a client's operation that is void.
    pub fn discard(&mut self, entry: &Entry, operation: &Operation) {
        let context = operation.context.as_ref().unwrap_or(&entry.dependencies);
        let drops = self.0.get_mut(&operation.collection).into_iter();
        for dropped in drops.flat_map(|drops| &mut drops.all) {
            dropped.discarded += u64::from(!context.covers(dropped.dot));
        }
    }

    /// Those that a vector covers.
    #[must_use]
    pub fn within(mut self, vector: &VersionVector) -> Drops {
        for drops in self.0.values_mut() {
            let dots = drops.all.iter().map(|one| one.dot);
            let dots = dots.filter(|dot| vector.covers(*dot));
            drops.dots = dots.map(|dot| (dot.replica, dot.seq)).collect();
        }
        self
    }
}
