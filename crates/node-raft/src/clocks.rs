//! Carries the [clock floor](atoll_replication::clock_floor) across restarts and leader changes, and samples the followers' clocks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use prost::Message;

use atoll_core::{Dot, Entry, Level, Timestamp, wire};
use atoll_node_host::clock::Clock;
use atoll_replication::Now;
use atoll_store::engine::Engine;
use atoll_store::log::LogReader;
use atoll_store::raft_log::{RaftLog, RaftLogError};

use crate::published::Published;

const SAMPLE_LIFETIME: Duration = Duration::from_secs(10);

/// The clocks of a region's nodes.
pub struct NodeClocks {
    clock: Clock,
    log: RaftLog,
    /// Each follower's wall clock, with the local monotonic time at which the sample arrived.
    samples: Mutex<BTreeMap<u64, Now>>,
}

/// Travels with every append and every response. 0.3.0 sends none.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct ClockNote {
    /// Uncorrected, so that each node is an independent witness.
    #[prost(uint64, tag = "1")]
    wall_ms: u64,
    #[prost(uint64, optional, tag = "2")]
    floor_ms: Option<u64>,
    #[prost(bool, tag = "3")]
    is_witnessed: bool,
    #[prost(uint64, optional, tag = "4")]
    provisional_ms: Option<u64>,
}

impl NodeClocks {
    /// Restores the floor of the previous process. A new node starts its provisional floor at the wall clock.
    pub(crate) fn open(
        engine: &Arc<dyn Engine>,
        clock: Clock,
        published: &Published,
    ) -> Result<Self, RaftLogError> {
        let log = RaftLog::open(Arc::clone(engine))?;
        let provisional_ms = log.provisional_floor()?;
        let restored_ms = log.clock_floor()?.or_else(|| {
            let (announced, level) = (announcements(engine, published), published.catalog().level);
            derived_floor(provisional_ms, &announced, level, published.time())
                .map(|ms| ms.min(clock.wall_ms()))
        });
        if let Some(passed_ms) = restored_ms {
            clock.with_floor(|floor, now| floor.raise(passed_ms, now));
        } else {
            let ms = provisional_ms.unwrap_or_else(|| clock.wall_ms());
            clock.with_floor(|floor, now| floor.set_provisional(ms, now));
            // The record precedes every Raft entry of this process, so the next start is not mistaken for an upgrade.
            if provisional_ms.is_none() && engine.writable().is_ok() {
                log.save_provisional_floor(ms)?;
            }
        }
        Ok(NodeClocks {
            clock,
            log,
            samples: Mutex::default(),
        })
    }

    /// Saves the floor, or else the provisional floor. Blocks on the disk.
    pub fn save_floor(&self) -> Result<(), RaftLogError> {
        let note = self.note();
        match (note.floor_ms, note.provisional_ms) {
            (Some(ms), _) => self.log.save_clock_floor(ms),
            (None, Some(ms)) => self.log.save_provisional_floor(ms),
            (None, None) => Ok(()),
        }
    }

    /// The times that the clocks of the responsive followers have reached.
    pub fn follower_times_ms(&self) -> Vec<u64> {
        let elapsed = self.clock.elapsed();
        let age = |sample: &Now| elapsed.saturating_sub(sample.elapsed);
        let mut samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        samples.retain(|_, sample| age(sample) < SAMPLE_LIFETIME);
        let current = |sample: &Now| {
            sample
                .wall_ms
                .saturating_add(age(sample).as_millis().try_into().unwrap_or(0))
        };
        samples.values().map(current).collect()
    }

    pub(crate) fn note(&self) -> ClockNote {
        let wall_ms = self.clock.wall_ms();
        self.clock.with_floor(|floor, now| ClockNote {
            wall_ms,
            floor_ms: floor.floor_ms(now),
            is_witnessed: floor.is_witnessed(now),
            provisional_ms: floor.provisional_ms(now),
        })
    }

    pub(crate) fn on_leader_note(&self, note: ClockNote) {
        if let Some(ms) = note.provisional_ms {
            self.clock
                .with_floor(|floor, now| floor.set_provisional(ms, now));
        }
        self.clock.with_floor(|floor, now| match note.floor_ms {
            Some(ms) if note.is_witnessed => floor.follow(ms, now),
            Some(ms) if !floor.is_witnessed(now) => floor.raise(ms, now),
            Some(_) | None => {}
        });
    }

    pub(crate) fn on_follower_note(&self, node: u64, note: ClockNote) {
        let sample = Now {
            elapsed: self.clock.elapsed(),
            wall_ms: note.wall_ms,
        };
        let mut samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        samples.insert(node, sample);
    }
}

/// Each member's own clock at its first entry. `None` if the log does not show it.
fn announcements(engine: &Arc<dyn Engine>, published: &Published) -> Vec<Option<Timestamp>> {
    let (log, catalog) = (LogReader::new(Arc::clone(engine)), published.catalog());
    let times = catalog.regions.present().map(|member| {
        let arrival = log.entry(Dot::new(member.replica, 1)).ok()??;
        origin_clock(&wire::decode_entry(&arrival.frame).ok()?)
    });
    times.collect()
}

/// An entry's time can come from its dependencies. The first level does not record the origin's clock in that case.
fn origin_clock(entry: &Entry) -> Option<Timestamp> {
    let is_known = entry.level >= Level::SECOND || entry.dependencies.is_empty();
    is_known.then_some(entry.written.unwrap_or(entry.time))
}

/// Replaces a floor that was never saved. `announced` comes from [`announcements`].
fn derived_floor(
    provisional_ms: Option<u64>,
    announced: &[Option<Timestamp>],
    level: Level,
    logged: Timestamp,
) -> Option<u64> {
    let has_peers = announced.len() > 1;
    let Some(provisional_ms) = provisional_ms else {
        // Earlier releases saved neither record, so an upgraded node has only the log's time.
        let is_upgraded = has_peers || (Level::EXPIRY..Level::TENTH).contains(&level);
        return is_upgraded.then(|| logged.millis());
    };
    // An unconfirmed clock has advanced the log's time. The earliest announcement has passed unless every member's clock was ahead.
    let earliest = announced.iter().copied().min().flatten()?;
    has_peers.then(|| earliest.millis().min(provisional_ms))
}

#[cfg(test)]
mod tests {
    use atoll_core::{ReplicaId, StoreId, VersionVector};
    use atoll_node_host::telemetry::Metrics;
    use atoll_store::engine::MemoryEngine;
    use atoll_store::{Identity, Region};

    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;
    const HOUR_MS: i64 = 3_600_000;

    fn new_disk() -> Arc<dyn Engine> {
        let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
        let identity = Identity {
            store: StoreId(1),
            region: "eu".parse().unwrap(),
            replica: ReplicaId(1),
        };
        Region::form(&*engine, &identity).unwrap();
        engine
    }

    fn start(engine: &Arc<dyn Engine>, shift_ms: i64) -> NodeClocks {
        let region = Region::open(Arc::clone(engine)).unwrap().unwrap();
        let published = Published::new(&region, Arc::new(Metrics::off()));
        let clock = Clock::new(|| NOW_MS, shift_ms, Duration::from_millis(500));
        NodeClocks::open(engine, clock, &published).unwrap()
    }

    fn floors(clocks: &NodeClocks) -> (Option<u64>, Option<u64>) {
        let note = clocks.note();
        (note.floor_ms, note.provisional_ms)
    }

    #[test]
    fn a_time_that_a_peer_inherited_is_not_taken_for_its_clock() {
        let (ahead, now) = (Timestamp::from_millis(80), Timestamp::from_millis(5));
        let applied = VersionVector::from_iter([(ReplicaId(1), 1)]);
        for (level, expected) in [(Level::FIRST, None), (Level::SECOND, Some(now))] {
            let entry = Entry::next(ReplicaId(2), &applied, ahead, now, level);
            assert_eq!(origin_clock(&entry), expected);
        }
    }

    #[test]
    fn a_new_region_derives_no_floor_from_its_own_clock_alone() {
        let at = |ms| Some(Timestamp::from_millis(ms));
        for (case, provisional, announced, expected) in [
            ("created ahead", Some(90), vec![at(80), at(5)], Some(5)),
            ("peer is ahead", Some(9), vec![at(5), at(80)], Some(5)),
            ("clock corrected", Some(9), vec![at(70), at(80)], Some(9)),
            ("peer not announced", Some(90), vec![at(80), None], None),
            ("no peer yet", Some(90), vec![at(80)], None),
            ("upgraded", None, vec![at(1), at(2)], Some(85)),
            ("upgraded alone", None, vec![at(1)], Some(85)),
        ] {
            let logged = Timestamp::from_millis(85);
            let derived = derived_floor(provisional, &announced, Level::EXPIRY, logged);
            assert_eq!(derived, expected, "{case}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_start_saves_the_provisional_floor() {
        let disk = new_disk();
        for shift_ms in [0, HOUR_MS] {
            assert_eq!(floors(&start(&disk, shift_ms)), (None, Some(NOW_MS)));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_keeps_the_provisional_floor_of_its_leader_until_there_is_a_floor() {
        let (leader, disk) = (start(&new_disk(), 0), new_disk());
        let sent = leader.note().encode_to_vec();
        let provisional = ClockNote::decode(sent.as_slice()).unwrap();
        let follower = start(&disk, HOUR_MS);
        follower.on_leader_note(provisional);
        follower.save_floor().unwrap();

        let follower = start(&disk, HOUR_MS);
        assert_eq!(floors(&follower), (None, Some(NOW_MS)));
        assert_eq!(follower.clock.estimate().discardable_ms(), 0);
        // As the next leader, it finds the gap to its own clock.
        follower
            .clock
            .with_floor(|floor, now| floor.observe_alone(true, now));
        assert_eq!(follower.clock.estimate().discardable_ms(), NOW_MS);

        let peer_ms = NOW_MS - 5000;
        leader
            .clock
            .with_floor(|floor, now| floor.observe(&[peer_ms], now));
        for note in [leader.note(), provisional] {
            follower.on_leader_note(note);
            assert_eq!(floors(&follower), (Some(peer_ms), None));
        }
    }
}
