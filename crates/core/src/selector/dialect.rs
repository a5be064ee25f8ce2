//! The differences between the selectors of CouchDB and those of Documents.

use std::cmp::Ordering;

use serde_json::{Map, Value as Json};

use super::FieldPath;
use crate::scalar::sortable;

/// Where a selector is used.
#[derive(Clone, Copy)]
pub enum Dialect {
    /// The function orders the values of a field. Ranges span types, and an empty `$or` matches everything.
    CouchDb(fn(&FieldPath, &Json, &Json) -> Ordering),
    /// Values are ordered as in an index, and a range stays within the type of its bound.
    Filter,
    /// Like `Filter`, but evaluated in apply. It excludes `$regex`, whose results depend on the library's version.
    Condition,
}

impl Dialect {
    pub(super) fn is_strict(self) -> bool {
        !matches!(self, Dialect::CouchDb(_))
    }

    pub(super) fn compare(self, path: &FieldPath, a: &Json, b: &Json) -> Ordering {
        match self {
            Dialect::CouchDb(collate) => collate(path, a, b),
            Dialect::Filter | Dialect::Condition => compare(a, b),
        }
    }
}

/// A total order that ignores the spelling of numbers and the order of members.
fn compare(a: &Json, b: &Json) -> Ordering {
    match (a, b) {
        (Json::Bool(a), Json::Bool(b)) => a.cmp(b),
        (Json::Number(a), Json::Number(b)) => sortable(a).cmp(&sortable(b)),
        (Json::String(a), Json::String(b)) => a.cmp(b),
        (Json::Array(a), Json::Array(b)) => {
            first_difference(a.iter().zip(b).map(|(a, b)| compare(a, b)))
                .then(a.len().cmp(&b.len()))
        }
        (Json::Object(a), Json::Object(b)) => a.len().cmp(&b.len()).then_with(|| {
            let pairs = sorted(a).into_iter().zip(sorted(b));
            first_difference(pairs.map(|(a, b)| a.0.cmp(b.0).then_with(|| compare(a.1, b.1))))
        }),
        _ => super::type_of(a).cmp(super::type_of(b)),
    }
}

fn first_difference(mut orders: impl Iterator<Item = Ordering>) -> Ordering {
    orders
        .find(|order| order.is_ne())
        .unwrap_or(Ordering::Equal)
}

fn sorted(members: &Map<String, Json>) -> Vec<(&String, &Json)> {
    let mut members = Vec::from_iter(members);
    members.sort_unstable_by_key(|member| member.0);
    members
}
