//! From level 2 on, writes merge as people expect.
//!
//! - An entry keeps its region's clock, and that decides under LastWriterWins.
//! - No reader gets one value twice, or one number twice in a set.
//! - A PUT of a document does not write a field that it leaves as it is.
//! - A document that is shown has all of its fields, whatever delete it met.
//! - An exclusive creation is shown with nothing but what was written into it.
//!
//! Seen to fail, by hand: each of these rules taken out of core in turn.

use serde_json::Value as Json;

use atoll_core::intent::Action;
use atoll_core::view::{self, Lens, Sibling};
use atoll_core::{
    Content, DataType, Entry, Level, Path, Policy, SlotWrite, Timestamp, Value, VersionVector,
    types,
};
use atoll_store::Request;
use atoll_store::query::Slots;

use super::Violation;
use super::no_resurrection::read_leaves;
use crate::book::{Book, KeyBook, KeyName, Written};

const NAME: &str = "merging";

/// A region whose clock showed `now` made an entry of a request.
pub(crate) fn check_entry(
    entry: &Entry,
    now: Timestamp,
    request: &Request,
    book: &Book,
) -> Result<(), Violation> {
    if entry.level < Level::SECOND {
        return Ok(());
    }
    let fault = |what: String| Err(Violation::new(NAME, format!("{} {what}", entry.dot)));
    if entry.written.unwrap_or(entry.time).millis() != now.millis() {
        return fault(format!("does not say that it was written at {now}"));
    }
    let ([intent], [operation]) = (&request.intents[..], &entry.operations[..]) else {
        return Ok(());
    };
    let key = book.key(&(intent.collection.clone(), intent.key.clone()));
    let (Some(key), Action::Put(_), None) = (key, &intent.action, &operation.context) else {
        return Ok(());
    };
    for write in &operation.writes {
        if let SlotWrite::Assign {
            path,
            content: content @ Content::Value(_),
            creates: false,
            ..
        } = write
            && !path.is_root()
            && key
                .standing(path, &entry.dependencies)
                .all(|v| v.content == *content && is_undisputed(key, path, v))
        {
            return fault(format!(
                "writes {}, which it does not change",
                path.pointer()
            ));
        }
    }
    Ok(())
}

fn is_undisputed(key: &KeyBook, path: &Path, one: &Written) -> bool {
    key.slots[path].versions.iter().all(|other| {
        other.dot == one.dot
            || one.source.context().covers(other.dot)
            || other.source.context().covers(one.dot)
    })
}

/// A client reads a key.
pub(crate) fn check_answer(
    region: usize,
    name: &KeyName,
    lens: Lens<'_>,
    slots: &Slots,
    applied: &VersionVector,
    book: &Book,
) -> Result<(), Violation> {
    let Some(key) = book.key(name).filter(|_| lens.level >= Level::SECOND) else {
        return Ok(());
    };
    let siblings = types::siblings(&lens, slots);
    let fault = match (
        lens.spec.data_type,
        siblings.first().and_then(|s| s.value.as_ref()),
    ) {
        (DataType::Register, _) => {
            value_twice(key, &siblings).or_else(|| earlier_wins(key, &lens, slots, applied))
        }
        (DataType::Set, Some(set)) => number_twice(set),
        (DataType::Document, Some(document)) => {
            half(key, document, applied).or_else(|| mixed(key, document))
        }
        _ => None,
    };
    fault.map_or(Ok(()), |what| {
        Err(Violation::new(
            NAME,
            format!(
                "r{region} shows {what} in {}/{}: {siblings:?}",
                name.0, name.1
            ),
        ))
    })
}

fn value_twice(key: &KeyBook, siblings: &[Sibling]) -> Option<&'static str> {
    let is_new = |s: &&Sibling| {
        key.version(&Path::root(), s.dot)
            .is_some_and(|v| v.level() >= Level::SECOND)
    };
    let values: Vec<&Value> = siblings
        .iter()
        .filter(is_new)
        .flat_map(|s| &s.value)
        .collect();
    (0..values.len())
        .any(|i| values[..i].contains(&values[i]))
        .then_some("one value twice")
}

fn earlier_wins(
    key: &KeyBook,
    lens: &Lens<'_>,
    slots: &Slots,
    applied: &VersionVector,
) -> Option<&'static str> {
    let (root, slot) = slots
        .first()
        .filter(|_| lens.spec.policy == Policy::LastWriterWins)?;
    let winner = key.version(root, view::choose(lens, slot).winner?.dot)?;
    let clock = |v: &Written| v.precedence().written.unwrap_or(v.time).millis();
    key.standing(root, applied)
        .filter(|v| key.slots[root].retracted(v.dot, applied).is_none())
        .any(|v| v.content.is_live() && clock(v) > clock(winner))
        .then_some("the earlier write")
}

fn number_twice(set: &Value) -> Option<&'static str> {
    let elements: Vec<Json> = serde_json::from_slice(&set.data).ok()?;
    let same = |pair: &[Json]| pair[0].is_number() && pair[0].as_f64() == pair[1].as_f64();
    elements.windows(2).any(same).then_some("one number twice")
}

/// Judges documents that were made once, at level 2, and never made anew: each field that nobody removed is there.
fn half(key: &KeyBook, document: &Value, applied: &VersionVector) -> Option<&'static str> {
    let here = |path: &Path| {
        key.slots[path]
            .versions
            .iter()
            .filter(|v| applied.covers(v.dot))
    };
    let root = Path::root();
    let births = here(&root).filter(|v| v.creates || v.is_birth);
    // These schedules sweep what has expired without waiting for renewals; `crate::expiry` waits.
    if key.was_swept || births.count() > 1 || here(&root).any(|v| v.level() < Level::SECOND) {
        return None;
    }
    let document: Json = serde_json::from_slice(&document.data).ok()?;
    let mut fields = key
        .slots
        .keys()
        .filter(|path| path.above().len() == 1 && here(path).next().is_some());
    fields
        .any(|path| {
            here(path).all(|v| v.content.is_live()) && document.pointer(&path.pointer()).is_none()
        })
        .then_some("half a document")
}

fn mixed(key: &KeyBook, document: &Value) -> Option<&'static str> {
    let mut leaves = Vec::new();
    read_leaves(document, &mut leaves);
    let writers: Vec<Vec<&Written>> = leaves
        .into_iter()
        .map(|(path, said)| {
            let said = Content::Value(Value::json(said));
            let versions = key
                .slots
                .get(&path)
                .into_iter()
                .flat_map(|slot| &slot.versions);
            versions.filter(|v| v.content == said).collect()
        })
        .collect();
    let mut created = writers.iter().filter_map(|all| match all[..] {
        [only] if only.level() >= Level::SECOND && key.creations.contains(&only.dot) => {
            Some(only.dot)
        }
        _ => None,
    });
    let is_mixed = created.any(|creation| {
        let is_into_it =
            |v: &&Written| v.dot == creation || v.source.dependencies().covers(creation);
        writers.iter().any(|all| !all.iter().any(is_into_it))
    });
    is_mixed.then_some("a creation with fields of another document")
}
