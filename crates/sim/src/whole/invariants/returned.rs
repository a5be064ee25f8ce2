//! Returned: whoever was away, every acknowledged batch counts once. What it wrote stands, has a ledger row, or was replaced
//! by a write that had seen it; what it deleted is gone. At rest no log and no tombstone is left.

use std::collections::BTreeSet;

use atoll_core::revisions::keys::Name;
use atoll_core::view::Answer;
use atoll_core::{Key, types};
use atoll_store::revisions::{Reader, Span};
use atoll_store::texts;

use super::super::end::NodeEnd;
use super::super::writers::Tally;
use crate::Violation;

const NAME: &str = "all-returns";

pub(in crate::whole) fn check(tally: &Tally, end: &NodeEnd) -> Result<(), Violation> {
    let fails = |what: String| Err(Violation::new(NAME, format!("{}: {what}", end.name)));
    let (batches, names, shown) = (tally.batches.borrow(), tally.names.borrow(), &end.shown);
    let (mut votes, mut tags, mut pages) = (0, BTreeSet::new(), BTreeSet::new());
    let mut explained = BTreeSet::new();
    if let Some((id, rev)) = tally.leaves.borrow().difference(&leaves(end)?).next() {
        return fails(format!("revision {rev} of {id} is lost"));
    }
    let (text, typed) = (text(end)?, tally.typed.borrow());
    if typed.is_empty() {
        return fails("nothing was typed".to_owned());
    }
    if let Some(word) = typed.iter().find(|word| !text.contains(*word)) {
        return fails(format!("{word} was typed, and is lost"));
    }
    for ((collection, key), slots) in shown
        .slots
        .iter()
        .filter(|((name, _), _)| !["notes", "pads"].contains(&name.as_str()))
    {
        if slots.iter().any(|(_, slot)| slot.is_deleted()) {
            return fails(format!("the tombstone of {key} is left"));
        }
        explained.extend(
            slots
                .iter()
                .flat_map(|(_, slot)| &slot.siblings)
                .map(|v| (key.as_str(), v.dot)),
        );
        let Some(Answer::One(value)) = shown
            .catalog
            .lens(collection)
            .map(|lens| types::answer(&lens, slots))
        else {
            continue;
        };
        match collection.as_str() {
            "votes" => votes = serde_json::from_slice(&value.data).map_err(Violation::broken)?,
            "tags" => tags = serde_json::from_slice(&value.data).map_err(Violation::broken)?,
            _ if key.as_str().starts_with("shared") => {}
            _ => drop(pages.insert(key.to_string())),
        }
    }
    if batches.len() != votes {
        return fails(format!(
            "{} batches were acknowledged, and {votes} count",
            batches.len()
        ));
    }
    if let Some(name) = names
        .symmetric_difference(&pages)
        .chain(names.symmetric_difference(&tags))
        .next()
    {
        return fails(format!("{name} is lost, or has come back"));
    }
    for conflict in shown.conflicts.values() {
        if conflict.contents.contains(&None) {
            return fails(format!("a value is missing in {conflict:?}"));
        }
        explained.extend(
            [conflict.row.first.dot, conflict.row.second.dot]
                .map(|dot| (conflict.row.at.key.as_str(), dot)),
        );
    }
    for put in batches.iter().filter(|batch| !batch.deletes) {
        let is_replaced = batches.iter().any(|other| {
            other.shared == put.shared && other.dot != put.dot && other.seen.covers(put.dot)
        });
        if !is_replaced && !explained.contains(&(put.shared.as_str(), put.dot)) {
            return fails(format!(
                "{} of {} is gone without a row",
                put.dot, put.shared
            ));
        }
    }
    match end.entries.len() {
        0 => Ok(()),
        left => fails(format!("{left} entries are left in the log")),
    }
}

/// Its updates one after the other, in which typed strings stand as they are.
fn text(end: &NodeEnd) -> Result<String, Violation> {
    let (collection, key) = (
        "pads".parse().map_err(Violation::broken)?,
        Key::new("all".into()).map_err(Violation::broken)?,
    );
    let reader = texts::Reader::open(&*end.disk, &collection, &key)?;
    Ok(String::from_utf8_lossy(&reader.updates(reader.text.parts())?.concat()).into_owned())
}

/// As a node's index has them.
fn leaves(end: &NodeEnd) -> Result<BTreeSet<(String, String)>, Violation> {
    let (collection, mut leaves) = ("notes".parse().map_err(Violation::broken)?, BTreeSet::new());
    let reader =
        Name::new("all").map_or(Ok(None), |name| Reader::open(&*end.disk, &collection, name))?;
    let reader =
        reader.ok_or_else(|| Violation::new(NAME, format!("{} has no notes", end.name)))?;
    for document in reader
        .list(None, &Span::default(), usize::MAX)?
        .into_iter()
        .filter_map(|row| row.1)
    {
        leaves.extend(
            reader
                .leaves(&document)?
                .iter()
                .map(|leaf| (document.id().to_owned(), leaf.rev.to_string())),
        );
    }
    Ok(leaves)
}
