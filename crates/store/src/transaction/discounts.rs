//! Moves a counter's discounts between its slot and [separate records](crate::records::discounts). See docs/develop/retries.md.
//!
//! Invariant: an intact slot holds either all its discounts, or the exact totals of its records. Only the number of discounts
//! decides which, so the order of arrival does not show.

use std::mem::take;

use atoll_core::ReplicaId;
use atoll_core::counter::{Counter, Discount, DiscountTotal, Discounts, Fraction, Position};
use atoll_core::extent::READ_WORK;
use atoll_core::state::{ReadState as _, SlotName, WriteState as _};

use super::Transaction;
use crate::error::StoreError;
use crate::records::{discounts, pending_repair, slot_key};

const PAGE_RECORDS: usize = 256;

/// What a walk does at a record.
enum Step {
    Keep,
    Remove,
    /// Copies the record to this key.
    CopyTo(Vec<u8>),
    Stop,
}

impl Transaction<'_> {
    /// Whether long lists of discounts move into separate records.
    pub(crate) fn moves_discounts(&self) -> bool {
        self.level >= atoll_core::Level::RETRIES
    }

    /// Applies the new floors and discounts of a counter, which is about to be stored, to its records and totals.
    /// Returns `false` if a corrupt record has made the counter inexact.
    pub(super) fn update_discounts(
        &mut self,
        at: &SlotName,
        counter: &mut Counter,
    ) -> Result<bool, StoreError> {
        if self.fits_slot(&counter.discounts) {
            return Ok(true);
        }
        let before: Counter = self.slot(at)?.counter;
        let mut totals: Vec<DiscountTotal> = take(&mut counter.discounts.external);
        let mut is_exact: bool = true;
        for total in &mut totals {
            let (origin, count): (ReplicaId, u64) = (total.replica, total.count);
            let (from, floor) = (floor_of(&before, origin), floor_of(counter, origin));
            if floor <= from {
                continue;
            }
            let prefix: Vec<u8> = discounts::origin_prefix(at, origin);
            let first: Vec<u8> = discounts::key(at, origin, from);
            let is_intact: bool = self.walk_discounts(&prefix, first, |one: Discount| {
                if one.position > floor {
                    return Step::Stop;
                }
                total.exclude(&one);
                Step::Remove
            })?;
            // The reset of a whole sum does not depend on the records.
            if counter
                .sum_of(origin)
                .is_some_and(|sum| sum.position <= floor)
            {
                total.count = 0;
            } else {
                is_exact &= is_intact;
            }
            let removed: usize = usize::try_from(count - total.count).unwrap_or(usize::MAX);
            self.spend(removed.saturating_mul(READ_WORK));
        }
        totals.retain(|total| total.count > 0);
        counter.discounts.external = totals;
        is_exact &= self.place_discounts(at, counter)?;
        // After a spill, a root must be read before it is written.
        self.slot(at)?;
        Ok(is_exact)
    }

    /// Stages a discount that was derived from twins, if its counter has a pending repair. The slot may be wrong, so it has no say.
    pub(super) fn stage_if_pending(
        &mut self,
        at: &SlotName,
        one: &Discount,
    ) -> Result<(), StoreError> {
        let pending: Vec<u8> = pending_repair::key(&slot_key::encode(at));
        if (one.delta != 0 || one.fraction != Fraction::ZERO) && self.record(&pending)?.is_some() {
            let key: Vec<u8> = discounts::key(at, one.replica, one.position);
            self.stage_discount(&key, discounts::encode(one));
        }
        Ok(())
    }

    /// Keeps a record for the next repair of its slot.
    pub(crate) fn stage_discount(&mut self, key: &[u8], record: Vec<u8>) {
        self.set_record(discounts::staged(key), Some(record));
    }

    /// Rebuilds the totals of a repaired counter from the staged records and this node's intact ones. May spill.
    pub(crate) fn recount_discounts(
        &mut self,
        at: &SlotName,
        counter: &mut Counter,
    ) -> Result<(), StoreError> {
        let mut totals = Vec::<DiscountTotal>::new();
        let prefix: Vec<u8> = discounts::slot_prefix(at);
        let staged: Vec<u8> = discounts::staged(&prefix);
        self.walk_discounts(&staged, staged.clone(), |one: Discount| {
            Step::CopyTo(discounts::key(at, one.replica, one.position))
        })?;
        self.walk_discounts(&prefix, prefix.clone(), |one: Discount| {
            if counter
                .sum_of(one.replica)
                .is_none_or(|sum| one.position <= sum.floor)
            {
                return Step::Remove;
            }
            DiscountTotal::include(&mut totals, &one);
            Step::Keep
        })?;
        counter.discounts.external = totals;
        self.place_discounts(at, counter).map(drop)
    }

    /// 256 outside tests. Stored bytes depend on this number.
    pub(crate) fn inline_discounts_max(&self) -> usize {
        if self.moves_discounts() {
            self.bulk_deletes_min / 4
        } else {
            usize::MAX
        }
    }

    fn fits_slot(&self, all: &Discounts) -> bool {
        all.external.is_empty() && all.len() <= self.inline_discounts_max()
    }

    /// Establishes the invariant for a counter whose totals are exact. Returns `false` if a record that it needed is corrupt or missing.
    fn place_discounts(
        &mut self,
        at: &SlotName,
        counter: &mut Counter,
    ) -> Result<bool, StoreError> {
        if self.fits_slot(&counter.discounts) {
            return Ok(true);
        }
        let mut inline: Discounts = take(&mut counter.discounts);
        let mut totals: Vec<DiscountTotal> = take(&mut inline.external);
        for one in inline.iter() {
            let key: Vec<u8> = discounts::key(at, one.replica, one.position);
            if self.record(&key)?.is_none() {
                self.set_record(key, Some(discounts::encode(one)));
                DiscountTotal::include(&mut totals, one);
                self.spill_if_large()?;
            }
        }
        let count: u64 = totals.iter().map(|total| total.count).sum();
        if count > self.inline_discounts_max() as u64 {
            counter.discounts.external = totals;
            return Ok(true);
        }
        for total in totals {
            let prefix: Vec<u8> = discounts::origin_prefix(at, total.replica);
            let from: Vec<u8> = discounts::key(at, total.replica, floor_of(counter, total.replica));
            self.walk_discounts(&prefix, from, |one: Discount| {
                counter.discount(one);
                Step::Remove
            })?;
        }
        Ok(counter.discounts.len() as u64 == count)
    }

    /// Visits the records under `prefix` from the key `from` on, with one page in memory. Removes corrupt records, and returns
    /// whether there were none.
    fn walk_discounts(
        &mut self,
        prefix: &[u8],
        mut from: Vec<u8>,
        mut visit: impl FnMut(Discount) -> Step,
    ) -> Result<bool, StoreError> {
        let mut is_intact: bool = true;
        loop {
            let page = self.records_from(prefix, &from, PAGE_RECORDS)?;
            let is_last: bool = page.len() < PAGE_RECORDS;
            for (rest, record) in page {
                from = [prefix, &rest[..]].concat();
                let decoded: Option<Discount> = discounts::decode(&record).ok();
                is_intact &= decoded.is_some();
                match decoded.map_or(Step::Remove, &mut visit) {
                    Step::Keep => {}
                    Step::Remove => self.set_record(from.clone(), None),
                    Step::CopyTo(key) => self.set_record(key, Some(record)),
                    Step::Stop => return Ok(is_intact),
                }
            }
            if is_last {
                return Ok(is_intact);
            }
            from.push(0);
            self.spill_if_large()?;
        }
    }
}

fn floor_of(counter: &Counter, origin: ReplicaId) -> Position {
    counter
        .sum_of(origin)
        .map(|sum| sum.floor)
        .unwrap_or_default()
}
