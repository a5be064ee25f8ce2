//! Collections that were dropped; from level 9 on. See docs/develop/dropping.md.
//!
//! A drop is an entry. It takes all that its collection has, and every operation that has not seen it is void.
//!
//! A request that is retried in another region can produce several concurrent entries, its *copies*. They are one drop: the
//! first to arrive takes the data, and an operation that has seen any of them has seen the drop.

use std::collections::{BTreeMap, BTreeSet};

use crate::agreement::rules::fingerprint;
use crate::entry::{Entry, Operation};
use crate::hlc::Timestamp;
use crate::idempotency::{Idempotency, request_hash};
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
    /// Set if the request had an idempotency key; from level 10 on.
    pub request: Option<DropId>,
    /// Of a drop that returns: what it had seen originally; from level 10 on.
    pub seen: Option<VersionVector>,
}

/// Equal for the copies of one request, among the drops of one collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DropId(pub u64);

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
    /// As in [`Dropping`].
    pub request: Option<DropId>,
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
    /// Covers the writes that any of them had seen. Unknown below level 10, where `taken` is an upper bound.
    pub seen: Option<VersionVector>,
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

impl DropsOfName {
    /// Whether they discarded a write that none of them had seen. Does not need the log.
    #[must_use]
    pub fn have_voided(&self, dot: Dot, arrived_void: bool) -> bool {
        let seen = self.seen.as_ref().unwrap_or(&self.taken);
        (arrived_void || self.taken.covers(dot)) && !seen.covers(dot)
    }

    /// Whether a context covers this drop, or a copy of it.
    #[must_use]
    pub fn is_seen(&self, drop: &Dropped, context: &VersionVector) -> bool {
        context.covers(drop.dot) || self.has_copy(drop.request, context)
    }

    fn has_copy(&self, request: Option<DropId>, context: &VersionVector) -> bool {
        let is_copy = |one: &Dropped| one.request == request && context.covers(one.dot);
        request.is_some() && self.all.iter().any(is_copy)
    }

    fn missed(&self, context: &VersionVector) -> impl Iterator<Item = &Dropped> {
        let in_force = self.all.iter().filter(move |one| self.dots.covers(one.dot));
        in_force.filter(move |one| !self.is_seen(one, context))
    }
}

impl Drops {
    /// Whether a writer with this context has missed a drop of the collection.
    #[must_use]
    pub fn are_missed(&self, collection: &CollectionName, context: &VersionVector) -> bool {
        self.0.get(collection).is_some_and(|drops| {
            !context.covers_all(&drops.dots) && drops.missed(context).next().is_some()
        })
    }

    /// Whether a context has missed a drop that also removed the collection's definition.
    #[must_use]
    pub fn is_removal_missed(&self, collection: &CollectionName, context: &VersionVector) -> bool {
        self.0
            .get(collection)
            .is_some_and(|drops| drops.missed(context).any(|one| !one.stays_declared))
    }

    /// Whether a vector covers a copy of this drop.
    #[must_use]
    pub fn has_copy(&self, dropping: &Dropping, within: &VersionVector) -> bool {
        self.0
            .get(&dropping.collection)
            .is_some_and(|drops| drops.has_copy(dropping.request, within))
    }

    /// The ID of a new drop. An idempotency key that is used again after its expiry gets the next ID of a fixed sequence.
    #[must_use]
    pub fn next_id(&self, collection: &CollectionName, request: &Idempotency) -> DropId {
        let hash = request_hash([request.key.as_bytes(), &request.request.to_be_bytes()]);
        let known = self
            .0
            .get(collection)
            .into_iter()
            .flat_map(|drops| &drops.all);
        let used = BTreeSet::from_iter(known.filter_map(|one| one.request).map(|id| id.0));
        let mut id = fingerprint(&hash.to_be_bytes());
        while used.contains(&id) {
            id = id.wrapping_add(1);
        }
        DropId(id)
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

    /// Takes in a drop, in a region that has `applied` so much before it. `context` is what the drop had seen; from level 10 on.
    pub fn note(
        &mut self,
        collection: &CollectionName,
        new: Dropped,
        context: Option<&VersionVector>,
        applied: &VersionVector,
    ) {
        let drops = self.0.entry(collection.clone()).or_default();
        drops.dots.raise(new.dot);
        drops.seen = context.map(|context| {
            let mut seen = context.clone();
            seen.merge(drops.seen.as_ref().unwrap_or(&drops.taken));
            seen
        });
        if !drops.has_copy(new.request, applied) {
            drops.taken.merge(applied);
        }
        drops.all.push(new);
        drops.all.sort_by_key(|one| (one.time, one.dot));
    }

    /// Counts a client's operation that is void.
    pub fn discard(&mut self, entry: &Entry, operation: &Operation) {
        let context = operation.context.as_ref().unwrap_or(&entry.dependencies);
        let Some(drops) = self.0.get_mut(&operation.collection) else {
            return;
        };
        let missed = Vec::from_iter(drops.missed(context).map(|one| one.dot));
        for dropped in &mut drops.all {
            dropped.discarded += u64::from(missed.contains(&dropped.dot));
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
