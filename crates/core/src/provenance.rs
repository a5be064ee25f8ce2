//! What a version says of its origin from level 2 on: when it was written, and to which document it belongs.
//!
//! The origin decides all of it, and entries carry it. Versions of level 1 have the default.
//! See docs/develop/merging.md, "Time" and "Documents".

use std::sync::Arc;

use crate::content::Value;
use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::level::Level;
use crate::lifetime::{ExpiringRoot, Life};
use crate::merge::changes::Changes;
use crate::retries::Retracted;
use crate::version_vector::VersionVector;

/// What a version keeps of the write that made it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Provenance {
    /// Its entry's level.
    pub level: Level,
    /// What its region's clock showed, where the hybrid time was ahead of it.
    pub written: Option<Timestamp>,
    /// In a Document: what its region knew of that document.
    pub lineage: Option<Arc<Lineage>>,
    /// In a Document: the births of the object that it marks, or that it takes the place of.
    pub births: Births,
    /// What it keeps of the versions before it, while it stands.
    pub keeps: Keeps,
    /// At the root: when it [expires](crate::expiry), in milliseconds since 1970.
    pub expires: Option<u64>,
    /// Set once a write has replaced another copy of its request; from level 10 on.
    pub retracted: Option<Retracted>,
    /// Of a root mark; from level 10 on.
    pub life: Option<Box<Life>>,
    /// The value was computed from a stored one; from level 10 on.
    pub is_derived: bool,
    /// In a Document: how many [counted deletes](crate::deleted_fields) have seen it; from level 10 on.
    pub deletes: u32,
}

/// What a version keeps of those before it; from level 4 on.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Keeps {
    /// As most do.
    #[default]
    Nothing,
    /// It is a soft delete.
    Document,
    /// Newest first: see [`crate::merge`].
    Ancestors(Arc<Vec<Ancestor>>),
    /// In place of those where there is a merge function; from level 9 on.
    Changes(Arc<Changes>),
}

/// A version that another one descends from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ancestor {
    /// The entry that wrote it.
    pub dot: Dot,
    /// That entry's time.
    pub time: Timestamp,
    /// What it said.
    pub value: Value,
}

impl Keeps {
    /// Copies its values, which are slices of a record that may be much larger.
    pub(crate) fn detach(&mut self) {
        let copy = |value: &mut Value| value.data = bytes::Bytes::copy_from_slice(&value.data);
        match self {
            Keeps::Nothing | Keeps::Document => {}
            Keeps::Ancestors(all) => Arc::make_mut(all)
                .iter_mut()
                .map(|one| &mut one.value)
                .for_each(copy),
            Keeps::Changes(changes) => {
                let changes: &mut Changes = Arc::make_mut(changes);
                changes.from.iter_mut().for_each(copy);
                for mut one in std::mem::take(&mut changes.copies.0) {
                    one.to = bytes::Bytes::copy_from_slice(&one.to);
                    one.from = one.from.as_deref().map(bytes::Bytes::copy_from_slice);
                    changes.copies.0.insert(one);
                }
                for change in &mut changes.earlier {
                    change.from.iter_mut().for_each(copy);
                    copy(&mut change.to);
                }
            }
        }
    }

    /// The ancestors, if any.
    #[must_use]
    pub fn ancestors(&self) -> &[Ancestor] {
        match self {
            Keeps::Ancestors(all) => all,
            Keeps::Nothing | Keeps::Document | Keeps::Changes(_) => &[],
        }
    }

    /// About the bytes that it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        if let Keeps::Changes(changes) = self {
            return changes.bytes();
        }
        self.ancestors()
            .iter()
            .map(|one| 40 + one.value.media_type().len() + one.value.data.len())
            .sum()
    }
}

/// What a region knew of a Document when it wrote to it. Except for `expired`, it only grows from write to write.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Lineage {
    /// Covers every birth of the document, and of objects within it.
    pub known: VersionVector,
    /// The greatest exclusive creation.
    pub creation: Option<Creation>,
    /// The expired root versions whose hidden fields are still stored; from level 10 on.
    pub expired: Vec<ExpiringRoot>,
}

/// A Document was made on the condition that there is none. Ordered by its fields; the greatest one stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Creation {
    /// One more than that of the greatest creation that its region knew.
    pub number: u64,
    /// The priority that the policy gave to its region then.
    pub priority: u64,
    /// What its region's clock showed.
    pub written: Timestamp,
    /// Its region.
    pub replica: ReplicaId,
}

/// The entries that made an object where there was none: several, when regions did so at the same time.
///
/// Invariant: sorted, and only the earliest one of each origin, since all that is asked is whether a vector covers any.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Births(Vec<Dot>);

/// What decides between a version and concurrent ones, beside its dot and hybrid time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Precedence {
    /// As in [`Lineage`].
    pub creation: Option<Creation>,
    /// As in [`Provenance`].
    pub written: Option<Timestamp>,
}

impl Provenance {
    /// The exclusive creation that the version belongs to.
    #[must_use]
    pub fn creation(&self) -> Option<Creation> {
        self.lineage.as_ref()?.creation
    }

    /// What a ledger row keeps of it.
    #[must_use]
    pub fn precedence(&self) -> Precedence {
        Precedence {
            creation: self.creation(),
            written: self.written,
        }
    }

    /// Whether the version was written into an object of these births.
    #[must_use]
    pub fn belongs_to(&self, births: &Births) -> bool {
        births.iter().any(|birth| match &self.lineage {
            Some(lineage) => lineage.known.covers(birth),
            None => birth == Births::UNRECORDED,
        })
    }
}

impl Births {
    /// The birth of an object of level 1. Every vector covers it.
    pub const UNRECORDED: Dot = Dot {
        replica: ReplicaId(0),
        seq: 0,
    };

    /// The births, by replica id.
    pub fn iter(&self) -> impl Iterator<Item = Dot> + '_ {
        self.0.iter().copied()
    }

    /// Whether there is no object.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl FromIterator<Dot> for Births {
    fn from_iter<I: IntoIterator<Item = Dot>>(births: I) -> Self {
        let mut births: Vec<Dot> = births.into_iter().collect();
        births.sort_unstable_by_key(|birth| (birth.replica, birth.seq));
        births.dedup_by_key(|birth| birth.replica);
        Births(births)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::{Content, Slot, Version};

    #[test]
    fn detached_ancestors_and_forgotten_values_free_their_record() {
        let record = Bytes::from(vec![b'1'; 100]);
        let (dot, time) = (Dot::new(ReplicaId(1), 1), Timestamp(1));
        let value = || Value::json(record.slice(..3));
        let keeps = || {
            Keeps::Ancestors(Arc::new(vec![Ancestor {
                dot,
                time,
                value: value(),
            }]))
        };
        let mut detached = keeps();
        assert!(!record.is_unique());
        detached.detach();
        assert!(record.is_unique());
        assert_eq!(detached, keeps());

        let mut slot = Slot::default();
        slot.insert(Version {
            dot,
            time,
            content: Content::Value(value()),
            creates: true,
            provenance: Provenance {
                keeps: keeps(),
                ..Provenance::default()
            },
            conflict: Default::default(),
        });
        slot.inline_history = record.slice(5..);
        slot.forget_values();
        assert!(record.is_unique() && slot.has_live_sibling());
    }
}
