//! How entries come to be and are applied: those of this region's clients, and those of other regions.

use std::ops::ControlFlow;

use bytes::Bytes;

use atoll_core::abridged::RepeatedKeys;
use atoll_core::apply::{self, ClearedObjects, Effects, EntryWrite};
use std::sync::Arc;

use atoll_core::counter::gc;
use atoll_core::deleted_fields;
use atoll_core::expand::Failure;
use atoll_core::extent::{self, Extent};
use atoll_core::field;
use atoll_core::intent::{Intent, Refusal, Rejection};
use atoll_core::merge::Origin;
use atoll_core::state::ReadState;
use atoll_core::state::SlotName;
use atoll_core::wire::{self, EntryFrame};
use atoll_core::{
    Allowance, DataType, Entry, Idempotency, Level, Operation, ReplicaId, SiblingLimit, SlotWrite,
    Timestamp, merge,
};

use super::fields::Writer;
use super::{Merged, Output, Work, Written};
use crate::command::Request;
use crate::engine::{Batch, Family};
use crate::error::StoreError;
use crate::placement::Placement;
use crate::records::applied::Applied;
use crate::records::arrival::{self, Arrival};
use crate::records::{log_index, unlogged};

impl Work<'_> {
    /// The frame of this region's next entry: nothing in it yet.
    pub(super) fn next_entry(&self, now: Timestamp) -> Entry {
        let Applied { vector, time, .. } = &self.next;
        let origin = self.drafts_as.unwrap_or_else(|| self.me());
        Entry::next(origin, vector, *time, now, self.catalog.level)
    }

    /// The same for a reaction to an applied entry, which a leader with a wrong clock also writes.
    pub(super) fn next_reaction(&self, now: Timestamp) -> Entry {
        self.next_entry(if self.catalog.level >= Level::REACTION_TIME {
            now.min(self.next.time)
        } else {
            now
        })
    }

    pub(super) fn write(
        &mut self,
        now: Timestamp,
        request: &Request,
    ) -> Result<Result<Written, Rejection>, StoreError> {
        self.spill_entries()?;
        let (idempotency, part) = match self.meet(request)? {
            ControlFlow::Continue(unmet) => unmet,
            ControlFlow::Break(answer) => return Ok(answer),
        };
        let intents = part.as_ref().unwrap_or(&request.intents);
        if let Some(dropping) = request.as_drop() {
            return self.drop_as_requested(now, request, dropping, idempotency);
        }
        let (damage_met, mut output) = (self.tx.damage().times, Output::None);
        self.tx.begin();
        let mut drafted = self.draft_atomically(|work| {
            output = Output::None;
            work.draft(now, request, intents, idempotency.as_ref(), &mut output)
        });
        if self.tx.damage().times > damage_met && !matches!(drafted, Err(Failure::State(_))) {
            drafted = Err(Refusal::Damaged.because("a record of this key is corrupt in this region and will be repaired shortly; try again, or write to another region".into()).into());
        }
        let mut entry = match drafted {
            Ok(entry) => entry,
            Err(Failure::Rejected(rejection)) => {
                self.tx.roll_back();
                return Ok(Err(rejection));
            }
            Err(Failure::State(error)) => return Err(error),
        };
        let first = entry.operations.first();
        let derived_count = idempotency.as_ref().and_then(|asked| asked.count);
        let named = (first.is_some() || derived_count.is_some()).then_some((entry.dot, entry.time));
        let earlier_key = idempotency.as_ref().and_then(|asked| asked.next.as_ref());
        let key = earlier_key
            .or(first.map(|operation| &operation.key))
            .filter(|_| request.generates_key)
            .cloned();
        let count = self.count_after(&entry)?;
        let tag = self.tag_after(&request.intents, &entry)?;
        if named.is_some() || self.needs_noop_entry(request)? {
            entry.trace = request.trace;
            if entry.level >= Level::RESOLVERS {
                entry.resolver.clone_from(&request.resolver);
            }
            let count = derived_count.or(count.filter(|_| entry.level >= Level::FOURTH));
            entry.idempotency = idempotency.map(|asked| Idempotency { count, ..asked });
            self.conclude(entry, None, None)?;
            self.retract_twins(now)?;
        }
        Ok(Ok(Written {
            entry: named,
            session: self.next.vector.clone(),
            repeats: false,
            key,
            count,
            tag,
            output,
        }))
    }

    /// Makes the entry of a request, and applies it. It has no operations when there was nothing to do.
    /// `intents` may be only a part of the request, but the whole request determines the home region.
    fn draft(
        &mut self,
        now: Timestamp,
        request: &Request,
        intents: &[Intent],
        idempotency: Option<&Idempotency>,
        output: &mut Output,
    ) -> Result<Entry, Failure<StoreError>> {
        self.may_write(now)?;
        if self.drafts_as.is_some() || self.catalog.needs_majority(request) {
            self.check_is_proposed(request)?;
        }
        if self.catalog.has_homes_for(request) && !request.only_checks() {
            self.check_is_home(request)?;
        }
        let deletes_expired =
            request.deletes_expired && self.catalog.level >= Level::EXPIRED_DELETES;
        let allowance = if self.catalog.level >= Level::ALLOWANCES {
            request.allowance
        } else {
            Allowance::default()
        };
        let mut intents = self.run_commands(now, intents, deletes_expired, allowance, output)?;
        self.check_stock_has_not_expired(now, &intents)?;
        self.clear_expired(now, &mut intents, deletes_expired)?;
        self.tx.catalog = Some(Arc::clone(&self.catalog));
        self.tx.applied = None;
        let mut entry = self.next_entry(now);
        entry.idempotency = idempotency.cloned();
        if request.generates_key
            && idempotency.is_none_or(|asked| asked.next.is_none())
            && let [intent, ..] = &mut intents.to_mut()[..]
        {
            entry.generated = Some(Box::new(self.generate(intent)?));
        }
        let watched = self
            .watch(
                intents
                    .iter()
                    .map(|intent| (&intent.collection, &intent.key)),
            )
            .map_err(Failure::State)?;
        let repeated = RepeatedKeys::of(&entry, &intents, |name| {
            self.catalog
                .collections
                .get(name)
                .filter(|_| intents.len() >= self.region.abridged_batch_min)
                .map(|spec| spec.data_type)
        });
        let mut is_abridged = false;
        for root in repeated.scanned() {
            is_abridged |= self.tx.abridge_key(root).map_err(Failure::State)?;
        }
        entry.operations.reserve_exact(intents.len());
        let (mut drafted, extent) = ((ClearedObjects::default(), 0_u32), Extent::default());
        let named = (request.idempotency.as_ref()).map(atoll_core::IdempotencyKey::bytes);
        for (place, intent) in intents.iter().enumerate() {
            let from = request.merged.partition_point(|one| one.intent < place);
            let to = request.merged.partition_point(|one| one.intent <= place);
            let origin = Origin {
                entry: &entry,
                merged: &request.merged[from..to],
                request: named.as_deref(),
            };
            let originated = self.originate(
                origin,
                request,
                intent,
                place,
                &mut drafted,
                &extent,
                output,
            );
            self.spend(extent.take_work());
            let mut operation = originated.map_err(|failure| failure.of(place, intents.len()))?;
            if repeated.contains(&operation) {
                is_abridged |= self
                    .tx
                    .abridge_written(&operation)
                    .map_err(Failure::State)?;
            }
            if !operation.writes.is_empty() {
                if self.tx.has_spilled() {
                    operation.writes.pack();
                }
                entry.operations.push(operation);
            }
        }
        self.check_siblings_fit(&entry, request.sibling_limit, extent.bytes())?;
        allowance.check(entry.settling_bytes())?;
        let is_rewritten = entry.settle() || is_abridged;
        if is_abridged {
            repeated.keep_last_drops(&mut entry);
        }
        if is_rewritten {
            self.roll_back_draft().map_err(Failure::State)?;
            apply::apply(&mut self.tx, &entry).map_err(Failure::State)?;
        }
        // The stable vector says nothing about evicted regions, and history omits what an entry has replaced of its own.
        let stable = (!is_rewritten && !self.awaits_anybody()).then_some(&self.next.stable);
        deleted_fields::choose(&self.tx, &mut entry, stable).map_err(Failure::State)?;
        deleted_fields::count(&mut self.tx, &entry).map_err(Failure::State)?;
        extent::check_versions(&self.tx, &entry, self.tx.most_siblings)
            .map_err(Failure::State)??;
        match self
            .check_constraints(&watched, &mut entry, now.millis())
            .map_err(Failure::State)?
        {
            Some(rejection) => Err(rejection.into()),
            None => Ok(entry),
        }
    }

    /// An entry of up to [`extent::VERSIONS_BYTES_MAX`] is exempt: old contexts already let each region add that much to a slot.
    fn check_siblings_fit(
        &self,
        entry: &Entry,
        limit: SiblingLimit,
        entry_bytes: usize,
    ) -> Result<(), Rejection> {
        if entry_bytes <= extent::VERSIONS_BYTES_MAX || self.catalog.level < Level::ALLOWANCES {
            return Ok(());
        }
        let regions: usize = self.catalog.regions.present().count();
        // Texts and revision trees consist of single-writer records.
        let has_siblings = |operation: &&Operation| -> bool {
            (self.catalog.collections.get(&operation.collection))
                .is_some_and(|spec| !matches!(spec.data_type, DataType::Text | DataType::Revisions))
        };
        (entry.operations.iter().filter(has_siblings))
            .try_for_each(|operation| limit.check(operation, regions))
    }

    fn placement(&self) -> Placement<'_> {
        Placement {
            catalog: &self.catalog,
            me: self.me(),
            stable: &self.next.stable,
        }
    }

    /// What the majority holds is written in its rounds, and nothing else is.
    pub(super) fn check_is_proposed(&self, request: &Request) -> Result<(), Rejection> {
        if self.placement().is_of_majority(request)? == self.drafts_as.is_some() {
            return Ok(());
        }
        let detail = "a collection has just switched to or from majority writes; try again";
        Err(Refusal::NotInForce.because(detail.into()))
    }

    fn check_is_home(&self, request: &Request) -> Result<(), Failure<StoreError>> {
        let here = &self.identity.region;
        match self
            .placement()
            .within(&self.tx, request)
            .map_err(Failure::State)??
        {
            Some(home) if home != *here => Err(Refusal::NotInForce
                .because(format!(
                    "the write arrived in region {here}, which considers {home} to be the key's home region"
                ))
                .into()),
            _ => Ok(()),
        }
    }

    /// The value of the Counter that an applied entry adds to, if it does nothing else.
    fn count_after(&self, entry: &Entry) -> Result<Option<i64>, StoreError> {
        if let [operation] = &entry.operations[..]
            && let Some(SlotWrite::Add { path, .. }) = operation.writes.last()
            && path.is_root()
        {
            let mut root = self.tx.slot(&operation.slot(path))?;
            if let Some(outlived) = operation
                .merging
                .spares_until_ms
                .and_then(|ms| root.outlived(ms))
            {
                outlived.hide(path, &mut root);
            }
            return Ok(root.counter.value().try_into().ok());
        }
        Ok(None)
    }

    /// Expands an intent and applies it; it sees what earlier ones of its entry did.
    #[allow(
        clippy::too_many_arguments,
        reason = "the state of the loop in `draft`"
    )]
    fn originate(
        &mut self,
        origin: Origin<'_>,
        request: &Request,
        intent: &Intent,
        place: usize,
        (cleared, index): &mut (ClearedObjects, u32),
        extent: &Extent,
        output: &mut Output,
    ) -> Result<Operation, Failure<StoreError>> {
        let (entry, catalog) = (origin.entry, Arc::clone(&self.catalog));
        let lens = catalog
            .lens_to_write(&intent.collection)
            .ok_or_else(|| Rejection::UnknownCollection(intent.collection.to_string()))?;
        self.tx
            .finish_drops(&intent.collection, &intent.key)
            .map_err(Failure::State)?;
        self.tx.spill_if_sparse().map_err(Failure::State)?;
        let mut operation = self.expand(lens, entry, request, intent, place, extent, output)?;
        if self.drafts_as.is_some() && entry.level >= Level::COUNTER_GC {
            gc::restart_sums(&self.tx, entry.dot, &mut operation).map_err(Failure::State)?;
        }
        if lens.spec.keeps_ancestors() {
            let stable = &self.next.stable;
            merge::add_ancestors(&self.tx, &lens, &mut operation, origin, stable, extent)?;
        }
        if self.tx.is_void(entry, &operation) {
            let problem =
                "the collection was dropped since the context was read; read the key again";
            return Err(Rejection::PreconditionFailed(problem.into()).into());
        }
        if self.tx.may_revive(&operation).map_err(Failure::State)? {
            let problem = format!(
                "the context is older than retention.changes, and key {:?} or a field of it may have been deleted since; read it again",
                intent.key.as_str()
            );
            return Err(Rejection::PreconditionFailed(problem).into());
        }
        let write = EntryWrite {
            entry,
            operation: &operation,
        };
        if !lens.spec.rules.fields.iter().any(|field| field.is_required) {
            self.tx
                .draft(write, cleared, index)
                .map_err(Failure::State)?;
            return Ok(operation);
        }
        let root = SlotName::root(&intent.collection, &intent.key);
        let lacked = field::lacking(&self.tx, &lens, &root).map_err(Failure::State)?;
        self.tx
            .draft(write, cleared, index)
            .map_err(Failure::State)?;
        self.check_required(&lens, intent, &lacked)?;
        Ok(operation)
    }

    /// [`Work::merge_until`] for entries that cannot be proposed again.
    pub(super) fn merge(
        &mut self,
        sender: ReplicaId,
        frames: &[EntryFrame],
        now: Option<Timestamp>,
    ) -> Result<Merged, StoreError> {
        self.merge_until(sender, frames, now, false)
    }

    /// Nothing is taken of a sender from the entry on that removed it by force. All others may rely on it: what those
    /// that know of the removal have of it is all that there will ever be.
    pub(super) fn merge_until(
        &mut self,
        sender: ReplicaId,
        frames: &[EntryFrame],
        now: Option<Timestamp>,
        may_skip: bool,
    ) -> Result<Merged, StoreError> {
        let mut merged = Merged::default();
        let mut is_removed = self.catalog.regions.is_removed(sender);
        let steps_max = Self::steps_before_skip(frames.iter().map(EntryFrame::size).sum());
        for (position, frame) in frames.iter().enumerate() {
            if may_skip && self.is_command_full() {
                merged.skipped = frames.len() - position;
                break;
            }
            self.spill_entries()?;
            // Links read entries before they propose them. Another node of this region, of a newer version, may have
            // read what this one cannot: to pass it over would make them differ.
            let entry = frame.take()?;
            if self.next.vector.covers(entry.dot) {
                merged.duplicates += 1;
            } else if is_removed {
                merged.refused += 1;
            } else if !self.next.vector.covers_all(&entry.dependencies) {
                merged.early += 1;
            } else {
                let keys = entry
                    .operations
                    .iter()
                    .map(|one| (&one.collection, &one.key));
                if may_skip && !self.tx.advance_deletes(keys, steps_max)? {
                    merged.skipped = frames.len() - position;
                    break;
                }
                let objections = self.objections(&entry, now)?;
                let lost = self.lost_renewals(&entry)?;
                self.apply_whole(&entry)?;
                let hidden = std::mem::take(&mut self.tx.hidden_increments);
                let has_hidden = !hidden.is_empty() && entry.changes_data();
                let (origin, carried) =
                    (entry.dot.replica, entry.returns.map(|old| old.dot.replica));
                self.take_in(&entry);
                if entry.member.is_some() {
                    is_removed = self.catalog.regions.is_removed(sender);
                }
                let decided = self.agree(&entry);
                self.conclude(entry, Some(sender), Some(frame.bytes().clone()))?;
                if let Some(now) = now.filter(|now| self.may_retract(*now)) {
                    self.retract_twins(now)?;
                    self.note_lost_renewals(now, lost)?;
                }
                self.apply_decided(&decided, now)?;
                merged.applied += 1;
                if let Some(now) = now.filter(|now| has_hidden && self.may_write(*now).is_ok()) {
                    self.note_hidden_increments(now, &hidden, origin, carried)?;
                }
                if let Some(now) = now.filter(|_| !objections.is_empty()) {
                    self.originate_whole(Entry {
                        operations: objections,
                        ..self.next_reaction(now)
                    })?;
                }
            }
        }
        merged.work = self.tx.spent.get();
        Ok(merged)
    }

    /// Applies an entry of this region that needs no expanding. Answers with how many ledger rows are new.
    pub(super) fn originate_whole(&mut self, entry: Entry) -> Result<usize, StoreError> {
        let effects = self.apply_whole(&entry)?;
        self.conclude(entry, None, None)?;
        Ok(effects.conflicts)
    }

    pub(super) fn apply_whole(&mut self, entry: &Entry) -> Result<Effects, StoreError> {
        self.tx.begin();
        self.take_drops(entry)?;
        self.apply_operations(entry)
    }

    /// A rollback undoes these together with the changes before them.
    pub(super) fn apply_operations(&mut self, entry: &Entry) -> Result<Effects, StoreError> {
        self.tx.applied = Some(self.next.vector.clone());
        self.tx.catalog = (!entry.operations.is_empty()).then(|| Arc::clone(&self.catalog));
        let watched = self.watch(
            entry
                .operations
                .iter()
                .map(|operation| (&operation.collection, &operation.key)),
        )?;
        let effects = apply::apply(&mut self.tx, entry)?;
        self.reindex(&watched, entry.time, Writer::Store)?;
        Ok(effects)
    }

    /// All that follows when an entry's operations are applied.
    fn conclude(
        &mut self,
        mut entry: Entry,
        sender: Option<ReplicaId>,
        frame: Option<Bytes>,
    ) -> Result<(), StoreError> {
        match self.catalog.level >= Level::RETRIES {
            true => self.tx.admit(&entry, sender.is_none(), |name| {
                self.catalog.has_minimum(name)
            })?,
            false => self.tx.remember_key(&entry)?,
        }
        self.after_entry(&entry)?;
        self.count_settled_rows(entry.time)?;
        for operation in &entry.operations {
            if operation.collection.is_access() {
                self.group.access.push(operation.key.clone());
            }
        }
        if !self.truncates() {
            self.add(entry, sender, frame);
            return Ok(());
        }
        if sender.is_none() {
            entry.quotes = self.tx.quotes()?;
        }
        self.note_number(&entry)?;
        self.note_remade(&entry);
        self.tx.note_forgotten(&entry)?;
        if self.drafts_as.is_none() {
            self.tx.note_resolved(&entry)?;
        }
        let mut quotes = entry.quotes.clone();
        quotes.extend(entry.discarded_values());
        self.add(entry, sender, frame);
        self.tx.keep_values(quotes)
    }

    /// Moves the group's entries and idempotency records out of memory if they are large. The last entry stays, so that the group still reports progress.
    pub(super) fn spill_entries(&mut self) -> Result<(), StoreError> {
        self.tx.release_keys()?;
        let arrivals = &mut self.group.arrivals;
        if self.entry_bytes <= self.region.limits.entry_bytes
            || self.drafts_as.is_some()
            || arrivals.len() < 2
        {
            return Ok(());
        }
        let (mut batch, last) = (Batch::new(), arrivals.len() - 1);
        for spilled in arrivals.drain(..last) {
            arrival::write(&spilled, &mut batch);
            let (time, returned) = wire::decode_stamp(&spilled.frame)?;
            self.group.spilled.push(spilled.header(time));
            if let Some(dot) = returned.filter(|dot| *dot != spilled.dot) {
                batch.put(
                    Family::Log,
                    &log_index::key(dot),
                    &log_index::encode(spilled.index),
                );
            }
            self.tx.forget_entry(returned.unwrap_or(spilled.dot));
            self.entry_bytes -= spilled.frame.len();
        }
        self.tx.write_encoded(batch)
    }

    /// Puts an applied entry into the log.
    pub(super) fn add(&mut self, entry: Entry, sender: Option<ReplicaId>, frame: Option<Bytes>) {
        self.next.vector.raise(entry.dot);
        self.next.time = self.next.time.max(entry.time);
        self.next.arrival += 1;
        unlogged::note_repairs(&entry, &mut self.direct);
        // The carrier of a fork returns its own dot, which is already indexed.
        if let Some(returned) = entry.returns.filter(|old| old.dot != entry.dot) {
            self.next.vector.raise(returned.dot);
            self.direct.put(
                Family::Log,
                &log_index::key(returned.dot),
                &log_index::encode(self.next.arrival),
            );
        }
        let frame = frame.unwrap_or_else(|| wire::encode_entry(&entry));
        if self.truncates() {
            self.next.log_bytes += frame.len() as u64;
        }
        self.entry_bytes += frame.len();
        self.group.arrivals.push(Arrival {
            index: self.next.arrival,
            dot: entry.dot,
            sender,
            frame,
        });
        self.tx.remember(entry);
    }
}
