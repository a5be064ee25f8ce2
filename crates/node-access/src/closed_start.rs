//! Decides when a node that started with `access.closed` may disable authentication.
//!
//! Only a request from this node's lifetime counts. An older setting may come from an archive, an old volume or replayed history.
//! If a wrong clock leaves the order in doubt, the node keeps requiring authentication.

use std::collections::BTreeSet;

/// How far the clock of the node that accepted the request may be ahead of this node's clock.
const SKEW_MS_MAX: u64 = 5000;

pub(crate) struct ClosedStart {
    started_ms: u64,
    /// Request times that stay ignored, even when this node's clock reaches them. `None` until the stored settings are read.
    ignored_ms: Option<BTreeSet<u64>>,
}

impl ClosedStart {
    pub(crate) fn new(started_ms: u64) -> Self {
        Self {
            started_ms,
            ignored_ms: None,
        }
    }

    /// Whether the node is open, given the times at which the current versions of the settings disabled authentication.
    /// The first call receives the settings that the node started with.
    pub(crate) fn observe(&mut self, opened_ms: &[u64], now_ms: u64) -> bool {
        let ignored = self
            .ignored_ms
            .get_or_insert_with(|| opened_ms.iter().copied().collect());
        let lifetime = self.started_ms..=now_ms.saturating_add(SKEW_MS_MAX);
        ignored.extend(opened_ms.iter().filter(|time| !lifetime.contains(*time)));
        opened_ms.iter().any(|time| !ignored.contains(time))
    }
}

#[cfg(test)]
mod tests {
    use super::ClosedStart;

    #[test]
    fn a_setting_on_the_disk_never_opens_the_node() {
        let mut node = ClosedStart::new(1000);
        assert!(!node.observe(&[1001], 1002));
        assert!(!node.observe(&[1001], 9000));
        assert!(node.observe(&[9500], 9400));
    }

    #[test]
    fn a_restored_setting_does_not_open_a_node_with_a_correct_or_slow_clock() {
        let mut node = ClosedStart::new(1000);
        assert!(!node.observe(&[], 1000));
        assert!(!node.observe(&[999], 2000));
        assert!(!node.observe(&[3_600_000], 2000));
        assert!(!node.observe(&[3_600_000], 7_200_000));
        assert!(node.observe(&[7_200_001], 7_200_002));
    }
}
