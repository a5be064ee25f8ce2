//! The memory that a leader grants a write in apply. See docs/develop/apply-memory.md.
//!
//! Apply runs one write at a time, so all writes share the first allowance, and those that need more take turns.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;

use super::{
    COMMAND_BYTES_MAX, MemoryBudget, MemoryError, Pool, Reservation, SMALL_BYTES, WAIT, write_bytes,
};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long clients can delay a committed write. They may be slow, or waiting for apply themselves.
const COMMITTED_WAIT: Duration = Duration::from_secs(30);
/// After so many polls outside apply, a consensus write is assumed to wait for votes, and not for its own commit.
const IDLE_POLLS: usize = 10;
/// Most writes have already reserved up to this multiple of their logged size. Very short Redis arguments come closest.
const RESERVED_PER_BYTE: usize = 128;

/// The memory of the write that is being applied, whatever becomes of its proposer's reservation. A node has at most one.
#[must_use]
pub struct Committed(MemoryBudget);

impl Drop for Committed {
    fn drop(&mut self) {
        self.0.0.committed_bytes.store(0, Relaxed);
    }
}

/// Marks an enlarged write that needs the votes of other regions, which can be queued behind a large entry.
#[must_use]
pub struct AwaitingVotes(MemoryBudget);

impl Drop for AwaitingVotes {
    fn drop(&mut self) {
        self.0.0.awaiting_votes.fetch_sub(1, Relaxed);
    }
}

/// The reservation that enlarges an allowance by `bytes`.
///
/// A write can really use all of its allowance. The margin is for the work that continues beside it, such as small requests and Raft messages.
pub fn with_margin(bytes: usize) -> usize {
    bytes.div_ceil(7).saturating_mul(9)
}

/// The inverse of [`with_margin`].
pub fn without_margin(reserved_bytes: usize) -> usize {
    reserved_bytes / 9 * 7
}

/// The part of a request's reservation that an allowance can use too, because it covers the same copies of the write.
pub fn shared_bytes(request_bytes: usize) -> usize {
    (RESERVED_PER_BYTE * request_bytes).min(COMMAND_BYTES_MAX + write_bytes(COMMAND_BYTES_MAX))
}

impl MemoryBudget {
    /// What any write may hold without a reservation: the part of apply's pool that decoded slots leave. `None` without a limit.
    pub fn first_allowance_bytes(&self) -> Option<usize> {
        self.plan()
            .limit_bytes
            .map(|_| self.capacity(Pool::Apply) / 4 * 3)
    }

    /// Reserves at least `bytes` beyond the first allowance, and more if that is free, since apply stops counting at the allowance.
    ///
    /// # Errors
    /// If the node is too small, or other work holds the memory for longer than [`WAIT`].
    pub async fn admit_to_apply(
        &self,
        bytes: usize,
        request_bytes: usize,
    ) -> Result<Reservation, MemoryError> {
        self.admit_beside_own(bytes, request_bytes, 0).await
    }

    /// Like [`MemoryBudget::admit_to_apply`], for a request that holds `own_bytes` beyond [`shared_bytes`]. Waiting never frees those.
    ///
    /// # Errors
    /// The same.
    pub async fn admit_beside_own(
        &self,
        bytes: usize,
        request_bytes: usize,
        own_bytes: usize,
    ) -> Result<Reservation, MemoryError> {
        self.check(Pool::Apply, bytes + own_bytes)?;
        let (deadline, wanted) = (
            Instant::now() + WAIT,
            bytes + 2 * self.capacity(Pool::Apply),
        );
        // The turn has no deadline, like a place in the proposer's queue. It keeps new large requests out while others finish.
        let mut reservation = self.reserve(Pool::Apply, wanted).await;
        loop {
            self.measure(reservation.bytes);
            let spare = self.spare_bytes(request_bytes);
            if bytes + own_bytes <= self.available_bytes()
                && spare + own_bytes >= self.awaited_bytes(bytes + own_bytes)
                && self.backlogs_fit()
            {
                reservation.record(spare.clamp(bytes, wanted));
                self.0.granted_bytes.fetch_add(reservation.bytes, Relaxed);
                reservation.is_granted = true;
                return Ok(reservation);
            }
            if Instant::now() >= deadline {
                return Err(self.reject(Pool::Apply, MemoryError::Busy));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// The reservation for the part of a committed write's allowance that exceeds this node's first allowance.
    pub fn enlarged_bytes(&self, allowance_bytes: usize) -> Option<usize> {
        // Allowances are rounded up.
        allowance_bytes
            .checked_sub(self.first_allowance_bytes()?)
            .filter(|bytes| *bytes > SMALL_BYTES)
            .map(with_margin)
    }

    /// Reserves memory for a committed write. Keeps new large requests out, waits for those that have begun, and then ends them.
    pub async fn reserve_committed(&self, bytes: usize, command_bytes: usize) -> Committed {
        let committed: Committed = self.mark_committed(bytes);
        if !self.await_spare(bytes, command_bytes, COMMITTED_WAIT).await
            && self.disconnecting_helps(bytes, command_bytes)
        {
            tracing::warn!(
                bytes,
                "closing connections to free memory for a committed write"
            );
            self.disconnect_clients();
            // What remains then is the node's own work, which can be waiting for apply.
            self.await_spare(bytes, command_bytes, WAIT).await;
        }
        committed
    }

    /// Takes no turn in the pool, because that turn could belong to a later write, which waits for this one.
    pub(super) fn mark_committed(&self, bytes: usize) -> Committed {
        self.0.committed_bytes.store(bytes, Relaxed);
        Committed(self.clone())
    }

    /// Reserves memory for a large entry of another region, in turn with enlarged allowances. Keeps new large requests out, and waits
    /// up to [`WAIT`] for those that have begun. Cancel-safe.
    pub async fn reserve_replicated(&self, bytes: usize) -> Reservation {
        let mut reservation: Reservation = tokio::select! {
            biased;
            reservation = self.reserve(Pool::Apply, bytes) => reservation,
            () = self.until_turn_awaits_votes() => self.charge(Pool::Apply, bytes),
        };
        let turn = Arc::clone(&self.0.entry_turn).acquire_owned().await;
        reservation.entry_turn = turn.ok().map(Box::new);
        self.await_spare(bytes, 0, WAIT).await;
        // A write can outlive its proposer's turn. The entry could not be applied before that write anyway.
        while self.0.committed_bytes.load(Relaxed) > 0 {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        reservation
    }

    /// Lets large entries overtake an enlarged write while that write is not being applied.
    pub fn awaiting_votes(&self) -> AwaitingVotes {
        self.0.awaiting_votes.fetch_add(1, Relaxed);
        AwaitingVotes(self.clone())
    }

    async fn until_turn_awaits_votes(&self) {
        let mut polls: usize = 0;
        while polls < IDLE_POLLS {
            tokio::time::sleep(POLL_INTERVAL).await;
            let is_idle: bool = self.0.awaiting_votes.load(Relaxed) > 0
                && self.0.committed_bytes.load(Relaxed) == 0;
            polls = if is_idle { polls + 1 } else { 0 };
        }
    }

    /// Like [`MemoryBudget::reserve`], but also waits while a write's allowance leaves too little. Cancel-safe.
    ///
    /// The pool's part for small reservations stays available.
    pub async fn reserve_beside_apply(&self, pool: Pool, bytes: usize) -> Reservation {
        loop {
            let reservation: Reservation = self.reserve(pool, bytes).await;
            if self.reserved_bytes(Pool::Apply) == 0
                || self.reserved_bytes(pool) <= self.capacity(pool) / 8
                || !self.is_exhausted(0)
            {
                return reservation;
            }
            drop(reservation);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether clients hold the missing memory, or more than the share of small requests.
    fn disconnecting_helps(&self, bytes: usize, command_bytes: usize) -> bool {
        let held: usize = self.reserved_bytes(Pool::Clients);
        self.spare_bytes(command_bytes).saturating_add(held) >= self.awaited_bytes(bytes)
            || held > self.plan().request_bytes_max() / 8
    }

    /// Whether the memory is free within `timeout`, or this node has already granted as much.
    async fn await_spare(&self, bytes: usize, command_bytes: usize, timeout: Duration) -> bool {
        let deadline: Instant = Instant::now() + timeout;
        while self.0.granted_bytes.load(Relaxed) + SMALL_BYTES < bytes
            && (self.spare_bytes(command_bytes) < self.awaited_bytes(bytes) || !self.backlogs_fit())
        {
            if Instant::now() >= deadline {
                return false;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        true
    }

    /// How much of a reservation must be spare. Small requests never drain, and have the last eighth of the limit.
    pub(super) fn awaited_bytes(&self, bytes: usize) -> usize {
        let small_bytes: usize = self.plan().request_bytes_max() / 8;
        bytes.min(self.available_bytes().saturating_sub(small_bytes))
    }

    /// What other work leaves to a write. Waiting for its own reservations would never end.
    fn spare_bytes(&self, request_bytes: usize) -> usize {
        let reserved =
            |pools: &[Pool]| -> usize { pools.iter().map(|pool| self.reserved_bytes(*pool)).sum() };
        let own: usize = shared_bytes(request_bytes);
        let others = reserved(&[Pool::Clients, Pool::Requests, Pool::Scripts]).saturating_sub(own)
            + reserved(&[Pool::Reads, Pool::Replication]);
        self.available_bytes().saturating_sub(others)
    }
}
