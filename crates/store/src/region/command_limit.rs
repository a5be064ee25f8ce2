//! Bounds the time and the replies of one command. A short request can cause much work, and replies cannot spill.
//!
//! Invariant: where a command ends depends only on the state and on its own content. Nodes differ in memory and grouping, so work is
//! counted above the transaction's caches and pages. Another limit, or another way to count, needs a new level.

use bytes::Bytes;

use atoll_core::extent::COMMAND_WORK_MAX;
use atoll_core::intent::Rejection;
use atoll_core::state::WriteState as _;
use atoll_core::{Level, Timestamp};

use super::{Outcome, Work, Written};
use crate::command::Request;
use crate::error::StoreError;

/// Of a group. The last command may go beyond.
pub(super) const REPLY_BYTES_MAX: usize = 16 << 20;

impl Work<'_> {
    /// Runs requests in order until the command has done its work. The first one runs unless it waits for the removal of a large key.
    pub(super) fn write_requests(
        &mut self,
        now: Timestamp,
        requests: &[Request],
    ) -> Result<Outcome, StoreError> {
        self.tx.set_now(now.millis());
        let mut written = Vec::with_capacity(requests.len());
        for request in requests {
            if self.waits_for_removal(now, request)? {
                break;
            }
            let result = self.write(now, request)?;
            self.count_replies(&result);
            written.push(result);
            if self.is_command_full() {
                break;
            }
        }
        Ok(Outcome::Written(written))
    }

    /// Counts work of the current command, even if its request is rejected later.
    pub(super) fn spend(&self, work: usize) {
        self.tx.spend(work);
    }

    pub(super) fn count_replies(&mut self, result: &Result<Written, Rejection>) {
        let replies = result.iter().flat_map(|written| written.output.replies());
        let bytes: usize = replies.map(Bytes::len).sum();
        self.reply_bytes += bytes;
        self.spend(bytes);
    }

    pub(super) fn is_command_full(&self) -> bool {
        self.tx.spent.get() > COMMAND_WORK_MAX && self.catalog.level >= Level::BOUNDED_COMMANDS
    }
}
