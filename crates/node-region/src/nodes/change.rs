//! Changing who the nodes are. A change that has begun is ended, whoever asked for it and whoever leads: between its two
//! steps the region needs its old nodes and its new ones, and stands still when either have no majority.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedMutexGuard, oneshot};

use super::choice::Change;
use super::{LOOK_EVERY, NotChanged};
use crate::node::LocalRegion;
use atoll_node_raft::changing::NotMade;
use atoll_node_raft::watching::Changes as _;
use atoll_node_raft::write_error::WriteError;

/// How long a change waits for the one before.
const TURN_WITHIN: Duration = Duration::from_secs(5);

/// Whoever has it may change the nodes.
pub(crate) type Turn = OwnedMutexGuard<()>;

impl LocalRegion {
    /// Waits for the change that is under way, for a while.
    pub async fn turn(&self) -> Result<Turn, NotChanged> {
        let turn = self.wait_for_turn();
        let turn = tokio::time::timeout(TURN_WITHIN, turn).await;
        match turn {
            // One that was left half way is ended first.
            Ok(turn) if self.raft.group.changing().is_none() => Ok(turn),
            Ok(_) | Err(_) => Err(NotChanged::UnderWay),
        }
    }

    /// Waits without a timeout until this node makes no other change.
    pub async fn wait_for_turn(&self) -> Turn {
        Arc::clone(&self.membership).lock_owned().await
    }

    /// Changes the nodes, in a task of its own: whoever asked may go away.
    pub async fn change(&self, turn: Turn, change: Change) -> Result<(), NotChanged> {
        let (tell, told) = oneshot::channel();
        let group = self.raft.group.clone();
        self.host.tasks.spawn_until_stopped(async move {
            let changed = group.change(change).await;
            drop(turn);
            let _ = tell.send(changed);
        });
        let changed = told.await.map_err(|_| WriteError::Stopped)?;
        changed.map_err(|why| match why {
            NotMade::UnderWay => NotChanged::UnderWay,
            NotMade::Refused(refusal) => refusal.into(),
        })
    }
}

/// Ends the changes that another leader began, which died or was replaced before it could.
pub(crate) async fn end_what_was_begun(inner: Arc<LocalRegion>) {
    let group = &inner.raft.group;
    let mut changes = group.changes_of_roles();
    let left = || group.changing().filter(|_| group.leads());
    loop {
        if left().is_some() {
            // What this node began itself ends by itself, and gives its turn back then.
            let turn = inner.wait_for_turn().await;
            if let Some(changing) = left() {
                match group.end_change().await {
                    Ok(()) => tracing::warn!(
                        ?changing,
                        "cleaning up an interrupted node membership change"
                    ),
                    // Not before a majority of the old nodes and one of the new ones answer.
                    Err(_) => tokio::time::sleep(LOOK_EVERY).await,
                }
            }
            drop(turn);
        } else if !changes.next().await {
            return; // with the group
        }
    }
}
