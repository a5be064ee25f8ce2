//! Distributes the pool: the part of an escrow counter that no region owns yet. See docs/develop/majority.md.
//!
//! Any region may reserve parts of the pool for any regions, so concurrent reservations can exceed the pool. A region settles its own
//! reservation after it has written the reservation to a quorum, and has then read from a quorum. It takes only what remains if all
//! other reservations are taken in full. Of any set of settlements, the last to start reading sees the reservations of all the
//! others, so together they never exceed the pool.

use serde::{Deserialize, Serialize};

use super::{GIFTS, Holders, POOL, Rights, give};
use crate::entry::SlotWrite;
use crate::ids::RegionName;
use crate::path::Path;

const RESERVATIONS: &[u8] = b"pool";
const OPENED: &[u8] = b"opened";
const CLOSED: &[u8] = b"closed";

/// A step in the distribution of one key's pool. The serialized form is stored in the Raft log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolStep {
    /// Reserves the unreserved amount in equal parts.
    Reserve {
        /// The beneficiaries. The first also gets the remainder.
        among: Vec<String>,
    },
    /// Asks another region for its version vector, and to settle its own reservation. Writes nothing.
    Sync,
    /// Turns the region's reservation into a share. The intent's context is the state that was written to a quorum.
    Settle {
        /// [`Rights::ever_reserved`] in that state.
        up_to: i128,
        /// The regions that received that state, and the regions that were read afterwards.
        quorums: [Vec<String>; 2],
    },
}

impl PoolStep {
    /// What region `me` writes for this step.
    #[must_use]
    pub fn writes(&self, rights: &Rights, me: &RegionName, holders: &Holders) -> Vec<SlotWrite> {
        match self {
            PoolStep::Reserve { among } => reserve(rights.unreserved(holders), among),
            PoolStep::Settle { up_to, quorums }
                if quorums.iter().all(|it| holders.is_quorum(it)) =>
            {
                rights.settlement(me, holders, *up_to)
            }
            PoolStep::Settle { .. } | PoolStep::Sync => Vec::new(),
        }
    }
}

/// One region's reservations. Both totals only grow, so a repeated or delayed settlement cannot take a later reservation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Reservation {
    opened: i128,
    /// Taken or released. Only the region itself adds to this total.
    closed: i128,
}

impl Reservation {
    pub(super) fn set(&mut self, total: &[u8], value: i128) {
        match total {
            OPENED => self.opened = value,
            _ => self.closed = value,
        }
    }

    pub(super) fn open(self) -> i128 {
        (self.opened - self.closed).max(0)
    }
}

impl Rights {
    /// The amount that a region has yet to settle.
    #[must_use]
    pub fn reserved(&self, region: &RegionName) -> i128 {
        self.reservation(region).open()
    }

    /// The sum of all reservations for a region, including the settled ones.
    #[must_use]
    pub fn ever_reserved(&self, region: &RegionName) -> i128 {
        self.reservation(region).opened
    }

    /// The part of the pool that is not reserved. The reservations of departed regions have lapsed.
    #[must_use]
    pub fn unreserved(&self, holders: &Holders) -> i128 {
        (self.pool() - self.reserved_for(holders.iter())).max(0)
    }

    /// Whether settling would take or release anything.
    #[must_use]
    pub fn can_settle(&self, me: &RegionName, holders: &Holders) -> bool {
        !self.settlement(me, holders, i128::MAX).is_empty()
    }

    /// A contested amount stays reserved for the earlier holder, which takes the amount once the later holders have released it.
    fn settlement(&self, me: &RegionName, holders: &Holders, up_to: i128) -> Vec<SlotWrite> {
        let Reservation { opened, closed } = self.reservation(me);
        let due = (opened.min(up_to) - closed).clamp(0, i64::MAX.into());
        let others = self.reserved_for(holders.iter().filter(|region| *region != me));
        let earlier = self.reserved_for(holders.iter().take_while(|region| *region != me));
        let mut writes = Vec::new();
        let taken = give(
            &mut writes,
            POOL,
            me.as_str(),
            due.min(self.pool() - others),
        );
        let released = due - (self.pool() - earlier).clamp(0, due);
        writes.extend(add(me.as_str(), CLOSED, taken + released));
        writes
    }

    pub(super) fn pool(&self) -> i128 {
        self.accounts.get(POOL).copied().unwrap_or(0)
    }

    pub(super) fn reserved_for<'a>(&self, regions: impl Iterator<Item = &'a RegionName>) -> i128 {
        regions.map(|region| self.reserved(region)).sum()
    }

    fn reservation(&self, region: &RegionName) -> Reservation {
        self.reservations
            .get(region.as_str())
            .copied()
            .unwrap_or_default()
    }
}

fn reserve(amount: i128, among: &[String]) -> Vec<SlotWrite> {
    let count = among.len().max(1) as i128;
    let mut remainder = amount % count;
    among
        .iter()
        .filter_map(|region| {
            add(
                region,
                OPENED,
                amount / count + std::mem::take(&mut remainder),
            )
        })
        .collect()
}

fn add(region: &str, total: &[u8], amount: i128) -> Option<SlotWrite> {
    (amount > 0).then(|| SlotWrite::Add {
        path: Path::root()
            .child(GIFTS)
            .child(RESERVATIONS)
            .child(region.as_bytes())
            .child(total),
        delta: amount.try_into().unwrap_or(i64::MAX),
        fraction: Default::default(),
    })
}
