//! Who may ask for what on the routes between regions, beyond what its certificate shows (`access`).

use atoll_core::{MemberState, RegionName, ReplicaId};

use super::MemberView;

/// A region that asks.
pub struct Visitor {
    pub region: RegionName,
    /// Unless its request does not say.
    pub replica: Option<ReplicaId>,
    /// Whether a person has paused its link from this region.
    pub is_paused: bool,
}

/// Whom a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenTo {
    /// It reads or writes data.
    Members,
    /// Also those that join, and those that have to learn that they were removed.
    AllRegions,
}

/// Why a visitor is turned away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TurnedAway {
    #[error("the replica id belongs to another region")]
    Foreign,
    #[error("the requesting region is not a member of the store")]
    NoMember,
    #[error("the links between the two regions are paused in both directions")]
    Paused,
    /// Only the leader knows which links are paused.
    #[error("this node is not the region's leader")]
    NotLeading,
}

impl MemberView {
    pub fn check_visitor(&self, visitor: &Visitor, open_to: OpenTo) -> Result<(), TurnedAway> {
        let catalog = self.raft.catalog();
        let members = &catalog.regions;
        let replica = visitor.replica.or_else(|| members.replica(&visitor.region));
        let member = replica.and_then(|replica| members.member(replica));
        if member.is_some_and(|member| member.region != visitor.region) {
            return Err(TurnedAway::Foreign);
        }
        let is_member = member.is_some_and(|member| {
            matches!(member.state, MemberState::Active | MemberState::Draining)
        });
        // Whoever has the certificate of a region that has left for good might come under a new replica id.
        let has_left = members
            .replica(&visitor.region)
            .is_some_and(|last| members.is_retired(last))
            && !self.is_declared(&catalog, &visitor.region);
        if (open_to == OpenTo::Members && !is_member) || (member.is_none() && has_left) {
            return Err(TurnedAway::NoMember);
        }
        if visitor.is_paused && !self.raft.group.leads() {
            return Err(TurnedAway::NotLeading);
        }
        if visitor.is_paused && self.board.is_paused(&visitor.region) {
            return Err(TurnedAway::Paused);
        }
        Ok(())
    }
}
