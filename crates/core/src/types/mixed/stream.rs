//! How a stream is stored, and shown as JSON. See docs/develop/redis.md.
//!
//! An entry is named by its ID and a random suffix, so entries that regions add under one ID are all kept. Removing the last entry
//! leaves its ID in a [`Kind::StreamEnd`] element, so IDs are never reused and an empty stream still exists.

use std::fmt;

use bytes::Bytes;
use prost::Message;
use serde_json::{Value as Json, json};

use super::element::{Element, Kind};
use super::key::KeyDraft;
use super::{Outcome, Span, VALUE_BYTES_MAX, names, whole};

/// Keeps the greatest ID below the end of all rows.
const PREFIX: u8 = b's';

/// Milliseconds in the upper half, and a sequence number in the lower half.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StreamId(pub(super) u128);

impl StreamId {
    pub(super) const MIN: StreamId = StreamId(0);
    pub(super) const MAX: StreamId = StreamId(u128::MAX);

    pub(super) fn new(ms: u64, sequence: u64) -> StreamId {
        StreamId((u128::from(ms) << 64) | u128::from(sequence))
    }

    /// Parses `ms-sequence`, or `ms` alone.
    pub(super) fn parse(text: &[u8], default_sequence: u64) -> Option<StreamId> {
        let number = |digits: &str| digits.trim_ascii_start().parse::<u64>().ok();
        let text = str::from_utf8(text).ok()?;
        Some(match text.split_once('-') {
            Some((ms, sequence)) => StreamId::new(number(ms)?, number(sequence)?),
            None => StreamId::new(number(text)?, default_sequence),
        })
    }

    /// The ID in an element's name.
    pub(super) fn of(name: &[u8]) -> StreamId {
        let digits = name.get(1..).unwrap_or_default().first_chunk::<16>();
        StreamId(digits.copied().map_or(0, u128::from_be_bytes))
    }

    pub(super) fn name(self, suffix: &[u8]) -> Bytes {
        [&[PREFIX][..], &self.0.to_be_bytes()[..], suffix]
            .concat()
            .into()
    }

    pub(super) fn successor(self) -> Option<StreamId> {
        self.0.checked_add(1).map(StreamId)
    }

    /// The rows from this ID to `last`, inclusive.
    pub(super) fn through(self, last: StreamId) -> Span {
        Span {
            from: self.name(b""),
            to: last.end(),
            ..Span::ALL
        }
    }

    /// Where the rows of greater IDs begin.
    pub(super) fn end(self) -> Bytes {
        self.successor()
            .map_or(super::index::END, |next| next.name(b""))
    }
}

impl fmt::Display for StreamId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0 >> 64, self.0 & u128::from(u64::MAX))
    }
}

impl KeyDraft<'_> {
    /// The greatest ID that the stream has had.
    pub(super) fn last_id(&mut self) -> Outcome<StreamId> {
        self.kind = Kind::StreamEnd;
        let removed = self.end(true)?;
        self.kind = Kind::Stream;
        Ok(StreamId::of(
            &self.end(true)?.max(removed).unwrap_or_default(),
        ))
    }

    /// `drawn` is a random number.
    pub(super) fn keep_last_id(&mut self, id: StreamId, drawn: u64) -> Outcome<()> {
        self.kind = Kind::StreamEnd;
        let (name, mut replaced) = (id.name(&drawn.to_be_bytes()), self.all()?);
        replaced.retain(|one| one.name != name);
        self.put(&name, Bytes::new())?;
        self.remove_all(&replaced)?;
        self.kind = Kind::Stream;
        Ok(())
    }

    /// Removes the entries of a forward span without reading them, and returns their number.
    pub(super) fn remove_entries(&mut self, span: Span, drawn: u64) -> Outcome<usize> {
        let rows = self.rows(span)?;
        // The key must not be empty in between, or it would lose its expiry.
        if let Some(id) = rows.last().map(|row| StreamId::of(row))
            && id == self.last_id()?
        {
            self.keep_last_id(id, drawn)?;
        }
        let entries = Vec::from_iter(rows.into_iter().map(|name| Element {
            name,
            value: Bytes::new(),
        }));
        self.remove_all(&entries)?;
        Ok(entries.len())
    }
}

/// The value of an entry.
#[derive(Message)]
struct FieldsPb {
    /// Alternating names and values. Names can repeat.
    #[prost(bytes = "bytes", repeated, tag = "1")]
    words: Vec<Bytes>,
}

/// `None` if the entry is too large.
pub(super) fn encode_fields(words: Vec<Bytes>) -> Option<Bytes> {
    let fields = FieldsPb { words };
    (fields.encoded_len() <= VALUE_BYTES_MAX).then(|| fields.encode_to_vec().into())
}

pub(super) fn fields(entry: &Element) -> Vec<Bytes> {
    FieldsPb::decode(entry.value.clone())
        .unwrap_or_default()
        .words
}

pub(super) fn to_json(entries: &[Element], last_id: StreamId) -> Json {
    let entries = Json::from_iter(entries.iter().map(|entry| {
        let words = Json::from_iter(fields(entry).iter().map(|word| names::text(word)));
        json!({ "fields": words, "id": StreamId::of(&entry.name).to_string() })
    }));
    json!({ "entries": entries, "lastId": last_id.to_string() })
}

/// The inverse of [`to_json`], where `lastId` is optional. The names have no suffix yet.
pub(super) fn from_json(json: &Json) -> Option<(Vec<Element>, StreamId)> {
    let parse_id = |id: &Json| StreamId::parse(id.as_str()?.as_bytes(), 0);
    let (mut entries, mut greatest) = (Vec::new(), StreamId::MIN);
    for entry in json.get("entries")?.as_array()? {
        let (id, words) = (
            parse_id(entry.get("id")?)?,
            entry.get("fields")?.as_array()?,
        );
        if id == StreamId::MIN
            || words.is_empty()
            || !words.len().is_multiple_of(2)
            || entry.as_object()?.len() != 2
        {
            return None;
        }
        greatest = greatest.max(id);
        let words = words
            .iter()
            .map(whole::scalar)
            .collect::<Option<Vec<_>>>()?;
        entries.push(Element {
            name: id.name(b""),
            value: encode_fields(words)?,
        });
    }
    let last_id = json.get("lastId").map_or(Some(greatest), parse_id)?;
    let is_known = |name: &String| name == "entries" || name == "lastId";
    (last_id >= greatest && json.as_object()?.keys().all(is_known)).then_some((entries, last_id))
}
