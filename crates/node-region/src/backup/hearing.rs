//! Up to when the writes of each region have arrived. A region's signs of life carry its time, and travel with its vector.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use atoll_api::http::Reason;
use atoll_api::manifest::Moment;
use atoll_archive::{Hearing, Round};
use atoll_core::{Dot, RegionName};

use super::Backups;
use super::jobs::Failure;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(100);
/// How old a sign of life may be when it is first seen. It counts where the region's own time is not to be trusted.
const ON_ITS_WAY_MS: u64 = 5000;

#[derive(Default)]
pub(super) struct Beats {
    last: BTreeMap<RegionName, Beat>,
    hearing: Hearing,
}

#[derive(Clone, Copy)]
struct Beat {
    said_ms: u64,
    /// A time at which the region had not said it yet, or just did.
    time_ms: u64,
    /// When it took the place of another one.
    seen_at: Option<Duration>,
}

impl Backups {
    /// Takes in the other regions' last signs of life.
    pub(super) fn hear_beats(&self) {
        let (now, members) = (self.host.clock.now(), &self.raft.catalog().regions);
        let ahead_ms = now.wall_ms + self.host.config.objectives.max_clock_skew.as_millis();
        let (applied, mut beats) = (self.raft.vector(), self.beats());
        let knowledge = self.peers.knowledge();
        for row in knowledge.hearing() {
            let known = beats.last.get(&row.region).copied();
            let beat = known.filter(|known| known.said_ms == row.beat);
            let beat = beat.unwrap_or(Beat {
                said_ms: row.beat,
                time_ms: match known {
                    _ if row.beat <= ahead_ms => row.beat,
                    Some(_) => now.wall_ms.saturating_sub(ON_ITS_WAY_MS),
                    None => 0,
                },
                seen_at: known.map(|_| now.elapsed),
            });
            if let Some(replica) = members.replica(&row.region)
                && let Some(vector) = knowledge.durable(replica)
            {
                let last = Dot::new(replica, vector.get(replica));
                (beats.hearing).note(&row.region, beat.time_ms, last, &applied);
            }
            beats.last.insert(row.region, beat);
        }
    }

    /// When a region last gave a sign of life.
    pub(super) fn last_heard(&self, region: &str) -> Option<Duration> {
        self.beats().last.get(&region.parse().ok()?)?.seen_at
    }

    /// Waits until all that other regions wrote up to a time has arrived. Answers with the regions of which that is not known.
    pub(super) async fn hear_all(&self, time: Moment, patience: Duration) -> Vec<String> {
        let deadline = self.host.clock.elapsed() + patience;
        loop {
            let lacks = self.round_at(time).lacks(time);
            if lacks.is_empty() || self.host.clock.elapsed() >= deadline {
                return lacks;
            }
            tokio::time::sleep(LOOKED_AT_EVERY).await;
        }
    }

    /// A time up to which this node has all that its region has acknowledged, with what it has of the others.
    pub(super) async fn round(&self) -> Result<Round, Failure> {
        let now = self.archive_time();
        self.raft.group.current().await.map_err(|_| {
            Failure::new(
                Reason::NoLeader,
                "this node is no longer the region's leader",
            )
        })?;
        self.check_has_all().map(|()| self.round_at(now))
    }

    pub(super) fn archive_time(&self) -> Moment {
        Moment::from_millis(self.time.expiry_time())
    }

    fn round_at(&self, now: Moment) -> Round {
        self.hear_beats();
        let catalog = self.raft.catalog();
        (self.beats().hearing).round(now, self.raft.replica(), &catalog)
    }

    fn beats(&self) -> MutexGuard<'_, Beats> {
        let beats = self.beats.lock();
        beats.unwrap_or_else(PoisonError::into_inner)
    }
}
