//! Replaces large values with their digests while a batch is drafted. See docs/develop/apply-memory.md.
//!
//! An operation with an old context leaves values in place, so each later operation on its key would read them again.
//!
//! Invariant: no abridged version is committed or copied into an entry. The draft is rolled back, and code that needs a stored value
//! first calls [`ReadState::restore`](crate::state::ReadState::restore).

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;

use crate::intent::{Action, Intent};
use crate::provenance::Keeps;
use crate::state::SlotName;
use crate::{
    CollectionName, Content, DataType, Dot, Entry, Level, Operation, Path, SlotWrite, Value,
    Version, piece, text,
};

// Entries depend on these numbers.
/// Values up to this size stay whole. The limit on slots read bounds their cost.
pub const WHOLE_BYTES_MAX: usize = 1024;
/// Fewer operations on a key do not repay copying it.
const REPEATS_MIN: usize = 8;
/// The media type of a digest. No client can send it.
const MEDIA: &str = "\0abridged";

/// The keys on which a batch has many operations that can leave values in place.
#[derive(Debug, Default)]
pub struct RepeatedKeys(BTreeMap<SlotName, Repeats>);

#[derive(Debug, Default)]
struct Repeats {
    operations: usize,
    scans: usize,
}

impl RepeatedKeys {
    /// Finds them among the intents of an `entry` that is about to be drafted.
    #[must_use]
    pub fn of(
        entry: &Entry,
        intents: &[Intent],
        type_of: impl Fn(&CollectionName) -> Option<DataType>,
    ) -> RepeatedKeys {
        if entry.level < Level::BOUNDED_COMMANDS || intents.len() < REPEATS_MIN {
            return RepeatedKeys::default();
        }
        let mut keys = BTreeMap::<SlotName, Repeats>::new();
        for intent in intents {
            let is_narrowed = intent
                .context
                .as_ref()
                .is_some_and(|seen| !seen.covers_all(&entry.dependencies));
            // Deleting a Text leaves its updates in place, whatever the context.
            if (is_narrowed && type_of(&intent.collection).is_some_and(DataType::has_plain_keys))
                || (intent.action == Action::Delete
                    && type_of(&intent.collection) == Some(DataType::Text))
            {
                let repeats: &mut Repeats = keys
                    .entry(SlotName::root(&intent.collection, &intent.key))
                    .or_default();
                repeats.operations += 1;
                repeats.scans += usize::from(matches!(
                    intent.action,
                    Action::Put(_) | Action::Patch(_) | Action::Delete
                ));
            }
        }
        keys.retain(|_, repeats| repeats.operations >= REPEATS_MIN);
        RepeatedKeys(keys)
    }

    /// The roots of those that the batch may scan many times.
    pub fn scanned(&self) -> impl Iterator<Item = &SlotName> {
        self.0
            .iter()
            .filter(|(_, repeats)| repeats.scans >= REPEATS_MIN)
            .map(|(root, _)| root)
    }

    /// Whether an operation is on one of them.
    #[must_use]
    pub fn contains(&self, operation: &Operation) -> bool {
        !self.0.is_empty() && self.0.contains_key(&operation.slot(&Path::root()))
    }

    /// Keeps only the last of equal drops, each of which would read the surviving elements in every region. After
    /// [`Entry::settle`] they share one context, so the last removes all that the others do.
    pub fn keep_last_drops(&self, entry: &mut Entry) {
        let mut later = BTreeMap::<SlotName, BTreeSet<(bool, Path)>>::new();
        for operation in entry.operations.iter_mut().rev() {
            if !self.contains(operation) {
                continue;
            }
            let drops = later.entry(operation.slot(&Path::root())).or_default();
            let Ok(writes) = operation.writes.flat_map(|write: SlotWrite| {
                let is_bulk = matches!(write, SlotWrite::DropElements { .. });
                let is_drop =
                    is_bulk || matches!(&write, SlotWrite::Drop { path } if !path.is_root());
                let stays = !is_drop || drops.insert((is_bulk, write.path().clone()));
                Ok::<Option<SlotWrite>, Infallible>(stays.then_some(write))
            });
            operation.writes = writes;
        }
        entry
            .operations
            .retain(|operation| !operation.writes.is_empty());
    }
}

impl Version {
    /// A copy without its large value and large ancestors. `None` if it has neither.
    #[must_use]
    pub fn abridged(&self, path: &Path) -> Option<Version> {
        let Content::Value(value) = &self.content else {
            return None;
        };
        let is_large = value.data.len() > WHOLE_BYTES_MAX;
        let keeps_much = self.provenance.keeps.bytes() > WHOLE_BYTES_MAX;
        if !(is_large || keeps_much) || self.is_abridged() {
            return None;
        }
        let mut short: Version = self.clone();
        // A client can give a Register the media type of a piece.
        if !path.is_root() && piece::is_piece(&self.content) {
            short.content = Content::Value(Value {
                media: value.media.clone(),
                data: text::without_update(&self.content)?,
            });
        } else if is_large {
            short.content = Content::Value(digest_of(value));
        }
        if let Keeps::Ancestors(all) = &mut short.provenance.keeps {
            for ancestor in Arc::make_mut(all) {
                if ancestor.value.data.len() > WHOLE_BYTES_MAX {
                    ancestor.value = digest_of(&ancestor.value);
                }
            }
        } else if keeps_much {
            // Otherwise only tombstones have this.
            short.provenance.keeps = Keeps::Document;
        }
        (short != *self).then_some(short)
    }

    /// Whether its value or its ancestors have been replaced.
    #[must_use]
    pub fn is_abridged(&self) -> bool {
        let Content::Value(value) = &self.content else {
            return false;
        };
        is_digest(value)
            || self.provenance.keeps == Keeps::Document
            || self.lacks_ancestor(|_| true)
    }

    /// Whether one of the wanted ancestors has been replaced.
    pub(crate) fn lacks_ancestor(&self, is_wanted: impl Fn(Dot) -> bool) -> bool {
        self.provenance
            .keeps
            .ancestors()
            .iter()
            .any(|one| is_wanted(one.dot) && is_digest(&one.value))
    }
}

/// Compares two values, each of which may be abridged.
pub(crate) fn is_same(one: &Value, other: &Value) -> bool {
    one == other || (is_digest(one) != is_digest(other) && whole_digest(one) == whole_digest(other))
}

/// [`Value::digest`] of the whole value.
pub(crate) fn whole_digest(stored: &Value) -> u128 {
    if is_digest(stored)
        && let Ok(text) = str::from_utf8(&stored.data)
        && let Ok(digest) = u128::from_str_radix(text.trim_matches('"'), 16)
    {
        return digest;
    }
    stored.digest()
}

pub(crate) fn is_digest(value: &Value) -> bool {
    value.media.as_deref() == Some(MEDIA)
}

/// A JSON string, so that a required field still has a value.
fn digest_of(value: &Value) -> Value {
    Value {
        media: Some(MEDIA.into()),
        data: Bytes::from(format!("\"{:x}\"", value.digest())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::merge::changes::Changes;
    use crate::provenance::Provenance;
    use crate::slot::ConflictMark;
    use crate::{ReplicaId, Slot, Timestamp};

    fn version(replica: u64, written_ms: u64) -> Version {
        let value = Value::json("1".repeat(2 * WHOLE_BYTES_MAX));
        Version {
            dot: Dot::new(ReplicaId(replica), 1),
            time: Timestamp::from_millis(written_ms),
            content: Content::Value(value.clone()),
            creates: false,
            provenance: Provenance {
                level: Level::NEWEST,
                expires: Some(written_ms + 10),
                keeps: Keeps::Changes(Arc::new(Changes {
                    from: Some(value),
                    ..Changes::default()
                })),
                ..Provenance::default()
            },
            conflict: ConflictMark::default(),
        }
    }

    #[test]
    fn a_digest_compares_like_its_value() {
        let mut whole: Version = version(1, 1);
        let short: Version = whole.abridged(&Path::root()).unwrap();
        assert!(short.has_value_of(&whole) && whole.has_value_of(&short));
        assert_eq!(short.digest(), whole.digest());
        whole.content = Content::Value(Value::json("2"));
        assert!(!short.has_value_of(&whole));
    }

    #[test]
    fn an_abridged_version_of_a_merge_function_is_still_renewed() {
        let mut slot = Slot::default();
        slot.insert(version(1, 1).abridged(&Path::root()).unwrap());
        slot.insert(version(2, 100));
        assert!(slot.outlived(101).is_none());
    }
}
