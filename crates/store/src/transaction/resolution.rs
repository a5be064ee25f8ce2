//! Resolution: which write first had seen both versions of a conflict. A fact about entries, as every part
//! of a ledger row that regions share.
//!
//! Versions of one origin are ordered, and what their writers' region had applied only grows: the first one
//! of an origin that can have seen both is found by halving.

use std::collections::BTreeSet;

use atoll_core::entry::Scope;
use atoll_core::slot::{HistoryEnd, Superseded};
use atoll_core::state::{LedgerRow, ReadState, SlotName};
use atoll_core::view::{self, Lens};
use atoll_core::{Content, Dot, Slot, Timestamp, VersionVector};

use super::Transaction;
use super::entries::Lookahead;
use crate::error::StoreError;

/// Versions of one origin that are looked at in order, before halving begins.
const SCANNED_MAX: usize = 16;

/// A write, by time.
pub(crate) type Resolution = (Timestamp, Dot);

impl Transaction<'_> {
    /// The first write, by time, that replaced versions of the row's slot and had seen both of its own.
    /// `None` while one of the two stands, or when history has forgotten it.
    pub(crate) fn resolution(&self, row: &LedgerRow) -> Result<Option<Resolution>, StoreError> {
        let slot = self.slot(&row.at)?;
        let stands = |dot| slot.siblings.iter().any(|v| v.dot == dot);
        if stands(row.first.dot) || stands(row.second.dot) {
            return Ok(None);
        }
        let mut first = None;
        let above = row.at.path.above().into_iter();
        for path in std::iter::once(row.at.path.clone()).chain(above) {
            let at = SlotName {
                path,
                ..row.at.clone()
            };
            self.resolution_at(&at, row, &mut first)?;
        }
        Ok(first)
    }

    /// The first write that had seen both versions, and has deleted or replaced an object above them. It resolves their
    /// conflict as long as it stands: an update that keeps the object opens the conflict again.
    pub(crate) fn hidden_by(
        &self,
        lens: &Lens<'_>,
        row: &LedgerRow,
    ) -> Result<Option<Resolution>, StoreError> {
        let mut first = None;
        for path in row.at.path.above() {
            let at = SlotName {
                path,
                ..row.at.clone()
            };
            let slot = self.slot(&at)?;
            if view::shows_object(lens, &slot) {
                continue;
            }
            let above = LedgerRow { at, ..row.clone() };
            for version in slot
                .siblings
                .iter()
                .filter(|v| v.content != Content::Object)
            {
                let write = (version.time, version.dot);
                // Once its entry has left the log, only its time tells.
                if !self.offer(&above, write, &mut first)?
                    && version.time > row.second.time
                    && self.had_applied_both(version.dot, row)?.is_none()
                {
                    first = first.into_iter().chain([write]).min();
                }
            }
        }
        Ok(first)
    }

    /// Whether a reader of many rows should call [`Transaction::look_ahead`] before it asks about this slot.
    pub(crate) fn needs_lookahead(&self, at: &SlotName) -> bool {
        self.entries.borrow().needs_lookahead(at)
    }

    /// Announces the slots of the next rows, and those above them. This changes no result.
    pub(crate) fn look_ahead(&mut self, slots: BTreeSet<SlotName>) {
        self.entries.get_mut().lookahead = Lookahead::new(slots);
    }

    /// [`Transaction::resolution`] among the versions of the slot `at`, which is the row's or above it.
    fn resolution_at(
        &self,
        at: &SlotName,
        row: &LedgerRow,
        first: &mut Option<Resolution>,
    ) -> Result<(), StoreError> {
        let slot = self.slot(at)?;
        for end in &slot.history {
            let mut next = self.first_informed(at, &slot, *end, row)?;
            while let Some(version) = next {
                let write = (version.time, version.dot);
                if first.is_some_and(|known| known <= write) {
                    break;
                }
                if self.offer(row, write, first)? {
                    break;
                }
                next = self.next_version(at, &slot, *end, version.dot.seq + 1)?;
            }
        }
        for sibling in &slot.siblings {
            self.offer(row, (sibling.time, sibling.dot), first)?;
        }
        Ok(())
    }

    /// Takes `write` as the first when it is: it replaced versions of the slot and had seen both.
    fn offer(
        &self,
        row: &LedgerRow,
        write: Resolution,
        first: &mut Option<Resolution>,
    ) -> Result<bool, StoreError> {
        if first.is_some_and(|known| known <= write) {
            return Ok(false);
        }
        let both = [row.first.dot, row.second.dot];
        let known = self
            .entries
            .borrow()
            .lookahead
            .has_seen(write.1, &row.at, both);
        let saw_both = match known {
            Some(saw_both) => saw_both,
            None => self
                .context_of(&row.at, write.1)?
                .is_some_and(|c| c.covers(row.first.dot) && c.covers(row.second.dot)),
        };
        if saw_both {
            *first = Some(write);
        }
        Ok(saw_both)
    }

    /// Whether an entry depends on both versions. `None` when the log does not have it.
    fn had_applied_both(&self, dot: Dot, row: &LedgerRow) -> Result<Option<bool>, StoreError> {
        let covers = |applied: &VersionVector| {
            applied.covers(row.first.dot) && applied.covers(row.second.dot)
        };
        if let Some(applied) = self.entries.borrow().lookahead.dependencies(dot) {
            return Ok(Some(covers(applied)));
        }
        self.with_excerpt(dot, Scope::Header, |entry| covers(&entry.dependencies))
    }

    /// The first superseded version of a class and origin whose region had applied both.
    fn first_informed(
        &self,
        at: &SlotName,
        slot: &Slot,
        end: HistoryEnd,
        row: &LedgerRow,
    ) -> Result<Option<Superseded>, StoreError> {
        let HistoryEnd { first, last, .. } = end;
        let (mut from, mut to) = (first, last.seq + 1);
        let is_informed = |version: &Superseded| -> Result<bool, StoreError> {
            Ok(version.time >= row.second.time
                && self.had_applied_both(version.dot, row)? == Some(true))
        };
        // Pruning asks about the oldest conflicts, which the oldest versions resolve. One scan shows many of those.
        let (mut oldest, mut left) = (Ok(None), SCANNED_MAX);
        self.history(at, slot, end, (first, last.seq), false, &mut |version| {
            (from, left) = (version.dot.seq + 1, left - 1);
            oldest = is_informed(&version).map(|is_informed| is_informed.then_some(version));
            oldest == Ok(None) && left > 0
        })?;
        if oldest != Ok(None) {
            return oldest;
        }
        let mut found = None;
        while from < to {
            let middle = from + (to - from) / 2;
            let Some(version) = self.next_version(at, slot, end, middle)? else {
                to = middle;
                continue;
            };
            if is_informed(&version)? {
                to = middle;
                found = Some(version);
            } else {
                from = version.dot.seq + 1;
            }
        }
        Ok(found)
    }

    /// The first superseded version of a class and origin at or after a sequence.
    fn next_version(
        &self,
        at: &SlotName,
        slot: &Slot,
        end: HistoryEnd,
        from: u64,
    ) -> Result<Option<Superseded>, StoreError> {
        let mut next = None;
        if from <= end.last.seq {
            let seqs = (from, end.last.seq);
            self.history(at, slot, end, seqs, false, &mut |version| {
                next = Some(version);
                false
            })?;
        }
        Ok(next)
    }
}
