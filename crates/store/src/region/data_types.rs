//! The steps of apply that depend on a collection's data type. [`crate::kinds`] is the counterpart for reads.
//!
//! An entry can span collections of several types, so an `after_` hook calls every type, in a fixed order.

use std::borrow::Cow;

use atoll_core::expand::{Failure, expand};
use atoll_core::extent::Extent;
use atoll_core::intent::Intent;
use atoll_core::rights::Transfer;
use atoll_core::state::{ReadState, SlotName};
use atoll_core::text::Notice;
use atoll_core::types::mixed::Batch;
use atoll_core::view::Lens;
use atoll_core::{Allowance, DataType, Entry, Level, Operation, Timestamp};

use super::{Output, Work};
use crate::catalog::Catalog;
use crate::command::{Command, Request};
use crate::error::StoreError;
use crate::records::damaged;
use crate::records::index::Index;

impl Work<'_> {
    /// Runs the commands that the intents carry, if any, and returns the intents to expand.
    pub(super) fn run_commands<'i>(
        &self,
        now: Timestamp,
        intents: &'i [Intent],
        deletes_expired: bool,
        allowance: Allowance,
        output: &mut Output,
    ) -> Result<Cow<'i, [Intent]>, Failure<StoreError>> {
        let batch =
            Batch::of(intents).map_err(|error| Failure::State(damaged("command", error).into()))?;
        match batch {
            Some(batch) if self.catalog.level >= Level::MIXED => self
                .run_batch(now, &batch, deletes_expired, allowance, output)
                .map(Cow::Owned),
            _ => Ok(Cow::Borrowed(intents)),
        }
    }

    /// Turns the intent at position `place` into an operation of `entry`, without applying it.
    #[allow(
        clippy::too_many_arguments,
        reason = "the state of the loop in `draft`"
    )]
    pub(super) fn expand(
        &self,
        lens: Lens<'_>,
        entry: &Entry,
        request: &Request,
        intent: &Intent,
        place: usize,
        extent: &Extent,
        output: &mut Output,
    ) -> Result<Operation, Failure<StoreError>> {
        if intent.condition.is_some() {
            atoll_core::selector::check_type(lens.spec)?;
        }
        if lens.spec.data_type == DataType::Revisions {
            let mut answers = std::mem::take(output).into_answers();
            let operation = self.expand_revisions(entry, intent, extent, &mut answers);
            *output = Output::Revisions(answers);
            return operation;
        }
        if !lens.spec.rules.has_minimum {
            return expand(&self.tx, lens, intent, entry, extent);
        }
        match intent.action.transfer() {
            Some(Transfer::Pool(step)) if entry.level >= Level::ESCROW_QUORUM => {
                self.distribute(entry, intent, step).map_err(Failure::State)
            }
            Some(Transfer::Share(share)) => self.share(intent, share).map_err(Failure::State),
            Some(Transfer::Pool(_)) | None => {
                let mut operation = expand(&self.tx, lens, intent, entry, extent)?;
                self.keep_minimum(intent, place, request, &mut operation)?;
                // A change beyond 64 bits has become many additions, which the extent has not counted.
                let terms = operation.writes.iter().filter(|write| matches!(write, atoll_core::SlotWrite::Add { path, .. } if path.is_root()));
                if terms.count() > 1 {
                    extent.write(&operation)?;
                }
                Ok(operation)
            }
        }
    }

    /// Updates indexes and collects notifications, once an entry can no longer be rolled back.
    pub(super) fn after_entry(&mut self, entry: &Entry) -> Result<(), StoreError> {
        self.index_revisions(entry)?;
        self.index_mixed()?;
        for operation in &entry.operations {
            if let Some(notice) = Notice::of(operation)
                && self.catalog.has_texts(&operation.collection)
                && !self.tx.is_void(entry, operation)
            {
                let text = (operation.collection.clone(), operation.key.clone());
                self.group.texts.push((text, notice));
            }
        }
        Ok(())
    }

    /// Updates indexes after anti-entropy has replaced slots.
    pub(super) fn after_repair(&mut self) -> Result<(), StoreError> {
        self.index_repaired()
    }

    /// Starts building the indexes that a new configuration needs.
    pub(super) fn after_configure(
        &mut self,
        command: &Command,
        before: &Catalog,
    ) -> Result<(), StoreError> {
        if command.declares_rules() {
            self.index(|name| !before.collections.contains_key(name))?;
        }
        if command.declares_own_field_index() {
            self.index_revisions_anew(before);
            self.build_revisions()?;
        }
        Ok(())
    }

    /// Restarts the indexes that the catalog does not list, after a copy or a restore has replaced the state.
    pub(super) fn after_replace(&mut self) {
        self.index_revisions_anew(&Catalog::default());
    }

    /// Adds an existing slot to an index that is being built.
    pub(super) fn build_index(&mut self, index: &Index, at: &SlotName) -> Result<(), StoreError> {
        if index.is_mixed() {
            self.build_mixed(index, at)
        } else {
            self.build_field(index, at)
        }
    }
}
