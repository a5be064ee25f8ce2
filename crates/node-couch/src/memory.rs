//! Reserves the memory of design documents, view rows and the results of functions.

use atoll_node_data::memory::{MemoryBudget, Pool, Reservation};
use atoll_node_data::{Data, DataError};
use atoll_node_http::depth;

/// Ordinary queries stay below this size, so they work even when the budget is exhausted.
pub(super) const UNCOUNTED_BYTES: usize = 256 << 10;

/// For data that stays in memory while the request waits for its client, a worker or a read. Never waits.
pub(super) fn hold(data: &Data, bytes: usize) -> Result<Reservation, DataError> {
    let counted = bytes.saturating_sub(UNCOUNTED_BYTES);
    Ok(data.memory().admit_now(Pool::Clients, counted)?)
}

/// Like [`hold`], for data whose size is known only as it is built.
pub(super) struct Growing {
    budget: MemoryBudget,
    held: Reservation,
    bytes: usize,
    other_bytes: usize,
}

impl Growing {
    /// `other_bytes` is what the same request has reserved elsewhere, which no retry would free.
    pub(super) fn new(data: &Data, other_bytes: usize) -> Growing {
        Growing {
            budget: data.memory().clone(),
            held: data.memory().empty(Pool::Clients),
            bytes: 0,
            other_bytes,
        }
    }

    /// A buffer is copied when it grows, and the allocator keeps its earlier copies for a while.
    pub(super) fn add_to_buffer(&mut self, bytes: usize) -> Result<(), DataError> {
        self.add(4 * bytes)
    }

    /// Leaves as much again for the request's next worker. Without that memory, every retry would find the workers busy.
    pub(super) fn add_beside_worker(&mut self, bytes: usize) -> Result<(), DataError> {
        self.other_bytes += bytes;
        self.add(bytes)
    }

    pub(super) fn add(&mut self, bytes: usize) -> Result<(), DataError> {
        self.bytes += bytes;
        let counted = self.bytes.saturating_sub(UNCOUNTED_BYTES);
        if counted > self.held.bytes() {
            let total: usize = counted + self.other_bytes;
            self.budget.check(Pool::Clients, total)?;
            if let Err(busy) = self.held.resize_or_reject(counted) {
                // Free memory runs out shortly before the limit, where a retry would fail too.
                self.budget.check(Pool::Clients, total + counted / 3)?;
                return Err(busy.into());
            }
        }
        Ok(())
    }
}

/// Waits for the memory that `work` uses temporarily, and runs it without blocking other requests.
pub(super) async fn compute<T>(
    data: &Data,
    bytes: usize,
    work: impl FnOnce() -> T,
) -> Result<T, DataError> {
    let counted = bytes.saturating_sub(UNCOUNTED_BYTES);
    let _memory = data.memory().admit(Pool::Reads, counted).await?;
    Ok(data.work().run_sized(counted, work))
}

/// Estimates the memory of all `texts` as parsed JSON.
pub(super) fn tree_bytes<'a>(texts: impl IntoIterator<Item = &'a String>) -> usize {
    texts
        .into_iter()
        .map(|text| depth::tree_bytes(text.as_bytes()))
        .sum()
}
