//! Keeps the fields of a deleted object from winning against concurrent writes.
//!
//! A delete leaves an object's fields stored, because a concurrent update may keep the whole object. Each version counts
//! the deletes that have seen it, and only the siblings with the lowest count are shown. A flag would not suffice: a
//! second delete would make the hidden and the shown version equal again. A delete counts only in its causal past, so
//! the counts do not depend on arrival order.

use crate::content::Content;
use crate::entry::{Operation, SlotWrite};
use crate::ids::Dot;
use crate::slot::Version;
use crate::state::WriteState;

/// Deletes count only in this many operations at the start of an entry, because rewritten fields stay in memory until the commit.
/// A budget of bytes would depend on arrival order. Changing this value requires a new level.
pub(crate) const OPERATIONS_MAX: usize = 16;

/// Counts a delete in each observed version below the objects that an operation deletes or replaces with a value.
pub(crate) fn count<S: WriteState>(
    state: &mut S,
    operation: &Operation,
    has_seen: impl Fn(Dot) -> bool,
) -> Result<(), S::Error> {
    for write in operation
        .writes
        .iter()
        .filter(|write| removes_object(write))
    {
        for (path, mut slot) in state.below(&operation.slot(write.path()))? {
            let mut is_changed = false;
            for version in slot.siblings.iter_mut().filter(|v| has_seen(v.dot)) {
                version.provenance.deletes = version.provenance.deletes.saturating_add(1);
                is_changed = true;
            }
            if is_changed {
                state.put_slot(&operation.slot(&path), slot);
            }
        }
        state.end_operation();
    }
    Ok(())
}

/// The versions that the fewest deletes have seen. A mark never hides another mark, because no ledger row would record that.
pub(crate) fn least_deleted<'a>(
    versions: impl Iterator<Item = &'a Version> + Clone,
) -> impl Iterator<Item = &'a Version> {
    let is_mark = |v: &Version| v.content == Content::Object;
    let ranks = versions
        .clone()
        .map(|v| (v.provenance.deletes, !is_mark(v)));
    let (fewest, hides_marks) = ranks.min().unwrap_or_default();
    versions.filter(move |v| v.provenance.deletes == fewest || (is_mark(v) && !hides_marks))
}

fn removes_object(write: &SlotWrite) -> bool {
    matches!(write, SlotWrite::Assign { content, births, .. } if *content != Content::Object && !births.is_empty())
}
