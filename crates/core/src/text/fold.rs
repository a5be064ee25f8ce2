//! Folding: one write that puts a piece, and drops those that are in it. The node merges the bytes.

use bytes::Bytes;
use prost::Message;

use super::change::{self, Change};
use super::history::{self, Version};
use super::updates::Updates;
use super::{Kind, Part, PartPb, Text, typed};
use crate::entry::SlotWrite;
use crate::hlc::Timestamp;
use crate::ids::{Dot, Key, ReplicaId};
use crate::intent::Rejection;
use crate::level::Level;
use crate::path::Path;
use crate::state::ReadState;
use crate::version_vector::VersionVector;
use crate::writer::{Keyed, Writes};

/// So many updates make a bundle, and so many bundles a whole.
pub const FOLDED_AT: usize = 64;

/// What to make of a text's pieces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fold {
    /// One bundle of this region's updates.
    Bundle(ReplicaId),
    /// One whole of all.
    Whole,
}

/// A fold as a request carries it.
#[derive(Clone, PartialEq, Message)]
pub struct Folded {
    #[prost(message, repeated, tag = "1")]
    replaces: Vec<Named>,
    #[prost(message, required, tag = "2")]
    part: PartPb,
}

/// Paths are used again, so only the dot tells which piece was read.
#[derive(Clone, PartialEq, Message)]
struct Named {
    #[prost(bytes = "bytes", tag = "1")]
    path: Bytes,
    #[prost(fixed64, tag = "2")]
    replica: u64,
    #[prost(uint64, tag = "3")]
    seq: u64,
}

impl Text {
    /// What a region is to fold while the text is being written.
    ///
    /// A whole is due only in place of a bundle, so a whole that always fails is not tried again for every update.
    #[must_use]
    pub fn due(&self, me: ReplicaId) -> Option<Fold> {
        let bundle: Fold = self.due_bundle(me)?;
        let bundles = self.parts.iter().filter(|part| part.kind == Kind::Bundle);
        Some(if bundles.count() >= FOLDED_AT {
            Fold::Whole
        } else {
            bundle
        })
    }

    /// A bundle, if the region has enough updates for one.
    #[must_use]
    pub fn due_bundle(&self, me: ReplicaId) -> Option<Fold> {
        (self.folded_by(Fold::Bundle(me)).len() >= FOLDED_AT).then_some(Fold::Bundle(me))
    }

    /// The parts that a fold replaces; none when it would change nothing.
    #[must_use]
    pub fn folded_by(&self, fold: Fold) -> Vec<&Part> {
        match (fold, &self.parts[..]) {
            (
                Fold::Whole,
                [
                    Part {
                        kind: Kind::Whole, ..
                    },
                ],
            ) => Vec::new(),
            (Fold::Whole, all) => all.iter().collect(),
            (Fold::Bundle(me), all) => {
                let mine = Kind::Update.path_of(me);
                all.iter()
                    .filter(|part| part.path.as_bytes().starts_with(mine.as_bytes()))
                    .collect()
            }
        }
    }

    /// The change that replaces a region's updates by `update`, which has all that they have.
    #[must_use]
    pub fn bundle(&self, me: ReplicaId, update: Bytes) -> Change {
        folded(&self.folded_by(Fold::Bundle(me)), update, Vec::new())
    }

    /// The changes, for one entry, that replace all parts by `update`. `id` is random. Versions before `kept_from` go.
    #[must_use]
    pub fn whole(
        &self,
        key: &Key,
        update: Bytes,
        id: u128,
        kept_from: Timestamp,
    ) -> Vec<(Key, Change)> {
        let time = self.parts.last().map(|part| part.time).unwrap_or_default();
        let newest = Version::new(id, time, update.len());
        let (kept, forgotten) = history::thin(newest.clone(), self.versions(), kept_from);
        let mut changes = vec![
            (
                key.clone(),
                folded(&Vec::from_iter(&self.parts), Bytes::new(), kept),
            ),
            (newest.key(), Change::Keep(update)),
        ];
        changes.extend(
            forgotten
                .iter()
                .map(|version| (version.key(), Change::Forget(()))),
        );
        changes
    }

    /// Whether it is deleted, and no update that would bring it back can be on its way.
    #[must_use]
    pub fn is_deleted_for_all(&self, stable: &VersionVector) -> bool {
        self.is_deleted() && self.deletes.iter().all(|delete| stable.covers(delete.dot))
    }

    /// The changes that replace all parts and versions by an `empty` update. The deletes stay, and still cover it.
    #[must_use]
    pub fn purge(&self, key: &Key, empty: Bytes, id: u128) -> Vec<(Key, Change)> {
        self.whole(key, empty, id, Timestamp(u64::MAX))
    }
}

fn folded(parts: &[&Part], update: Bytes, versions: Vec<Version>) -> Change {
    let named = |part: &&Part| Named {
        path: part.path.bytes(),
        replica: part.dot.replica.0,
        seq: part.dot.seq,
    };
    Change::Fold(Folded {
        replaces: parts.iter().map(named).collect(),
        part: PartPb {
            update,
            // Not the fold's own dot: it would keep a text alive that another region has deleted meanwhile.
            typed: Some((&typed(parts.iter().copied())).into()),
            time: parts.last().map(|part| part.time.0),
            versions,
            updates: Vec::new(),
        },
    })
}

impl Folded {
    pub(super) fn expand<S: ReadState>(&self, keyed: &Keyed<'_, S>) -> Writes<S> {
        let gone = || Rejection::PreconditionFailed("the text was compacted concurrently".into());
        let mut replaces: Vec<&Named> = self.replaces.iter().collect();
        replaces.sort_by_key(|named| (&named.path, named.replica, named.seq));
        let (mut writes, mut text) = (Vec::new(), Text::default());
        for same in replaces.chunk_by(|a, b| a.path == b.path) {
            let path = Path::from_encoded(same[0].path.clone()).ok_or_else(gone)?;
            let slot = keyed.slot(&path)?;
            let mut there: Vec<Dot> = slot.siblings.iter().map(|version| version.dot).collect();
            there.sort();
            if !same
                .iter()
                .map(|named| Dot::new(ReplicaId(named.replica), named.seq))
                .eq(there)
            {
                return Err(gone().into());
            }
            text.add_outline(&[(path.clone(), slot)]);
            writes.push(SlotWrite::Drop { path });
        }
        let kind = if self.part.versions.is_empty() {
            Kind::Bundle
        } else {
            Kind::Whole
        };
        let mut part = self.part.clone();
        if keyed.entry.level >= Level::RETRIES {
            // An input may have been retracted since the node read it.
            part.typed = Some((&typed(&text.parts)).into());
            part.updates = Updates::union(text.parts.iter().flat_map(|one| &one.updates));
        }
        change::put(keyed, writes, kind, &part)
    }
}
