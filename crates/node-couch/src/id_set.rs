//! The document IDs of a `_doc_ids` filter. A feed keeps them indefinitely, so they share one buffer.

use std::fmt;
use std::ops::Range;

use serde::Deserializer as _;
use serde::de::{Error as _, SeqAccess, Visitor};

pub(super) struct IdSet {
    text: String,
    /// Of `text`, in the order of their IDs, and without duplicates.
    ranges: Vec<Range<u32>>,
}

impl IdSet {
    /// The most memory that parsing a JSON array of this length takes.
    pub(super) fn parsing_bytes(json_bytes: usize) -> usize {
        2 * json_bytes + size_of::<Range<u32>>() * count_max(json_bytes)
    }

    pub(super) fn parse(json: &str) -> serde_json::Result<IdSet> {
        let empty = IdSet {
            text: String::with_capacity(json.len()),
            ranges: Vec::with_capacity(count_max(json.len())),
        };
        let mut parser = serde_json::Deserializer::from_str(json);
        let IdSet {
            mut text,
            mut ranges,
        } = parser.deserialize_seq(empty)?;
        parser.end()?;
        ranges.sort_unstable_by(|a, b| id(&text, a).cmp(id(&text, b)));
        ranges.dedup_by(|a, b| id(&text, a) == id(&text, b));
        text.shrink_to_fit();
        ranges.shrink_to_fit();
        Ok(IdSet { text, ranges })
    }

    pub(super) fn bytes(&self) -> usize {
        self.text.capacity() + size_of::<Range<u32>>() * self.ranges.capacity()
    }

    pub(super) fn contains(&self, wanted: &str) -> bool {
        let order = |range: &Range<u32>| id(&self.text, range).cmp(wanted);
        self.ranges.binary_search_by(order).is_ok()
    }
}

/// Each ID has two quotes and a separator.
fn count_max(json_bytes: usize) -> usize {
    json_bytes / 3
}

fn id<'a>(text: &'a str, range: &Range<u32>) -> &'a str {
    &text[range.start as usize..range.end as usize]
}

impl<'de> Visitor<'de> for IdSet {
    type Value = IdSet;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut ids: A) -> Result<IdSet, A::Error> {
        let mut start: u32 = 0;
        while let Some(id) = ids.next_element::<String>()? {
            self.text.push_str(&id);
            let end: u32 = self.text.len().try_into().map_err(A::Error::custom)?;
            self.ranges.push(start..end);
            start = end;
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_exactly_the_listed_ids() {
        let ids = IdSet::parse(r#"["b", "ab", "\u00e9\"", "", "b"]"#).unwrap();
        for listed in ["b", "ab", "é\"", ""] {
            assert!(ids.contains(listed), "{listed}");
        }
        for other in ["a", "ba", "é", "abb"] {
            assert!(!ids.contains(other), "{other}");
        }
        for invalid in ["{}", "[1]", "[] []", "\"a\""] {
            assert!(IdSet::parse(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn short_ids_take_about_twice_their_json() {
        let ids: Vec<String> = (0..4096).map(|n| format!("{n:03x}")).collect();
        let json = serde_json::to_string(&ids).unwrap();
        assert!(IdSet::parse(&json).unwrap().bytes() < 2 * json.len());
    }
}
