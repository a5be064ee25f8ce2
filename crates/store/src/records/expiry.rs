//! Keys in order of their expiry. Family `meta`, key: `expiry/` · origin (8) · milliseconds (8) · key of the root slot.
//!
//! The keys are a function of the root slots. The value is empty, or the last path that this region has removed of a large key.

use std::ops::{ControlFlow, Range};

use bytes::Bytes;

use atoll_core::ReplicaId;
use atoll_core::expiry::Expires;
use atoll_core::state::SlotName;

use super::{BadRecord, number};
use crate::engine::{Family, Read};
use crate::error::StoreError;
use crate::part::{Part, Size};

const KIND: &str = "expiry";
pub(crate) const PREFIX: &[u8] = b"expiry/";
pub(crate) const END: &[u8] = b"expiry0";

/// What one entry sweeps.
const SWEPT: Size = Size {
    records: 1000,
    bytes: 256 << 10,
};

/// The key of a record. With an empty `root` it lies before all of that time.
#[must_use]
pub fn key(Expires { at, origin }: Expires, root: &[u8]) -> Vec<u8> {
    [PREFIX, &origin.0.to_be_bytes(), &at.to_be_bytes(), root].concat()
}

pub(crate) fn decode_key(key: &[u8]) -> Result<(Expires, &[u8]), BadRecord> {
    let (origin, at) = (
        number(KIND, key, PREFIX.len())?,
        number(KIND, key, PREFIX.len() + 8)?,
    );
    Ok((
        Expires {
            at,
            origin: ReplicaId(origin),
        },
        &key[PREFIX.len() + 16..],
    ))
}

/// The first records of an origin that are due `before`, from the key `from` on if that is among them.
///
/// # Errors
/// When they cannot be read.
pub fn due(read: &dyn Read, before: Expires, from: &[u8]) -> Result<Vec<Bytes>, StoreError> {
    let first = key(Expires { at: 0, ..before }, b"");
    let part = Part::read(
        read,
        Family::Meta,
        from.max(&first[..]),
        &key(before, b""),
        SWEPT,
    )?;
    Ok(part.pairs.into_iter().map(|(key, _)| key).collect())
}

/// Visits the keys that expire after `after_ms` and before `before_ms`, by origin and then by time, until `visit` breaks.
///
/// # Errors
/// When the records cannot be read.
pub fn visit_between<B>(
    read: &dyn Read,
    after_ms: u64,
    before_ms: u64,
    mut visit: impl FnMut(SlotName) -> ControlFlow<B>,
) -> Result<Option<B>, StoreError> {
    let at = after_ms.saturating_add(1);
    let vector = super::applied::read(read)?.vector;
    for (origin, _) in vector.iter().filter(|_| at < before_ms) {
        let end = key(
            Expires {
                at: before_ms,
                origin,
            },
            b"",
        );
        let mut next = Some(Bytes::from(key(Expires { at, origin }, b"")));
        while let Some(from) = next {
            let part = Part::read(read, Family::Meta, &from, &end, SWEPT)?;
            for (record, _) in &part.pairs {
                let root = super::slot_key::decode(decode_key(record)?.1)?;
                if let ControlFlow::Break(result) = visit(root) {
                    return Ok(Some(result));
                }
            }
            next = part.next;
        }
    }
    Ok(None)
}

/// The next keys that expire within `times_ms`, with their times. Empty at the end. `cursor` starts empty.
///
/// # Errors
/// When the records cannot be read.
pub fn page(
    read: &dyn Read,
    times_ms: &Range<u64>,
    cursor: &mut Vec<u8>,
) -> Result<Vec<(u64, SlotName)>, StoreError> {
    let (vector, mut keys) = (super::applied::read(read)?.vector, Vec::new());
    for (origin, _) in vector.iter() {
        let [first, end] =
            [times_ms.start, times_ms.end].map(|at| key(Expires { at, origin }, b""));
        let from = first.max(cursor.clone());
        if from >= end {
            continue;
        }
        let part = Part::read(read, Family::Meta, &from, &end, SWEPT)?;
        for (record, _) in &part.pairs {
            let (expires, root) = decode_key(record)?;
            keys.push((expires.at, super::slot_key::decode(root)?));
        }
        if !keys.is_empty() {
            *cursor = part.next.map_or(end, Vec::from);
            break;
        }
    }
    Ok(keys)
}

/// When a whole key expires. A record can also stand for an earlier lifetime of a live key.
///
/// # Errors
/// When the root slot cannot be read.
pub fn of_key(read: &dyn Read, root: &SlotName) -> Result<Option<u64>, StoreError> {
    let mut slot = crate::mixed::stored_slot(read, root)?;
    if let Some(outlived) = slot.outlived(u64::MAX) {
        outlived.hide(&root.path, &mut slot);
    }
    Ok(slot.expires().map(|expires| expires.at))
}
