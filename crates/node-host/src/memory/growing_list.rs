//! Reserves memory for items whose total size is known only after the last one is built.
//!
//! Other work uses up the free memory before such a list reaches the node's limit, so a request that can never fit would be told to retry.
//! A large list therefore discards its items when the memory is in use, and counts the remaining ones to choose the error.

use super::{MemoryError, Reservation};

/// A reservation up to this size succeeds even if slow clients have filled the pool.
const SHORT_BYTES: usize = 256 << 10;
/// Building an item takes memory too, so a list that comes this close to the limit would fail on every retry.
const HEADROOM_BYTES: usize = 16 << 20;

/// Items that a request's reservation covers.
#[must_use]
pub struct GrowingList<'a, T> {
    /// `None` once they are discarded.
    items: Option<Vec<T>>,
    held: &'a mut Reservation,
    initial_bytes: usize,
    bytes: usize,
    other_bytes: usize,
}

impl<'a, T> GrowingList<'a, T> {
    /// Extends `held`. `other_bytes` is what the same request has reserved elsewhere, which no retry would free.
    pub fn new(held: &'a mut Reservation, other_bytes: usize) -> GrowingList<'a, T> {
        GrowingList {
            items: Some(Vec::new()),
            initial_bytes: held.bytes(),
            bytes: held.bytes(),
            held,
            other_bytes,
        }
    }

    /// Adds an item that takes `bytes`.
    ///
    /// # Errors
    /// If the node is too small for the list, or a small list finds the memory in use.
    pub fn push(&mut self, item: T, bytes: usize) -> Result<(), MemoryError> {
        self.bytes += bytes;
        if self.bytes <= SHORT_BYTES && self.items.is_some() {
            self.held.recharge(self.bytes);
        } else if bytes > 0 {
            self.check(0)?;
            if self.items.is_some()
                && let Err(error) = self.held.resize_within_limit(self.bytes, true)
                && !self.discard()
            {
                return Err(self.held.budget.reject(self.held.pool, error));
            }
        }
        if let Some(items) = &mut self.items {
            items.push(item);
        }
        Ok(())
    }

    /// Frees the items, for a caller that lacks the memory to build the next one. Returns whether it did, and another attempt can help.
    ///
    /// A request that fits into its pool is only waiting for its turn, so it keeps its items and fails at once.
    pub fn discard(&mut self) -> bool {
        let capacity: usize = self.held.budget.capacity(self.held.pool);
        let is_discarded: bool =
            self.bytes + self.other_bytes > capacity && self.items.take().is_some();
        if is_discarded {
            self.held.try_resize(self.initial_bytes);
        }
        is_discarded
    }

    /// Returns all items.
    ///
    /// # Errors
    /// If they were discarded.
    pub fn finish(mut self) -> Result<Vec<T>, MemoryError> {
        if let Some(items) = self.items.take() {
            return Ok(items);
        }
        self.check(HEADROOM_BYTES)?;
        Err(self.held.budget.reject(self.held.pool, MemoryError::Busy))
    }

    fn check(&self, more_bytes: usize) -> Result<(), MemoryError> {
        let total: usize = self.bytes + self.other_bytes + more_bytes;
        self.held.budget.check(self.held.pool, total)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::{MemoryBudget, Plan, Pool};

    const MIB: usize = 1 << 20;

    /// Builds items of 1 MiB. Returns the result, how many items were built, and the final reservation.
    fn build(busy_mib: usize, own_mib: usize, count: usize) -> (String, usize, usize) {
        let budget = MemoryBudget::new(Plan::new(None, Some(512 * MIB)));
        let _others = budget.charge(Pool::Replication, (busy_mib + own_mib) * MIB);
        let mut held = budget.admit_now(Pool::Clients, MIB).unwrap();
        let mut list = GrowingList::new(&mut held, own_mib * MIB);
        let mut built = 0;
        let pushed = (0..count).try_for_each(|item| {
            built += 1;
            list.push(item, MIB)
        });
        let result = match pushed.and(list.finish()) {
            Ok(items) => format!("{} items", items.len()),
            Err(MemoryError::Busy) => "busy".into(),
            Err(MemoryError::NodeTooSmall { .. }) => "too large".into(),
        };
        (result, built, held.bytes() / MIB)
    }

    #[test]
    fn a_list_that_fits_keeps_and_reserves_every_item() {
        assert_eq!(build(0, 0, 335), ("335 items".into(), 335, 336));
        assert_eq!(build(100, 100, 135), ("135 items".into(), 135, 136));
    }

    #[test]
    fn beside_other_work_only_a_list_that_can_fit_is_told_to_retry() {
        assert_eq!(build(100, 0, 319), ("busy".into(), 319, 1));
        assert_eq!(build(100, 0, 320), ("too large".into(), 320, 1));
        assert_eq!(build(100, 0, 10_000), ("too large".into(), 336, 1));
        assert_eq!(build(70, 256, 10_000), ("too large".into(), 80, 1));
    }

    #[test]
    fn a_list_within_its_pool_fails_without_counting() {
        assert_eq!(build(326, 0, 10_000), ("busy".into(), 10, 10));
    }
}
