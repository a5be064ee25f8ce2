//! What a key holds in an index, and which rows differ between two such states.
//!
//! A key has a row for each pair of a first and a second value, dated by the earliest version with the first value.
//! Invariant: the pairs are never in memory together, because siblings can make millions of them.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use bytes::Bytes;
use prost::Message;

use super::{Field, elements, scalar};
use crate::content::Content;
use crate::hlc::Timestamp;
use crate::scalar::Scalar;
use crate::slot::Version;

/// About what a held version or second value takes beside its bytes.
const OVERHEAD_BYTES: usize = 128;
/// The second values of an index on one field.
const NO_SECONDS: &[Vec<u8>] = &[Vec::new()];

/// What a key holds in an index. Its encoding is part of the stored format from level 10.
#[derive(Clone, PartialEq, Message)]
pub struct Held {
    #[prost(message, repeated, tag = "1")]
    versions: Vec<HeldVersion>,
    /// Distinct [`Scalar::as_bytes`] of the second field.
    #[prost(bytes = "vec", repeated, tag = "2")]
    seconds: Vec<Vec<u8>>,
}

#[derive(Clone, PartialEq, Message)]
struct HeldVersion {
    #[prost(fixed64, tag = "1")]
    time: u64,
    /// [`Scalar::as_bytes`], or empty for an array.
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
    /// Only of an array, or of a value that has constraints.
    #[prost(bytes = "bytes", tag = "3")]
    json: Bytes,
}

/// The difference between what a key held and what it holds.
#[derive(Default)]
pub struct RowChanges<'a> {
    /// Earliest first.
    runs: Vec<Run<'a>>,
    /// Each second value, whether the key held it, and whether the key holds it.
    seconds: Vec<(&'a [u8], bool, bool)>,
}

/// A row to write or delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowChange<'a> {
    /// [`Scalar::as_bytes`] of the first value.
    pub first: &'a [u8],
    /// The same of the second value. Empty in an index on one field.
    pub second: &'a [u8],
    /// Since when the key holds the first value. `None` deletes the row.
    pub since: Option<Timestamp>,
}

/// The values of one version.
struct Run<'a> {
    /// Ascending and concatenated, which takes about three times the text of an array.
    values: Cow<'a, [u8]>,
    json: &'a [u8],
    /// The version's time, if the key held the version, and if the key holds it.
    was: Option<Timestamp>,
    is: Option<Timestamp>,
}

/// A first value, with the times of its earliest versions.
struct First<'a> {
    value: &'a [u8],
    json: &'a [u8],
    was: Option<Timestamp>,
    is: Option<Timestamp>,
}

/// The next value of a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Cursor<'a> {
    value: &'a [u8],
    run: usize,
    rest: &'a [u8],
}

impl Held {
    pub(super) fn of(field: &Field, versions: &[Version]) -> Held {
        let keeps_json: bool = field.has_elements || field.constraints().next().is_some();
        let mut held = Vec::<HeldVersion>::with_capacity(versions.len());
        held.extend(versions.iter().filter_map(|version| {
            let Content::Value(content) = &version.content else {
                return None;
            };
            let value: Vec<u8> = if field.has_elements {
                Vec::new()
            } else {
                scalar(version)?.into_bytes()
            };
            let json: Bytes = if keeps_json {
                content.data.clone()
            } else {
                Bytes::new()
            };
            Some(HeldVersion {
                time: version.time.0,
                value,
                json,
            })
        }));
        Held {
            versions: held,
            seconds: Vec::new(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.versions.is_empty()
    }

    pub(super) fn set_seconds(&mut self, mut seconds: Vec<Vec<u8>>) {
        seconds.sort_unstable();
        seconds.dedup();
        self.seconds = seconds;
    }

    /// An upper bound of its rows that needs no parsing.
    #[must_use]
    pub fn rows_max(&self) -> usize {
        let commas = |array: &[u8]| array.split(|byte| *byte == b',').count() - 1;
        (self.versions.len() + self.arrays().map(commas).sum::<usize>()) * self.seconds().len()
    }

    /// The length of its arrays as text.
    #[must_use]
    pub fn array_bytes(&self) -> usize {
        self.arrays().map(<[u8]>::len).sum()
    }

    fn arrays(&self) -> impl Iterator<Item = &[u8]> {
        let arrays = self.versions.iter().filter(|one| one.value.is_empty());
        arrays.map(|one| &one.json[..])
    }

    /// Whether a field that has constraints holds the value.
    #[must_use]
    pub fn contains(&self, value: &Scalar) -> bool {
        self.versions
            .iter()
            .any(|version| version.value == value.as_bytes())
    }

    /// The distinct values of a field that has constraints, in ascending order and without null.
    #[must_use]
    pub fn constrained(&self) -> Vec<Scalar> {
        let versions = self.versions.iter();
        let mut values = Vec::from_iter(versions.filter_map(|one| parse_non_null(&one.json)));
        values.sort_unstable();
        values.dedup();
        values
    }

    /// Copies the text that it shares with the slot's record, so that the record can be freed.
    pub fn detach(&mut self) {
        for version in &mut self.versions {
            version.json = Bytes::copy_from_slice(&version.json);
        }
    }

    /// About its memory, in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let versions = self.versions.iter();
        let sizes = versions.map(|one| one.value.len() + one.json.len());
        let sizes = sizes.chain(self.seconds.iter().map(Vec::len));
        sizes.map(|bytes| OVERHEAD_BYTES + bytes).sum()
    }

    fn seconds(&self) -> &[Vec<u8>] {
        if self.seconds.is_empty() {
            NO_SECONDS
        } else {
            &self.seconds
        }
    }
}

impl<'a> RowChanges<'a> {
    /// Parses each array once, and none if nothing has changed.
    #[must_use]
    pub fn between(before: &'a Held, after: &'a Held) -> RowChanges<'a> {
        let mut changes = RowChanges::default();
        if before == after {
            return changes;
        }
        for version in &before.versions {
            let run = Run::of(version, true, after.versions.contains(version));
            changes.runs.push(run);
        }
        for version in &after.versions {
            if !before.versions.contains(version) {
                changes.runs.push(Run::of(version, false, true));
            }
        }
        changes.runs.sort_by_key(|run| run.was.or(run.is));
        for second in before.seconds() {
            let is_kept: bool = after.seconds().contains(second);
            changes.seconds.push((second.as_slice(), true, is_kept));
        }
        for second in after.seconds() {
            if !before.seconds().contains(second) {
                changes.seconds.push((second.as_slice(), false, true));
            }
        }
        changes
    }

    /// Each changed row, once.
    pub fn rows(&self) -> impl Iterator<Item = RowChange<'_>> {
        self.by_first_value().flatten()
    }

    /// The same for each first value of either state, in ascending order. Backlog records count these items.
    pub fn by_first_value(&self) -> impl Iterator<Item = impl Iterator<Item = RowChange<'_>>> {
        self.firsts().map(move |first| {
            let seconds = self.seconds.iter();
            seconds.filter_map(move |&(second, was_held, is_held)| {
                let since: Option<Timestamp> = first.is.filter(|_| is_held);
                (first.was.filter(|_| was_held) != since).then_some(RowChange {
                    first: first.value,
                    second,
                    since,
                })
            })
        })
    }

    /// The changed values of a field that has constraints, without null. Those that the key held come first.
    /// This order decides which violation rejects a write.
    #[must_use]
    pub fn constrained(&self) -> Vec<Scalar> {
        let mut changed = Vec::from_iter(self.firsts().filter(|first| first.was != first.is));
        changed.sort_by_key(|first| first.was.is_none());
        Vec::from_iter(changed.iter().filter_map(|one| parse_non_null(one.json)))
    }

    /// Merges the runs into their distinct values, in ascending order.
    fn firsts(&self) -> impl Iterator<Item = First<'_>> {
        let runs = self.runs.iter().enumerate();
        let mut cursors: BinaryHeap<Reverse<Cursor<'_>>> = runs
            .filter_map(|(place, run)| Cursor::at(place, &run.values))
            .map(Reverse)
            .collect();
        std::iter::from_fn(move || {
            let Reverse(least) = *cursors.peek()?;
            let mut first = First {
                value: least.value,
                json: self.runs[least.run].json,
                was: None,
                is: None,
            };
            while let Some(&Reverse(cursor)) = cursors.peek()
                && cursor.value == least.value
            {
                cursors.pop();
                cursors.extend(Cursor::at(cursor.run, cursor.rest).map(Reverse));
                first.was = first.was.or(self.runs[cursor.run].was);
                first.is = first.is.or(self.runs[cursor.run].is);
            }
            Some(first)
        })
    }
}

impl<'a> Run<'a> {
    fn of(version: &'a HeldVersion, was_held: bool, is_held: bool) -> Run<'a> {
        let values: Cow<'a, [u8]> = if version.value.is_empty() {
            // Unlike `collect`, this drops each duplicate at once.
            let mut sorted = BTreeSet::<Vec<u8>>::new();
            sorted.extend(elements(&version.json).map(Scalar::into_bytes));
            Cow::Owned(Vec::from_iter(sorted).concat())
        } else {
            Cow::Borrowed(version.value.as_slice())
        };
        Run {
            values,
            json: &version.json,
            was: was_held.then_some(Timestamp(version.time)),
            is: is_held.then_some(Timestamp(version.time)),
        }
    }
}

impl<'a> Cursor<'a> {
    fn at(run: usize, values: &'a [u8]) -> Option<Cursor<'a>> {
        let (value, rest) = Scalar::split_first(values)?;
        Some(Cursor { value, run, rest })
    }
}

fn parse_non_null(json: &[u8]) -> Option<Scalar> {
    Scalar::parse(json).filter(|value| !value.json().is_null())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use atoll_dice::Dice;

    use super::*;
    use crate::content::Value;
    use crate::ids::{Dot, ReplicaId};
    use crate::provenance::Provenance;
    use crate::slot::ConflictMark;

    type Rows = BTreeMap<Vec<u8>, Timestamp>;

    fn version(time: u64, json: String) -> Version {
        Version {
            dot: Dot::new(ReplicaId(1), 1),
            time: Timestamp(time),
            content: Content::Value(Value::json(json)),
            creates: false,
            provenance: Provenance::default(),
            conflict: ConflictMark::default(),
        }
    }

    fn bytes_of(json: &str) -> Vec<u8> {
        Scalar::parse(json.as_bytes()).unwrap().into_bytes()
    }

    /// Random siblings of both fields, and all of their pairs.
    fn siblings(dice: &mut Dice) -> (Held, Rows) {
        let scalars: [&str; 6] = ["null", "1", "1.0", "256", r#""a""#, r#""a\u0000\u0001""#];
        let mut some = |count_min: usize| -> Vec<&str> {
            let count: usize = count_min + dice.index(3);
            Vec::from_iter((0..count).map(|_| scalars[dice.index(scalars.len())]))
        };
        let seconds = Vec::from_iter(some(1).into_iter().map(bytes_of));
        let (mut versions, mut rows) = (Vec::<Version>::new(), Rows::new());
        for time in [3_u64, 2, 1] {
            let firsts: Vec<&str> = some(0);
            versions.push(version(time, format!("[{}]", firsts.join(","))));
            for first in firsts {
                for second in &seconds {
                    rows.insert([bytes_of(first), second.clone()].concat(), Timestamp(time));
                }
            }
        }
        let field = Field {
            has_elements: true,
            ..Field::default()
        };
        let mut held = Held::of(&field, &versions);
        held.set_seconds(seconds);
        (held, rows)
    }

    #[test]
    fn row_changes_are_the_difference_of_two_cross_products() {
        for seed in 0..2000 {
            let mut dice = Dice::new(seed);
            let (before, mut rows) = siblings(&mut dice);
            let (after, expected) = siblings(&mut dice);
            assert!(after.rows_max() >= expected.len(), "seed {seed}");
            let changes = RowChanges::between(&before, &after);
            for change in changes.rows() {
                let row: Vec<u8> = [change.first, change.second].concat();
                let was: Option<Timestamp> = match change.since {
                    Some(since) => rows.insert(row, since),
                    None => rows.remove(&row),
                };
                assert_ne!(was, change.since, "seed {seed}");
            }
            assert_eq!(rows, expected, "seed {seed}");
        }
    }

    #[test]
    fn long_values_without_constraints_keep_only_their_order() {
        let long = |n: u64| version(n, format!(r#""{n:050000}""#));
        let mut held = Held::of(&Field::default(), &[long(1), long(2), long(3)]);
        held.set_seconds(Vec::from_iter((0..64_u8).map(|n| bytes_of(&n.to_string()))));
        assert!(held.memory_bytes() < 20_000);
        let empty = Held::default();
        assert_eq!(RowChanges::between(&empty, &held).rows().count(), 3 * 64);
    }

    #[test]
    fn constraints_review_former_values_first_and_skip_null() {
        let field = Field {
            is_unique: true,
            ..Field::default()
        };
        let held = |values: [(u64, &str); 3]| -> Held {
            Held::of(
                &field,
                &values.map(|(time, json)| version(time, json.into())),
            )
        };
        let before: Held = held([(1, "9"), (2, "5"), (3, "null")]);
        let after: Held = held([(2, "5"), (4, "1"), (5, "9")]);
        let changed: Vec<Scalar> = RowChanges::between(&before, &after).constrained();
        let texts = Vec::from_iter(changed.iter().map(ToString::to_string));
        assert_eq!(texts, ["9", "1"]);
    }
}
