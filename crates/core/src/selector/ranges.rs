//! Translates a selector into ranges of an index.
//!
//! The ranges contain exactly one valid row of each matching Document. They may contain others, so the selector is still evaluated.

use serde_json::Value as Json;

use super::{Condition, Filter, Selector, Test};
use crate::field::Field;
use crate::path::{Path, write_segment};
use crate::scalar::{SORTED_BYTES, STRING_TAG, Scalar};

/// Beyond this number of combinations, the second field of an index is not used.
const COMBINATIONS_MAX: usize = 1000;
/// Sorts after every type tag and every byte of UTF-8.
const END: u8 = 0xFF;

/// Index rows, each of which consists of one or two [`Scalar`]s and a key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct IndexRange {
    /// Inclusive.
    pub from: Vec<u8>,
    /// Exclusive.
    pub to: Vec<u8>,
}

/// Sorted, disjoint and non-empty ranges. The default is the whole index.
#[derive(Debug, Clone)]
pub struct IndexRanges {
    ranges: Vec<IndexRange>,
    /// How many fields of the index have a single value in each range.
    pub equalities: usize,
    /// Whether the following field is bounded.
    pub is_bounded: bool,
}

impl Filter {
    /// `None` if the index of `field` could lack a matching Document, or list it twice.
    #[must_use]
    pub fn ranges(&self, field: &Field) -> Option<IndexRanges> {
        let first = if field.has_elements {
            element(&self.selector, &field.path)?
        } else {
            values(&self.selector, &field.path)?
        };
        Some(self.refine(first, field))
    }

    /// Narrows the ranges of a lookup.
    #[must_use]
    pub fn narrow(&self, ranges: IndexRanges, field: &Field) -> IndexRanges {
        let ranges = self.refine(ranges, field);
        // The selector may match another element than the lookup.
        match self.ranges(field).filter(|_| !field.has_elements) {
            Some(own) => ranges.intersection(&own),
            None => ranges,
        }
    }

    fn refine(&self, first: IndexRanges, field: &Field) -> IndexRanges {
        match field
            .then
            .as_ref()
            .and_then(|path| values(&self.selector, path))
        {
            Some(second)
                if first.equalities == 1
                    && !first.is_bounded
                    && first.ranges.len() * second.ranges.len() <= COMBINATIONS_MAX =>
            {
                first.followed_by(&second)
            }
            _ => first,
        }
    }
}

impl Default for IndexRanges {
    fn default() -> Self {
        let mut whole = IndexRanges::with_prefix(b"");
        whole.is_bounded = false;
        whole
    }
}

impl IndexRanges {
    /// In ascending order.
    #[must_use]
    pub fn as_slice(&self) -> &[IndexRange] {
        &self.ranges
    }

    /// One value.
    #[must_use]
    pub fn equal(value: &Scalar) -> Self {
        IndexRanges {
            equalities: 1,
            is_bounded: false,
            ..IndexRanges::with_prefix(value.as_bytes())
        }
    }

    /// This value, and all greater values of its type.
    #[must_use]
    pub fn at_least(value: &Scalar) -> Self {
        IndexRanges::between(value.as_bytes().to_vec(), type_range(value).to)
    }

    /// This value, and all smaller values of its type.
    #[must_use]
    pub fn at_most(value: &Scalar) -> Self {
        IndexRanges::between(type_range(value).from, after(value.as_bytes()))
    }

    /// The values from `from` to `to` in the order of the index, across types. Without `to`, the range has no end.
    #[must_use]
    pub fn spanning(from: &Scalar, to: Option<&Scalar>) -> Self {
        IndexRanges::between(
            from.as_bytes().to_vec(),
            after(to.map(Scalar::as_bytes).unwrap_or_default()),
        )
    }

    /// The rows of keys with one of these prefixes. `None` unless each range is in key order, and few ranges result.
    #[must_use]
    pub fn of_keys(&self, field: &Field, prefixes: &[String]) -> Option<Self> {
        let is_in_key_order =
            self.equalities == 1 + usize::from(field.then.is_some()) && !self.is_bounded;
        let keys = IndexRanges::union(
            prefixes
                .iter()
                .map(|prefix| Some(IndexRanges::with_prefix(prefix.as_bytes()))),
        )?;
        (is_in_key_order && self.ranges.len() * keys.ranges.len() <= COMBINATIONS_MAX)
            .then(|| self.followed_by(&keys))
    }

    /// All rows that begin with these bytes.
    #[must_use]
    pub fn with_prefix(prefix: &[u8]) -> Self {
        IndexRanges::between(prefix.to_vec(), after(prefix))
    }

    /// Restricts the next part of the rows. Each range of `self` must have a single value.
    #[must_use]
    pub fn followed_by(&self, next: &IndexRanges) -> Self {
        let pairs = self.ranges.iter().flat_map(|first| {
            next.ranges.iter().map(move |second| IndexRange {
                from: [&first.from[..], &second.from[..]].concat(),
                to: [&first.from[..], &second.to[..]].concat(),
            })
        });
        IndexRanges {
            ranges: pairs.collect(),
            equalities: self.equalities + next.equalities,
            is_bounded: next.is_bounded,
        }
    }

    /// The rows that are in both.
    #[must_use]
    pub fn intersection(&self, other: &IndexRanges) -> Self {
        let mut ranges = Vec::new();
        for own in &self.ranges {
            let later = &other.ranges[other.ranges.partition_point(|one| one.to <= own.from)..];
            ranges.extend(
                later
                    .iter()
                    .take_while(|one| one.from < own.to)
                    .map(|one| IndexRange {
                        from: std::cmp::max(&own.from, &one.from).clone(),
                        to: std::cmp::min(&own.to, &one.to).clone(),
                    }),
            );
        }
        let (equalities, is_bounded) =
            (self.equalities, self.is_bounded).max((other.equalities, other.is_bounded));
        IndexRanges {
            ranges,
            equalities,
            is_bounded,
        }
    }

    fn between(from: Vec<u8>, to: Vec<u8>) -> Self {
        IndexRanges {
            ranges: Vec::from_iter((from < to).then_some(IndexRange { from, to })),
            equalities: 0,
            is_bounded: true,
        }
    }

    /// Of ranges of one field. `None` if a part is.
    pub fn union(parts: impl Iterator<Item = Option<IndexRanges>>) -> Option<Self> {
        let parts: Vec<IndexRanges> = parts.collect::<Option<_>>()?;
        let is_bounded = parts.iter().any(|part| part.is_bounded);
        let mut ranges = Vec::from_iter(parts.into_iter().flat_map(|part| part.ranges));
        ranges.sort_unstable();
        ranges.dedup_by(|later, first| {
            let overlaps = later.from < first.to;
            if overlaps && later.to > first.to {
                first.to.clone_from(&later.to);
            }
            overlaps
        });
        Some(IndexRanges {
            ranges,
            equalities: usize::from(!is_bounded),
            is_bounded,
        })
    }
}

/// The values that a matching Document can have in a field.
fn values(selector: &Selector, path: &Path) -> Option<IndexRanges> {
    match selector {
        Selector::And(all) => all
            .iter()
            .filter_map(|one| values(one, path))
            .reduce(|a, b| a.intersection(&b)),
        Selector::Or(all) => IndexRanges::union(all.iter().map(|one| values(one, path))),
        Selector::Field(condition) if !restricts(condition, path) => None,
        Selector::Field(condition) => match &condition.test {
            Test::Compare(_) if condition.operator == "$eq" => equal(&condition.argument),
            Test::In(list, true) if condition.is_scalar => {
                IndexRanges::union(list.iter().map(equal))
            }
            Test::BeginsWith(prefix) => Some(IndexRanges::with_prefix(&string_prefix(prefix))),
            Test::Range(_) => range(condition),
            _ => None,
        },
    }
}

/// One element that the array of every matching Document contains.
fn element(selector: &Selector, path: &Path) -> Option<IndexRanges> {
    match selector {
        Selector::And(all) => all.iter().find_map(|one| element(one, path)),
        Selector::Field(condition) if restricts(condition, path) => match &condition.test {
            Test::All(list) => list.iter().find_map(equal),
            Test::AnyElement(inner) => values(inner, &Path::root())
                .filter(|found| found.equalities == 1 && found.ranges.len() <= 1),
            _ => None,
        },
        Selector::Or(_) | Selector::Field(_) => None,
    }
}

fn restricts(condition: &Condition, path: &Path) -> bool {
    // A nested number can also name an array element, which no index has.
    let mut nested = condition.path.0.iter().skip(1);
    !condition.is_negated
        && nested.all(|name| name.parse::<usize>().is_err())
        && condition.path.slot() == *path
}

fn equal(value: &Json) -> Option<IndexRanges> {
    Scalar::new(value.clone()).as_ref().map(IndexRanges::equal)
}

fn range(condition: &Condition) -> Option<IndexRanges> {
    let value = Scalar::new(condition.argument.clone())?;
    // Long strings with a common prefix are not sorted.
    let long = value
        .json()
        .as_str()
        .filter(|text| text.len() >= SORTED_BYTES);
    let bytes = long.map_or_else(|| value.as_bytes().to_vec(), string_prefix);
    let IndexRange { from, to } = type_range(&value);
    Some(match condition.operator.as_str() {
        "$gt" if long.is_none() => IndexRanges::between(after(&bytes), to),
        "$lt" if long.is_none() => IndexRanges::between(from, bytes),
        "$gt" | "$gte" => IndexRanges::between(bytes, to),
        _ => IndexRanges::between(from, after(&bytes)),
    })
}

/// The first bytes of all strings that begin with `text`. No digest follows them directly.
fn string_prefix(text: &str) -> Vec<u8> {
    let mut bytes = vec![STRING_TAG];
    write_segment(
        &mut bytes,
        &text.as_bytes()[..text.len().min(SORTED_BYTES - 1)],
    );
    bytes.truncate(bytes.len() - 2); // the terminator
    bytes
}

fn type_range(value: &Scalar) -> IndexRange {
    // `false` and `true` have consecutive tags.
    let (tag, flag) = (value.as_bytes()[0], value.json().as_bool());
    IndexRange {
        from: vec![tag - u8::from(flag == Some(true))],
        to: vec![tag + 1 + u8::from(flag == Some(false))],
    }
}

fn after(prefix: &[u8]) -> Vec<u8> {
    [prefix, &[END]].concat()
}
