//! Deletes that are applied in the background; from level 10 on. Family `meta`:
//!
//! - `deferred/keys` → the list of the keys that have slices, if there are any
//! - `deferred/slice/` · the end of a range of slots → its start, and the frames of the slices for that range
//!
//! Invariant: no two ranges overlap, and each lies below the root of one key.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use prost::Message;

use atoll_core::CollectionName;
use atoll_core::apply::Slice;
use atoll_core::state::SlotName;
use atoll_core::{DataType, wire};

use super::index::end_of;
use super::{damaged, slot_key};
use crate::command::Request;
use crate::engine::{Batch, Direction, Family, Read};
use crate::error::StoreError;

const KIND: &str = "deferred deletes";
pub(crate) const PREFIX: &[u8] = b"deferred/";
pub(crate) const END: &[u8] = b"deferred0";
pub(crate) const KEY: &[u8] = b"deferred/keys";
const SLICES: &[u8] = b"deferred/slice/";

/// The keys that still have slices.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Deferred {
    /// The oldest first, and one for each key.
    #[prost(message, repeated, tag = "1")]
    pub(crate) deletes: Vec<Delete>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Delete {
    /// The key of the root slot.
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) root: Bytes,
    /// The [log index key](super::log_index::key) of the entry of its oldest slice.
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) entry: Bytes,
    /// The most slices that one of its ranges has had.
    #[prost(uint32, tag = "5")]
    pub(crate) depth: u32,
    /// Whether one of its slices has [dropped elements](atoll_core::apply::NewSlice::has_drops).
    #[prost(bool, tag = "6")]
    pub(crate) has_drops: bool,
    /// For the oldest delete, how many background steps in a row have gone to later ones.
    #[prost(uint32, tag = "7")]
    pub(crate) overtaken: u32,
}

/// The slots from `from` to before `to`, and the slices that they still lack.
#[derive(Clone)]
pub(crate) struct Range {
    pub(crate) from: Bytes,
    pub(crate) to: Bytes,
    /// In the order in which they apply.
    pub(crate) frames: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct StoredRange {
    #[prost(bytes = "bytes", tag = "1")]
    from: Bytes,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    frames: Vec<Bytes>,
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
        self.containing(&slot_key::key_prefix(&at.collection, &at.key))
    }

    /// The same for the stored key of a slot.
    pub(crate) fn containing(&self, slot: &[u8]) -> Option<&Delete> {
        let mut deletes = self.deletes.iter();
        deletes.find(|delete| slot.starts_with(&delete.root))
    }
}

impl Range {
    /// The first range of the key `root` that ends after `slot`.
    pub(crate) fn next(
        read: &dyn Read,
        root: &[u8],
        slot: &[u8],
    ) -> Result<Option<Range>, StoreError> {
        Range::nearest(read, slot, &end_of(root), Direction::Forward)
    }

    /// The last range of the key `root` that does not.
    pub(crate) fn previous(
        read: &dyn Read,
        root: &[u8],
        slot: &[u8],
    ) -> Result<Option<Range>, StoreError> {
        Range::nearest(read, root, slot, Direction::Backward)
    }

    fn nearest(
        read: &dyn Read,
        after: &[u8],
        last: &[u8],
        direction: Direction,
    ) -> Result<Option<Range>, StoreError> {
        let mut found = None::<(Bytes, Bytes)>;
        read.scan(
            Family::Meta,
            Bound::Excluded(&slice_key(after)),
            Bound::Included(&slice_key(last)),
            direction,
            &mut |key, record| {
                let to = Bytes::copy_from_slice(&key[SLICES.len()..]);
                found = Some((to, Bytes::copy_from_slice(record)));
                ControlFlow::Break(())
            },
        )?;
        let Some((to, record)) = found else {
            return Ok(None);
        };
        let StoredRange { from, frames } = super::decode(KIND, record)?;
        Ok(Some(Range { from, to, frames }))
    }

    pub(crate) fn write(self, batch: &mut Batch) {
        let Range { from, to, frames } = self;
        let record = super::encode(&StoredRange { from, frames });
        batch.put(Family::Meta, &slice_key(&to), &record);
    }

    /// Removes the part of a stored range that lies between `from` and `to`, and returns that part. It must not be empty.
    pub(crate) fn cut(self, from: &Bytes, to: &Bytes, batch: &mut Batch) -> Range {
        let part = |from: &Bytes, to: &Bytes| Range {
            from: from.clone(),
            to: to.clone(),
            frames: self.frames.clone(),
        };
        if self.from < from {
            part(&self.from, from).write(batch);
        }
        if *to < self.to {
            part(to, &self.to).write(batch);
        } else {
            batch.delete(Family::Meta, &slice_key(&self.to));
        }
        part(from.max(&self.from), to.min(&self.to))
    }

    pub(crate) fn slices(&self) -> Result<Vec<Slice>, StoreError> {
        let decode = |frame: &Bytes| -> Result<Slice, StoreError> {
            let slice: Option<Slice> = Slice::of(wire::decode_entry(frame)?);
            Ok(slice.ok_or_else(|| damaged(KIND, "a slice without writes"))?)
        };
        self.frames.iter().map(decode).collect()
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

/// Returns a test for whether a request names a key whose slices drop elements. Such a request would first apply all of those slices.
///
/// # Errors
/// When the state cannot be read.
pub fn with_drops(read: &dyn Read) -> Result<impl Fn(&Request) -> bool + use<>, StoreError> {
    let mut list: Deferred = Deferred::read(read)?;
    list.deletes.retain(|delete| delete.has_drops);
    Ok(move |request: &Request| {
        !list.deletes.is_empty()
            && !request.is_drop()
            && request
                .keys()
                .any(|(collection, key)| list.of(&SlotName::root(collection, key)).is_some())
    })
}

/// Whether a record holds the slices of a range. A reader keeps only one such record at a time.
#[must_use]
pub fn is_range(family: Family, key: &[u8]) -> bool {
    family == Family::Meta && key.starts_with(SLICES)
}

/// Whether a type's deletes can be deferred. Readers of other types skip the lookup.
pub(crate) fn applies_to(data_type: DataType) -> bool {
    matches!(
        data_type,
        DataType::Document | DataType::Map | DataType::Mixed
    )
}

/// The key of the range that ends before a slot. The prefix of a collection gives the prefix of its ranges.
pub(crate) fn slice_key(slot: &[u8]) -> Vec<u8> {
    [SLICES, slot].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Engine as _, MemoryEngine};

    fn range(from: &'static str, to: &'static str) -> Range {
        Range {
            from: from.into(),
            to: to.into(),
            frames: vec!["f".into()],
        }
    }

    #[test]
    fn the_bytes_are_pinned() {
        let deletes = vec![Delete {
            root: Bytes::from_static(b"r"),
            entry: Bytes::from_static(b"e"),
            depth: 2,
            has_drops: true,
            overtaken: 3,
        }];
        assert_eq!(
            crate::records::encode(&Deferred { deletes }),
            b"\x01\x0a\x0c\x0a\x01r\x1a\x01e\x28\x02\x30\x01\x38\x03"
        );
        let (engine, mut batch) = (MemoryEngine::default(), Batch::new());
        range("ra", "rz").write(&mut batch);
        engine.commit(&batch).unwrap();
        let stored = engine.get(Family::Meta, b"deferred/slice/rz").unwrap();
        assert_eq!(stored.unwrap(), b"\x01\x0a\x02ra\x12\x01f"[..]);
    }

    #[test]
    fn a_cut_leaves_the_rest_of_the_range() {
        for (from, to, cut, left) in [
            ("rd", "re", "rd-re", vec!["rc-rd", "re-rg"]),
            ("ra", "re", "rc-re", vec!["re-rg"]),
            ("rd", "rz", "rd-rg", vec!["rc-rd"]),
            ("rc", "rg", "rc-rg", vec![]),
        ] {
            let (engine, mut batch) = (MemoryEngine::default(), Batch::new());
            let show = |one: &Range| [&one.from[..], b"-", &one.to[..]].concat();
            range("rc", "rg").write(&mut batch);
            let part = range("rc", "rg").cut(&from.into(), &to.into(), &mut batch);
            assert_eq!(show(&part), cut.as_bytes());
            engine.commit(&batch).unwrap();
            let mut after = Bytes::from("r");
            for expected in left {
                let found = Range::next(&engine, b"r", &after).unwrap().unwrap();
                assert_eq!(show(&found), expected.as_bytes());
                after = found.to;
            }
            assert!(Range::next(&engine, b"r", &after).unwrap().is_none());
        }
    }
}
