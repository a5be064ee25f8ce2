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
use crate::lifetime::ExpiringRoot;
use crate::path::Path;
use crate::provenance::{Births, Creation, Lineage};
use crate::slot::{Slot, Version, current};
use crate::state::ReadState;
use crate::view;
use crate::writer::{Failure, Keyed};

/// The object above a slot.
pub(crate) struct Parent {
    pub(crate) births: Births,
    /// Whether fields of a greater creation hide this object's fields even if they do not belong to it. That is the rule of level 9.
    /// It ends once level 10 has changed the root, because such a creation may then be retracted or outlived.
    pub(super) has_rivals: bool,
}

impl Parent {
    /// The object in a slot. This depends only on slots, so raising the level changes no index.
    pub(crate) fn of(slot: &Slot, above: Option<&Parent>) -> Parent {
        let is_old =
            |v: &Version| v.provenance.level < Level::LIFETIMES && v.provenance.retracted.is_none();
        Parent {
            births: births_of(members(slot, above)),
            has_rivals: above.map_or_else(
                || slot.siblings.iter().all(is_old),
                |object| object.has_rivals,
            ),
        }
    }
}

/// A key's slots without the versions that lie below an object to which they do not belong.
pub(crate) fn belonging(slots: &[(Path, Slot)]) -> Cow<'_, [(Path, Slot)]> {
    let mut left = Cow::Borrowed(slots);
    let mut above: Vec<(&Path, Parent)> = Vec::new();
    for (i, (path, slot)) in slots.iter().enumerate() {
        while above
            .pop_if(|(object, _)| !path.as_bytes().starts_with(object.as_bytes()))
            .is_some()
        {}
        let parent = above.last().map(|(_, object)| object);
        if parent.is_some_and(|object| object.births.is_empty()) {
            continue; // no reader gets here
        }
        if members(slot, parent).count() < slot.siblings.len() {
            left.to_mut()[i].1.siblings = members(slot, parent).cloned().collect();
        }
        above.push((path, Parent::of(slot, parent)));
    }
    left
}

/// The siblings that belong to the object above their slot; the root has none above it.
pub(crate) fn members<'a>(
    slot: &'a Slot,
    parent: Option<&'a Parent>,
) -> impl Iterator<Item = &'a Version> {
    let belongs =
        move |v: &&Version| parent.is_none_or(|object| v.provenance.belongs_to(&object.births));
    let has_rivals = parent.is_some_and(|object| object.has_rivals);
    let competes = move |v: &&Version| has_rivals || belongs(v);
    least_deleted(current(slot.siblings.iter().filter(competes)).filter(belongs))
}

/// The births of the object that the marks among these versions stand for.
pub(super) fn births_of<'a>(versions: impl IntoIterator<Item = &'a Version>) -> Births {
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
    all.add_expired(root.removed_roots());
    all
}

/// The same for the delete of a Document that has expired.
pub(super) fn of_expired(root: &Slot) -> Lineage {
    let mut all = of_root(root);
    let versions = root
        .visible()
        .filter(|v| v.provenance.level >= Level::LIFETIMES);
    all.add_expired(versions.filter_map(ExpiringRoot::of).collect());
    all
}

/// [`of_root`] with what these writes add.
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
    // A write to a Document starts at the root.
    if let Some(SlotWrite::Assign {
        content: Content::Object,
        clear,
        births,
        ..
    }) = writes.first()
    {
        let is_cleared = *clear && !keyed.narrowed;
        lineage
            .expired
            .retain(|root| !is_cleared && !root.is_adopted_by(births));
    }
    Ok(lineage)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::provenance::Provenance;
    use crate::slot::ConflictMark;
    use crate::{Dot, ReplicaId, Timestamp};

    /// An object of an exclusive creation that knew no other.
    fn object(number: u64, level: Level) -> Version {
        let (replica, written) = (ReplicaId(number), Timestamp(number));
        let dot = Dot::new(replica, 1);
        let mut lineage = Lineage::default();
        lineage.known.raise(dot);
        lineage.creation = Some(Creation {
            number,
            priority: 0,
            written,
            replica,
        });
        Version {
            dot,
            time: written,
            content: Content::Object,
            creates: true,
            provenance: Provenance {
                level,
                lineage: Some(Arc::new(lineage)),
                births: Births::from_iter([dot]),
                ..Provenance::default()
            },
            conflict: ConflictMark::default(),
        }
    }

    #[test]
    fn a_rival_hides_a_field_only_below_a_root_of_level_nine() {
        let slot = |siblings: Vec<Version>| Slot {
            siblings,
            ..Slot::default()
        };
        let inner = slot(vec![object(1, Level::NINTH)]);
        let field = slot(vec![object(1, Level::NINTH), object(2, Level::NINTH)]);
        for (level, shown) in [(Level::NINTH, 0_usize), (Level::TENTH, 1)] {
            let root = Parent::of(&slot(vec![object(1, level)]), None);
            let nested = Parent::of(&inner, Some(&root));
            assert_eq!(members(&field, Some(&root)).count(), shown);
            assert_eq!(members(&field, Some(&nested)).count(), shown);
        }
    }
}
