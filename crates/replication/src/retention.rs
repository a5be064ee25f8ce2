//! What is old enough to leave the log, and when a silent region is let go.
//!
//! All ages are measured on the monotonic clock, from this node's start at the earliest. No wrong clock makes anything old.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use atoll_core::member::{Member, Regions};
use atoll_core::{Dot, MemberState, RegionName, ReplicaId, VersionVector};

use crate::hearing::Row;
use crate::membership::is_admitted;

/// Regions send a row every second at least.
const HEARD_WITHIN: Duration = Duration::from_secs(3);
/// A region counts once it has been heard for so long: by then it has passed on whom it hears.
const COUNTS_AFTER: Duration = Duration::from_secs(5);
/// No region is let go sooner. It is well above [`HEARD_WITHIN`], so of two that fall silent together neither counts.
pub const SILENCE_MIN: Duration = Duration::from_secs(10);

/// Since when entries have been stable.
#[derive(Debug, Default)]
pub struct Ages {
    old: VersionVector,
    younger: VecDeque<(Duration, VersionVector)>,
}

impl Ages {
    /// Notes what is stable `now`, and answers with what has been for `age`.
    pub fn note(&mut self, stable: &VersionVector, age: Duration, now: Duration) -> &VersionVector {
        if self.younger.back().map_or(&self.old, |(_, last)| last) != stable {
            self.younger.push_back((now, stable.clone()));
        }
        let aged = self
            .younger
            .partition_point(|(at, _)| now.saturating_sub(*at) >= age);
        if let Some((_, old)) = self.younger.drain(..aged).next_back() {
            self.old = old;
        }
        &self.old
    }
}

/// Which regions a leader hears, by any way: their rows change.
#[derive(Debug)]
pub struct Silence {
    began: Duration,
    regions: BTreeMap<RegionName, Heard>,
    stalled: BTreeMap<ReplicaId, Stalled>,
}

/// A member that lacks entries.
#[derive(Debug)]
struct Stalled {
    /// How many entries of others it has.
    taken: u64,
    since: Duration,
}

#[derive(Debug)]
struct Heard {
    beat: u64,
    /// Since when it is heard without a long pause.
    since: Duration,
    last: Duration,
}

impl Silence {
    /// Begins to listen.
    #[must_use]
    pub fn new(now: Duration) -> Self {
        Silence {
            began: now,
            regions: BTreeMap::new(),
            stalled: BTreeMap::new(),
        }
    }

    /// Notes the rows that are known, this region's among them: after its own process stood still it does not count at once.
    pub fn note(&mut self, rows: &[Row], now: Duration) {
        for row in rows {
            let first = Heard {
                beat: row.beat,
                since: now,
                last: now,
            };
            let heard = self.regions.entry(row.region.clone()).or_insert(first);
            if heard.beat != row.beat {
                if now.saturating_sub(heard.last) > HEARD_WITHIN {
                    heard.since = now;
                }
                (heard.beat, heard.last) = (row.beat, now);
            }
        }
    }

    /// Notes what a member `has`, and whether that lacks any of this region's entries, `mine`.
    pub fn note_taken(
        &mut self,
        member: ReplicaId,
        has: &VersionVector,
        mine: &VersionVector,
        now: Duration,
    ) {
        let taken = has.total() - has.get(member);
        if has.covers_all(mine) {
            self.stalled.remove(&member);
        } else if self
            .stalled
            .get(&member)
            .is_none_or(|stalled| stalled.taken != taken)
        {
            self.stalled.insert(member, Stalled { taken, since: now });
        }
    }

    /// An admitted member that has taken none of the entries that it lacks for `patience`, if those that do take them may let
    /// it go. It may be heard: its disk is full, or its links have stopped.
    #[must_use]
    pub fn takes_nothing(
        &self,
        members: &Regions,
        stable: &VersionVector,
        patience: Duration,
        now: Duration,
    ) -> Option<ReplicaId> {
        let stalled_for = |member: &Member| {
            let stalled = self.stalled.get(&member.replica);
            stalled.map_or(Duration::ZERO, |stalled| now.saturating_sub(stalled.since))
        };
        let mut admitted = members.present().filter(|member| is_admitted(member));
        let stalled = admitted.find(|member| stalled_for(member) >= patience.max(SILENCE_MIN))?;
        let counts =
            |member: &Member| self.counts(member, now) && stalled_for(member) <= HEARD_WITHIN;
        is_majority(members, stable, counts).then_some(stalled.replica)
    }

    /// A member that nobody has heard for `patience`, if this side of a cut may let it go.
    #[must_use]
    pub fn lets_go(
        &self,
        members: &Regions,
        stable: &VersionVector,
        patience: Duration,
        now: Duration,
    ) -> Option<ReplicaId> {
        let silent = members
            .present()
            .find(|member| self.silent_for(member, now) >= patience.max(SILENCE_MIN))?;
        is_majority(members, stable, |member| self.counts(member, now)).then_some(silent.replica)
    }

    fn silent_for(&self, member: &Member, now: Duration) -> Duration {
        let heard = self.regions.get(&member.region);
        now.saturating_sub(heard.map_or(self.began, |heard| heard.last))
    }

    fn counts(&self, member: &Member, now: Duration) -> bool {
        let heard = self.regions.get(&member.region);
        self.silent_for(member, now) <= HEARD_WITHIN
            && heard.is_some_and(|heard| heard.last >= heard.since + COUNTS_AFTER)
    }
}

/// Whether those that are heard are more than half of the members, or half with the one admitted first.
///
/// The other side may not know of the latest changes. So a region is counted among all from its announcement until its
/// retirement is stable, and among the heard only while it is admitted and has one incarnation.
fn is_majority(
    members: &Regions,
    stable: &VersionVector,
    is_heard: impl Fn(&Member) -> bool,
) -> bool {
    let is_out = |m: &Member| {
        m.is_retired() && stable.covers(m.removed_by.unwrap_or(Dot::new(m.replica, m.last)))
    };
    let votes = |m: &Member| {
        matches!(m.state, MemberState::Active | MemberState::Draining)
            && members
                .present()
                .filter(|other| other.region == m.region)
                .count()
                == 1
            && is_heard(m)
    };
    let all: Vec<bool> = members
        .members()
        .filter(|m| !is_out(m))
        .map(votes)
        .collect();
    let twice = 2 * all.iter().filter(|votes| **votes).count();
    twice > all.len() || (twice == all.len() && all.first() == Some(&true))
}

#[cfg(test)]
mod tests;
