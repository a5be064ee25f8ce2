//! History: wholes that were replaced stay as versions, the fewer the older they are.

use std::cmp::Reverse;

use prost::Message;

use super::{Kind, Part, Text};
use crate::hlc::Timestamp;
use crate::ids::Key;

/// What the keys of versions begin with. They sort behind all texts, so no read of a text passes their bytes.
pub const VERSION_KEYS: &str = "\u{10FFFF}";

const TEN_MINUTES_MS: u64 = 600_000;
const DAY_MS: u64 = 86_400_000;

/// A text as it was.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Version {
    #[prost(fixed64, tag = "1")]
    high: u64,
    #[prost(fixed64, tag = "2")]
    low: u64,
    #[prost(fixed64, tag = "3")]
    time: u64,
    /// Of its update.
    #[prost(uint64, tag = "4")]
    pub bytes: u64,
}

impl Version {
    #[allow(clippy::cast_possible_truncation, reason = "the two halves")]
    pub(super) fn new(id: u128, time: Timestamp, bytes: usize) -> Version {
        Version {
            high: (id >> 64) as u64,
            low: id as u64,
            time: time.0,
            bytes: bytes as u64,
        }
    }

    /// When its newest update was written.
    #[must_use]
    pub fn time(&self) -> Timestamp {
        Timestamp(self.time)
    }

    /// The key whose root slot has its update.
    ///
    /// # Panics
    /// Never: it has 36 bytes.
    #[must_use]
    pub fn key(&self) -> Key {
        Key::new(format!("{VERSION_KEYS}{:016x}{:016x}", self.high, self.low).into())
            .expect("a short text")
    }
}

impl Text {
    /// Newest first. Of wholes that were made at once, one may name a version whose bytes the other has removed.
    #[must_use]
    pub fn versions(&self) -> Vec<Version> {
        let mut all: Vec<Version> = self
            .parts
            .iter()
            .flat_map(|part| part.versions.clone())
            .collect();
        all.sort_by_key(|version| Reverse((version.time, version.high, version.low)));
        all.dedup();
        all
    }

    /// The parts that were written by a time, unless a whole is newer: then only a version tells how the text was.
    #[must_use]
    pub fn parts_at(&self, time: Timestamp) -> Option<&[Part]> {
        let (before, after) = self
            .parts
            .split_at(self.parts.partition_point(|part| part.time <= time));
        after
            .iter()
            .all(|part| part.kind != Kind::Whole)
            .then_some(before)
    }
}

/// The versions that stay, beginning with `newest`, and those that go. The last one of each ten minutes stays for a day, then
/// the last one of each day.
pub(super) fn thin(
    newest: Version,
    older: Vec<Version>,
    kept_from: Timestamp,
) -> (Vec<Version>, Vec<Version>) {
    let now_ms = newest.time().millis();
    let (mut newer_ms, mut kept, mut forgotten) = (now_ms, vec![newest], Vec::new());
    for version in older {
        let ms = version.time().millis();
        let period = if now_ms.saturating_sub(ms) < DAY_MS {
            TEN_MINUTES_MS
        } else {
            DAY_MS
        };
        // A version is how the text was until the next one, so that one's age counts.
        if ms / period != newer_ms / period && newer_ms >= kept_from.millis() {
            newer_ms = ms;
            kept.push(version);
        } else {
            forgotten.push(version);
        }
    }
    (kept, forgotten)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_is_folded_each_minute_keeps_few_versions_and_forgets_each_other_one_once() {
        let (mut kept, mut forgotten) = (Vec::new(), 0);
        let (first, minutes) = (100 * 1440, 10 * 1440);
        for minute in first..first + minutes {
            let at = |minute: u64| Timestamp::from_millis(minute * 60_000);
            let (stay, go) = thin(
                Version::new(minute.into(), at(minute), 0),
                kept,
                at(minute - 5 * 1440),
            );
            (kept, forgotten) = (stay, forgotten + go.len());
        }
        let ages: Vec<u64> = kept
            .iter()
            .map(|version| first + minutes - 1 - version.time().millis() / 60_000)
            .collect();
        let expected = (0..144)
            .map(|n| 10 * n)
            .chain((1..=6).map(|days| 1440 * days));
        assert_eq!(ages, Vec::from_iter(expected));
        assert_eq!((kept.len() + forgotten) as u64, minutes);
    }
}
