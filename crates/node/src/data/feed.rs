//! Changes as they are read from the log.
//!
//! A cursor is the vector of all that was delivered, so any region can go on from it: what the vector
//! covers is skipped, whenever it arrives. Changes of one entry stay together; all but its last carry the
//! cursor from before it, so that resuming in the middle repeats the entry and never loses half of it.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::{CollectionName, Entry, Operation, StoreId, VersionVector, types, wire};
use atoll_store::engine::{Budgeted, Read};
use atoll_store::{Arrival, Catalog, StoreError};

use super::ChangeFilter;
use super::read::slots_of;
use crate::node::Node;

/// Entries read at once.
const CHUNK_ENTRIES: usize = 1000;
/// Their bytes, roughly.
const CHUNK_BYTES: usize = 1 << 20;
/// Bytes of entries that are read on a thread that serves requests.
const RECENT_BYTES: usize = 16 << 10;

/// One change of one key.
pub(crate) struct Change<'a> {
    pub(crate) store: StoreId,
    pub(crate) catalog: &'a Catalog,
    pub(crate) entry: &'a Entry,
    pub(crate) operation: &'a Operation,
    /// Where a reader goes on who has taken this one.
    pub(crate) delivered: &'a VersionVector,
    /// Whether the key is gone, and not only fields or elements of it.
    pub(crate) deletes_key: bool,
}

/// Where a reader of changes is.
#[derive(Clone)]
pub(super) struct Feed {
    delivered: VersionVector,
    collection: Option<CollectionName>,
    left: usize,
    /// Where to read on; `None` until the log was asked where `delivered` ends.
    next: Option<u64>,
}

/// Some changes, and whether they go up to the end of the log.
pub(super) struct Chunk {
    pub(super) changes: Bytes,
    pub(super) is_last: bool,
}

impl Feed {
    pub(super) fn new(filter: ChangeFilter) -> Feed {
        let ChangeFilter {
            delivered,
            collection,
            limit,
        } = filter;
        Feed {
            delivered,
            collection,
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

    /// Reads the next chunk, from one snapshot.
    pub(super) fn read(
        mut self,
        node: &Node,
        write: fn(&Change<'_>, &mut Vec<u8>),
    ) -> Result<(Feed, Chunk), StoreError> {
        let start = match self.next {
            Some(index) => index,
            None => node.log().start_for(&self.delivered)?,
        };
        self.next = Some(start);
        let (mut arrivals, mut bytes) = (Vec::new(), 0);
        node.log().read(start, &mut |arrival| {
            bytes += arrival.frame.len();
            arrivals.push(arrival);
            arrivals.len() < CHUNK_ENTRIES && bytes < CHUNK_BYTES
        })?;
        let is_last = arrivals.len() < CHUNK_ENTRIES && bytes < CHUNK_BYTES;
        let changes = self.take(node, &**node.engine(), arrivals, write)?;
        Ok((self, Chunk { changes, is_last }))
    }

    /// The same from memory, for a reader that keeps up; `None` when there is more to do than that.
    pub(super) fn read_recent(
        &self,
        node: &Node,
        write: fn(&Change<'_>, &mut Vec<u8>),
    ) -> Option<Result<(Feed, Chunk), StoreError>> {
        let arrivals = node.0.published.tail(self.next?, RECENT_BYTES)?;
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
            node.0.surroundings.work.deadline(),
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

    /// Moves past arrivals, and answers with their changes.
    fn take(
        &mut self,
        node: &Node,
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
            if self.delivered.covers(arrival.dot) {
                self.next = Some(arrival.index + 1);
                continue;
            }
            let entry = wire::decode_entry(&arrival.frame)?;
            let wanted = self.wanted(&entry);
            let is_full = wanted.len() > self.left && !changes.is_empty();
            if is_full {
                self.left = 0;
                break;
            }
            let before = self.delivered.clone();
            self.delivered.raise(arrival.dot);
            writer.write(&entry, &wanted, &before, &self.delivered, &mut changes)?;
            self.next = Some(arrival.index + 1);
            self.left = self.left.saturating_sub(wanted.len());
            if self.is_done() {
                break;
            }
        }
        Ok(changes.into())
    }

    fn wanted<'a>(&self, entry: &'a Entry) -> Vec<&'a Operation> {
        let is_wanted = |operation: &&Operation| {
            self.collection
                .as_ref()
                .is_none_or(|name| *name == operation.collection)
        };
        entry.operations.iter().filter(is_wanted).collect()
    }
}

struct Writer<'a> {
    catalog: Arc<Catalog>,
    node: &'a Node,
    state: &'a dyn Read,
    write: fn(&Change<'_>, &mut Vec<u8>),
}

impl Writer<'_> {
    fn write(
        &self,
        entry: &Entry,
        wanted: &[&Operation],
        before: &VersionVector,
        after: &VersionVector,
        out: &mut Vec<u8>,
    ) -> Result<(), StoreError> {
        for (index, operation) in wanted.iter().enumerate() {
            let is_last = index + 1 == wanted.len();
            let change = Change {
                store: self.node.identity().store,
                catalog: &self.catalog,
                entry,
                operation,
                delivered: if is_last { after } else { before },
                deletes_key: self.deletes_key(operation)?,
            };
            (self.write)(&change, out);
        }
        Ok(())
    }

    /// Whether an operation deleted its key, and not only fields or elements of it.
    fn deletes_key(&self, operation: &Operation) -> Result<bool, StoreError> {
        if !operation.deletes() {
            return Ok(false);
        }
        if operation.writes.iter().any(|write| write.path().is_root()) {
            return Ok(true);
        }
        let Some(lens) = self.catalog.lens(&operation.collection) else {
            return Ok(true);
        };
        // Of a key of several slots only what is left tells.
        let slots = slots_of(self.state, &lens, &operation.key)?;
        Ok(!types::is_present(&lens, &slots))
    }
}
