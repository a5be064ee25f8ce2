//! How far a target is behind one source, in time and in entries.
//!
//! A heartbeat says: at this time I had this vector. Once the target has applied that vector, it is as fresh
//! as that time. While anything announced is missing, or the link is silent, lag is the time since then;
//! otherwise it is one way of the round trip.
//!
//! Heartbeats whose vectors are not applied yet are kept as marks. Of those before the last [`RECENT`] there are at most
//! [`THINNED`]: one too many, and the one goes that leaves the smallest gap between its neighbours. So a lag of few
//! heartbeats is exact, and marks stay spread over all of a long one, which is overstated by at most
//! 2 / ([`THINNED`] - 2) of the longest lag that there was while they waited: 3.3 %.
//!
//! A backlog can be older than the meter, as after a Raft election. No heartbeat dates that backlog, so its entries do.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use atoll_core::{ReplicaId, VersionVector};

use crate::Now;
use crate::clock::signed;
use crate::message::{Carries, Heartbeat};

/// Newest marks, of which none goes.
const RECENT: usize = 32;
/// Marks before those.
const THINNED: usize = 64;

/// The meter of one link.
#[derive(Debug, Clone)]
pub struct LagMeter {
    source: ReplicaId,
    carries: Carries,
    silent_after: Duration,
    announced: VersionVector,
    heard_at: Option<Duration>,
    /// Source time as of which everything is applied here.
    fresh_ms: Option<u64>,
    /// Heartbeats whose vectors are not applied yet, oldest first.
    marks: VecDeque<(u64, VersionVector)>,
    /// What the first heartbeat announced.
    inherited: VersionVector,
    /// When each origin wrote the last of its entries that has arrived.
    delivered_ms: BTreeMap<ReplicaId, u64>,
}

/// One reading.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lag {
    /// In time; `None` before the first heartbeat.
    pub time: Option<Duration>,
    /// Entries announced and not applied.
    pub entries: u64,
    /// The same by origin; origins without any are left out.
    pub by_origin: Vec<OriginLag>,
}

/// Of the entries that one region wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OriginLag {
    /// The region.
    pub origin: ReplicaId,
    /// In time.
    pub time: Duration,
    /// Entries announced and not applied.
    pub entries: u64,
}

impl LagMeter {
    /// The meter of a link from `source`, which counts as silent `silent_after` its last heartbeat.
    #[must_use]
    pub fn new(source: ReplicaId, carries: Carries, silent_after: Duration) -> Self {
        LagMeter {
            source,
            carries,
            silent_after,
            announced: VersionVector::new(),
            heard_at: None,
            fresh_ms: None,
            marks: VecDeque::new(),
            inherited: VersionVector::new(),
            delivered_ms: BTreeMap::new(),
        }
    }

    /// Changes what the link carries, as a failover does. The backlog that it still carries keeps its age.
    pub fn carry(&mut self, carries: Carries) {
        self.carries = carries;
        if carries == Carries::OwnEntries {
            let source = self.source;
            let marked = self.marks.iter_mut().map(|(_, vector)| vector);
            for vector in marked.chain([&mut self.announced]) {
                let own: VersionVector = vector.iter().filter(|&(r, _)| r == source).collect();
                *vector = own;
            }
        }
    }

    /// A heartbeat came.
    pub fn on_heartbeat(&mut self, heartbeat: &Heartbeat, now: Now) {
        let counts = |r: ReplicaId| match self.carries {
            Carries::OwnEntries => r == self.source,
            Carries::Everything => true,
        };
        let announced: VersionVector = heartbeat
            .vector
            .iter()
            .filter(|&(r, _)| counts(r))
            .collect();
        self.announced.merge(&announced);
        if self.heard_at.replace(now.elapsed).is_none() {
            self.inherited.merge(&heartbeat.vector);
        }
        self.fresh_ms.get_or_insert(heartbeat.source_ms);
        self.marks.push_back((heartbeat.source_ms, announced));
        if self.marks.len() > THINNED + RECENT {
            self.thin_out();
        }
    }

    /// Drops the mark that is missed least.
    ///
    /// The gaps that they would leave add up to no more than twice what is between the last one applied and the
    /// newest, so the smallest of them is at most 2 / [`THINNED`] of that.
    fn thin_out(&mut self) {
        let time = |place: usize| self.marks.get(place).map(|(source_ms, _)| *source_ms);
        let gap = |place: usize| {
            let before = match place.checked_sub(1) {
                Some(before) => time(before),
                None => self.fresh_ms,
            };
            let after = time(place + 1).unwrap_or(u64::MAX);
            after.saturating_sub(before.unwrap_or(0))
        };
        let before_recent = 0..self.marks.len().saturating_sub(RECENT);
        if let Some(place) = before_recent.min_by_key(|place| gap(*place)) {
            self.marks.remove(place);
        }
    }

    /// An entry that `origin` wrote at `written_ms` has arrived over any link.
    pub fn on_delivered(&mut self, origin: ReplicaId, written_ms: u64) {
        self.delivered_ms.insert(origin, written_ms);
    }

    /// This region has applied `vector`.
    pub fn on_applied(&mut self, vector: &VersionVector) {
        while let Some((source_ms, announced)) = self.marks.front() {
            if !vector.covers_all(announced) {
                break;
            }
            self.fresh_ms = self.fresh_ms.max(Some(*source_ms));
            self.marks.pop_front();
        }
    }

    /// Source time as of which all of an origin's entries are applied here, which has the first `has` of them.
    fn fresh_of(&self, origin: ReplicaId, has: u64, offset_ms: i64) -> Option<u64> {
        let marks = self.marks.iter();
        let applied = marks.take_while(|(_, announced)| announced.get(origin) <= has);
        let fresh_ms = applied.last().map(|mark| mark.0).or(self.fresh_ms)?;
        let is_inherited = has < self.inherited.get(origin);
        let delivered_ms = self.delivered_ms.get(&origin).filter(|_| is_inherited);
        // Either end's clock may be wrong, so an entry is only as old as both say.
        let ahead_ms = u64::try_from(offset_ms).unwrap_or(0);
        Some(delivered_ms.map_or(fresh_ms, |ms| fresh_ms.min(ms.saturating_add(ahead_ms))))
    }

    /// The lag now. `applied` is this region's vector, `offset_ms` the source's clock minus this one's.
    #[must_use]
    pub fn read(
        &self,
        applied: &VersionVector,
        offset_ms: i64,
        rtt: Option<Duration>,
        now: Now,
    ) -> Lag {
        let one_way = rtt.unwrap_or_default() / 2;
        let since = |fresh_ms: u64| {
            let fresh_here = signed(fresh_ms).saturating_sub(offset_ms);
            let age_ms = signed(now.wall_ms).saturating_sub(fresh_here);
            Duration::from_millis(u64::try_from(age_ms).unwrap_or(0)).max(one_way)
        };
        let missing = |(origin, seq): (ReplicaId, u64)| {
            let has = applied.get(origin);
            let entries = seq.checked_sub(has).filter(|entries| *entries > 0)?;
            Some(OriginLag {
                origin,
                time: since(self.fresh_of(origin, has, offset_ms)?),
                entries,
            })
        };
        let by_origin: Vec<_> = self.announced.iter().filter_map(missing).collect();
        let entries = by_origin.iter().map(|lag| lag.entries).sum();
        let silent = self
            .heard_at
            .is_none_or(|at| now.elapsed > at + self.silent_after);
        let is_behind = entries > 0 || silent;
        let time = self
            .fresh_ms
            .map(|fresh_ms| if is_behind { since(fresh_ms) } else { one_way })
            .max(by_origin.iter().map(|lag| lag.time).max());
        Lag {
            time,
            entries,
            by_origin,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const A: ReplicaId = ReplicaId(1);
    const B: ReplicaId = ReplicaId(2);
    const WALL: u64 = 1_000_000;

    fn at(ms: u64) -> Now {
        Now {
            elapsed: Duration::from_millis(ms),
            wall_ms: WALL + ms,
        }
    }

    fn vector(components: &[(ReplicaId, u64)]) -> VersionVector {
        components.iter().copied().collect()
    }

    fn meter(carries: Carries) -> LagMeter {
        LagMeter::new(A, carries, Duration::from_secs(3))
    }

    /// A heartbeat of a source whose clock is 100 ms ahead, sent `ms` after the start.
    fn beat(ms: u64, components: &[(ReplicaId, u64)]) -> Heartbeat {
        let source_ms = WALL + ms + 100;
        Heartbeat {
            source_ms,
            vector: vector(components),
            ..Heartbeat::default()
        }
    }

    fn read(meter: &LagMeter, applied: &[(ReplicaId, u64)], ms: u64) -> (Option<u128>, u64) {
        let rtt = Some(Duration::from_millis(40));
        let lag = meter.read(&vector(applied), 100, rtt, at(ms));
        (lag.time.map(|t| t.as_millis()), lag.entries)
    }

    #[test]
    fn lag_is_one_way_when_all_is_applied_and_grows_while_something_is_missing() {
        let mut meter = meter(Carries::Everything);
        assert_eq!(read(&meter, &[], 0), (None, 0));
        meter.on_heartbeat(&beat(0, &[(A, 1)]), at(20));
        meter.on_applied(&vector(&[(A, 1)]));
        assert_eq!(read(&meter, &[(A, 1)], 500), (Some(20), 0));
        meter.on_heartbeat(&beat(1000, &[(A, 4), (B, 2)]), at(1020));
        assert_eq!(read(&meter, &[(A, 1)], 1100), (Some(1100), 5));
        meter.on_heartbeat(&beat(2000, &[(A, 9), (B, 2)]), at(2020));
        meter.on_applied(&vector(&[(A, 5), (B, 2)]));
        assert_eq!(read(&meter, &[(A, 5), (B, 2)], 2100), (Some(1100), 4));
    }

    /// Caught: every origin shown with the lag of the worst.
    #[test]
    fn each_origin_has_its_own_lag() {
        let mut meter = meter(Carries::Everything);
        meter.on_heartbeat(&beat(0, &[(A, 1)]), at(20));
        meter.on_applied(&vector(&[(A, 1)]));
        meter.on_heartbeat(&beat(1000, &[(A, 1), (B, 2)]), at(1020));
        meter.on_heartbeat(&beat(2000, &[(A, 5), (B, 2)]), at(2020));
        let lag = meter.read(&vector(&[(A, 1)]), 100, None, at(2100));
        let by_origin = lag.by_origin.iter();
        let by_origin: Vec<_> = by_origin
            .map(|lag| (lag.origin, lag.time.as_millis(), lag.entries))
            .collect();
        assert_eq!(by_origin, [(A, 1100, 4), (B, 2100, 2)]);
        assert_eq!(lag.time, Some(Duration::from_millis(2100)));
    }

    #[test]
    fn a_silent_link_lags_though_nothing_is_known_to_be_missing() {
        let mut meter = meter(Carries::Everything);
        meter.on_heartbeat(&beat(0, &[]), at(20));
        assert_eq!(read(&meter, &[], 3000), (Some(20), 0));
        assert_eq!(read(&meter, &[], 9000), (Some(9000), 0));
    }

    #[test]
    fn a_link_does_not_answer_for_what_it_does_not_carry() {
        let mut meter = meter(Carries::OwnEntries);
        meter.on_heartbeat(&beat(0, &[(A, 1), (B, 7)]), at(20));
        assert_eq!(read(&meter, &[(A, 1)], 500), (Some(20), 0));
    }

    #[test]
    fn a_backlog_keeps_its_age_through_failover_and_failback() {
        let mut meter = meter(Carries::OwnEntries);
        meter.on_heartbeat(&beat(0, &[(A, 5), (B, 7)]), at(20));
        meter.carry(Carries::Everything);
        meter.on_heartbeat(&beat(40_000, &[(A, 5), (B, 7)]), at(40_020));
        assert_eq!(read(&meter, &[(A, 1)], 41_000), (Some(41_000), 11));
        meter.carry(Carries::OwnEntries);
        assert_eq!(read(&meter, &[(A, 1)], 42_000), (Some(42_000), 4));
        meter.on_applied(&vector(&[(A, 5)]));
        meter.on_heartbeat(&beat(43_000, &[(A, 6), (B, 7)]), at(43_020));
        assert_eq!(read(&meter, &[(A, 5)], 44_000), (Some(4000), 1));
    }

    #[test]
    fn a_backlog_that_is_older_than_the_meter_has_the_age_of_its_entries() {
        let mut meter = meter(Carries::OwnEntries);
        meter.on_heartbeat(&beat(600_000, &[(A, 9)]), at(600_020));
        meter.on_delivered(A, WALL);
        assert_eq!(read(&meter, &[(A, 2)], 601_000), (Some(601_000), 7));
        meter.on_delivered(A, WALL + 500_000);
        assert_eq!(read(&meter, &[(A, 8)], 602_000), (Some(102_000), 1));
        // Heartbeats date all later entries, so the idle time before a write is not lag.
        meter.on_applied(&vector(&[(A, 9)]));
        meter.on_heartbeat(&beat(602_000, &[(A, 10)]), at(602_020));
        assert_eq!(read(&meter, &[(A, 9)], 603_000), (Some(3000), 1));
    }

    #[test]
    fn a_clock_that_is_ahead_at_either_end_does_not_age_a_backlog() {
        for (source_ahead_ms, target_ahead_ms) in [(3_600_000, 0), (0, 3_600_000)] {
            let (mut meter, now) = (meter(Carries::Everything), at(target_ahead_ms));
            let heartbeat = Heartbeat {
                source_ms: WALL + source_ahead_ms,
                ..beat(0, &[(B, 9)])
            };
            meter.on_heartbeat(&heartbeat, now);
            meter.on_delivered(B, WALL - 2000);
            let offset_ms = signed(source_ahead_ms) - signed(target_ahead_ms);
            let lag = meter.read(&vector(&[(B, 1)]), offset_ms, None, now);
            assert_eq!(lag.time, Some(Duration::from_secs(2)));
        }
    }

    /// What a meter says that forgets nothing: the last heartbeat whose vector is applied.
    fn exact_ms(beats: &[(u64, u64)], applied: u64) -> u64 {
        let covered = beats.iter().filter(|(_, seq)| *seq <= applied);
        covered.map(|(ms, _)| *ms).max().unwrap_or(beats[0].0)
    }

    proptest! {
        /// However the backlog grows, shrinks and stays, lag is never understated, and overstated by no more than the
        /// bound. Caught: the older half losing every second mark; the oldest mark going first.
        #[test]
        fn lag_over_a_long_backlog_is_as_exact_as_is_said(
            steps in prop::collection::vec((1_u64..2_000, 0_u64..5, 0_u64..12), 1..900),
            steady in 0_u64..400,
        ) {
            let mut meter = meter(Carries::Everything);
            let (mut ms, mut seq, mut applied, mut longest) = (0, 1, 0, 0);
            let mut beats = Vec::new();
            for (pause, written, taken) in steps {
                ms += pause;
                seq += written;
                beats.push((ms, seq));
                meter.on_heartbeat(&beat(ms, &[(A, seq)]), at(ms));
                // Either it keeps a distance, or it does what it can.
                applied = applied.max(if steady > 0 { seq.saturating_sub(steady) } else { seq.min(applied + taken) });
                meter.on_applied(&vector(&[(A, applied)]));
                let exact = ms - exact_ms(&beats, applied);
                longest = longest.max(exact);
                let shown = WALL + ms + 100 - meter.fresh_ms.unwrap();
                prop_assert!(meter.marks.len() <= THINNED + RECENT);
                prop_assert!(shown >= exact, "{shown} ms shown of {exact}");
                let over = longest * 2 / (THINNED as u64 - 2) + 1;
                prop_assert!(shown <= exact + over, "{shown} ms shown of {exact}, {longest} at most");
                let recent = beats.len().saturating_sub(RECENT);
                if beats[recent].1 <= applied {
                    prop_assert_eq!(shown, exact);
                }
            }
        }
    }

    /// Caught: no mark being kept for being recent.
    #[test]
    fn a_long_backlog_keeps_few_marks() {
        let mut meter = meter(Carries::Everything);
        for n in 1..=10_000 {
            meter.on_heartbeat(&beat(n * 10, &[(A, n)]), at(n * 10 + 20));
        }
        assert!(meter.marks.len() <= THINNED + RECENT);
        meter.on_applied(&vector(&[(A, 9_999)]));
        assert_eq!(read(&meter, &[(A, 9_999)], 100_020), (Some(30), 1));
    }
}
