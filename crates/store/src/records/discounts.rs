//! The discounts of counters that have too many for their slot. Family `meta`, within the section of idempotency keys. From level 10.
//!
//! - `once/d/` · slot key · 0x00 0x00 · replica id (8) · sequence (8) · index (4) → the discount · CRC32C (4)
//! - `once/s/` · such a key → the same, staged for the repair of its slot

use atoll_core::counter::{Discount, Position};
use atoll_core::state::SlotName;
use atoll_core::{CollectionName, Dot, ReplicaId};

use super::slot::{DiscountPb, discount_from_pb, discount_to_pb};
use super::{BadRecord, slot_key};

const KIND: &str = "discount";
const PREFIX: &[u8] = b"once/d/";
const STAGED: &[u8] = b"once/s/";

/// The staged counterpart of a key or prefix.
pub(crate) fn staged(key: &[u8]) -> Vec<u8> {
    [STAGED, key].concat()
}

pub(crate) fn collection_prefix(collection: &CollectionName) -> Vec<u8> {
    [PREFIX, &slot_key::collection_prefix(collection)[..]].concat()
}

pub(crate) fn slot_prefix(at: &SlotName) -> Vec<u8> {
    let mut out: Vec<u8> = PREFIX.to_vec();
    slot_key::write(&mut out, at);
    out.extend_from_slice(&[0, 0]);
    out
}

pub(crate) fn origin_prefix(at: &SlotName, origin: ReplicaId) -> Vec<u8> {
    [&slot_prefix(at)[..], &origin.0.to_be_bytes()].concat()
}

pub(crate) fn entry_prefix(at: &SlotName, dot: Dot) -> Vec<u8> {
    [&origin_prefix(at, dot.replica)[..], &dot.seq.to_be_bytes()].concat()
}

pub(crate) fn key(at: &SlotName, origin: ReplicaId, position: Position) -> Vec<u8> {
    let entry: Vec<u8> = entry_prefix(at, Dot::new(origin, position.seq));
    [&entry[..], &position.index.to_be_bytes()].concat()
}

pub(crate) fn encode(discount: &Discount) -> Vec<u8> {
    let mut record: Vec<u8> = super::encode(&discount_to_pb(discount));
    let sum: u32 = crc32c::crc32c(&record);
    record.extend_from_slice(&sum.to_le_bytes());
    record
}

pub(crate) fn decode(record: &[u8]) -> Result<Discount, BadRecord> {
    let (checked, sum) = record.split_last_chunk::<4>().ok_or(BadRecord::Checksum)?;
    if crc32c::crc32c(checked) != u32::from_le_bytes(*sum) {
        return Err(BadRecord::Checksum);
    }
    let message: DiscountPb = super::decode(KIND, checked.to_vec().into())?;
    discount_from_pb(&message)
}

#[cfg(test)]
mod tests {
    use atoll_core::counter::Fraction;

    use super::*;
    use crate::records::checks::{at, hex};

    #[test]
    fn the_bytes_are_pinned() {
        let discount = Discount {
            replica: ReplicaId(1),
            position: Position { seq: 2, index: 3 },
            delta: 4,
            fraction: Fraction::ZERO,
        };
        assert_eq!(
            hex(&key(
                &at("c", "k", &[]),
                discount.replica,
                discount.position
            )),
            "6f6e63652f642f63006b00010000000000000000000100000000000000020000\n0003"
        );
        assert_eq!(
            hex(&encode(&discount)),
            "010901000000000000001002180320084b0ac401"
        );
        assert_eq!(decode(&encode(&discount)), Ok(discount));
    }
}
