//! Everything that can go wrong with a read or a write. Each protocol has its own way to say it.

use std::time::Duration;

use atoll_api::http::{Reason, Vector, WriteConcern};
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::{CollectionName, Dot};
use atoll_store::StoreError;

use atoll_node_host::memory::MemoryError;
use atoll_node_raft::write_error::WriteError;

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    #[error("collection {:?} does not exist; declare it in the manifest", .0.as_str())]
    UnknownCollection(CollectionName),
    /// The caller may not, or a change of users makes no sense.
    #[error("{refusal}")]
    NoAccess {
        refusal: atoll_node_access::NoAccess,
        /// The intent at fault, of several.
        operation: Option<usize>,
    },
    /// In CouchDB's words, which clients compare.
    #[error("Database does not exist.")]
    NoDatabase,
    /// Nothing of it was written, except where said.
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error(
        "timed out after {within:?} waiting for the session's writes to replicate from {}; send the request to the \
         region that accepted the writes, or omit the session token",
        named(missing)
    )]
    NotReached { missing: Vector, within: Duration },
    #[error("write concern {concern} can never be met: the store has {regions} regions")]
    ImpossibleConcern {
        concern: WriteConcern,
        regions: usize,
    },
    #[error(
        "the write is committed, but write concern {concern} was not met within {within:?}; the write will replicate \
         later, so do not repeat it"
    )]
    ConcernNotMet {
        dot: Dot,
        concern: WriteConcern,
        within: Duration,
        /// The regions that have it.
        seen_by: Vec<String>,
    },
    #[error("the region has no leader confirmed by a Raft quorum; try again")]
    NoLeader,
    /// Nothing was written. The leader would answer the same request over HTTP.
    #[error(
        "the region's leader runs an older version; try again, or send the request to the leader"
    )]
    LeaderOutdated,
    /// Nothing was written.
    #[error("this node has not caught up with its region's leader; try again, or use another node")]
    Lagging,
    #[error(
        "the region's leader did not respond, so the outcome of the write is unknown; read the key to check, or retry \
         with the same Idempotency-Key"
    )]
    Unanswered,
    #[error("the values are too large for one response; read fewer keys at once")]
    AnswerTooLarge { limit: usize },
    #[error("the node has reached its limit of streaming subscribers; try again later, or poll")]
    TooManyFollowers,
    #[error("this region is joining the store and does not have all data yet; use another region")]
    Recovering,
    #[error(
        "the cursor has expired: a later delete has been garbage-collected, or writes were lost with a region; start again \
         without `since`, and discard the keys that are not returned"
    )]
    CursorExpired,
    /// Nothing was written.
    #[error(transparent)]
    Memory(#[from] MemoryError),
    #[error("no worker process is available for scripts, functions or texts; try again")]
    FunctionsBusy,
    #[error("cannot merge this text: its updates contradict each other")]
    NotMerged,
    #[error("the read was interrupted")]
    EndedEarly,
    #[error("cannot read the stored data; check the node's log, and use another node")]
    Storage(#[source] StoreError),
}

impl From<StoreError> for DataError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Indexing => Refusal::IndexBuilding.because(error.to_string()).into(),
            error => DataError::Storage(error),
        }
    }
}

impl From<atoll_node_access::NoAccess> for DataError {
    fn from(refusal: atoll_node_access::NoAccess) -> Self {
        DataError::NoAccess {
            refusal,
            operation: None,
        }
    }
}

impl From<Rejection> for DataError {
    fn from(rejection: Rejection) -> Self {
        DataError::Write(rejection.into())
    }
}

impl DataError {
    /// The reason that clients and jobs are given.
    pub fn reason(&self) -> Reason {
        match self {
            DataError::Write(refusal) => refusal.reason(),
            DataError::UnknownCollection(_) => Reason::UnknownCollection,
            DataError::NoAccess { refusal, .. } => refusal.reason,
            DataError::NoDatabase => Reason::NotFound,
            DataError::NotReached { .. } => Reason::SessionNotReached,
            DataError::ImpossibleConcern { .. } => Reason::InvalidHeader,
            DataError::ConcernNotMet { .. } => Reason::WriteConcernTimeout,
            DataError::AnswerTooLarge { .. } => Reason::TooLarge,
            DataError::TooManyFollowers | DataError::FunctionsBusy => Reason::Overloaded,
            DataError::NoLeader | DataError::LeaderOutdated | DataError::Lagging => {
                Reason::NoLeader
            }
            DataError::Memory(MemoryError::Busy) => Reason::Overloaded,
            DataError::Memory(MemoryError::NodeTooSmall { .. }) => Reason::TooLarge,
            DataError::Recovering => Reason::Joining,
            DataError::CursorExpired => Reason::CursorExpired,
            DataError::Unanswered => Reason::OutcomeUnknown,
            DataError::EndedEarly | DataError::NotMerged => Reason::Internal,
            DataError::Storage(_) => Reason::StorageFailed,
        }
    }

    /// The rule that has refused, if one has.
    pub(super) fn refusal(&self) -> Option<Refusal> {
        match self {
            DataError::Write(WriteError::Rejected(Rejection::Rule { refusal, .. })) => {
                Some(*refusal)
            }
            _ => None,
        }
    }
}

fn named(missing: &Vector) -> String {
    let names = missing
        .iter()
        .map(|(region, seq)| format!("{region} up to {seq}"));
    names.collect::<Vec<_>>().join(", ")
}
