//! Decides how much of an escrow counter a region can obtain, and from which regions.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::{Holders, POOL, Rights};
use crate::ids::RegionName;
use crate::level::Level;

/// One region's view of the regions that can supply shares.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Supply {
    /// The region itself.
    pub me: RegionName,
    /// All holders.
    pub holders: Holders,
    /// The holders that are evicted, or known to be unreachable. A region that is only slow is not among them.
    pub unreachable: Vec<RegionName>,
    /// The store's feature level.
    pub level: Level,
}

impl Supply {
    /// The holders that can be asked, including this region.
    pub fn reachable(&self) -> impl Iterator<Item = &RegionName> {
        self.holders
            .iter()
            .filter(|region| !self.unreachable.contains(region))
    }

    /// Whether the reachable regions can distribute the pool.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.holders
            .is_quorum(&Vec::from_iter(self.reachable().map(RegionName::as_str)))
    }

    /// The part of the value that cannot be sold here until an unreachable region returns.
    #[must_use]
    pub fn stranded(&self, rights: &Rights) -> i128 {
        let shares: i128 = self
            .unreachable
            .iter()
            .map(|region| self.controlled_by(rights, region))
            .sum();
        let pool = if self.level < Level::ESCROW_QUORUM {
            0
        } else if self.has_quorum() {
            rights
                .reserved_for(self.unreachable.iter())
                .min(rights.pool())
        } else {
            rights.pool()
        };
        (shares + pool.max(0)).min(rights.value()).max(0)
    }

    /// The regions to ask, and for how much, so that this region can spend `wanted`. The region asks itself for what it must first
    /// inherit, settle or repay. `doubtful` regions are asked, but are not expected to give anything.
    #[must_use]
    pub fn requests(
        &self,
        rights: &Rights,
        wanted: i128,
        doubtful: &BTreeSet<RegionName>,
    ) -> Vec<(RegionName, u64)> {
        let debts: i128 = rights.accounts.values().map(|it| (-it).max(0)).sum();
        let own = rights.own(&self.me).max(0);
        let mut offers = Vec::from_iter(
            self.reachable()
                .map(|region| (region, self.offer(rights, region))),
        );
        offers.sort_by_key(|(region, offer)| (**region != self.me, Reverse(*offer)));
        let (mut missing, mut requests) = (wanted + debts - own, Vec::new());
        for (region, offer) in offers {
            let is_me = *region == self.me;
            let offer = if is_me { offer - own } else { offer };
            if offer.min(missing) > 0 || (is_me && debts.min(own) > 0) {
                let amount = if is_me { wanted + debts } else { missing };
                requests.push((region.clone(), amount.try_into().unwrap_or(u64::MAX)));
            }
            if !doubtful.contains(region) {
                missing -= offer;
            }
        }
        requests
    }

    fn offer(&self, rights: &Rights, region: &RegionName) -> i128 {
        let distributes = *region == self.me && self.level >= Level::ESCROW_QUORUM;
        let unreserved = if distributes {
            rights.unreserved(&self.holders)
        } else {
            0
        };
        self.controlled_by(rights, region) + rights.reserved(region) + unreserved
    }

    /// A region's share, and what the region can inherit without a quorum.
    fn controlled_by(&self, rights: &Rights, region: &RegionName) -> i128 {
        let is_heir = self.holders.iter().next() == Some(region);
        let controls = |account: &str| match account {
            POOL => is_heir && self.level < Level::ESCROW_QUORUM,
            _ => {
                account == region.as_str()
                    || (is_heir && self.holders.iter().all(|it| it.as_str() != account))
            }
        };
        let accounts = rights.accounts.iter().filter(|(name, _)| controls(name));
        accounts.map(|(_, amount)| amount.max(&0)).sum()
    }
}
