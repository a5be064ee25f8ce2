//! What became of commands, and what they brought about.

use bytes::Bytes;

use atoll_core::intent::Rejection;
use atoll_core::revisions::Answer;
use atoll_core::revisions::keys::Name;
use atoll_core::text::Notice;
use atoll_core::{CollectionName, Dot, Key, Timestamp, VersionVector};

use super::{ConflictCounts, NotChanged};
use crate::records::arrival::{Arrival, ArrivalHeader};

/// What became of one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Of each write, in order. Those that were skipped are missing at the end, and have changed nothing.
    Written(Vec<Result<Written, Rejection>>),
    /// A round was proposed to the majority.
    Proposed(Box<Proposed>),
    /// Of remote entries.
    Merged(Merged),
    /// The collections are as declared now, or why they are not.
    Configured(Result<(), String>),
    /// The membership or the topology was changed by that entry, or why not.
    Changed(Result<Dot, NotChanged>),
    /// Done as far as one command goes: the same again does more.
    Unfinished,
    /// Done.
    Done,
}

/// An accepted write.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Written {
    /// Its entry; `None` when there was nothing to do.
    pub entry: Option<(Dot, Timestamp)>,
    /// All that the region had applied right after it.
    pub session: VersionVector,
    /// Whether it had been written before, under the same idempotency key; nothing was changed then.
    pub repeats: bool,
    /// The key that the store chose.
    pub key: Option<Key>,
    /// What a Counter stands at after operations on it alone.
    pub count: Option<i64>,
    /// The fingerprint of the one key that it wrote, if its writer knows what that holds now.
    pub tag: Option<u128>,
    /// The result that is specific to its protocol.
    pub output: Output,
}

/// The protocol-specific result of a write.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Output {
    /// The write has no such result.
    #[default]
    None,
    /// The result of each change to a collection of type Revisions.
    Revisions(Vec<Answer>),
    /// The encoded reply to each Redis command; empty if a watched key had changed.
    Redis(Vec<Bytes>),
}

impl Output {
    /// The results of a write to Revisions; empty for any other write.
    #[must_use]
    pub fn answers(&self) -> &[Answer] {
        match self {
            Output::Revisions(answers) => answers,
            Output::None | Output::Redis(_) => &[],
        }
    }

    /// [`Output::answers`], by value.
    #[must_use]
    pub fn into_answers(self) -> Vec<Answer> {
        match self {
            Output::Revisions(answers) => answers,
            Output::None | Output::Redis(_) => Vec::new(),
        }
    }

    /// The replies to Redis commands; empty for any other write.
    #[must_use]
    pub fn replies(&self) -> &[Bytes] {
        match self {
            Output::Redis(replies) => replies,
            Output::None | Output::Revisions(_) => &[],
        }
    }

    /// [`Output::replies`], by value.
    #[must_use]
    pub fn into_replies(self) -> Vec<Bytes> {
        match self {
            Output::Redis(replies) => replies,
            Output::None | Output::Revisions(_) => Vec::new(),
        }
    }
}

/// A round, and what its clients are told once it is decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposed {
    /// Its entry.
    pub dot: Dot,
    /// The frame of its first write. A log that has these bytes has all of the round.
    pub first: Option<Bytes>,
    /// Of each write, in order. Those that did not fit are missing at the end.
    pub written: Vec<Result<Written, Rejection>>,
}

/// What became of remote entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Merged {
    /// Applied now.
    pub applied: usize,
    /// Known already.
    pub duplicates: usize,
    /// Not applicable yet; the sender's order was broken on the way, and they must come again.
    pub early: usize,
    /// Not taken: the sender was removed by force. What counts of it comes from those that stay.
    pub refused: usize,
    /// The last entries, which must be proposed again because the command had done too much work, or met a deferred delete.
    pub skipped: usize,
    /// The command's work, in the unit of [`atoll_core::extent::COMMAND_WORK_MAX`].
    pub work: usize,
}

/// What one group of commands brought about.
#[derive(Debug, Default)]
pub struct Group {
    /// Of each command, in order.
    pub outcomes: Vec<Outcome>,
    /// The entries that it added, in order of arrival. Only the last ones, if they did not all fit into memory.
    pub arrivals: Vec<Arrival>,
    /// The entries before those in `arrivals`.
    pub spilled: Vec<ArrivalHeader>,
    /// New and resolved conflicts.
    pub conflicts: ConflictCounts,
    /// The databases that changed, in collections of type Revisions.
    pub databases: Vec<(CollectionName, Name)>,
    /// The lists and sorted sets that got elements.
    pub pushed: Vec<atoll_core::state::SlotName>,
    /// The full chunks of attachments that it stored.
    pub chunks: usize,
    /// What happened to texts, in order.
    pub texts: Vec<((CollectionName, Key), Notice)>,
    /// The keys of the damaged slots that it met.
    pub damaged: Vec<Bytes>,
    /// Keys that this region swept because they had expired.
    pub expired: u64,
    /// The keys that changed in the collection of users.
    pub access: Vec<Key>,
    /// The collections that were dropped.
    pub dropped: Vec<CollectionName>,
}
