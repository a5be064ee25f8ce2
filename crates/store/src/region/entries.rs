//! How entries come to be and are applied: those of this region's clients, and those of other regions.

use std::ops::ControlFlow;

use bytes::Bytes;

use atoll_core::apply::{self, EntryWrite};
use atoll_core::expand::{Failure, expand};
use atoll_core::extent::{self, Extent};
use atoll_core::intent::{Intent, Rejection};
use atoll_core::wire::{self, EntryFrame};
use atoll_core::{Entry, Operation, ReplicaId, Timestamp};

use super::{Merged, Work, Written};
use crate::command::Request;
use crate::engine::Family;
use crate::error::StoreError;
use crate::records::applied::Applied;
use crate::records::arrival::Arrival;
use crate::records::log_index;

impl Work<'_> {
    /// The frame of this region's next entry: nothing in it yet.
    pub(super) fn next_entry(&self, now: Timestamp) -> Entry {
        let Applied { vector, time, .. } = &self.next;
        Entry::next(self.me(), vector, *time, now, self.catalog.level)
    }

    pub(super) fn write(
        &mut self,
        now: Timestamp,
        request: &Request,
    ) -> Result<Result<Written, Rejection>, StoreError> {
        let idempotency = match self.meet(request)? {
            ControlFlow::Continue(idempotency) => idempotency,
            ControlFlow::Break(answer) => return Ok(answer),
        };
        if let Err(rejection) = self.may_write(now) {
            return Ok(Err(rejection));
        }
        self.tx.begin();
        let mut entry = self.next_entry(now);
        entry.operations.reserve_exact(request.intents.len());
        let (mut index, extent) = (0, Extent::default());
        for intent in &request.intents {
            match self.originate(&entry, intent, &mut index, &extent) {
                Ok(operation) if operation.writes.is_empty() => {}
                Ok(operation) => entry.operations.push(operation),
                Err(Failure::Rejected(rejection)) => {
                    self.tx.roll_back();
                    return Ok(Err(rejection));
                }
                Err(Failure::State(error)) => return Err(error),
            }
        }
        if entry.operations.is_empty() {
            self.tx.roll_back();
            return Ok(Ok(Written {
                entry: None,
                session: self.next.vector.clone(),
                repeats: false,
            }));
        }
        if entry.settle() {
            self.tx.roll_back();
            apply::apply(&mut self.tx, &entry)?;
        }
        if let Err(rejection) = extent::check_versions(&self.tx, &entry)? {
            self.tx.roll_back();
            return Ok(Err(rejection));
        }
        entry.trace = request.trace;
        entry.idempotency = idempotency;
        let named = (entry.dot, entry.time);
        self.conclude(entry, None, None)?;
        Ok(Ok(Written {
            entry: Some(named),
            session: self.next.vector.clone(),
            repeats: false,
        }))
    }

    /// Expands an intent and applies it; it sees what earlier ones of its entry did.
    fn originate(
        &mut self,
        entry: &Entry,
        intent: &Intent,
        index: &mut u32,
        extent: &Extent,
    ) -> Result<Operation, Failure<StoreError>> {
        let lens = self
            .catalog
            .lens(&intent.collection)
            .ok_or_else(|| Rejection::UnknownCollection(intent.collection.to_string()))?;
        let operation = expand(&self.tx, lens, intent, entry, extent)?;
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
        write.apply(&mut self.tx, index).map_err(Failure::State)?;
        Ok(operation)
    }

    /// Nothing is taken of a sender from the entry on that removed it by force. All others may rely on it: what those
    /// that know of the removal have of it is all that there will ever be.
    pub(super) fn merge(
        &mut self,
        sender: ReplicaId,
        frames: &[EntryFrame],
    ) -> Result<Merged, StoreError> {
        let mut merged = Merged::default();
        let mut is_removed = self.catalog.regions.is_removed(sender);
        for frame in frames {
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
                self.tx.begin();
                apply::apply(&mut self.tx, &entry)?;
                self.take_in(&entry);
                if entry.member.is_some() {
                    is_removed = self.catalog.regions.is_removed(sender);
                }
                self.conclude(entry, Some(sender), Some(frame.bytes().clone()))?;
                merged.applied += 1;
            }
        }
        Ok(merged)
    }

    /// Applies an entry of this region that needs no expanding. Answers with how many ledger rows are new.
    pub(super) fn originate_whole(&mut self, entry: Entry) -> Result<usize, StoreError> {
        self.tx.begin();
        let effects = apply::apply(&mut self.tx, &entry)?;
        self.conclude(entry, None, None)?;
        Ok(effects.conflicts)
    }

    /// All that follows when an entry's operations are applied.
    fn conclude(
        &mut self,
        mut entry: Entry,
        sender: Option<ReplicaId>,
        frame: Option<Bytes>,
    ) -> Result<(), StoreError> {
        self.tx.remember_key(&entry)?;
        if !self.truncates() {
            self.add(entry, sender, frame);
            return Ok(());
        }
        if sender.is_none() {
            entry.quotes = self.tx.quotes()?;
        }
        self.tx.note_forgotten(&entry)?;
        let quotes = entry.quotes.clone();
        self.add(entry, sender, frame);
        self.tx.keep_values(quotes)
    }

    /// Puts an applied entry into the log.
    pub(super) fn add(&mut self, entry: Entry, sender: Option<ReplicaId>, frame: Option<Bytes>) {
        self.next.vector.raise(entry.dot);
        self.next.time = self.next.time.max(entry.time);
        self.next.arrival += 1;
        if let Some(returned) = entry.returns {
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
        self.group.arrivals.push(Arrival {
            index: self.next.arrival,
            dot: entry.dot,
            sender,
            frame,
        });
        self.tx.remember(entry);
    }
}
