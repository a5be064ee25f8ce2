//! Pieces: slots that only one origin assigns, so they never conflict and leave neither history nor ledger rows.
//!
//! They are made of the slot writes of level 1, which every version applies and relays.
//!
//! A *head* is a piece that holds what its origin knew of a key. A writer drops the heads that it has seen, and puts its own.
//! So a key's heads are its concurrent last writes, and a reader merges them.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use prost::Message;

use crate::content::{Content, Value};
use crate::entry::{Operation, SlotWrite};
use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::path::Path;
use crate::provenance::{Births, Keeps};
use crate::slot::Slot;
use crate::state::{ReadState, SlotName};

/// Tells pieces from what a collection of the same name and another type has left.
static MEDIA: LazyLock<Arc<str>> = LazyLock::new(|| "atoll/piece".into());
static HEADS: LazyLock<Path> = LazyLock::new(|| Path::root().child(b"h"));

/// A piece as it was read.
#[derive(Debug, Clone)]
pub struct Piece<T> {
    /// Its slot.
    pub path: Path,
    /// The entry that wrote it.
    pub dot: Dot,
    /// That entry's time.
    pub time: Timestamp,
    /// What it holds.
    pub value: T,
}

/// Reads one piece.
///
/// # Errors
/// When the state cannot be read.
pub fn read<T: Message + Default, S: ReadState>(
    state: &S,
    at: &SlotName,
) -> Result<Option<Piece<T>>, S::Error> {
    Ok(of_slot(&at.path, &state.slot(at)?).last())
}

/// The heads of a key, oldest first.
///
/// # Errors
/// When the state cannot be read.
pub fn heads<T: Message + Default, S: ReadState>(
    state: &S,
    root: &SlotName,
) -> Result<Vec<Piece<T>>, S::Error> {
    let slots = state.below(&root.at(HEADS.clone()))?;
    let mut heads: Vec<_> = slots
        .iter()
        .flat_map(|(path, slot)| of_slot(path, slot))
        .collect();
    heads.sort_by_key(|head| (head.time, head.dot));
    Ok(heads)
}

/// Whether a slot is that of a head.
#[must_use]
pub fn is_head(path: &Path) -> bool {
    path.as_bytes().starts_with(HEADS.as_bytes())
}

/// The head that an operation puts, which is its last write.
#[must_use]
pub fn head_of<T: Message + Default>(operation: &Operation) -> Option<T> {
    match operation.writes.last()? {
        SlotWrite::Assign { path, content, .. } if is_head(path) => decode(content),
        _ => None,
    }
}

/// Puts a piece where no region has one.
pub(crate) fn put(path: Path, value: &impl Message) -> SlotWrite {
    let content = Content::Value(Value {
        media: Some(Arc::clone(&MEDIA)),
        data: value.encode_to_vec().into(),
    });
    SlotWrite::Assign {
        path,
        content,
        clear: false,
        creates: true,
        births: Births::default(),
        keeps: Keeps::Nothing,
    }
}

/// Replaces the heads that were seen. Its own is dropped in any case: other regions may not have swept it yet.
pub(crate) fn put_head(
    seen: impl IntoIterator<Item = Path>,
    me: ReplicaId,
    value: &impl Message,
) -> Vec<SlotWrite> {
    let own = HEADS.child(&me.0.to_be_bytes());
    let dropped = seen
        .into_iter()
        .filter(|path| *path != own)
        .chain([own.clone()]);
    dropped
        .map(|path| SlotWrite::Drop { path })
        .chain([put(own.clone(), value)])
        .collect()
}

/// The pieces in a slot. There are several only after a region has run on an old copy of its data.
pub fn of_slot<T: Message + Default>(path: &Path, slot: &Slot) -> impl Iterator<Item = Piece<T>> {
    slot.siblings.iter().filter_map(|version| {
        Some(Piece {
            path: path.clone(),
            dot: version.dot,
            time: version.time,
            value: decode(&version.content)?,
        })
    })
}

pub(crate) fn is_piece(content: &Content) -> bool {
    matches!(content, Content::Value(Value { media: Some(media), .. }) if *media == *MEDIA)
}

pub(crate) fn decode<T: Message + Default>(content: &Content) -> Option<T> {
    match content {
        Content::Value(Value {
            media: Some(media),
            data,
        }) if *media == *MEDIA => T::decode(Bytes::clone(data)).ok(),
        _ => None,
    }
}
