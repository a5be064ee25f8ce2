//! Lets the copies that other nodes send share their large values, so that a comparison does not hold a value for each node.

use bytes::Bytes;

use atoll_core::{Content, Slot, Version};

use super::{Excerpt, Records};
use crate::detach::Detach;
use crate::error::StoreError;

/// The values of a larger record are shared.
const LARGE_BYTES: usize = 256 << 10;

/// The distinct values of the large records that were decoded so far.
#[derive(Default)]
pub struct SharedValues(Vec<Bytes>);

impl Records {
    /// The size of the records.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.values.iter().map(Bytes::len).sum()
    }
}

impl SharedValues {
    /// Like [`Records::decode`]. If a record is large, the result keeps none of the buffer that the records arrived in.
    ///
    /// # Errors
    /// If the vector is invalid.
    pub fn decode(&mut self, mut records: Records) -> Result<Excerpt, StoreError> {
        if records.values.iter().all(|one| one.len() <= LARGE_BYTES) {
            return records.decode();
        }
        let mut large: Vec<Bytes> = Vec::new();
        (records.from, records.to) = (records.from.detached(), records.to.detached());
        for (key, record) in records.keys.iter_mut().zip(&mut records.values) {
            *key = key.detached();
            if record.len() > LARGE_BYTES {
                large.push(key.clone());
            } else {
                *record = record.detached();
            }
        }
        let mut excerpt: Excerpt = records.decode()?;
        for key in large {
            excerpt.slots.entry(key).and_modify(|slot| self.share(slot));
        }
        Ok(excerpt)
    }

    fn share(&mut self, slot: &mut Slot) {
        slot.inline_history = slot.inline_history.detached();
        for version in &mut slot.siblings {
            let mut content: Content = std::mem::replace(&mut version.content, Content::Tombstone);
            if let Content::Value(value) = &mut content {
                let known: Option<Bytes> = self.0.iter().find(|one| **one == value.data).cloned();
                value.data =
                    known.unwrap_or_else(|| self.0.push_mut(value.data.detached()).clone());
            }
            *version = Version {
                content,
                ..version.detached()
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::provenance::Provenance;
    use atoll_core::slot::ConflictMark;
    use atoll_core::{Dot, ReplicaId, Timestamp, Value};
    use prost::Message as _;

    use super::*;
    use crate::records::slot;

    fn record(letters: &[u8], bytes: usize) -> Bytes {
        let version = |letter: &u8| Version {
            dot: Dot::new(ReplicaId(u64::from(*letter)), 1),
            time: Timestamp(1),
            content: Content::Value(Value::json(vec![*letter; bytes])),
            creates: true,
            provenance: Provenance::default(),
            conflict: ConflictMark::default(),
        };
        let slot = Slot {
            siblings: letters.iter().map(version).collect(),
            ..Slot::default()
        };
        slot::encode_checked(&slot).into()
    }

    #[test]
    fn copies_share_equal_values_and_free_their_buffers() {
        let (mut shared, mut excerpts) = (SharedValues::default(), Vec::new());
        for letters in [b"12", b"12", b"13"] {
            let sent = Records {
                from: "a".into(),
                to: "c".into(),
                keys: vec!["a".into(), "b".into()],
                values: vec![record(b"1", 10), record(letters, LARGE_BYTES)],
                ..Records::default()
            };
            let buffer = Bytes::from(sent.encode_to_vec());
            let received: Records = <Records as prost::Message>::decode(buffer.clone()).unwrap();
            let excerpt: Excerpt = shared.decode(received).unwrap();
            assert!(buffer.is_unique());
            assert!(excerpt.slots == sent.decode().unwrap().slots);
            excerpts.push(excerpt);
        }
        assert_eq!(shared.0.len(), 3);
    }
}
