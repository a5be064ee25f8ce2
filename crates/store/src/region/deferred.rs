//! Schedules the slices of deferred deletes between other writes. See docs/develop/large-keys.md.

use atoll_core::Timestamp;

use super::{Outcome, Work};
use crate::command::Request;
use crate::engine::Family;
use crate::error::StoreError;
use crate::records::log_index;

/// A skipped command is logged again, so a large one takes one more step for so many of its bytes.
const COMMAND_BYTES_PER_STEP: usize = 128 << 10;

impl Work<'_> {
    /// Takes one background step.
    pub(super) fn continue_deletes(&mut self) -> Result<Outcome, StoreError> {
        if self.tx.deferred()?.deletes.is_empty() || self.is_copying() {
            return Ok(Outcome::Done);
        }
        // The tombstones become due with the last entry, since there may never be another.
        self.tx.first_arrival = Some(self.next.arrival);
        Ok(if self.tx.continue_next_delete()? {
            Outcome::Unfinished
        } else {
            Outcome::Done
        })
    }

    /// Continues to remove the request's deleted or expired keys. Returns whether the request has to be proposed again.
    pub(super) fn waits_for_removal(
        &mut self,
        now: Timestamp,
        request: &Request,
    ) -> Result<bool, StoreError> {
        if request.is_drop() {
            return Ok(false);
        }
        let steps_max = Self::steps_before_skip(request.size());
        if !self.tx.advance_deletes(request.keys(), steps_max)? {
            return Ok(true);
        }
        for _ in 0..steps_max {
            if !self.expire_part_for(now, request)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The arrival index of the first deferred delete, which truncation must not reach.
    pub(super) fn first_deferred_arrival(&self) -> Result<u64, StoreError> {
        let mut first = u64::MAX;
        for delete in &self.tx.deferred()?.deletes {
            if let Some(index) = self.read.get(Family::Log, &delete.entry)? {
                first = first.min(log_index::decode(&index)?);
            }
        }
        Ok(first)
    }

    /// How many steps a command takes before it skips a write that waits for them.
    pub(super) fn steps_before_skip(command_bytes: usize) -> usize {
        1 + command_bytes / COMMAND_BYTES_PER_STEP
    }
}
