//! Limits the buffers of at-most-once messages to the memory that other work leaves.
//!
//! A backlog keeps no new message beyond its limit. The limit falls when a write reserves an allowance, and that write waits until
//! all backlogs fit. So each holder must also check its limit while idle, more often than [`WAIT`](super::WAIT).

use std::sync::atomic::Ordering::Relaxed;

use super::{MemoryBudget, Pool, Reservation};

/// What each backlog may always hold, as part of the process's own memory. A stalled backlog therefore starves no other.
const BYTES_MIN: usize = 2 << 20;

/// A buffer of messages that can be dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backlog {
    /// On their way to or from other nodes.
    Recent,
    /// Waiting for more fragments.
    Incomplete,
    /// Waiting for earlier writes.
    Held,
    /// Waiting for subscribers to read them.
    Unread,
}

impl Backlog {
    pub const ALL: [Backlog; 4] = [
        Backlog::Recent,
        Backlog::Incomplete,
        Backlog::Held,
        Backlog::Unread,
    ];
}

impl MemoryBudget {
    /// Like [`MemoryBudget::charge`]. The holder then drops messages while the backlog [is over its limit](Self::is_over_limit).
    pub fn charge_backlog(&self, backlog: Backlog, bytes: usize) -> Reservation {
        let mut reservation: Reservation = self.empty(match backlog {
            Backlog::Recent | Backlog::Incomplete | Backlog::Held => Pool::Replication,
            Backlog::Unread => Pool::Clients,
        });
        reservation.backlog = Some(backlog);
        reservation.record(bytes);
        reservation
    }

    pub fn backlog_bytes(&self, backlog: Backlog) -> usize {
        self.0.backlog_bytes[backlog as usize].load(Relaxed)
    }

    /// The most that a backlog may hold now.
    pub fn backlog_bytes_max(&self, backlog: Backlog) -> usize {
        let others: usize = self
            .used_bytes()
            .saturating_sub(self.backlog_bytes(backlog));
        BYTES_MIN.max(self.available_bytes().saturating_sub(others))
    }

    /// Whether a backlog would exceed its limit with `more_bytes`.
    pub fn is_over_limit(&self, backlog: Backlog, more_bytes: usize) -> bool {
        self.backlog_bytes(backlog) + more_bytes > BYTES_MIN && self.is_exhausted(more_bytes)
    }

    pub(super) fn backlogs_fit(&self) -> bool {
        !Backlog::ALL.iter().any(|one| self.is_over_limit(*one, 0))
    }
}
