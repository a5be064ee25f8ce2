//! Counters whose repair awaits a newer copy. Family `meta`, within the section of idempotency keys. From level 10.
//!
//! `once/r/` · slot key → since when the slot's new discounts are staged

use prost::Message;

use atoll_core::wire::pb;
use atoll_core::{Timestamp, VersionVector};

use super::BadRecord;
use crate::engine::{Family, Read};
use crate::error::StoreError;

const KIND: &str = "pending repair";
pub(crate) const PREFIX: &[u8] = b"once/r/";

/// Whether the repair of the slot with this key needs another attempt.
///
/// # Errors
/// If the record cannot be read.
pub fn exists(read: &dyn Read, slot: &[u8]) -> Result<bool, StoreError> {
    Ok(read.get(Family::Meta, &key(slot))?.is_some())
}

pub(crate) fn key(slot: &[u8]) -> Vec<u8> {
    [PREFIX, slot].concat()
}

pub(crate) fn encode(vector: &VersionVector, time: Timestamp) -> Vec<u8> {
    super::encode(&PendingPb {
        vector: vector.into(),
        time: time.0,
    })
}

pub(crate) fn decode(record: Vec<u8>) -> Result<(VersionVector, Timestamp), BadRecord> {
    let PendingPb { vector, time } = super::decode::<PendingPb>(KIND, record.into())?;
    Ok((super::vector(KIND, vector)?, Timestamp(time)))
}

#[derive(Clone, PartialEq, Message)]
struct PendingPb {
    #[prost(message, required, tag = "1")]
    vector: pb::Vector,
    #[prost(fixed64, tag = "2")]
    time: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::checks::hex;

    #[test]
    fn the_bytes_are_pinned() {
        let record: Vec<u8> = encode(&VersionVector::new(), Timestamp(9));
        assert_eq!(hex(&record), "010a00110900000000000000");
        assert_eq!(decode(record), Ok((VersionVector::new(), Timestamp(9))));
    }
}
