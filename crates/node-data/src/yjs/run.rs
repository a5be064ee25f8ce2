//! What Yjs calls a struct: clocks of one client that were inserted together. Its content stays the bytes that came.

use super::clocks::{Clocks, Id, Stretch};
use super::decode;
use super::lib0::Reader;

/// The low bits of a run's first byte.
pub(crate) mod kind {
    pub(crate) const GARBAGE: u8 = 0;
    pub(crate) const DELETED: u8 = 1;
    pub(crate) const BYTES: u8 = 3;
    pub(crate) const STRING: u8 = 4;
    pub(crate) const EMBED: u8 = 5;
    pub(crate) const FORMAT: u8 = 6;
    pub(crate) const TYPE: u8 = 7;
    pub(crate) const VALUES: u8 = 8;
    pub(crate) const DOCUMENT: u8 = 9;
    pub(crate) const SKIP: u8 = 10;
}

pub(crate) const HAS_LEFT: u8 = 0x80;
pub(crate) const HAS_RIGHT: u8 = 0x40;
pub(crate) const HAS_KEY: u8 = 0x20;
/// The first byte of a type that is a `Y.XmlHook`.
pub(crate) const HOOK: u8 = 5;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Run<'a> {
    pub(crate) id: Id,
    pub(crate) length: u64,
    pub(crate) kind: u8,
    /// Whether it is a value of a map.
    pub(crate) has_key: bool,
    /// Its neighbours when it was inserted.
    pub(crate) left: Option<Id>,
    pub(crate) right: Option<Id>,
    /// Without neighbours: its parent and its key, as they are written.
    pub(crate) parent: &'a [u8],
    /// Of a string and of values, without their count.
    pub(crate) content: &'a [u8],
    /// Whether a string has half of a surrogate pair before, and behind, its content. Yjs makes U+FFFD of that.
    pub(crate) halves: [bool; 2],
}

impl<'a> Run<'a> {
    pub(crate) fn end(&self) -> u64 {
        self.id.clock + self.length
    }

    pub(crate) fn stretch(&self) -> Stretch {
        Stretch {
            first: self.id,
            end: self.end(),
        }
    }

    /// Whether it only stands for content that was deleted.
    pub(crate) fn is_hollow(&self) -> bool {
        matches!(self.kind, kind::GARBAGE | kind::DELETED)
    }

    pub(crate) fn hollow(&mut self, kind: u8) {
        (self.kind, self.content, self.halves) = (kind, &[], [false; 2]);
    }

    /// The shared type that it names as its parent, unless that is a root.
    pub(crate) fn parent_id(&self) -> Option<Id> {
        let mut reader = Reader(self.parent);
        (reader.number().ok()? == 0).then_some(Id {
            client: reader.number().ok()?,
            clock: reader.number().ok()?,
        })
    }

    /// Whether both say the same when they are written as one.
    pub(crate) fn is_continued_by(&self, next: &Run<'_>) -> bool {
        let is_behind = next.left == Some(self.id.at(self.end() - 1)) && next.right == self.right;
        let has_units = matches!(self.kind, kind::DELETED | kind::STRING | kind::VALUES);
        next.id == self.id.at(self.end())
            && next.kind == self.kind
            && (self.kind == kind::GARBAGE || has_units && is_behind)
    }

    /// Takes off what lies before a clock, which is beyond its first. That costs as much as is taken.
    pub(crate) fn take_until(&mut self, clock: u64) -> Run<'a> {
        let (mut front, length) = (*self, self.length.min(clock - self.id.clock));
        if length < self.length {
            let (end, start) = self.bytes_of(length);
            let is_half = end != start;
            (front.length, front.content) = (length, &self.content[..end]);
            (self.content, self.parent) = (&self.content[start..], &[]);
            (front.halves[1], self.halves[0]) = (is_half, is_half);
            self.left = Some(self.id.at(clock - 1));
        }
        self.id.clock += length;
        self.length -= length;
        front
    }

    /// Its pieces, each of which is wholly among these clocks or not at all, and which of the two.
    pub(crate) fn cut_by(mut self, clocks: &Clocks) -> impl Iterator<Item = (Run<'a>, bool)> {
        std::iter::from_fn(move || {
            let (is_among, change) = (self.length > 0).then(|| clocks.find(self.id))?;
            Some((self.take_until(change), is_among))
        })
    }

    /// Where the content of its first clocks ends, and where that of the others starts. A character between them is cut in two.
    fn bytes_of(&self, length: u64) -> (usize, usize) {
        let mut end = 0;
        if self.kind == kind::VALUES {
            let mut reader = Reader(self.content);
            let _ = (0..length).try_for_each(|_| decode::value(&mut reader, 0));
            end = self.content.len() - reader.0.len();
        } else if self.kind == kind::STRING {
            let mut units = length - u64::from(self.halves[0]);
            while units > 0 {
                let bytes = self.content[end].leading_ones().max(1) as usize;
                if bytes == 4 && units == 1 {
                    return (end, end + bytes);
                }
                (end, units) = (end + bytes, units - if bytes == 4 { 2 } else { 1 });
            }
        }
        (end, end)
    }
}
