//! What can go wrong below a region's state.

mod engine;
mod record;

use atoll_core::wire::BadFrame;

pub use self::engine::{EngineError, OpenError};
pub use self::record::{BadRecord, FORMAT};

/// The state could not be read or written. Nothing of the group at hand was committed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The disk.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// A record.
    #[error(transparent)]
    Record(#[from] BadRecord),
    /// There is half a state: another node's was being installed, and it was not finished.
    #[error(
        "the state is incomplete, because its replacement has not finished; another node of the region must send the \
         state again. If the region has no other node, restore the data directory from a copy"
    )]
    BeingReplaced,
    /// Somebody lacks entries that the log has dropped.
    #[error("the requested log entries have been truncated")]
    Truncated,
    /// An excerpt would grow too large on its way to a later vector.
    #[error(
        "the comparison is inconclusive, because too much was written to the compared keys meanwhile; try again"
    )]
    Inconclusive,
    /// A text names a version that is not stored.
    #[error("the content of a compacted text is missing")]
    NoWhole,
    /// A collection of type Revisions cannot be read yet.
    #[error("the collection's documents are being indexed; try again, or use another region")]
    Indexing,
    /// The group must load a record of this size, which exceeds [`Region::permit_records`](crate::Region::permit_records).
    #[error("applying the commands needs memory for a record of {0} bytes")]
    RecordNeedsMemory(usize),
    /// An entry in the log.
    #[error(transparent)]
    Frame(#[from] BadFrame),
}
