//! Reads the running store for a restore's conditional writes.
//!
//! A deferred delete hides tombstones that a precondition's fingerprint includes, so the restore's write would fail.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::Reason;
use atoll_core::CollectionName;
use atoll_node_region::backup::jobs::Failure;
use atoll_store::StoreError;
use atoll_store::engine::Read;
use atoll_store::records::deferred;

use crate::Data;
use crate::metered::{Meter, Retains};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const ATTEMPTS_MAX: usize = 6000;

/// Runs `work` on a snapshot in which the collection has no deferred delete.
pub(super) async fn read<T: Send + 'static>(
    data: &Data,
    collection: &CollectionName,
    retains: Retains,
    work: impl Fn(&dyn Read, &Meter) -> Result<T, StoreError> + Send + Sync + 'static,
) -> Result<T, Failure> {
    Box::pin(read_with_log(data, collection, retains, None, work)).await
}

/// Like [`read`], for `work` that also loads the log from the arrival index `log_from`.
pub(super) async fn read_with_log<T: Send + 'static>(
    data: &Data,
    collection: &CollectionName,
    retains: Retains,
    log_from: Option<u64>,
    work: impl Fn(&dyn Read, &Meter) -> Result<T, StoreError> + Send + Sync + 'static,
) -> Result<T, Failure> {
    let work = Arc::new(work);
    for _ in 0..ATTEMPTS_MAX {
        let (work, name) = (Arc::clone(&work), collection.clone());
        let turn = match log_from {
            Some(from) => data.node().raft().reading_turn(from).await,
            None => None,
        };
        let attempt = data.read_for_job(retains, move |live, meter| {
            if deferred::exist_in(live, &name)? {
                return Ok(None);
            }
            work(live, meter).map(Some)
        });
        let found: Option<T> = attempt.await.map_err(|error| {
            let cause = std::error::Error::source(&error)
                .map_or_else(|| error.to_string(), ToString::to_string);
            Failure::new(error.reason(), cause)
        })?;
        // A deferred delete needs commits, for which the holder of a turn must not wait.
        drop(turn);
        if let Some(found) = found {
            return Ok(found);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let why = format!(
        "large keys of {collection} are still being deleted; check the free disk space, then repeat the request"
    );
    Err(Failure::new(Reason::StorageFailed, why))
}
