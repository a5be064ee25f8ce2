//! Drops a collection ([`atoll_core::drops`]). Its slots go at once, as ranges; a walk removes what lies among other records.

use std::sync::Arc;

use atoll_core::drops::{Dropped, Dropping};
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::state::{ReadState, WriteState};
use atoll_core::{Entry, Idempotency, Level, Operation, Timestamp, VersionVector, wire};

use super::{Outcome, Work, Written};
use crate::command::Request;
use crate::engine::Family;
use crate::error::StoreError;
use crate::log;
use crate::part::{Part, Size};
use crate::records::arrival::Arrival;
use crate::records::drops::{Clearing, DropRecord};
use crate::records::index::{Building, end_of};
use crate::records::{discounts, expiry, ledger_row, numbers, revisions, slot_key};

/// Records that one command walks over.
const STEP: Size = Size {
    records: 4096,
    bytes: 4 << 20,
};

impl Work<'_> {
    /// The command of level 9, which may still be on its way when the level rises.
    pub(super) fn drop_collection(
        &mut self,
        now: Timestamp,
        dropping: &Dropping,
    ) -> Result<Outcome, StoreError> {
        let needs_consensus = self.catalog.level >= Level::DROP_REQUESTS
            && self.catalog.is_meant_for_majority(&dropping.collection);
        Ok(Outcome::Written(vec![match needs_consensus {
            true => Err(level_is_changing()),
            false => self.originate_drop(now, dropping.clone(), None)?,
        }]))
    }

    pub(super) fn drop_as_requested(
        &mut self,
        now: Timestamp,
        request: &Request,
        mut dropping: Dropping,
        idempotency: Option<Idempotency>,
    ) -> Result<Result<Written, Rejection>, StoreError> {
        if self.catalog.level < Level::DROP_REQUESTS {
            return Ok(Err(level_is_changing()));
        }
        if let Err(rejection) = self.check_is_proposed(request) {
            return Ok(Err(rejection));
        }
        let drops = &self.catalog.dropped.drops;
        dropping.request = idempotency
            .as_ref()
            .map(|named| drops.next_id(&dropping.collection, named));
        self.originate_drop(now, dropping, idempotency)
    }

    fn originate_drop(
        &mut self,
        now: Timestamp,
        dropping: Dropping,
        idempotency: Option<Idempotency>,
    ) -> Result<Result<Written, Rejection>, StoreError> {
        if let Err(rejection) = self.may_write(now).and(self.may_drop(&dropping)?) {
            return Ok(Err(rejection));
        }
        let entry = Entry {
            drops: Some(Box::new(dropping)),
            idempotency,
            ..self.next_entry(now)
        };
        let named = Some((entry.dot, entry.time));
        self.originate_whole(entry)?;
        Ok(Ok(Written {
            entry: named,
            session: self.next.vector.clone(),
            ..Written::default()
        }))
    }

    fn may_drop(&self, dropping: &Dropping) -> Result<Result<(), Rejection>, StoreError> {
        let name = &dropping.collection;
        let prefix = slot_key::collection_prefix(name);
        let one = Size { records: 1, ..STEP };
        let slots = Part::read(self.read, Family::State, &prefix, &end_of(&prefix), one)?;
        let mut members = self.catalog.regions.present();
        let is_declared = self.catalog.collections.contains_key(name)
            || members.any(|one| self.catalog.claims.rules(one.replica, name).is_some());
        if slots.pairs.is_empty() && !is_declared {
            return Ok(Err(Rejection::UnknownCollection(name.to_string())));
        }
        let mut others = self.catalog.collections.values();
        let referrer = others.find(|other| {
            let mut fields = other.rules.fields.iter();
            other.name != *name && fields.any(|field| field.references.as_ref() == Some(name))
        });
        Ok(referrer.map_or(Ok(()), |other| {
            Err(Refusal::StillReferenced.because(format!(
                "collection {} has references to {name}; drop the referring collection first, or remove its references",
                other.name
            )))
        }))
    }

    /// Applies what an entry says of drops, and counts its operations that are void.
    pub(super) fn take_drops(&mut self, entry: &Entry) -> Result<(), StoreError> {
        for operation in &entry.operations {
            if self.tx.is_void(entry, operation) && entry.changes_data() {
                let record = &mut Arc::make_mut(&mut self.catalog).dropped;
                Arc::make_mut(&mut record.drops).discard(entry, operation);
            }
        }
        let Some(dropping) = entry.drops.as_deref() else {
            return Ok(());
        };
        let name = &dropping.collection;
        let dropped = Dropped {
            dot: entry.version_dot(),
            time: entry.time,
            discarded: dropping.discarded + self.writes_beyond(dropping, &entry.dependencies)?,
            stays_declared: dropping.stays_declared,
            request: dropping.request,
        };
        let is_copy = self
            .catalog
            .dropped
            .drops
            .has_copy(dropping, &self.next.vector);
        // A region that brings its own drop back has declared what came after it.
        let is_own_return = entry.returns.is_some() && entry.dot.replica == self.me();
        let catalog = Arc::make_mut(&mut self.catalog);
        let context = (catalog.level >= Level::RETRIES).then_some(entry.seen());
        Arc::make_mut(&mut catalog.dropped.drops).note(name, dropped, context, &self.next.vector);
        self.tx.drops = Arc::clone(&catalog.dropped.drops);
        if is_copy {
            return Ok(());
        }
        catalog.dropped.clearing = Some(Clearing::default());
        if !dropping.stays_declared {
            catalog.claims.forget_rules(name);
        }
        if !dropping.stays_declared && !is_own_return {
            catalog.collections.remove(name);
        }
        for index in &mut catalog.indexes {
            let is_own = index.collection == *name;
            if is_own || index.field.references.as_ref() == Some(name) {
                self.tx.clear_records(index.prefix());
                index.building = (!is_own).then(Building::default);
            }
        }
        let declared = &catalog.collections;
        (catalog.indexes).retain(|one| one.collection != *name || declared.contains_key(name));
        self.tx.clear_slots(name)?;
        self.tx.clear_resolved(name)?;
        let duplicates: Vec<u8> = discounts::collection_prefix(name);
        self.tx.clear_few_or_many(discounts::staged(&duplicates))?;
        self.tx.clear_records(duplicates);
        self.tx.clear_records(revisions::prefix(name));
        self.tx.clear_records(numbers::key(name, ""));
        self.forget_remade(name);
        self.tx.note_dropped(name, entry.version_dot())?;
        self.group.dropped.push(name.clone());
        Ok(())
    }

    /// How many keys of a collection clients have written in entries that a vector does not cover, as far as the log reaches.
    /// Writes that have seen a copy of the drop do not count.
    pub(super) fn writes_beyond(
        &self,
        dropping: &Dropping,
        seen: &VersionVector,
    ) -> Result<u64, StoreError> {
        let (mut writes, mut failed) = (0, None);
        let mut count = |arrival: &Arrival| {
            if !seen.covers(arrival.dot) {
                match wire::decode_entry(&arrival.frame) {
                    Ok(entry) if entry.changes_data() && !seen.covers(entry.version_dot()) => {
                        let is_lost = |one: &&Operation| {
                            let context = one.context.as_ref().unwrap_or(&entry.dependencies);
                            one.collection == dropping.collection
                                && !self.catalog.dropped.drops.has_copy(dropping, context)
                        };
                        writes += entry.operations.iter().filter(is_lost).count();
                    }
                    Ok(_) => {}
                    Err(error) => failed = Some(error),
                }
            }
        };
        let start = match log::start_for(self.read, seen) {
            Err(StoreError::Truncated) => 0,
            start => start?,
        };
        log::read(self.tx.encoded(), start, &mut |arrival| {
            count(&arrival);
            true
        })?;
        self.group.arrivals.iter().for_each(&mut count);
        failed.map_or(Ok(writes as u64), |error| Err(error.into()))
    }

    /// The state is another region's now, with these drops.
    pub(super) fn take_over_drops(&mut self, theirs: DropRecord) {
        let catalog = Arc::make_mut(&mut self.catalog);
        for (name, drops) in &theirs.drops.0 {
            let known = catalog.dropped.drops.0.get(name);
            let is_new =
                |one: &&Dropped| known.is_none_or(|known| !known.is_seen(one, &known.dots));
            if drops
                .all
                .iter()
                .filter(is_new)
                .any(|one| !one.stays_declared)
            {
                catalog.collections.remove(name);
                self.tx.clear_records(revisions::prefix(name));
            }
        }
        catalog.dropped = theirs;
    }

    /// Goes on removing the ledger rows and the records of expiry of what was dropped.
    pub(super) fn clear_dropped(&mut self) -> Result<Outcome, StoreError> {
        let Some(clearing) = self.catalog.dropped.clearing.clone() else {
            return Ok(Outcome::Done);
        };
        if self.is_copying() {
            return Ok(Outcome::Done);
        }
        let next = match clearing.has_ledger {
            false => Some(self.clear_rows(&clearing)?),
            true => self.clear_expiries(&clearing)?,
        };
        let outcome = next.as_ref().map_or(Outcome::Done, |_| Outcome::Unfinished);
        Arc::make_mut(&mut self.catalog).dropped.clearing = next;
        Ok(outcome)
    }

    fn clear_rows(&mut self, at: &Clearing) -> Result<Clearing, StoreError> {
        let (first, end) = (
            ledger_row::time_prefix(Timestamp(0)),
            ledger_row::time_end(),
        );
        let from = (&first[..]).max(&at.from[..]);
        let part = Part::read(self.read, Family::Ledger, from, &end, STEP)?;
        for (key, value) in part.pairs {
            let (id, row) = (
                ledger_row::decode_key(&key)?.1,
                ledger_row::decode(value)?.row,
            );
            let is_taken = self.tx.drops.have_taken(&row.at.collection, row.first.dot);
            if is_taken && self.tx.ledger_row(id)?.is_some() {
                self.tx.remove_ledger_row(id, &row);
            }
        }
        Ok(Clearing {
            has_ledger: part.next.is_none(),
            from: part.next.unwrap_or_default(),
        })
    }

    fn clear_expiries(&mut self, at: &Clearing) -> Result<Option<Clearing>, StoreError> {
        let from = expiry::PREFIX.max(&at.from[..]);
        let part = Part::read(self.read, Family::Meta, from, expiry::END, STEP)?;
        for (record, _) in &part.pairs {
            let (expires, root) = expiry::decode_key(record)?;
            let root = slot_key::decode(root)?;
            if self.tx.drops.0.contains_key(&root.collection) {
                let slot = self.tx.slot(&root)?;
                if !slot.is_damaged && slot.next_expiry() != Some(expires) {
                    self.tx.set_record(record.to_vec(), None);
                }
            }
        }
        let has_ledger = true;
        Ok(part.next.map(|from| Clearing { has_ledger, from }))
    }
}

fn level_is_changing() -> Rejection {
    Refusal::NotInForce.because("the store's feature level is changing; try again".into())
}
