//! Which moments have the writes of all regions: pure.

use std::collections::BTreeMap;

use prost::Message;

use atoll_api::manifest::Moment;
use atoll_core::member::{Member, Regions};
use atoll_core::{Dot, MemberState, RegionName, ReplicaId, Timestamp, VersionVector};
use atoll_store::Catalog;

/// A hybrid time that is further ahead of a round is that of a wrong clock.
const AHEAD_MS_MAX: u64 = 60_000;

/// Up to when a region has applied all that each of the others has written.
#[derive(Debug, Default)]
pub struct Hearing(BTreeMap<RegionName, Heard>);

#[derive(Debug, Default)]
struct Heard {
    applied_until_ms: u64,
    /// A time, and the region's last entry then, which is on its way. The newest never would arrive under constant writes.
    awaited: Option<(u64, Dot)>,
}

/// What a writer's region knew before it was asked for its entries.
#[derive(Clone, Debug)]
pub struct Round {
    /// Its clock.
    pub now: Moment,
    pub(crate) me: ReplicaId,
    pub(crate) members: Regions,
    /// For each region that is a member: up to when its writes are applied.
    until: BTreeMap<String, u64>,
    /// Those that have proposed what is not known to be decided or void.
    proposers: Vec<ReplicaId>,
}

/// A region that is heard is this far behind at most.
pub(crate) const HEARD_WITHIN_MS: u64 = 30_000;

/// Up to when an archive has the writes of each region.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Coverage {
    /// For each member: all its writes up to this time, but for the gaps.
    #[prost(btree_map = "string, uint64", tag = "1")]
    pub(crate) until: BTreeMap<String, u64>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) gaps: Vec<Gap>,
    /// Regions that were removed, and may still return what they wrote after this time.
    #[prost(btree_map = "string, uint64", tag = "3")]
    pub(crate) awaited: BTreeMap<String, u64>,
    /// The replica ids of removed members whose gaps have ended.
    #[prost(fixed64, repeated, tag = "4")]
    settled: Vec<u64>,
}

/// The moments after one time, and up to another, lack writes of a region.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Gap {
    #[prost(string, tag = "1")]
    pub(crate) region: String,
    #[prost(uint64, tag = "2")]
    pub(crate) after_ms: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) until_ms: u64,
}

impl Hearing {
    /// A region has said at that time that `last` is its last entry.
    pub fn note(&mut self, region: &RegionName, at_ms: u64, last: Dot, applied: &VersionVector) {
        let heard = self.0.entry(region.clone()).or_default();
        for (at_ms, last) in heard.awaited.take().into_iter().chain([(at_ms, last)]) {
            if applied.covers(last) {
                heard.applied_until_ms = heard.applied_until_ms.max(at_ms);
            } else {
                heard.awaited.get_or_insert((at_ms, last));
            }
        }
    }

    /// The region `me` has applied all that it has acknowledged up to `now`.
    #[must_use]
    pub fn round(&self, now: Moment, me: ReplicaId, catalog: &Catalog) -> Round {
        let (members, pending) = (&catalog.regions, &catalog.agreement.pending);
        let until = members.present().map(|member| {
            let heard = self.0.get(&member.region);
            let until_ms = match members.name(me) == Some(&member.region) {
                true => now.as_millis(),
                false => heard.map_or(0, |heard| heard.applied_until_ms),
            };
            (member.region.to_string(), until_ms.min(now.as_millis()))
        });
        Round {
            now,
            me,
            members: members.clone(),
            until: until.collect(),
            proposers: pending.iter().map(|one| one.dot.replica).collect(),
        }
    }
}

impl Round {
    /// The regions whose writes up to a moment may not all be applied.
    #[must_use]
    pub fn lacks(&self, at: Moment) -> Vec<String> {
        behind(&self.until, at.as_millis()).cloned().collect()
    }

    /// A time by which all entries were written, of which the latest has that hybrid time.
    pub(crate) fn all_written_ms(&self, latest: Timestamp) -> u64 {
        let now_ms = self.now.as_millis();
        Some(latest.millis())
            .filter(|latest_ms| *latest_ms <= now_ms + AHEAD_MS_MAX)
            .unwrap_or(now_ms)
    }

    /// The region of a replica id, as people see it.
    pub(crate) fn region_of(&self, replica: ReplicaId) -> String {
        let name = self.members.name(replica);
        name.map_or_else(|| replica.to_string(), ToString::to_string)
    }

    /// The members that were removed in their absence.
    fn removed(&self) -> impl Iterator<Item = &Member> {
        (self.members.members()).filter(|member| member.removed_by.is_some())
    }

    /// Whether a region has a member that has returned all that it had to.
    fn has_joined(&self, region: &RegionName) -> bool {
        let mut members = self.members.present();
        members.any(|member| member.region == *region && member.state != MemberState::Joining)
    }
}

impl Coverage {
    /// The archive has all that the round's region had applied. `before_ms` is the time of the round before it.
    pub(crate) fn advance(&mut self, round: &Round, before_ms: u64) {
        self.note_removals(round, before_ms);
        for Member { region, .. } in round.removed() {
            if round.has_joined(region) {
                self.awaited.remove(region.as_str());
            } else {
                let until_ms = self.until.get(region.as_str()).copied().unwrap_or(0);
                self.awaited.entry(region.to_string()).or_insert(until_ms);
            }
        }
        for (region, until_ms) in self.until.clone() {
            if !round.until.contains_key(&region) {
                self.until.remove(&region);
                if self.awaited.contains_key(&region) {
                    self.add_gap(&region, until_ms, round.now.as_millis());
                }
            }
        }
        for (region, heard_ms) in &round.until {
            let until_ms = self.until.entry(region.clone()).or_insert(before_ms);
            *until_ms = (*until_ms).max(*heard_ms);
        }
    }

    /// A removed member may have decided its proposals unheard. Decisions do not return, so its gap lasts until another leader
    /// has made them. Its region may be back before any round has missed it.
    fn note_removals(&mut self, round: &Round, before_ms: u64) {
        for member in round.removed() {
            if self.settled.contains(&member.replica.0) {
                continue;
            }
            let region = member.region.as_str();
            let heard_ms = self.until.get(region).copied().unwrap_or(before_ms);
            self.add_gap(region, heard_ms.min(before_ms), round.now.as_millis());
        }
        self.settle(round);
    }

    fn settle(&mut self, round: &Round) {
        let removed = round.removed().map(|member| member.replica);
        let settled = removed.filter(|replica| !round.proposers.contains(replica));
        self.settled = settled.map(|replica| replica.0).collect();
    }

    /// A whole copy of that time does not go on from the entries before it, which end at `before_ms`. It has further entries of
    /// the regions in `have_written`.
    pub(crate) fn begin_anew(
        &mut self,
        round: &Round,
        before_ms: u64,
        time_ms: u64,
        have_written: &[String],
    ) {
        let last_ms = time_ms.saturating_sub(1);
        let mut ends = std::mem::take(&mut self.until);
        // Nothing tells what a region has returned meanwhile, of its own or of one that was away with it.
        let awaited_ms = self.awaited.values().min().copied();
        let were_back = (have_written.iter()).filter(|region| self.awaited.contains_key(*region));
        for region in round.until.keys().chain(were_back) {
            let until_ms = ends.entry(region.clone()).or_insert(before_ms);
            if self.awaited.contains_key(region) {
                *until_ms = awaited_ms.unwrap_or(0).min(*until_ms);
            }
        }
        for (region, until_ms) in ends {
            self.add_gap(&region, until_ms, last_ms);
            self.until.insert(region, last_ms);
        }
        self.settle(round);
        self.advance(round, last_ms);
    }

    pub(crate) fn add_gap(&mut self, region: &str, mut after_ms: u64, mut until_ms: u64) {
        if after_ms >= until_ms {
            return;
        }
        self.gaps.retain(|gap| {
            let touches =
                gap.region == region && gap.after_ms <= until_ms && after_ms <= gap.until_ms;
            if touches {
                (after_ms, until_ms) = (after_ms.min(gap.after_ms), until_ms.max(gap.until_ms));
            }
            !touches
        });
        self.gaps.push(Gap {
            region: region.to_owned(),
            after_ms,
            until_ms,
        });
    }

    /// The regions of which a moment lacks writes, or may.
    pub(crate) fn lacks(&self, at_ms: u64) -> Vec<String> {
        self.with_gaps_at(at_ms, behind(&self.until, at_ms))
    }

    /// These regions, and those that have a gap at a moment.
    pub(crate) fn with_gaps_at<'a>(
        &'a self,
        at_ms: u64,
        regions: impl Iterator<Item = &'a String>,
    ) -> Vec<String> {
        let gaps = self.gaps.iter();
        let gaps = gaps.filter(|gap| gap.after_ms < at_ms && at_ms <= gap.until_ms);
        let mut all = Vec::from_iter(regions.chain(gaps.map(|gap| &gap.region)).cloned());
        all.sort_unstable();
        all.dedup();
        all
    }

    /// The time up to which every member is heard; `None` in what version 0.2.0 has written.
    pub(crate) fn all_until_ms(&self) -> Option<u64> {
        self.until.values().copied().min()
    }
}

fn behind(until: &BTreeMap<String, u64>, at_ms: u64) -> impl Iterator<Item = &String> {
    let late = until.iter().filter(move |(_, until)| **until < at_ms);
    late.map(|(region, _)| region)
}
