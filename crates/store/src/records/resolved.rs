//! Resolved constraint violations and revision conflicts; from level 10 on. Family `ledger`:
//!
//! - 0x04 · collection · 0x00 · 0x01 · detected (8) · id (16) → resolved (8)
//! - 0x04 · collection · 0x00 · 0x02 · id (16) → [`Record`]
//! - 0x05 · collection · 0x00 → the number of records (8)

use prost::Message;

use atoll_core::CollectionName;
use atoll_core::resolver::ResolvedConflict;

use super::slot_key::collection_prefix;

pub(crate) const KIND: &str = "resolved conflict";
const RECORDS: &[u8] = &[4];
pub(crate) const COUNTS: &[u8] = &[5];

/// The latest requested resolution of a conflict.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Record {
    /// What was resolved.
    #[prost(message, required, tag = "1")]
    pub conflict: ResolvedConflict,
    /// Empty if unknown.
    #[prost(string, tag = "2")]
    pub user: String,
    /// The timestamp of the resolving entry.
    #[prost(fixed64, tag = "3")]
    pub time: u64,
    /// The replica that wrote the resolution.
    #[prost(fixed64, tag = "4")]
    pub replica: u64,
}

/// The keys of one collection.
pub(crate) struct Keys(Vec<u8>);

impl Keys {
    pub(crate) fn of(collection: &CollectionName) -> Keys {
        Keys(collection_prefix(collection))
    }

    pub(crate) fn of_count(key: &[u8]) -> Keys {
        Keys(key[COUNTS.len()..].to_vec())
    }

    pub(crate) fn count(&self) -> Vec<u8> {
        [COUNTS, &self.0[..]].concat()
    }

    /// Covers all but the count.
    pub(crate) fn prefix(&self) -> Vec<u8> {
        [RECORDS, &self.0[..]].concat()
    }

    pub(crate) fn by_position(&self, position: &[u8]) -> Vec<u8> {
        [RECORDS, &self.0[..], &[1], position].concat()
    }

    /// Accepts any bytes that end with the id.
    pub(crate) fn by_id(&self, id: &[u8]) -> Vec<u8> {
        let id = &id[id.len().saturating_sub(size_of::<u128>())..];
        [RECORDS, &self.0[..], &[2], id].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_are_pinned() {
        let record = Record {
            conflict: ResolvedConflict {
                collection: "c".to_owned(),
                id: vec![7],
                detected: 1,
                version: "v".to_owned(),
                description: "d".into(),
            },
            user: "u".to_owned(),
            time: 2,
            replica: 3,
        };
        assert_eq!(
            crate::records::encode(&record),
            b"\x01\x0a\x15\x0a\x01c\x12\x01\x07\x19\x01\0\0\0\0\0\0\0\x22\x01v\x2a\x01d\x12\x01u\x19\x02\0\0\0\0\0\0\0\x21\x03\0\0\0\0\0\0\0"
        );
        let keys = Keys::of(&"c".parse().unwrap());
        assert_eq!(keys.by_position(b"p"), b"\x04c\0\x01p");
        assert_eq!(keys.by_id(b"i"), b"\x04c\0\x02i");
        assert_eq!(keys.count(), b"\x05c\0");
    }
}
