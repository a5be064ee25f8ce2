//! Puts the right copies in place of slots that differed ([`crate::compare`]). A node that has them already changes nothing.

use atoll_core::state::{ReadState, WriteState};
use atoll_core::{Entry, Level, Slot, Timestamp, VersionVector};

use super::Work;
use super::fields::Writer;
use crate::compare::{self, Excerpt, Repair};
use crate::engine::Family;
use crate::error::StoreError;
use crate::records::difference::{self, Difference};
use crate::records::{discounts, pending_repair, slot, slot_key};

impl Work<'_> {
    pub(super) fn repair(&mut self, repair: &Repair) -> Result<(), StoreError> {
        if let Some(page) = &repair.discounts {
            if !self.recovery.is_under_way() {
                for (key, record) in page.keys.iter().zip(&page.values) {
                    self.tx.stage_discount(key, record.to_vec());
                }
            }
            return Ok(());
        }
        let vector = VersionVector::try_from(repair.vector.clone())?;
        let is_in_reach =
            self.next.vector.covers_all(&vector) && vector.covers_all(&self.retained.gone);
        if !is_in_reach || self.recovery.is_under_way() {
            return Ok(());
        }
        // The cache may still have an intact copy of a record that is corrupt on disk.
        self.region.engine.invalidate_cache();
        let mut right = repair.excerpt()?;
        right.advance(self.read, &self.next.vector)?;
        self.tx.damage().is_tolerated = true;
        let ready: Vec<Difference> = self.ready_for_repair(repair, &right)?;
        for at in ready
            .iter()
            .filter_map(|one| slot_key::decode(&one.slot).ok())
        {
            self.tx.finish_delete(&at.collection, &at.key)?;
        }
        for key in ready.iter().map(|one| &one.slot) {
            let mut right = right.get(key).cloned().unwrap_or_default();
            let of_users = slot_key::decode(key)
                .ok()
                .filter(|at| at.collection.is_access());
            self.group.access.extend(of_users.map(|at| at.key));
            let stored = self
                .read
                .get(Family::State, key)?
                .map(slot::decode_or_mark)
                .transpose();
            let (Ok(at), Ok(_)) = (slot_key::decode(key), stored) else {
                if let Ok(at) = slot_key::decode(key) {
                    self.tx.recount_discounts(&at, &mut right.counter)?;
                }
                // No transaction could read what is there.
                match right.is_empty() {
                    true => self.direct.delete(Family::State, key),
                    false => self.direct.put(
                        Family::State,
                        key,
                        &slot::encode_checked(&mended(Slot::default(), right)),
                    ),
                }
                continue;
            };
            let mut stored: Slot = self.tx.slot(&at)?;
            if stored.is_damaged && self.tx.moves_discounts() {
                // Those that the right copy may lack are staged.
                stored.counter.discounts.clear();
            }
            if compare::slot_digest(&stored) != compare::slot_digest(&right) {
                let mut repaired: Slot = mended(stored, right);
                self.tx.recount_discounts(&at, &mut repaired.counter)?;
                let watched = self.watch([(&at.collection, &at.key)].into_iter())?;
                // After a spill, a root must be read before it is written.
                self.tx.slot(&at)?;
                self.tx.put_slot(&at, repaired);
                self.reindex(&watched, self.next.time, Writer::Store)?;
            }
        }
        for one in &ready {
            if let Ok(at) = slot_key::decode(&one.slot) {
                self.tx
                    .clear_few_or_many(discounts::staged(&discounts::slot_prefix(&at)))?;
            }
        }
        self.after_repair()?;
        self.tx.damage().keys.clear();
        self.announce_repair(&ready);
        difference::keep(self.read, &ready, self.catalog.level, &mut self.direct)
    }

    /// Postpones the counters whose copy may lack a discount. Their new discounts are staged from now on, so any copy that is
    /// read later suffices, however busy the counter is. The result does not depend on this node's slots.
    fn ready_for_repair(
        &mut self,
        repair: &Repair,
        right: &Excerpt,
    ) -> Result<Vec<Difference>, StoreError> {
        let read_at =
            VersionVector::try_from(repair.read_at.as_ref().unwrap_or(&repair.vector).clone())?;
        let mut ready = Vec::<Difference>::new();
        for one in &repair.differences {
            let key: Vec<u8> = pending_repair::key(&one.slot);
            let pending: Option<(VersionVector, Timestamp)> = self
                .tx
                .record(&key)?
                .map(pending_repair::decode)
                .transpose()?;
            let needed: &VersionVector = pending
                .as_ref()
                .map_or(&self.next.vector, |(since, _)| since);
            let is_ready: bool = self.catalog.level < Level::RETRIES
                || read_at.covers_all(needed)
                || right
                    .get(&one.slot)
                    .is_none_or(|copy| copy.counter.is_empty());
            if is_ready {
                ready.push(one.clone());
                if pending.is_some() {
                    self.tx.set_record(key, None);
                }
            } else if pending.is_none() {
                let record: Vec<u8> = pending_repair::encode(&self.next.vector, self.next.time);
                self.tx.set_record(key, Some(record));
            }
        }
        Ok(ready)
    }

    /// Stops staging for abandoned repairs. The staged records stay, because a running attempt may need them.
    pub(super) fn forget_pending_repairs(&mut self, before: Timestamp) -> Result<(), StoreError> {
        for (of, record) in self
            .tx
            .first_records(pending_repair::PREFIX, difference::KEPT_MAX)?
        {
            if pending_repair::decode(record)?.1 < before {
                self.tx.set_record(pending_repair::key(&of), None);
            }
        }
        Ok(())
    }

    /// Tells all regions, because a consumer of the change feed may have moved on with a wrong value.
    fn announce_repair(&mut self, repaired: &[Difference]) {
        let served = repaired.iter().filter(|one| one.was_readable());
        let slots = served.filter_map(|one| slot_key::decode(&one.slot).ok());
        let mut repairs = Vec::from_iter(
            slots
                .map(|at| at.collection)
                .filter(|name| !name.is_access()),
        );
        repairs.dedup();
        if self.catalog.level >= Level::FEED_COPIES
            && !repairs.is_empty()
            && self.may_speak().is_ok()
            && !self.awaits_announcement()
        {
            self.originate_bare(Entry {
                repairs,
                ..self.next_entry(self.next.time)
            });
        }
    }
}

/// The right siblings and sums, with what this node knows of their history, conflicts and repeats.
fn mended(stored: Slot, mut right: Slot) -> Slot {
    for version in &mut right.siblings {
        if let Some(known) = stored
            .siblings
            .iter()
            .find(|known| known.dot == version.dot)
        {
            version.conflict = known.conflict.clone();
        }
    }
    for &discount in stored.counter.discounts.iter() {
        if right
            .counter
            .contributions
            .iter()
            .any(|sum| sum.replica == discount.replica)
        {
            right.counter.discount(discount);
        }
    }
    right.swept.merge(&stored.swept);
    Slot {
        history: stored.history,
        inline_history: stored.inline_history,
        is_due: stored.is_due,
        is_damaged: false,
        ..right
    }
}
