//! Texts: what Yjs shares, as a set of updates that nothing here looks into. See docs/develop/texts.md.
//!
//! This file reads a text from its pieces. [`Change`] writes them, [`Fold`] makes few of many, [`Version`] is what stays of
//! earlier states.

mod change;
mod fold;
mod history;
mod updates;

use bytes::Bytes;
use prost::Message;

pub use self::change::{Change, Notice};
pub use self::fold::{FOLDED_AT, Fold};
pub use self::history::{VERSION_KEYS, Version};
use self::updates::Updates;
use crate::content::Content;
use crate::entry::{Operation, SlotWrite};
use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::path::Path;
use crate::piece::{self, Piece};
use crate::slot::Slot;
use crate::state::{ReadState, SlotName};
use crate::version_vector::VersionVector;
use crate::wire::pb;

/// What a piece of a text is. The number is the first byte of its path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Kind {
    /// What one write brought.
    Update = b'u',
    /// Updates of one region, merged.
    Bundle = b'b',
    /// All that a region had, without what was deleted in it. Its bytes are those of its first [`Version`].
    Whole = b'w',
    /// Hides the updates that it has seen.
    Delete = b'd',
}

/// A piece of a text.
#[derive(Debug, Clone)]
pub struct Part {
    /// What it is.
    pub kind: Kind,
    /// When its newest update was written.
    pub time: Timestamp,
    /// Of an update or a bundle. A restore is an update without bytes.
    pub update: Bytes,
    path: Path,
    dot: Dot,
    /// Covers the updates in it; of a delete, those that it has seen.
    typed: VersionVector,
    /// Unlike `typed`, unaffected by retractions.
    updates: Vec<Updates>,
    /// Of a whole: itself, then the history.
    versions: Vec<Version>,
}

/// A [`Part`] as it is stored. An update has only its bytes: the rest is its entry's.
#[derive(Clone, PartialEq, Message)]
struct PartPb {
    #[prost(bytes = "bytes", tag = "1")]
    update: Bytes,
    #[prost(message, optional, tag = "2")]
    typed: Option<pb::Vector>,
    #[prost(fixed64, optional, tag = "3")]
    time: Option<u64>,
    #[prost(message, repeated, tag = "4")]
    versions: Vec<Version>,
    /// Of a bundle or a whole; from level 10 on.
    #[prost(message, repeated, tag = "5")]
    updates: Vec<Updates>,
}

/// All that is stored under one key.
#[derive(Debug, Clone, Default)]
pub struct Text {
    /// Oldest first.
    parts: Vec<Part>,
    deletes: Vec<Part>,
}

impl Kind {
    fn of(path: &Path) -> Option<Kind> {
        let first = *path.as_bytes().first()?;
        [Kind::Update, Kind::Bundle, Kind::Whole, Kind::Delete]
            .into_iter()
            .find(|kind| *kind as u8 == first)
    }

    /// Below this lie the pieces of one origin.
    fn path_of(self, origin: ReplicaId) -> Path {
        Path::root().child(&[&[self as u8][..], &origin.0.to_be_bytes()].concat())
    }
}

impl Part {
    fn of(
        kind: Kind,
        Piece {
            path,
            dot,
            time,
            value,
        }: Piece<PartPb>,
    ) -> Part {
        let own = || VersionVector::from_iter([(dot.replica, dot.seq)]);
        let typed: VersionVector = value
            .typed
            .map_or_else(own, |typed| typed.try_into().unwrap_or_default());
        let updates = match kind {
            Kind::Update => vec![Updates::single(dot)],
            _ if value.updates.is_empty() => Updates::unlisted(&typed),
            _ => value.updates,
        };
        Part {
            kind,
            time: value.time.map_or(time, Timestamp),
            update: value.update,
            path,
            dot,
            typed,
            updates,
            versions: value.versions,
        }
    }

    /// Where the bytes of a whole are.
    #[must_use]
    pub fn version(&self) -> Option<&Version> {
        self.versions.first()
    }
}

impl Text {
    /// Reads it from all slots of its key.
    #[must_use]
    pub fn of(slots: &[(Path, Slot)]) -> Text {
        let kinds = slots
            .iter()
            .filter_map(|(path, slot)| Some((Kind::of(path)?, path, slot)));
        let (deletes, mut parts): (Vec<_>, Vec<_>) = kinds
            .flat_map(|(kind, path, slot)| {
                piece::of_slot(path, slot).map(move |piece| {
                    let mut part = Part::of(kind, piece);
                    // A delete has seen another copy of this update, so the update does not keep the text.
                    if slot.has_retracted() {
                        part.typed = VersionVector::new();
                    }
                    part
                })
            })
            .partition(|part| part.kind == Kind::Delete);
        parts.sort_by_key(|part| (part.time, part.dot));
        Text { parts, deletes }
    }

    /// Adds slots to an outline, whose only part has no content and covers the updates of all pieces.
    pub(crate) fn add_outline(&mut self, slots: &[(Path, Slot)]) {
        let Text { parts, deletes } = Text::of(slots);
        self.deletes.extend(deletes);
        for mut part in parts {
            if let Some(earlier) = self.parts.pop() {
                part.typed.merge(&earlier.typed);
                part.updates = Updates::union(part.updates.iter().chain(&earlier.updates));
            }
            part.update = Bytes::new();
            self.parts.push(part);
        }
    }

    /// What has to be merged to read it, oldest first.
    #[must_use]
    pub fn parts(&self) -> &[Part] {
        &self.parts
    }

    /// Whether it was written, and is not deleted.
    #[must_use]
    pub fn is_present(&self) -> bool {
        !self.parts.is_empty() && !self.is_deleted()
    }

    /// Whether each of its updates was seen by a delete. One that was not keeps all others alive: it rests on them.
    #[must_use]
    pub fn is_deleted(&self) -> bool {
        !self.deletes.is_empty() && typed(&self.deletes).covers_all(&typed(&self.parts))
    }

    /// Whether the text is present, and all its updates and deletes are in `vector` and no later than `time_ms`.
    /// A compaction is not an edit.
    #[must_use]
    pub fn is_unedited_since(&self, vector: &VersionVector, time_ms: u64) -> bool {
        let mut all = self.parts.iter().chain(&self.deletes);
        self.is_present()
            && !self.has_edits_outside(vector)
            && all.all(|part| part.time.millis() <= time_ms)
    }

    /// Whether `vector` lacks any of its updates or deletes. A compaction is not an edit.
    #[must_use]
    pub fn has_edits_outside(&self, vector: &VersionVector) -> bool {
        !vector.covers_all(&typed(&self.parts))
            || self.deletes.iter().any(|delete| !vector.covers(delete.dot))
    }

    /// Of its parts, without the history.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let bytes = |part: &Part| {
            part.version()
                .map_or(part.update.len() as u64, |version| version.bytes)
        };
        self.parts.iter().map(bytes).sum()
    }
}

/// Whether the operation compacts a text.
#[must_use]
pub fn compacts(operation: &Operation) -> bool {
    matches!(operation.writes.first(), Some(SlotWrite::Drop { .. }))
        && matches!(operation.writes.last(), Some(SlotWrite::Assign { path, content, .. }) if is_compaction(path, content))
}

pub(crate) fn is_compaction(path: &Path, content: &Content) -> bool {
    piece::is_piece(content) && matches!(Kind::of(path), Some(Kind::Bundle | Kind::Whole))
}

/// The data of a piece, with only what an outline needs.
pub(crate) fn without_update(content: &Content) -> Option<Bytes> {
    let mut part: PartPb = piece::decode(content)?;
    part.update = Bytes::new();
    Some(part.encode_to_vec().into())
}

/// The updates in a compaction that `seen` lacks. Empty unless the compaction lists all of them.
pub(crate) fn compacted_beyond(content: &Content, seen: &VersionVector) -> Vec<Dot> {
    piece::decode(content)
        .and_then(|part: PartPb| Updates::beyond(&part.updates, seen))
        .unwrap_or_default()
}

/// The updates that the deletes of a text have seen. Empty unless `at` holds updates.
pub(crate) fn deleted_updates<S: ReadState>(
    state: &S,
    at: &SlotName,
) -> Result<VersionVector, S::Error> {
    let root = at.at(Path::root());
    if matches!(Kind::of(&at.path), None | Some(Kind::Delete))
        || state.slot(&root)?.siblings.is_empty()
    {
        return Ok(VersionVector::new());
    }
    let mut text = Text::default();
    state.each_below(&root, &mut |path, slot| text.add_outline(&[(path, slot)]))?;
    Ok(typed(&text.deletes))
}

fn typed<'a>(parts: impl IntoIterator<Item = &'a Part>) -> VersionVector {
    let mut all = VersionVector::new();
    parts.into_iter().for_each(|part| all.merge(&part.typed));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compaction_counts_as_the_updates_that_it_contains() {
        let origin = ReplicaId(1);
        let up_to = |seq: u64| VersionVector::from_iter([(origin, seq)]);
        let bundle = Part {
            kind: Kind::Bundle,
            time: Timestamp::from_millis(50),
            update: Bytes::new(),
            path: Kind::Bundle.path_of(origin),
            dot: Dot::new(origin, 9),
            typed: up_to(5),
            updates: Vec::new(),
            versions: Vec::new(),
        };
        let text = Text {
            parts: vec![bundle],
            deletes: Vec::new(),
        };
        assert!(text.is_unedited_since(&up_to(5), 50));
        assert!(!text.is_unedited_since(&up_to(4), 50));
        assert!(!text.is_unedited_since(&up_to(5), 49));

        let delete = Part {
            kind: Kind::Delete,
            dot: Dot::new(origin, 6),
            ..text.parts[0].clone()
        };
        let hidden = Text {
            deletes: vec![delete],
            ..text
        };
        assert!(hidden.has_edits_outside(&up_to(5)));
        assert!(!hidden.has_edits_outside(&up_to(6)));
    }

    #[test]
    fn an_outline_has_one_part_that_covers_all_pieces() {
        let slots = Vec::from_iter((1..=200_u64).map(|n| {
            let dot = Dot::new(ReplicaId(n % 3), n * 37 % 211);
            let part = PartPb {
                update: Bytes::from_static(b"update"),
                ..PartPb::default()
            };
            let SlotWrite::Assign { path, content, .. } = piece::put(
                Kind::Update.path_of(dot.replica).child(&n.to_be_bytes()),
                &part,
            ) else {
                panic!("a piece is assigned");
            };
            let mut slot = Slot::default();
            slot.insert(crate::Version {
                dot,
                time: Timestamp(n),
                content,
                creates: true,
                provenance: Default::default(),
                conflict: Default::default(),
            });
            (path, slot)
        }));
        let (whole, mut outline) = (Text::of(&slots), Text::default());
        for page in slots.chunks(7) {
            outline.add_outline(page);
        }
        assert_eq!((outline.parts.len(), outline.bytes()), (1, 0));
        assert_eq!(super::typed(&outline.parts), super::typed(&whole.parts));
        assert_eq!(
            outline.parts[0].updates,
            Updates::union(whole.parts.iter().flat_map(|part| &part.updates))
        );
    }
}
