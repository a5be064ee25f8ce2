//! Two sides of a cut that have removed each other, and which of them joins the other.

use std::cmp::Reverse;

use atoll_core::member::{Member, Regions};
use atoll_core::{ReplicaId, Timestamp, VersionVector};

use crate::membership::is_admitted;

/// Of two sides, the greater one stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Weight {
    /// How many regions it has.
    pub regions: u64,
    /// When the first of them was admitted, and which that is.
    pub first: Reverse<(Timestamp, ReplicaId)>,
}

/// One side, as one of its regions knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Side {
    /// Of its admitted members.
    pub weight: Weight,
    /// Whether all of them know of the removal. Until then, a region may count on both sides.
    pub is_settled: bool,
    /// What the region has.
    pub applied: VersionVector,
    /// What has left its log.
    pub gone: VersionVector,
}

impl Weight {
    /// Of these members, in their order.
    pub fn of<'a>(members: impl Iterator<Item = &'a Member>) -> Weight {
        let mut members = members.peekable();
        let first = members
            .peek()
            .map(|first| (first.announced_at.unwrap_or_default(), first.replica));
        Weight {
            first: Reverse(first.unwrap_or((Timestamp::default(), ReplicaId(0)))),
            regions: members.count() as u64,
        }
    }

    /// Of a store's admitted members.
    #[must_use]
    pub fn of_store(members: &Regions) -> Weight {
        Weight::of(members.present().filter(|member| is_admitted(member)))
    }
}

impl Side {
    /// Whether this side joins the other. Both come to the same answer, and only a side joins that can return all its writes.
    #[must_use]
    pub fn joins(&self, other: &Side) -> bool {
        self.is_settled
            && other.is_settled
            && self.can_return_to(other)
            && (self.weight < other.weight || !other.can_return_to(self))
    }

    /// Whether its log has all that the other lacks.
    #[must_use]
    pub fn can_return_to(&self, other: &Side) -> bool {
        other.applied.covers_all(&self.gone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A side that has written entries 1 to 9 of its own since the cut, and dropped so many of them.
    fn side(replica: u64, regions: u64, dropped: u64) -> Side {
        let own = |seq| VersionVector::from_iter([(ReplicaId(replica), seq)]);
        Side {
            weight: Weight {
                regions,
                first: Reverse((Timestamp(replica), ReplicaId(replica))),
            },
            is_settled: true,
            applied: own(9),
            gone: if dropped > 0 {
                own(dropped)
            } else {
                VersionVector::new()
            },
        }
    }

    #[test]
    fn at_most_one_side_joins_and_it_loses_nothing() {
        let unsettled = Side {
            is_settled: false,
            ..side(2, 1, 0)
        };
        for (first, second, expected) in [
            (side(1, 1, 0), side(2, 2, 0), [true, false]),
            (side(1, 1, 0), side(2, 1, 0), [false, true]),
            (side(1, 2, 5), side(2, 1, 0), [false, true]),
            (side(1, 2, 0), side(2, 1, 5), [true, false]),
            (side(1, 2, 5), side(2, 1, 5), [false, false]),
            (side(1, 2, 0), unsettled, [false, false]),
        ] {
            assert_eq!(
                [first.joins(&second), second.joins(&first)],
                expected,
                "{first:?} {second:?}"
            );
        }
    }
}
