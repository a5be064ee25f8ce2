//! Puts the right copies in place of slots that differed ([`crate::compare`]). A node that has them already changes nothing.

use atoll_core::state::{ReadState, WriteState};
use atoll_core::{Entry, Level, Slot, VersionVector};

use super::Work;
use super::fields::Writer;
use crate::compare::{self, Repair};
use crate::engine::Family;
use crate::error::StoreError;
use crate::records::{difference, discounts, slot, slot_key};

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
        for at in repair
            .differences
            .iter()
            .filter_map(|one| slot_key::decode(&one.slot).ok())
        {
            self.tx.finish_delete(&at.collection, &at.key)?;
        }
        for key in repair.differences.iter().map(|one| &one.slot) {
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
            if stored.is_damaged && self.tx.moves_discounts {
                // Those that the right copy may lack are staged.
                stored.counter.discounts.clear();
            }
            if compare::canonical(&stored) != compare::canonical(&right) {
                let mut repaired: Slot = mended(stored, right);
                self.tx.recount_discounts(&at, &mut repaired.counter)?;
                let watched = self.watch([(&at.collection, &at.key)].into_iter())?;
                // After a spill, a root must be read before it is written.
                self.tx.slot(&at)?;
                self.tx.put_slot(&at, repaired);
                self.reindex(&watched, self.next.time, Writer::Store)?;
            }
        }
        for one in &repair.differences {
            if let Ok(at) = slot_key::decode(&one.slot) {
                self.tx
                    .clear_few_or_many(discounts::staged(&discounts::slot_prefix(&at)))?;
            }
        }
        self.after_repair()?;
        self.tx.damage().keys.clear();
        self.announce_repair(repair);
        difference::keep(
            self.read,
            &repair.differences,
            self.catalog.level,
            &mut self.direct,
        )
    }

    /// Tells all regions, because a consumer of the change feed may have moved on with a wrong value.
    fn announce_repair(&mut self, repair: &Repair) {
        let served = repair.differences.iter().filter(|one| one.was_readable());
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
