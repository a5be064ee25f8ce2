//! Documents: JSON objects merged field by field.
//!
//! One slot per object node and per leaf (arrays are leaves). The root slot and every inner object hold
//! an `Object` mark; a leaf holds its JSON. Every write of a document renews the marks on the way to what
//! it changes, so a concurrent delete of any of them is seen as what it is: an update-delete conflict at
//! that slot.
//!
//! [`edit`] turns changes into slot writes ([`level_one`] did before level 2); [`lineage`] says which of the stored
//! versions belong to the document that stands.

mod edit;
mod level_one;
mod lineage;
mod soft;

use std::borrow::Cow;

use bytes::Bytes;
use serde_json::{Value as Json, json};

pub(crate) use self::lineage::{Parent, members};
use super::fields::{self, Node, tree, write_fields, write_name};
use super::parse::{Fields, mismatch, parse_object, take_oversized};
use super::rules::Rules;
use crate::collection::DataType;
use crate::content::{Content, Value};
use crate::entry::{Operation, SlotWrite};
use crate::extent;
use crate::intent::{Action, Intent};
use crate::level::Level;
use crate::path::Path;
use crate::provenance::Lineage;
use crate::rejection::{Refusal, Rejection};
use crate::scalar::Scalar;
use crate::slot::Slot;
use crate::state::{ReadState, SlotName};
use crate::view::{self, Answer, Choice, Lens, Sibling, choose};
use crate::writer::{Failure, Keyed, Writes};

pub(super) struct Document;

/// The operation that deletes whatever is at an expired root, and not softly.
pub(crate) fn purge(at: &SlotName, root: &Slot) -> Operation {
    Operation {
        lineage: Some(lineage::of_expired(root).into()),
        ..at.operation(soft::replace(root.clone(), Content::Tombstone))
    }
}

impl Rules for Document {
    type Change = Change;
    const IS_ONE_SLOT: bool = false;
    const MERGES: bool = false;
    const PURGES_EXPIRED: bool = true;
    const PUTS_JSON: bool = true;
    const CAN_BE_REFERENCED: bool = true;

    fn parse(action: &Action) -> Result<Change, Rejection> {
        match action {
            Action::Put(Value { media: Some(_), .. }) => Err(Rejection::TypeMismatch(
                "a Document requires Content-Type application/json".into(),
            )),
            Action::Put(value) => parse_fields(&value.data).map(Change::Put),
            Action::Patch(text) => parse_fields(text).map(Change::Patch),
            Action::Ops(text) => match crate::depth::parse::<Json>(text) {
                Ok(ops) if ops == json!({"restore": true}) => Ok(Change::Restore),
                Ok(ops) if ops == json!({"purge": true}) => Ok(Change::Purge),
                Ok(Json::Object(mut ops)) => {
                    take_oversized(&mut ops);
                    match ops.remove("merge") {
                        Some(Json::Object(fields)) if ops.is_empty() => {
                            extent::check_paths(path_bytes(&fields, 0), text)?;
                            Ok(Change::Merge(fields))
                        }
                        _ => Err(no_such_operation()),
                    }
                }
                _ => Err(no_such_operation()),
            },
            Action::Redis(_) | Action::Transfer(_) => Err(no_such_operation()),
            Action::Delete | Action::Check | Action::Touch | Action::Drop { .. } => {
                Err(mismatch(action, DataType::Document, "PATCH"))
            }
        }
    }

    fn current(slots: &[(Path, Slot)]) -> Cow<'_, [(Path, Slot)]> {
        lineage::belonging(slots)
    }

    fn change<S: ReadState>(keyed: &Keyed<'_, S>, change: &Change) -> Writes<S> {
        match (change, keyed.lens.level) {
            (Change::Put(fields), Level::FIRST) => level_one::put(keyed, fields),
            (Change::Patch(fields), Level::FIRST) => level_one::patch(keyed, fields),
            (Change::Put(fields), _) => edit::put(keyed, fields),
            (Change::Patch(fields), _) => edit::patch(keyed, fields),
            (Change::Merge(_), level) if level < Level::DOCUMENT_MERGES => {
                let problem = "the operation merge requires feature level 10";
                Err(Refusal::RegionTooOld.because(problem.into()).into())
            }
            (Change::Merge(fields), _) => edit::merge(keyed, fields),
            (_, level) if level < Level::FOURTH => Err(no_such_operation().into()),
            (Change::Restore, _) => soft::restore(keyed),
            (Change::Purge, _) => soft::purge(keyed),
        }
    }

    fn touch<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        edit::patch(keyed, &Fields::new())
    }

    fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        match keyed.lens.level {
            Level::FIRST => level_one::delete(keyed),
            _ if keyed.lens.spec.rules.has_soft_deletes => soft::delete(keyed),
            _ => edit::delete(keyed),
        }
    }

    fn lineage<S: ReadState>(
        keyed: &Keyed<'_, S>,
        writes: &[SlotWrite],
    ) -> Result<Option<Lineage>, Failure<S::Error>> {
        match keyed.lens.level {
            Level::FIRST => Ok(None),
            _ => lineage::after(keyed, writes).map(Some),
        }
    }

    fn is_present(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        view::root(slots).is_some_and(|slot| view::shows_object(lens, slot))
    }

    fn answer(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
        let slots = &lineage::belonging(slots);
        let mut text = String::new();
        write_object(&tree(slots), lens, &mut text);
        let keeps_object =
            |choice: &Choice<'_>| choice.shown.iter().any(|v| v.content == Content::Object);
        let kept = reached(lens, slots, keeps_object)
            .flat_map(|(path, choice)| fields::kept(&choice, || path.pointer()));
        Document::merged(lens, slots, text, kept.collect())
    }

    fn whole(lens: &Lens<'_>, slots: &[(Path, Slot)], value: Value) -> Sibling {
        let slots = &lineage::belonging(slots);
        let is_object =
            |choice: &Choice<'_>| choice.winner.is_some_and(|v| v.content == Content::Object);
        let seen = reached(lens, slots, is_object).filter_map(|(_, choice)| choice.winner);
        fields::newest(seen, slots, value)
    }
}

/// The whole document, a merge patch, or what follows a soft delete.
pub(super) enum Change {
    Put(Fields),
    Patch(Fields),
    /// A patch in which `null` is a value.
    Merge(Fields),
    Restore,
    Purge,
}

/// The value that a PUT or PATCH gives a field.
pub(crate) fn written_field(intent: &Intent, path: &Path) -> Option<Scalar> {
    let change = match intent.parsed.0.as_ref().and_then(|any| any.downcast_ref()) {
        Some(change) => change,
        None => &Document::parse(&intent.action).ok()?,
    };
    let (Change::Put(fields) | Change::Patch(fields) | Change::Merge(fields)) = change else {
        return None;
    };
    let mut names = path.segments().into_iter().flat_map(String::from_utf8);
    let first = fields.get(&names.next()?)?;
    Scalar::new(
        names
            .try_fold(first, |value, name| value.get(name))?
            .clone(),
    )
}

/// Whether an action is the operation `merge` of a Document.
#[must_use]
pub fn is_document_merge(action: &Action) -> bool {
    matches!(Document::parse(action), Ok(Change::Merge(_)))
}

fn no_such_operation() -> Rejection {
    mismatch(&Action::Ops(Bytes::new()), DataType::Document, "PATCH")
}

fn parse_fields(text: &[u8]) -> Result<Fields, Rejection> {
    let fields = parse_object(text)?;
    extent::check_paths(path_bytes(&fields, 0), text)?;
    Ok(fields)
}

/// What the policy chooses in each slot that lies below open slots only.
fn reached<'a>(
    lens: &Lens<'_>,
    slots: &'a [(Path, Slot)],
    is_open: impl Fn(&Choice<'_>) -> bool,
) -> impl Iterator<Item = (&'a Path, Choice<'a>)> {
    let mut closed: Option<&Path> = None;
    slots.iter().filter_map(move |(path, slot)| {
        if closed.is_some_and(|above| path.as_bytes().starts_with(above.as_bytes())) {
            return None;
        }
        let choice = choose(lens, slot);
        if !is_open(&choice) {
            closed = Some(path);
        }
        Some((path, choice))
    })
}

fn write_object(tree: &Node<'_>, lens: &Lens<'_>, out: &mut String) {
    let fields = tree.below.iter().filter_map(|(name, node)| {
        let winner = choose(lens, node.slot?).winner?;
        Some((name, node, winner))
    });
    write_fields(out, fields, |out, (name, node, winner)| {
        write_name(out, name);
        match &winner.content {
            Content::Value(value) => {
                out.push_str(std::str::from_utf8(&value.data).unwrap_or("null"));
            }
            Content::Object | Content::Tombstone => write_object(node, lens, out),
        }
    });
}

/// The bytes of the paths of an object's fields, at any depth below `above` bytes of names.
fn path_bytes(fields: &Fields, above: usize) -> usize {
    let paths = fields.iter().map(|(name, value)| {
        let path = above + name.len();
        let below = value.as_object();
        path + below.map_or(0, |fields| path_bytes(fields, path))
    });
    paths.sum()
}
