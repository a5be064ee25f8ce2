//! Every change in order of arrival, as long as somebody wants them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio_util::sync::CancellationToken;

use atoll_core::permission::Verb;
use atoll_core::{CollectionName, Level};
use atoll_node_host::memory::{Pool, Reservation};
use atoll_store::Catalog;

use super::feed::values::{Encode, Group};
use super::feed::writes::{EncodeWrites, LargeWrites};
use super::feed::{Chunk, Feed, Line};
use super::{Cursor, Data, DataError, lens};

/// How long a feed with values waits for writes that its consumer saw elsewhere. Their region may have failed.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(1);

/// Which changes are wanted, and in what form.
pub struct ChangeFilter {
    pub collection: Option<CollectionName>,
    /// What keys begin with.
    pub prefix: String,
    pub limit: usize,
    pub values: bool,
    pub writes: bool,
    /// Whether to send snapshots and control lines. Requires `collection` and `values`.
    pub snapshot: bool,
}

/// What comes next.
pub enum More {
    /// Changes, as they were written. A line with large writes continues in the following pieces.
    Changes(Bytes),
    /// Nothing has changed for so long as was said.
    Silence,
    /// There are no more.
    End,
}

/// Changes on their way to one reader; reads on only when the reader has taken what there was.
pub struct Changes {
    data: Data,
    /// `None` at the end.
    feed: Option<Feed>,
    /// The arrival that comes next, once all before it were read.
    awaited: Option<u64>,
    filter: Arc<ChangeFilter>,
    unsent: Option<Unsent>,
    /// The rest of the line that is being sent. `unsent` keeps its entry reserved.
    unfinished: Option<LargeWrites>,
    encode: Encode,
    encode_writes: EncodeWrites,
    arrivals: watch::Receiver<u64>,
    /// Cancelled when whoever follows is to go; `None` for a reader who wants what there is.
    follows: Option<(CancellationToken, OwnedSemaphorePermit)>,
}

struct Unsent {
    chunk: Chunk,
    next_line: usize,
    _entries: Reservation,
}

impl Data {
    /// Changes to read: what there is, or also what comes until `follow` is cancelled.
    /// Without `since`, they start now. Also returns the cursor of the start.
    pub async fn changes(
        &self,
        filter: ChangeFilter,
        since: Option<Cursor>,
        follow: Option<CancellationToken>,
        encode: Encode,
        encode_writes: EncodeWrites,
    ) -> Result<(Changes, String), DataError> {
        if let Some(name) = &filter.collection {
            // A consumer must be able to learn that its collection was dropped.
            let is_resumed = since.as_ref().is_some_and(|cursor| cursor.copy.is_some());
            if filter.snapshot
                && is_resumed
                && self.node().catalog().dropped.drops.0.contains_key(name)
            {
                self.check_concerned(Verb::Read, name)?;
            } else {
                self.check_collection(name)?;
            }
        }
        let follows = match follow {
            Some(until) => Some((until, self.follower()?)),
            None => None,
        };
        if filter.values
            && let Some(cursor) = &since
        {
            let mut seen = cursor.seen.clone();
            seen.merge(&cursor.delivered);
            // After a timeout, the feed repeats the missing writes when they arrive.
            let _ = self.reach(&seen, CATCH_UP_WITHIN).await;
        }
        self.check_can_snapshot(&filter)?;
        // Before anything is answered, so that a follower is told why.
        let (filter, catalog) = (Arc::new(filter), self.node().catalog());
        let mut feed = Feed::new(self.node(), Arc::clone(&filter), since, self.bounds()?);
        if !self.snapshot(|read| feed.prepare(read, &catalog))?.0 {
            return Err(DataError::CursorExpired);
        }
        let start = self.cursor_text(feed.position(), &filter, &catalog);
        let changes = Changes {
            data: self.clone(),
            feed: Some(feed),
            awaited: None,
            filter,
            unsent: None,
            unfinished: None,
            encode,
            encode_writes,
            arrivals: self.node().arrivals(),
            follows,
        };
        Ok((changes, start))
    }

    /// An incomplete state or a missing declaration must not empty a consumer's copy, unless the collection was dropped.
    fn check_can_snapshot(&self, filter: &ChangeFilter) -> Result<(), DataError> {
        let Some(name) = filter.collection.as_ref().filter(|_| filter.snapshot) else {
            return Ok(());
        };
        self.check_complete()?;
        self.check_knows_type(name)?;
        let catalog = self.node().catalog();
        let last_drop = catalog
            .dropped
            .drops
            .0
            .get(name)
            .and_then(|drops| drops.all.last());
        if last_drop.is_none_or(|last| last.stays_declared) {
            lens(&catalog, name)?;
        }
        Ok(())
    }

    /// A request that 0.3.0 supports gets cursors that 0.3.0 can read, until all nodes are upgraded.
    pub(crate) fn cursor_text(
        &self,
        mut cursor: Cursor,
        filter: &ChangeFilter,
        catalog: &Catalog,
    ) -> String {
        if !filter.snapshot && catalog.level < Level::FEED_COPIES {
            cursor.copy = None;
        }
        cursor.write(self.node().identity().store)
    }

    /// Refuses a collection that is not declared, or not for the caller.
    pub fn check_collection(&self, collection: &CollectionName) -> Result<(), DataError> {
        self.check_concerned(Verb::Read, collection)?;
        lens(&self.node().catalog(), collection).map(|_| ())
    }

    pub(super) fn follower(&self) -> Result<OwnedSemaphorePermit, DataError> {
        let place = Arc::clone(&self.0.followers).try_acquire_owned();
        place.map_err(|_| DataError::TooManyFollowers)
    }
}

impl Changes {
    /// What comes next. Without a change for `silent_for` it says so.
    pub async fn next(&mut self, silent_for: Duration) -> Result<More, DataError> {
        loop {
            if let Some(lines) = self.send_unsent().await? {
                return Ok(More::Changes(lines));
            }
            match self.wait(silent_for).await {
                Some(More::Silence) if self.data.is_detached() => return Err(DataError::Lagging),
                // A policy can change without an entry, so feeds with values look again. `caughtUp` is the heartbeat of snapshots.
                Some(More::Silence) if self.filter.snapshot => {}
                Some(other) => {
                    if self.filter.values {
                        self.awaited = None;
                    }
                    return Ok(other);
                }
                None => {}
            }
            let Some(mut feed) = self.feed.take() else {
                return Ok(More::End);
            };
            self.data.check_can_snapshot(&self.filter)?;
            if self.filter.snapshot {
                feed.bounds = self.data.bounds()?;
            }
            let (feed, chunk) = self.read(feed).await?;
            let goes_on = !feed.is_done() && (self.follows.is_some() || !chunk.is_last);
            self.awaited = (goes_on && chunk.is_last).then(|| feed.next_index());
            self.feed = goes_on.then_some(feed);
            let mut entries = self.data.memory().empty(Pool::Clients);
            entries
                .resize_or_reject(chunk.entry_bytes + super::feed::excess_bytes(&chunk.lines))?;
            self.unsent = Some(Unsent {
                chunk,
                next_line: 0,
                _entries: entries,
            });
        }
    }

    async fn send_unsent(&mut self) -> Result<Option<Bytes>, DataError> {
        if let Some(writes) = self.unfinished.take() {
            let (piece, rest) = Box::pin(writes.next_piece(&self.data, self.encode_writes)).await?;
            self.unfinished = rest;
            return Ok(Some(piece));
        }
        while let Some(unsent) = &mut self.unsent
            && unsent.next_line < unsent.chunk.lines.len()
        {
            let group: Arc<Group> = match unsent.chunk.through_large_writes(unsent.next_line) {
                Some(part) => Group::new(&self.data, &self.filter, &part, 0, self.encode),
                None => Group::new(
                    &self.data,
                    &self.filter,
                    &unsent.chunk,
                    unsent.next_line,
                    self.encode,
                ),
            };
            let encoded = Box::pin(group.complete()).await?;
            unsent.next_line += encoded.lines;
            let last: &Line = &unsent.chunk.lines[unsent.next_line - 1];
            self.unfinished = LargeWrites::of(&self.data, &unsent.chunk, last)?;
            if let Some(feed) = &mut self.feed {
                feed.observe(&encoded.applied);
            }
            if !encoded.bytes.is_empty() {
                return Ok(Some(encoded.bytes));
            }
        }
        self.unsent = None;
        Ok(None)
    }

    /// Returns `None` as soon as there may be something to read.
    async fn wait(&mut self, silent_for: Duration) -> Option<More> {
        let next = self.awaited?;
        if let Some((feed, (until, _))) = self.feed.as_mut().zip(self.follows.as_ref())
            && let Some(mut sleep) = feed.sleep(&self.data)
        {
            let woken = until.run_until_cancelled(&mut sleep.woken);
            let woken = tokio::time::timeout(silent_for, woken).await;
            match woken {
                Ok(Some(passed)) => feed.pass(&passed.unwrap_or_default()),
                Ok(None) => return Some(More::End),
                Err(_) => {
                    feed.pass(&sleep.end());
                    self.awaited = Some(feed.next_index());
                    return Some(More::Silence);
                }
            }
            return None;
        }
        match tokio::time::timeout(silent_for, self.wait_for(next)).await {
            Ok(true) => None,
            Ok(false) => Some(More::End),
            Err(_) => Some(More::Silence),
        }
    }

    async fn read(&self, feed: Feed) -> Result<(Feed, Chunk), DataError> {
        let data = &self.data;
        if let Some(read) = feed.read_recent(data.node(), &data.0.record_loads) {
            data.check_whole()?;
            return Ok(read?);
        }
        Box::pin(data.long_read(
            crate::Retains::PAGE,
            move |data, state| feed.clone().read(data.node(), state),
            |_, read, _| read.ok_or(DataError::CursorExpired),
        ))
        .await
    }

    /// Waits until something arrives at `index`; `false` when the follower is to go.
    async fn wait_for(&mut self, index: u64) -> bool {
        let Some((until, _)) = &self.follows else {
            return false;
        };
        tokio::select! {
            arrived = self.arrivals.wait_for(|last| *last >= index) => arrived.is_ok(),
            () = until.cancelled() => false,
        }
    }
}
