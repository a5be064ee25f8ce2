//! What nodes ask of a text, which slots that writes, and what its readers are told.

use bytes::Bytes;
use prost::{Message, Oneof};

use super::fold::Folded;
use super::{Kind, PartPb, Text, VERSION_KEYS, typed};
use crate::entry::{Operation, SlotWrite};
use crate::ids::{CollectionName, Key};
use crate::intent::{Action, Intent, Rejection};
use crate::path::Path;
use crate::piece;
use crate::state::ReadState;
use crate::writer::{Failure, Keyed, Writes};

/// An origin uses so many paths again and again, so that a scan passes few that were deleted.
const PLACES: u64 = 256;
const PLACES_TRIED: u64 = 8;

/// One change of one key. The node that makes it has checked the updates in it.
#[derive(Clone, PartialEq, Oneof)]
pub enum Change {
    /// Adds an update, unless the text is deleted.
    #[prost(bytes = "bytes", tag = "1")]
    Update(Bytes),
    /// Brings a deleted text back.
    #[prost(message, tag = "2")]
    Restore(()),
    /// Replaces pieces by one, if they are all still there.
    #[prost(message, tag = "3")]
    Fold(Folded),
    /// Stores the bytes of a version under its key.
    #[prost(bytes = "bytes", tag = "4")]
    Keep(Bytes),
    /// Removes them.
    #[prost(message, tag = "5")]
    Forget(()),
}

#[derive(Clone, PartialEq, Message)]
struct ChangePb {
    #[prost(oneof = "Change", tags = "1, 2, 3, 4, 5")]
    change: Option<Change>,
}

/// What an operation means to those who have its text open. A fold means nothing: they have all that is in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// This update was added; none for a restore.
    Update(Bytes),
    /// A delete was added, or was extended to another copy of a retried update. The text may live on.
    Delete,
}

impl Change {
    /// As a request carries it.
    #[must_use]
    pub fn intent(self, collection: CollectionName, key: Key) -> Intent {
        Intent::new(collection, key, self.action())
    }

    /// As an intent carries it.
    #[must_use]
    pub fn action(self) -> Action {
        Action::Ops(ChangePb { change: Some(self) }.encode_to_vec().into())
    }

    pub(crate) fn of(action: &Action) -> Option<Change> {
        ChangePb::decode(action.logged_ops()?.clone()).ok()?.change
    }

    pub(crate) fn expand<S: ReadState>(&self, keyed: &Keyed<'_, S>) -> Writes<S> {
        let is_of_version = matches!(self, Change::Keep(_) | Change::Forget(()));
        if keyed.root.key.as_str().starts_with(VERSION_KEYS) != is_of_version {
            return Err(Rejection::InvalidValue(
                "the name of a text cannot begin with U+10FFFF".into(),
            )
            .into());
        }
        match self {
            Change::Update(update) => add(keyed, update),
            Change::Restore(()) => restore(keyed),
            Change::Fold(folded) => folded.expand(keyed),
            Change::Keep(update) => Ok(vec![piece::put(Path::root(), update)]),
            Change::Forget(()) => Ok(vec![SlotWrite::Drop { path: Path::root() }]),
        }
    }

    /// The root slot is marked as long as there are deletes, so that an update need not look for any.
    pub(crate) fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        let text = outline(keyed)?;
        if !text.is_present() {
            return Ok(Vec::new());
        }
        let mut seen = typed(&text.parts);
        // A concurrent compaction may still count the updates that are retracted here.
        for updates in text.parts.iter().flat_map(|part| &part.updates) {
            seen.raise(updates.last());
        }
        let seen = seen.meet(keyed.context);
        let part = PartPb {
            typed: Some((&seen).into()),
            ..PartPb::default()
        };
        put(
            keyed,
            vec![SlotWrite::Mark { path: Path::root() }],
            Kind::Delete,
            &part,
        )
    }
}

impl Notice {
    /// Of an operation on a collection of type Text.
    #[must_use]
    pub fn of(operation: &Operation) -> Option<Notice> {
        if operation.is_retraction() {
            return Some(Notice::Delete);
        }
        let SlotWrite::Assign { path, content, .. } = operation.writes.last()? else {
            return None;
        };
        match Kind::of(path)? {
            Kind::Update => piece::decode(content).map(|part: PartPb| Notice::Update(part.update)),
            Kind::Delete => piece::decode(content).map(|_: PartPb| Notice::Delete),
            Kind::Bundle | Kind::Whole => None,
        }
    }
}

/// The text without its content, which may not fit into memory.
fn outline<S: ReadState>(keyed: &Keyed<'_, S>) -> Result<Text, Failure<S::Error>> {
    let mut text = Text::of(&[(Path::root(), keyed.slot(&Path::root())?)]);
    keyed.each_below(&Path::root(), &mut |path, slot| {
        text.add_outline(&[(path, slot)]);
    })?;
    Ok(text)
}

fn add<S: ReadState>(keyed: &Keyed<'_, S>, update: &Bytes) -> Writes<S> {
    let mut writes = Vec::new();
    if !keyed.slot(&Path::root())?.siblings.is_empty() {
        let text = outline(keyed)?;
        if text.is_deleted() {
            return Err(Rejection::PreconditionFailed(Text::DELETED.into()).into());
        }
        writes = without_deletes(text);
    }
    put(
        keyed,
        writes,
        Kind::Update,
        &PartPb {
            update: update.clone(),
            ..PartPb::default()
        },
    )
}

/// An update that no delete has seen.
fn restore<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
    let text = outline(keyed)?;
    if !text.is_deleted() {
        return Ok(Vec::new());
    }
    put(
        keyed,
        without_deletes(text),
        Kind::Update,
        &PartPb::default(),
    )
}

impl Text {
    /// Why an update is refused. It is the only precondition that one has.
    pub const DELETED: &'static str =
        r#"the text was deleted; to restore it, POST {"restore": true} to its /ops route"#;
}

fn without_deletes(text: Text) -> Vec<SlotWrite> {
    let paths = text.deletes.into_iter().map(|delete| delete.path);
    [Path::root()]
        .into_iter()
        .chain(paths)
        .map(|path| SlotWrite::Drop { path })
        .collect()
}

/// Ends `writes` with a new piece. Every region drops a path's earlier piece before it gets this one.
pub(super) fn put<S: ReadState>(
    keyed: &Keyed<'_, S>,
    mut writes: Vec<SlotWrite>,
    kind: Kind,
    part: &PartPb,
) -> Writes<S> {
    let (mine, seq) = (kind.path_of(keyed.entry.dot.replica), keyed.entry.dot.seq);
    let used_again = (0..PLACES_TRIED).map(|tried| (seq + 31 * tried) % PLACES);
    for place in used_again.chain((seq << 16)..) {
        let path = mine.child(place.to_string().as_bytes());
        if keyed.slot(&path)?.is_empty() {
            writes.push(piece::put(path, part));
            break;
        }
    }
    Ok(writes)
}
