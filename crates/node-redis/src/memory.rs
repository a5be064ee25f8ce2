//! Bounds what all connections hold together: commands that have not run, and answers that were not taken.

use std::collections::HashSet;

use bytes::Bytes;

use atoll_core::types::mixed::{Batch, Call};
use atoll_node_host::memory::{
    Backlog, MemoryBudget, MemoryError, Pool, Reservation, WRITE_COPIES, write_bytes,
};

use crate::socket::KEPT_BYTES;

/// So much is every connection's own: large ones never keep small ones out.
pub(crate) const UNCOUNTED_BYTES: usize = 64 << 10;
/// Of a command, or a transaction.
pub(crate) const REQUEST_BYTES_MAX: usize = 16 << 20;
/// What an argument takes beside its bytes.
pub(crate) const WORD_BYTES: usize = size_of::<Bytes>();
/// What an argument takes beyond that, outside the limits of requests: its allocation, and the copies of its list.
pub(crate) const WORD_COPIES_BYTES: usize = 96;
/// What a write takes for each key that it names: an intent in each copy of the request, and what the allowance omits. Measured.
const KEY_BYTES: usize = 2200;

/// What one connection holds.
pub(crate) struct Share(Reservation);

impl Share {
    pub(crate) fn new(budget: &MemoryBudget) -> Share {
        Share(budget.empty(Pool::Clients))
    }

    /// A share for the messages that a subscriber has not read.
    pub(crate) fn unread(budget: &MemoryBudget) -> Share {
        Share(budget.charge_backlog(Backlog::Unread, 0))
    }

    /// Fails if the share has grown and the node lacks the memory.
    pub(crate) fn hold(&mut self, bytes: usize) -> Result<(), MemoryError> {
        self.0
            .resize_or_reject(bytes.saturating_sub(UNCOUNTED_BYTES))
    }

    pub(crate) fn release(&mut self) {
        self.0.try_resize(0);
    }
}

/// The output buffer of a subscriber.
pub(crate) struct SubscriberOutput {
    share: Share,
    /// What the share leaves uncounted. One publisher can fill that much in all subscribers at once.
    first: Reservation,
}

impl SubscriberOutput {
    pub(crate) fn new(budget: &MemoryBudget) -> SubscriberOutput {
        SubscriberOutput {
            share: Share::unread(budget),
            first: budget.charge_backlog(Backlog::Unread, 0),
        }
    }

    /// Fails like [`Share::hold`].
    pub(crate) fn hold(&mut self, bytes: usize) -> Result<(), MemoryError> {
        self.first
            .recharge(bytes.min(UNCOUNTED_BYTES).saturating_sub(KEPT_BYTES));
        self.share.hold(bytes)
    }
}

/// Waits for the memory of the arguments of scripts, whose writes are admitted separately.
pub(crate) async fn admit_write(
    budget: &MemoryBudget,
    batch: &Batch,
) -> Result<Option<Reservation>, MemoryError> {
    let bytes: usize = batch_bytes(batch);
    if bytes <= UNCOUNTED_BYTES {
        return Ok(None);
    }
    let (needed, outer_bytes) = (WRITE_COPIES * bytes, connection_bytes(batch));
    admit(Pool::Requests, budget, needed, outer_bytes).await
}

/// Waits for the memory to log and apply a batch, with `probe_bytes` of arguments that will be added to it.
/// The request already holds `outer_bytes`.
pub(crate) async fn admit_write_from(
    pool: Pool,
    budget: &MemoryBudget,
    batch: &Batch,
    probe_bytes: usize,
    outer_bytes: usize,
) -> Result<Option<Reservation>, MemoryError> {
    let bytes: usize = batch_bytes(batch) + probe_bytes;
    if bytes <= UNCOUNTED_BYTES {
        return Ok(None);
    }
    let keys: usize = HashSet::<&Bytes>::from_iter(batch.calls.iter().flat_map(Call::keys)).len();
    let needed: usize = write_bytes(bytes) + KEY_BYTES * (keys + batch.watched.len());
    admit(pool, budget, needed, outer_bytes).await
}

async fn admit(
    pool: Pool,
    budget: &MemoryBudget,
    bytes: usize,
    outer_bytes: usize,
) -> Result<Option<Reservation>, MemoryError> {
    // No retry would free the request's own memory.
    budget.check(pool, bytes + outer_bytes)?;
    Box::pin(budget.admit(pool, bytes)).await.map(Some)
}

/// What the connection has reserved for a batch.
pub(crate) fn connection_bytes(batch: &Batch) -> usize {
    let words: usize = batch.calls.iter().map(|call| call.arguments.len()).sum();
    batch_bytes(batch) + WORD_COPIES_BYTES * (words + batch.watched.len())
}

fn batch_bytes(batch: &Batch) -> usize {
    let arguments = batch.calls.iter().map(|call| bytes_of(&call.arguments));
    let watched = (batch.watched.iter()).map(|one| WORD_BYTES + one.root.key.as_bytes().len());
    arguments.chain(watched).sum()
}

pub(crate) fn bytes_of(words: &[Bytes]) -> usize {
    words.iter().map(|word| WORD_BYTES + word.len()).sum()
}
