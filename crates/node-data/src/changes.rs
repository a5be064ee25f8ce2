//! Every change in order of arrival, as long as somebody wants them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio_util::sync::CancellationToken;

use atoll_core::CollectionName;
use atoll_core::permission::Verb;

use super::feed::{Change, Chunk, Feed};
use super::{Cursor, Data, DataError, lens};

/// Where changes begin, and which of them are wanted.
pub struct ChangeFilter {
    pub cursor: Cursor,
    pub collection: Option<CollectionName>,
    /// What keys begin with.
    pub prefix: String,
    pub limit: usize,
}

/// What comes next.
pub enum More {
    /// Changes, as they were written.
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
    /// How a change is written.
    write: fn(&Change<'_>, &mut Vec<u8>),
    arrivals: watch::Receiver<u64>,
    /// Cancelled when whoever follows is to go; `None` for a reader who wants what there is.
    follows: Option<(CancellationToken, OwnedSemaphorePermit)>,
}

impl Data {
    /// Changes to read: what there is, or also what comes until `follow` is cancelled.
    pub fn changes(
        &self,
        filter: ChangeFilter,
        follow: Option<CancellationToken>,
        write: fn(&Change<'_>, &mut Vec<u8>),
    ) -> Result<Changes, DataError> {
        let follows = match follow {
            Some(until) => Some((until, self.follower()?)),
            None => None,
        };
        // Before anything is answered, so that a follower is told why.
        let mut feed = Feed::new(filter, self.bounds()?);
        if !self
            .snapshot(|read| feed.find_place(read, &self.node().catalog()))?
            .0
        {
            return Err(DataError::CursorExpired);
        }
        Ok(Changes {
            data: self.clone(),
            feed: Some(feed),
            awaited: None,
            write,
            arrivals: self.node().arrivals(),
            follows,
        })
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
            let feed = self.feed.as_mut().filter(|_| self.awaited.is_some());
            if let Some((feed, (until, _))) = feed.zip(self.follows.as_ref())
                && let Some(mut sleep) = feed.sleep(&self.data)
            {
                let woken = until.run_until_cancelled(&mut sleep.woken);
                match tokio::time::timeout(silent_for, woken).await {
                    Ok(Some(passed)) => feed.pass(&passed.unwrap_or_default()),
                    Ok(None) => return Ok(More::End),
                    Err(_) if self.data.is_detached() => return Err(DataError::Lagging),
                    Err(_) => {
                        feed.pass(&sleep.end());
                        self.awaited = Some(feed.next_index());
                        return Ok(More::Silence);
                    }
                }
            } else if let Some(next) = self.awaited {
                match tokio::time::timeout(silent_for, self.wait_for(next)).await {
                    Ok(true) => {}
                    Ok(false) => return Ok(More::End),
                    Err(_) if self.data.is_detached() => return Err(DataError::Lagging),
                    Err(_) => return Ok(More::Silence),
                }
            }
            let Some(feed) = self.feed.take() else {
                return Ok(More::End);
            };
            let (feed, Chunk { changes, is_last }) = self.read(feed).await?;
            let goes_on = !feed.is_done() && (self.follows.is_some() || !is_last);
            self.awaited = (goes_on && is_last).then(|| feed.next_index());
            self.feed = goes_on.then_some(feed);
            if !changes.is_empty() {
                return Ok(More::Changes(changes));
            }
        }
    }

    async fn read(&self, feed: Feed) -> Result<(Feed, Chunk), DataError> {
        let (data, write) = (&self.data, self.write);
        if let Some(read) = feed.read_recent(data.node(), write) {
            data.check_whole()?;
            return Ok(read?);
        }
        Box::pin(data.long_read(
            crate::Retains::PAGE,
            move |data, state| feed.clone().read(data.node(), state, write),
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
