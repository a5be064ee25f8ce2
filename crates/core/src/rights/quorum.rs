//! The regions that hold escrow shares, and which of them suffice to distribute the pool.

use super::holders;
use crate::awaited::Awaited;
use crate::ids::RegionName;
use crate::member::Member;
use crate::version_vector::VersionVector;

/// The regions that may hold shares, in order of admission.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holders {
    pub(super) all: Vec<RegionName>,
    pub(super) voters: Vec<RegionName>,
}

impl Holders {
    /// A joining region counts as a voter before it can vote, and a removed region until all members know of the removal. Quorums
    /// therefore overlap while regions disagree about the members. If half of the holders are removed, the first holder keeps its
    /// vote, because the removed side may be a quorum in its own view.
    #[must_use]
    pub fn new(awaited: &Awaited<'_>, stable: &VersionVector) -> Holders {
        let members = awaited.members;
        let is_being_removed =
            |member: &Member| member.removed_by.is_some_and(|by| !stable.covers(by));
        let may_rejoin = awaited.is_anybody() || members.members().any(is_being_removed);
        let all = Vec::from_iter(holders(members, may_rejoin).into_iter().cloned());
        let votes = |region: &&RegionName| {
            let mut incarnations = members.members().filter(|one| one.region == **region);
            incarnations.any(|one| !one.is_retired() || is_being_removed(one))
        };
        let mut voters = Vec::from_iter(all.iter().filter(votes).cloned());
        if 2 * voters.len() <= all.len() && voters.first() != all.first() {
            voters.insert(0, all[0].clone());
        }
        Holders { all, voters }
    }

    /// All holders. The first inherits the shares of departed regions.
    pub fn iter(&self) -> impl Iterator<Item = &RegionName> {
        self.all.iter()
    }

    /// Whether these regions are more than half of the voters, or exactly half including the first.
    #[must_use]
    pub fn is_quorum(&self, regions: &[impl AsRef<str>]) -> bool {
        let is_in = |voter: &RegionName| regions.iter().any(|it| it.as_ref() == voter.as_str());
        let votes = self.voters.iter().filter(|voter| is_in(voter)).count();
        2 * votes + usize::from(self.voters.first().is_some_and(is_in)) > self.voters.len()
    }
}
