//! Raft's log over the store's: appended at once, synced in groups.
//!
//! An append is written and readable when it returns; [`syncing`] tells Raft when it is on the disk. Entries not applied
//! yet are kept decoded, so that apply reads no disk.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use futures_util::{Stream, TryStreamExt, stream};
use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::type_config::alias::{DefaultEntryOf, LogIdOf, VoteOf};

use tokio::sync::mpsc;

use atoll_core::Level;
use atoll_store::engine::Engine;
use atoll_store::raft_log::{RaftLog, RaftLogError};

use super::outgoing::Stored;
use super::oversized::{OVERSIZED_BYTES, Oversized};
use super::parts::Parts;
use super::vote_sync::VoteSync;
use super::{Proposal, TypeConfig, codec, syncing};
use crate::chunks;
use atoll_node_host::disk_health::DiskHealth;

type Entry = DefaultEntryOf<TypeConfig>;

/// Entries kept decoded, and the bytes that they take on the disk: what waits to be applied is a few groups.
const RECENT_ENTRIES: usize = 256;
const RECENT_BYTES: usize = 4 << 20;
/// Entries read, or sent to a follower, at once.
const PART_BYTES: usize = 4 << 20;
/// Copying a larger entry takes milliseconds.
const LARGE_BYTES: usize = 2 << 20;
/// Commands up to this size may wait for apply in memory. Raft queues 1,024 entries, or one longer range.
const QUEUED_COMMAND_BYTES: usize = 4 << 10;

/// The last entries that were appended, decoded.
#[derive(Default)]
struct Recent {
    entries: VecDeque<Entry>,
    bytes: usize,
}

#[derive(Clone)]
pub(super) struct LogStore {
    engine: Arc<dyn Engine>,
    pub(super) log: Arc<RaftLog>,
    pub(super) disk: DiskHealth,
    /// The highest feature level for which the directory's format was raised since the start.
    format: Level,
    pub(super) vote_sync: VoteSync,
    recent: Arc<Mutex<Recent>>,
    pub(super) oversized: Arc<Oversized>,
    /// Keeps the temporary copies of large reads and appends from adding up.
    copying: Arc<Mutex<()>>,
    /// The index after the last entry above [`LARGE_BYTES`] that was appended since the start.
    small_from: Arc<AtomicU64>,
    /// The lowest index that was appended since the start. Any earlier entry may be oversized.
    known_from: Arc<AtomicU64>,
    /// The last such entry that this reader found to be oversized, so that retries do not load it. A reader serves only one term.
    found_oversized: Option<LogIdOf<TypeConfig>>,
    syncs: mpsc::Sender<IOFlushed<TypeConfig>>,
    /// Bytes of the commands appended since the start.
    pub(super) appended: Arc<AtomicU64>,
}

impl LogStore {
    pub(super) fn open(engine: Arc<dyn Engine>, disk: DiskHealth) -> Result<Self, RaftLogError> {
        let log = Arc::new(RaftLog::open(Arc::clone(&engine))?);
        let syncs = syncing::start(&log, disk.clone());
        Ok(LogStore {
            oversized: Arc::new(Oversized::new(Arc::clone(&engine), disk.work())),
            copying: Arc::default(),
            engine,
            log,
            disk,
            format: Level::FIRST,
            vote_sync: VoteSync::default(),
            recent: Arc::default(),
            small_from: Arc::default(),
            known_from: Arc::new(AtomicU64::new(u64::MAX)),
            found_oversized: None,
            syncs,
            appended: Arc::default(),
        })
    }

    /// Frees the decoded entries up to `index`. They remain readable from the disk.
    pub(super) fn evict_through(&self, index: u64) {
        let mut recent = self.recent();
        while recent
            .entries
            .front()
            .is_some_and(|oldest| oldest.log_id.index <= index)
        {
            recent.evict_oldest();
        }
    }

    fn recent(&self) -> std::sync::MutexGuard<'_, Recent> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Recent {
    fn remember(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            let follows = |last: &Entry| last.log_id.index + 1 == entry.log_id.index;
            if !self.entries.back().is_none_or(follows) {
                self.clear();
            }
            self.bytes += chunks::weight(size(&entry));
            self.entries.push_back(entry);
        }
        while !self.entries.is_empty()
            && (self.entries.len() > RECENT_ENTRIES || self.bytes > RECENT_BYTES)
        {
            self.evict_oldest();
        }
    }

    fn evict_oldest(&mut self) {
        if let Some(oldest) = self.entries.pop_front() {
            self.bytes -= chunks::weight(size(&oldest));
        }
    }

    fn clear(&mut self) {
        *self = Recent::default();
    }

    /// Entries `[from, to)` if all of them are kept; they are at most [`RECENT_BYTES`].
    fn recall(&self, from: u64, to: u64) -> Option<Vec<Entry>> {
        let first = self.entries.front()?.log_id.index;
        let last = self.entries.back()?.log_id.index;
        if from < first || to > last + 1 || from >= to {
            return None;
        }
        let at = usize::try_from(from - first).ok()?;
        let count = usize::try_from(to - from).ok()?;
        Some(self.entries.range(at..at + count).cloned().collect())
    }
}

/// Bytes of its command.
pub(super) fn size(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.bytes.size(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

/// The level that a program must know to read it.
fn level(entry: &Entry) -> Level {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.command.level(),
        EntryPayload::Blank | EntryPayload::Membership(_) => Level::FIRST,
    }
}

fn io_error(error: &RaftLogError) -> io::Error {
    io::Error::other(error.to_string())
}

impl LogStore {
    /// Entries from `from` on to before `to`, as many as are there; ends with the one that brings them to
    /// `bytes` or above.
    pub(super) fn entries(
        &self,
        from: u64,
        to: u64,
        bytes: usize,
    ) -> Result<Vec<Entry>, io::Error> {
        if let Some(entries) = self.recent().recall(from, to) {
            return Ok(entries);
        }
        self.access(from, || -> io::Result<Vec<Entry>> {
            let records = self
                .log
                .read_limited(from, to, bytes)
                .map_err(|e| io_error(&e))?;
            records
                .iter()
                .map(|(index, bytes)| {
                    codec::read_entry(*index, bytes).inspect(|entry| self.oversized.share(entry))
                })
                .collect()
        })
    }

    /// Reads or writes entries that start at `from`. If one may be large, another thread serves requests meanwhile.
    fn access<T>(&self, from: u64, call: impl FnOnce() -> T) -> T {
        if from < self.small_from.load(Ordering::Relaxed) {
            self.disk.work().run_here(|| {
                let _alone = self.copying.lock().unwrap_or_else(PoisonError::into_inner);
                call()
            })
        } else {
            call()
        }
    }

    /// The first part of `[from, to)`, for Raft to queue until apply is ready.
    ///
    /// Raft collects a whole committed range in memory, which after a restart can be thousands of large commands. So only small
    /// cached commands are queued. A blank entry stands in for each of the others, until [`LogStore::load`] replaces it.
    fn placeholders(&self, from: u64, to: u64) -> io::Result<Vec<Entry>> {
        if let Some(mut entries) = self.recent().recall(from, to) {
            for entry in &mut entries {
                if size(entry) > QUEUED_COMMAND_BYTES {
                    entry.payload = EntryPayload::Blank;
                }
            }
            return Ok(entries);
        }
        if let Some(id) = self.oversized.id_at(from) {
            return Ok(vec![Entry::new_blank(id)]);
        }
        let to: u64 = self.oversized.end_of_read(from, to);
        let records = self
            .access(from, || self.log.read_limited(from, to, PART_BYTES))
            .map_err(|e| io_error(&e))?;
        // It was appended before the start.
        if let Some((index, bytes)) = records.last()
            && bytes.len() > OVERSIZED_BYTES
            && codec::is_command(bytes)
        {
            self.oversized
                .insert(codec::read_log_id_of_entry(*index, bytes)?, Weak::new());
        }
        // Raft reads a membership entry before apply, to respond to whoever changed the nodes.
        let queued = records
            .iter()
            .map(|(index, bytes)| match codec::is_command(bytes) {
                true => codec::read_log_id_of_entry(*index, bytes).map(Entry::new_blank),
                false => codec::read_entry(*index, bytes),
            });
        queued.collect()
    }

    /// An entry that the network replaces with the oversized command `id`.
    fn reference(&self, id: LogIdOf<TypeConfig>) -> Entry {
        let stored = Stored {
            id,
            log: Arc::clone(&self.log),
            engine: Arc::clone(&self.engine),
            oversized: Arc::clone(&self.oversized),
            copying: Arc::clone(&self.copying),
            work: self.disk.work(),
        };
        Entry::new(id, EntryPayload::Normal(Proposal::reference(stored)))
    }

    /// Records a committed entry, up to which a restart can apply the log without a leader. Not synced.
    pub(super) fn mark_committed(&self, id: &LogIdOf<TypeConfig>) -> io::Result<()> {
        let mark = codec::log_id(id)?;
        self.disk
            .guard_append(|| self.log.save_committed(&mark))
            .map_err(|e| io_error(&e))
    }

    /// The index of the marked entry, if the log still has that entry.
    pub(super) fn marked_index(&self) -> Option<u64> {
        let id = codec::read_log_id(&self.log.committed().ok()??).ok()?;
        let (index, bytes) = self.log.read(id.index, id.index + 1).ok()?.pop()?;
        (codec::read_log_id_of_entry(index, &bytes).ok()? == id).then_some(index)
    }

    /// The stored entry for one that Raft has queued. Entries are purged only after they were applied.
    pub(super) fn load(&self, queued: Entry) -> io::Result<Entry> {
        if !matches!(queued.payload, EntryPayload::Blank) {
            return Ok(queued);
        }
        let index = queued.log_id.index;
        let stored: Option<Entry> = match self.oversized.shared(index) {
            Some(entry) => Some(entry),
            None => self.entries(index, index + 1, usize::MAX)?.pop(),
        };
        stored
            .filter(|stored| stored.log_id == queued.log_id)
            .ok_or_else(|| {
                codec::invalid(format!(
                    "committed entry {index} is missing from the Raft log"
                ))
            })
    }
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(&from) => from,
        Bound::Excluded(&before) => before + 1,
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(&last) => last + 1,
        Bound::Excluded(&to) => to,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}

impl RaftLogReader<TypeConfig> for LogStore {
    /// Raft calls this only to feed the state machine, which resolves the [placeholders](LogStore::placeholders).
    async fn entries_stream<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<Entry, io::Error>> + Send {
        let (from, to) = bounds(&range);
        let log = self.clone();
        let parts = stream::try_unfold(from, move |next| {
            let read = if next < to {
                log.placeholders(next, to)
            } else {
                Ok(Vec::new())
            };
            std::future::ready(read.map(|part| {
                let last = part.last()?.log_id.index;
                Some((stream::iter(part.into_iter().map(Ok)), last + 1))
            }))
        });
        parts.try_flatten()
    }

    /// What a follower is sent at once. An oversized command comes alone, as a [reference](LogStore::reference).
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        if start >= end {
            return Ok(Vec::new());
        }
        if let Some(entries) = self.recent().recall(start, end) {
            return Ok(entries);
        }
        let found = self.found_oversized.filter(|id| id.index == start);
        if let Some(id) = self.oversized.id_at(start).or(found) {
            return Ok(vec![self.reference(id)]);
        }
        let _turn = if start < self.known_from.load(Ordering::Relaxed) {
            Some(self.oversized.turn().await)
        } else {
            None
        };
        let mut entries: Vec<Entry> =
            self.entries(start, self.oversized.end_of_read(start, end), PART_BYTES)?;
        if let Some(last) = entries.pop_if(|last| size(last) > OVERSIZED_BYTES) {
            self.found_oversized = Some(last.log_id);
            if entries.is_empty() {
                entries.push(self.reference(last.log_id));
            }
        }
        Ok(entries)
    }

    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let (from, to) = bounds(&range);
        self.entries(from, to, usize::MAX)
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<TypeConfig>>, io::Error> {
        let bytes = self.log.vote().map_err(|e| io_error(&e))?;
        bytes.map(|bytes| codec::read_vote(&bytes)).transpose()
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let purged = self.log.purged().map_err(|e| io_error(&e))?;
        let last_purged_log_id = purged
            .map(|(_, mark)| codec::read_log_id(&mark))
            .transpose()?;
        let last = self.log.last().map_err(|e| io_error(&e))?;
        let last_log_id = match last {
            Some((index, bytes)) => Some(codec::read_log_id_of_entry(index, &bytes)?),
            None => last_purged_log_id,
        };
        Ok(LogState {
            last_purged_log_id,
            last_log_id,
        })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<TypeConfig>) -> Result<(), io::Error> {
        let (log, vote) = (Arc::clone(&self.log), codec::vote(vote)?);
        let saving = self.disk.sync(move || log.save_vote(&vote));
        let saved = self.vote_sync.track(saving).await;
        saved?.map_err(|e| io_error(&e))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        if let Some(level) = entries.iter().map(level).max()
            && level > self.format
        {
            let raised = self.disk.sync_here(|| self.engine.raise_format(level));
            raised.map_err(io::Error::other)?;
            self.format = level;
        }
        if let Some(large) = entries.iter().rfind(|entry| size(entry) > LARGE_BYTES) {
            self.small_from
                .store(large.log_id.index + 1, Ordering::Relaxed);
        }
        let from = entries.first().map_or(u64::MAX, |entry| entry.log_id.index);
        self.known_from.fetch_min(from, Ordering::Relaxed);
        self.access(from, || -> io::Result<()> {
            let records = entries
                .iter()
                .map(|entry| Ok((entry.log_id.index, codec::entry_parts(entry)?)));
            let records = records.collect::<io::Result<Vec<_>>>()?;
            self.disk
                .guard_append(|| self.log.append_parts(&records, Parts::as_slice))
                .map_err(|e| io_error(&e))
        })?;
        self.appended.fetch_add(
            entries.iter().map(size).sum::<usize>() as u64,
            Ordering::Relaxed,
        );
        for entry in &entries {
            if let EntryPayload::Normal(proposal) = &entry.payload
                && proposal.bytes.size() > OVERSIZED_BYTES
            {
                let command = proposal.shared_command().as_ref().map(Arc::downgrade);
                self.oversized
                    .insert(entry.log_id, command.unwrap_or_default());
            }
        }
        self.recent().remember(entries);
        let sent = self.syncs.send(callback).await;
        sent.map_err(|_| io::Error::other("the log sync task has stopped"))
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<TypeConfig>>) -> Result<(), io::Error> {
        self.recent().clear();
        self.oversized
            .retain(|index| last.is_some_and(|id| index <= id.index));
        self.disk
            .sync_here(|| self.log.truncate_after(last.map(|id| id.index)))
            .map_err(|e| io_error(&e))
    }

    async fn purge(&mut self, upto: LogIdOf<TypeConfig>) -> Result<(), io::Error> {
        self.oversized.retain(|index| index > upto.index);
        self.log
            .purge_upto(upto.index, &codec::log_id(&upto)?)
            .map_err(|e| io_error(&e))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use bytes::Bytes;
    use futures_util::FutureExt as _;

    use atoll_core::{ReplicaId, Timestamp};
    use atoll_node_host::surroundings::Work;
    use atoll_store::Command;
    use atoll_store::engine::MemoryEngine;

    use super::*;

    fn entry(index: u64, bytes: usize) -> Entry {
        let command = Command::Remote {
            now: Timestamp(index),
            sender: ReplicaId(1),
            frames: vec![Bytes::from(vec![1; bytes]).into()],
        };
        let log_id = LogIdOf::<TypeConfig>::new(VoteOf::<TypeConfig>::new(1, 1).leader_id, index);
        Entry::new(log_id, EntryPayload::Normal(Proposal::new(command)))
    }

    #[tokio::test]
    async fn a_membership_entry_that_left_the_cache_is_queued_whole() {
        let mut log = LogStore::open(
            Arc::new(MemoryEngine::new()),
            DiskHealth::new(Work::Threads),
        )
        .unwrap();
        let nodes = crate::member::RegionNodes::from([(1, crate::member::RegionNode::default())]);
        let membership = openraft::Membership::new(vec![[1].into()], nodes).unwrap();
        let change = Entry::new(entry(0, 1).log_id, EntryPayload::Membership(membership));
        let entries = [change, entry(1, RECENT_BYTES)];
        log.append(entries, IOFlushed::noop()).await.unwrap();
        assert!(log.recent().recall(0, 1).is_none());
        let queued = log.placeholders(0, 1).unwrap();
        assert!(matches!(queued[0].payload, EntryPayload::Membership(_)));
    }

    fn proposal(entry: &Entry) -> &Proposal {
        let EntryPayload::Normal(proposal) = &entry.payload else {
            panic!("not a command");
        };
        proposal
    }

    fn frame_address(parts: &Parts) -> usize {
        parts.as_slice().last().unwrap().as_ptr().addr()
    }

    #[tokio::test]
    async fn an_oversized_command_is_shared_while_proposed_and_read_from_the_log_afterwards() {
        let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
        let open = || LogStore::open(Arc::clone(&engine), DiskHealth::new(Work::Threads)).unwrap();
        let (mut log, large) = (open(), entry(1, OVERSIZED_BYTES));
        let (id, address) = (large.log_id, frame_address(&proposal(&large).bytes));
        let command: Arc<Command> = proposal(&large).shared_command().unwrap();
        let encoded: Bytes = command.encode();
        log.append([entry(0, 9), large, entry(2, 9)], IOFlushed::noop())
            .await
            .unwrap();
        assert_eq!(log.limited_get_log_entries(0, 3).await.unwrap().len(), 1);
        let sent: Entry = log.limited_get_log_entries(1, 3).await.unwrap().remove(0);
        assert!(proposal(&sent).stored.is_some() && codec::entry(&sent).is_err());
        let applied: Entry = log.load(Entry::new_blank(id)).unwrap();
        assert_eq!(frame_address(&proposal(&applied).bytes), address);

        drop(applied);
        drop(command);
        assert!(log.oversized.shared(1).is_none());
        let stored: Entry = log.load(Entry::new_blank(id)).unwrap();
        assert!(proposal(&stored).bytes.as_slice()[0] == encoded);
        let again: Entry = log.oversized.shared(1).unwrap();
        assert!(Arc::ptr_eq(
            &proposal(&again).command,
            &proposal(&stored).command
        ));

        let mut restarted: LogStore = open();
        let applying = restarted.oversized.turn().await;
        assert!(
            restarted
                .limited_get_log_entries(1, 3)
                .now_or_never()
                .is_none()
        );
        drop(applying);
        for start in [1, 0] {
            let read: Vec<Entry> = restarted.limited_get_log_entries(start, 3).await.unwrap();
            assert_eq!(
                (read.len(), proposal(&read[0]).stored.is_some()),
                (1, start == 1)
            );
        }
        let _applying = restarted.oversized.turn().await;
        let retry = restarted.limited_get_log_entries(1, 3).now_or_never();
        assert!(retry.is_some());
        assert_eq!(restarted.placeholders(0, 3).unwrap().len(), 2);
        assert_eq!(restarted.oversized.id_at(1), Some(id));
        log.truncate_after(Some(entry(0, 9).log_id)).await.unwrap();
        log.oversized.share(&stored);
        assert_eq!(log.oversized.id_at(1), None);
    }

    #[test]
    fn an_append_shares_a_large_frame_and_decodes_to_the_same_entries() {
        let entries: [Entry; 2] = [entry(0, 9), entry(1, RECENT_BYTES)];
        let request = openraft::raft::AppendEntriesRequest::<TypeConfig> {
            vote: VoteOf::<TypeConfig>::new(1, 1),
            prev_log_id: None,
            leader_commit: None,
            entries: entries.to_vec(),
        };
        let parts: Parts =
            crate::message::append(&request, crate::levels::LevelNote::default()).unwrap();
        assert_eq!(
            frame_address(&crate::frames::frame_parts(&parts)),
            frame_address(&proposal(&entries[1]).bytes)
        );
        let (read, _) = crate::message::read_append(parts.into_bytes()).unwrap();
        assert_eq!(read.entries.len(), 2);
        for (read, sent) in read.entries.iter().zip(&entries) {
            assert!(read.log_id == sent.log_id && proposal(read).command == proposal(sent).command);
        }
    }

    #[tokio::test]
    async fn evicted_entries_remain_readable_and_later_ones_stay_cached() {
        let mut log = LogStore::open(
            Arc::new(MemoryEngine::new()),
            DiskHealth::new(Work::Threads),
        )
        .unwrap();
        let entries = [entry(0, 9), entry(1, 9), entry(2, 9)];
        log.append(entries, IOFlushed::noop()).await.unwrap();
        log.evict_through(1);
        assert!(log.recent().recall(1, 2).is_none());
        assert!(log.recent().recall(2, 3).is_some());
        log.evict_through(2);
        assert_eq!(log.recent().bytes, 0);
        assert_eq!(log.entries(0, 3, usize::MAX).unwrap().len(), 3);
    }

    #[tokio::test]
    async fn large_commands_stay_in_the_log_until_apply_loads_them() {
        let mut log = LogStore::open(
            Arc::new(MemoryEngine::new()),
            DiskHealth::new(Work::Threads),
        )
        .unwrap();
        let entries = Vec::from_iter(
            (0..24).map(|index| entry(index, if index % 2 == 0 { 1 << 19 } else { 9 })),
        );
        log.append(entries.clone(), IOFlushed::noop())
            .await
            .unwrap();
        // The whole log, and the part that is cached.
        for first in [0_usize, 22] {
            let stream = log.entries_stream(first as u64..24).await;
            let queued: Vec<Entry> = stream.try_collect().await.unwrap();
            assert!(queued.iter().map(size).sum::<usize>() < QUEUED_COMMAND_BYTES);
            let loaded = queued
                .into_iter()
                .map(|one| codec::entry(&log.load(one).unwrap()).unwrap());
            assert!(
                loaded.eq(entries[first..]
                    .iter()
                    .map(|one| codec::entry(one).unwrap()))
            );
        }
        assert!(log.load(Entry::new_blank(entry(24, 1).log_id)).is_err());
    }
}
