//! Bounds the memory of a delete that names each slot of a large key. Decoded, its writes take several times the bytes of the entry.
//!
//! Invariant: within an operation, a slot's removals commute and precede its other writes, so they can move forward.

use super::{Extent, FLOOR_BYTES, FRAMING_BYTES};
use crate::intent::PARTS_MAX;
use crate::rejection::Rejection;
use crate::wire::EncodedWrites;
use crate::{Level, Operation, SlotWrite};

/// The bytes of removals that stay decoded, for each element of the bulk threshold.
const DECODED_BYTES_PER_ELEMENT: usize = 256;

/// The removals that were taken out of one operation's growing list of writes.
#[derive(Default)]
pub(crate) struct Removals {
    /// `None` if the level fixes the order of writes.
    decoded_bytes_max: Option<usize>,
    /// The length of the list after the last call.
    counted: usize,
    encoded: EncodedWrites,
    /// Of the encoded writes, as an [`Extent`] counts them.
    bytes: usize,
}

impl Removals {
    pub(crate) fn new(level: Level, bulk_deletes_min: usize) -> Removals {
        let bytes = bulk_deletes_min.saturating_mul(DECODED_BYTES_PER_ELEMENT);
        Removals {
            decoded_bytes_max: (level >= Level::BULK_DELETES).then_some(bytes),
            ..Removals::default()
        }
    }

    /// Adds the new removals in `writes` to `total`, which rejects more than an entry holds, and takes them out once that is large.
    /// The first write always stays.
    pub(crate) fn take_from(
        &mut self,
        writes: &mut Vec<SlotWrite>,
        total: &Extent,
    ) -> Result<(), Rejection> {
        let new = writes[self.counted..]
            .iter()
            .filter(|write| write.deletes());
        total.add_removals(new.clone().count(), new.map(removal_bytes).sum())?;
        if !writes.is_empty()
            && self
                .decoded_bytes_max
                .is_some_and(|max| total.bytes.get() > max)
        {
            for write in writes.extract_if(self.counted.max(1).., |write| write.deletes()) {
                self.bytes += removal_bytes(&write);
                self.encoded.push(&write);
            }
        }
        self.counted = writes.len();
        Ok(())
    }

    /// For an operation that also stores values: the same for the removals from `start` on, once `writes` is longer than a request
    /// can make it.
    pub(crate) fn take_excess(
        &mut self,
        writes: &mut Vec<SlotWrite>,
        start: usize,
        total: &Extent,
    ) -> Result<(), Rejection> {
        let kept: &[SlotWrite] = &writes[start..start.max(PARTS_MAX).min(writes.len())];
        total.hold_removals(kept.len(), kept.iter().map(removal_bytes).sum())?;
        let start: usize = start + kept.len();
        let bytes: usize = writes[start..].iter().map(removal_bytes).sum();
        total.add_removals(writes.len() - start, bytes)?;
        if self.decoded_bytes_max.is_some() {
            self.bytes += bytes;
            for write in writes.drain(start..) {
                self.encoded.push(&write);
            }
        }
        Ok(())
    }

    /// Puts them back, and counts them in the entry's extent.
    pub(crate) fn put_into(
        self,
        operation: &mut Operation,
        extent: &Extent,
    ) -> Result<(), Rejection> {
        extent.add(self.bytes)?;
        operation.writes.insert_after_first(self.encoded);
        Ok(())
    }
}

fn removal_bytes(write: &SlotWrite) -> usize {
    let floors = if let SlotWrite::Reset { floors, .. } = write {
        floors.len()
    } else {
        0
    };
    let births = if let SlotWrite::Assign { births, .. } = write {
        births.iter().count()
    } else {
        0
    };
    FRAMING_BYTES * (1 + births) + write.path().as_bytes().len() + floors * FLOOR_BYTES
}
