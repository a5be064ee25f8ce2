//! `unique` and `references`: when they are broken. That is a function of the state, so all regions list the same rows.

use crate::content::Content;
use crate::hlc::Timestamp;
use crate::ids::CollectionName;
use crate::path::{Path, write_segment};
use crate::scalar::Scalar;
use crate::slot::Slot;
use crate::state::ConflictId;
use crate::view::{self, Lens};

/// A kind of constraint. Null breaks neither.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Constraint {
    /// No two keys hold one value.
    Unique,
    /// The value is the key of a Document.
    Reference,
}

impl Constraint {
    /// The kind of its ledger rows.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Constraint::Unique => "unique",
            Constraint::Reference => "reference",
        }
    }

    /// The id of the row for one value.
    #[must_use]
    pub fn row_id(self, collection: &CollectionName, path: &Path, value: &Scalar) -> ConflictId {
        let mut bytes = Vec::with_capacity(128);
        for part in [
            self.name().as_bytes(),
            collection.as_str().as_bytes(),
            path.as_bytes(),
            value.as_bytes(),
        ] {
            write_segment(&mut bytes, part);
        }
        ConflictId(twox_hash::XxHash3_128::oneshot(&bytes))
    }
}

/// Whether a Document with this root can be referred to.
#[must_use]
pub fn is_target(lens: &Lens<'_>, root: &Slot) -> bool {
    root.is_soft_deleted() || view::shows_object(lens, root)
}

/// Since when it is no target by some policy: the time of its delete, or 0 if there is no trace of it.
#[must_use]
pub fn missing_since(root: &Slot) -> Option<Timestamp> {
    if root.visible().next().is_none() {
        return Some(Timestamp::default());
    }
    let deletes = root.current().filter(|v| v.content == Content::Tombstone);
    deletes
        .map(|v| v.time)
        .min()
        .filter(|_| !root.is_soft_deleted())
}
