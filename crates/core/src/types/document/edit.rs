//! The slot writes of a PUT, PATCH or DELETE of a Document.
//!
//! A PUT writes only what differs from what its writer saw. A delete, or a value in place of an object, hides the fields
//! below and leaves them stored. Only a new object clears what was there before it.

use std::borrow::Cow;

use serde_json::Value as Json;

use super::lineage::{self, Parent, births_of, members};
use crate::abridged::is_same;
use crate::collection::{Policy, UpdateDelete};
use crate::content::{Content, Value};
use crate::entry::SlotWrite;
use crate::extent::{Extent, Removals};
use crate::level::Level;
use crate::path::{Path, read_segment};
use crate::provenance::{Births, Keeps};
use crate::slot::{Slot, Version};
use crate::state::ReadState;
use crate::summary::Summary;
use crate::types::parse::{Fields, json_content};
use crate::view;
use crate::writer::{Failure, Keyed, Writes};

/// The bytes of slots that a PUT keeps in memory, for each element of the bulk threshold. No result depends on them.
const KEPT_BYTES_PER_ELEMENT: usize = 8 << 10;
/// About the memory of a decoded slot, beside its path and values.
const SLOT_BYTES: usize = 512;

type Slots = Vec<(Path, Slot)>;

/// The slots that a PUT has in memory, in path order.
enum Loaded {
    All(Slots),
    /// Some tombstones are missing.
    Removable(Slots),
    Nothing,
}

/// Makes the document equal to `fields`.
pub(super) fn put<S: ReadState>(keyed: &Keyed<'_, S>, fields: &Fields) -> Writes<S> {
    let is_new = keyed.slot(&Path::root())?.siblings.is_empty();
    let (stored, summary): (Loaded, Option<Summary>) = if is_new {
        (Loaded::All(Vec::new()), None)
    } else if let Some(summary) = keyed.summary(false)? {
        (Loaded::Nothing, Some(summary))
    } else {
        (load_if_small(keyed)?, None)
    };
    let mut edit = Edit::new(keyed);
    match &stored {
        Loaded::All(slots) => edit.whole = Some(slots.as_slice()),
        Loaded::Removable(slots) => edit.removable = Some(slots.as_slice()),
        Loaded::Nothing => {}
    }
    edit.seeks = summary.is_some_and(Summary::has_large_values);
    (edit.is_put, edit.stores_null) = (true, true);
    edit.object(&edit.field(Path::root(), None)?, fields)?;
    keyed.removals.set(edit.removals);
    Ok(edit.writes)
}

/// Changes the fields that the merge patch names (RFC 7396), and only those.
pub(super) fn patch<S: ReadState>(keyed: &Keyed<'_, S>, fields: &Fields) -> Writes<S> {
    let mut edit = Edit::new(keyed);
    edit.object(&edit.field(Path::root(), None)?, fields)?;
    Ok(edit.writes)
}

/// Like [`patch`], but stores `null`.
pub(super) fn merge<S: ReadState>(keyed: &Keyed<'_, S>, fields: &Fields) -> Writes<S> {
    let mut edit = Edit::new(keyed);
    edit.stores_null = true;
    edit.object(&edit.field(Path::root(), None)?, fields)?;
    Ok(edit.writes)
}

/// Puts a tombstone at the root.
pub(super) fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
    let mut edit = Edit::new(keyed);
    edit.remove(&edit.field(Path::root(), None)?)?;
    Ok(edit.writes)
}

struct Edit<'a, S> {
    keyed: &'a Keyed<'a, S>,
    is_put: bool,
    /// All slots in path order, if a PUT has loaded them.
    whole: Option<&'a [(Path, Slot)]>,
    /// Otherwise at least those that it could remove, if they are few.
    removable: Option<&'a [(Path, Slot)]>,
    /// Whether a PUT finds fields one by one, which skips the contents of deleted objects.
    seeks: bool,
    /// Otherwise `null` removes a field.
    stores_null: bool,
    writes: Vec<SlotWrite>,
    removals: Removals,
    removed: Extent,
}

/// A slot, and the object that it is written in.
struct Field<'a> {
    path: Path,
    slot: Cow<'a, Slot>,
    parent: Option<&'a Parent>,
}

impl Field<'_> {
    fn versions(&self) -> impl Iterator<Item = &Version> {
        members(&self.slot, self.parent)
    }
}

impl<'a, S: ReadState> Edit<'a, S> {
    fn new(keyed: &'a Keyed<'a, S>) -> Self {
        Edit {
            keyed,
            is_put: false,
            whole: None,
            removable: None,
            seeks: false,
            stores_null: false,
            writes: Vec::new(),
            removals: Removals::new(keyed.entry.level, keyed.state.bulk_deletes_min()),
            removed: keyed.extent.for_removals(),
        }
    }

    fn field<'f>(
        &self,
        path: Path,
        parent: Option<&'f Parent>,
    ) -> Result<Field<'f>, Failure<S::Error>>
    where
        'a: 'f,
    {
        let slot = match self.whole {
            Some(slots) => {
                let found = slots.binary_search_by(|(other, _)| other.cmp(&path));
                found.map_or_else(|_| Cow::default(), |at| Cow::Borrowed(&slots[at].1))
            }
            None => Cow::Owned(self.keyed.slot(&path)?),
        };
        Ok(Field { path, slot, parent })
    }

    fn object(&mut self, field: &Field<'_>, wanted: &Fields) -> Result<(), Failure<S::Error>> {
        let winner = view::choose_among(&self.keyed.lens, field.versions()).winner;
        let is_shown =
            winner.is_some_and(|v| v.content == Content::Object) && !self.has_removed(field);
        let births = if is_shown {
            births_of(field.versions())
        } else {
            self.replaced_unseen(field)?
        };
        if births.is_empty() {
            let clear = !field.slot.siblings.is_empty();
            self.create(&field.path, wanted, clear, !self.sees_live(field));
            return Ok(());
        }
        self.assign(field, Content::Object, births.clone());
        let marked = self.writes.len();
        let parent = Parent {
            births,
            has_rivals: self.keyed.entry.level < Level::LIFETIMES,
        };
        self.fill(&field.path, &parent, wanted)?;
        let is_unchanged = self.is_put
            && self.writes.len() == marked
            && is_shown
            && !self.settles(field)
            && parent.births.iter().any(|birth| self.keyed.has_seen(birth));
        // A PUT that changes nothing still says that the document is there.
        if is_unchanged && !field.path.is_root() {
            self.writes.pop();
        }
        Ok(())
    }

    /// Whether an earlier operation of this entry has deleted the object, or replaced it with a value. The next version overwrites
    /// that one, so continuing an object that won against it would undo the removal without a ledger row.
    fn has_removed(&self, field: &Field<'_>) -> bool {
        let entry = self.keyed.entry;
        let is_removal = |v: &Version| v.dot == entry.dot && v.content != Content::Object;
        entry.level >= Level::DELETED_FIELDS && field.slot.siblings.iter().any(is_removal)
    }

    /// Writes into an object that is there.
    fn fill(
        &mut self,
        path: &Path,
        parent: &Parent,
        wanted: &Fields,
    ) -> Result<(), Failure<S::Error>> {
        if self.is_put {
            self.remove_left_out(path, parent, wanted)?;
        }
        for (name, value) in wanted {
            let field = self.field(path.child(name.as_bytes()), Some(parent))?;
            match value {
                Json::Object(inner) => self.object(&field, inner)?,
                Json::Null if !self.stores_null => self.remove(&field)?,
                leaf => {
                    let value = Value::json(leaf.to_string());
                    if !self.is_put || self.settles(&field) || !self.saw(&field, &value)? {
                        self.assign(&field, Content::Value(value), births_of(field.versions()));
                    }
                }
            }
        }
        Ok(())
    }

    /// Removes the stored fields of the object at `path` that `wanted` does not have.
    fn remove_left_out(
        &mut self,
        path: &Path,
        parent: &Parent,
        wanted: &Fields,
    ) -> Result<(), Failure<S::Error>> {
        let (keyed, loaded, first) = (self.keyed, self.whole.or(self.removable), self.writes.len());
        let (guarded, seeks) = (keyed.lens.spec.guarded_field(), self.seeks);
        let mut remove_among = |slots: &[(Path, Slot)]| -> Result<(), Failure<S::Error>> {
            for (field, slot) in left_out(slots, path, wanted) {
                let start = self.writes.len();
                self.remove(&Field {
                    path: field.clone(),
                    slot: Cow::Borrowed(slot),
                    parent: Some(parent),
                })?;
                // Later steps look in `writes` for a change of this object, and for a write that hides the guarded field.
                if start > first
                    && guarded.is_none_or(|it| !it.as_bytes().starts_with(field.as_bytes()))
                {
                    self.removals
                        .take_excess(&mut self.writes, start, &self.removed)?;
                }
            }
            Ok(())
        };
        if let Some(slots) = loaded {
            return remove_among(slots);
        }
        // `put` has already counted these slots as work.
        let (at, mut after) = (keyed.name(path), None::<Path>);
        loop {
            let page = if seeks {
                keyed.state.next_below(&at, after.as_ref().unwrap_or(path))
            } else {
                keyed.state.page_below(&at, after.as_ref())
            };
            let page = page.map_err(Failure::State)?;
            remove_among(page.slots.as_slice())?;
            let Some(next) = page.next else {
                return Ok(());
            };
            after = Some(end_of_field(path, next));
        }
    }

    /// Makes a new object.
    fn create(&mut self, path: &Path, wanted: &Fields, clear: bool, creates: bool) {
        self.writes.push(SlotWrite::Assign {
            path: path.clone(),
            content: Content::Object,
            clear,
            creates,
            births: Births::from_iter([self.keyed.entry.dot]),
            keeps: Keeps::Nothing,
        });
        for (name, value) in wanted {
            let path = path.child(name.as_bytes());
            match value {
                Json::Object(inner) => self.create(&path, inner, false, true),
                Json::Null if !self.stores_null => {}
                leaf => self.writes.push(self.keyed.assign(
                    path,
                    &Slot::default(),
                    json_content(leaf),
                )),
            }
        }
    }

    fn remove(&mut self, field: &Field<'_>) -> Result<(), Failure<S::Error>> {
        let births = births_of(field.versions());
        let settles = !field.path.is_root() && self.settles(field);
        if self.sees_live(field) || settles || (!births.is_empty() && self.sees_below(field)?) {
            self.assign(field, Content::Tombstone, births);
        }
        Ok(())
    }

    fn assign(&mut self, field: &Field<'_>, content: Content, births: Births) {
        self.writes.push(SlotWrite::Assign {
            path: field.path.clone(),
            content,
            clear: false,
            creates: !self.sees_live(field),
            births,
            keeps: Keeps::Nothing,
        });
    }

    /// The births of an object that the writer has read, and that was deleted or replaced since: its write is concurrent
    /// with that, as if it came from another region.
    fn replaced_unseen(&self, field: &Field<'_>) -> Result<Births, Failure<S::Error>> {
        if self.keyed.is_exclusive || self.seen(field).any(|v| v.content != Content::Object) {
            return Ok(Births::default());
        }
        let births = field.versions().flat_map(|v| v.provenance.births.iter());
        let births: Births = births.filter(|birth| self.keyed.has_seen(*birth)).collect();
        let was_read = !births.is_empty() && self.sees_below(field)?;
        Ok(if was_read { births } else { Births::default() })
    }

    /// Whether the writer was shown this value there.
    fn saw(&self, field: &Field<'_>, value: &Value) -> Result<bool, Failure<S::Error>> {
        if self.seen(field).next().is_none() {
            return Ok(field.versions().next().is_some() && self.saw_replaced(field, value)?);
        }
        let winner = view::choose_among(&self.keyed.lens, self.seen(field)).winner;
        Ok(winner
            .is_some_and(|v| matches!(&v.content, Content::Value(shown) if is_same(shown, value))))
    }

    /// The same of a field that one write has changed since the writer read it. Only what a lone version has replaced is
    /// certain to be in history, and pruning must not change an outcome. In doubt the field is written, and gets a row:
    /// also if it was in conflict, or an object was made since, which may have cleared it.
    fn saw_replaced(&self, field: &Field<'_>, value: &Value) -> Result<bool, Failure<S::Error>> {
        let [only] = &field.slot.siblings[..] else {
            return Ok(false);
        };
        let Keyed { state, context, .. } = self.keyed;
        let at = self.keyed.name(&field.path);
        let mut read = Vec::new();
        for end in &field.slot.history {
            let seqs = (end.first, context.get(end.last.replica));
            if seqs.0 <= seqs.1 {
                let scan = state.history(&at, &field.slot, *end, seqs, true, &mut |past| {
                    let stood = past.by == only.dot;
                    read.extend(stood.then_some(past));
                    stood
                });
                scan.map_err(Failure::State)?;
            }
        }
        let now = lineage::of_root(&self.field(Path::root(), None)?.slot);
        let digest = Some(value.digest());
        Ok(!read.is_empty()
            && (read.len() == 1 || !self.keyed.lens.merges_changes())
            && read.iter().all(|past| {
                past.digest == digest
                    && past.conflict.partner.is_none()
                    && past.provenance.lineage.as_deref() == Some(&now)
            }))
    }

    /// Whether the slot may hold a conflict that only a write resolves.
    fn settles(&self, field: &Field<'_>) -> bool {
        let spec = self.keyed.lens.spec;
        let keeps = spec.policy == Policy::KeepSiblings
            || spec.rules.merge.is_some()
            || spec.update_delete == UpdateDelete::KeepBoth;
        let is_in_conflict =
            |v: &Version| v.conflict.partner.is_some() && self.keyed.has_seen(v.dot);
        // Equal versions have no conflict, and a function may have shown something else.
        let is_merged = self.keyed.lens.merges_changes()
            && (self.seen(field).filter(|v| v.comparable_value().is_some())).count() > 1;
        is_merged || keeps && field.slot.siblings.iter().any(is_in_conflict)
    }

    fn seen<'f>(&'f self, field: &'f Field<'_>) -> impl Iterator<Item = &'f Version> {
        field.versions().filter(|v| self.keyed.has_seen(v.dot))
    }

    fn sees_live(&self, field: &Field<'_>) -> bool {
        self.seen(field).any(|v| v.content.is_live())
    }

    fn sees_below(&self, field: &Field<'_>) -> Result<bool, Failure<S::Error>> {
        self.keyed
            .any_below(&field.path, |slot| self.keyed.sees_live(slot))
    }
}

/// Reads all slots of the key, and returns them unless they take too much memory.
fn load_if_small<S: ReadState>(keyed: &Keyed<'_, S>) -> Result<Loaded, Failure<S::Error>> {
    let bytes_max = keyed
        .state
        .bulk_deletes_min()
        .saturating_mul(KEPT_BYTES_PER_ELEMENT);
    let root: Slot = keyed.slot(&Path::root())?;
    let (mut slots, mut bytes) = (vec![(Path::root(), Slot::default())], 0_usize);
    let (mut removable_bytes, removable_bytes_max) = (0_usize, bytes_max / 4);
    keyed.scan_key(&root, &mut |path, slot| {
        let slot_bytes: usize = SLOT_BYTES + path.as_bytes().len() + slot.held_bytes();
        // `Edit::remove` ignores a slot that has only tombstones without a conflict.
        let is_removable: bool = slot
            .siblings
            .iter()
            .any(|v| v.content != Content::Tombstone || v.conflict.partner.is_some());
        bytes += slot_bytes;
        if is_removable {
            removable_bytes += slot_bytes;
        }
        if bytes <= bytes_max || (is_removable && removable_bytes <= removable_bytes_max) {
            slots.push((path, slot));
        }
    })?;
    slots[0].1 = root;
    Ok(if bytes <= bytes_max {
        Loaded::All(slots)
    } else if removable_bytes <= removable_bytes_max {
        Loaded::Removable(slots)
    } else {
        Loaded::Nothing
    })
}

/// A path behind all slots of the object's field that contains `slot`. Otherwise, each enclosing object would read those again.
fn end_of_field(object: &Path, slot: Path) -> Path {
    let rest: Option<&[u8]> = slot.as_bytes().strip_prefix(object.as_bytes());
    let Some(field) = rest
        .and_then(read_segment)
        .map(|(name, _)| object.child(&name))
    else {
        return slot;
    };
    // No name in UTF-8 has this byte.
    field.child(&[0xFF]).max(slot)
}

/// The stored fields of the object at `path` that `wanted` does not have.
fn left_out<'a>(
    slots: &'a [(Path, Slot)],
    path: &'a Path,
    wanted: &'a Fields,
) -> impl Iterator<Item = &'a (Path, Slot)> {
    let after = slots[slots.partition_point(|(other, _)| other <= path)..].iter();
    let below = after
        .map_while(|stored| Some((stored, stored.0.as_bytes().strip_prefix(path.as_bytes())?)));
    below.filter_map(|(field, rest)| {
        let (name, deeper) = read_segment(rest)?;
        (deeper.is_empty() && !wanted.contains_key(&*String::from_utf8_lossy(&name)))
            .then_some(field)
    })
}
