//! Finds the versions in a slot whose request a later write has replaced.

mod expiring;

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::{Retracted, Retraction, Twin, TwinState, shares_key, writes_to};
use crate::content::Content;
use crate::entry::{IndexedEntry, Scope, SlotWrite};
use crate::ids::{CollectionName, Dot};
use crate::level::Level;
use crate::path::Path;
use crate::piece;
use crate::provenance::Keeps;
use crate::slot::{Slot, Version};
use crate::state::SlotName;
use crate::text;
use crate::version_vector::VersionVector;

/// Caches whether a drop has voided a twin in a collection, which depends on all of the twin's operations.
pub(super) type Voided = RefCell<BTreeMap<(Dot, CollectionName), bool>>;

pub(super) fn retractions<S: TwinState>(
    state: &S,
    at: &SlotName,
    slot: &Slot,
    voided: &Voided,
) -> Result<Vec<SlotWrite>, S::Error> {
    let mut writes = Vec::new();
    for version in &slot.siblings {
        if text::is_compaction(&at.path, &version.content) {
            if version.provenance.retracted.is_none() && is_compaction_deleted(state, at, version)?
            {
                writes.push(Retraction::Version(version.dot, Retracted::Replaced).write(at));
            }
            continue;
        }
        let twins = state.twins(version.dot)?;
        if twins.is_empty() {
            continue;
        }
        let survivor = Survivor {
            state,
            at,
            slot,
            version,
            twins,
            voided,
        };
        let Some(verdict) = survivor.verdict()? else {
            continue;
        };
        let how = survivor.preserve_expiry(verdict)?;
        if Some(how) > version.provenance.retracted {
            writes.push(survivor.retraction(how)?.write(at));
        }
    }
    Ok(writes)
}

/// Whether a compaction keeps its text only through updates of which a delete has seen a twin.
fn is_compaction_deleted<S: TwinState>(
    state: &S,
    at: &SlotName,
    version: &Version,
) -> Result<bool, S::Error> {
    let deleted = text::deleted_updates(state, at)?;
    if deleted.is_empty() {
        return Ok(false);
    }
    let is_deleted =
        |twin: &Twin| deleted.covers(twin.dot) && !state.may_be_dropped(&at.collection, twin);
    let unseen = text::compacted_beyond(&version.content, &deleted);
    for dot in &unseen {
        if !state.twins(*dot)?.iter().any(is_deleted) {
            return Ok(false);
        }
    }
    Ok(!unseen.is_empty())
}

/// Whether a [`SlotWrite::Mark`] wrote it, which records no level. Also true for a Document's object of level 1.
pub(crate) fn is_mark(version: &Version) -> bool {
    version.content == Content::Object && version.provenance.level == Level::FIRST
}

/// A sibling whose entry has twins.
struct Survivor<'a, S> {
    state: &'a S,
    at: &'a SlotName,
    slot: &'a Slot,
    version: &'a Version,
    twins: Vec<Twin>,
    voided: &'a Voided,
}

impl<S: TwinState> Survivor<'_, S> {
    fn retraction(&self, how: Retracted) -> Result<Retraction, S::Error> {
        let dot = self.version.dot;
        let assigns = |entry: &IndexedEntry| {
            writes_to(self.state, entry, self.at)
                .any(|write| matches!(write, SlotWrite::Assign { .. }))
        };
        if how == Retracted::Removed
            && is_mark(self.version)
            && self
                .state
                .read_entry(dot, Scope::Slot(self.at), assigns)?
                .unwrap_or_else(|| self.state.holds_documents(&self.at.collection))
        {
            return Ok(Retraction::LevelOneObject(dot));
        }
        Ok(Retraction::Version(dot, how))
    }

    fn verdict(&self) -> Result<Option<Retracted>, S::Error> {
        // Twins write different single-writer records, and compaction removes those without replacing their content.
        if piece::is_piece(&self.version.content) {
            let deleted = text::deleted_updates(self.state, self.at)?;
            let is_deleted = |twin: &Twin| {
                deleted.covers(twin.dot) && !self.state.may_be_dropped(&self.at.collection, twin)
            };
            return Ok(self
                .twins
                .iter()
                .any(is_deleted)
                .then_some(Retracted::Replaced));
        }
        let mut has_successor = false;
        for other in &self.slot.siblings {
            if let Some(context) = self.context_of_successor(other)? {
                if self.may_hide(other, &context)? {
                    return Ok(Some(Retracted::Replaced));
                }
                has_successor = true;
            }
        }
        if has_successor || !self.is_twin_removed()? {
            return Ok(None);
        }
        // A concurrent update may keep the Document, and then needs all its fields.
        Ok(Some(match self.is_field() && !self.is_field_swept()? {
            true => Retracted::Replaced,
            false => Retracted::Removed,
        }))
    }

    /// The context of a sibling that has seen a twin. That twin need not have written this slot.
    fn context_of_successor(&self, other: &Version) -> Result<Option<VersionVector>, S::Error> {
        if other.dot == self.version.dot
            || other.provenance.retracted == Some(Retracted::Removed)
            || self.twins.iter().all(|twin| twin.dot == other.dot)
        {
            return Ok(None);
        }
        let context_of = |entry: &IndexedEntry| -> Option<VersionVector> {
            // An entry's operations on one key share their context.
            let operation = entry.writes_to(self.at).first()?.operation;
            Some(
                operation
                    .context
                    .as_ref()
                    .unwrap_or(&entry.dependencies)
                    .clone(),
            )
        };
        let context = self
            .state
            .read_entry(other.dot, Scope::Slot(self.at), context_of)?
            .flatten();
        let context = context.unwrap_or_else(|| self.estimated_context(other));
        for twin in self.twins.iter().filter(|twin| context.covers(twin.dot)) {
            // The sibling has spared an outlived mark, which must keep hiding its data.
            let is_spared = self.version.lifetime().is_some()
                && self.slot.siblings.iter().any(|v| v.dot == twin.dot);
            if !is_spared && !self.is_void(twin)? {
                return Ok(Some(context));
            }
        }
        Ok(None)
    }

    /// Without the log, time decides. If that hides a concurrent value, the ledger has the value.
    fn estimated_context(&self, other: &Version) -> VersionVector {
        let lineage = other.provenance.lineage.as_ref();
        let mut context = lineage.map(|it| it.known.clone()).unwrap_or_default();
        if let Keeps::Changes(changes) = &other.provenance.keeps {
            context.merge(&changes.seen);
        }
        for twin in self.twins.iter().filter(|twin| twin.time < other.time) {
            context.raise(twin.dot);
        }
        let is_standing = |twin: &Twin| self.slot.siblings.iter().any(|v| v.dot == twin.dot);
        match self.twins.iter().any(is_standing) {
            true => VersionVector::new(),
            false => context,
        }
    }

    fn is_void(&self, twin: &Twin) -> Result<bool, S::Error> {
        let collection = &self.at.collection;
        let key = (twin.dot, collection.clone());
        if let Some(&known) = self.voided.borrow().get(&key) {
            return Ok(known);
        }
        let is_void = self
            .state
            .read_entry(twin.dot, Scope::Operations, |entry| {
                let mut operations = entry.operations.iter();
                operations
                    .any(|one| one.collection == *collection && self.state.is_void(entry, one))
            })?;
        let is_void = is_void.unwrap_or_else(|| self.state.may_be_dropped(collection, twin));
        self.voided.borrow_mut().insert(key, is_void);
        Ok(is_void)
    }

    /// A version can carry other requests' writes, which a successor that merges with it must not hide.
    fn may_hide(&self, successor: &Version, context: &VersionVector) -> Result<bool, S::Error> {
        let own = &self.version.provenance;
        match (&self.version.content, &successor.content, &own.keeps) {
            (Content::Value(_), Content::Value(_), Keeps::Changes(changes)) => {
                Ok(context.covers_all(&changes.seen))
            }
            (Content::Object, Content::Object, _) => {
                let are_rivals = own.creation() != successor.provenance.creation();
                for birth in own.births.iter() {
                    let is_known = birth == self.version.dot
                        || context.covers(birth)
                        || (are_rivals
                            && self
                                .state
                                .twins(birth)?
                                .iter()
                                .any(|twin| context.covers(twin.dot)));
                    if !is_known {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            _ => Ok(true),
        }
    }

    /// Whether a twin wrote a version here that is no longer a sibling.
    fn is_twin_removed(&self) -> Result<bool, S::Error> {
        let (state, at) = (self.state, self.at);
        let leaves_version = |entry: &IndexedEntry| {
            writes_to(state, entry, at)
                .any(|write| matches!(write, SlotWrite::Assign { .. } | SlotWrite::Mark { .. }))
        };
        for twin in &self.twins {
            if self.slot.siblings.iter().any(|v| v.dot == twin.dot) {
                continue;
            }
            let wrote = match state.read_entry(twin.dot, Scope::Slot(at), leaves_version)? {
                None if self.is_written_by_all_twins() => {
                    state.read_entry(self.version.dot, Scope::Header, |own| {
                        shares_key(state, own, twin, at)
                    })?
                }
                known => known,
            };
            if wrote == Some(true) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Deletes, expiry marks and the fields of a PUT are written only if the region's state requires them.
    fn is_written_by_all_twins(&self) -> bool {
        let is_expiry_mark = self.at.path.is_root() && is_mark(self.version);
        let is_new =
            self.version.creates && self.slot.history.is_empty() && self.slot.siblings.len() == 1;
        // A restore writes the root only where the Document is deleted.
        let may_restore = self.version.provenance.lineage.is_some() && !self.version.creates;
        self.version.content.is_live()
            && !may_restore
            && !is_expiry_mark
            && (is_new || !self.is_field())
    }

    fn is_field(&self) -> bool {
        self.version.provenance.lineage.is_some() && !self.at.path.is_root()
    }

    /// Whether garbage collection took the field's own tombstone, as opposed to the whole Document.
    fn is_field_swept(&self) -> Result<bool, S::Error> {
        let root = self.state.slot(&self.at.at(Path::root()))?;
        Ok(!root.swept.is_empty())
    }
}
