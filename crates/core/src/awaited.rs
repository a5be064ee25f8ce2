//! What a store keeps for regions that were let go, and are expected back; from level 8 on. See docs/develop/retention.md.
//!
//! Their writes rest on what they had: the other fields of a Document, the other elements of a Set, an attachment. What is
//! swept, they cannot bring back: they do not know which parts of it others had deleted.

use crate::ids::{Dot, RegionName};
use crate::member::{Member, MemberState, Regions};
use crate::slot::Slot;
use crate::version_vector::VersionVector;

/// What regions that are expected back may have.
#[derive(Debug, Clone, Copy)]
pub struct Awaited<'a> {
    /// Covers all entries that the store had before every member knew of their removal. Empty while nobody is expected.
    pub known: &'a VersionVector,
    /// The members.
    pub members: &'a Regions,
}

impl Awaited<'_> {
    /// Whether anybody is expected.
    #[must_use]
    pub fn is_anybody(&self) -> bool {
        !self.known.is_empty()
    }

    /// Whether they may have an entry. Regions that were let go together have each other's.
    #[must_use]
    pub fn may_have(&self, dot: Dot) -> bool {
        self.is_anybody() && (self.known.covers(dot) || self.members.is_removed(dot.replica))
    }

    /// Whether they may know the object that a slot marks, or that a delete there hides.
    #[must_use]
    pub fn may_know_object(&self, slot: &Slot) -> bool {
        let mut births = slot
            .siblings
            .iter()
            .flat_map(|v| v.provenance.births.iter());
        births.any(|birth| self.may_have(birth))
    }

    /// Whether they may know anything of a slot. A sum does not tell when its parts were added.
    #[must_use]
    pub fn may_know(&self, slot: &Slot) -> bool {
        (self.is_anybody() && slot.counter.is_live())
            || slot.siblings.iter().any(|v| self.may_have(v.dot))
            || self.may_know_object(slot)
    }
}

impl Regions {
    /// Those that were removed in their absence, and have not joined again.
    pub fn removed_for_now(&self) -> impl Iterator<Item = &Member> {
        self.members().filter(|member| {
            member.removed_by.is_some() && self.replica(&member.region) == Some(member.replica)
        })
    }

    /// Whether entries may still return: a declared region is removed, or a region joins.
    #[must_use]
    pub fn awaits_entries(&self, is_declared: impl Fn(&RegionName) -> bool) -> bool {
        self.removed_for_now()
            .any(|member| is_declared(&member.region))
            || self
                .present()
                .any(|member| member.state == MemberState::Joining)
    }
}
