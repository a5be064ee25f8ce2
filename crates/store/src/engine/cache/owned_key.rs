//! The key of a cached item. A short key is stored in the table's entry, which saves each lookup a CPU cache miss.

use std::hash::{Hash, Hasher};

/// With the length and the variant's tag, this fills five words.
const INLINE_BYTES_MAX: usize = 38;

/// Equal keys have equal representations: the length selects the variant, and the padding is zero.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum OwnedKey {
    Inline(u8, [u8; INLINE_BYTES_MAX]),
    Heap(Box<[u8]>),
}

impl OwnedKey {
    pub(super) fn new(key: &[u8]) -> OwnedKey {
        match u8::try_from(key.len()) {
            Ok(length) if key.len() <= INLINE_BYTES_MAX => {
                let mut bytes = [0_u8; INLINE_BYTES_MAX];
                bytes[..key.len()].copy_from_slice(key);
                OwnedKey::Inline(length, bytes)
            }
            _ => OwnedKey::Heap(Box::from(key)),
        }
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        match self {
            OwnedKey::Inline(length, bytes) => &bytes[..usize::from(*length)],
            OwnedKey::Heap(bytes) => bytes,
        }
    }
}

/// Lookups hash a borrowed slice.
impl Hash for OwnedKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_bytes().hash(state);
    }
}

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

    use super::*;

    #[test]
    fn a_key_of_any_length_has_the_bytes_and_the_hash_of_its_slice() {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        for length in 0..300_usize {
            let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(length).collect();
            let key = OwnedKey::new(&bytes);
            assert_eq!(key.as_bytes(), bytes.as_slice());
            assert_eq!(hasher.hash_one(key), hasher.hash_one(bytes.as_slice()));
        }
    }
}
