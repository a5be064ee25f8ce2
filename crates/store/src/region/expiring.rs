//! Removes keys that have expired: when they are due, and before a client writes them anew. See docs/develop/expiry.md.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use atoll_core::expand::Failure;
use atoll_core::intent::{Action, Intent, Precondition, Rejection};
use atoll_core::lifetime::Lifetime;
use atoll_core::state::{ReadState as _, SlotName};
use atoll_core::{Dot, Entry, Level, Operation, Timestamp, expiry, view};

use super::expiring_parts::{LargeKeys, Step};
use super::renewals::DISCARDED_BYTES_MAX;
use super::{Outcome, Work};
use crate::error::StoreError;
use crate::records::{self, slot_key};
use atoll_core::sweep;

/// Slots that one command sweeps; the last key may go beyond.
const SLOTS_MAX: usize = 16_384;
/// So many bytes of a path in the entry count as one more slot.
const SLOT_PATH_BYTES: usize = 256;

impl Work<'_> {
    /// Sweeps the keys of these records, unless they were renewed. Without records it writes an empty entry.
    pub(super) fn expire(&mut self, now: Timestamp, due: &[Bytes]) -> Result<Outcome, StoreError> {
        if self.may_write(now).is_err() || self.recovery.is_under_way() {
            return Ok(Outcome::Done);
        }
        if self.catalog.level >= Level::LIFETIMES {
            self.tx.set_now(now.millis());
        }
        if due.is_empty() {
            self.originate_bare(self.next_entry(now));
        }
        let (mut operations, mut slots, mut outcome) =
            (Vec::with_capacity(due.len()), 0, Outcome::Done);
        let mut room_bytes = DISCARDED_BYTES_MAX;
        for record in due {
            // Without progress, the next command would stop at the same key.
            if slots >= SLOTS_MAX
                && !(operations.is_empty() && self.catalog.level >= Level::BULK_DELETES)
            {
                outcome = Outcome::Unfinished;
                break;
            }
            let (expires, root) = records::expiry::decode_key(record)?;
            let (root, damage_met) = (slot_key::decode(root)?, self.tx.damage().times);
            if !self
                .tx
                .advance_deletes([(&root.collection, &root.key)], 1)?
            {
                outcome = Outcome::Unfinished;
                break;
            }
            let (outlived, rest) = self.tx.expiries(&root, u64::MAX)?;
            if outlived.as_ref().map(|part| part.expires).or(rest) == Some(expires) {
                match self.expire_part(
                    now,
                    record,
                    &root,
                    outlived.as_ref(),
                    operations.is_empty(),
                )? {
                    Step::Sweep => {}
                    Step::Keep => continue,
                    Step::Repeat => {
                        outcome = Outcome::Unfinished;
                        break;
                    }
                }
                let (mut operation, swept) = match &outlived {
                    Some(part) => part.removal(&self.tx, &root)?,
                    None => expiry::sweep(&self.tx, &root, expires.at)?,
                };
                slots += swept;
                operation.merging.discarded =
                    self.discarded(&root, outlived.as_ref(), None, &mut room_bytes)?;
                if self.catalog.level >= Level::BULK_DELETES {
                    let writes = operation.writes.stream();
                    slots += writes
                        .map(|write| write.path().as_bytes().len() / SLOT_PATH_BYTES)
                        .sum::<usize>();
                }
                let goes = self.is_expiry_stable(&root)?
                    && !self.keeps_expired(&root)?
                    && self.tx.damage().times == damage_met;
                operations.extend(goes.then_some(operation));
            } else if self.tx.damage().times == damage_met {
                self.tx.set_record(record.to_vec(), None);
            }
        }
        self.sweep_expired(now, operations)?;
        Ok(outcome)
    }

    /// What this region says to an entry of another: see [`expiry::objection`].
    pub(super) fn objections(
        &self,
        entry: &Entry,
        now: Option<Timestamp>,
    ) -> Result<Vec<Operation>, StoreError> {
        let mut objections = Vec::new();
        let mut checked = BTreeMap::<SlotName, Vec<Option<Lifetime>>>::new();
        let is_mine = |origin| sweep::responsible(origin, &self.catalog.regions) == Some(self.me());
        for operation in &entry.operations {
            let spec = self.catalog.collections.get(&operation.collection);
            if spec.is_some_and(|spec| spec.data_type.has_expiry_marks())
                && entry.level >= Level::EXPIRY_EVERYWHERE
                && now.is_some_and(|now| self.may_write(now).is_ok())
            {
                // Operations on one key share their context and expiry, so reading the key again would find the same.
                if self.catalog.level >= Level::BOUNDED_COMMANDS
                    && operation.expires.is_some()
                    && operation.writes.stream().any(|write| write.sets_expiry())
                {
                    let root = SlotName::root(&operation.collection, &operation.key);
                    let lifetimes = checked.entry(root).or_default();
                    if lifetimes.contains(&operation.merging.lifetime) {
                        continue;
                    }
                    lifetimes.push(operation.merging.lifetime);
                }
                let failed = Cell::new(None);
                let is_ordered = |dot| {
                    let ordered = self.tx.is_ordered_by_twins(entry, operation, dot);
                    ordered.map_err(|error| failed.set(Some(error))) == Ok(true)
                };
                let may_object = |dot: Dot| {
                    is_mine(dot.replica)
                        && (self.catalog.level < Level::RETRIES || !is_ordered(dot))
                };
                objections.extend(expiry::objection(
                    &self.tx,
                    entry,
                    operation,
                    &self.next.vector,
                    may_object,
                )?);
                failed.into_inner().map_or(Ok(()), Err)?;
            }
        }
        Ok(objections)
    }

    /// A region that lacks a version of the root does not know that the key has expired, and may still renew it.
    pub(super) fn is_expiry_stable(&self, root: &SlotName) -> Result<bool, StoreError> {
        let slot = self.tx.slot(root)?;
        let mut versions = slot.siblings.iter();
        Ok(self.catalog.level < Level::EIGHTH
            || versions.all(|version| self.next.stable.covers(version.dot)))
    }

    /// Whether every future write has seen all fields, so that a delete need not be [counted](atoll_core::deleted_fields).
    fn is_document_stable(&self, root: &SlotName) -> Result<bool, StoreError> {
        let history = self.tx.slot(root)?.history;
        Ok(!self.awaits_anybody()
            && history.iter().all(|end| self.next.stable.covers(end.last))
            && self.is_expiry_stable(root)?)
    }

    /// Has a request find absent what has expired. Keys that it writes are removed first, by an entry of their own.
    pub(super) fn clear_expired(
        &mut self,
        now: Timestamp,
        intents: &mut Cow<'_, [Intent]>,
        deletes_expired: bool,
    ) -> Result<(), Failure<StoreError>> {
        let is_unknown =
            |intent: &Intent| !self.catalog.collections.contains_key(&intent.collection);
        // That request is refused, and a key of an unknown type cannot make way.
        if self.catalog.level < Level::EXPIRY
            || (self.catalog.level >= Level::EIGHTH && intents.iter().any(is_unknown))
        {
            return Ok(());
        }
        let (mut operations, mut idle, damage_met) =
            (Vec::<Operation>::new(), Vec::new(), self.tx.damage().times);
        let (mut swept, mut large) = (BTreeSet::new(), LargeKeys::default());
        let (mut trimmed, mut spared) = (BTreeSet::new(), BTreeSet::new());
        let mut room_bytes = DISCARDED_BYTES_MAX;
        for (place, intent) in intents.iter().enumerate() {
            let spec = self.catalog.collections.get(&intent.collection);
            let is_drafted = spec.is_some_and(|spec| spec.data_type.is_drafted(&intent.action));
            if spec.is_some_and(|spec| !spec.data_type.has_plain_keys())
                || (is_drafted && self.catalog.level < Level::LIFETIMES)
            {
                continue;
            }
            let root = SlotName::root(&intent.collection, &intent.key);
            let (outlived, expires) = self
                .tx
                .expiries(&root, now.millis())
                .map_err(Failure::State)?;
            // A draft has already cleared the expired data that it could see.
            let expires = expires.filter(|expires| expires.at <= now.millis() && !is_drafted);
            if let Some(part) = &outlived
                && expires.is_none()
                && !trimmed.contains(&root)
                && !self
                    .spares(intent, part, &mut spared)
                    .map_err(Failure::State)?
            {
                trimmed.insert(root.clone());
                let mut operation = match self.split_removal(&root, Some(part), &mut large)? {
                    Some(last_part) => last_part,
                    None => part.removal(&self.tx, &root).map_err(Failure::State)?.0,
                };
                operation.merging.discarded = self
                    .discarded(&root, Some(part), Some(part), &mut room_bytes)
                    .map_err(Failure::State)?;
                operations.push(operation);
            }
            let Some(expires) = expires.filter(|_| !swept.contains(&root)) else {
                continue;
            };
            let present = (intent.action == Action::Touch).then_some(Precondition::Present);
            let selected = intent.condition.as_ref().map(|_| Precondition::Present);
            check_absent(selected.or(intent.precondition).or(present))
                .map_err(|rejection| Failure::from(rejection).of(place, intents.len()))?;
            if matches!(intent.action, Action::Delete | Action::Check) {
                idle.push(place);
            }
            let is_deleted = deletes_expired
                && !(self.catalog.has_minimum(&intent.collection)
                    && self.may_sell_elsewhere(intent));
            if intent.action != Action::Check && (intent.action != Action::Delete || is_deleted) {
                let purges = spec.is_some_and(|spec| spec.data_type.purges_expired());
                let last_part = if purges {
                    None
                } else {
                    self.split_removal(&root, None, &mut large)?
                };
                let is_first_part = last_part.is_none();
                let mut operation = match last_part {
                    Some(operation) => operation,
                    None => expiry::make_way(&self.tx, &root, expires.at, purges)
                        .map_err(Failure::State)?,
                };
                if is_first_part && !purges && self.catalog.level >= Level::LIFETIMES {
                    let marks = self.tx.slot(&root).map_err(Failure::State)?;
                    operation.merging.clears_expired = marks.latest_creation();
                }
                operation.merging.counts_deletes = purges
                    && self.catalog.level >= Level::DELETED_FIELDS
                    && !self.is_document_stable(&root).map_err(Failure::State)?;
                operation.merging.discarded = self
                    .discarded(&root, None, outlived.as_ref(), &mut room_bytes)
                    .map_err(Failure::State)?;
                operations.push(operation);
                swept.insert(root);
            }
        }
        // What was read of the old key says nothing about the new one.
        let is_stale = |intent: &Intent| {
            intent.context.is_some()
                && swept.contains(&SlotName::root(&intent.collection, &intent.key))
        };
        if intents.iter().any(is_stale) {
            intents
                .to_mut()
                .iter_mut()
                .filter(|intent| is_stale(intent))
                .for_each(|intent| intent.context = None);
        }
        for place in idle {
            let intent = &mut intents.to_mut()[place];
            (intent.action, intent.precondition, intent.context) = (Action::Check, None, None);
        }
        if !operations.is_empty() && self.tx.damage().times == damage_met {
            self.sweep_before_write(now, operations, large.keys)
                .map_err(Failure::State)?;
        }
        Ok(())
    }

    pub(super) fn sweep_expired(
        &mut self,
        now: Timestamp,
        operations: Vec<Operation>,
    ) -> Result<(), StoreError> {
        if !operations.is_empty() {
            self.group.expired += operations.len() as u64;
            self.originate_whole(Entry {
                operations,
                ..self.next_entry(now)
            })?;
        }
        Ok(())
    }
}

/// A request that fails for this sweeps nothing: a renewal may be on its way.
fn check_absent(precondition: Option<Precondition>) -> Result<(), Rejection> {
    match precondition {
        None | Some(Precondition::Absent) => Ok(()),
        Some(Precondition::Matches(tag)) if tag == view::fingerprint(&[]) => Ok(()),
        Some(Precondition::Matches(_) | Precondition::Present) => {
            Err(Rejection::PreconditionFailed("the key has expired".into()))
        }
    }
}
