//! How the group stands, for those who wait for it or show it.

use openraft::rt::WatchReceiver as _;
use openraft::type_config::alias::WatchReceiverOf;

use super::{Group, TypeConfig};
use atoll_node_host::telemetry::RaftGauge;

/// Wakes whoever waits for the group.
pub trait Changes: Send {
    /// Ends with the next change since this was made, or last asked; `false` once the group has stopped.
    fn next(&mut self) -> impl Future<Output = bool> + Send;
}

struct Watched<T: Send + Sync>(WatchReceiverOf<TypeConfig, T>);

impl<T: Send + Sync> Changes for Watched<T> {
    async fn next(&mut self) -> bool {
        self.0.changed().await.is_ok()
    }
}

impl Group {
    /// Also of what is applied.
    pub fn changes(&self) -> impl Changes + use<> {
        Watched(self.raft.metrics())
    }

    /// Of who leads, and who the nodes are.
    pub fn changes_of_roles(&self) -> impl Changes + use<> {
        Watched(self.raft.server_metrics())
    }

    pub fn gauge(&self) -> RaftGauge {
        // One that lost its majority goes on calling itself the leader, and takes no writes.
        let has_leader = self.has_leader();
        let leads = self.leads() && has_leader;
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let index = |id: Option<u64>| id.unwrap_or_default();
        let applied = metrics.last_applied.as_ref().map(|id| id.index);
        RaftGauge {
            leads,
            has_leader,
            nodes: metrics.membership_config.membership().nodes().count() as u64,
            term: metrics.current_term,
            unapplied: index(metrics.last_log_index).saturating_sub(index(applied)),
        }
    }
}
