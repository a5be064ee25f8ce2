//! The stored names of a Set's elements or a Map's fields, in the order of Redis' cursors. Each takes 16 bytes beside its text.

use std::collections::BTreeSet;

use crate::types::FieldKind;
use crate::types::mixed::Span;

/// Texts lie in chunks, so that growing never copies them all.
const CHUNK_BYTES: usize = 32 << 10;

#[derive(Default)]
pub(super) struct Directory {
    chunks: Vec<String>,
    entries: Vec<Listed>,
}

#[derive(Clone, Copy)]
pub(super) struct Listed {
    spread: u64,
    pub(super) place: Place,
    /// `None` in a Set.
    pub(super) field: Option<FieldKind>,
}

/// Where a text is. Places sort in order of insertion.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    chunk: u16,
    start: u16,
    end: u16,
}

impl Directory {
    /// `None` if the directory is full.
    pub(super) fn push(
        &mut self,
        spread: u64,
        text: &str,
        field: Option<FieldKind>,
    ) -> Option<Place> {
        if self
            .chunks
            .last()
            .is_none_or(|last| last.len() >= CHUNK_BYTES)
        {
            self.chunks.push(String::new());
        }
        let chunk = u16::try_from(self.chunks.len() - 1).ok()?;
        let last: &mut String = self.chunks.last_mut()?;
        let place = Place {
            chunk,
            start: u16::try_from(last.len()).ok()?,
            end: u16::try_from(last.len() + text.len()).ok()?,
        };
        last.push_str(text);
        if last.len() >= CHUNK_BYTES {
            last.shrink_to_fit();
        }
        self.entries.push(Listed {
            spread,
            place,
            field,
        });
        Some(place)
    }

    /// Removes the `hidden` texts and sorts the rest. Must precede all lookups.
    pub(super) fn finish(&mut self, hidden: &BTreeSet<String>) {
        let mut entries = std::mem::take(&mut self.entries);
        entries.retain(|one| !hidden.contains(self.text(*one)));
        entries.sort_unstable_by_key(|one| (one.spread, one.place));
        entries.shrink_to_fit();
        self.entries = entries;
    }

    pub(super) fn text(&self, listed: Listed) -> &str {
        let Place { chunk, start, end } = listed.place;
        &self.chunks[usize::from(chunk)][usize::from(start)..usize::from(end)]
    }

    /// The entries of one spread, in order of insertion.
    pub(super) fn group(&self, spread: u64) -> &[Listed] {
        let rest = &self.entries[self.entries.partition_point(|one| one.spread < spread)..];
        &rest[..rest.partition_point(|one| one.spread == spread)]
    }

    /// The groups that may have rows of a span, ascending.
    pub(super) fn groups(&self, span: &Span) -> impl DoubleEndedIterator<Item = &[Listed]> {
        let count_below = |bound: &[u8]| {
            self.entries
                .partition_point(|one| one.spread.to_be_bytes().as_slice() < bound)
        };
        let start = count_below(&span.from[..span.from.len().min(8)]);
        let end = count_below(&span.to[..]).max(start);
        self.entries[start..end].chunk_by(|a, b| a.spread == b.spread)
    }
}
