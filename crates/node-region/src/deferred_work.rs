//! The leader's tasks that finish the deletes of large keys, and index backlogs. See large-keys.md and rules.md in docs/develop.

use std::sync::Arc;
use std::time::Duration;

use atoll_node_host::chores;
use atoll_store::StoreError;
use atoll_store::command::Upkeep;
use atoll_store::engine::Read;
use atoll_store::records::{backlog, deferred};

use crate::node::LocalRegion;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn finish_deletes(inner: Arc<LocalRegion>) {
    // Tombstones take space, so they stop where a client's delete would.
    let has_room = || inner.raft.has_reserve();
    drive(&inner, Upkeep::ContinueDeletes, deferred::exist, has_room).await;
}

pub(crate) async fn finish_backlogs(inner: Arc<LocalRegion>) {
    // Steps can free the rows of deleted keys. They can also add rows, so they leave some of the reserve to deletes.
    let has_room = || inner.raft.has_reserve_quarters(3);
    drive(&inner, Upkeep::ContinueBacklog, backlog::exists, has_room).await;
}

/// Proposes one step at a time, so that other writes run in between.
async fn drive(
    inner: &LocalRegion,
    step: Upkeep,
    has_work: fn(&dyn Read) -> Result<bool, StoreError>,
    has_room: impl Fn() -> bool,
) {
    loop {
        chores::rest(POLL_INTERVAL).await;
        if !inner.raft.group.leads() {
            continue;
        }
        let mut has_more = has_work(&*inner.raft.engine)
            .inspect_err(|why| chores::failed(why))
            .unwrap_or(false);
        while has_more && inner.raft.group.leads() {
            if let Some(full) = inner.raft.full_disk()
                && !has_room()
            {
                chores::failed(full);
                break;
            }
            let result = inner.raft.propose_upkeep(step.clone()).await;
            has_more = result
                .inspect_err(|why| chores::failed(why))
                .unwrap_or(false);
        }
    }
}
