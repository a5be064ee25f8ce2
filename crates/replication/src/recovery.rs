//! When a region begins anew, when it is given state, and when it returns what only it has.

use atoll_core::{Dot, MemberState, RegionName, ReplicaId, VersionVector};

use crate::hearing::Row;
use crate::membership::{Standing, is_admitted};

/// What a member says to a region that doubts its place in the store.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Report {
    /// The asking region was removed.
    pub is_removed: bool,
    /// What the member has.
    pub applied: VersionVector,
    /// What has left its log.
    pub gone: VersionVector,
}

/// Why a region begins anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The others have removed it, or let it go.
    Removed,
    /// It has lost entries of its own.
    RolledBack,
    /// It lacks entries that have left the log.
    BehindTheLog,
}

impl Report {
    /// Whether a region that has `applied` must begin anew. It gives up what it takes for `stable` unseen, so it listens
    /// only to a member that has all of that.
    #[must_use]
    pub fn cause(
        &self,
        applied: &VersionVector,
        stable: &VersionVector,
        is_rolled_back: bool,
    ) -> Option<Cause> {
        if !self.applied.covers_all(stable) {
            None
        } else if self.is_removed {
            Some(Cause::Removed)
        } else if is_rolled_back {
            Some(Cause::RolledBack)
        } else {
            (!applied.covers_all(&self.gone)).then_some(Cause::BehindTheLog)
        }
    }
}

impl Standing<'_> {
    /// Whether a region that joins may copy the state: all members know of it, so their logs keep what follows the copy.
    /// Its own former incarnation never will.
    #[must_use]
    pub fn gives_state(&self, target: ReplicaId, name: &RegionName) -> bool {
        let mut members = self
            .others()
            .filter(|member| is_admitted(member) && member.region != *name);
        self.members.state(target) == Some(MemberState::Joining)
            && members.all(|member| self.durable(member.replica).covers(Dot::new(target, 1)))
    }

    /// Whether all members but those of the `asking` region have what this one `had`, and were heard since it knew these `rows`.
    #[must_use]
    pub fn all_follow(
        &self,
        asking: &RegionName,
        had: &VersionVector,
        rows: Option<&[Row]>,
    ) -> bool {
        let now = self.knowledge.hearing();
        let beat = |rows: &[Row], region: &RegionName| {
            rows.iter()
                .find(|row| row.region == *region)
                .map(|row| row.beat)
        };
        let mut members = self
            .others()
            .filter(|member| is_admitted(member) && member.region != *asking);
        members.all(|member| {
            self.durable(member.replica).covers_all(had)
                && rows.is_none_or(|rows| beat(&now, &member.region) > beat(rows, &member.region))
        })
    }

    /// Whether all that any member holds of retired regions is here. An entry that returned earlier could come twice.
    #[must_use]
    pub fn has_all_of_the_retired(&self) -> bool {
        self.still_to_come().all(|member| !member.is_retired())
    }

    /// A member that is silent while another incarnation of its region is heard.
    #[must_use]
    pub fn replaced(&self, is_heard: impl Fn(ReplicaId) -> bool) -> Option<ReplicaId> {
        let lives = |name: &RegionName| {
            self.others()
                .any(|member| member.region == *name && is_heard(member.replica))
        };
        let mut others = self.others();
        others
            .find(|member| !is_heard(member.replica) && lives(&member.region))
            .map(|member| member.replica)
    }
}
