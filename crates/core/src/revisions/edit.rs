//! Adds revisions to a document.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message as _;

use super::ancestry::Ancestry;
use super::body::Body;
use super::change::{Answer, Edit, Edits, Writer};
use super::keys::Name;
use super::rev::Rev;
use super::sequence::Position;
use super::tree::{Head, Stored, Tree};
use crate::entry::SlotWrite;
use crate::level::Level;
use crate::piece;
use crate::rejection::Rejection;
use crate::state::{ReadState, SlotName};
use crate::writer::{Failure, Writes};

/// So many replaced revisions stay readable.
const REPLACED_MAX: usize = 16;
/// Every write carries the head. About 20,000 leaves fit.
const HEAD_BYTES_MAX: usize = 2 << 20;
/// The ancestors that one request may add to an oversized head, so that a client can still push about 120 offline edits.
const OVERSIZED_GROWTH_BYTES_MAX: usize = 2 << 10;

impl<S: ReadState> Writer<'_, S> {
    pub(super) fn edit(
        &self,
        name: &Name,
        Edits { long_id, edits }: Edits,
        answers: &mut Vec<Answer>,
    ) -> Writes<S> {
        let Tree {
            merged: mut head,
            paths,
            ..
        } = if self.is_new {
            Tree::default()
        } else {
            Tree::read(self.state, &self.root, self.database).map_err(Failure::State)?
        };
        let written = Position::new(
            self.entry.dot,
            u32::try_from(self.entry.operations.len()).unwrap_or(u32::MAX),
        );
        let (mut ancestry, mut bodies, leaves) =
            (head.ancestry(), BTreeMap::new(), head.leaves().count());
        let mut history_bytes_max = head.history_bytes() + OVERSIZED_GROWTH_BYTES_MAX;
        for mut edit in edits {
            let history = history(&head, &ancestry, &mut edit);
            answers.push(match history.first() {
                None => Answer::Conflict,
                Some(rev) if head.stored.iter().any(|stored| stored.rev == *rev) => {
                    if edit.is_replicated {
                        Answer::Done(rev.clone())
                    } else {
                        Answer::Conflict
                    }
                }
                Some(_)
                    if !self
                        .has_chunks(name, &head, &edit.body)
                        .map_err(Failure::State)? =>
                {
                    Answer::MissingStub
                }
                Some(rev) => {
                    ancestry.add(&history);
                    history_bytes_max += 1 + rev.hash.len();
                    for attachment in edit
                        .body
                        .attachments
                        .iter_mut()
                        .filter(|attachment| attachment.revpos == 0)
                    {
                        attachment.revpos = rev.generation;
                    }
                    let uploads = edit
                        .body
                        .attachments
                        .iter()
                        .map(|attachment| attachment.upload)
                        .collect();
                    let stored = Stored {
                        rev: rev.clone(),
                        written,
                        time: self.entry.time.0,
                        is_deleted: edit.is_deleted,
                        replaced: None,
                        uploads,
                    };
                    bodies.insert(stored.path(), edit.body);
                    head.stored.push(stored);
                    Answer::Done(rev.clone())
                }
            });
        }
        if bodies.is_empty() {
            return Ok(Vec::new());
        }
        (head.operation, head.long_id) = (written.operation, long_id);
        head.settle(&ancestry, written);
        drop(ancestry);
        let given_up = self
            .give_up(&mut head)
            .into_iter()
            .map(|stored| stored.path());
        let mut writes = Vec::from_iter(
            given_up
                .filter(|path| bodies.remove(path).is_none())
                .map(|path| SlotWrite::Drop { path }),
        );
        self.check_growth(&head, leaves, history_bytes_max)?;
        for (path, body) in bodies {
            // Some region may not have swept the same revision of a deleted database yet.
            if !self.database.emptied.is_empty() {
                writes.push(SlotWrite::Drop { path: path.clone() });
            }
            writes.push(piece::put(path, &body));
        }
        writes.extend(piece::put_head(paths, self.entry.dot.replica, &head));
        Ok(writes)
    }

    /// Limits the growth of an oversized head. Updates and deletes pass, because merging heads can exceed the limit.
    fn check_growth(
        &self,
        head: &Head,
        leaves_max: usize,
        history_bytes_max: usize,
    ) -> Result<(), Rejection> {
        let excess = if head.leaves().count() > leaves_max {
            "branches"
        } else if self.level >= Level::EXACT_LIMITS && head.history_bytes() > history_bytes_max {
            "revisions"
        } else {
            return Ok(());
        };
        if head.encoded_len() <= HEAD_BYTES_MAX {
            return Ok(());
        }
        Err(Rejection::TooLarge(format!(
            "{} has too many {excess}; continue with another document id",
            self.root.key
        )))
    }

    /// Takes out the replaced revisions that are compacted, or too old.
    fn give_up(&self, head: &mut Head) -> Vec<Stored> {
        let mut gone = Vec::from_iter(
            head.stored
                .extract_if(.., |stored| stored.is_compacted(self.database)),
        );
        let leaves = head
            .stored
            .partition_point(|stored| stored.replaced.is_none());
        head.stored[leaves..].sort_by_key(|stored| Reverse((stored.time, stored.rev.generation)));
        gone.extend(
            head.stored
                .drain(head.stored.len().min(leaves + REPLACED_MAX)..),
        );
        gone
    }

    /// Chunks are dropped by the region that wrote them, once all know that nothing names them. So they are safe here if a
    /// revision names them, or if they are this region's and still there.
    fn has_chunks(&self, name: &Name, head: &Head, body: &Body) -> Result<bool, S::Error> {
        let is_named = |upload| {
            head.readable(self.database)
                .any(|stored| stored.uploads.contains(upload))
        };
        let fresh = body
            .attachments
            .iter()
            .map(|attachment| &attachment.upload)
            .filter(|upload| !is_named(*upload));
        for key in fresh.flat_map(|upload| name.owners(upload)) {
            let owner = piece::read::<Bytes, S>(
                self.state,
                &SlotName {
                    key,
                    ..self.root.clone()
                },
            )?;
            if !owner.is_some_and(|owner| {
                owner.dot.replica == self.entry.dot.replica
                    && owner.value == self.root.key.as_bytes()
            }) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// An edit's revision and its ancestors; none if it conflicts.
fn history(head: &Head, ancestry: &Ancestry, edit: &mut Edit) -> Vec<Rev> {
    if edit.is_replicated {
        return std::mem::take(&mut edit.history);
    }
    let is_leaf = |stored: &&Stored| stored.replaced.is_none() && !ancestry.has_child(&stored.rev);
    let parent = match edit.history.first() {
        Some(rev)
            if head
                .stored
                .iter()
                .any(|stored| stored.rev == *rev && is_leaf(&stored)) =>
        {
            Some(rev)
        }
        Some(_) => return Vec::new(),
        None => match head
            .stored
            .iter()
            .filter(is_leaf)
            .max_by_key(|stored| stored.rank())
        {
            Some(winner) if !winner.is_deleted => return Vec::new(),
            deleted => deleted.map(|winner| &winner.rev),
        },
    };
    [edit.body.rev(parent, edit.is_deleted)]
        .into_iter()
        .chain(parent.cloned())
        .collect()
}
