//! A document's revisions: what one head says, and what several say together.

use std::cmp::Reverse;

use prost::Message;

use super::ancestry::{Ancestry, Branch};
use super::body::{Body, Upload};
use super::database::Database;
use super::rev::Rev;
use super::sequence::Position;
use crate::ids::Dot;
use crate::path::Path;
use crate::piece;
use crate::state::{ReadState, SlotName};

/// A revision whose body is a piece. If two regions took it at once, it is stored twice.
#[derive(Clone, PartialEq, Message)]
pub struct Stored {
    /// Its name.
    #[prost(message, required, tag = "1")]
    pub rev: Rev,
    /// The change that stored it.
    #[prost(message, required, tag = "2")]
    pub written: Position,
    /// That entry's timestamp.
    #[prost(fixed64, tag = "3")]
    pub time: u64,
    /// Whether it deletes the document.
    #[prost(bool, tag = "4")]
    pub is_deleted: bool,
    /// The change from which on it has a child; a leaf has none.
    #[prost(message, optional, tag = "5")]
    pub replaced: Option<Position>,
    /// Of its attachments.
    #[prost(message, repeated, tag = "6")]
    pub uploads: Vec<Upload>,
}

/// The whole tree as one writer knew it.
#[derive(Clone, PartialEq, Message)]
pub struct Head {
    #[prost(uint32, tag = "1")]
    pub(super) operation: u32,
    /// The id, if the key does not have all of it.
    #[prost(string, optional, tag = "2")]
    pub long_id: Option<String>,
    /// The winner, the other leaves by rank, then replaced revisions.
    #[prost(message, repeated, tag = "3")]
    pub stored: Vec<Stored>,
    #[prost(message, repeated, tag = "4")]
    pub(super) branches: Vec<Branch>,
}

/// A document as a region has it.
#[derive(Debug, Clone, Default)]
pub struct Tree {
    /// Its heads as one.
    pub merged: Head,
    /// Its concurrent last changes, oldest first.
    pub changes: Vec<Position>,
    pub(super) paths: Vec<Path>,
}

impl Stored {
    /// The slot of its body.
    #[must_use]
    pub fn path(&self) -> Path {
        Path::root().child(format!("b{:016x}{}", self.written.replica, self.rev).as_bytes())
    }

    /// Reads its body. That of a replaced revision may be gone.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn body<S: ReadState>(&self, state: &S, root: &SlotName) -> Result<Option<Body>, S::Error> {
        Ok(piece::read(state, &root.at(self.path()))?.map(|piece| piece.value))
    }

    /// Whether compaction has given it up.
    #[must_use]
    pub fn is_compacted(&self, database: &Database) -> bool {
        self.replaced
            .is_some_and(|by| database.compacted.covers(by.dot()))
    }

    /// CouchDB's rule: live before deleted, then the greater generation, then the greater hash.
    pub(super) fn rank(&self) -> (bool, &Rev) {
        (!self.is_deleted, &self.rev)
    }
}

impl Head {
    /// Notes which revisions have children now, sorts them, and forgets the ancestors that no leaf needs.
    pub(super) fn settle(&mut self, ancestry: &Ancestry, by: Position) {
        for stored in self
            .stored
            .iter_mut()
            .filter(|stored| stored.replaced.is_none())
        {
            stored.replaced = ancestry.has_child(&stored.rev).then_some(by);
        }
        self.stored.sort_by(|a, b| {
            (b.replaced.is_none(), b.rank()).cmp(&(a.replaced.is_none(), a.rank()))
        });
        self.branches = ancestry.branches(self.leaves().map(|leaf| &leaf.rev));
    }

    /// Each leaf once, the winner first.
    pub fn leaves(&self) -> impl Iterator<Item = &Stored> {
        self.stored
            .chunk_by(|a, b| a.rev == b.rev)
            .map(|same| &same[0])
            .take_while(|stored| stored.replaced.is_none())
    }

    /// The leaves that are no deletes. More than one is a conflict.
    pub fn live(&self) -> impl Iterator<Item = &Stored> {
        self.leaves().filter(|leaf| !leaf.is_deleted)
    }

    /// The revisions that can be read.
    pub fn readable<'a>(&'a self, database: &Database) -> impl Iterator<Item = &'a Stored> {
        self.stored
            .iter()
            .filter(|stored| !stored.is_compacted(database))
    }

    /// The size of the packed histories.
    pub(super) fn history_bytes(&self) -> usize {
        self.branches.iter().map(Branch::hash_bytes).sum()
    }

    /// Unpacks the histories.
    #[must_use]
    pub fn ancestry(&self) -> Ancestry {
        Ancestry::of(&self.branches)
    }
}

impl Tree {
    /// Of a document that has only this head, and nothing that was deleted with its database.
    #[must_use]
    pub fn of(merged: Head, dot: Dot) -> Tree {
        Tree {
            changes: vec![Position::new(dot, merged.operation)],
            merged,
            paths: Vec::new(),
        }
    }

    /// Reads and merges the heads of a document.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn read<S: ReadState>(
        state: &S,
        root: &SlotName,
        database: &Database,
    ) -> Result<Tree, S::Error> {
        let mut tree = Tree::default();
        for head in piece::heads::<Head, S>(state, root)?
            .into_iter()
            .filter(|head| database.keeps(head.dot))
        {
            tree.changes
                .push(Position::new(head.dot, head.value.operation));
            tree.paths.push(head.path);
            tree.merged.long_id = head.value.long_id;
            tree.merged.stored.extend(head.value.stored);
            tree.merged.branches.extend(head.value.branches);
        }
        let deleted = tree
            .merged
            .stored
            .extract_if(.., |stored| !database.keeps(stored.written.dot()))
            .count();
        if let Some(&last) = tree
            .changes
            .last()
            .filter(|_| tree.changes.len() > 1 || deleted > 0)
        {
            tree.merge(state, root, last)?;
        }
        Ok(tree)
    }

    fn merge<S: ReadState>(
        &mut self,
        state: &S,
        root: &SlotName,
        last: Position,
    ) -> Result<(), S::Error> {
        let head = &mut self.merged;
        head.stored.sort_by_cached_key(|stored| {
            (
                stored.rev.clone(),
                Reverse((stored.written, stored.replaced)),
            )
        });
        head.stored
            .dedup_by(|a, b| a.rev == b.rev && a.written.replica == b.written.replica);
        // A leaf of one head may be so far behind in another that it is no longer named there. Its body is gone then.
        for stored in std::mem::take(&mut head.stored) {
            if stored.replaced.is_some() || stored.body(state, root)?.is_some() {
                head.stored.push(stored);
            }
        }
        // Children that were deleted with their database replace nothing.
        head.branches = head
            .ancestry()
            .branches(head.stored.iter().map(|stored| &stored.rev));
        let ancestry = head.ancestry();
        head.settle(&ancestry, last);
        Ok(())
    }
}
