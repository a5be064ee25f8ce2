//! When the store's level rises, and who is waited for until then.
//!
//! Every node makes an [`Offer`] to its leader. The leader puts the least of them into its region's [`Row`], which all
//! regions pass on. The level rises when every node knows the next one and has run for the roll-back window.
//!
//! The window is counted from each node's own start. So no timer is lost with a leader, no wall clock is trusted,
//! and a node that was rolled back and upgraded again while nobody could hear it starts from zero all the same.

use std::collections::BTreeMap;
use std::time::Duration;

use atoll_core::{Level, MemberState, RegionName};

use crate::hearing::Row;
use crate::membership::Standing;

/// Regions send a row every second at least; an older one may be from before a roll-back.
const ROW_COUNTS_FOR: Duration = Duration::from_secs(5);

/// What a node, or all nodes of a region, can go on to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Offer {
    /// The greatest level that the program knows.
    pub level: Level,
    /// For how long it has run.
    pub uptime: Duration,
    /// For how long it must be possible to put the last version back.
    pub window: Duration,
    /// The store began with this version, so there is none to put back.
    pub is_new: bool,
}

impl Offer {
    /// Stands for a program that knows no levels, and so offers nothing.
    pub const FIRST_RELEASE: Offer = Offer {
        level: Level::FIRST,
        uptime: Duration::ZERO,
        window: Duration::ZERO,
        is_new: false,
    };

    /// Stands for a node or region that is not heard. It holds the level, and says nothing about the store's past.
    pub const UNHEARD: Offer = Offer {
        is_new: true,
        ..Offer::FIRST_RELEASE
    };

    /// What both can go on to.
    #[must_use]
    pub fn meet(self, other: Offer) -> Offer {
        Offer {
            level: self.level.min(other.level),
            uptime: self.uptime.min(other.uptime),
            window: self.window.max(other.window),
            is_new: self.is_new && other.is_new,
        }
    }
}

/// What is next for the level.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next<Who> {
    /// These know no greater level, or are not heard.
    WaitFor(Vec<Who>),
    /// All know a greater one; so much of the roll-back window is left.
    Window(Duration),
    /// It rises to this.
    Raise(Level),
}

/// Decides upon the offers of all who must be asked, in a store at level `now`.
#[must_use]
pub fn next<Who: Clone>(now: Level, offers: &[(Who, Offer)]) -> Next<Who> {
    let all = offers.iter().map(|(_, offer)| *offer).reduce(Offer::meet);
    match all.filter(|all| all.level > now) {
        Some(all) if all.is_new || all.uptime >= all.window => Next::Raise(all.level),
        Some(all) => Next::Window(all.window.saturating_sub(all.uptime)),
        None => Next::WaitFor(behind(Level(now.0.saturating_add(1)), offers)),
    }
}

/// The nodes or regions that do not offer `level`.
#[must_use]
pub fn behind<Who: Clone>(level: Level, offers: &[(Who, Offer)]) -> Vec<Who> {
    let behind = offers.iter().filter(|(_, offer)| offer.level < level);
    behind.map(|(who, _)| who.clone()).collect()
}

/// The offers of regions, and whether they are current.
///
/// The last row of a dead region is passed on for ever, so to receive a row proves nothing; to see its beat grow does.
#[derive(Debug, Default)]
pub struct RegionOffers(BTreeMap<RegionName, Heard>);

#[derive(Debug)]
struct Heard {
    offer: Offer,
    beat: u64,
    changed_at: Duration,
    /// Rows that followed each other without a long pause.
    rows: u8,
}

impl RegionOffers {
    /// Notes the rows that are known `now`.
    pub fn note(&mut self, rows: &[Row], now: Duration) {
        for row in rows {
            let (changed_at, rows) = match self.0.get(&row.region) {
                Some(last) if last.beat == row.beat => (last.changed_at, last.rows),
                Some(last) if last.is_recent(now) => (now, last.rows.saturating_add(1)),
                Some(_) | None => (now, 1),
            };
            let heard = Heard {
                offer: row.offer.unwrap_or(Offer::FIRST_RELEASE),
                beat: row.beat,
                changed_at,
                rows,
            };
            self.0.insert(row.region.clone(), heard);
        }
    }

    /// What a region offers `now`. In a new store its first row counts: nothing is rolled back there.
    #[must_use]
    pub fn of(&self, region: &RegionName, now: Duration) -> Offer {
        let counts =
            |heard: &&Heard| heard.is_recent(now) && (heard.rows > 1 || heard.offer.is_new);
        let heard = self.0.get(region).filter(counts);
        heard.map_or(Offer::UNHEARD, |heard| heard.offer)
    }

    /// Whether no region is known to have run an earlier version.
    #[must_use]
    pub fn are_all_new(&self) -> bool {
        self.0.values().all(|heard| heard.offer.is_new)
    }
}

impl Heard {
    fn is_recent(&self, now: Duration) -> bool {
        now.saturating_sub(self.changed_at) <= ROW_COUNTS_FOR
    }
}

impl Standing<'_> {
    /// The offers of the other regions that the level depends on: members, and declared regions that have not
    /// announced themselves yet. A region that has left holds nothing, even while the topology names it.
    #[must_use]
    pub fn offers(&self, offers: &RegionOffers, now: Duration) -> BTreeMap<RegionName, Offer> {
        let declared: Vec<&RegionName> = match self.declared_topology {
            Some(agreed) => agreed
                .declared_topology
                .regions
                .iter()
                .map(|r| &r.name)
                .collect(),
            None => self.configured.iter().collect(),
        };
        let to_come = declared
            .into_iter()
            .filter(|name| self.members.replica(name).is_none())
            .map(|name| (name.clone(), Offer::UNHEARD));
        let members = self.members.present().filter(|m| m.replica != self.me);
        members
            .map(|member| (member.region.clone(), offers.of(&member.region, now)))
            .chain(to_come)
            .collect()
    }

    /// Whether this region proposes the level: the active member that was admitted first does. Should two do it, the
    /// second entry changes nothing.
    #[must_use]
    pub fn raises_the_level(&self) -> bool {
        let mut present = self.members.present();
        let first = present.find(|member| member.state == MemberState::Active);
        first.is_some_and(|first| first.replica == self.me)
    }
}

#[cfg(test)]
mod tests;
