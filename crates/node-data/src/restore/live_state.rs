//! Reads the running store for a restore's conditional writes.

use atoll_node_region::backup::jobs::Failure;
use atoll_store::StoreError;
use atoll_store::engine::Read;

use crate::Data;
use crate::metered::{Meter, Retains};

/// Runs `work` on a snapshot.
pub(super) async fn read<T: Send + 'static>(
    data: &Data,
    retains: Retains,
    work: impl Fn(&dyn Read, &Meter) -> Result<T, StoreError> + Send + Sync + 'static,
) -> Result<T, Failure> {
    let found = Box::pin(data.read_for_job(retains, work)).await;
    found.map_err(|error| {
        let cause = std::error::Error::source(&error)
            .map_or_else(|| error.to_string(), ToString::to_string);
        Failure::new(error.reason(), cause)
    })
}

/// Like [`read`], for `work` that also loads the log from the arrival index `log_from`.
pub(super) async fn read_with_log<T: Send + 'static>(
    data: &Data,
    retains: Retains,
    log_from: u64,
    work: impl Fn(&dyn Read, &Meter) -> Result<T, StoreError> + Send + Sync + 'static,
) -> Result<T, Failure> {
    let _turn = Box::pin(data.node().raft().reading_turn(log_from)).await;
    read(data, retains, work).await
}
