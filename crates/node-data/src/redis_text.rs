//! Redis values as JSON strings, which can have six times their size.

use atoll_core::types::mixed::{Kind, inspect, names};
use atoll_core::{Content, Path, Value};

/// A stored byte becomes at most this many, as text and as base64 together.
pub const GROWTH_MAX: usize = 8;

/// A Redis value as a JSON string.
#[must_use]
pub fn json(bytes: &[u8]) -> String {
    // Serializing a string cannot fail.
    serde_json::to_string(&names::text(bytes)).unwrap_or_default()
}

/// A stored version of a Redis element as a JSON string; `None` for other slots.
#[must_use]
pub fn version_json(path: &Path, stored: &Value) -> Option<String> {
    Kind::of(path)?;
    inspect::split(path, &stored.data).map(|(_, value)| json(&value))
}

/// The size of a Redis element's versions as text and as base64; 0 for other slots.
#[must_use]
pub fn versions_bytes(path: &Path, contents: &[Option<Content>]) -> usize {
    let bytes = |content: &Option<Content>| -> usize {
        match content {
            Some(Content::Value(value)) => {
                names::json_bytes(&value.data) + value.data.len() / 3 * 4
            }
            Some(Content::Object | Content::Tombstone) | None => 0,
        }
    };
    Kind::of(path).map_or(0, |_| contents.iter().map(bytes).sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_is_exact_for_each_byte_and_the_escape_characters() {
        let single = (0..=u8::MAX).map(|byte| vec![byte; 100]);
        let letters = ["é", "\u{F780}", "\u{FF21}", "😀"].map(|one| one.repeat(100).into_bytes());
        for bytes in single.chain(letters) {
            let estimate: usize = names::json_bytes(&bytes);
            assert_eq!(estimate, json(&bytes).len(), "{bytes:?}");
            assert!(estimate + bytes.len() / 3 * 4 <= GROWTH_MAX * bytes.len());
        }
    }
}
