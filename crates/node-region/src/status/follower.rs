//! The consensus status on a Raft follower. Only the region's leader runs the links and the failure detector.

use std::time::Duration;

use atoll_api::http::{MajorityStatus, StatusWithChores};

use crate::node::LocalRegion;
use crate::remote::fetch;

const LEADER_TIMEOUT: Duration = Duration::from_millis(500);

/// The status for a client: a follower reports its leader's `majority`.
///
/// Requests from nodes must get [`LocalRegion::status_with_chores`], so that no request is passed on twice.
pub async fn status_for_client(node: &LocalRegion) -> StatusWithChores {
    let mut own = node.status_with_chores();
    if own.majority.is_some()
        && own.status.leads != Some(true)
        && node.raft.group.can_commit()
        && let Some(leader) = Box::pin(leader_status(node)).await
        && leader.status.leads == Some(true)
        && leader.status.replica == own.status.replica
    {
        own.majority = leader.majority;
    }
    own
}

async fn leader_status(node: &LocalRegion) -> Option<StatusWithChores> {
    let (_, leader) = node.raft.group.leader()?;
    fetch(
        &node.raft.region_nodes,
        &leader.address,
        "/v1/status",
        LEADER_TIMEOUT,
    )
    .await
    .ok()
}

/// What a follower reports without its leader's view.
pub(crate) fn unconfirmed(mut status: MajorityStatus) -> MajorityStatus {
    status.available = false;
    status
        .problem
        .get_or_insert_with(|| "this node has no status from the region's leader node".into());
    status
}
