//! The headers of the replication log's large entries. The engine can only load an entry whole, which takes twice its size.
//!
//! A header is known before its entry is published. Headers can be missing, and a reader then loads the entry.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use atoll_core::{Dot, ReplicaId, Timestamp, VersionVector, wire};
use atoll_node_host::memory::{MemoryBudget, Pool};
use atoll_store::engine::HUGE_VALUE_BYTES;
use atoll_store::log::LogReader;
use atoll_store::{Arrival, ArrivalHeader, Region};

/// Larger entries have a header.
pub const LARGE_BYTES: usize = 1 << 20;
/// The assumed size of an entry that this node has not seen since its start.
pub(crate) const UNKNOWN_BYTES: usize = 48 << 20;
const HEADERS_MAX: usize = 1024;
const READ_AT_START: u64 = 16;
/// How long links wait for the memory to send an entry. A link to a stalled region may be holding that memory.
const WAIT_MAX: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct LargeEntries {
    /// By arrival index.
    headers: Mutex<BTreeMap<u64, Header>>,
    /// An entry up to this index can be huge without having a header. 0 if there is none.
    unknown_through: AtomicU64,
    unknown_waits_since: Mutex<Option<Duration>>,
}

#[derive(Clone, Copy)]
pub struct Header {
    pub index: u64,
    pub dot: Dot,
    pub sender: Option<ReplicaId>,
    pub time: Timestamp,
    bytes: usize,
    waits_since: Option<Duration>,
}

impl LargeEntries {
    /// Reads the entries that links need first after a start, while nothing else uses memory.
    pub(crate) fn read(region: &Region) -> LargeEntries {
        let (large, applied) = (LargeEntries::default(), region.applied());
        large.reset(region);
        if applied.log_bytes <= HUGE_VALUE_BYTES as u64 || region.recovery().is_under_way() {
            return large;
        }
        let log = LogReader::new(region.engine().clone());
        let from: u64 = applied.arrival.saturating_sub(READ_AT_START) + 1;
        large.unknown_through.store(from - 1, Ordering::Relaxed);
        // A reader that needs an unreadable entry reports the error.
        let _ = log.read(from, &mut |arrival: Arrival| {
            large.add(&arrival);
            true
        });
        for (replica, seq) in applied.vector.iter() {
            let last = Dot::new(replica, seq);
            if large.of(last).is_none()
                && let Ok(Some(arrival)) = log.entry(last)
            {
                large.add(&arrival);
            }
        }
        large
    }

    pub(crate) fn add(&self, arrival: &Arrival) {
        if arrival.frame.len() > LARGE_BYTES
            && let Ok((time, _)) = wire::decode_stamp(&arrival.frame)
        {
            self.add_header(arrival.header(time));
        }
    }

    pub(crate) fn add_header(&self, arrival: ArrivalHeader) {
        if arrival.bytes <= LARGE_BYTES {
            return;
        }
        let header = Header {
            index: arrival.index,
            dot: arrival.dot,
            sender: arrival.sender,
            time: arrival.time,
            bytes: arrival.bytes,
            waits_since: None,
        };
        let mut headers = self.headers();
        headers.insert(header.index, header);
        if headers.len() > HEADERS_MAX {
            let smallest: Option<Header> = headers.values().min_by_key(|one| one.bytes).copied();
            headers.remove(&smallest.unwrap_or(header).index);
        }
    }

    /// Discards all headers, because the log was replaced.
    pub(crate) fn reset(&self, region: &Region) {
        let applied = region.applied();
        let last: u64 = if applied.log_bytes > HUGE_VALUE_BYTES as u64 {
            applied.arrival
        } else {
            0
        };
        self.unknown_through.store(last, Ordering::Relaxed);
        self.headers().clear();
    }

    /// Whether the entry can be huge without having a header. Index 0 stands for any entry.
    pub fn is_unknown(&self, index: u64) -> bool {
        index.max(1) <= self.unknown_through.load(Ordering::Relaxed)
    }

    pub(crate) fn may_have_huge_from(&self, index: u64) -> bool {
        self.is_unknown(index)
            || self
                .headers()
                .range(index..)
                .any(|(_, one)| one.bytes > HUGE_VALUE_BYTES)
    }

    pub(crate) fn remove_through(&self, index: u64) {
        if !self.is_unknown(index.saturating_add(1)) {
            self.unknown_through.store(0, Ordering::Relaxed);
        }
        let mut headers = self.headers();
        while headers.keys().next().is_some_and(|first| *first <= index) {
            headers.pop_first();
        }
    }

    pub fn first_from(&self, index: u64) -> Option<Header> {
        self.headers().range(index..).next().map(|(_, one)| *one)
    }

    pub fn at(&self, index: u64) -> Option<Header> {
        self.headers().get(&index).copied()
    }

    pub fn of(&self, dot: Dot) -> Option<Header> {
        self.headers().values().find(|one| one.dot == dot).copied()
    }

    pub fn has_huge_beyond(&self, vector: &VersionVector) -> bool {
        self.headers()
            .values()
            .any(|one| one.bytes > HUGE_VALUE_BYTES && !vector.covers(one.dot))
    }

    /// Whether a link may load and encode an entry now. Clients never delay it, because they can be waiting for replication.
    pub fn may_send(&self, index: u64, memory: &MemoryBudget, now: Duration) -> bool {
        let mut headers = self.headers();
        let huge = headers.get_mut(&index);
        let Some(header) = huge.filter(|one| one.bytes > HUGE_VALUE_BYTES) else {
            return !self.is_unknown(index) || self.may_send_unknown(memory, now);
        };
        let total: usize = memory.plan().request_bytes_max();
        let used: usize =
            memory.reserved_bytes(Pool::Apply) + memory.reserved_bytes(Pool::Replication);
        let has_room: bool = used <= total.saturating_sub(header.sending_bytes()).max(total / 8);
        is_wait_over(&mut header.waits_since, has_room, now)
    }

    /// Most of these entries are small, so they share one wait, and only apply delays them.
    fn may_send_unknown(&self, memory: &MemoryBudget, now: Duration) -> bool {
        let mut since = self
            .unknown_waits_since
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let total: usize = memory.plan().request_bytes_max();
        let has_room: bool =
            memory.reserved_bytes(Pool::Apply) <= total.saturating_sub(2 * UNKNOWN_BYTES);
        is_wait_over(&mut since, has_room, now)
    }

    fn headers(&self) -> MutexGuard<'_, BTreeMap<u64, Header>> {
        self.headers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// After a timeout, all waiting links get the time to send. A later resend waits again.
fn is_wait_over(since: &mut Option<Duration>, has_room: bool, now: Duration) -> bool {
    since.take_if(|since| has_room || now >= *since + 2 * WAIT_MAX);
    has_room || now >= *since.get_or_insert(now) + WAIT_MAX
}

impl Header {
    /// The memory for loading and encoding the entry.
    pub fn sending_bytes(self) -> usize {
        3 * self.bytes
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::state::SlotName;
    use atoll_core::{Entry, Level, Path, SlotWrite};
    use atoll_node_host::memory::Plan;

    use super::*;

    /// Entry 1 is small, 2 is large and 3 is huge. Each is the first of the origin with that number.
    fn three_entries() -> LargeEntries {
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let mark = |number: u32| SlotWrite::Mark {
            path: Path::root().child(format!("{number:x<1000}").as_bytes()),
        };
        let large = LargeEntries::default();
        for (index, marks) in [(1_u64, 1_u32), (2, 2000), (3, 18_000)] {
            let mut entry = Entry::next(
                ReplicaId(index),
                &VersionVector::new(),
                Timestamp(0),
                Timestamp(1),
                Level::NEWEST,
            );
            entry.time = Timestamp(10 * index);
            entry
                .operations
                .push(root.operation((0..marks).map(mark).collect()));
            large.add(&Arrival {
                index,
                dot: entry.dot,
                sender: None,
                frame: wire::encode_entry(&entry),
            });
        }
        large
    }

    #[test]
    fn an_unknown_entry_counts_as_huge_until_it_is_truncated() {
        let memory = MemoryBudget::new(Plan::new(None, Some(256 << 20)));
        let large = LargeEntries::default();
        large.unknown_through.store(5, Ordering::Relaxed);
        large.remove_through(4);
        assert!(large.may_have_huge_from(5) && !large.may_have_huge_from(6));
        assert!(large.may_send(5, &memory, Duration::ZERO));
        let _entry = memory.charge(Pool::Apply, 135 << 20);
        assert!(large.may_send(6, &memory, Duration::ZERO));
        assert!(!large.may_send(5, &memory, Duration::ZERO));
        assert!(large.may_send(5, &memory, WAIT_MAX));
        assert!(!large.may_send(5, &memory, WAIT_MAX * 2), "a later resend");
        large.remove_through(5);
        assert!(!large.may_have_huge_from(0));
    }

    #[test]
    fn large_entries_have_headers_until_they_are_truncated() {
        let (large, mut vector) = (three_entries(), VersionVector::new());
        let huge = Dot::new(ReplicaId(3), 1);
        assert_eq!(large.first_from(1).unwrap().index, 2);
        assert_eq!(large.of(huge).unwrap().time, Timestamp(30));
        assert!(large.has_huge_beyond(&vector));
        vector.raise(huge);
        assert!(!large.has_huge_beyond(&vector));
        large.remove_through(2);
        assert_eq!(large.first_from(1).unwrap().index, 3);
    }

    #[test]
    fn only_a_huge_entry_waits_for_apply_and_only_for_a_limited_time() {
        let memory = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let large = three_entries();
        let _clients = memory.charge(Pool::Requests, 330 << 20);
        assert!(large.may_send(3, &memory, Duration::ZERO));
        let _write = memory.charge(Pool::Apply, 335 << 20);
        assert!(large.may_send(2, &memory, WAIT_MAX));
        assert!(!large.may_send(3, &memory, WAIT_MAX));
        assert!(large.may_send(3, &memory, WAIT_MAX * 2));
        assert!(!large.may_send(3, &memory, WAIT_MAX * 3), "a later resend");
    }
}
