//! Decides whether the region may originate entries now.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use atoll_core::intent::{Action, Intent, Rejection};
use atoll_core::{MemberState, revisions};
use atoll_node_host::host::Host;
use atoll_node_raft::write_error::WriteError;
use atoll_store::Request;

use crate::clock_check::ClockCheck;
use crate::member_view::MemberView;
use crate::raft_node::RaftNode;
use crate::rollback::RollbackCheck;

/// Admission control for writes. It has no state of its own.
pub struct Admission {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    members: Arc<MemberView>,
    rollback: Arc<RollbackCheck>,
    time: Arc<ClockCheck>,
}

impl Admission {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        members: &Arc<MemberView>,
        rollback: &Arc<RollbackCheck>,
        time: &Arc<ClockCheck>,
    ) -> Arc<Self> {
        Arc::new(Admission {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            members: Arc::clone(members),
            rollback: Arc::clone(rollback),
            time: Arc::clone(time),
        })
    }

    /// Whether the region may originate entries now.
    pub fn may_originate(&self) -> Result<(), WriteError> {
        self.may_originate_if(|| false)
    }

    /// The same for a request: one that only deletes is taken out of a full disk's reserve.
    pub fn may_write(&self, request: &Request) -> Result<(), WriteError> {
        let makes_room = || {
            let catalog = self.raft.catalog();
            let deletes = |intent: &Intent| {
                matches!(
                    intent.action,
                    Action::Delete | Action::Drop { .. } | Action::Check
                ) || (catalog.has_revisions(&intent.collection)
                    && revisions::makes_room(&intent.action))
            };
            let batch = atoll_core::types::mixed::Batch::of(&request.intents).unwrap_or_default();
            (request.intents.iter().all(deletes) || batch.is_some_and(|it| it.makes_room()))
                && self.raft.has_reserve()
        };
        self.may_originate_if(makes_room)?;
        // The shortest fields triple in size.
        if let Some(full) = self.raft.lacks_room_for(3 * request.size())
            && !makes_room()
        {
            return Err(WriteError::DiskFull(full));
        }
        self.raft.check_announced()
    }

    pub(crate) fn may_originate_if(
        &self,
        takes_reserve: impl FnOnce() -> bool,
    ) -> Result<(), WriteError> {
        if self.host.draining.load(Ordering::Relaxed) {
            return Err(WriteError::Draining);
        }
        let state = self.raft.catalog().regions.state(self.raft.replica());
        match state {
            Some(MemberState::Draining) => return Err(Rejection::Leaving.into()),
            Some(MemberState::Retired) => return Err(Rejection::Retired.into()),
            Some(MemberState::Joining) => return Err(Rejection::Joining.into()),
            None if self.raft.awaits_restore() => return Err(Rejection::Joining.into()),
            Some(MemberState::Active) | None => {}
        }
        self.members.takes_writes()?;
        self.rollback.check_rollback()?;
        self.raft.group.check_disk()?;
        if let Some(why) = self.raft.published.failed() {
            return Err(WriteError::Failed(why.to_string()));
        }
        if let Some(full) = self.raft.full_disk().filter(|_| !takes_reserve()) {
            return Err(WriteError::DiskFull(full));
        }
        match self.time.clock_off_by() {
            None => Ok(()),
            Some(by_ms) => Err(WriteError::ClockSkew {
                offset: Duration::from_millis(by_ms.unsigned_abs()),
                ahead: by_ms > 0,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    #[tokio::test]
    async fn a_full_disk_admits_only_deletes() {
        let eu = Fixture::new().await;
        let may_write = |action| {
            let intent = Intent::for_collection("pages".parse().unwrap(), action);
            eu.admission.may_write(&Request::new(vec![intent]))
        };
        assert_eq!(may_write(Action::Touch), Ok(()));
        eu.raft.set_full_disk(Some("full".into()));
        let full = WriteError::DiskFull("full".into());
        assert_eq!(may_write(Action::Touch), Err(full));
        assert_eq!(may_write(Action::Delete), Ok(()));
    }
}
