//! What is old enough to leave the log, and when a silent region is let go.
//!
//! All ages are measured on the monotonic clock, from this node's start at the earliest. No wrong clock makes anything old.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use atoll_core::member::{Member, Regions};
use atoll_core::{Dot, MemberState, RegionName, ReplicaId, VersionVector};

use crate::hearing::Row;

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

    /// A member that nobody has heard for `patience`, if this side of a cut may let it go.
    #[must_use]
    pub fn lets_go(
        &self,
        members: &Regions,
        stable: &VersionVector,
        patience: Duration,
        now: Duration,
    ) -> Option<ReplicaId> {
        let silent_for = |member: &Member| {
            now.saturating_sub(
                self.regions
                    .get(&member.region)
                    .map_or(self.began, |heard| heard.last),
            )
        };
        let counts = |member: &Member| {
            let heard = self.regions.get(&member.region);
            silent_for(member) <= HEARD_WITHIN
                && heard.is_some_and(|heard| heard.last >= heard.since + COUNTS_AFTER)
        };
        let silent = members
            .present()
            .find(|member| silent_for(member) >= patience.max(SILENCE_MIN))?;
        is_majority(members, stable, counts).then_some(silent.replica)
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
