//! The leader's task that finishes the deletes of large keys. See docs/develop/large-keys.md.

use std::sync::Arc;
use std::time::Duration;

use atoll_node_host::chores;
use atoll_store::command::Upkeep;
use atoll_store::records::deferred;

use crate::node::LocalRegion;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Proposes one step at a time, so that other writes run in between.
pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    loop {
        chores::rest(POLL_INTERVAL).await;
        if !inner.raft.group.leads() {
            continue;
        }
        let exist = deferred::exist(&*inner.raft.engine);
        let mut has_more = exist
            .inspect_err(|why| chores::failed(why))
            .unwrap_or(false);
        while has_more && inner.raft.group.leads() {
            // Tombstones take space, so they stop where a client's delete would.
            if let Some(full) = inner.raft.full_disk()
                && !inner.raft.has_reserve()
            {
                chores::failed(full);
                break;
            }
            let step = inner.raft.propose_upkeep(Upkeep::ContinueDeletes).await;
            has_more = step.inspect_err(|why| chores::failed(why)).unwrap_or(false);
        }
    }
}
