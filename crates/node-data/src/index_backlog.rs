//! Paces large batches while an index of their collection has a backlog. Each lookup reads the whole backlog, so it must stay short.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use atoll_core::CollectionName;
use atoll_store::records::backlog;

use super::Data;
use super::commit::Write;

/// A smaller batch adds few keys to a backlog, if any.
const PACED_OPERATIONS_MIN: usize = 50;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn is_paced(write: &Write) -> bool {
    write.request.intents.len() >= PACED_OPERATIONS_MIN
        && write.script.is_none()
        && !write.request.only_checks()
}

impl Data {
    /// Waits for at most half of the write's timeout. The write then proceeds in any case.
    pub(super) async fn wait_for_index_backlog(&self, write: &Write) {
        let intents = write.request.intents.iter();
        let collections: BTreeSet<&CollectionName> = intents.map(|one| &one.collection).collect();
        let has_backlog = |collection: &&CollectionName| {
            backlog::exists_in(&**self.node().engine(), collection).unwrap_or(false)
        };
        let deadline: Instant = Instant::now() + write.within / 2;
        while Instant::now() + POLL_INTERVAL <= deadline && collections.iter().any(has_backlog) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
