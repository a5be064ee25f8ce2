//! Moves a counter's discounts between its slot and [separate records](crate::records::discounts). See docs/develop/retries.md.
//!
//! Invariant: an intact slot holds either all its discounts, or the exact totals of its records. Only the number of discounts
//! decides which, so the order of arrival does not show.

use std::mem::take;

use atoll_core::ReplicaId;
use atoll_core::counter::{Counter, Discount, DiscountTotal, Discounts, Position};
use atoll_core::extent::READ_WORK;
use atoll_core::state::{ReadState as _, SlotName, WriteState as _};

use super::Transaction;
use crate::error::StoreError;
use crate::records::discounts;

const PAGE_RECORDS: usize = 256;

/// What a walk does at a record.
enum Step {
    Keep,
    Remove,
    Stop,
}

impl Transaction<'_> {
    /// Applies the new floors and discounts of a counter, which is about to be stored, to its records and totals.
    pub(super) fn update_discounts(
        &mut self,
        at: &SlotName,
        counter: &mut Counter,
    ) -> Result<(), StoreError> {
        if self.fits_slot(&counter.discounts) {
            return Ok(());
        }
        let before: Counter = self.slot(at)?.counter;
        let mut totals: Vec<DiscountTotal> = take(&mut counter.discounts.external);
        let mut removed: usize = 0;
        for total in &mut totals {
            let origin: ReplicaId = total.replica;
            let (from, floor) = (floor_of(&before, origin), floor_of(counter, origin));
            if floor > from {
                let prefix: Vec<u8> = discounts::origin_prefix(at, origin);
                self.walk_discounts(
                    &prefix,
                    discounts::key(at, origin, from),
                    |one: Discount| {
                        if one.position > floor {
                            return Step::Stop;
                        }
                        total.exclude(&one);
                        removed += 1;
                        Step::Remove
                    },
                )?;
            }
        }
        self.spend(removed * READ_WORK);
        totals.retain(|total| total.count > 0);
        counter.discounts.external = totals;
        self.place_discounts(at, counter)?;
        // After a spill, a root must be read before it is written.
        self.slot(at)?;
        Ok(())
    }

    /// Rebuilds the totals of a repaired counter, because they describe another node's records. May spill.
    pub(crate) fn recount_discounts(
        &mut self,
        at: &SlotName,
        counter: &mut Counter,
    ) -> Result<(), StoreError> {
        let mut totals = Vec::<DiscountTotal>::new();
        let prefix: Vec<u8> = discounts::slot_prefix(at);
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
        self.place_discounts(at, counter)
    }

    /// 256 outside tests. Stored bytes depend on this number.
    fn inline_discounts_max(&self) -> usize {
        if self.moves_discounts {
            self.bulk_deletes_min / 4
        } else {
            usize::MAX
        }
    }

    fn fits_slot(&self, all: &Discounts) -> bool {
        all.external.is_empty() && all.len() <= self.inline_discounts_max()
    }

    /// Establishes the invariant for a counter whose totals are exact.
    fn place_discounts(&mut self, at: &SlotName, counter: &mut Counter) -> Result<(), StoreError> {
        if self.fits_slot(&counter.discounts) {
            return Ok(());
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
            return Ok(());
        }
        for total in totals {
            let prefix: Vec<u8> = discounts::origin_prefix(at, total.replica);
            let from: Vec<u8> = discounts::key(at, total.replica, floor_of(counter, total.replica));
            self.walk_discounts(&prefix, from, |one: Discount| {
                counter.discount(one);
                Step::Remove
            })?;
        }
        Ok(())
    }

    /// Visits the records under `prefix` from the key `from` on, with one page in memory.
    fn walk_discounts(
        &mut self,
        prefix: &[u8],
        mut from: Vec<u8>,
        mut visit: impl FnMut(Discount) -> Step,
    ) -> Result<(), StoreError> {
        loop {
            let page = self.records_from(prefix, &from, PAGE_RECORDS)?;
            let is_last: bool = page.len() < PAGE_RECORDS;
            for (rest, record) in page {
                from = [prefix, &rest[..]].concat();
                match visit(discounts::decode(record)?) {
                    Step::Keep => {}
                    Step::Remove => self.set_record(from.clone(), None),
                    Step::Stop => return Ok(()),
                }
            }
            if is_last {
                return Ok(());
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
