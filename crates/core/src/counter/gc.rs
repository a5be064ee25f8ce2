//! Garbage collection of deleted and expired counters; from level 10 on. See docs/develop/retention.md.
//!
//! An origin's total restarts at zero once its sum is collected, and resets name totals. Two invariants keep regions equal:
//! - All regions remove a sum before the origin's next addition.
//! - A new sum starts with its floor above all earlier entries, so a late reset or discount of a collected sum has no effect.

use super::{Counter, Discount, Position};
use crate::member::Regions;
use crate::state::{ReadState, SlotName};
use crate::{Dot, Operation, ReplicaId, Slot, SlotWrite, VersionVector, sweep};

/// The operation with which the region `me` collects its part of a slot, once `old` covers all resets.
#[must_use]
pub fn operation(
    at: &SlotName,
    slot: &Slot,
    old: &VersionVector,
    members: &Regions,
    me: ReplicaId,
) -> Option<Operation> {
    if !slot.has_deleted_counter() || !old.covers_all(&slot.swept) {
        return None;
    }
    let mut sums = VersionVector::new();
    for sum in &slot.counter.contributions {
        // A member could be adding right now, so no other region may act for it.
        let collector = match members.present().any(|one| one.replica == sum.replica) {
            true => Some(sum.replica),
            // Even an undeclared region may rejoin, with additions and resets that continue the totals of any removed member.
            false
                if members.is_removed(sum.replica)
                    && members.removed_for_now().next().is_some() =>
            {
                None
            }
            false => sweep::responsible(sum.replica, members),
        };
        if collector == Some(me) {
            sums.raise(Dot::new(sum.replica, sum.floor.seq.max(1)));
        }
    }
    (!sums.is_empty()).then(|| {
        at.operation(vec![SlotWrite::Collect {
            path: at.path.clone(),
            sums,
            resets: slot.swept.clone(),
        }])
    })
}

/// Makes an operation of the entry `dot` collect its origin's fully reset sums before adding to them. Consensus needs this, because
/// a region may be collecting the same sums concurrently.
///
/// # Errors
/// When the state cannot be read.
pub fn restart_sums<S: ReadState>(
    state: &S,
    dot: Dot,
    operation: &mut Operation,
) -> Result<(), S::Error> {
    if operation.additions() == 0 {
        return Ok(());
    }
    let writes = operation
        .writes
        .flat_map::<_, S::Error>(|write: SlotWrite| {
            let mut collect = None::<SlotWrite>;
            if let SlotWrite::Add { path, .. } = &write {
                let counter = state.slot(&operation.slot(path))?.counter;
                let own = counter
                    .contributions
                    .iter()
                    .find(|sum| sum.replica == dot.replica);
                if let Some(sum) =
                    own.filter(|sum| sum.position <= sum.floor && sum.floor.seq < dot.seq)
                {
                    collect = Some(SlotWrite::Collect {
                        path: path.clone(),
                        sums: VersionVector::from_iter([(sum.replica, sum.floor.seq)]),
                        resets: VersionVector::new(),
                    });
                }
            }
            Ok(collect.into_iter().chain([write]))
        })?;
    operation.writes = writes;
    Ok(())
}

/// Adapts a write of a rejoining region to a store that may have collected other sums than the region. `origin` is that of the
/// carried entry's additions.
pub(crate) fn adapt_carried<S: ReadState>(
    state: &S,
    at: &SlotName,
    origin: ReplicaId,
    write: &mut SlotWrite,
) -> Result<(), S::Error> {
    if let SlotWrite::Collect { sums, .. } = write {
        *sums = sums
            .iter()
            .filter(|(replica, _)| *replica == origin)
            .collect();
    } else if let SlotWrite::Reset { floors, .. } = write {
        for stored in state.slot(at)?.counter.floors() {
            if let Some(floor) = floors
                .iter_mut()
                .find(|one| one.replica == stored.replica && one.position == stored.position)
            {
                *floor = stored;
            }
        }
    }
    Ok(())
}

impl Slot {
    /// Like [`Counter::discount`], unless the sum was collected. A corrupt slot may only have lost the sum, so its repair decides.
    pub fn discount_if_present(&mut self, discount: Discount) {
        if self.is_damaged || self.counter.has_sum(discount.replica) {
            self.counter.discount(discount);
        }
    }

    /// Whether it shows nothing, and holds sums whose resets are known.
    #[must_use]
    pub fn has_deleted_counter(&self) -> bool {
        !self.swept.is_empty() && self.counter.is_reset() && !self.has_live_sibling()
    }
}

impl Operation {
    /// Whether it only collects counters. In a client's operation, an addition follows.
    #[must_use]
    pub fn is_counter_gc(&self) -> bool {
        matches!(self.writes.last(), Some(SlotWrite::Collect { .. }))
    }
}

impl Counter {
    /// Whether it has sums, and all of them were reset.
    #[must_use]
    pub fn is_reset(&self) -> bool {
        !self.is_empty() && !self.is_live()
    }

    pub(crate) fn has_sum(&self, origin: ReplicaId) -> bool {
        self.contributions.iter().any(|sum| sum.replica == origin)
    }

    /// Precedes an addition by the entry `dot`.
    pub(crate) fn start_sum(&mut self, dot: Dot) {
        if !self.has_sum(dot.replica) {
            self.of(dot.replica).floor = Position {
                seq: dot.seq,
                index: 0,
            };
        }
    }

    pub(crate) fn collect(&mut self, sums: &VersionVector) {
        self.contributions
            .retain(|sum| sum.position > sum.floor || sum.floor.seq > sums.get(sum.replica));
    }
}
