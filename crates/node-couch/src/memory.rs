//! Reserves the memory of design documents, view rows and the results of functions.

use atoll_node_data::memory::{Pool, Reservation};
use atoll_node_data::{Data, DataError};
use atoll_node_http::depth;

/// Ordinary queries stay below this size, so they work even when the budget is exhausted.
pub(super) const UNCOUNTED_BYTES: usize = 256 << 10;

/// For data that stays in memory while the request waits for its client, a worker or a read. Never waits.
pub(super) fn hold(data: &Data, bytes: usize) -> Result<Reservation, DataError> {
    let counted = bytes.saturating_sub(UNCOUNTED_BYTES);
    Ok(data.memory().admit_now(Pool::Clients, counted)?)
}

/// Changes what [`hold`] has reserved to cover `bytes` in total.
pub(super) fn resize(held: &mut Reservation, bytes: usize) -> Result<(), DataError> {
    Ok(held.resize_or_reject(bytes.saturating_sub(UNCOUNTED_BYTES))?)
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
