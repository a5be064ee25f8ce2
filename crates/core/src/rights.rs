//! Rights: how much each region may take from a Counter that stays at zero or above. See docs/develop/majority.md.
//!
//! A region's right is what it has added, plus what it was given, less what it has taken and given. All rights together are
//! the value, and nobody takes more than its own. After Balegas et al., "Extending Eventually Consistent Cloud Databases for
//! Enforcing Numeric Invariants" (2015).

mod pool;
mod quorum;
mod supply;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub use self::pool::PoolStep;
use self::pool::Reservation;
pub use self::quorum::Holders;
pub use self::supply::Supply;
use crate::entry::SlotWrite;
use crate::ids::RegionName;
use crate::level::Level;
use crate::member::Regions;
use crate::path::Path;
use crate::slot::Slot;

/// The first segment of the slots that count gifts: no field and no element has this name.
const GIFTS: &[u8] = b"\xFFgifts";
/// The account of what belongs to no region yet.
const POOL: &str = "";

/// The rights to one Counter, by the names of regions: a region that returns has the rights of its former life.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Rights {
    accounts: BTreeMap<String, i128>,
    /// Claims on the pool, which are no part of the value.
    reservations: BTreeMap<String, Reservation>,
}

/// Asks a region to put its rights in order, and to give some to another. Only nodes send it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Share {
    /// Who asks. It may be that region itself.
    pub with: RegionName,
    /// It gets half of what the region has, or this much if that is more.
    pub at_least: u64,
}

/// A request to move escrow shares.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Transfer {
    /// From one region to another.
    Share(Share),
    /// From the pool to the regions.
    Pool(PoolStep),
}

impl Rights {
    /// Of all slots of a key.
    #[must_use]
    pub fn of(slots: &[(Path, Slot)], members: &Regions) -> Rights {
        let mut rights = Rights::default();
        let account = |replica| members.name(replica).map_or(POOL, RegionName::as_str);
        for (path, Slot { counter, .. }) in slots {
            if path.is_root() {
                for sum in &counter.contributions {
                    rights.add(account(sum.replica), sum.total - sum.floor_total);
                }
                for repeat in counter.discounted() {
                    rights.add(account(repeat.replica), -repeat.delta);
                }
            } else if let [_, from, to] = &path.segments()[..] {
                rights.add(&String::from_utf8_lossy(from), -counter.value());
                rights.add(&String::from_utf8_lossy(to), counter.value());
            } else if let [_, _, region, total] = &path.segments()[..] {
                let region = String::from_utf8_lossy(region).into_owned();
                rights
                    .reservations
                    .entry(region)
                    .or_default()
                    .set(total, counter.value());
            }
        }
        rights
    }

    fn add(&mut self, account: &str, amount: i128) {
        *self.accounts.entry(account.to_owned()).or_default() += amount;
    }

    /// All of them together.
    #[must_use]
    pub fn value(&self) -> i128 {
        self.accounts.values().sum()
    }

    /// A region's.
    #[must_use]
    pub fn own(&self, region: &RegionName) -> i128 {
        self.accounts.get(region.as_str()).copied().unwrap_or(0)
    }

    /// What a region may take. That is nothing while anybody is below zero, as after a time without the minimum.
    #[must_use]
    pub fn spare(&self, region: &RegionName) -> i128 {
        match self.accounts.values().any(|right| *right < 0) {
            true => 0,
            false => self.own(region),
        }
    }

    /// The value without what others than these regions have, have reserved, or may inherit as the first of the `holders`.
    #[must_use]
    pub fn within(&self, regions: &[&RegionName], holders: &[&RegionName]) -> i128 {
        let has_heir = holders.first().is_some_and(|heir| regions.contains(heir));
        let is_within = |name: &str| is_among(name, regions) || (has_heir && name == POOL);
        let outside = self.accounts.iter().filter(|(name, _)| !is_within(name));
        let reserved = self.reserved_for(
            holders
                .iter()
                .copied()
                .filter(|it| has_heir && !regions.contains(it)),
        );
        self.value()
            - reserved.min(self.pool()).max(0)
            - outside.map(|(_, right)| right.max(&0)).sum::<i128>()
    }

    /// What region `me` writes when it is asked to share. The first of the `holders` inherits from all that are none, and deals
    /// that out among the `sellers`. Nothing is given while others lack something to zero.
    #[must_use]
    pub fn gifts(
        &self,
        me: &RegionName,
        holders: &[&RegionName],
        sellers: &[&RegionName],
        share: &Share,
        level: Level,
    ) -> Vec<SlotWrite> {
        let (mut gifts, mut own, name) = (Vec::new(), self.own(me), me.as_str());
        let is_heir = holders.first() == Some(&me);
        for (account, &right) in &self.accounts {
            let needs_quorum = account == POOL && level >= Level::ESCROW_QUORUM;
            if is_heir && !needs_quorum && right > 0 && !is_among(account, holders) {
                own += give(&mut gifts, account, name, right);
            }
        }
        for (account, &right) in &self.accounts {
            if right < 0 && account != name {
                own -= give(&mut gifts, name, account, own.min(-right));
            }
        }
        let inherited = own - self.own(me).max(0);
        own -= deal(&mut gifts, me, sellers, inherited);
        if share.with != *me {
            let amount = ((own + 1) / 2).max(share.at_least.into()).min(own);
            give(&mut gifts, name, share.with.as_str(), amount);
        }
        gifts
    }
}

/// Gives each of the `sellers` an equal part of an increment, so that all can sell when they are cut off.
#[must_use]
pub fn dealt(region: &RegionName, sellers: &[&RegionName], amount: i64) -> Vec<SlotWrite> {
    let mut gifts = Vec::new();
    deal(&mut gifts, region, sellers, amount.into());
    gifts
}

/// Makes an increment nobody's. Two regions may take one request, of which only one will count: neither may sell it. No
/// region ever sees more than one of them counted.
#[must_use]
pub fn pooled(region: &RegionName, amount: i64) -> Vec<SlotWrite> {
    let mut gifts = Vec::new();
    give(&mut gifts, region.as_str(), POOL, amount.into());
    gifts
}

/// Has a region owe what the majority takes. Otherwise it would come out of the pool, which an absent heir may have sold.
#[must_use]
pub fn charged(region: &RegionName, delta: i64) -> Vec<SlotWrite> {
    pooled(region, delta.saturating_neg())
}

/// The regions that may hold rights, in the order in which their names were first admitted. While removed regions are
/// `awaited` they are among them, since they may go on selling.
#[must_use]
pub fn holders(members: &Regions, awaited: bool) -> Vec<&RegionName> {
    let removed = members.removed_for_now().filter(|_| awaited);
    let all = Vec::from_iter(members.present().chain(removed).map(|one| &one.region));
    let mut holders = Vec::new();
    for (_, name) in members.iter() {
        if all.contains(&name) && !holders.contains(&name) {
            holders.push(name);
        }
    }
    holders
}

/// Whether a slot counts gifts. Readers see nothing of it.
#[must_use]
pub fn is_gift(path: &Path) -> bool {
    let rest = path.as_bytes().strip_prefix(GIFTS);
    rest.is_some_and(|rest| rest.starts_with(&[0, 1]))
}

fn is_among(account: &str, regions: &[&RegionName]) -> bool {
    regions.iter().any(|region| region.as_str() == account)
}

fn deal(gifts: &mut Vec<SlotWrite>, from: &RegionName, to: &[&RegionName], amount: i128) -> i128 {
    let part = amount / to.len().max(1) as i128;
    let others = to.iter().filter(|region| **region != from);
    others
        .map(|to| give(gifts, from.as_str(), to.as_str(), part))
        .sum()
}

/// Answers with what was given.
fn give(gifts: &mut Vec<SlotWrite>, from: &str, to: &str, amount: i128) -> i128 {
    let delta = i64::try_from(amount.max(0)).unwrap_or(i64::MAX);
    if delta > 0 {
        let path = Path::root().child(GIFTS).child(from.as_bytes());
        let path = path.child(to.as_bytes());
        gifts.push(SlotWrite::Add {
            path,
            delta,
            fraction: Default::default(),
        });
    }
    delta.into()
}
