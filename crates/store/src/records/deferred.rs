//! Deletes that are applied in the background; from level 10 on. Family `meta`:
//!
//! - `deferred/keys` → the list of such deletes, if there are any
//! - `deferred/slice/` · the key of a slice's last slot → the frame of an entry with that slice's writes

use bytes::Bytes;
use prost::Message;

use atoll_core::state::SlotName;
use atoll_core::{CollectionName, DataType, Path};

use super::{BadRecord, slot_key};
use crate::engine::{Batch, Family, Read};
use crate::error::StoreError;

const KIND: &str = "deferred deletes";
pub(crate) const PREFIX: &[u8] = b"deferred/";
pub(crate) const END: &[u8] = b"deferred0";
const KEY: &[u8] = b"deferred/keys";
const SLICES: &[u8] = b"deferred/slice/";

/// The deletes that still have slices.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Deferred {
    /// The oldest first, and at most one for each key.
    #[prost(message, repeated, tag = "1")]
    pub(crate) deletes: Vec<Delete>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Delete {
    /// The key of the root slot.
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) root: Bytes,
    /// The sorted paths below `object` that readers still see.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub(crate) visible: Vec<Bytes>,
    /// The [log index key](super::log_index::key) of its entry.
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) entry: Bytes,
    /// The path below which slots are hidden. That is the root, except for a nested object of a Document.
    #[prost(bytes = "bytes", tag = "4")]
    pub(crate) object: Bytes,
}

impl Deferred {
    pub(crate) fn read(read: &dyn Read) -> Result<Deferred, StoreError> {
        Ok(match read.get(Family::Meta, KEY)? {
            Some(record) => super::decode(KIND, record)?,
            None => Deferred::default(),
        })
    }

    pub(crate) fn write(&self, batch: &mut Batch) {
        if self.deletes.is_empty() {
            batch.delete(Family::Meta, KEY);
        } else {
            batch.put(Family::Meta, KEY, &super::encode(self));
        }
    }

    /// The delete of a slot's key.
    pub(crate) fn of(&self, at: &SlotName) -> Option<&Delete> {
        if self.deletes.is_empty() {
            return None;
        }
        let root = slot_key::key_prefix(&at.collection, &at.key);
        self.deletes.iter().find(|delete| delete.root == root)
    }

    pub(crate) fn hides(&self, at: &SlotName) -> bool {
        self.of(at).is_some_and(|delete| delete.hides(&at.path))
    }
}

impl Delete {
    pub(crate) fn hides(&self, path: &Path) -> bool {
        let path = path.as_bytes();
        path.len() > self.object.len()
            && path.starts_with(&self.object)
            && self
                .visible
                .binary_search_by(|one| one[..].cmp(path))
                .is_err()
    }

    pub(crate) fn visible_paths(&self) -> Result<Vec<Path>, BadRecord> {
        self.visible
            .iter()
            .map(|path| slot_key::decode_path(path))
            .collect()
    }
}

/// Whether any delete still has slices.
///
/// # Errors
/// When the state cannot be read.
pub fn exist(read: &dyn Read) -> Result<bool, StoreError> {
    Ok(read.get(Family::Meta, KEY)?.is_some())
}

/// Whether a delete in this collection still has slices.
///
/// # Errors
/// When the state cannot be read.
pub fn exist_in(read: &dyn Read, collection: &CollectionName) -> Result<bool, StoreError> {
    let prefix = slot_key::collection_prefix(collection);
    let deletes = Deferred::read(read)?.deletes;
    Ok(deletes
        .iter()
        .any(|delete| delete.root.starts_with(&prefix)))
}

/// Whether a type's deletes can be deferred. Readers of other types skip the lookup.
pub(crate) fn applies_to(data_type: DataType) -> bool {
    matches!(
        data_type,
        DataType::Document | DataType::Map | DataType::Mixed
    )
}

/// The key of the slice that ends with a slot. A prefix of slots gives the prefix of their slices.
pub(crate) fn slice_key(slot: &[u8]) -> Vec<u8> {
    [SLICES, slot].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_are_pinned() {
        let deletes = vec![Delete {
            root: Bytes::from_static(b"r"),
            visible: vec![Bytes::from_static(b"v")],
            entry: Bytes::from_static(b"e"),
            object: Bytes::from_static(b"o"),
        }];
        assert_eq!(
            crate::records::encode(&Deferred { deletes }),
            b"\x01\x0a\x0c\x0a\x01r\x12\x01v\x1a\x01e\x22\x01o"
        );
        assert_eq!(slice_key(b"r"), b"deferred/slice/r");
    }
}
