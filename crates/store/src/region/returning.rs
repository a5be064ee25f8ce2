//! Goes through the former log, and returns the entries that the store lacks ([`atoll_core::returning`]).
//!
//! Two regions that were cut off together hold the same entries. Only the first of those that join returns any, and the
//! next one finds them in its vector.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::wire::{self, pb};
use atoll_core::{
    Content, Dot, Entry, Level, MemberState, Operation, SlotWrite, Timestamp, returning,
};

use super::{Outcome, Work};
use crate::engine::Family;
use crate::error::StoreError;
use crate::part::{Part, Size};
use crate::records::arrival;
use crate::records::recovery::{Damage, FormerLog};

const PART: Size = Size {
    records: 512,
    bytes: 256 << 10,
};

impl Work<'_> {
    pub(super) fn return_entries(
        &mut self,
        now: Timestamp,
        retired: u64,
    ) -> Result<Outcome, StoreError> {
        let Some(former) = self
            .recovery
            .former
            .clone()
            .filter(|_| self.is_its_turn(retired))
        else {
            return Ok(Outcome::Done);
        };
        self.tx.set_now(now.millis());
        let mut forks = former.forks.iter().map(Dot::from).collect();
        let end = arrival::key(former.end);
        let part = Part::read(
            self.read,
            Family::Arrival,
            &arrival::key(former.next),
            &end,
            PART,
        )?;
        for (key, value) in &part.pairs {
            if self.may_be_decided(arrival::decode(key, value)?.dot) {
                return Ok(Outcome::Done);
            }
        }
        for (key, value) in &part.pairs {
            let old = wire::decode_entry(&arrival::decode(key, value)?.frame)?;
            self.return_entry(now, old, &mut forks)?;
        }
        let recovery = Arc::make_mut(&mut self.recovery);
        let Some(next) = part.next else {
            recovery.former = None;
            self.direct.delete_range(Family::Arrival, b"", &end);
            return Ok(Outcome::Done);
        };
        recovery.former = Some(FormerLog {
            next: arrival::decode_key(&next)?,
            end: former.end,
            forks: forks.iter().copied().map(pb::Dot::from).collect(),
        });
        Ok(Outcome::Unfinished)
    }

    pub(super) fn salvage(
        &mut self,
        now: Timestamp,
        retired: u64,
        damage: &Damage,
        frames: &[Bytes],
    ) -> Result<Outcome, StoreError> {
        let mut dots = frames
            .iter()
            .flat_map(wire::decode_header)
            .map(|(dot, ..)| dot);
        if !self.is_its_turn(retired) || dots.any(|dot| self.may_be_decided(dot)) {
            return Ok(Outcome::Unfinished);
        }
        self.tx.set_now(now.millis());
        // The worst count stands: one that is repeated after a crash no longer sees the gaps.
        let noted = &mut Arc::make_mut(&mut self.recovery).damage;
        *noted = noted
            .iter()
            .chain([damage])
            .max_by_key(|damage| damage.missing.unwrap_or(u64::MAX))
            .cloned();
        let mut forks = Vec::new();
        for frame in frames {
            self.return_entry(now, wire::decode_entry(frame)?, &mut forks)?;
        }
        Ok(Outcome::Done)
    }

    fn is_its_turn(&self, retired: u64) -> bool {
        let members = &self.catalog.regions;
        let first = members
            .present()
            .find(|member| member.state == MemberState::Joining);
        !self.is_copying()
            && first.is_some_and(|first| first.replica == self.me())
            && members.retired() == retired
    }

    /// Whether the store has this very entry. A region that ran on an old copy has used dots again, at later times.
    fn has(&self, old: &Entry) -> Result<bool, StoreError> {
        let (dot, written) = (old.version_dot(), returning::written(old));
        if self.retained.gone.covers(dot) {
            return Ok(written.0 <= self.retained.gone_times.get(dot.replica));
        }
        Ok(self.next.vector.covers(dot)
            && self.tx.with_entry(dot, returning::written)? == Some(written))
    }

    /// Whether [`Work::has`] can tell. Returned dots have gaps where entries did not return.
    fn is_at_hand(&self, dot: Dot) -> Result<bool, StoreError> {
        Ok(self.retained.gone.covers(dot) || self.tx.with_entry(dot, |_| ())?.is_some())
    }

    /// Whether the value that `old` puts under a key replaces one that has expired here: it has seen every delete that was swept.
    fn has_only_expired(&self, old: &Entry, missing: &Operation) -> Result<bool, StoreError> {
        if self.catalog.level < Level::EIGHTH {
            return Ok(false);
        }
        let swept = self.tx.swept(&missing.collection)?;
        let operations = old.operations.iter();
        let mut of_key =
            operations.filter(|one| one.collection == missing.collection && one.key == missing.key);
        Ok(of_key.all(|one| {
            one.writes.len() == 1
                && matches!(
                    one.writes.first(),
                    Some(SlotWrite::Assign {
                        content: Content::Value(_),
                        ..
                    })
                )
                && one
                    .context
                    .as_ref()
                    .unwrap_or(&old.dependencies)
                    .covers_all(&swept)
        }))
    }

    fn return_entry(
        &mut self,
        now: Timestamp,
        old: Entry,
        forks: &mut Vec<Dot>,
    ) -> Result<(), StoreError> {
        let dot = old.version_dot();
        let is_eighth = self.catalog.level >= Level::EIGHTH;
        // Without the sweep that made way for a write, the old key would show through, or its expiry would take the new one.
        let is_of_client = old.changes_data();
        let returns = is_of_client
            // The totals in later resets assume that these sums were collected.
            || old.operations.iter().any(Operation::is_counter_gc)
            || (old.level >= Level::RETRIES && old.idempotency.is_some())
            || (is_eighth && old.operations.iter().any(Operation::is_expiry));
        // A fork may begin with an entry that does not return.
        let may_fork = is_eighth && self.next.vector.covers(dot);
        if !(returns || (may_fork && self.is_at_hand(dot)?)) || self.has(&old)? {
            return Ok(());
        }
        let is_over =
            self.catalog.regions.is_removed(dot.replica) || self.is_former_majority(dot.replica);
        let is_free = is_over && !self.next.vector.covers(dot);
        if !is_free && forks.iter().all(|fork| fork.replica != dot.replica) {
            forks.push(dot);
        }
        if !returns {
            return Ok(());
        }
        let mut repeats = false;
        let has_retries = self.catalog.level >= Level::RETRIES;
        if let Some(named) = old.idempotency.as_ref().filter(|_| !has_retries) {
            let known = &self.tx.applications(&named.key)?.0;
            repeats = known
                .iter()
                .any(|other| other.is_twin_of(&old, named.request));
        }
        let mut operations = Vec::new();
        for tombstones in returning::tombstones(&self.tx, &old)? {
            if !forks.is_empty() || !self.has_only_expired(&old, &tombstones)? {
                operations.push(tombstones);
            }
        }
        // Its contexts are from before the tombstones.
        let before = self.next.vector.clone();
        if !operations.is_empty() {
            self.originate_whole(Entry {
                operations,
                ..self.next_entry(now)
            })?;
        }
        let meanwhile = (old.drops.as_ref())
            .map(|drops| self.writes_beyond(drops, &old.dependencies))
            .transpose()?;
        let original = old.returns.and(old.written).unwrap_or(old.time);
        let mut entry = returning::carry(&self.tx, self.next_entry(now), old, repeats, forks)?;
        if let Some(drops) = &mut entry.drops {
            drops.discarded = meanwhile.unwrap_or_default();
        }
        for context in entry
            .operations
            .iter_mut()
            .flat_map(|operation| &mut operation.context)
        {
            *context = context.meet(&before);
        }
        if has_retries {
            self.tx.add_discounts(&mut entry)?;
        }
        let carried = entry.version_dot().replica;
        let lost = self.lost_carried_renewals(&entry, original)?;
        let conflicts = self.originate_whole(entry)?;
        let hidden = std::mem::take(&mut self.tx.hidden_increments);
        self.retract_twins(now)?;
        self.note_hidden_increments(now, &hidden, self.me(), Some(carried))?;
        self.note_lost_renewals(now, lost)?;
        let recovery = Arc::make_mut(&mut self.recovery);
        recovery.returned += u64::from(is_of_client);
        recovery.conflicts += u64::from(conflicts > 0);
        Ok(())
    }
}
