//! Keeps indexes up to date as entries are applied, and refuses a client's write that breaks a constraint.
//!
//! Keys are looked at before and after a whole entry, so a batch may swap two unique values, or write a referrer before its
//! target. Entries of other regions are never refused: what they break gets a record.

use std::collections::BTreeMap;
use std::sync::Arc;

use atoll_core::constraint::{self, Constraint, UniqueField};
use atoll_core::expand::Failure;
use atoll_core::field::{self, Held, RowChanges};
use atoll_core::intent::{Action, Intent};
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::scalar::Scalar;
use atoll_core::state::{SlotName, WriteState as _};
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, Slot, Timestamp};
use atoll_core::{Level, Path, expiry, types};

use super::{ConflictCounts, NewConflict, Resolution, Work};
use crate::error::StoreError;
use crate::records::index::Index;
use crate::transaction::{Parked, Review};

/// A key that an entry writes, as one index saw it before.
pub(super) struct Watched {
    /// Its place in the catalog. A target has that of the first index that refers to it, and stands for all of them.
    index: usize,
    key: Key,
    /// The last operation on it.
    operation: usize,
    before: Before,
}

enum Before {
    Holder(Parked<Held>),
    /// The key as a reference has it, and its root.
    Target(Scalar, Box<Slot>),
}

impl Watched {
    /// The indexes that it concerns, among all of the catalog.
    pub(super) fn indexes<'c>(
        &self,
        all: &'c [Index],
    ) -> impl Iterator<Item = &'c Index> + use<'c> {
        let rest: &'c [Index] = match self.before {
            Before::Holder(_) => &all[self.index..=self.index],
            Before::Target(..) => &all[self.index..],
        };
        rest.iter()
            .filter(move |index| index.field.references == rest[0].field.references)
    }
}

/// Whose entry it is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Writer {
    /// At this time of its leader's clock, in milliseconds.
    Client(u64),
    Store,
}

impl Work<'_> {
    pub(super) fn watch<'k>(
        &mut self,
        keys: impl Iterator<Item = (&'k CollectionName, &'k Key)>,
    ) -> Result<Vec<Watched>, StoreError> {
        let (indexes, mut watched) = (&self.catalog.indexes, Vec::new());
        if indexes.is_empty() {
            return Ok(watched);
        }
        let refers = |index: &Index, collection: &CollectionName| {
            index.field.references.as_ref() == Some(collection)
        };
        let is_watched = |collection: &CollectionName| {
            indexes
                .iter()
                .filter(|index| !index.is_mixed())
                .any(|index| index.collection == *collection || refers(index, collection))
        };
        let keys: BTreeMap<_, _> = keys
            .zip(0..)
            .filter(|((collection, _), _)| is_watched(collection))
            .collect();
        let mut used_bytes = 0;
        for ((collection, key), operation) in keys {
            let first_referrer = indexes.iter().position(|index| refers(index, collection));
            for (place, index) in indexes.iter().enumerate() {
                let mut watch = |before| {
                    watched.push(Watched {
                        index: place,
                        key: key.clone(),
                        operation,
                        before,
                    });
                };
                if index.collection == *collection && !index.is_mixed() {
                    let mut held: Held = index.held(&self.tx, key)?;
                    held.detach();
                    watch(Before::Holder(self.tx.park(held, &mut used_bytes)?));
                }
                if first_referrer == Some(place)
                    && let Some(value) = Scalar::new(key.as_str().into())
                {
                    let root = self.tx.target(index, &value)?;
                    watch(Before::Target(value, Box::new(root)));
                }
            }
        }
        Ok(watched)
    }

    /// After the entry of that time was applied. The caller rolls it back if it is refused.
    pub(super) fn reindex(
        &mut self,
        watched: &[Watched],
        time: Timestamp,
        writer: Writer,
    ) -> Result<Option<Rejection>, StoreError> {
        if watched.is_empty() {
            return Ok(None);
        }
        let (catalog, mut changed) = (Arc::clone(&self.catalog), Vec::new());
        let mut used_bytes = 0;
        for one in watched {
            let index = &catalog.indexes[one.index];
            match &one.before {
                Before::Holder(before) => {
                    let after: Held = index.held(&self.tx, &one.key)?;
                    let before = self.tx.parked(before)?;
                    if self.allows_backlog(index) {
                        self.move_or_defer_rows(index, &one.key, &before, &after)?;
                    } else {
                        let changes = RowChanges::between(&before, &after);
                        for value in self.tx.move_rows(index, &one.key, &changes)? {
                            for constraint in index.field.constraints() {
                                let parked = self.tx.park(value.clone(), &mut used_bytes)?;
                                changed.push((one, constraint, parked));
                            }
                        }
                    }
                    self.tx.release_memory()?;
                }
                Before::Target(value, root) => {
                    let after = self.tx.target(index, value)?;
                    if constraint::missing_since(root)
                        .or(constraint::missing_since(&after))
                        .is_some()
                    {
                        let parked = self.tx.park(value.clone(), &mut used_bytes)?;
                        changed.push((one, Constraint::Reference, parked));
                    }
                }
            }
        }
        // A rollback does not restore the counts.
        let mut counts_before = None::<ConflictCounts>;
        for (one, constraint, parked) in changed {
            let held = self.tx.parked(&parked)?;
            let value: &Scalar = &held;
            for index in one.indexes(&catalog.indexes) {
                let review = self.tx.review(index, constraint, value)?;
                if let Writer::Client(now_ms) = writer {
                    if let Some(rejection) =
                        self.refusal(one, index, constraint, value, &review, now_ms)?
                    {
                        if let Some(counts) = counts_before {
                            self.group.conflicts = counts;
                        }
                        return Ok(Some(rejection));
                    }
                    if review.was != review.is && counts_before.is_none() {
                        counts_before = Some(self.group.conflicts.clone());
                    }
                }
                self.count(index, constraint, &review, time);
                self.tx.release_memory()?;
            }
        }
        Ok(None)
    }

    /// Adds an existing slot to the index of a field, and records the constraints that it violates.
    pub(super) fn build_field(&mut self, index: &Index, at: &SlotName) -> Result<(), StoreError> {
        if at.path != index.field.path {
            return Ok(());
        }
        if self.allows_backlog(index) {
            return self.build_or_defer_rows(index, &at.key);
        }
        let (before, after) = (Held::default(), index.held(&self.tx, &at.key)?);
        let changes = RowChanges::between(&before, &after);
        for value in self.tx.move_rows(index, &at.key, &changes)? {
            for constraint in index.field.constraints() {
                let review = self.tx.review(index, constraint, &value)?;
                self.count(index, constraint, &review, self.next.time);
                self.tx.release_memory()?;
            }
        }
        Ok(())
    }

    /// The values that no other key may hold after a write: its unique values, or a reference to the key that it deleted.
    pub(super) fn contested(
        &self,
        one: &Watched,
        index: &Index,
    ) -> Result<Vec<Scalar>, StoreError> {
        let mut values = Vec::new();
        match &one.before {
            Before::Holder(_) if index.field.is_unique => {
                values.extend(index.held(&self.tx, &one.key)?.constrained());
            }
            Before::Holder(_) => {}
            Before::Target(value, _) => {
                let missing = constraint::missing_since(&self.tx.target(index, value)?);
                values.extend(missing.map(|_| value.clone()));
            }
        }
        Ok(values)
    }

    /// Tells those who watch of a constraint that broke or was mended.
    pub(super) fn count(
        &mut self,
        index: &Index,
        constraint: Constraint,
        review: &Review,
        time: Timestamp,
    ) {
        let (collection, kind) = (index.collection.clone(), constraint.name());
        match (review.was, review.is) {
            (None, Some(_)) => self.group.conflicts.create(
                review.id,
                NewConflict {
                    collection,
                    kind,
                    outcome: "broken",
                },
            ),
            (Some(was), None) => self.group.conflicts.resolve(Resolution {
                collection,
                kind,
                after_ms: time.millis().saturating_sub(was.millis()),
            }),
            _ => {}
        }
    }

    /// Only a write that makes things worse is refused: a key may keep a value that is broken already.
    fn refusal(
        &self,
        one: &Watched,
        index: &Index,
        constraint: Constraint,
        value: &Scalar,
        review: &Review,
        now_ms: u64,
    ) -> Result<Option<Rejection>, StoreError> {
        let reject = |refusal: Refusal, detail: String| refusal.of(Some(one.operation), detail);
        let declared = self
            .catalog
            .collections
            .get(&index.collection)
            .and_then(|spec| spec.field(&index.field.path));
        if !declared.is_some_and(|field| field.is_enforced) {
            return Ok(None);
        }
        if constraint == Constraint::Reference
            && let Some(detail) = self.refers_to_expired(one, value, now_ms)?
        {
            return Ok(Some(reject(Refusal::MissingReference, detail)));
        }
        if review.is.is_none() && index.building.is_none() {
            return Ok(None);
        }
        let target = index
            .field
            .references
            .as_ref()
            .and_then(|name| self.catalog.lens(name));
        let is_target = |root: &Slot| target.is_some_and(|lens| constraint::is_target(&lens, root));
        let is_worse = match &one.before {
            Before::Holder(before) => !self.tx.parked(before)?.contains(value),
            Before::Target(_, root) => is_target(root),
        };
        if !is_worse
            || (constraint == Constraint::Reference && is_target(&self.tx.target(index, value)?))
        {
            return Ok(None);
        }
        if let Some(building) = &index.building {
            return Ok(building
                .is_inherited
                .then(|| reject(Refusal::IndexBuilding, index.progress())));
        }
        let (collection, field, key) = (
            &index.collection,
            index.field.path.pointer(),
            one.key.as_str(),
        );
        let mut holders = review.holders.iter().map(|(_, holder)| holder);
        let is_other = |holder: &&Key| constraint == Constraint::Reference || **holder != one.key;
        let other = holders.find(is_other);
        let hidden = other.map(|other| self.why_hidden(index, other, value, now_ms));
        let (other, hidden) = (
            other.map(Key::as_str),
            hidden.transpose()?.unwrap_or_default(),
        );
        Ok(match (constraint, &one.before) {
            (Constraint::Unique, _) => other.map(|other| {
                let unique = UniqueField { collection: collection.to_string(), pointer: field };
                unique.rejection(one.operation, other, hidden)
            }),
            (Constraint::Reference, Before::Holder(_)) => target.map(|target| {
                reject(Refusal::MissingReference, format!("{field} of {key:?} refers to {:.200}, which does not exist in {}; create the referenced key first", value.to_string(), target.spec.name))
            }),
            (Constraint::Reference, Before::Target(..)) => other.map(|other| reject(Refusal::StillReferenced, format!("{field} of {other:?} in {collection} refers to {key:?}; change or delete the referring key first{hidden}"))),
        })
    }

    /// Until it is swept, a key that has expired is still there for the index.
    fn refers_to_expired(
        &self,
        one: &Watched,
        value: &Scalar,
        now_ms: u64,
    ) -> Result<Option<String>, StoreError> {
        let index = &self.catalog.indexes[one.index];
        let is_new = match &one.before {
            Before::Holder(before) => !self.tx.parked(before)?.contains(value),
            Before::Target(..) => false,
        };
        let has_expired = is_new
            && self.catalog.level >= Level::EXPIRY_EVERYWHERE
            && (self.tx.target(index, value)?.expires()).is_some_and(|ends| ends.at <= now_ms);
        Ok(has_expired.then(|| {
            let (field, key) = (index.field.path.pointer(), one.key.as_str());
            format!(
                "{field} of {key:?} refers to {value}, which has expired; write the referenced key again first"
            )
        }))
    }

    /// Why a reader does not find the value at a key that holds it, and how to free it; empty if a reader does.
    fn why_hidden(
        &self,
        index: &Index,
        key: &Key,
        value: &Scalar,
        now_ms: u64,
    ) -> Result<&'static str, StoreError> {
        let slots = index.field.slots(&self.tx, &index.slot(key))?;
        let lens = self.catalog.lens(&index.collection);
        Ok(if expiry::of_key(&slots).is_some_and(|at| at <= now_ms) {
            ". That key has expired, and garbage collection will free the value in ten seconds if all regions are reachable"
        } else if slots[0].1.is_soft_deleted() {
            ". That key is soft-deleted, and could be restored: purge it to free the value"
        } else if lens.is_some_and(|lens| !index.field.shows(&lens, &slots, value.as_bytes())) {
            ". In that key the value has lost a conflict, but another conflict policy would show it: PATCH the field, or delete the key, to free the value"
        } else {
            ""
        })
    }

    /// Refuses a write that leaves out a required field, unless it is a PATCH of a Document that `lacked` it before.
    pub(super) fn check_required(
        &self,
        lens: &Lens<'_>,
        intent: &Intent,
        lacked: &[&Path],
    ) -> Result<(), Failure<StoreError>> {
        let root = SlotName::root(&intent.collection, &intent.key);
        let lacking = field::lacking(&self.tx, lens, &root).map_err(Failure::State)?;
        let is_fault = |path: &&Path| match intent.action {
            Action::Put(_) => true,
            Action::Patch(_) => !lacked.contains(path),
            _ => !lacked.contains(path) && types::is_document_merge(&intent.action),
        };
        lacking.into_iter().find(is_fault).map_or(Ok(()), |path| {
            let (field, key) = (path.pointer(), intent.key.as_str());
            let problem = format!("the field {field} of {key:?} is required, and may not be null");
            Err(Rejection::InvalidValue(problem).into())
        })
    }
}
