//! Keeps the fields of a deleted object from winning against concurrent writes.
//!
//! A delete leaves an object's fields stored, because a concurrent update may keep the whole object. Each version counts
//! the deletes that have seen it, and only the siblings with the lowest count are shown. A flag would not suffice: a
//! second delete would make the hidden and the shown version equal again. A delete counts only in its causal past, so
//! the counts do not depend on arrival order.
//!
//! Counting rewrites the fields. The origin therefore asks for it only if a write can still be concurrent with one of them, and
//! [slices](crate::apply::Slice) do it for large objects.

use crate::apply::{Effect, EntryWrite, NewSlice, PATH_OVERHEAD_BYTES, Survivors, slot_to_change};
use crate::content::Content;
use crate::entry::{Entry, Operation};
use crate::extent::write_work;
use crate::level::Level;
use crate::path::Path;
use crate::slot::{Slot, Version};
use crate::state::{ReadState, SlotName, SlotPage, WriteState};
use crate::version_vector::VersionVector;

/// Of the objects that one slice names. Stored bytes depend on this number.
const SLICE_BYTES: usize = 2048;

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
            if !is_stable || operation.context.is_some() {
                operation.merging.counts_deletes = true;
                break;
            }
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
            count_operation(state, EntryWrite { entry, operation })?;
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

/// Counts the deletes of those `objects` that enclose a slot. Returns whether the slot has changed.
pub(crate) fn count_in(
    write: EntryWrite<'_>,
    objects: &[Path],
    path: &Path,
    slot: &mut Slot,
) -> bool {
    let deletes = objects.iter().filter(|object| encloses(object, path));
    let deletes = u32::try_from(deletes.count()).unwrap_or(u32::MAX);
    let mut has_changed = false;
    for version in &mut slot.siblings {
        if deletes > 0 && write.has_seen(version.dot) {
            version.provenance.deletes = version.provenance.deletes.saturating_add(deletes);
            has_changed = true;
        }
    }
    has_changed
}

fn count_operation<S: WriteState>(state: &mut S, write: EntryWrite<'_>) -> Result<(), S::Error> {
    let (mut objects, mut room) = (deleted_objects(write.operation), write.room(state));
    for position in 0..objects.len() {
        let at: SlotName = write.operation.slot(&objects[position]);
        let page: SlotPage = state.page_below(&at, None)?;
        if room.is_exceeded_by(state, &at, &page)? && state.may_defer(write)? {
            objects[position..].sort_unstable();
            let mut slices = slices(write, &objects[position..]);
            return state.defer(write, &mut slices, Survivors::new(false));
        }
        count_below(state, write, &at, page)?;
    }
    Ok(())
}

/// `page` is the first one below the object `at`.
fn count_below<S: WriteState>(
    state: &mut S,
    write: EntryWrite<'_>,
    at: &SlotName,
    mut page: SlotPage,
) -> Result<(), S::Error> {
    loop {
        state.spend(write_work(write.operation, page.slots.len()));
        for (path, slot) in page.slots {
            if slot.siblings.iter().any(|v| write.has_seen(v.dot)) {
                let field: SlotName = at.at(path);
                let mut slot: Slot = slot_to_change(state, &field, slot)?;
                count_in(
                    write,
                    std::slice::from_ref(&at.path),
                    &field.path,
                    &mut slot,
                );
                state.put_slot(&field, slot);
                state.release_memory()?;
            }
        }
        let Some(after) = page.next else {
            return Ok(());
        };
        page = state.page_below(at, Some(&after))?;
    }
}

/// The slices that count the deletes of these sorted objects.
fn slices(write: EntryWrite<'_>, mut objects: &[Path]) -> impl Iterator<Item = NewSlice> {
    std::iter::from_fn(move || {
        let first: &Path = objects.first()?;
        let (mut named, mut last, mut bytes) = (Vec::<Path>::new(), first, 0_usize);
        while bytes < SLICE_BYTES
            && let Some(object) = objects.split_off_first()
        {
            if !encloses(last, object) {
                last = object;
            }
            bytes += PATH_OVERHEAD_BYTES + object.as_bytes().len();
            named.push(object.clone());
        }
        Some(write.slice(first.clone(), last.clone(), Effect::Count(named)))
    })
}

fn encloses(object: &Path, path: &Path) -> bool {
    path != object && path.as_bytes().starts_with(object.as_bytes())
}

/// The objects that an operation deletes, or replaces with a value.
fn deleted_objects(operation: &Operation) -> Vec<Path> {
    if operation.lineage.is_none() {
        return Vec::new();
    }
    let deletes = operation.writes.object_deletes();
    deletes.map(|write| write.path().clone()).collect()
}
