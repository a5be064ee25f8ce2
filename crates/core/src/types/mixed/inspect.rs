//! Single elements of a Mixed key, for tools that show or edit them. Nothing here reads a whole key.

use bytes::{Buf as _, Bytes};

use super::element::{self, Element};
use super::stream::{self, StreamId};
use super::{Call, Command, Draft, Kind, Outcome, Span, names};
use crate::state::SlotName;
use crate::{Key, Path, Slot};

/// A page ends once its names and values are larger.
const PAGE_BYTES: usize = 1 << 20;
const APPEND: &[u8] = b"*";

/// Some elements of a key.
#[derive(Debug, Clone, Default)]
pub struct Page {
    /// `None` if the key does not exist.
    pub kind: Option<Kind>,
    /// The number of elements in the key.
    pub length: usize,
    /// In milliseconds since 1970.
    pub expires_ms: Option<u64>,
    /// As in [`Watched`](super::Watched).
    pub tag: u64,
    /// Names and values. Lists are ordered by position, and sorted sets by score. A stream has IDs and JSON arrays, which are truncated beyond 1 MiB.
    pub elements: Vec<(Bytes, Bytes)>,
    /// The start of the next page.
    pub next: Option<Bytes>,
}

impl Draft<'_> {
    /// Up to `limit` elements from `start` on, which is empty for the first page.
    ///
    /// # Errors
    /// When the key cannot be read.
    pub fn inspect(&mut self, root: SlotName, start: Bytes, limit: usize) -> Outcome<Page> {
        let key = self.at(root)?;
        let mut page = Page {
            kind: key.shown(),
            length: key.length(),
            expires_ms: key.expires(),
            tag: key.tag(),
            ..Page::default()
        };
        if limit == 0 {
            return Ok(page);
        }
        if page.kind == Some(Kind::String) {
            page.elements
                .extend(key.get(&Bytes::new())?.map(|value| (Bytes::new(), value)));
            return Ok(page);
        }
        let mut bytes = 0;
        for row in key.rows(Span {
            from: start,
            count: limit + 1,
            ..Span::ALL
        })? {
            if page.elements.len() == limit || bytes > PAGE_BYTES {
                page.next = Some(row);
                break;
            }
            let element = key.element(&row)?;
            let (name, value): (Bytes, Bytes) = if page.kind == Some(Kind::Stream) {
                let id: String = StreamId::of(&element.name).to_string();
                (id.into(), json_array(&stream::fields(&element)))
            } else {
                (element.name, element.value)
            };
            bytes += name.len() + value.len();
            page.elements.push((name, value));
        }
        Ok(page)
    }
}

/// The first [`PAGE_BYTES`] of a stream entry's words. Their escapes could take six times the size of the entry.
fn json_array(words: &[Bytes]) -> Bytes {
    let mut room: usize = PAGE_BYTES;
    let texts = words.iter().map_while(|word| {
        let kept: &[u8] = &word[..word.len().min(room)];
        let has_room: bool = room > 0;
        room = room.saturating_sub(word.len() + 1);
        has_room.then(|| names::text(kept))
    });
    names::bytes(&serde_json::Value::from_iter(texts).to_string())
}

/// The element's name and value in one stored version of a slot.
#[must_use]
pub fn split(path: &Path, stored: &Bytes) -> Option<(Bytes, Bytes)> {
    let (mut name, mut value) = (element::id_in(path), stored.clone());
    if element::is_long(&name) {
        let length = usize::try_from(value.try_get_u64().ok()?).ok()?;
        name = value.split_to(length.min(value.len()));
    }
    Some((name, value))
}

/// The value that readers get of a slot.
#[must_use]
pub fn current(path: &Path, slot: &Slot) -> Option<Bytes> {
    Element::of(Kind::of(path)?, &element::id_in(path), slot).map(|element| element.value)
}

/// A change of one element that keeps the key's other elements and its expiry.
#[derive(Debug, Clone)]
pub struct Assignment {
    /// The key must be of this kind, or absent.
    pub kind: Kind,
    /// A field, a member, a stream's entry ID, or the decimal index in a list. `*` appends to a list or stream. Ignored for a string.
    pub name: Bytes,
    /// A value or score, which is ignored for a set. `None` removes the element.
    pub value: Option<Bytes>,
}

impl Assignment {
    /// The commands that make it. They write a new version even if the value is unchanged, and so replace concurrent versions.
    /// Empty for a value of a stream, unless it appends a JSON array of fields and values.
    #[must_use]
    pub fn calls(&self, key: &Key, expires_ms: Option<u64>, seed: u64) -> Vec<Call> {
        let (name, mut calls) = (&self.name, Vec::new());
        let mut call = |command: &str, rest: &[&Bytes]| {
            let mut arguments = vec![names::bytes(key.as_str())];
            arguments.extend(rest.iter().copied().cloned());
            calls.extend(Command::named(command.as_bytes()).map(|command| Call {
                command,
                arguments,
                seed,
            }));
        };
        match (self.kind, &self.value) {
            (Kind::String, Some(value)) => call("set", &[value, &Bytes::from("keepttl")]),
            (Kind::String, None) => call("del", &[]),
            (Kind::Hash, Some(value)) => call("hset", &[name, value]),
            (Kind::Hash, None) => call("hdel", &[name]),
            (Kind::Set, None) => call("srem", &[name]),
            (Kind::SortedSet, None) => call("zrem", &[name]),
            (Kind::Set | Kind::SortedSet, Some(score)) => {
                if self.kind == Kind::Set {
                    call("srem", &[name]);
                    call("sadd", &[name]);
                } else {
                    call("zrem", &[name]);
                    call("zadd", &[score, name]);
                }
                // Removing the only member has also removed the expiry.
                if let Some(at) = expires_ms {
                    call("pexpireat", &[&Bytes::from(at.to_string())]);
                }
            }
            (Kind::Stream | Kind::StreamEnd, None) => call("xdel", &[name]),
            (Kind::Stream | Kind::StreamEnd, Some(entry)) => {
                if let Ok(texts) = serde_json::from_str::<Vec<String>>(&names::text(entry))
                    && name[..] == *APPEND
                    && texts.len() >= 2
                {
                    let mut words = vec![name.clone()];
                    words.extend(texts.iter().map(String::as_str).map(names::bytes));
                    call("xadd", &Vec::from_iter(&words));
                }
            }
            (Kind::List, Some(value)) if name[..] == *APPEND => call("rpush", &[value]),
            (Kind::List, Some(value)) => call("lset", &[name, value]),
            (Kind::List, None) => {
                // Redis cannot remove by index.
                let marker = Bytes::from(format!("removed:{seed:016x}"));
                call("lset", &[name, &marker]);
                call("lrem", &[&Bytes::from("1"), &marker]);
            }
        }
        calls
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_stream_entry_is_truncated() {
        let short: [Bytes; 3] = ["f".into(), "".into(), "\u{1}".into()];
        assert_eq!(json_array(&short), r#"["f","","\u0001"]"#);
        for long in [
            vec![Bytes::from(vec![1_u8; 4 * PAGE_BYTES]); 2],
            vec![Bytes::new(); 3 * PAGE_BYTES],
        ] {
            assert!((PAGE_BYTES..7 * PAGE_BYTES).contains(&json_array(&long).len()));
        }
    }
}
