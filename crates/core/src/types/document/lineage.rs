//! Which stored versions belong to the document that stands.
//!
//! A delete leaves an object's fields where they are, since a concurrent update may keep all of them. They must not show
//! in another object that was made at the same path. So a mark names the births of its object, and a field belongs to
//! an object when its writer's region knew one of them. See docs/develop/merging.md, "Documents".

use std::borrow::Cow;

use crate::content::Content;
use crate::deleted_fields::least_deleted;
use crate::entry::SlotWrite;
use crate::level::Level;
use crate::path::Path;
use crate::provenance::{Births, Creation, Lineage};
use crate::slot::{Slot, Version, current};
use crate::state::ReadState;
use crate::view;
use crate::writer::{Failure, Keyed};

/// A key's slots without the versions that lie below an object to which they do not belong.
pub(crate) fn belonging(slots: &[(Path, Slot)]) -> Cow<'_, [(Path, Slot)]> {
    let mut left = Cow::Borrowed(slots);
    let mut above: Vec<(&Path, Births)> = Vec::new();
    for (i, (path, slot)) in slots.iter().enumerate() {
        while above
            .pop_if(|(object, _)| !path.as_bytes().starts_with(object.as_bytes()))
            .is_some()
        {}
        let parent = above.last().map(|(_, births)| births);
        if parent.is_some_and(Births::is_empty) {
            continue; // no reader gets here
        }
        if members(slot, parent).count() < slot.siblings.len() {
            left.to_mut()[i].1.siblings = members(slot, parent).cloned().collect();
        }
        above.push((path, births_of(members(slot, parent))));
    }
    left
}

/// The siblings that belong to the object above their slot; the root has none above it.
pub(crate) fn members<'a>(
    slot: &'a Slot,
    parent: Option<&'a Births>,
) -> impl Iterator<Item = &'a Version> {
    let belongs = move |v: &&Version| parent.is_none_or(|births| v.provenance.belongs_to(births));
    // The fields of a retracted or outlived creation, of any level, must not hide those of the object that is shown.
    least_deleted(current(slot.siblings.iter().filter(belongs)))
}

/// The births of the object that the marks among these versions stand for.
pub(crate) fn births_of<'a>(versions: impl IntoIterator<Item = &'a Version>) -> Births {
    let marks = versions
        .into_iter()
        .filter(|v| v.content == Content::Object);
    let births = marks.flat_map(|mark| {
        let unrecorded = (mark.provenance.level == Level::FIRST).then_some(Births::UNRECORDED);
        mark.provenance.births.iter().chain(unrecorded)
    });
    births.collect()
}

/// All that the region knows of the document. Every write leaves a version in the root slot, so it is all there.
pub(super) fn of_root(root: &Slot) -> Lineage {
    let mut all = Lineage::default();
    for one in root.siblings.iter().flat_map(|v| &v.provenance.lineage) {
        all.known.merge(&one.known);
        all.creation = all.creation.max(one.creation);
    }
    all
}

/// The same with what these writes add.
pub(super) fn after<S: ReadState>(
    keyed: &Keyed<'_, S>,
    writes: &[SlotWrite],
) -> Result<Lineage, Failure<S::Error>> {
    let mut lineage = of_root(&keyed.slot(&Path::root())?);
    let entry = keyed.entry;
    let makes_object = |write: &SlotWrite| match write {
        SlotWrite::Assign { births, .. } => births.iter().any(|birth| birth == entry.dot),
        _ => false,
    };
    if writes.iter().any(makes_object) {
        lineage.known.raise(entry.dot);
        if keyed.is_exclusive {
            lineage.creation = Some(Creation {
                number: lineage
                    .creation
                    .map_or(1, |last| last.number.saturating_add(1)),
                priority: view::priority(&keyed.lens, entry.dot.replica),
                written: entry.written.unwrap_or(entry.time),
                replica: entry.dot.replica,
            });
        }
    }
    Ok(lineage)
}
