//! The keys whose index rows are updated in the background; from level 10 on. Family `meta`:
//!
//! - the [prefix](super::index) of an index · `b` · key → [`Pending`]
//! - `backlog/` · that prefix → the key at which the next step continues
//!
//! Invariant: an index with such keys has the second record. That record can outlast the keys, and the index.

use atoll_core::field::Held;
use atoll_core::{CollectionName, Key};
use bytes::Bytes;
use prost::Message;

use super::index::{Index, end_of};
use super::{BadRecord, damaged};
use crate::engine::{Family, Read};
use crate::error::StoreError;
use crate::part::{Part, Size};

const KIND: &str = "index backlog";
pub(crate) const CURSORS: &[u8] = b"backlog/";

/// How far the rows of a key are behind its slots.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Pending {
    /// The rows reflect the first state. They pass through the others, and then reach the key's current values. Never empty.
    #[prost(message, repeated, tag = "1")]
    pub(crate) states: Vec<Held>,
    /// How many [first values](atoll_core::field::RowChanges::by_first_value) have reached the second state.
    #[prost(uint64, tag = "2")]
    pub(crate) moved: u64,
}

/// The prefix of an index's keys.
pub(crate) fn prefix(index: &Index) -> Vec<u8> {
    index.key(&[b"b"])
}

pub(crate) fn key(index: &Index, key: &Key) -> Vec<u8> {
    index.key(&[b"b", key.as_bytes()])
}

pub(crate) fn cursor_key(index: &Index) -> Vec<u8> {
    [CURSORS, &index.prefix()].concat()
}

pub(crate) fn encode(pending: &Pending) -> Vec<u8> {
    super::encode(pending)
}

pub(crate) fn decode(record: Bytes) -> Result<Pending, BadRecord> {
    let pending: Pending = super::decode(KIND, record)?;
    if pending.states.is_empty() {
        return Err(damaged(KIND, "a key without a state"));
    }
    Ok(pending)
}

/// Whether any index has a backlog.
///
/// # Errors
/// When the state cannot be read.
pub fn exists(read: &dyn Read) -> Result<bool, StoreError> {
    has_record(read, CURSORS)
}

/// Whether an index of this collection has a backlog.
///
/// # Errors
/// When the state cannot be read.
pub fn exists_in(read: &dyn Read, collection: &CollectionName) -> Result<bool, StoreError> {
    let name: &[u8] = collection.as_str().as_bytes();
    has_record(read, &[CURSORS, b"field/", name, &[0]].concat())
}

fn has_record(read: &dyn Read, prefix: &[u8]) -> Result<bool, StoreError> {
    let none = Size {
        records: 0,
        bytes: 0,
    };
    let part = Part::read(read, Family::Meta, prefix, &end_of(prefix), none)?;
    Ok(part.next.is_some())
}
