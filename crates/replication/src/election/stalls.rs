//! Finds the voters that are reachable, but do not acknowledge proposals or probes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use atoll_core::{Dot, ReplicaId};

use super::Observation;

/// For each voter that is behind: an entry that the voter lacks, and since when.
#[derive(Debug, Default)]
pub(super) struct Stalls(BTreeMap<ReplicaId, (Dot, Duration)>);

impl Stalls {
    pub(super) fn observe(&mut self, seen: &Observation<'_>, probe: Option<Dot>) {
        let mut voters = seen.agreement.electors(seen.members);
        voters.retain(|voter| *voter != seen.me() && seen.reachable.contains(voter));
        self.0
            .retain(|voter, (dot, _)| voters.contains(voter) && !seen.has(*voter, *dot));
        let proposal = seen.agreement.tip().map(|tip| tip.dot);
        for dot in proposal.into_iter().chain(probe) {
            for voter in voters.iter().filter(|voter| !seen.has(**voter, dot)) {
                self.0.entry(*voter).or_insert((dot, seen.now));
            }
        }
    }

    pub(super) fn overdue(&self, now: Duration, limit: Duration) -> BTreeSet<ReplicaId> {
        let overdue = self
            .0
            .iter()
            .filter(|(_, (_, since))| now >= *since + limit);
        overdue.map(|(voter, _)| *voter).collect()
    }
}
