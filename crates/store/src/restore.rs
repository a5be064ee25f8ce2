//! A state on its way into an archive, and out of it into a region that has never announced itself.
//!
//! The records are those that [another region would copy](crate::copy), and are stored as they are. Nothing of them is served
//! before [`Step::Finish`].

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use prost::Message;
use twox_hash::XxHash3_128;

use atoll_core::{CollectionName, CollectionSpec};

use crate::copy::{Head, SECTIONS};
use crate::engine::{Direction, Family, Read};
use crate::error::StoreError;
use crate::records::{collections, slot, slot_key};

/// What a chunk has on average, and at most; its last record may go beyond.
const CHUNK_BYTES: u128 = 1 << 20;
const CHUNK_BYTES_MAX: usize = 2 << 20;

/// A step of a restore, in their order.
#[derive(Clone, PartialEq, Eq, prost::Oneof)]
pub enum Step {
    /// Drops all that an earlier attempt has left.
    #[prost(message, tag = "2")]
    Begin(()),
    /// Records of a checkpoint.
    #[prost(message, tag = "3")]
    Chunk(Chunk),
    /// All of them are there.
    #[prost(message, tag = "4")]
    Head(Box<Head>),
    /// Frames of later entries, one after the other.
    #[prost(bytes = "bytes", tag = "5")]
    Entries(Bytes),
    /// The region announces itself, and retires all members of the old store.
    #[prost(message, tag = "6")]
    Finish(Finish),
}

/// The end of a restore.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Finish {
    /// The leader's clock.
    #[prost(fixed64, tag = "1")]
    pub now: u64,
    /// As [`declared`].
    #[prost(bytes = "bytes", tag = "2")]
    pub collections: Bytes,
}

/// Neighbouring records.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Chunk {
    #[prost(uint32, tag = "1")]
    pub(crate) section: u32,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub(crate) keys: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(crate) values: Vec<Bytes>,
}

impl Chunk {
    /// Drops the slots and history of other collections.
    pub fn keep_only(&mut self, wanted: &[CollectionName]) {
        if SECTIONS
            .get(self.section as usize)
            .is_some_and(|section| matches!(section.family, Family::State | Family::History))
        {
            let prefixes: Vec<_> = wanted.iter().map(slot_key::collection_prefix).collect();
            let pairs = std::mem::take(&mut self.keys)
                .into_iter()
                .zip(std::mem::take(&mut self.values));
            (self.keys, self.values) = pairs
                .filter(|(key, _)| prefixes.iter().any(|prefix| key.starts_with(prefix)))
                .unzip();
        }
    }
}

/// Cuts a checkpoint into chunks. A record's own key and size say whether one ends with it, so a change leaves other chunks
/// as they were.
#[derive(Clone, Debug, Default)]
pub struct Chunks {
    section: u32,
    after: Option<Bytes>,
}

impl Chunks {
    /// The next chunk; `None` at the end.
    ///
    /// # Errors
    /// When the checkpoint cannot be read, or a slot does not fit its checksum.
    pub fn next(&mut self, checkpoint: &dyn Read) -> Result<Option<Chunk>, StoreError> {
        while let Some(section) = SECTIONS.get(self.section as usize) {
            let (mut chunk, mut bytes) = (
                Chunk {
                    section: self.section,
                    ..Chunk::default()
                },
                0,
            );
            let from = self
                .after
                .as_deref()
                .map_or(Bound::Included(section.from), Bound::Excluded);
            checkpoint.scan(
                section.family,
                from,
                Bound::Excluded(section.to),
                Direction::Forward,
                &mut |key, value| {
                    chunk.keys.push(Bytes::copy_from_slice(key));
                    chunk.values.push(Bytes::copy_from_slice(value));
                    let size = key.len() + value.len();
                    bytes += size;
                    match bytes >= CHUNK_BYTES_MAX
                        || XxHash3_128::oneshot(key) % CHUNK_BYTES < size as u128
                    {
                        true => ControlFlow::Break(()),
                        false => ControlFlow::Continue(()),
                    }
                },
            )?;
            if section.family == Family::State {
                chunk
                    .values
                    .iter()
                    .try_for_each(|value| slot::check(value))?;
            }
            self.after = chunk.keys.last().cloned();
            if self.after.is_some() {
                return Ok(Some(chunk));
            }
            self.section += 1;
        }
        Ok(None)
    }
}

/// The record of the collections as they are declared; empty if none ever was.
///
/// # Errors
/// When it cannot be read.
pub fn declared(read: &dyn Read) -> Result<Bytes, StoreError> {
    Ok(read
        .get(Family::Meta, collections::KEY)?
        .unwrap_or_default())
}

/// The collections in such a record.
///
/// # Errors
/// When it is none.
pub fn collections(declared: Bytes) -> Result<Vec<CollectionSpec>, StoreError> {
    Ok(if declared.is_empty() {
        Vec::new()
    } else {
        collections::decode(declared)?
    })
}
