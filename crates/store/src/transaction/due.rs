//! The due list: slots that keep what only a later look can remove, since they may never be written again.
//!
//! A slot is due at an arrival, and is looked at before that entry leaves the log. The look forgets old history, and notes
//! in ledger rows when they were resolved, which until then is read from entries. A plain overwrite leaves one old version,
//! which the next one removes, and never enters the list.

use std::collections::BTreeMap;

use atoll_core::state::SlotName;
use atoll_core::{Dot, Slot, VersionVector};

use super::slots::forget_if_empty;
use super::{ScratchSet, Transaction};
use crate::engine::{Batch, Family};
use crate::error::StoreError;
use crate::records::due::{self, Progress};
use crate::records::{slot_key, superseded};

/// Versions of one class and origin that are read at once.
const VERSIONS_A_SCAN: usize = 256;

#[derive(Default)]
pub(super) struct Due {
    changes: BTreeMap<Vec<u8>, Option<Progress>>,
    /// Keys of slots whose history got a version with a conflict, by the command at hand.
    pub(super) contested: ScratchSet,
}

/// What a look goes by.
pub(crate) struct Horizon<'a> {
    /// The entries that have left the log, or are about to. History goes with them.
    pub(crate) gone: &'a VersionVector,
    pub(crate) stable: &'a VersionVector,
    /// How many more slots and versions the command may look at.
    pub(crate) budget: usize,
}

/// What a look has found.
#[derive(PartialEq, Eq)]
pub(crate) enum Look {
    /// The budget is spent.
    Interrupted,
    /// A conflict in its history is not resolved for good.
    Unresolved,
    /// History, tombstones or a deleted counter are left.
    Remains,
    Tidy,
}

impl Transaction<'_> {
    /// Makes a slot that was just written and pruned due, if it needs to be.
    pub(super) fn note_remains(
        &mut self,
        at: &SlotName,
        key: &[u8],
        oldest: Option<Dot>,
        arrival: u64,
    ) -> Result<(), StoreError> {
        let slot = self.slots.get_mut().get_mut(&self.base, at)?;
        if let ([end], Some(oldest)) = (&mut slot.history[..], oldest) {
            end.first = oldest.seq;
        }
        forget_if_empty(slot);
        if !slot.is_empty()
            && !slot.is_due
            && (!is_tidy(slot) || self.scratch.contains(&self.due.contested, key)?)
        {
            self.set_due(at, Some(arrival))?;
        }
        Ok(())
    }

    /// Puts a slot on the list, or notes that it is on it no more.
    pub(crate) fn set_due(
        &mut self,
        at: &SlotName,
        arrival: Option<u64>,
    ) -> Result<(), StoreError> {
        let slots = self.slots.get_mut();
        if slots.get(&self.base, at)?.is_due != arrival.is_some() {
            slots.get_mut(&self.base, at)?.is_due = arrival.is_some();
        }
        if let Some(arrival) = arrival {
            self.change_due(
                due::key(arrival, &slot_key::encode(at)),
                Some(Progress::default()),
            );
        }
        Ok(())
    }

    /// Writes or deletes a record of the list.
    pub(crate) fn change_due(&mut self, key: Vec<u8>, progress: Option<Progress>) {
        self.record_bytes += key.len();
        self.due.changes.insert(key, progress);
    }

    /// Looks at a slot. `after` is as in [`Progress`].
    pub(crate) fn look(
        &mut self,
        at: &SlotName,
        after: &mut Vec<u8>,
        horizon: &mut Horizon<'_>,
    ) -> Result<Look, StoreError> {
        let key = slot_key::encode(at);
        loop {
            if horizon.budget == 0 {
                return Ok(Look::Interrupted);
            }
            match self
                .prune_slot(at, &key, VERSIONS_A_SCAN, horizon.gone, &[])?
                .versions
            {
                0 => break,
                pruned => horizon.spend(pruned),
            }
        }
        let slot = self.slots.get_mut().get(&self.base, at)?;
        let mut found = if is_tidy(slot) {
            Look::Tidy
        } else {
            Look::Remains
        };
        let inline = slot.inline_history.clone();
        for end in slot.history.clone() {
            if superseded::key(&key, end.class, end.last) <= *after {
                continue;
            }
            let origin = end.last.replica;
            let looked_at =
                after.strip_prefix(&superseded::origin_prefix(&key, end.class, origin)[..]);
            let from = looked_at
                .and_then(|seq| seq.try_into().ok())
                .map_or(0, |seq| u64::from_be_bytes(seq) + 1);
            let mut versions = Vec::new();
            self.history_of(
                &key,
                &inline,
                end,
                (from.max(end.first), end.last.seq),
                false,
                &mut |version| {
                    versions.push(version);
                    versions.len() <= horizon.budget
                },
            )?;
            for version in versions {
                if horizon.budget == 0 {
                    return Ok(Look::Interrupted);
                }
                horizon.spend(1);
                if !self.note_resolution(at, &version, horizon.stable)? {
                    found = Look::Unresolved;
                }
                *after = superseded::key(&key, version.class, version.dot);
            }
        }
        Ok(found)
    }
}

impl Horizon<'_> {
    pub(crate) fn spend(&mut self, records: usize) {
        self.budget = self.budget.saturating_sub(records);
    }
}

impl Due {
    pub(super) fn write(&mut self, batch: &mut Batch) {
        for (key, progress) in std::mem::take(&mut self.changes) {
            match progress {
                Some(progress) => batch.put(Family::Meta, &key, &due::encode(&progress)),
                None => batch.delete(Family::Meta, &key),
            }
        }
    }
}

/// Whether it holds no more than a plain overwrite leaves.
pub(super) fn is_tidy(slot: &Slot) -> bool {
    match &slot.history[..] {
        [] => !slot.is_deleted() && !slot.has_deleted_counter(),
        [end] => end.first == end.last.seq && slot.has_live_sibling(),
        _ => false,
    }
}
