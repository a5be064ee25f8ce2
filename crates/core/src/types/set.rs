//! Sets: a slot per element, marked by every add. A remove takes the marks that it has seen, so an add
//! concurrent with it survives (observed-remove set, Shapiro et al. 2011). Nothing is ever lost, so a set
//! has no ledger rows. An empty set is absent.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value as Json;

use super::bulk::BulkDrop;
use super::element;
use super::parse::{Fields, elements, operations, unknown};
use super::rules::Rules;
use super::written::{self, Steps};
use crate::collection::DataType;
use crate::content::Value;
use crate::entry::SlotWrite;
use crate::extent::{Extent, READ_WORK};
use crate::intent::Action;
use crate::level::Level;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::state::ReadState;
use crate::view::{Answer, Lens, below_root};
use crate::writer::{Keyed, Writes};
use crate::{Dot, Operation};

pub(super) struct Set;

impl Rules for Set {
    type Change = SetOps;
    const IS_ONE_SLOT: bool = false;
    const MERGES: bool = true;
    const HAS_EXPIRY_MARKS: bool = true;
    const HAS_ELEMENTS: bool = true;

    fn parse(action: &Action) -> Result<SetOps, Rejection> {
        set_ops(operations(action, DataType::Set)?.0)
    }

    fn change<S: ReadState>(keyed: &Keyed<'_, S>, ops: &SetOps) -> Writes<S> {
        change(keyed, &Path::root(), &ops.add, &ops.remove)
    }

    fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        clear(keyed, &Path::root(), keyed.extent)
    }

    fn describe(operation: &Arc<Operation>, dot: Dot) -> Steps {
        written::of_slots(operation, dot, |_| String::new())
    }

    fn is_present(_: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        below_root(slots)
            .iter()
            .any(|(_, slot)| slot.has_live_sibling())
    }

    fn answer(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
        let marks = below_root(slots)
            .iter()
            .map(|(path, slot)| (path.as_bytes(), slot));
        Answer::One(Value::json(element::list(marks, lens.level)))
    }
}

/// Elements to add and to remove.
#[derive(Debug, PartialEq)]
pub(super) struct SetOps {
    pub(super) add: Vec<Json>,
    pub(super) remove: Vec<Json>,
}

fn set_ops(fields: Fields) -> Result<SetOps, Rejection> {
    let (mut add, mut remove) = (Vec::new(), Vec::new());
    for (name, argument) in fields {
        match name.as_str() {
            "add" => add = elements(&name, argument)?,
            "remove" => remove = elements(&name, argument)?,
            other => return Err(unknown(other, DataType::Set, "add, remove")),
        }
    }
    check_disjoint(&add, &remove)?;
    Ok(SetOps { add, remove })
}

pub(super) fn check_disjoint(added: &[Json], removed: &[Json]) -> Result<(), Rejection> {
    if removed.is_empty() {
        return Ok(());
    }
    // At every level: `1.0` may go and `1` come in one write, and the element stays.
    let canonical = |e| element::text(e, Level::FIRST);
    let removed: BTreeSet<String> = removed.iter().map(canonical).collect();
    match added.iter().map(canonical).find(|e| removed.contains(e)) {
        Some(both) => Err(Rejection::InvalidValue(format!(
            "{both} is both added and removed"
        ))),
        None => Ok(()),
    }
}

/// Adds and removes elements of the set at `path`.
pub(super) fn change<S: ReadState>(
    keyed: &Keyed<'_, S>,
    path: &Path,
    add: &[Json],
    remove: &[Json],
) -> Writes<S> {
    let mut writes = Vec::with_capacity(add.len() + remove.len());
    let level = keyed.lens.level;
    for text in remove.iter().flat_map(|e| element::spellings(e, level)) {
        let path = path.child(text.as_bytes());
        keyed.extent.spend(READ_WORK);
        if keyed.sees_live(&keyed.slot(&path)?) {
            writes.push(SlotWrite::Drop { path });
        }
    }
    writes.extend(add.iter().map(|e| SlotWrite::Mark {
        path: path.child(element::text(e, level).as_bytes()),
    }));
    Ok(writes)
}

/// Removes all elements seen in the set at `path`. The memory that `earlier` holds counts toward the allowance.
pub(super) fn clear<S: ReadState>(
    keyed: &Keyed<'_, S>,
    path: &Path,
    earlier: &Extent,
) -> Writes<S> {
    let mut writes = Vec::new();
    let mut bulk = BulkDrop::new(keyed.entry.level, keyed.state.bulk_deletes_min());
    let (total, mut fits) = (earlier.for_removals(), Ok::<(), Rejection>(()));
    keyed.each_below(path, &mut |path, slot| {
        if fits.is_ok() && keyed.sees_live(&slot) && !bulk.absorbs(&path, &slot) {
            fits = total.add_path(&path);
            writes.push(SlotWrite::Drop { path });
        }
    })?;
    fits?;
    bulk.finish(path.clone(), &mut writes);
    Ok(writes)
}
