//! Truncating the log. What leaves is a stable prefix in order of arrival: an entry that is gone has then replaced nothing
//! that a later one could conflict with. Slots that are due with it are looked at first, and old tombstones are swept.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::state::{ReadState, SlotName};
use atoll_core::{Dot, Entry, Level, Timestamp, VersionVector, sweep};

use super::{Outcome, Work};
use crate::engine::Family;
use crate::error::StoreError;
use crate::log;
use crate::part::{Part, Size};
use crate::records::retained::Retained;
use crate::records::{arrival, due, log_index, slot_key};
use crate::transaction::{Horizon, Look};

/// What one command drops of the log.
const ENTRIES_MAX: u64 = 8192;
const BYTES_MAX: u64 = 8 << 20;
/// What it takes of the due list, and so what one entry sweeps.
const DUE: Size = Size {
    records: 1000,
    bytes: 1 << 20,
};
/// Versions and hidden fields that it looks at. A value counts as one more for each KiB.
const BUDGET: usize = 4096;

/// The beginning of the log, as it would be after a truncation.
struct Prefix {
    retained: Retained,
    bytes: u64,
    /// It ends only because one command does no more.
    is_cut: bool,
}

impl Work<'_> {
    pub(super) fn truncate(
        &mut self,
        now: Timestamp,
        old: &VersionVector,
        bytes_max: u64,
    ) -> Result<Outcome, StoreError> {
        if !self.truncates() || self.recovery.is_under_way() {
            return Ok(Outcome::Done);
        }
        if let Some(backfill) = self.retained.backfill.clone() {
            self.backfill(backfill)?;
            return Ok(Outcome::Unfinished);
        }
        if self.queue_old_counters()? {
            return Ok(Outcome::Unfinished);
        }
        let unstable =
            log::start_for(self.read, &self.next.stable)?.min(self.first_deferred_arrival()?);
        if unstable <= self.retained.raised_at {
            return Ok(Outcome::Done);
        }
        let from = due::PREFIX.max(&self.retained.due_from[..]);
        let due = Part::read(self.read, Family::Meta, from, &due::key(unstable, b""), DUE)?;
        let last = match &due.next {
            Some(next) => due::decode_key(next)?.0,
            None => unstable - 1,
        };
        let mut prefix = self.prefix(last, old, bytes_max)?;
        if prefix.bytes == 0 {
            return Ok(Outcome::Done);
        }
        // No later than what is not stable yet; and with the last entry, since there may never be another.
        let again_at = unstable
            .min(self.next.arrival)
            .max(prefix.retained.dropped + 1);
        match self.look_at_due(now, due, &prefix.retained, again_at)? {
            Some(stopped_at) => {
                prefix = self.prefix(due::decode_key(&stopped_at)?.0 - 1, old, bytes_max)?;
                prefix.retained.due_from = stopped_at;
                prefix.is_cut = true;
            }
            None => prefix.retained.due_from = due::key(prefix.retained.dropped + 1, b"").into(),
        }
        let outcome = if prefix.is_cut {
            Outcome::Unfinished
        } else {
            Outcome::Done
        };
        self.drop_prefix(prefix);
        Ok(outcome)
    }

    /// The entries up to the arrival `last` that are old or too many.
    fn prefix(&self, last: u64, old: &VersionVector, bytes_max: u64) -> Result<Prefix, StoreError> {
        let mut prefix = Prefix {
            retained: (*self.retained).clone(),
            bytes: 0,
            is_cut: false,
        };
        // The entry after `last` may be huge, and is not read.
        if last <= self.retained.dropped {
            return Ok(prefix);
        }
        let surplus: u64 = self.next.log_bytes.saturating_sub(bytes_max);
        let (head, first) = (&self.region.log_head, self.retained.dropped + 1);
        head.read(self.read, first, &mut |arrival| {
            if arrival.index > last || (!old.covers(arrival.dot) && prefix.bytes >= surplus) {
                return false;
            }
            for dot in [arrival.dot].into_iter().chain(arrival.returned) {
                prefix.retained.gone.raise(dot);
                prefix
                    .retained
                    .gone_times
                    .raise(Dot::new(dot.replica, arrival.time.0));
            }
            prefix.retained.dropped = arrival.index;
            prefix.bytes += arrival.frame_bytes;
            prefix.is_cut =
                prefix.bytes >= BYTES_MAX || arrival.index - self.retained.dropped >= ENTRIES_MAX;
            !prefix.is_cut && arrival.index < last
        })?;
        Ok(prefix)
    }

    /// Looks at the slots that are due with the entries that are `leaving`. Answers with the key at which it had to stop.
    fn look_at_due(
        &mut self,
        now: Timestamp,
        due: Part,
        leaving: &Retained,
        again_at: u64,
    ) -> Result<Option<Bytes>, StoreError> {
        let stable = self.next.stable.clone();
        let mut horizon = Horizon {
            gone: &leaving.gone,
            stable: &stable,
            budget: BUDGET,
        };
        let end = due::key(leaving.dropped + 1, b"");
        let mut stopped_at = due.next.filter(|next| *next < end);
        let mut sweeps = self.next_entry(now);
        let mut swept = BTreeSet::<SlotName>::new();
        let mut counters = Vec::new();
        let deferred = self.tx.deferred()?.clone();
        for (key, value) in due.pairs.into_iter().take_while(|(key, _)| *key < end) {
            let at = slot_key::decode(due::decode_key(&key)?.1)?;
            let mut progress = due::decode(value)?;
            let look = self.tx.look(&at, &mut progress.after, &mut horizon)?;
            if look == Look::Interrupted {
                if !progress.after.is_empty() {
                    progress.again_at.get_or_insert(again_at);
                }
                self.tx.change_due(key.to_vec(), Some(progress));
                stopped_at = Some(key);
                break;
            }
            self.tx.change_due(key.to_vec(), None);
            let slot = self.tx.slot(&at)?;
            horizon.spend(
                slot.siblings
                    .iter()
                    .map(|v| v.content.value_bytes() >> 10)
                    .sum(),
            );
            // Other regions would wait for the slices of such a key before they apply the sweep.
            let may_collect = deferred.of(&at).is_none();
            let is_swept = may_collect
                && sweep::sweeper(&slot, &leaving.gone, &self.catalog.regions) == Some(self.me())
                && self.may_write(now).is_ok()
                && !self.keeps_delete(&at)?;
            let collected = self
                .collect_counter(now, &at, &slot, &leaving.gone)
                .filter(|_| may_collect);
            // A sweep makes the slot due by itself.
            let comes_again = look == Look::Unresolved
                || (look == Look::Remains && !is_swept && collected.is_none());
            counters.extend(collected);
            self.tx
                .set_due(&at, progress.again_at.or(comes_again.then_some(again_at)))?;
            // A slot can be due with several entries. A second sweep would read its fields again.
            if is_swept && (self.catalog.level < Level::BULK_DELETES || swept.insert(at.clone())) {
                horizon.spend(self.tx.each_below(&at, &mut |_, _| {})?);
                sweeps.operations.push(sweep::operation(&at, &slot));
            }
            if progress.again_at.is_some() {
                stopped_at = Some(key); // that arrival may be among those that are leaving
                break;
            }
        }
        if !sweeps.operations.is_empty() {
            self.originate_whole(sweeps)?;
        }
        // A separate entry, because a rejoining region recovers it and omits the sweeps.
        if !counters.is_empty() {
            self.originate_whole(Entry {
                operations: counters,
                ..self.next_entry(now)
            })?;
        }
        Ok(stopped_at)
    }

    fn drop_prefix(
        &mut self,
        Prefix {
            retained, bytes, ..
        }: Prefix,
    ) {
        let (from, to) = (self.retained.dropped + 1, retained.dropped + 1);
        self.direct
            .delete_range(Family::Arrival, &arrival::key(from), &arrival::key(to));
        for (replica, seq) in retained.gone.iter() {
            let behind = |seq| log_index::key(Dot::new(replica, seq + 1));
            self.direct.delete_range(
                Family::Log,
                &behind(self.retained.gone.get(replica)),
                &behind(seq),
            );
        }
        self.next.log_bytes = self.next.log_bytes.saturating_sub(bytes);
        self.retained = Arc::new(retained);
    }
}
