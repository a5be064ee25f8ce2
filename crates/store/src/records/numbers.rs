//! The last number given out of each sequence. Family `meta`, key: `number/` · collection · 0x00 · sequence; value: 8 bytes.

use atoll_core::CollectionName;

use super::BadRecord;

pub(crate) const PREFIX: &[u8] = b"number/";
pub(crate) const END: &[u8] = b"number0";

pub(crate) fn key(collection: &CollectionName, sequence: &str) -> Vec<u8> {
    [
        PREFIX,
        collection.as_str().as_bytes(),
        &[0],
        sequence.as_bytes(),
    ]
    .concat()
}

pub(crate) fn decode(value: Option<&[u8]>) -> Result<u64, BadRecord> {
    value.map_or(Ok(0), |value| super::bare_number("number", value))
}
