//! Finds the memory that a read needs after it was rejected as too large, so that its error names a limit that suffices.
//!
//! Invariant: counting holds one slot at a time, and [does nothing](Read::count_rejected) unless the read ran out of memory.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use atoll_core::view::Lens;
use atoll_core::{CollectionName, DataType, Key, Slot};

use crate::engine::{Direction, Family, HugeRecord, Read, flow};
use crate::footprint::{Footprint, PAGE_BYTES_MAX};
use crate::query::PageBounds;
use crate::records::{slot, slot_key};
use crate::visible::Visible;

/// Announces the memory for a whole key beside `other_bytes`, and returns the key's part.
pub fn key(
    read: &dyn Read,
    data_type: DataType,
    collection: &CollectionName,
    key: &Key,
    other_bytes: usize,
) -> usize {
    let prefix = slot_key::key_prefix(collection, key);
    let mut memory = Footprint::default();
    read.count_rejected(&mut |counting: &dyn Read| {
        let announce = |bytes: usize| counting.reserve_memory(other_bytes + bytes).is_ok();
        add_key(counting, data_type, &prefix, &mut memory, &announce);
    });
    memory.bytes()
}

/// [Checks](Read::reject_if_oversized) the key that a read failed to load beside the `earlier` ones.
pub(crate) fn reject_if_oversized(
    read: &dyn Read,
    data_type: DataType,
    prefix: &[u8],
    earlier: &Footprint,
) {
    read.reject_if_oversized(&|unmetered: &dyn Read, bytes_max: usize| {
        if HugeRecord::below(unmetered, prefix).is_some() {
            // Loading that slot needs a reservation.
            return 0;
        }
        let mut memory: Footprint = earlier.for_next_key();
        add_key(
            unmetered,
            data_type,
            prefix,
            &mut memory,
            &|bytes: usize| bytes <= bytes_max,
        );
        memory.bytes()
    });
}

/// Adds the slots below `prefix` for as long as the total is accepted.
fn add_key(
    read: &dyn Read,
    data_type: DataType,
    prefix: &[u8],
    memory: &mut Footprint,
    accepts: &dyn Fn(usize) -> bool,
) {
    let Ok(visible) = Visible::of_type(read, data_type) else {
        return;
    };
    let mut visit = |place: &[u8], record: &[u8]| -> ControlFlow<()> {
        let (Ok(path), Some(mut slot)) = (
            slot_key::decode_path(&place[prefix.len()..]),
            decode(record),
        ) else {
            return ControlFlow::Break(());
        };
        memory.add(data_type, &path, &mut slot, record);
        flow(accepts(memory.bytes()))
    };
    // The read has failed already, and keeps its first error.
    let _ = visible.scan_prefix(Family::State, prefix, Direction::Forward, &mut visit);
}

/// Announces the most that a page of the records between `from` and `to` can need, whichever keys its filter accepts.
pub(crate) fn page(
    read: &dyn Read,
    lens: &Lens<'_>,
    bounds: &PageBounds,
    from: &[u8],
    to: &[u8],
    direction: Direction,
) {
    let data_type: DataType = lens.spec.data_type;
    let prefix_len: usize = slot_key::collection_prefix(&lens.spec.name).len();
    read.count_rejected(&mut |counting: &dyn Read| {
        let Ok(visible) = Visible::of_type(counting, data_type) else {
            return;
        };
        let (mut current, mut memory) = (None::<Key>, Footprint::default());
        let (mut earlier_bytes, mut record_bytes) = (0_usize, 0_usize);
        let mut visit = |place: &[u8], record: &[u8]| -> ControlFlow<()> {
            let (Ok((key, path)), Some(mut slot)) = (
                slot_key::decode_in_collection(&place[prefix_len..]),
                decode(record),
            ) else {
                return ControlFlow::Break(());
            };
            if current.as_ref() != Some(&key) {
                if bounds.ends_before(&key) || record_bytes > bounds.bytes_max {
                    return ControlFlow::Break(());
                }
                earlier_bytes = PAGE_BYTES_MAX.min(earlier_bytes + memory.bytes());
                memory = Footprint::default();
                memory.add_name(&key);
                current = Some(key);
            }
            record_bytes += record.len();
            if !bounds.names_only || !data_type.has_plain_keys() {
                memory.add(data_type, &path, &mut slot, record);
            }
            flow(
                counting
                    .reserve_memory(earlier_bytes + memory.bytes())
                    .is_ok(),
            )
        };
        let (from, to) = (Bound::Included(from), Bound::Excluded(to));
        let _ = visible.scan(Family::State, from, to, direction, &mut visit);
    });
}

fn decode(record: &[u8]) -> Option<Slot> {
    slot::decode(Bytes::copy_from_slice(record)).ok()
}
