//! Decides when deleted counters are [collected](atoll_core::counter::gc), and converts the counters that earlier levels have left.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::counter::gc;
use atoll_core::state::{ReadState as _, SlotName, WriteState as _};
use atoll_core::{Dot, Level, MemberState, Operation, Slot, Timestamp, VersionVector};

use super::Work;
use crate::engine::Family;
use crate::error::StoreError;
use crate::part::{END, Part, Size};
use crate::records::retained::CounterScan;
use crate::records::{due, slot, slot_key};

const PART: Size = Size {
    records: 4096,
    bytes: 2 << 20,
};

impl Work<'_> {
    /// A rejoining region may bring a copy of a request that was reset, which only the floors reveal.
    pub(super) fn collect_counter(
        &self,
        now: Timestamp,
        at: &SlotName,
        slot: &Slot,
        old: &VersionVector,
    ) -> Option<Operation> {
        let members = &self.catalog.regions;
        gc::operation(at, slot, old, members, self.me()).filter(|_| {
            self.catalog.level >= Level::COUNTER_GC
                && !slot.is_damaged
                && self.may_write(now).is_ok()
                && !self.awaits_anybody()
                && members
                    .present()
                    .all(|one| one.state != MemberState::Joining)
        })
    }

    pub(super) fn begin_counter_scan(&mut self, raised_by: Dot) {
        Arc::make_mut(&mut self.retained).counter_scan = Some(CounterScan {
            raised_by: raised_by.into(),
            from: Bytes::new(),
        });
    }

    /// One step of the scan, once no reset of an earlier level can arrive. Returns whether truncation must wait for the next command.
    pub(super) fn queue_old_counters(&mut self) -> Result<bool, StoreError> {
        let scan = self.retained.counter_scan.clone();
        let Some(scan) = scan.filter(|scan| self.next.stable.covers(Dot::from(&scan.raised_by)))
        else {
            return Ok(false);
        };
        let part = Part::read_uncached(self.read, Family::State, &scan.from, END, PART)?;
        let (arrival, mut has_queued) = (self.next.arrival.max(self.retained.dropped + 1), false);
        for (key, value) in part.pairs {
            let stored = slot::decode_or_mark(value)?;
            if stored.is_damaged || (stored.counter.is_reset() && stored.swept.is_empty()) {
                let at = slot_key::decode(&key)?;
                self.tx.apply_deferred(&at)?;
                // This read reports corruption, which would otherwise make nodes queue different slots.
                let mut found = self.tx.slot(&at)?;
                if !found.is_damaged {
                    found.swept.clone_from(&self.next.vector);
                    self.tx.put_slot(&at, found);
                    self.tx.set_due(&at, Some(arrival))?;
                    has_queued = true;
                }
            } else if stored.counter.discounts.len() > self.tx.inline_discounts_max() {
                // A region that received them after the level change has already moved them, and the ETag shows their place.
                let at: SlotName = slot_key::decode(&key)?;
                self.tx.apply_deferred(&at)?;
                let found: Slot = self.tx.slot(&at)?;
                self.tx.put_counter(&at, found)?;
                has_queued = true;
            }
        }
        let retained = Arc::make_mut(&mut self.retained);
        retained.due_from = Bytes::from(due::key(arrival, b"")).min(retained.due_from.clone());
        retained.counter_scan = part.next.map(|from| CounterScan { from, ..scan });
        Ok(has_queued || retained.counter_scan.is_some())
    }
}
