//! The index of a collection of type Revisions. Each region derives its own from its slots. Family `meta`, below
//! `revisions/` · collection · 0x00 · the byte of a [`Table`].

use bytes::{Buf as _, Bytes};
use prost::Message;

use atoll_core::revisions::keys::{self, Name};
use atoll_core::revisions::{Database, Position, Sequence, Stored, Upload};
use atoll_core::wire::pb;
use atoll_core::{CollectionName, Key};

use super::{BadRecord, damaged};

const KIND: &str = "revisions";

#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Table {
    /// → the slot at which building goes on. Absent when the index is whole.
    Building = b'b',
    /// time (8) · conflict id (16) → a document's key. It outlives a deleted database until that is swept.
    Conflicts = b'c',
    /// a database's key → [`Totals`]
    Databases = b'd',
    /// a database's key · a field's number (1) · its value · a document's key → that key
    Fields = b'f',
    /// conflict id (16) → its time (8)
    ConflictTimes = b'i',
    /// a document's key → [`Summary`]
    Documents = b'k',
    /// a database's key · position (20) → [`ChangeRow`], for each head
    Changes = b's',
    /// milliseconds (8) · the key of a chunk's owner record: when to look whether anything names the chunk
    DueChunks = b't',
    /// a database's key → [`Sweep`]
    Sweeps = b'w',
}

/// A database, and what is in it.
#[derive(Debug, Clone, Default)]
pub struct Totals {
    /// As its heads say.
    pub database: Database,
    /// Since it was deleted last.
    pub counts: Counts,
}

/// The figures of a database.
#[derive(Clone, PartialEq, Message)]
pub struct Counts {
    /// In this region.
    #[prost(uint64, tag = "1")]
    pub changes: u64,
    /// That are not deleted.
    #[prost(uint64, tag = "2")]
    pub documents: u64,
    /// The others.
    #[prost(uint64, tag = "3")]
    pub deleted: u64,
    /// Design documents among the first.
    #[prost(uint64, tag = "4")]
    pub designs: u64,
    /// Covers all changes.
    #[prost(message, required, tag = "5")]
    pub last: Sequence,
}

#[derive(Clone, PartialEq, Message)]
struct TotalsPb {
    #[prost(bool, tag = "1")]
    is_created: bool,
    #[prost(message, required, tag = "2")]
    emptied: pb::Vector,
    #[prost(message, required, tag = "3")]
    compacted: pb::Vector,
    #[prost(message, required, tag = "4")]
    changed: pb::Vector,
    #[prost(message, required, tag = "5")]
    counts: Counts,
}

/// What most reads need of a document that has a head.
#[derive(Clone, PartialEq, Message)]
pub struct Summary {
    /// Of its heads, oldest first.
    #[prost(message, repeated, tag = "1")]
    pub changes: Vec<Position>,
    /// Absent if all its leaves were deleted with its database.
    #[prost(message, optional, tag = "2")]
    pub winner: Option<Stored>,
    /// Whether it has other leaves.
    #[prost(bool, tag = "3")]
    pub has_branches: bool,
    /// Of the newest of several live leaves.
    #[prost(fixed64, optional, tag = "4")]
    pub conflict_time: Option<u64>,
    #[prost(string, optional, tag = "5")]
    pub(crate) long_id: Option<String>,
    /// Of its readable revisions, in order.
    #[prost(message, repeated, tag = "6")]
    pub(crate) uploads: Vec<Upload>,
    /// The number and the value of each row in [`Table::Fields`].
    #[prost(bytes = "bytes", repeated, tag = "7")]
    pub(crate) fields: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ChangeRow {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) key: Bytes,
    #[prost(uint64, tag = "2")]
    pub(crate) number: u64,
}

/// A walk over the slots of a database that was deleted or compacted.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Sweep {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) from: Bytes,
    /// This region was asked to compact, and drops the bodies for all.
    #[prost(bool, tag = "2")]
    pub(crate) compacts: bool,
}

pub(crate) fn prefix(collection: &CollectionName) -> Vec<u8> {
    let mut key = Vec::with_capacity(96);
    key.extend_from_slice(b"revisions/");
    key.extend_from_slice(collection.as_str().as_bytes());
    key.push(0);
    key
}

impl Table {
    pub(crate) fn key(self, collection: &CollectionName, parts: &[&[u8]]) -> Vec<u8> {
        let mut key = prefix(collection);
        key.push(self as u8);
        for part in parts {
            key.extend_from_slice(part);
        }
        key
    }
}

pub(crate) fn change_key(
    collection: &CollectionName,
    name: &Name,
    Position {
        replica,
        seq,
        operation,
    }: Position,
) -> Vec<u8> {
    Table::Changes.key(
        collection,
        &[
            name.key().as_bytes(),
            &replica.to_be_bytes(),
            &seq.to_be_bytes(),
            &operation.to_be_bytes(),
        ],
    )
}

pub(crate) fn decode_position(key: &[u8]) -> Result<Position, BadRecord> {
    let mut tail = &key
        .last_chunk::<20>()
        .ok_or_else(|| damaged(KIND, "no position"))?[..];
    Ok(Position {
        replica: tail.get_u64(),
        seq: tail.get_u64(),
        operation: tail.get_u32(),
    })
}

pub(crate) fn decode<M: Message + Default>(bytes: impl Into<Bytes>) -> Result<M, BadRecord> {
    super::decode(KIND, bytes.into())
}

/// The time at the start of a key or value, and the rest.
pub(crate) fn split_time(bytes: &[u8]) -> Result<(u64, &[u8]), BadRecord> {
    let (time, rest) = bytes
        .split_first_chunk()
        .ok_or_else(|| damaged(KIND, "no time"))?;
    Ok((u64::from_be_bytes(*time), rest))
}

pub(crate) fn decode_key(bytes: &[u8]) -> Result<(Name, Key), BadRecord> {
    let key = super::index::decode_key(bytes)?;
    Ok((
        keys::parse(&key)
            .ok_or_else(|| damaged(KIND, "no database"))?
            .0,
        key,
    ))
}

impl Totals {
    /// A write that is concurrent with the delete of its database makes that anew.
    #[must_use]
    pub fn exists(&self) -> bool {
        self.database.is_created || self.counts.documents + self.counts.deleted > 0
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let Database {
            is_created,
            emptied,
            compacted,
            changed,
        } = &self.database;
        super::encode(&TotalsPb {
            is_created: *is_created,
            emptied: emptied.into(),
            compacted: compacted.into(),
            changed: changed.into(),
            counts: self.counts,
        })
    }

    pub(crate) fn decode(bytes: impl Into<Bytes>) -> Result<Totals, BadRecord> {
        let TotalsPb {
            is_created,
            emptied,
            compacted,
            changed,
            counts,
        } = decode(bytes)?;
        let vector = |vector: pb::Vector| vector.try_into().map_err(|error| damaged(KIND, error));
        Ok(Totals {
            database: Database {
                is_created,
                emptied: vector(emptied)?,
                compacted: vector(compacted)?,
                changed: vector(changed)?,
            },
            counts,
        })
    }
}
