//! Copies decoded keys and values out of the buffer that they were decoded from.
//!
//! Decoding returns slices, and a slice keeps its whole log entry or record in memory. Code that outlives such a buffer must
//! either detach what it keeps, or count the whole buffer.

use bytes::Bytes;

use atoll_core::{Content, Key, Path, Slot, Value, Version};

use crate::records::slot;

/// Data that can share a larger buffer.
pub trait Detach {
    /// An equal value that shares no buffer with this one.
    #[must_use]
    fn detached(&self) -> Self;
}

impl Detach for Bytes {
    fn detached(&self) -> Bytes {
        Bytes::copy_from_slice(self)
    }
}

impl Detach for Key {
    fn detached(&self) -> Key {
        Key::new(Bytes::copy_from_slice(self.as_bytes())).unwrap_or_else(|_| self.clone())
    }
}

impl Detach for Path {
    fn detached(&self) -> Path {
        Path::from_encoded(Bytes::copy_from_slice(self.as_bytes())).unwrap_or_else(|| self.clone())
    }
}

impl Detach for Content {
    fn detached(&self) -> Content {
        match self {
            Content::Value(Value { media, data }) => Content::Value(Value {
                media: media.clone(),
                data: data.detached(),
            }),
            Content::Object | Content::Tombstone => self.clone(),
        }
    }
}

impl Detach for Version {
    fn detached(&self) -> Version {
        let mut copy: Version = self.clone();
        if self.provenance.keeps.bytes() > 0 {
            // Parts of the ancestors are private, so a record of their own copies them.
            copy.content = Content::Tombstone;
            let alone = Slot {
                siblings: vec![copy.clone()],
                ..Slot::default()
            };
            if let Ok(mut decoded) = slot::decode(slot::encode(&alone).into())
                && let Some(version) = decoded.siblings.pop()
            {
                copy.provenance.keeps = version.provenance.keeps;
            }
        }
        copy.content = self.content.detached();
        copy
    }
}

impl<T: Detach> Detach for Option<T> {
    fn detached(&self) -> Option<T> {
        self.as_ref().map(T::detached)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_are_equal_and_free_their_buffer() {
        let decode = |buffer: &Bytes| {
            (
                Key::new(buffer.slice(..1)).unwrap(),
                Path::from_encoded(buffer.slice(..3)).unwrap(),
                Some(Content::Value(Value::json(buffer.slice(3..)))),
            )
        };
        let buffer = Bytes::from(b"k\0\x01true".to_vec());
        let slices = decode(&buffer);
        let copies = (
            slices.0.detached(),
            slices.1.detached(),
            slices.2.detached(),
        );
        assert_eq!(copies, slices);
        assert!(!buffer.is_unique());
        drop(slices);
        assert!(buffer.is_unique());
    }
}
