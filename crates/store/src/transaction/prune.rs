//! Pruning: history that nobody can be concurrent with any more is forgotten, and nobody can tell.
//!
//! A superseded version may go when the stable vector covers it and what replaced it: every entry still to
//! come knows both. Three things are still read of it afterwards, and are seen to first:
//! - the conflict that it names may be unresolved, or resolved by a write that is in history itself: the
//!   row notes that write's time, which is final once the write is stable;
//! - it may be what tells that older versions of its slot are gone: a slot's versions go in order of time,
//!   oldest first, whatever their origin, and one that must stay keeps all later ones;
//! - it may have cleared slots below, and be what tells that of their versions: they are told first.

use std::collections::VecDeque;

use atoll_core::conflict::conflict_id;
use atoll_core::content::Class;
use atoll_core::entry::{IndexedEntry, Scope};
use atoll_core::retries::TwinState as _;
use atoll_core::slot::{HistoryEnd, Superseded, Version};
use atoll_core::state::{ReadState, SlotName};
use atoll_core::{Dot, Level, Slot, Timestamp, VersionVector};

use super::Transaction;
use super::slots::{self, Overwritten, UNPRUNED};
use crate::error::StoreError;
use crate::records::{inline_history, ledger_row, slot_key, superseded};

/// Versions of one class and origin looked at for each time that the slot was written.
const LOOK_AT: usize = 4;
/// Cleared versions that are read at once.
const CLEARED_A_SCAN: usize = 256;
/// Spilled writes that are read at once.
const WRITES_A_SCAN: usize = 1024;
/// Not earlier than any version.
const NO_HISTORY: Timestamp = Timestamp(u64::MAX);

/// What pruning has done to a slot.
#[derive(Default)]
pub(super) struct Pruned {
    pub(super) versions: usize,
    /// The version that had to stay, if it came to one.
    oldest_left: Option<Dot>,
}

impl Transaction<'_> {
    /// Ends a command: forgets history of the slots that it wrote. From level 3 on, those that keep much become due at
    /// the command's first arrival.
    pub(crate) fn prune(
        &mut self,
        stable: &VersionVector,
        due_at: Option<u64>,
    ) -> Result<(), StoreError> {
        self.forbid_rollback();
        if self.slots.get_mut().has_unpruned {
            self.spill()?;
            self.forget_notes()?;
            self.prune_spilled(stable, due_at)?;
            // The first spill of the next command would write a huge slot without releasing it.
            self.spill_if_large()?;
        } else {
            self.forget_notes()?;
            for Overwritten { key, times } in self.slots.get_mut().take_overwritten() {
                self.prune_written(&key, times, stable, due_at)?;
            }
        }
        self.due.contested.clear();
        Ok(())
    }

    fn prune_spilled(
        &mut self,
        stable: &VersionVector,
        due_at: Option<u64>,
    ) -> Result<(), StoreError> {
        let mut page = self.first_records(UNPRUNED, WRITES_A_SCAN)?;
        while let Some((last, _)) = page.last() {
            for (key, times) in &page {
                self.prune_written(key, slots::decode_times(times)?, stable, due_at)?;
            }
            let next = [UNPRUNED, &last[..], &[0]].concat();
            page = self.records_from(UNPRUNED, &next, WRITES_A_SCAN)?;
        }
        self.slots.get_mut().has_unpruned = false;
        Ok(self.base.discard(UNPRUNED)?)
    }

    fn prune_written(
        &mut self,
        key: &[u8],
        times: usize,
        stable: &VersionVector,
        due_at: Option<u64>,
    ) -> Result<(), StoreError> {
        self.spill_if_large()?;
        let at = slot_key::decode(key)?;
        let slot: &Slot = self.slots.get_mut().get(&self.base, &at)?;
        if !slots::has_remains(slot) {
            return Ok(());
        }
        // A PUT with an old context compares a Document's field with the version that a sibling has replaced. A late slice writes the
        // slot when its siblings are already stable.
        let may_defer: bool = self.level >= Level::BULK_DELETES;
        let keeps_replaced =
            |v: &&Version| may_defer && v.provenance.lineage.is_some() && stable.covers(v.dot);
        let keepers = Vec::from_iter(slot.siblings.iter().filter(keeps_replaced).map(|v| v.dot));
        let mut pruned = Pruned::default();
        if !stable.is_empty() {
            pruned = self.prune_slot(&at, key, LOOK_AT * times, stable, &keepers)?;
        }
        if let Some(arrival) = due_at {
            self.note_remains(&at, key, pruned.oldest_left, arrival)?;
        }
        self.move_inline(&at, key)
    }

    /// Moves a slot's only history record into the slot. An overwrite always leaves one version, so a slot of an earlier level, or
    /// one that was hot once, would otherwise use records forever.
    fn move_inline(&mut self, at: &SlotName, key: &[u8]) -> Result<(), StoreError> {
        let slot = self.slots.get_mut().get(&self.base, at)?;
        let [end] = slot.history[..] else {
            return Ok(());
        };
        if self.inline_history_max == 0
            || !slot.inline_history.is_empty()
            || end.first != end.last.seq
        {
            return Ok(());
        }
        let record = superseded::key(key, end.class, end.last);
        if let Some(version) = self.version_in_history(&record)?
            && let Some(list) = inline_history::with(&[], &version, self.inline_history_max)
        {
            self.slots.get_mut().get_mut(&self.base, at)?.inline_history = list;
            self.history.insert(record, None);
        }
        Ok(())
    }

    /// Keeps the versions that one of `keepers` has replaced.
    pub(super) fn prune_slot(
        &mut self,
        at: &SlotName,
        key: &[u8],
        look_at: usize,
        stable: &VersionVector,
        keepers: &[Dot],
    ) -> Result<Pruned, StoreError> {
        let mut pruned = Pruned::default();
        let slot = self.slots.get_mut().get(&self.base, at)?;
        let (ends, inline) = (slot.history.clone(), slot.inline_history.clone());
        let is_hot = slot.is_due && inline.is_empty();
        if ends
            .iter()
            .all(|end| end.first > stable.get(end.last.replica))
        {
            return Ok(pruned);
        }
        let is_unneeded = |v: &Superseded| {
            stable.covers(v.dot) && stable.covers(v.by) && !keepers.contains(&v.by)
        };
        let mut oldest: Vec<VecDeque<Superseded>> = Vec::with_capacity(ends.len());
        for end in &ends {
            let mut list = VecDeque::new();
            let all = (end.first, end.last.seq);
            // A hot key's oldest version mostly has to stay, which a lookup tells for less than a scan.
            if is_hot
                && end.first < end.last.seq
                && let Some(first) = self.version_in_history(&superseded::key(
                    key,
                    end.class,
                    Dot::new(end.last.replica, end.first),
                ))?
                && !is_unneeded(&first)
            {
                oldest.push([first].into());
                continue;
            }
            self.history_of(key, &inline, *end, all, false, &mut |v| {
                let may_go = is_unneeded(&v);
                list.push_back(v);
                may_go && list.len() < look_at
            })?;
            oldest.push(list);
        }
        // Only a Register has values at its root, and it has nothing below them. That spares each swept key a scan.
        let is_register = at.path.is_root() && ends.iter().any(|end| end.class == Class::Value);
        let mut oldest_below: Option<Timestamp> = is_register.then_some(NO_HISTORY);
        let rank = |v: &Superseded| v.as_partner().rank();
        while let Some(list) = oldest
            .iter_mut()
            .filter(|list| !list.is_empty())
            .min_by_key(|list| list.front().map(rank))
        {
            let Some(version) = list.pop_front() else {
                break;
            };
            if !is_unneeded(&version) || !self.note_resolution(at, &version, stable)? {
                pruned.oldest_left = Some(version.dot);
                break;
            }
            let is_last = |end: &HistoryEnd| end.class == version.class && end.last == version.dot;
            let looked_far_enough = ends.iter().any(is_last) || !list.is_empty();
            if version.may_have_cleared() {
                let since: Timestamp = match oldest_below {
                    Some(known) => known,
                    None => *oldest_below.insert(self.oldest_history_below(at)?),
                };
                // A write clears only earlier versions. Without this check, each key of a batch would decode the whole batch.
                if since < version.time {
                    self.tell_below(at, &version, stable)?;
                }
            }
            let slot = self.slots.get_mut().get_mut(&self.base, at)?;
            if inline.is_empty() {
                self.history
                    .insert(superseded::key(key, version.class, version.dot), None);
            } else {
                slot.inline_history = inline_history::without(&slot.inline_history, &version);
            }
            slot.history.retain(|end| !is_last(end));
            forget(slot, &version);
            pruned.versions += 1;
            if !looked_far_enough {
                break; // what comes next of this origin may be older than what is left of others
            }
        }
        Ok(pruned)
    }

    /// Whether the conflict that a version names needs no history any more; a final resolution is noted.
    pub(super) fn note_resolution(
        &mut self,
        at: &SlotName,
        version: &Superseded,
        stable: &VersionVector,
    ) -> Result<bool, StoreError> {
        let Some(partner) = version.conflict.partner else {
            return Ok(true);
        };
        let id = conflict_id(at, version.dot, partner.dot);
        let Some(mut kept) = self.kept_row(id)? else {
            return Ok(true); // trimmed
        };
        if kept.resolved.is_some() {
            return Ok(true);
        }
        // All that is still to come knows a stable write, and is later.
        let resolution = self.resolution(&kept.row)?;
        let Some((time, dot)) = resolution.filter(|(_, dot)| stable.covers(*dot)) else {
            return Ok(false);
        };
        self.keep_result(id, at, dot)?;
        kept.resolved = Some(time);
        let detected = ledger_row::detected(&kept.row);
        self.change_row(id, detected, Some(kept));
        self.spill_if_large()?;
        Ok(true)
    }

    /// A lower bound for the times of the superseded versions below a slot. Reads one page of slots, and no history record.
    fn oldest_history_below(&self, at: &SlotName) -> Result<Timestamp, StoreError> {
        let page = self.page_below(at, None)?;
        if page.next.is_some() {
            return Ok(Timestamp(0));
        }
        let mut oldest: Timestamp = NO_HISTORY;
        for (_, slot) in page.slots {
            if !slot.inline_history.is_empty() {
                for past in inline_history::decode(&slot.inline_history)? {
                    oldest = oldest.min(past.time);
                }
            } else if !slot.history.is_empty() {
                return Ok(Timestamp(0));
            }
        }
        Ok(oldest)
    }

    /// Tells the versions below a slot that a write which is about to be forgotten had cleared them.
    fn tell_below(
        &mut self,
        at: &SlotName,
        version: &Superseded,
        stable: &VersionVector,
    ) -> Result<(), StoreError> {
        let clearing = |entry: &IndexedEntry| {
            entry
                .clears_below(at)
                .then(|| entry.context_at(at).cloned())
        };
        let Some(context) = self
            .read_entry(version.dot, Scope::SlotAndAbove(at), clearing)?
            .flatten()
            .flatten()
        else {
            return Ok(());
        };
        self.with_pages_below(at, |tx, page| {
            for (path, slot) in page {
                let below = SlotName { path, ..at.clone() };
                let key = slot_key::encode(&below);
                let mut ends = VecDeque::from(slot.history);
                while let Some(end) = ends.pop_front() {
                    let mut cleared = Vec::<Superseded>::new();
                    let seen = (end.first, context.get(end.last.replica));
                    tx.history_of(&key, &slot.inline_history, end, seen, false, &mut |v| {
                        cleared.push(v);
                        cleared.len() < CLEARED_A_SCAN
                    })?;
                    if let Some(last) = cleared.get(CLEARED_A_SCAN - 1) {
                        ends.push_front(HistoryEnd {
                            first: last.dot.seq + 1,
                            ..end
                        });
                    }
                    tx.spill_if_large()?;
                    for mut past in cleared {
                        tx.note_resolution(&below, &past, stable)?;
                        if !stable.covers(past.by) {
                            past.by = version.dot;
                            // Before level 10, the slot's own record must not be rewritten.
                            let records = if slot.inline_history.is_empty() {
                                vec![past]
                            } else {
                                let current = tx.slots.get_mut().get_mut(&tx.base, &below)?;
                                inline_history::put(current, &past, tx.inline_history_max)?
                            };
                            for record in records {
                                let key = superseded::key(&key, record.class, record.dot);
                                tx.history.insert(key, Some(record));
                            }
                        }
                    }
                }
            }
            Ok(())
        })
    }
}

/// Notes that no version of this class and origin is kept up to this one: what was deleted lies in the way of
/// scans for long.
fn forget(slot: &mut Slot, version: &Superseded) {
    let is_its = |end: &&mut HistoryEnd| {
        end.class == version.class && end.last.replica == version.dot.replica
    };
    if let Some(end) = slot.history.iter_mut().find(is_its) {
        end.first = version.dot.seq + 1;
    }
}
