//! The records that each region derives from the slots of a Mixed collection:
//!
//! - `e` · key · kind (1) · row → nothing. A row is a position; or a score (8) or a spread (8), and then an element's id
//! - `k` · spread (8) · key → its [`Summary`]
//! - `n` → the number of keys (8)

use bytes::Bytes;
use prost::Message;
use twox_hash::XxHash3_128;

use super::element::{self, Element, Kind};
use super::numbers;
use crate::path::write_segment;
use crate::{Key, Path, Slot};

/// The record of the number of keys.
pub const COUNT: &[u8] = b"n";
pub(super) const KEYS: &[u8] = b"k";
/// Above every row.
pub(super) const END: Bytes = Bytes::from_static(&[0xFF; 9]);
/// Cursors are spreads, and JavaScript has only 53 bits.
pub(super) const SPREAD_END: u64 = 1 << 48;

/// What a key has.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Summary {
    /// By kind; none are empty at the end.
    #[prost(message, repeated, tag = "1")]
    pub parts: Vec<Part>,
    /// The digests of its elements, combined by exclusive or.
    #[prost(fixed64, tag = "2")]
    pub digest: u64,
}

/// The elements of one kind. Its ends spare a queue's readers the records that were deleted before them.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Part {
    /// How many.
    #[prost(uint64, tag = "1")]
    pub length: u64,
    /// The smallest row.
    #[prost(bytes = "bytes", tag = "2")]
    pub first: Bytes,
    /// The greatest.
    #[prost(bytes = "bytes", tag = "3")]
    pub last: Bytes,
}

/// What the index has of a live slot. Of a string it has only that it is there, so overwriting one changes no record.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Indexed {
    /// Its row.
    pub row: Bytes,
    /// Changes with every write to it.
    pub digest: u64,
}

impl Summary {
    pub(super) fn has(&self, kind: Kind) -> bool {
        self.parts
            .get(kind as usize)
            .is_some_and(|part| part.length > 0)
    }
}

impl Indexed {
    /// `None` for a slot that holds no element.
    #[must_use]
    pub fn of(path: &Path, slot: &Slot) -> Option<Indexed> {
        let kind = Kind::of(path).filter(|_| element::is_live(slot))?;
        if kind == Kind::String {
            return Some(Indexed::default());
        }
        let id = element::id_in(path);
        let Element { name, value } = Element::of(kind, &id, slot)?;
        let row = row(kind, &name, &value);
        Some(Indexed {
            digest: digest(&row, slot),
            row,
        })
    }
}

/// The record of a key's summary.
#[must_use]
pub fn summary_key(key: &Key) -> Vec<u8> {
    [KEYS, &spread(key.as_bytes()).to_be_bytes(), key.as_bytes()].concat()
}

/// What the records of a key's rows begin with.
#[must_use]
pub fn rows_prefix(key: &Key, kind: Kind) -> Vec<u8> {
    let mut prefix = vec![b'e'];
    write_segment(&mut prefix, key.as_bytes());
    prefix.push(kind as u8);
    prefix
}

/// The least that is greater than a row.
#[must_use]
pub fn after(row: &[u8]) -> Bytes {
    [row, &[0]].concat().into()
}

/// A list's row is its whole position, because the id of a long one ends with a digest and does not keep the order.
pub(super) fn row(kind: Kind, name: &Bytes, value: &[u8]) -> Bytes {
    let id = element::id(name);
    let head = match kind {
        Kind::List => return Bytes::copy_from_slice(name),
        Kind::String | Kind::Stream | Kind::StreamEnd => return id,
        Kind::Hash | Kind::Set => spread(&id),
        Kind::SortedSet => numbers::score_order(numbers::float(value).unwrap_or_default()),
    };
    [&head.to_be_bytes()[..], &id[..]].concat().into()
}

pub(super) fn id_in(kind: Kind, row: &Bytes) -> Bytes {
    match kind {
        Kind::List => element::id(row),
        Kind::String | Kind::Stream | Kind::StreamEnd => row.clone(),
        Kind::Hash | Kind::Set | Kind::SortedSet => row.slice(row.len().min(8)..),
    }
}

/// The score or spread that a row begins with.
pub(super) fn head(row: &[u8]) -> u64 {
    row.first_chunk().copied().map_or(0, u64::from_be_bytes)
}

/// Where the rows of a score or spread begin.
pub(super) fn from_head(head: u64) -> Bytes {
    Bytes::copy_from_slice(&head.to_be_bytes())
}

pub(super) fn spread(name: &[u8]) -> u64 {
    hash(name) % SPREAD_END
}

pub(super) fn hash(bytes: &[u8]) -> u64 {
    head(&XxHash3_128::oneshot(bytes).to_be_bytes())
}

/// Of the writes that are live in a slot.
pub(super) fn digest(name: &[u8], slot: &Slot) -> u64 {
    let live = slot.visible().filter(|one| one.content.is_live());
    let versions = live.flat_map(|one| [one.dot.replica.0, one.dot.seq]);
    let sums = (slot.counter.contributions.iter())
        .flat_map(|sum| [sum.replica.0, sum.position.seq, sum.floor.seq]);
    let mut bytes = Vec::with_capacity(name.len() + 16);
    bytes.extend_from_slice(name);
    bytes.extend(versions.chain(sums).flat_map(u64::to_be_bytes));
    hash(&bytes)
}
