//! Soft deletes. Any delete hides a document's fields and leaves them stored; a soft one is never swept, and can be undone.

use super::edit;
use super::lineage::births_of;
use crate::content::Content;
use crate::entry::SlotWrite;
use crate::path::Path;
use crate::provenance::Keeps;
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::state::ReadState;
use crate::view;
use crate::writer::{Keyed, Writes};

impl Slot {
    /// Whether this root has a soft delete, and no hard one beside it.
    #[must_use]
    pub fn is_soft_deleted(&self) -> bool {
        let mut deletes = self.current().filter(|v| !v.content.is_live()).peekable();
        deletes.peek().is_some() && deletes.all(|v| v.provenance.keeps == Keeps::Document)
    }

    /// Has a copy of a root show the document that a soft delete hides.
    pub fn reveal(&mut self) {
        if self.is_soft_deleted() {
            for version in &mut self.siblings {
                version.content = Content::Object;
            }
        }
    }
}

pub(super) fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
    let mut writes = edit::delete(keyed)?;
    if let [SlotWrite::Assign { keeps, .. }] = &mut writes[..] {
        *keeps = Keeps::Document;
    }
    Ok(writes)
}

pub(super) fn restore<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
    let root = keyed.slot(&Path::root())?;
    if root.is_soft_deleted() {
        Ok(replace(root, Content::Object))
    } else if view::shows_object(&keyed.lens, &root) {
        Ok(Vec::new())
    } else {
        Err(Rejection::PreconditionFailed(
            "there is no soft-deleted document under this key".into(),
        )
        .into())
    }
}

pub(super) fn purge<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
    let root = keyed.slot(&Path::root())?;
    if root.is_soft_deleted() {
        Ok(replace(root, Content::Tombstone))
    } else {
        edit::delete(keyed)
    }
}

pub(super) fn replace(mut root: Slot, content: Content) -> Vec<SlotWrite> {
    root.reveal();
    vec![SlotWrite::Assign {
        path: Path::root(),
        content,
        clear: false,
        creates: false,
        births: births_of(root.current()),
        keeps: Keeps::Nothing,
    }]
}
