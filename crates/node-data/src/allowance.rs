//! Finds the memory that a write needs in apply, by proposing it with growing [allowances](Allowance).

use atoll_core::Allowance;
use atoll_node_host::memory::{MemoryBudget, MemoryError, Pool, Reservation};
use atoll_store::Request;

/// Only a write that competes for memory needs more than four.
const RETRIES_MAX: usize = 8;

/// The attempts of one write.
#[derive(Default)]
pub(crate) struct Attempts {
    retries: usize,
    needed_bytes: usize,
    reserved_bytes: usize,
}

impl Attempts {
    /// Apply has rejected the last attempt without effect.
    pub(crate) fn exceeded(&mut self, needed_bytes: usize) {
        self.retries += 1;
        self.needed_bytes = needed_bytes;
    }

    /// Sets the allowance of the next attempt. The caller holds the reservation until that attempt is applied.
    pub(crate) async fn grant(
        &mut self,
        budget: &MemoryBudget,
        request: &mut Request,
    ) -> Result<Option<Reservation>, MemoryError> {
        let first: Option<usize> = budget.first_allowance_bytes();
        request.allowance = first.map(Allowance::covering).unwrap_or_default();
        let Some(first) = first.filter(|_| self.retries > 0) else {
            return Ok(None);
        };
        if self.retries > RETRIES_MAX {
            return Err(budget.reject(Pool::Apply, MemoryError::Busy));
        }
        // Without a least step, a write that is too large for the node would wait for the last bytes that others hold.
        let bytes = self
            .needed_bytes
            .saturating_sub(first)
            .max(self.reserved_bytes / 8 * 9);
        let reservation = Box::pin(budget.admit_to_apply(bytes, request.size())).await?;
        self.reserved_bytes = reservation.bytes();
        request.allowance = Allowance::covering(first + self.reserved_bytes);
        Ok(Some(reservation))
    }
}
