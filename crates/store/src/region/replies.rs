//! Bounds the replies that apply holds. A short request can have a large reply, and replies cannot spill.
//!
//! Invariant: where a command ends depends on its own replies alone, because nodes group commands differently.

use bytes::Bytes;

use atoll_core::intent::Rejection;
use atoll_core::{Level, Timestamp};

use super::{Outcome, Work, Written};
use crate::command::Request;
use crate::error::StoreError;

/// Of a command, and of a group. The last request or command may go beyond. Another size needs a new level.
pub(super) const BYTES_MAX: usize = 16 << 20;

impl Work<'_> {
    /// Runs requests in order until their replies are too large. The first one always runs.
    pub(super) fn write_requests(
        &mut self,
        now: Timestamp,
        requests: &[Request],
    ) -> Result<Outcome, StoreError> {
        self.tx.set_now(now.millis());
        let (mut written, mut bytes) = (Vec::with_capacity(requests.len()), 0);
        for request in requests {
            let result = self.write(now, request)?;
            bytes += size_bytes(&result);
            written.push(result);
            if self.replies_end_command(bytes) {
                break;
            }
        }
        self.reply_bytes += bytes;
        Ok(Outcome::Written(written))
    }

    pub(super) fn replies_end_command(&self, bytes: usize) -> bool {
        bytes > BYTES_MAX && self.catalog.level >= Level::BOUNDED_REPLIES
    }
}

pub(super) fn size_bytes(result: &Result<Written, Rejection>) -> usize {
    let replies = result.iter().flat_map(|written| written.output.replies());
    replies.map(Bytes::len).sum()
}
