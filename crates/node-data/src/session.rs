//! Waiting until the region has what a caller has seen.

use std::time::Duration;

use atoll_api::http::Vector;
use atoll_core::collection::Regions;
use atoll_core::{ReplicaId, VersionVector};
use atoll_store::Catalog;

use super::{Data, DataError};

impl Data {
    /// Waits until the region has all that was `seen`.
    pub async fn reach(&self, seen: &VersionVector, within: Duration) -> Result<(), DataError> {
        if self.node().vector().covers_all(seen) {
            return Ok(());
        }
        if self.node().raft().published.is_recovering() {
            return Err(DataError::Recovering);
        }
        let (catalog, has) = (self.node().catalog(), self.node().vector());
        let seen = seen
            .iter()
            .filter(|(origin, _)| !is_former_majority(&catalog, &has, *origin));
        let seen = still_counts(&catalog.regions, &seen.collect());
        let Err(missing) = Box::pin(self.node().raft().reach(&seen, within)).await else {
            return Ok(());
        };
        let missing = shown_vector(&self.node().catalog().regions, &missing);
        Err(DataError::NotReached { missing, within })
    }
}

/// Whether an origin is an earlier majority, which decides nothing more.
pub(crate) fn is_former_majority(
    catalog: &Catalog,
    applied: &VersionVector,
    origin: ReplicaId,
) -> bool {
    let current = catalog.agreement.decided.as_ref();
    origin.is_majority()
        && applied.get(origin) > 0
        && current.is_none_or(|it| it.round.scope.origin != origin)
}

/// `vector` without what was lost with regions that were removed: it comes to nobody any more, and somebody has accepted
/// that.
fn still_counts(regions: &Regions, vector: &VersionVector) -> VersionVector {
    let last = |replica| match regions.member(replica) {
        Some(member) if member.is_retired() => member.last,
        _ => u64::MAX,
    };
    vector
        .iter()
        .map(|(replica, seq)| (replica, seq.min(last(replica))))
        .collect()
}

/// A vector as people read it.
fn shown_vector(regions: &Regions, vector: &VersionVector) -> Vector {
    vector
        .iter()
        .map(|(replica, seq)| (regions.shown(replica), seq))
        .collect()
}

/// Regions as people read them.
pub(super) fn shown_regions(regions: &Regions, replicas: &[ReplicaId]) -> Vec<String> {
    replicas
        .iter()
        .map(|replica| regions.shown(*replica))
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_core::{MemberChange, MemberState};

    use super::*;

    /// Caught: a session that had seen what was lost with a removed region was refused everywhere, for ever.
    #[test]
    fn what_was_lost_with_a_removed_region_is_not_waited_for() {
        let mut regions = Regions::default();
        for (replica, state, last) in [(1, MemberState::Active, 0), (2, MemberState::Retired, 97)] {
            regions.merge(&MemberChange {
                replica: ReplicaId(replica),
                region: format!("r{replica}").parse().unwrap(),
                state,
                revision: 1,
                last,
            });
        }
        let seen = |seqs: [u64; 3]| -> VersionVector {
            let replicas = (1..).map(ReplicaId);
            replicas.zip(seqs).collect()
        };
        let counts = still_counts(&regions, &seen([100, 100, 100]));
        assert_eq!(counts, seen([100, 97, 100]));
        assert_eq!(still_counts(&regions, &seen([1, 96, 0])), seen([1, 96, 0]));
    }
}
