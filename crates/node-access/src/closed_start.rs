//! Decides when a node that started with `access.closed` may disable authentication.
//!
//! Only a request from this node's lifetime counts. An older setting may come from an archive, an old volume or replicated history.
//! No clock is involved: after its start, the node learns where each region's log ends (the baseline), and obeys only later requests.

use std::collections::BTreeMap;

use atoll_core::ReplicaId;

use crate::records::LogPosition;

#[derive(Default)]
pub(crate) struct ClosedStart {
    baselines: BTreeMap<ReplicaId, u64>,
    /// The ignored requests that have been logged.
    logged: Vec<LogPosition>,
}

impl ClosedStart {
    pub(crate) fn lacks_baseline(&self, replica: ReplicaId) -> bool {
        !self.baselines.contains_key(&replica)
    }

    /// The first baseline stays, so that a request that has opened the node remains valid.
    pub(crate) fn set_baseline(&mut self, replica: ReplicaId, sequence: u64) {
        self.baselines.entry(replica).or_insert(sequence);
    }

    /// Whether the node is open, given the positions after which the current versions of the settings disabled authentication.
    pub(crate) fn observe(&mut self, requests: &[LogPosition]) -> bool {
        let is_open = requests.iter().any(|request| {
            let baseline = self.baselines.get(&ReplicaId(request.replica));
            baseline.is_some_and(|baseline| request.sequence >= *baseline)
        });
        if !is_open && requests.iter().any(|one| !self.logged.contains(one)) {
            tracing::warn!(
                "ignoring an `atoll access open` that may predate this node's start, because the configuration has `access.closed`; to disable authentication, run the command again or remove the setting"
            );
            self.logged = requests.to_vec();
        }
        is_open
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(replica: u64, sequence: u64) -> [LogPosition; 1] {
        [LogPosition { replica, sequence }]
    }

    #[test]
    fn only_a_request_after_the_baseline_opens_the_node() {
        let mut node = ClosedStart::default();
        assert!(!node.observe(&after(1, 6)));
        assert_eq!(node.logged, after(1, 6));
        node.set_baseline(ReplicaId(1), 7);
        assert!(!node.observe(&after(1, 6)));
        assert!(node.observe(&after(1, 7)));
        node.set_baseline(ReplicaId(1), 8);
        assert!(node.observe(&after(1, 7)));
        assert!(!node.observe(&[]));
    }

    #[test]
    fn late_history_of_a_restored_or_partitioned_region_does_not_open_the_node() {
        let mut node = ClosedStart::default();
        node.set_baseline(ReplicaId(1), 7);
        assert!(!node.observe(&after(2, 50)));
        node.set_baseline(ReplicaId(2), 90);
        assert!(!node.observe(&after(2, 89)));
        assert!(node.observe(&after(2, 90)));
    }
}
