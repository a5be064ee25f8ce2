//! What the replication links have learned about other regions. The links write it, and other components read it.

mod backlog;
pub mod board;
pub mod declared;
mod large_frames;
mod last_batch;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;

use atoll_core::{Dot, ReplicaId, VersionVector};
use atoll_replication::Now;
use atoll_replication::clock::{ClockState, Offset, skew};
use atoll_replication::knowledge::Knowledge;
use atoll_replication::level::RegionOffers;

/// A region heard of within this time counts as alive.
pub(crate) const ALIVE_WITHIN: Duration = Duration::from_secs(3);

/// A clock reading of a peer is forgotten after this.
const CLOCK_FRESH: Duration = Duration::from_secs(10);

/// What the region knows of the others; shared by all links.
pub struct Peers {
    knowledge: Mutex<Knowledge>,
    revision: watch::Sender<u64>,
    pub(crate) flushes: watch::Sender<()>,
    pub(crate) last_batch: last_batch::LastBatch,
    /// Held by the outgoing link that is loading entries from disk, or encoding a large one that it has loaded.
    pub(crate) log_turn: Mutex<()>,
    clocks: Mutex<BTreeMap<ReplicaId, Reading>>,
    heard: Mutex<BTreeMap<ReplicaId, Duration>>,
    proved: Mutex<Proved>,
    offers: Mutex<RegionOffers>,
}

/// How far the others are, as the region's leader knows; nothing on other nodes, which hear of nobody.
#[derive(Debug, Clone, Default)]
pub(crate) struct Proved {
    /// Since when those that are pulled from are known to be equal.
    pub(crate) since: BTreeMap<ReplicaId, Duration>,
    /// What this region had so long ago that whoever lacks some of it is behind: what came later may be on its way.
    pub(crate) due: VersionVector,
}

/// What a peer's clock was last seen to say.
#[derive(Debug, Clone, Copy)]
struct Reading {
    offset: Offset,
    at: Now,
}

impl Reading {
    /// The offset as it is `now`, unless the reading has reached `age_max`.
    fn offset(self, age_max: Duration, now: Now) -> Option<Offset> {
        (now.elapsed < self.at.elapsed + age_max)
            .then(|| self.offset.after_jump(now.jump_ms_since(self.at)))
    }
}

impl Peers {
    pub fn new(me: ReplicaId) -> Self {
        Peers {
            knowledge: Mutex::new(Knowledge::new(me)),
            revision: watch::channel(0).0,
            flushes: watch::Sender::default(),
            last_batch: last_batch::LastBatch::default(),
            log_turn: Mutex::default(),
            clocks: Mutex::default(),
            heard: Mutex::default(),
            proved: Mutex::default(),
            offers: Mutex::default(),
        }
    }

    pub(crate) fn knowledge(&self) -> MutexGuard<'_, Knowledge> {
        self.knowledge
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn offers(&self) -> MutexGuard<'_, RegionOffers> {
        self.offers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes in news; those who wait for confirmations look again.
    pub(crate) fn learn(&self, learn: impl FnOnce(&mut Knowledge)) {
        let mut knowledge = self.knowledge();
        learn(&mut knowledge);
        let revision = knowledge.revision();
        drop(knowledge);
        self.revision
            .send_if_modified(|known| std::mem::replace(known, revision) != revision);
    }

    pub(crate) fn revision(&self) -> watch::Receiver<u64> {
        self.revision.subscribe()
    }

    /// Has all links send what they are collecting.
    pub(crate) fn flush(&self) {
        self.flushes.send_replace(());
    }

    pub(crate) fn durable(&self, replica: ReplicaId) -> Option<VersionVector> {
        self.knowledge().durable(replica).cloned()
    }

    pub(crate) fn confirmed_by(&self, dot: Dot) -> Vec<ReplicaId> {
        self.knowledge().confirmed_by(dot)
    }

    /// A peer was heard of.
    pub(crate) fn heard(&self, replica: ReplicaId, now: Duration) {
        self.heard
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(replica, now);
    }

    pub(crate) fn heard_at(&self, replica: ReplicaId) -> Option<Duration> {
        self.heard
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&replica)
            .copied()
    }

    /// The peers that were heard over a link of this region's own a moment ago.
    pub(crate) fn heard_lately(&self, now: Duration) -> Vec<ReplicaId> {
        let heard = self.heard.lock().unwrap_or_else(PoisonError::into_inner);
        let lately = heard
            .iter()
            .filter(|(_, at)| now.saturating_sub(**at) < ALIVE_WITHIN);
        lately.map(|(replica, _)| *replica).collect()
    }

    pub(crate) fn prove(&self, proved: Proved) {
        *self.proved.lock().unwrap_or_else(PoisonError::into_inner) = proved;
    }

    pub(crate) fn proved(&self) -> Proved {
        let proved = self.proved.lock();
        proved.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Records a reading of a peer's clock, unless a recent one is more precise.
    pub(crate) fn read_clock(&self, replica: ReplicaId, offset: Offset, at: Now) {
        let mut clocks = self.clocks.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = clocks
            .get(&replica)
            .and_then(|reading| reading.offset(CLOCK_FRESH / 2, at));
        if !recent.is_some_and(|recent| recent.refines(offset)) {
            clocks.insert(replica, Reading { offset, at });
        }
    }

    fn readings(&self, now: Now) -> Vec<(ReplicaId, Offset)> {
        let clocks = self.clocks.lock().unwrap_or_else(PoisonError::into_inner);
        clocks
            .iter()
            .filter_map(|(replica, reading)| Some((*replica, reading.offset(CLOCK_FRESH, now)?)))
            .collect()
    }

    /// The offsets of peers heard of lately, each the peer's clock minus this one's as it is `now`, in milliseconds.
    pub(crate) fn offsets(&self, now: Now) -> Vec<(ReplicaId, i64)> {
        let readings = self.readings(now).into_iter();
        readings
            .map(|(replica, offset)| (replica, offset.estimate_ms()))
            .collect()
    }

    /// The offsets that are certain enough to confirm a time.
    pub(crate) fn witnesses_ms(&self, now: Now) -> Vec<i64> {
        let readings = self.readings(now).into_iter();
        readings
            .filter_map(|(_, offset)| offset.witness_ms())
            .collect()
    }

    /// By how many milliseconds this region's clock is off, when it is further off than `max` whatever the delays were.
    pub(crate) fn clock_off_by(&self, max: Duration, now: Now) -> Option<i64> {
        let readings = self.readings(now).into_iter();
        match skew(readings.map(|(_, offset)| offset.proven_ms()), max) {
            ClockState::Ok => None,
            ClockState::Off { by_ms } => Some(by_ms),
        }
    }
}
