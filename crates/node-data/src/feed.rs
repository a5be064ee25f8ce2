//! Turns the log, or a listing of the state, into the lines of the change feed. See docs/develop/change-feed.md.
//!
//! A cursor is the vector of all that was delivered, so any region can continue from it. The changes of one entry stay together.
//! All but the last carry the cursor from before the entry, so that resuming in the middle repeats the entry and never loses half of it.

mod review;
pub(crate) mod values;
pub(crate) mod writes;

use std::sync::Arc;

use atoll_api::http::FeedEvent;
use atoll_core::permission::Verb;
use atoll_core::types::{self, Steps};
use atoll_core::{
    CollectionName, Dot, Entry, Key, Operation, ReplicaId, Timestamp, VersionVector, rights, wire,
};
use atoll_node_access::Standing;
use atoll_node_region::node::LocalRegion;
use atoll_store::detach::Detach as _;
use atoll_store::engine::Read;
use atoll_store::listing::{Listed, Selection};
use atoll_store::records::retained;
use atoll_store::{Arrival, Catalog, StoreError, kinds, listing, log, query};

use super::cursor::{Cursor, Listing};
use super::watchers::{Passed, Sleep};
use super::{ChangeFilter, Data, FEW_ITEMS};

/// Entries read at once.
const CHUNK_ENTRIES: usize = 1000;
/// Their bytes, roughly.
const CHUNK_BYTES: usize = 1 << 20;
/// A chunk with this many lines takes no further entry.
const CHUNK_LINES: usize = 4000;
/// Bytes of entries that are read on a thread that serves requests.
const RECENT_BYTES: usize = 16 << 10;

/// Where a reader of changes is.
#[derive(Clone)]
pub(crate) struct Feed {
    filter: Arc<ChangeFilter>,
    cursor: Cursor,
    starts_now: bool,
    /// What its reader may see, unless that is all.
    pub(crate) bounds: Option<Arc<Standing>>,
    /// The region that serves the feed.
    replica: ReplicaId,
    left: usize,
    /// Where to read on; `None` until the log was asked where the cursor is.
    next: Option<u64>,
    /// Whether the cursor is at the start of a snapshot that the consumer has yet to learn of.
    owes_reset: bool,
}

/// One line, without its value.
#[derive(Clone)]
pub struct Line {
    pub event: FeedEvent,
    pub collection: CollectionName,
    /// `None` if the line concerns the whole collection.
    pub key: Option<Key>,
    pub dot: Option<Dot>,
    pub time: Timestamp,
    /// Set if the reader asked for writes, and the line comes from the log.
    pub operation: Option<Arc<Operation>>,
    /// Set if the writes are sent in pieces.
    piece_memory_bytes: Option<usize>,
    cursor: Arc<Cursor>,
    deletes_key: bool,
    /// Garbage collection or compaction, which matters only if the key still exists.
    is_maintenance: bool,
}

/// Some lines, and the catalog that their cursors refer to.
pub(crate) struct Chunk {
    pub(crate) lines: Vec<Line>,
    pub(crate) catalog: Arc<Catalog>,
    read_at: Timestamp,
    /// The size of the entries that the lines keep in memory.
    pub(crate) entry_bytes: usize,
    /// Whether the lines reach the end of the log.
    pub(crate) is_last: bool,
}

impl Feed {
    /// Without a cursor, the feed starts at the region's current position.
    pub(crate) fn new(
        node: &LocalRegion,
        filter: Arc<ChangeFilter>,
        since: Option<Cursor>,
        bounds: Option<Arc<Standing>>,
    ) -> Feed {
        let starts_now = since.is_none();
        let mut cursor = since.unwrap_or_else(|| Cursor::after((*node.vector()).clone()));
        cursor.copy.take_if(|_| !filter.values);
        Feed {
            left: filter.limit,
            filter,
            cursor,
            starts_now,
            bounds,
            replica: node.replica(),
            next: None,
            owes_reset: false,
        }
    }

    /// Where a consumer resumes if it has received no further line.
    pub(crate) fn position(&self) -> Cursor {
        if self.owes_reset {
            Cursor::default()
        } else {
            self.cursor.clone()
        }
    }

    /// Whether as many changes as wanted were delivered.
    pub(crate) fn is_done(&self) -> bool {
        self.left == 0
    }

    /// The arrival index of the next entry to look at.
    pub(crate) fn next_index(&self) -> u64 {
        self.next.unwrap_or_default()
    }

    /// Has a reader that wants only some keys sleep until one of them changes.
    pub(crate) fn sleep(&self, data: &Data) -> Option<Sleep> {
        let ChangeFilter {
            collection,
            prefix,
            snapshot,
            ..
        } = &*self.filter;
        let next = self
            .next
            .filter(|_| collection.is_some() || !prefix.is_empty())?;
        let catalog = data.node().catalog();
        let needs_all = *snapshot
            && collection
                .as_ref()
                .is_some_and(|name| catalog.kind(name).has_prefix_deletes());
        data.sleep(
            collection.clone(),
            if needs_all { "" } else { prefix.as_str() },
            next,
        )
    }

    /// Moves past entries that hold nothing for it.
    pub(crate) fn pass(&mut self, passed: &Passed) {
        if passed.next > self.next_index() {
            self.next = Some(passed.next);
            self.cursor.delivered.merge(&passed.vector);
        }
    }

    /// Records that the consumer has received values from this state.
    pub(crate) fn observe(&mut self, applied: &VersionVector) {
        self.cursor.seen.merge(applied);
    }

    /// Determines where to continue. Returns `false` if the cursor has expired, and the reader did not ask for snapshots.
    pub(crate) fn prepare(
        &mut self,
        state: &dyn Read,
        catalog: &Catalog,
    ) -> Result<bool, StoreError> {
        if (!self.filter.values || self.review(state, catalog)?)
            && self.find_place(state, catalog)?
        {
            return Ok(true);
        }
        if self.filter.snapshot {
            self.restart(state, catalog)?;
        }
        Ok(self.filter.snapshot)
    }

    /// Finds where to read on: in the log, or in a listing if the log no longer reaches the cursor. `false` when that has expired.
    fn find_place(&mut self, state: &dyn Read, catalog: &Catalog) -> Result<bool, StoreError> {
        let dropped = retained::read(state)?.dropped;
        self.next.take_if(|next| *next <= dropped);
        if self.next.is_none() && self.cursor.listing.is_none() {
            match log::start_for(state, &self.cursor.delivered) {
                Err(StoreError::Truncated) => {
                    self.cursor.listing = Some(Listing {
                        since: self.cursor.delivered.clone(),
                        from: Vec::new(),
                    });
                    // Every region's keys show at least that, wherever the listing goes on.
                    self.cursor.delivered.merge(&query::applied(state)?.stable);
                }
                start => self.next = Some(start?),
            }
        }
        match &self.cursor.listing {
            Some(Listing { since, .. }) => Ok(!listing::misses_deletes(
                state,
                catalog,
                self.filter.collection.as_ref(),
                since,
            )?),
            None => Ok(true),
        }
    }

    /// Reads the next chunk from a snapshot; `None` when the cursor has expired.
    pub(crate) fn read(
        mut self,
        node: &LocalRegion,
        state: &dyn Read,
    ) -> Result<Option<(Feed, Chunk)>, StoreError> {
        let mut chunk = self.begin_chunk(node);
        if !self.prepare(state, &chunk.catalog)? {
            return Ok(None);
        }
        self.mark_snapshot(&mut chunk);
        if let Some(listing) = self.cursor.listing.clone() {
            self.list(state, &listing, &mut chunk)?;
        } else if let Some(from) = self.cursor.rescan_from().cloned() {
            self.rescan(state, &from, &mut chunk)?;
        } else {
            let (mut arrivals, mut bytes) = (Vec::new(), 0);
            log::read(state, self.next_index(), &mut |arrival| {
                bytes += arrival.frame.len();
                arrivals.push(arrival);
                arrivals.len() < CHUNK_ENTRIES && bytes < CHUNK_BYTES
            })?;
            let is_last = arrivals.len() < CHUNK_ENTRIES && bytes < CHUNK_BYTES;
            chunk.is_last = self.take(state, arrivals, &mut chunk)? && is_last;
        }
        Ok(Some(self.end_chunk(chunk)))
    }

    /// The same from memory, for a reader that keeps up; `None` when there is more to do than that.
    pub(crate) fn read_recent(
        &self,
        node: &LocalRegion,
        loads: &crate::record_loads::RecordLoads,
    ) -> Option<Result<(Feed, Chunk), StoreError>> {
        let arrivals = node.raft().published.tail(self.next?, RECENT_BYTES)?;
        if arrivals
            .iter()
            .map(|arrival| arrival.frame.len())
            .sum::<usize>()
            > RECENT_BYTES
        {
            return None;
        }
        let read = |state: &dyn Read| -> Result<Option<(Feed, Chunk)>, StoreError> {
            let mut feed = self.clone();
            let mut chunk = feed.begin_chunk(node);
            let is_valid = !feed.filter.values || feed.review(state, &chunk.catalog)?;
            if !is_valid || feed.next.is_none() || feed.cursor.rescan_from().is_some() {
                return Ok(None);
            }
            feed.mark_snapshot(&mut chunk);
            chunk.is_last = feed.take(state, arrivals, &mut chunk)?;
            Ok(Some(feed.end_chunk(chunk)))
        };
        loads
            .attempt(
                &**node.engine(),
                node.host().surroundings.work.deadline(),
                read,
            )?
            .transpose()
    }

    fn begin_chunk(&mut self, node: &LocalRegion) -> Chunk {
        self.replica = node.replica();
        Chunk {
            lines: Vec::new(),
            catalog: node.catalog(),
            read_at: Timestamp::from_millis(node.time().expiry_time()),
            entry_bytes: 0,
            is_last: false,
        }
    }

    fn end_chunk(mut self, mut chunk: Chunk) -> (Feed, Chunk) {
        self.mark_snapshot(&mut chunk);
        let event = if chunk.is_last {
            FeedEvent::CaughtUp
        } else {
            FeedEvent::Progress
        };
        self.signal(event, &mut chunk);
        (self, chunk)
    }

    /// Reports that a snapshot has started or ended.
    fn mark_snapshot(&mut self, chunk: &mut Chunk) {
        if std::mem::take(&mut self.owes_reset) {
            self.signal(FeedEvent::Reset, chunk);
        }
        if self.cursor.listing.is_none()
            && self
                .cursor
                .copy
                .as_mut()
                .is_some_and(|copy| std::mem::take(&mut copy.in_snapshot))
        {
            self.signal(FeedEvent::SnapshotEnd, chunk);
        }
    }

    /// Adds a control line, if the reader expects those.
    fn signal(&self, event: FeedEvent, chunk: &mut Chunk) {
        if let Some(collection) = self
            .filter
            .collection
            .as_ref()
            .filter(|_| self.filter.snapshot)
        {
            chunk.lines.push(Line {
                event,
                deletes_key: event == FeedEvent::Reset,
                ..Line::new(collection, chunk.read_at, Arc::new(self.cursor.clone()))
            });
        }
    }

    /// Continues a listing.
    fn list(
        &mut self,
        state: &dyn Read,
        Listing { since, from }: &Listing,
        chunk: &mut Chunk,
    ) -> Result<(), StoreError> {
        let (keys, next) = listing::changed(
            state,
            &chunk.catalog,
            &self.selection(since, !since.is_empty()),
            from,
        )?;
        self.add_listed(keys, next, chunk, |cursor, from| {
            cursor.listing = from.map(|from| Listing {
                since: since.clone(),
                from,
            });
        });
        Ok(())
    }

    /// Continues to resend the keys that a new policy or declaration can show differently.
    fn rescan(
        &mut self,
        state: &dyn Read,
        from: &[u8],
        chunk: &mut Chunk,
    ) -> Result<(), StoreError> {
        let (mut keys, next) = listing::changed(
            state,
            &chunk.catalog,
            &self.selection(&VersionVector::new(), true),
            from,
        )?;
        let declared = self
            .cursor
            .copy
            .iter()
            .flat_map(|copy| &copy.newly_declared);
        let declared = Vec::from_iter(declared.map(String::as_str));
        keys.retain(|listed| listed.has_siblings || declared.contains(&listed.collection.as_str()));
        self.add_listed(keys, next, chunk, |cursor, from| {
            if let Some(copy) = &mut cursor.copy {
                if from.is_none() {
                    copy.newly_declared.clear();
                }
                copy.rescan_from = from;
            }
        });
        Ok(())
    }

    fn selection<'a>(&'a self, since: &'a VersionVector, with_deleted: bool) -> Selection<'a> {
        Selection {
            only: self.filter.collection.as_ref(),
            prefix: &self.filter.prefix,
            since,
            with_deleted,
        }
    }

    /// `advance` stores in the cursor where the scan continues, if anywhere.
    fn add_listed(
        &mut self,
        mut keys: Vec<Listed>,
        next: Option<Vec<u8>>,
        chunk: &mut Chunk,
        advance: impl Fn(&mut Cursor, Option<Vec<u8>>),
    ) {
        keys.retain(|listed| self.shows(&listed.collection, listed.key.as_str()));
        let count = keys.len();
        for (n, listed) in (1..).zip(keys) {
            if self.is_done() || n > CHUNK_LINES {
                return;
            }
            advance(
                &mut self.cursor,
                (n < count || next.is_some()).then_some(listed.next),
            );
            chunk.lines.push(Line {
                key: Some(listed.key),
                dot: Some(listed.dot),
                deletes_key: !listed.is_present,
                ..Line::new(
                    &listed.collection,
                    listed.time,
                    Arc::new(self.cursor.clone()),
                )
            });
            self.left -= 1;
        }
        advance(&mut self.cursor, next);
    }

    /// Adds the changes of arrivals. Returns whether the feed has moved past all of them.
    fn take(
        &mut self,
        state: &dyn Read,
        arrivals: Vec<Arrival>,
        chunk: &mut Chunk,
    ) -> Result<bool, StoreError> {
        let (catalog, left_before) = (Arc::clone(&chunk.catalog), self.left);
        for arrival in arrivals {
            if self.is_done() || chunk.lines.len() >= CHUNK_LINES {
                return Ok(false);
            }
            if !self.cursor.delivered.covers(arrival.dot) {
                let entry = wire::decode_entry(&arrival.frame)?;
                if self.filter.snapshot
                    && entry
                        .operations
                        .iter()
                        .any(|operation| self.deletes_unnamed_keys(operation, &catalog))
                {
                    self.restart(state, &catalog)?;
                    return Ok(false);
                }
                let wanted = self.wanted(&entry, &catalog);
                if wanted.len() > self.left && self.left < left_before {
                    self.left = 0;
                    return Ok(false);
                }
                if self.filter.writes && !wanted.is_empty() {
                    chunk.entry_bytes += arrival.frame.len();
                }
                self.add_entry(state, &entry, &wanted, chunk)?;
            }
            self.next = Some(arrival.index + 1);
        }
        Ok(true)
    }

    fn add_entry(
        &mut self,
        state: &dyn Read,
        entry: &Entry,
        wanted: &[&Operation],
        chunk: &mut Chunk,
    ) -> Result<(), StoreError> {
        let catalog = Arc::clone(&chunk.catalog);
        if let Some(copy) = &mut self.cursor.copy {
            for name in wanted.iter().map(|operation| &operation.collection) {
                if catalog.lens(name).is_none()
                    && copy.undeclared.iter().all(|known| known != name.as_str())
                {
                    copy.undeclared.push(name.to_string());
                }
            }
        }
        let before = Arc::new(self.cursor.clone());
        self.cursor.delivered.raise(entry.dot);
        self.cursor.delivered.raise(entry.version_dot());
        for (n, &operation) in (1..).zip(wanted) {
            let cursor = if n == wanted.len() {
                Arc::new(self.cursor.clone())
            } else {
                Arc::clone(&before)
            };
            let is_maintenance = !is_change(entry, operation, &catalog);
            let has_writes: bool = self.filter.writes && !is_maintenance;
            let may_be_large: bool = has_writes && chunk.entry_bytes > RECENT_BYTES;
            let piece_memory_bytes: Option<usize> = may_be_large
                .then(|| catalog.lens(&operation.collection))
                .flatten()
                .and_then(|lens| writes::piece_memory_bytes(lens.spec.data_type, operation));
            chunk.lines.push(Line {
                key: Some(operation.key.detached()),
                dot: Some(entry.version_dot()),
                operation: has_writes.then(|| Arc::new(operation.clone())),
                piece_memory_bytes,
                // With snapshots, only the key's current state decides.
                deletes_key: self.filter.snapshot
                    || kinds::leaves_key_deleted(
                        state,
                        &catalog,
                        entry,
                        operation,
                        &self.cursor.delivered,
                    )?,
                is_maintenance,
                ..Line::new(&operation.collection, entry.time, cursor)
            });
        }
        self.left = self.left.saturating_sub(wanted.len());
        let dropping = entry.drops.as_deref();
        let Some(dropping) = dropping.filter(|one| {
            self.has(&one.collection) && !catalog.dropped.drops.has_copy(one, &before.delivered)
        }) else {
            return Ok(());
        };
        self.left = self.left.saturating_sub(1);
        if self.filter.snapshot
            && let Some(copy) = &mut self.cursor.copy
        {
            // A drop is an empty snapshot: every surviving write follows it in the log.
            (copy.in_snapshot, self.owes_reset) = (true, true);
            self.mark_snapshot(chunk);
            return Ok(());
        }
        chunk.lines.push(Line {
            dot: Some(entry.version_dot()),
            deletes_key: true,
            ..Line::new(
                &dropping.collection,
                entry.time,
                Arc::new(self.cursor.clone()),
            )
        });
        Ok(())
    }

    fn wanted<'a>(&self, entry: &'a Entry, catalog: &Catalog) -> Vec<&'a Operation> {
        let is_wanted = |operation: &&Operation| {
            let is_transfer = || {
                operation
                    .writes
                    .stream()
                    .all(|write| rights::is_gift(write.path()))
            };
            self.has(&operation.collection)
                && self.shows(&operation.collection, operation.key.as_str())
                && (is_change(entry, operation, catalog)
                    || (self.filter.snapshot && !is_transfer()))
                && !catalog.dropped.drops.voids(entry, operation)
        };
        entry.operations.iter().filter(is_wanted).collect()
    }

    /// Whether an operation deletes a range that can include keys of this feed.
    fn deletes_unnamed_keys(&self, operation: &Operation, catalog: &Catalog) -> bool {
        let deleted = operation.key.as_str();
        let overlaps =
            |prefix: &String| prefix.starts_with(deleted) || deleted.starts_with(prefix.as_str());
        self.has(&operation.collection)
            && catalog
                .kind(&operation.collection)
                .deletes_prefix(operation)
            && overlaps(&self.filter.prefix)
            && self
                .readable_prefixes(operation.collection.as_str())
                .iter()
                .any(overlaps)
    }

    fn has(&self, collection: &CollectionName) -> bool {
        (self.filter.collection.as_ref()).is_none_or(|name| name == collection)
            && !collection.is_access()
            && (self.bounds.as_ref())
                .is_none_or(|bounds| bounds.rights.concern(collection.as_str()))
    }

    fn shows(&self, collection: &CollectionName, key: &str) -> bool {
        key.starts_with(self.filter.prefix.as_str())
            && (self.bounds.as_ref())
                .is_none_or(|bounds| bounds.rights.allows(Verb::Read, collection.as_str(), key))
    }
}

impl Chunk {
    /// The lines from `start` to the next one with large writes, which must end its group. `None` if the group cannot reach one.
    pub(crate) fn through_large_writes(&self, start: usize) -> Option<Chunk> {
        let rest: &[Line] = &self.lines[start..];
        let last: usize = rest
            .iter()
            .take(FEW_ITEMS)
            .position(Line::has_large_writes)?;
        Some(Chunk {
            lines: rest[..=last].to_vec(),
            catalog: Arc::clone(&self.catalog),
            ..*self
        })
    }
}

impl Line {
    /// What the change wrote. `None` without an operation, or if the collection is not declared.
    pub fn steps(&self, catalog: &Catalog) -> Option<Steps> {
        let operation: &Arc<Operation> = self.operation.as_ref()?;
        let lens = catalog.lens(&self.collection)?;
        Some(types::describe(lens.spec.data_type, operation, self.dot?))
    }

    /// Whether the encoder must stop before the first step. The feed then encodes the steps in pieces.
    pub fn has_large_writes(&self) -> bool {
        self.piece_memory_bytes.is_some()
    }

    fn new(collection: &CollectionName, time: Timestamp, cursor: Arc<Cursor>) -> Line {
        Line {
            event: FeedEvent::Change,
            collection: collection.clone(),
            key: None,
            dot: None,
            time,
            operation: None,
            piece_memory_bytes: None,
            cursor,
            deletes_key: false,
            is_maintenance: false,
        }
    }
}

/// The memory of lines beyond that of an ordinary chunk. One entry can have far more than [`CHUNK_LINES`].
pub(crate) fn excess_bytes(lines: &[Line]) -> usize {
    let bytes = |line: &Line| -> usize {
        let key_bytes: usize = line.key.as_ref().map_or(0, |key| key.as_bytes().len());
        key_bytes + usize::from(line.operation.is_some()) * size_of::<Operation>()
    };
    (size_of_val(lines) + lines.iter().map(bytes).sum::<usize>()).saturating_sub(CHUNK_BYTES)
}

fn is_change(entry: &Entry, operation: &Operation, catalog: &Catalog) -> bool {
    (entry.changes_data() || operation.is_expiry() || operation.is_retraction())
        && catalog.kind(&operation.collection).is_change(operation)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lines_of_a_large_entry_need_a_reservation() {
        let line = |key: &str| Line {
            key: Some(key.parse().unwrap()),
            ..Line::new(&"c".parse().unwrap(), Timestamp(0), Arc::default())
        };
        let ordinary: Vec<Line> = vec![line("key"); CHUNK_LINES];
        assert_eq!(excess_bytes(&ordinary), 0);
        let large: Vec<Line> = vec![line(&"k".repeat(1000)); 10_000];
        assert!(excess_bytes(&large) > 9_000_000);
    }
}
