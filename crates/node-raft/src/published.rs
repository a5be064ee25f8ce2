//! What the state machine makes known after each commit, never before: how far the state is, and the entries
//! that just arrived.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering, fence};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock, Weak};
use std::time::Duration;

use tokio::sync::{SetOnce, broadcast, watch};
use tokio::time::Instant;

use atoll_api::http::ConflictRate;
use atoll_core::member::RolledBack;
use atoll_core::state::ConflictId;
use atoll_core::text::Notice;
use atoll_core::{CollectionName, Key, MemberState, ReplicaId, Timestamp, VersionVector};
use atoll_store::engine::HUGE_VALUE_BYTES;
use atoll_store::records::recovery::Recovery;
use atoll_store::records::retained::Retained;
use atoll_store::{Arrival, Catalog, Group, Outcome, Region};

use crate::chunks::{self, BufferedChunks};
use crate::crash_marker::CrashMarker;
use crate::large_entries::LargeEntries;
use crate::observer::ApplyObserver;
use crate::rates::ConflictRates;
use crate::suspects::{Range, Suspects};
use crate::user_changes::UserChanges;
use crate::waiters::Waiters;
use atoll_node_host::memory::{MemoryBudget, Pool};
use atoll_node_host::subscribers::Subscribers;
use atoll_node_host::telemetry::Metrics;

/// Bytes of recent entries kept for links, so that a caught-up link reads no disk.
const TAIL_BYTES: usize = 8 << 20;

/// Commits with new ledger rows that a follower may be behind.
const NOTICES_MAX: usize = 1024;

/// The ledger rows of one commit; `None` when they are too many, or came without a notice because the state was replaced.
pub type Noticed = Option<Arc<[ConflictId]>>;

/// How far the state is.
#[derive(Debug, Clone)]
pub struct Progress {
    /// The entries in it.
    pub vector: Arc<VersionVector>,
    /// The greatest time of an entry.
    pub(crate) time: Timestamp,
    /// The last arrival index.
    pub(crate) arrival: u64,
    /// Whether the region was found to be behind its own past.
    pub(crate) rolled_back: Option<RolledBack>,
    incarnation: Incarnation,
    retained: Arc<Retained>,
    recovery: Arc<Recovery>,
}

/// Links, and all that they have learned, are of one of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Incarnation {
    pub replica: ReplicaId,
    /// Whether the region is copying another's state.
    pub is_copying: bool,
}

impl Incarnation {
    fn of(region: &Region) -> Self {
        Incarnation {
            replica: region.replica(),
            is_copying: region.recovery().copying.is_some(),
        }
    }
}

impl Progress {
    fn of(region: &Region) -> Self {
        let applied = region.applied();
        Progress {
            vector: Arc::new(applied.vector.clone()),
            time: applied.time,
            arrival: applied.arrival,
            rolled_back: applied.rolled_back,
            incarnation: Incarnation::of(region),
            retained: Arc::clone(region.retained()),
            recovery: Arc::clone(region.recovery()),
        }
    }

    /// Whether the region has changed in another way than by entries.
    fn is_outdated(&self, region: &Region) -> bool {
        self.rolled_back != region.applied().rolled_back
            || !Arc::ptr_eq(&self.retained, region.retained())
            || !Arc::ptr_eq(&self.recovery, region.recovery())
    }
}

/// The shared, read-mostly side of a region's state.
pub struct Published {
    /// Set before Raft starts, if the node has a data directory.
    pub crash_marker: SetOnce<CrashMarker>,
    progress: watch::Sender<Progress>,
    arrivals: watch::Sender<u64>,
    /// Why the state cannot be changed any more.
    failure: SetOnce<Arc<str>>,
    /// Set once Raft has ended.
    pub(crate) stopped: SetOnce<()>,
    /// Counts up before the engine's state changes, and again when that is published: odd while they may differ.
    changes: AtomicU64,
    catalog: RwLock<Arc<Catalog>>,
    tail: Mutex<Tail>,
    tail_bytes_max: usize,
    /// The last entry stays in the tail up to this size.
    last_bytes_max: usize,
    pub large: LargeEntries,
    replacing: AtomicBool,
    replacements: AtomicU64,
    salvaging: AtomicBool,
    metrics: Arc<Metrics>,
    began: Instant,
    conflict_rates: ConflictRates,
    noticed: broadcast::Sender<Noticed>,
    pub waiters: Waiters<(CollectionName, atoll_core::revisions::keys::Name)>,
    /// Those that wait for a list or sorted set to get elements.
    pub pushes: Waiters<atoll_core::state::SlotName>,
    /// The expired keys that this region has garbage-collected since the node started.
    pub expired: AtomicU64,
    pub observer: OnceLock<Weak<dyn ApplyObserver>>,
    pub chunks: BufferedChunks,
    pub suspects: Suspects,
    pub users: UserChanges,
    pub texts: Subscribers<(CollectionName, Key), Notice>,
}

#[derive(Default)]
struct Tail {
    entries: VecDeque<Arrival>,
    bytes: usize,
}

impl Published {
    /// The state of `region` as it is; `metrics` counts conflicts from now on.
    pub fn new(region: &Region, metrics: Arc<Metrics>) -> Self {
        let progress = Progress::of(region);
        Published {
            arrivals: watch::channel(progress.arrival).0,
            progress: watch::channel(progress).0,
            failure: SetOnce::new(),
            stopped: SetOnce::new(),
            crash_marker: SetOnce::new(),
            changes: AtomicU64::new(0),
            catalog: RwLock::new(Arc::clone(region.catalog())),
            tail: Mutex::default(),
            tail_bytes_max: TAIL_BYTES,
            last_bytes_max: HUGE_VALUE_BYTES,
            large: LargeEntries::read(region),
            replacing: AtomicBool::new(false),
            replacements: AtomicU64::new(0),
            expired: AtomicU64::new(0),
            salvaging: AtomicBool::new(false),
            metrics,
            began: Instant::now(),
            conflict_rates: ConflictRates::default(),
            noticed: broadcast::Sender::new(NOTICES_MAX),
            waiters: Waiters::default(),
            pushes: Waiters::default(),
            observer: OnceLock::new(),
            chunks: BufferedChunks::default(),
            suspects: Suspects::default(),
            users: UserChanges::default(),
            texts: Subscribers::default(),
        }
    }

    /// The engine's state is about to change. [`Published::publish`] or [`Published::replace`] follows.
    pub(crate) fn begin_change(&self) {
        self.changes.fetch_or(1, Ordering::Relaxed);
        fence(Ordering::Release);
    }

    fn end_change(&self) {
        self.changes.fetch_add(1, Ordering::Release);
    }

    /// What `read` answers and the vector of the state that it read, unless the state changed meanwhile. This is a
    /// sequence lock: it spares a short read the engine's snapshot.
    pub fn if_unchanged<T>(&self, read: impl FnOnce() -> T) -> Option<(T, Arc<VersionVector>)> {
        let before = self.changes.load(Ordering::Acquire);
        let answer = before.is_multiple_of(2).then(|| (read(), self.vector()));
        fence(Ordering::Acquire);
        answer.filter(|_| self.changes.load(Ordering::Relaxed) == before)
    }

    /// Makes a committed group known. Answers with its outcomes.
    pub(crate) fn publish(&self, region: &Region, group: Group) -> Vec<Outcome> {
        let Group {
            outcomes,
            arrivals,
            spilled,
            conflicts,
            databases,
            pushed,
            chunks,
            texts,
            damaged,
            expired,
            access,
            dropped,
        } = group;
        // Before anybody learns of the commit.
        if !access.is_empty() {
            self.users.note(Some(access));
        }
        self.metrics.expired(expired);
        self.expired.fetch_add(expired, Ordering::Relaxed);
        self.chunks.add(chunks);
        for slot in damaged {
            self.suspects.add(Range::of(&slot));
        }
        if !Arc::ptr_eq(&self.catalog(), region.catalog()) {
            *self.catalog.write().unwrap_or_else(PoisonError::into_inner) =
                Arc::clone(region.catalog());
        }
        for (conflict, &count) in &conflicts.created {
            for _ in 0..count {
                self.metrics.conflict(conflict);
                self.conflict_rates
                    .count(conflict.collection.as_str(), self.began.elapsed());
            }
        }
        for (resolution, &count) in &conflicts.resolved {
            let after = Duration::from_millis(resolution.after_ms);
            for _ in 0..count {
                self.metrics
                    .resolved(resolution.collection.as_str(), resolution.kind, after);
            }
        }
        let applied = region.applied();
        if !arrivals.is_empty() || self.progress.borrow().is_outdated(region) {
            let mut tail = self.tail.lock().unwrap_or_else(PoisonError::into_inner);
            if self.incarnation() != Incarnation::of(region) {
                *tail = Tail::default();
                self.large.reset(region);
                self.users.note_all();
                let _ = self.noticed.send(None);
                self.waiters.wake_all();
                self.pushes.wake_all();
                self.texts.end_all();
            }
            // A copy replaces and renumbers entries.
            if self.progress.borrow().recovery.copying.is_some() {
                self.large.reset(region);
            }
            if region.recovery().copying.is_none() {
                for header in spilled {
                    self.large.add_header(header);
                }
                for arrival in &arrivals {
                    self.large.add(arrival);
                }
            }
            self.large.remove_through(region.retained().dropped);
            tail.extend(arrivals, self.tail_bytes_max, self.last_bytes_max);
            drop(tail);
            self.progress.send_replace(Progress::of(region));
            self.arrivals.send_replace(applied.arrival);
        }
        self.end_change();
        self.waiters.wake(&databases);
        self.pushes.wake(&pushed);
        if !dropped.is_empty() {
            let _ = self.noticed.send(None);
            self.waiters.wake_all();
            self.pushes.wake_all();
            self.texts.end_all();
        }
        for (text, notice) in texts {
            self.texts.send(&text, notice);
        }
        if !conflicts.created.is_empty() && self.noticed.receiver_count() > 0 {
            let _ = self.noticed.send(conflicts.ids().map(Arc::from));
        }
        outcomes
    }

    /// Whether this node's state is being replaced: it is not whole, and nothing may be read from it.
    pub fn is_replacing(&self) -> bool {
        self.replacing.load(Ordering::Acquire)
    }

    /// How often that has begun.
    pub fn replacements(&self) -> u64 {
        self.replacements.load(Ordering::Acquire)
    }

    pub(crate) fn set_replacing(&self, is_replacing: bool) {
        self.replacements
            .fetch_add(is_replacing.into(), Ordering::AcqRel);
        self.replacing.store(is_replacing, Ordering::Release);
    }

    /// Makes a state known that was taken over from another node.
    pub(crate) fn replace(&self, region: &Region) {
        *self.catalog.write().unwrap_or_else(PoisonError::into_inner) =
            Arc::clone(region.catalog());
        *self.tail.lock().unwrap_or_else(PoisonError::into_inner) = Tail::default();
        self.large.reset(region);
        self.users.note_all();
        // Before anybody is woken: those who wait for progress read at once.
        self.set_replacing(false);
        let _ = self.noticed.send(None);
        let applied = region.applied();
        self.progress.send_replace(Progress::of(region));
        self.arrivals.send_replace(applied.arrival);
        self.end_change();
        self.waiters.wake_all();
        self.pushes.wake_all();
        self.texts.end_all();
    }

    /// Makes known that the state cannot be changed any more. What was said first is the cause.
    pub fn fail(&self, why: String) {
        let _ = self.failure.set(why.into());
    }

    /// Waits for [`Published::fail`].
    pub async fn failure(&self) -> &str {
        self.failure.wait().await
    }

    /// How often collections conflict.
    pub fn conflict_rates(&self) -> BTreeMap<String, ConflictRate> {
        self.conflict_rates.at(self.began.elapsed())
    }

    pub fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.subscribe()
    }

    pub fn new_conflicts(&self) -> broadcast::Receiver<Noticed> {
        self.noticed.subscribe()
    }

    pub fn arrivals(&self) -> watch::Receiver<u64> {
        self.arrivals.subscribe()
    }

    pub fn vector(&self) -> Arc<VersionVector> {
        Arc::clone(&self.progress.borrow().vector)
    }

    pub fn incarnation(&self) -> Incarnation {
        self.progress.borrow().incarnation
    }

    /// The vector, unless the region is another incarnation by now.
    pub fn vector_of(&self, incarnation: Incarnation) -> Option<Arc<VersionVector>> {
        let progress = self.progress.borrow();
        (progress.incarnation == incarnation).then(|| Arc::clone(&progress.vector))
    }

    pub fn retained(&self) -> Arc<Retained> {
        Arc::clone(&self.progress.borrow().retained)
    }

    pub fn recovery(&self) -> Arc<Recovery> {
        Arc::clone(&self.progress.borrow().recovery)
    }

    pub fn is_recovering(&self) -> bool {
        self.is_salvaging() || self.progress.borrow().recovery.is_under_way()
    }

    /// Whether the region recovers or joins.
    pub fn lacks_data(&self) -> bool {
        let me = self.incarnation().replica;
        self.is_recovering() || self.catalog().regions.state(me) == Some(MemberState::Joining)
    }

    /// Whether entries of a damaged directory are still to return.
    pub fn is_salvaging(&self) -> bool {
        self.salvaging.load(Ordering::Acquire)
    }

    pub fn set_salvaging(&self, salvaging: bool) {
        self.salvaging.store(salvaging, Ordering::Release);
    }

    pub fn time(&self) -> Timestamp {
        self.progress.borrow().time
    }

    pub fn arrival(&self) -> u64 {
        self.progress.borrow().arrival
    }

    pub fn rolled_back(&self) -> Option<RolledBack> {
        self.progress.borrow().rolled_back
    }

    pub fn failed(&self) -> Option<Arc<str>> {
        self.failure.get().cloned()
    }

    pub fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(&self.catalog.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Recent entries from the arrival index `from` on, about `bytes_max` of them; `None` when `from` is no
    /// longer kept.
    pub fn tail(&self, from: u64, bytes_max: usize) -> Option<Vec<Arrival>> {
        let tail = self.tail.lock().unwrap_or_else(PoisonError::into_inner);
        let first = tail.entries.front()?.index;
        let at = usize::try_from(from.checked_sub(first)?).ok()?;
        let mut bytes = 0;
        let fits = |arrival: &&Arrival| {
            let fits = bytes <= bytes_max;
            bytes += arrival.frame.len();
            fits
        };
        let recent = tail.entries.range(at.min(tail.entries.len())..);
        let count = recent.clone().take_while(fits).count();
        Some(recent.take(count).cloned().collect())
    }

    /// Keeps fewer recent entries if the node's caches are small.
    #[must_use]
    pub fn within(mut self, memory: &MemoryBudget) -> Published {
        self.tail_bytes_max = TAIL_BYTES.min(memory.capacity(Pool::Caches) / 2);
        self.last_bytes_max = HUGE_VALUE_BYTES.max(memory.capacity(Pool::Caches));
        self
    }
}

impl Tail {
    fn extend(&mut self, arrivals: Vec<Arrival>, bytes_max: usize, last_bytes_max: usize) {
        // A large group reports only its last entries, and the tail must have no gap.
        if self
            .entries
            .back()
            .zip(arrivals.first())
            .is_some_and(|(last, next)| last.index + 1 != next.index)
        {
            *self = Tail::default();
        }
        for arrival in arrivals {
            self.bytes += chunks::weight(arrival.frame.len());
            self.entries.push_back(arrival);
        }
        while self.bytes > bytes_max && (self.entries.len() > 1 || self.bytes > last_bytes_max) {
            if let Some(oldest) = self.entries.pop_front() {
                self.bytes -= chunks::weight(oldest.frame.len());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::intent::{Action, Intent};
    use atoll_core::{CollectionSpec, DataType, Policy, ReplicaId, StoreId, UpdateDelete, Value};
    use atoll_store::engine::MemoryEngine;
    use atoll_store::{Command, Identity, Request};

    use super::*;

    #[test]
    fn the_tail_restarts_after_a_group_that_reports_only_its_last_entries() {
        let arrival = |index: u64| Arrival {
            index,
            dot: atoll_core::Dot::new(ReplicaId(1), index),
            sender: None,
            frame: bytes::Bytes::new(),
        };
        let mut tail = Tail::default();
        for index in [1, 2, 5, 6] {
            tail.extend(vec![arrival(index)], TAIL_BYTES, HUGE_VALUE_BYTES);
        }
        assert!(tail.entries.iter().map(|one| one.index).eq([5, 6]));
    }

    #[test]
    fn the_tail_keeps_its_last_entry_unless_that_is_huge() {
        let mut tail = Tail::default();
        for (index, size, kept) in [(1_u64, 50_usize, 1_usize), (2, 200, 0), (3, 5, 1)] {
            let arrival = Arrival {
                index,
                dot: atoll_core::Dot::new(ReplicaId(1), index),
                sender: None,
                frame: vec![0_u8; size].into(),
            };
            tail.extend(vec![arrival], 10, 100);
            assert_eq!(tail.entries.len(), kept);
        }
    }

    fn region() -> Region {
        let engine = Arc::new(MemoryEngine::new());
        let identity = Identity {
            store: StoreId(1),
            region: "eu".parse().unwrap(),
            replica: ReplicaId(1),
        };
        Region::form(&*engine, &identity).unwrap();
        Region::open(engine).unwrap().unwrap()
    }

    #[test]
    fn a_large_entry_has_a_header_although_its_group_spilled_it() {
        let (mut region, now) = (region(), Timestamp(1));
        region.set_memory(1 << 20);
        let published = Published::new(&region, Arc::new(Metrics::off()));
        let spec = CollectionSpec {
            name: "c".parse().unwrap(),
            data_type: DataType::Register,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Default::default(),
        };
        let put = |digits: usize| {
            let action = Action::Put(Value::json(format!("\"{}\"", "1".repeat(digits))));
            let intent =
                |key: &str| Intent::new(spec.name.clone(), key.parse().unwrap(), action.clone());
            Request::new(vec![intent("a"), intent("b")])
        };
        let requests = vec![put(600_000), put(1), put(1)];
        let collections = vec![spec];
        for command in [
            Command::Announce { now },
            Command::Configure { collections },
            Command::Write { now, requests },
        ] {
            published.begin_change();
            let group = region.apply(&[command], bytes::Bytes::new()).unwrap();
            assert!(group.arrivals.iter().all(|one| one.index != 2));
            published.publish(&region, group);
        }
        assert_eq!(region.applied().arrival, 4);
        assert_eq!(published.large.first_from(1).map(|one| one.index), Some(2));
    }

    /// A value with an older vector would give its reader a context that has not seen it.
    #[test]
    fn a_read_without_a_snapshot_counts_only_between_commits() {
        let mut region = region();
        let published = Published::new(&region, Arc::new(Metrics::off()));
        let entries_seen = || {
            published
                .if_unchanged(|| ())
                .map(|((), vector)| vector.total())
        };
        assert_eq!(entries_seen(), Some(0));

        let overtaken = published.if_unchanged(|| {
            published.begin_change();
            let group = region.apply(
                &[Command::Announce { now: Timestamp(1) }],
                bytes::Bytes::new(),
            );
            assert_eq!(entries_seen(), None);
            published.publish(&region, group.unwrap());
        });
        assert_eq!(overtaken, None);
        assert_eq!(entries_seen(), Some(1));

        published.begin_change();
        published.replace(&region);
        assert_eq!(entries_seen(), Some(1));
    }
}
