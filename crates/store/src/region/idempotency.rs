//! Writes that carry an idempotency key: replays known requests, retracts replaced twins, and forgets old keys.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use atoll_core::idempotency::{Application, Derived, request_hash};
use atoll_core::intent::{Action, Intent, Parsed, Rejection};
use atoll_core::retries::{self, Generation, TwinState};
use atoll_core::wire::pb;
use atoll_core::{CollectionName, Entry, Idempotency, Level, Timestamp, UpdateDelete};
use prost::Message;

use super::{Work, Written};
use crate::command::Request;
use crate::error::StoreError;
use crate::records::slot_key;
use crate::transaction::Retention;

/// Removing a version can leave another twin without a successor. Longer chains wait for the next write.
const RETRACTION_ROUNDS: usize = 8;

/// The response to a write that is not to be done. Otherwise what its entry says of its request, and the part of the
/// request that is to be applied, if that is not all of it.
type Met = ControlFlow<Result<Written, Rejection>, (Option<Idempotency>, Option<Vec<Intent>>)>;

impl Work<'_> {
    /// Looks whether a request was written before. One without a key costs nothing.
    pub(super) fn meet(&mut self, request: &Request) -> Result<Met, StoreError> {
        let Some(key) = &request.idempotency else {
            return Ok(ControlFlow::Continue((None, None)));
        };
        let has_retries = self.catalog.level >= Level::RETRIES;
        let asked = match request.derived.as_deref() {
            Some(derived) if has_retries => derived.clone(),
            _ => Derived {
                request: hash_of_intents(request),
                ..Derived::default()
            },
        };
        let mut named = Idempotency {
            key: key.clone(),
            request: asked.request,
            count: asked.count,
            next: asked.next,
        };
        // A restore is never replayed: its precondition prevents a repeat.
        if has_retries && let Some(generation) = Generation::of(named.request) {
            named.request = generation.after(self.tx.applications(key)?).request();
            return Ok(ControlFlow::Continue((Some(named), None)));
        }
        let known = &self.tx.applications(key)?.0;
        if known.iter().all(|one| one.is_noop) {
            return Ok(ControlFlow::Continue((Some(named), None)));
        }
        let copies = Vec::from_iter(
            known
                .iter()
                .filter(|one| one.request == named.request && !one.is_noop)
                .cloned(),
        );
        let is_intact = |copy: &&Application| {
            let mut intents = request.intents.iter();
            has_retries
                && !intents.any(|one| self.tx.may_be_dropped(&one.collection, &copy.as_twin()))
        };
        let intact = copies.iter().find(is_intact);
        let Some(first) = intact.or(copies.first()) else {
            return Ok(ControlFlow::Break(Err(Rejection::IdempotencyKeyReused(
                key.to_string(),
            ))));
        };
        if has_retries
            && intact.is_none()
            && let Some(part) = self.voided_part(request, &copies)?
        {
            // The key that an earlier copy generated still exists, unless its own collection was dropped.
            if request.generates_key && part[0].action == Action::Check {
                let is_dropped = |copy: &&Application| {
                    self.tx.may_be_dropped(&part[0].collection, &copy.as_twin())
                };
                named.next = copies
                    .iter()
                    .min_by_key(is_dropped)
                    .and_then(|copy| copy.key.clone());
            }
            return Ok(ControlFlow::Continue((Some(named), Some(part))));
        }
        Ok(ControlFlow::Break(Ok(Written {
            entry: Some((first.dot, first.time)),
            session: self.next.vector.clone(),
            repeats: true,
            key: first.key.clone(),
            count: first.count,
            ..Written::default()
        })))
    }

    /// Whether to log a request that changed nothing here. In another region, the same request may have restored a
    /// Document, or written a delete that beats later updates.
    pub(super) fn needs_noop_entry(&mut self, request: &Request) -> Result<bool, StoreError> {
        let may_outlive = |intent: &Intent| {
            let spec = self.catalog.collections.get(&intent.collection);
            intent.action != Action::Check
                && spec.is_some_and(|spec| {
                    spec.rules.has_soft_deletes || spec.update_delete != UpdateDelete::UpdateWins
                })
        };
        let is_needed = self.catalog.level >= Level::RETRIES
            && self.drafts_as.is_none()
            && request.intents.iter().any(may_outlive);
        match &request.idempotency {
            Some(key) if is_needed => Ok(self.tx.applications(key)?.0.is_empty()),
            _ => Ok(false),
        }
    }

    /// A draining region still serves reads, and the stable vector waits for its entries.
    pub(super) fn may_retract(&self, now: Timestamp) -> bool {
        matches!(self.may_write(now), Ok(()) | Err(Rejection::Leaving))
    }

    /// Retracts the twins that the last entry has left behind. This happens in the same command, so no reader sees them.
    pub(super) fn retract_twins(&mut self, now: Timestamp) -> Result<(), StoreError> {
        let (slots, only) = self.tx.take_unchecked();
        if slots.is_empty() || self.drafts_as.is_some() {
            return Ok(());
        }
        for _ in 0..RETRACTION_ROUNDS {
            let (mut after, mut has_retracted) = (Vec::new(), false);
            while let Some(page) = self.tx.scratch.next_page(&slots, &mut after)? {
                let names = page
                    .iter()
                    .map(|key| slot_key::decode(key))
                    .collect::<Result<Vec<_>, _>>()?;
                // For `TwinState::holds_documents`.
                self.tx.catalog = Some(Arc::clone(&self.catalog));
                let mut backlog = retries::Backlog::default();
                let mut operations = retries::retractions(&self.tx, names, only, &mut backlog)?;
                self.tx.catalog = None;
                while !operations.is_empty() {
                    has_retracted = true;
                    self.originate_whole(Entry {
                        operations,
                        ..self.next_reaction(now)
                    })?;
                    self.spill_entries()?;
                    operations = backlog.next_operations(&self.tx)?;
                }
            }
            if !has_retracted {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn forget_keys(
        &mut self,
        before: Timestamp,
        keys_max: u64,
    ) -> Result<(), StoreError> {
        self.forget_pending_repairs(before)?;
        let retention = Retention::of(&self.catalog, &self.retained, &self.next.stable);
        let (kept, stable) = (self.next.idempotency_keys, &self.next.stable);
        self.tx
            .forget_keys(before, keys_max, kept, stable, retention)
    }

    /// The request, reduced to the collections in which concurrent drops have voided all its copies.
    fn voided_part(
        &self,
        request: &Request,
        copies: &[Application],
    ) -> Result<Option<Vec<Intent>>, StoreError> {
        let mut voided = BTreeSet::new();
        let writes = request
            .intents
            .iter()
            .filter(|one| !matches!(one.action, Action::Check | Action::Drop { .. }));
        for collection in BTreeSet::from_iter(writes.map(|one| &one.collection)) {
            if self.are_voided(copies, collection)? {
                voided.insert(collection);
            }
        }
        if voided.is_empty() {
            return Ok(None);
        }
        let mut part = request.intents.clone();
        for intent in &mut part {
            if !voided.contains(&intent.collection) && intent.action != Action::Check {
                (intent.action, intent.parsed) = (Action::Check, Parsed::default());
                (intent.precondition, intent.context, intent.expiry) = (None, None, None);
                intent.condition = None;
            }
        }
        Ok(Some(part))
    }

    /// A drop that has seen a copy has deleted the request, and a retry must not undo that.
    fn are_voided(
        &self,
        copies: &[Application],
        collection: &CollectionName,
    ) -> Result<bool, StoreError> {
        let Some(drops) = self.tx.drops.0.get(collection) else {
            return Ok(false);
        };
        let is_void = |entry: &Entry| {
            let operation = entry
                .operations
                .iter()
                .find(|one| one.collection == *collection);
            operation.map(|operation| self.tx.drops.voids(entry, operation))
        };
        let mut has_void = false;
        for copy in copies {
            let without_log = drops.have_voided(copy.dot, copy.voided.contains(collection));
            let logged = self.tx.with_entry(copy.dot, is_void)?;
            match logged.unwrap_or(Some(without_log)) {
                Some(false) => return Ok(false),
                Some(true) => has_void = true,
                None => continue,
            }
            for dropped in drops.all.iter().filter(|one| one.time > copy.time) {
                if self
                    .tx
                    .with_entry(dropped.dot, |entry| entry.seen().covers(copy.dot))?
                    == Some(true)
                {
                    return Ok(false);
                }
            }
        }
        Ok(has_void)
    }
}

fn hash_of_intents(request: &Request) -> u128 {
    let intents = request.intents.iter().map(pb::Intent::from).enumerate();
    request_hash(intents.map(|(place, mut intent)| {
        if request.generates_key && place == 0 {
            intent.key.clear(); // each attempt has drawn another
        }
        intent.merged_fields.clear();
        intent.encode_to_vec()
    }))
}
