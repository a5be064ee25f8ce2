//! Carries the [clock floor](atoll_replication::clock_floor) across restarts and leader changes, and samples the followers' clocks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use prost::Message;

use atoll_core::Level;
use atoll_node_host::clock::Clock;
use atoll_replication::Now;
use atoll_store::engine::Engine;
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
        // The log's time serves only right after an upgrade or the first contact with a peer, because writes with an unconfirmed clock advance it.
        let has_peers = published.catalog().regions.present().count() > 1;
        let is_upgraded = (Level::EXPIRY..Level::TENTH).contains(&published.catalog().level);
        let logged_ms =
            (has_peers || is_upgraded).then(|| published.time().millis().min(clock.wall_ms()));
        if let Some(passed_ms) = restored_floor(log.clock_floor()?, logged_ms, provisional_ms) {
            clock.with_floor(|floor, now| floor.raise(passed_ms, now));
        } else {
            clock.with_floor(|floor, now| {
                floor.set_provisional(provisional_ms.unwrap_or(now.wall_ms), now);
            });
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

/// Without any floor, expired keys would stay unwritable for a whole partition, so the log's time replaces a missing one.
/// The provisional floor caps it, which excludes timestamps from an earlier restart with a wrong clock.
fn restored_floor(
    saved_ms: Option<u64>,
    logged_ms: Option<u64>,
    provisional_ms: Option<u64>,
) -> Option<u64> {
    let cap_ms = provisional_ms.unwrap_or(u64::MAX);
    saved_ms.or(logged_ms.map(|ms| ms.min(cap_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provisional_floor_only_caps_the_time_of_the_log() {
        for (saved, logged, provisional, expected) in [
            (None, Some(5), None, Some(5)),
            (None, Some(5), Some(3), Some(3)),
            (None, Some(5), Some(9), Some(5)),
            (None, None, Some(3), None),
            (Some(7), Some(5), Some(3), Some(7)),
        ] {
            assert_eq!(restored_floor(saved, logged, provisional), expected);
        }
    }
}
