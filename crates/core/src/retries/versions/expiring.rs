//! Decides what becomes of a twin's expiring root mark. The mark has replaced those of earlier writes, so it holds their expiry too.
//!
//! Invariant: a mark is kept only if its twin's lifetime has ended. Another region may know better, so each one checks a kept mark again.

use super::{Survivor, retractions};
use crate::entry::{IndexedEntry, Scope, SlotWrite};
use crate::ids::Dot;
use crate::lifetime::Lifetime;
use crate::path::Path;
use crate::retries::{Retracted, TwinState, additions};
use crate::rights;
use crate::slot::{Slot, Version};
use crate::state::SlotName;
use crate::version_vector::VersionVector;

impl<S: TwinState> Survivor<'_, S> {
    /// Adjusts a verdict if the version is an expiring root mark.
    pub(super) fn preserve_expiry(&self, verdict: Retracted) -> Result<Retracted, S::Error> {
        let own = &self.version.provenance;
        let (Some(life), Some(expires)) = (&own.life, self.version.expires()) else {
            return Ok(verdict);
        };
        let was_kept = own.retracted == Some(Retracted::Kept);
        let (mut has_successor, mut is_outlived) = (false, false);
        for other in &self.slot.siblings {
            let Some(context) = self.context_of_successor(other)? else {
                continue;
            };
            if other.yields_to(expires) || self.continues_twin(other, &context)? {
                return Ok(if was_kept {
                    Retracted::Removed
                } else {
                    verdict
                });
            }
            has_successor = true;
            is_outlived |= other.written().millis() >= expires.at;
        }
        // A backlog of successors must not read the key each time. An outlived mark without data is harmless.
        let is_decided = has_successor && own.retracted.is_some();
        let keeps = is_outlived || (!is_decided && self.is_needed(&life.seen)?);
        Ok(if keeps { Retracted::Kept } else { verdict })
    }

    /// Whether a successor belongs to the lifetime of a twin in its context. True in case of doubt.
    fn continues_twin(
        &self,
        successor: &Version,
        context: &VersionVector,
    ) -> Result<bool, S::Error> {
        let Some(new) = successor.lifetime() else {
            return Ok(true);
        };
        let lifetime_of = |entry: &IndexedEntry| -> Option<Lifetime> {
            let writes = entry.writes_to(self.at);
            writes
                .iter()
                .rev()
                .find_map(|one| one.operation.merging.lifetime)
        };
        for twin in self.twins.iter().filter(|twin| context.covers(twin.dot)) {
            let logged = self
                .state
                .read_entry(twin.dot, Scope::Slot(self.at), lifetime_of)?
                .flatten();
            let old = logged.unwrap_or(Lifetime {
                last: twin.time.0,
                ..Lifetime::UNRECORDED
            });
            // A passive mark that creates a key overlaps all earlier lifetimes.
            let is_recreated = new.is_passive && !new.is_recorded() && new.last > old.last;
            if new.overlaps(old) && !is_recreated {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether data that the mark has seen remains, and no other data would expire with the mark. Reads the whole key.
    fn is_needed(&self, seen: &VersionVector) -> Result<bool, S::Error> {
        let (mut has_seen, mut has_unseen) = (false, false);
        let mut note = |dots: Vec<Dot>| {
            for dot in dots {
                let is_seen = dot == self.version.dot || seen.covers(dot);
                has_seen |= is_seen;
                has_unseen |= !is_seen;
            }
        };
        let without_marks = Slot {
            counter: self.slot.counter.clone(),
            ..Slot::default()
        };
        note(self.remaining(self.at, without_marks)?);
        let mut after = None::<Path>;
        loop {
            let page = self.state.page_below(self.at, after.as_ref())?;
            for (path, slot) in page.slots {
                if !rights::is_gift(&path) {
                    note(self.remaining(&self.at.at(path), slot)?);
                }
            }
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        Ok(has_seen && (!has_unseen || self.slot.siblings.len() > 1))
    }

    /// The dots of a slot's live versions and sums, once its own twins are retracted.
    fn remaining(&self, at: &SlotName, mut slot: Slot) -> Result<Vec<Dot>, S::Error> {
        self.state.count_reads(1 + slot.counter.discounts.len());
        let mut writes = retractions(self.state, at, &slot, self.voided)?;
        // Only resets change the result, and a backlog has none.
        let mut backlog = additions::Backlog::default();
        writes.extend(additions::retractions(
            self.state,
            at,
            &slot.counter,
            None,
            &mut backlog,
        )?);
        for write in &writes {
            if let SlotWrite::Retract { retraction, .. } = write {
                retraction.apply(&mut slot);
            } else if let SlotWrite::Reset { floors, .. } = write {
                slot.counter.reset(floors);
            }
        }
        let sums = slot.counter.floors().into_iter();
        let mut dots: Vec<Dot> = sums
            .map(|sum| Dot::new(sum.replica, sum.position.seq))
            .collect();
        dots.extend(
            slot.visible()
                .filter(|v| v.content.is_live())
                .map(|v| v.dot),
        );
        Ok(dots)
    }
}
