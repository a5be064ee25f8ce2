//! Copying another region's state: "this is what I have between two keys; what have you?"
//!
//! The asking region sends digests of short ranges of its own records. The source answers from a checkpoint with the ranges
//! that differ. So the copy equals the checkpoint to the byte, and what an earlier source has sent is not sent again.

mod message;
mod pipeline;

use bytes::Bytes;
use twox_hash::XxHash3_128;

use atoll_core::{Level, RegionName};

pub(crate) use self::message::Range;
use self::message::RangeDigest;
pub use self::message::{Chunk, Question, seal, unseal};
pub use self::pipeline::Questions;
use crate::engine::{Family, HUGE_VALUE_BYTES, Read};
use crate::error::StoreError;
use crate::part::{END, Part, Size};
pub use crate::records::recovery::{Head, Position};
use crate::records::{
    BadRecord, applied, claims, collections, damaged, deferred, due, expiry, forgotten,
    idempotency, level, numbers, retained, topology,
};

const KIND: &str = "state copy";
/// Records under one digest. If 1 % of them have changed, 8 % are sent.
const RANGE_RECORDS: usize = 8;
const CHUNK: Size = Size {
    records: 16_384,
    bytes: 2 << 20,
};

/// Records that are copied together.
pub(crate) struct Section {
    pub(crate) family: Family,
    pub(crate) from: &'static [u8],
    pub(crate) to: &'static [u8],
    pub(crate) keys: Keys,
    /// Sections are in the order of their levels.
    level: Level,
}

/// What the keys of a section are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keys {
    /// The same in every region.
    Shared,
    /// These two hold arrival indexes, which are each region's own. They are sent whole, and renumbered.
    Due,
    Arrivals,
}

pub(crate) const SECTIONS: [Section; 10] = [
    Section::new(Family::State, b"", END, Keys::Shared),
    Section::new(Family::History, b"", END, Keys::Shared),
    Section::new(Family::Ledger, b"", END, Keys::Shared),
    Section::new(
        Family::Meta,
        forgotten::PREFIX,
        forgotten::END,
        Keys::Shared,
    ),
    Section::new(
        Family::Meta,
        idempotency::PREFIX,
        idempotency::END,
        Keys::Shared,
    ),
    Section::new(Family::Meta, due::PREFIX, due::END, Keys::Due),
    Section::new(Family::Arrival, b"", END, Keys::Arrivals),
    Section::new(Family::Meta, numbers::PREFIX, numbers::END, Keys::Shared).since(Level::FOURTH),
    Section::new(Family::Meta, expiry::PREFIX, expiry::END, Keys::Shared).since(Level::EXPIRY),
    Section::new(Family::Meta, deferred::PREFIX, deferred::END, Keys::Shared)
        .since(Level::BULK_DELETES),
];
/// A source of an earlier level may not know the later ones.
fn sections_of(level: Level) -> &'static [Section] {
    &SECTIONS[..SECTIONS.partition_point(|section| section.level <= level)]
}

impl Section {
    const fn new(family: Family, from: &'static [u8], to: &'static [u8], keys: Keys) -> Section {
        Section {
            family,
            from,
            to,
            keys,
            level: Level::FIRST,
        }
    }

    const fn since(self, level: Level) -> Section {
        Section { level, ..self }
    }
}

impl Position {
    pub(crate) fn in_section(&self) -> Result<&'static Section, BadRecord> {
        SECTIONS
            .get(self.section as usize)
            .ok_or_else(|| damaged(KIND, "unknown section"))
    }

    /// Where the copy goes on when it has come to `to`; `None` at the end.
    pub(crate) fn after(&self, to: &[u8], level: Level) -> Option<Position> {
        let sections = sections_of(level);
        let (section, from) = match to < self.in_section().ok()?.to {
            true => (self.section, to),
            false => (
                self.section + 1,
                sections.get(self.section as usize + 1)?.from,
            ),
        };
        Some(Position {
            checkpoint: self.checkpoint,
            section,
            from: Bytes::copy_from_slice(from),
        })
    }
}

/// The head of a checkpoint of level 3 or above.
///
/// # Errors
/// When it cannot be read.
pub fn head(read: &dyn Read, checkpoint: u64, source: &RegionName) -> Result<Head, StoreError> {
    let get = |key| read.get(Family::Meta, key).map(Option::unwrap_or_default);
    Ok(Head {
        checkpoint,
        source: source.to_string(),
        level: level::decode(get(level::KEY)?)?.0.into(),
        applied: get(applied::KEY)?,
        retained: get(retained::KEY)?,
        regions: get(collections::REGIONS_KEY)?,
        topology: read.get(Family::Meta, topology::KEY)?,
        claims: read.get(Family::Meta, claims::KEY)?,
        drops: read.get(Family::Meta, crate::records::drops::KEY)?,
        agreement: read.get(Family::Meta, crate::records::agreement::KEY)?,
    })
}

/// What a region asks next.
///
/// # Errors
/// When its state cannot be read.
pub fn ask(read: &dyn Read, at: Position) -> Result<Question, StoreError> {
    Ok(ask_noting_huge(read, at)?.0)
}

/// Also returns whether the question covers a huge record.
fn ask_noting_huge(read: &dyn Read, at: Position) -> Result<(Question, bool), StoreError> {
    let section = at.in_section()?;
    let part = match section.keys {
        Keys::Shared => Part::read_uncached(read, section.family, &at.from, section.to, CHUNK)?,
        Keys::Due | Keys::Arrivals => Part::default(),
    };
    let (mut ranges, mut rest) = (Vec::new(), &part.pairs[..]);
    while let Some((to, _)) = rest.get(RANGE_RECORDS) {
        ranges.push(RangeDigest {
            to: to.clone(),
            digest: digest(&rest[..RANGE_RECORDS]),
        });
        rest = &rest[RANGE_RECORDS..];
    }
    let to = part.next.unwrap_or(Bytes::from_static(section.to));
    ranges.push(RangeDigest {
        to,
        digest: digest(rest),
    });
    let has_huge: bool = (part.pairs.iter()).any(|(_, value)| value.len() > HUGE_VALUE_BYTES);
    Ok((Question { at, ranges }, has_huge))
}

/// Answers as much of a question as about `bytes_max` of the checkpoint's records cover.
///
/// # Errors
/// When the checkpoint cannot be read.
pub fn answer(
    checkpoint: &dyn Read,
    question: Question,
    bytes_max: usize,
) -> Result<Chunk, StoreError> {
    let Question { at, ranges } = question;
    let section = at.in_section()?;
    let to = ranges
        .last()
        .map_or(section.to, |last| section.to.min(&last.to[..]));
    let size = Size {
        bytes: CHUNK.bytes.min(bytes_max),
        ..CHUNK
    };
    let part = Part::read_uncached(
        checkpoint,
        section.family,
        section.from.max(&at.from[..]),
        to,
        size,
    )?;
    let mut chunk = Chunk {
        to: at.from.clone(),
        at,
        ranges: Vec::new(),
    };
    let mut rest = &part.pairs[..];
    for asked in ranges {
        let cut = part.next.clone().filter(|next| *next < asked.to);
        if cut.is_some() && chunk.to != chunk.at.from {
            break; // it is asked about again, and may be equal
        }
        let (pairs, later) = rest.split_at(rest.partition_point(|(key, _)| *key < asked.to));
        rest = later;
        let differs = cut.is_some() || digest(pairs) != asked.digest;
        let from = std::mem::replace(&mut chunk.to, cut.unwrap_or(asked.to));
        if differs {
            let (keys, values) = pairs.iter().cloned().unzip();
            chunk.ranges.push(Range {
                from,
                to: chunk.to.clone(),
                keys,
                values,
            });
        }
    }
    Ok(chunk)
}

fn digest(pairs: &[(Bytes, Bytes)]) -> Vec<u8> {
    let parts = pairs.iter().flat_map(|(key, value)| [key, value]);
    let digests: Vec<[u8; 16]> = parts
        .map(|part| XxHash3_128::oneshot(part).to_be_bytes())
        .collect();
    XxHash3_128::oneshot(digests.as_flattened())
        .to_be_bytes()
        .into()
}
