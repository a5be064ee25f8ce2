//! Write concerns: which regions count, and which of them have a write.
//!
//! The store's log says who its members are, not the file that the node began with. One that joins does not count
//! before it is admitted: it may take hours, and `all` is not to fail meanwhile.

use atoll_api::http::WriteConcern;
use atoll_core::member::Regions;
use atoll_core::{MemberState, RegionName, ReplicaId};

use super::MemberView;

/// The regions that write concerns count.
#[derive(Debug, PartialEq, Eq)]
pub struct Counted {
    members: Vec<ReplicaId>,
    /// Regions that the store was formed with and that have not announced themselves yet.
    unheard: usize,
}

impl Counted {
    fn of(members: &Regions, configured: impl Iterator<Item = RegionName>) -> Counted {
        let is_admitted = |state| matches!(state, MemberState::Active | MemberState::Draining);
        let admitted = members.members().filter(|member| is_admitted(member.state));
        Counted {
            members: admitted.map(|member| member.replica).collect(),
            unheard: configured
                .filter(|name| members.replica(name).is_none())
                .count(),
        }
    }

    /// Whether every region that the store was formed with has announced itself.
    pub(crate) fn is_whole(&self) -> bool {
        self.unheard == 0
    }

    /// How many there are: this one at least, also before it has announced itself.
    pub fn regions(&self) -> usize {
        (self.members.len() + self.unheard).max(1)
    }

    /// Those of `holders` that count, and whether they are enough.
    pub(crate) fn judge(
        &self,
        concern: WriteConcern,
        mut holders: Vec<ReplicaId>,
    ) -> (Vec<ReplicaId>, bool) {
        holders.retain(|replica| self.members.contains(replica));
        let is_met = holders.len() >= concern.regions_needed(self.regions());
        (holders, is_met)
    }
}

impl MemberView {
    /// The regions that write concerns count now.
    pub fn counted(&self) -> Counted {
        Counted::of(&self.raft.catalog().regions, self.host.configured_peers())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_core::member::MemberChange;

    use super::*;

    const CONCERNS: [WriteConcern; 4] = [
        WriteConcern::Region,
        WriteConcern::Regions(2),
        WriteConcern::Majority,
        WriteConcern::All,
    ];

    /// What is counted of members in these states, numbered from 1, by a node that was configured with `peers`.
    fn counted(states: &[(&str, MemberState)], peers: &[&str]) -> Counted {
        let mut members = Regions::default();
        for ((name, state), replica) in states.iter().zip(1..) {
            members.merge(&MemberChange {
                replica: ReplicaId(replica),
                region: name.parse().unwrap(),
                state: *state,
                revision: 0,
                last: 0,
            });
        }
        Counted::of(&members, peers.iter().map(|name| name.parse().unwrap()))
    }

    fn met(counted: &Counted, holders: &[u64]) -> [bool; 4] {
        let holders = || holders.iter().copied().map(ReplicaId).collect();
        CONCERNS.map(|concern| counted.judge(concern, holders()).1)
    }

    /// Caught: the regions of the node's file counted, which began as eu alone.
    #[test]
    fn regions_that_joined_count() {
        use MemberState::Active;
        let three = counted(&[("eu", Active), ("us", Active), ("ap", Active)], &[]);
        assert_eq!(met(&three, &[1]), [true, false, false, false]);
        assert_eq!(met(&three, &[1, 3]), [true, true, true, false]);
        assert_eq!(met(&three, &[1, 2, 3]), [true; 4]);
    }

    /// Caught: `all` that waits for a region for ever which has left, or for hours for one that joins.
    #[test]
    fn regions_that_left_or_are_on_their_way_do_not_count() {
        use MemberState::{Active, Joining, Retired};
        let states = [("eu", Active), ("us", Retired), ("ap", Joining)];
        let one = counted(&states, &["us", "ap"]);
        assert_eq!((one.regions(), one.is_whole()), (1, true));
        assert_eq!(met(&one, &[1]), [true, false, true, true]);
        assert_eq!(met(&one, &[1, 2, 3]), [true, false, true, true]);
    }

    /// Caught: a region that began, and refused every write for a concern that could never be met.
    #[test]
    fn a_region_counts_itself_before_it_has_announced_itself() {
        assert_eq!(counted(&[], &[]).regions(), 1);
    }

    #[test]
    fn regions_of_the_file_count_before_they_are_heard_of() {
        let two = counted(&[("eu", MemberState::Active)], &["us"]);
        assert_eq!((two.regions(), two.is_whole()), (2, false));
        assert_eq!(met(&two, &[1]), [true, false, false, false]);
    }
}
