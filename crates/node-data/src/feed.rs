//! Changes as they are read from the log.
//!
//! A cursor is the vector of all that was delivered, so any region can go on from it: what the vector
//! covers is skipped, whenever it arrives. Changes of one entry stay together; all but its last carry the
//! cursor from before it, so that resuming in the middle repeats the entry and never loses half of it.
//! A cursor that is older than the log first gets one line for each key that may have changed.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::permission::Verb;
use atoll_core::{CollectionName, Dot, Entry, Operation, StoreId, Timestamp, wire};
use atoll_node_access::Standing;
use atoll_store::engine::{Budgeted, Read};
use atoll_store::records::retained;
use atoll_store::{Arrival, Catalog, StoreError, listing, log, query};

use super::ChangeFilter;
use super::Data;
use super::cursor::{Cursor, Listing};
use super::watchers::{Passed, Sleep};
use atoll_node_region::node::LocalRegion;

/// Entries read at once.
const CHUNK_ENTRIES: usize = 1000;
/// Their bytes, roughly.
const CHUNK_BYTES: usize = 1 << 20;
/// Bytes of entries that are read on a thread that serves requests.
const RECENT_BYTES: usize = 16 << 10;

/// One change of one key.
pub struct Change<'a> {
    pub store: StoreId,
    pub catalog: &'a Catalog,
    pub collection: &'a CollectionName,
    /// Empty for a drop: all keys of the collection are gone.
    pub key: &'a str,
    pub dot: Dot,
    pub time: Timestamp,
    /// Where a reader goes on who has taken this one.
    pub cursor: &'a Cursor,
    /// Whether the key is gone, and not only fields or elements of it.
    pub deletes_key: bool,
}

/// Where a reader of changes is.
#[derive(Clone)]
pub(super) struct Feed {
    cursor: Cursor,
    collection: Option<CollectionName>,
    prefix: Arc<str>,
    /// What its reader may see, unless that is all.
    bounds: Option<Arc<Standing>>,
    left: usize,
    /// Where to read on; `None` until the log was asked where the cursor is.
    next: Option<u64>,
}

/// Some changes, and whether they go up to the end of the log.
pub(super) struct Chunk {
    pub(super) changes: Bytes,
    pub(super) is_last: bool,
}

impl Feed {
    pub(super) fn new(filter: ChangeFilter, bounds: Option<Arc<Standing>>) -> Feed {
        let ChangeFilter {
            cursor,
            collection,
            prefix,
            limit,
        } = filter;
        Feed {
            cursor,
            collection,
            prefix: prefix.into(),
            bounds,
            left: limit,
            next: None,
        }
    }

    /// Whether as many changes as wanted were delivered.
    pub(super) fn is_done(&self) -> bool {
        self.left == 0
    }

    /// The arrival index of the next entry to look at.
    pub(super) fn next_index(&self) -> u64 {
        self.next.unwrap_or_default()
    }

    /// Has a reader that wants only some keys sleep until one of them changes.
    pub(super) fn sleep(&self, data: &Data) -> Option<Sleep> {
        let is_picky = self.collection.is_some() || !self.prefix.is_empty();
        let next = self.next.filter(|_| is_picky)?;
        data.sleep(self.collection.clone(), &self.prefix, next)
    }

    /// Moves past entries that hold nothing for it.
    pub(super) fn pass(&mut self, passed: &Passed) {
        if passed.next > self.next_index() {
            self.next = Some(passed.next);
            self.cursor.delivered.merge(&passed.vector);
        }
    }

    /// Finds where to read on: in the log, or in a listing if the log no longer reaches the cursor. `false` when that has expired.
    pub(super) fn find_place(
        &mut self,
        state: &dyn Read,
        catalog: &Catalog,
    ) -> Result<bool, StoreError> {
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
                self.collection.as_ref(),
                since,
            )?),
            None => Ok(true),
        }
    }

    /// Reads the next chunk from a snapshot; `None` when the cursor has expired.
    pub(super) fn read(
        mut self,
        node: &LocalRegion,
        state: &dyn Read,
        write: fn(&Change<'_>, &mut Vec<u8>),
    ) -> Result<Option<(Feed, Chunk)>, StoreError> {
        if !self.find_place(state, &node.catalog())? {
            return Ok(None);
        }
        if let Some(listing) = self.cursor.listing.take() {
            let changes = self.list(node, state, listing, write)?;
            return Ok(Some((
                self,
                Chunk {
                    changes,
                    is_last: false,
                },
            )));
        }
        let (mut arrivals, mut bytes) = (Vec::new(), 0);
        log::read(state, self.next_index(), &mut |arrival| {
            bytes += arrival.frame.len();
            arrivals.push(arrival);
            arrivals.len() < CHUNK_ENTRIES && bytes < CHUNK_BYTES
        })?;
        let is_last = arrivals.len() < CHUNK_ENTRIES && bytes < CHUNK_BYTES;
        let changes = self.take(node, state, arrivals, write)?;
        Ok(Some((self, Chunk { changes, is_last })))
    }

    /// The same from memory, for a reader that keeps up; `None` when there is more to do than that.
    pub(super) fn read_recent(
        &self,
        node: &LocalRegion,
        write: fn(&Change<'_>, &mut Vec<u8>),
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
        Budgeted::attempt(
            &**node.engine(),
            node.host().surroundings.work.deadline(),
            |state| {
                let mut feed = self.clone();
                let changes = feed.take(node, state, arrivals, write)?;
                Ok((
                    feed,
                    Chunk {
                        changes,
                        is_last: true,
                    },
                ))
            },
        )
    }

    /// Goes on with a listing.
    fn list(
        &mut self,
        node: &LocalRegion,
        state: &dyn Read,
        Listing { since, from }: Listing,
        write: fn(&Change<'_>, &mut Vec<u8>),
    ) -> Result<Bytes, StoreError> {
        let catalog = node.catalog();
        let (mut keys, next) =
            listing::changed(state, &catalog, self.collection.as_ref(), &since, &from)?;
        keys.retain(|listed| self.shows(&listed.collection, listed.key.as_str()));
        let (mut changes, count) = (Vec::new(), keys.len());
        for (n, listed) in (1..).zip(keys).take(self.left) {
            let goes_on = n < count || next.is_some();
            self.cursor.listing = goes_on.then(|| Listing {
                since: since.clone(),
                from: listed.next,
            });
            let change = Change {
                store: node.identity().store,
                catalog: &catalog,
                collection: &listed.collection,
                key: listed.key.as_str(),
                dot: listed.dot,
                time: listed.time,
                cursor: &self.cursor,
                deletes_key: !listed.is_present,
            };
            write(&change, &mut changes);
            self.left -= 1;
        }
        self.cursor.listing = next.map(|from| Listing { since, from });
        Ok(changes.into())
    }

    /// Moves past arrivals, and answers with their changes.
    fn take(
        &mut self,
        node: &LocalRegion,
        state: &dyn Read,
        arrivals: Vec<Arrival>,
        write: fn(&Change<'_>, &mut Vec<u8>),
    ) -> Result<Bytes, StoreError> {
        let writer = Writer {
            catalog: node.catalog(),
            state,
            node,
            write,
        };
        let mut changes = Vec::new();
        for arrival in arrivals {
            if self.cursor.delivered.covers(arrival.dot) {
                self.next = Some(arrival.index + 1);
                continue;
            }
            let entry = wire::decode_entry(&arrival.frame)?;
            let wanted = self.wanted(&entry, &writer.catalog);
            let is_full = wanted.len() > self.left && !changes.is_empty();
            if is_full {
                self.left = 0;
                break;
            }
            let before = self.cursor.clone();
            self.cursor.delivered.raise(arrival.dot);
            self.cursor.delivered.raise(entry.version_dot());
            writer.write(&entry, &wanted, &before, &self.cursor, &mut changes)?;
            let drops = &writer.catalog.dropped.drops;
            let dropped = entry
                .drops
                .as_deref()
                .filter(|one| !drops.has_copy(one, &before.delivered))
                .map(|one| &one.collection);
            if let Some(collection) = dropped.filter(|name| self.has(name)) {
                writer.write_drop(&entry, collection, &self.cursor, &mut changes);
                self.left = self.left.saturating_sub(1);
            }
            self.next = Some(arrival.index + 1);
            self.left = self.left.saturating_sub(wanted.len());
            if self.is_done() {
                break;
            }
        }
        Ok(changes.into())
    }

    fn wanted<'a>(&self, entry: &'a Entry, catalog: &Catalog) -> Vec<&'a Operation> {
        let is_wanted = |operation: &&Operation| {
            (entry.changes_data() || operation.is_expiry() || operation.is_retraction())
                && self.shows(&operation.collection, operation.key.as_str())
                && catalog.kind(&operation.collection).is_change(operation)
                && self.has(&operation.collection)
                && !catalog.dropped.drops.voids(entry, operation)
        };
        entry.operations.iter().filter(is_wanted).collect()
    }

    fn has(&self, collection: &CollectionName) -> bool {
        (self.collection.as_ref()).is_none_or(|name| name == collection)
            && !collection.is_access()
            && (self.bounds.as_ref())
                .is_none_or(|bounds| bounds.rights.concern(collection.as_str()))
    }

    fn shows(&self, collection: &CollectionName, key: &str) -> bool {
        key.starts_with(&*self.prefix)
            && (self.bounds.as_ref())
                .is_none_or(|bounds| bounds.rights.allows(Verb::Read, collection.as_str(), key))
    }
}

struct Writer<'a> {
    catalog: Arc<Catalog>,
    node: &'a LocalRegion,
    state: &'a dyn Read,
    write: fn(&Change<'_>, &mut Vec<u8>),
}

impl Writer<'_> {
    fn write_drop(
        &self,
        entry: &Entry,
        collection: &CollectionName,
        cursor: &Cursor,
        out: &mut Vec<u8>,
    ) {
        let change = Change {
            store: self.node.identity().store,
            catalog: &self.catalog,
            collection,
            key: "",
            dot: entry.version_dot(),
            time: entry.time,
            cursor,
            deletes_key: true,
        };
        (self.write)(&change, out);
    }

    fn write(
        &self,
        entry: &Entry,
        wanted: &[&Operation],
        before: &Cursor,
        after: &Cursor,
        out: &mut Vec<u8>,
    ) -> Result<(), StoreError> {
        for (index, operation) in wanted.iter().enumerate() {
            let is_last = index + 1 == wanted.len();
            let (kind, lens) = (
                self.catalog.kind(&operation.collection),
                self.catalog.lens(&operation.collection),
            );
            let change = Change {
                store: self.node.identity().store,
                catalog: &self.catalog,
                collection: &operation.collection,
                key: operation.key.as_str(),
                dot: entry.version_dot(),
                time: entry.time,
                cursor: if is_last { after } else { before },
                deletes_key: kind.deletes_key(self.state, lens, operation)?,
            };
            (self.write)(&change, out);
        }
        Ok(())
    }
}
