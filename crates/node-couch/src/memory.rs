//! Reserves the memory of documents, design documents, view rows and the results of functions.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use atoll_node_data::memory::{GrowingList, MemoryBudget, Pool, Reservation, WAIT};
use atoll_node_data::{Data, DataError, Database};
use atoll_node_http::depth;
use atoll_store::revisions::Reader;

/// Ordinary queries stay below this size, so they work even when the budget is exhausted.
pub(super) const UNCOUNTED_BYTES: usize = 256 << 10;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The memory of the page that a streamed response is sending. Drop each page before reading the next.
///
/// - The reservation passes from one page to the next, so a response that has started waits only for a larger page.
/// - A page that does not fit is discarded, and is read again once its memory is reserved.
/// - The request may hold other reservations of [`Pool::Clients`], so it must not join that pool's queue. It polls until a deadline.
pub(super) struct PageMemory {
    budget: MemoryBudget,
    held: Reservation,
    copies: usize,
    other_bytes: usize,
}

impl PageMemory {
    /// Reserves `copies` times the size of each page. `other_bytes` is as in [`Growing::new`].
    pub(super) fn new(data: &Data, copies: usize, other_bytes: usize) -> PageMemory {
        PageMemory {
            budget: data.memory().clone(),
            held: data.memory().empty(Pool::Clients),
            copies,
            other_bytes,
        }
    }

    /// Like [`Database::read`], where `read` returns a page and its size in bytes.
    pub(super) async fn read<T: Send + 'static>(
        &mut self,
        database: &Database,
        read: impl Fn(&Reader<'_>) -> Result<(T, usize), DataError> + Send + Sync + 'static,
    ) -> Result<T, DataError> {
        let read = Arc::new(read);
        loop {
            let attempt = Arc::clone(&read);
            let (page, bytes): (T, usize) = database.read(move |reader| attempt(reader)).await?;
            if let Some(page) = self.keep(page, bytes).await? {
                return Ok(page);
            }
        }
    }

    /// Reserves a page that has just been read. `None` if it had to wait, in which case the caller reads the page again.
    pub(super) async fn keep<T>(&mut self, page: T, bytes: usize) -> Result<Option<T>, DataError> {
        let counted: usize = (self.copies * bytes).saturating_sub(UNCOUNTED_BYTES);
        if self.held.resize_within_limit(counted, true).is_ok() {
            return Ok(Some(page));
        }
        drop(page);
        self.release();
        let total: usize = counted + self.other_bytes;
        self.budget.check(Pool::Clients, total)?;
        let deadline: Instant = Instant::now() + WAIT;
        while Instant::now() < deadline && self.held.resize_within_limit(counted, true).is_err() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.held.resize_or_reject(counted)?;
        Ok(None)
    }

    pub(super) fn release(&mut self) {
        self.held.try_resize(0);
    }

    /// The reservation together with `other_bytes`.
    pub(super) fn request_bytes(&self) -> usize {
        self.held.bytes() + self.other_bytes
    }
}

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

    /// For items that the request can discard, so that it learns its exact size.
    pub(super) fn list<T>(&mut self) -> GrowingList<'_, T> {
        GrowingList::new(&mut self.held, self.other_bytes)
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
        self.bytes = self.bytes.max(self.held.bytes()) + bytes;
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
