//! Measures which regions commit one entry about as fast as a quorum does.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use atoll_core::{Dot, ReplicaId};

use super::Observation;

/// The grace of a leader that lacks the probe is not shortened below this.
const SHORTENED_GRACE_MIN: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Probe {
    dot: Dot,
    began: Duration,
    polled: Duration,
    /// The probe is not cut short before this time.
    settles_at: Duration,
    quorum_after: Option<Duration>,
    /// The leader's last entry when it acknowledged the probe.
    leader_entry: Option<Dot>,
}

pub(super) struct ProbeResult {
    pub(super) dot: Dot,
    pub(super) quorum_after: Duration,
    pub(super) quorum_at: Duration,
    /// The leader's last entry when it acknowledged the probe, if it did.
    pub(super) leader_entry: Option<Dot>,
    /// The regions that met the deadline. They include a quorum.
    pub(super) responsive: BTreeSet<ReplicaId>,
}

impl Probe {
    pub(super) fn new(dot: Dot, began: Duration) -> Self {
        Probe {
            dot,
            began,
            polled: began,
            settles_at: began,
            quorum_after: None,
            leader_entry: None,
        }
    }

    pub(super) fn dot(&self) -> Dot {
        self.dot
    }

    /// After a quorum has acknowledged, the others get twice as long again, within the bounds of `margin`.
    /// The lower bound is halved if this region `has_timeouts`.
    /// If earlier probes show that the leader `has_stopped`, the quorum alone ends the probe.
    pub(super) fn poll(
        &mut self,
        seen: &Observation<'_>,
        leader: ReplicaId,
        margin: &RangeInclusive<Duration>,
        has_stopped: bool,
        has_timeouts: bool,
    ) -> Option<ProbeResult> {
        // If this process was paused, acknowledgements may still be in its sockets.
        if seen.now > self.polled + *margin.start() {
            self.quorum_after = None;
            self.settles_at = seen.now + *margin.start();
        }
        self.polled = seen.now;
        let has_acknowledged =
            |one: &ReplicaId| *one == seen.me() || seen.knowledge.has_safely(*one, self.dot);
        let mut responsive: BTreeSet<_> = seen
            .reachable
            .iter()
            .copied()
            .filter(has_acknowledged)
            .collect();
        let is_complete = responsive == *seen.reachable;
        if self.leader_keeps_up(seen, leader) {
            responsive.insert(leader);
        }
        if !seen.is_quorum(&responsive) {
            return None;
        }
        let elapsed = seen.now.saturating_sub(self.began);
        let quorum_after = *self.quorum_after.get_or_insert(elapsed);
        let mut grace = (quorum_after * 2).min(*margin.end());
        // Half of the upper bound is for the probe to reach the leader, and half for the leader's entries to reach a quorum.
        if !seen.has(leader, self.dot) {
            grace = grace.min((*margin.end() / 2).max(SHORTENED_GRACE_MIN));
        }
        // A request takes two round trips to the leader, so half of the margin can be enough to make it time out.
        let grace_min = match has_timeouts {
            true => *margin.start() / 2,
            false => *margin.start(),
        };
        let has_ended = match is_complete {
            true => {
                responsive.contains(&leader) || elapsed >= quorum_after + grace.min(*margin.start())
            }
            false => elapsed >= quorum_after + grace.max(grace_min),
        };
        let is_cut_short = has_stopped && seen.now >= self.settles_at;
        (has_ended || is_cut_short).then_some(ProbeResult {
            dot: self.dot,
            quorum_after,
            quorum_at: self.began + quorum_after,
            leader_entry: self.leader_entry,
            responsive,
        })
    }

    /// Whether the leader has the probe, and a quorum has what the leader had written by then. That quorum need not include
    /// this region, whose own link may be the slow one.
    fn leader_keeps_up(&mut self, seen: &Observation<'_>, leader: ReplicaId) -> bool {
        let Some(vector) = seen
            .knowledge
            .durable(leader)
            .filter(|vector| vector.covers(self.dot))
        else {
            return false;
        };
        let entry = *self
            .leader_entry
            .get_or_insert(Dot::new(leader, vector.get(leader)));
        seen.quorum_has(entry)
    }
}
