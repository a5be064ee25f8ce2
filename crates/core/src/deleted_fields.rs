//! Keeps the fields of a deleted object from winning against concurrent writes.
//!
//! A delete leaves an object's fields stored, because a concurrent update may keep the whole object. Each version counts
//! the deletes that have seen it, and only the siblings with the lowest count are shown. A flag would not suffice: a
//! second delete would make the hidden and the shown version equal again. A delete counts only in its causal past, so
//! the counts do not depend on arrival order.
//!
//! Counting rewrites the fields. The origin therefore asks for it only if a write can still be concurrent with one of them.

use crate::content::Content;
use crate::entry::{Entry, Operation};
use crate::extent::write_work;
use crate::level::Level;
use crate::path::Path;
use crate::slot::Version;
use crate::state::{ReadState, WriteState};
use crate::version_vector::VersionVector;

/// Chooses the deletes to count, at the origin of an entry whose slots are written. Every future write has seen `stable`.
/// Without such a vector, all deletes are counted.
///
/// # Errors
/// When the state cannot be read.
pub fn choose<S: ReadState>(
    state: &S,
    entry: &mut Entry,
    stable: Option<&VersionVector>,
) -> Result<(), S::Error> {
    if entry.level < Level::DELETED_FIELDS {
        return Ok(());
    }
    for operation in &mut entry.operations {
        for path in deleted_objects(operation) {
            // Each write to a field has also written the object's slot.
            let slot = state.slot(&operation.slot(&path))?;
            let is_stable =
                stable.is_some_and(|stable| slot.history.iter().all(|end| stable.covers(end.last)));
            operation.merging.counts_deletes |= !is_stable || operation.context.is_some();
        }
    }
    Ok(())
}

/// Counts the chosen deletes. This follows all slot writes, because [`Entry::settle`] can move a delete ahead of the fields
/// that the same entry wrote before it.
///
/// # Errors
/// When the state cannot be read.
pub fn count<S: WriteState>(state: &mut S, entry: &Entry) -> Result<(), S::Error> {
    for operation in &entry.operations {
        if operation.merging.counts_deletes && !state.is_void(entry, operation) {
            for path in deleted_objects(operation) {
                count_below(state, entry, operation, &path)?;
            }
        }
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

fn count_below<S: WriteState>(
    state: &mut S,
    entry: &Entry,
    operation: &Operation,
    object: &Path,
) -> Result<(), S::Error> {
    let context = operation.context.as_ref().unwrap_or(&entry.dependencies);
    let is_seen = |v: &Version| v.dot == entry.version_dot() || context.covers(v.dot);
    let (at, mut after) = (operation.slot(object), None::<Path>);
    loop {
        let page = state.page_below(&at, after.as_ref())?;
        state.spend(write_work(operation, page.slots.len()));
        for (path, mut slot) in page.slots {
            if slot.siblings.iter().any(is_seen) {
                for version in &mut slot.siblings {
                    version.provenance.deletes = version
                        .provenance
                        .deletes
                        .saturating_add(u32::from(is_seen(version)));
                }
                state.put_slot(&operation.slot(&path), slot);
                state.release_memory()?;
            }
        }
        if page.next.is_none() {
            return Ok(());
        }
        after = page.next;
    }
}

/// The objects that an operation deletes, or replaces with a value.
fn deleted_objects(operation: &Operation) -> Vec<Path> {
    if operation.lineage.is_none() {
        return Vec::new();
    }
    let deletes = operation.writes.object_deletes();
    deletes.map(|write| write.path().clone()).collect()
}
