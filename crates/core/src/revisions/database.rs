//! A database itself. Deleting and compacting it are one small write each: a vector that readers go by.

use prost::Message;

use crate::entry::{Entry, Operation, SlotWrite};
use crate::ids::Dot;
use crate::piece::{self, Piece};
use crate::state::{ReadState, SlotName};
use crate::version_vector::VersionVector;
use crate::wire::pb;

/// What its heads say together.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Database {
    /// It was created, and no delete has seen that.
    pub is_created: bool,
    /// What this covers was deleted with it.
    pub emptied: VersionVector,
    /// Revisions that these entries have replaced can no longer be read.
    pub compacted: VersionVector,
    /// Covers its heads.
    pub changed: VersionVector,
}

/// What can be done to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
pub enum Order {
    /// Unless it exists.
    Create = 0,
    /// With all that the region has of it.
    Delete = 1,
    /// Give up the bodies of replaced revisions.
    Compact = 2,
}

#[derive(Clone, PartialEq, Message)]
struct HeadPb {
    #[prost(bool, tag = "1")]
    is_created: bool,
    #[prost(message, required, tag = "2")]
    emptied: pb::Vector,
    #[prost(message, required, tag = "3")]
    compacted: pb::Vector,
}

impl Database {
    /// Reads it from its slots.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn read<S: ReadState>(state: &S, root: &SlotName) -> Result<Database, S::Error> {
        let mut all = Database::default();
        for Piece { dot, value, .. } in piece::heads::<HeadPb, S>(state, root)? {
            all.is_created |= value.is_created;
            all.emptied
                .merge(&value.emptied.try_into().unwrap_or_default());
            all.compacted
                .merge(&value.compacted.try_into().unwrap_or_default());
            all.changed.raise(dot);
        }
        Ok(all)
    }

    /// Whether an operation on a database's key deletes it.
    #[must_use]
    pub fn is_deleted_by(operation: &Operation) -> bool {
        piece::head_of::<HeadPb>(operation).is_some_and(|head| !head.is_created)
    }

    /// Whether what an entry wrote is still there.
    #[must_use]
    pub fn keeps(&self, dot: Dot) -> bool {
        !self.emptied.covers(dot)
    }

    pub(super) fn order<S: ReadState>(
        &self,
        state: &S,
        root: &SlotName,
        entry: &Entry,
        order: Order,
    ) -> Result<Vec<SlotWrite>, S::Error> {
        let if_ordered = |this, before: &VersionVector| {
            if order == this {
                &entry.dependencies
            } else {
                before
            }
            .into()
        };
        let head = HeadPb {
            is_created: order != Order::Delete,
            emptied: if_ordered(Order::Delete, &self.emptied),
            compacted: if_ordered(Order::Compact, &self.compacted),
        };
        Ok(piece::put_head(
            piece::heads::<HeadPb, S>(state, root)?
                .into_iter()
                .map(|seen| seen.path),
            entry.dot.replica,
            &head,
        ))
    }
}
