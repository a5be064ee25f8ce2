//! What can go wrong with an engine, each with what to do about it.

use std::{io, path::PathBuf};

use thiserror::Error;

/// A read or a write failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum EngineError {
    /// Ends an attempt of [`crate::engine::Budgeted`] or [`crate::engine::Gated`], whose caller never sees it.
    #[error("the read exceeded its budget")]
    OverBudget,
    /// The disk holds something else than was written.
    #[error(
        "{} is corrupt: {detail}. Nothing was repaired or discarded. Check the disk. If the node does not recover at its \
         next start, empty the data directory so that the node can catch up from other nodes",
        file.display()
    )]
    Corrupt {
        /// The damaged file, or the directory when it is not known which.
        file: PathBuf,
        /// Where in the file, and how it shows.
        detail: String,
    },
    /// No room is left, or only the reserve.
    #[error(
        "the disk of {} is full: {free_bytes} bytes are free, and {reserve_bytes} are reserved for flushing and log \
         truncation. Enlarge the volume or free disk space; acknowledged writes are safe",
        directory.display()
    )]
    DiskFull {
        /// The engine's directory.
        directory: PathBuf,
        /// Left on the file system.
        free_bytes: u64,
        /// Kept back from new writes. 0 if a write has failed; otherwise, a check has failed before anything changed.
        reserve_bytes: u64,
    },
    /// The operating system or RocksDB refused.
    #[error("could not {action} {}: {detail}", path.display())]
    Io {
        /// What was tried, as a verb.
        action: &'static str,
        /// On which file or directory.
        path: PathBuf,
        /// What came back.
        detail: String,
    },
}

impl EngineError {
    /// A failure of the operating system.
    pub(crate) fn io(action: &'static str, path: impl Into<PathBuf>, error: &io::Error) -> Self {
        Self::Io {
            action,
            path: path.into(),
            detail: error.to_string(),
        }
    }
}

/// A directory was not opened; no data in it was changed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum OpenError {
    /// Somebody else has it open.
    #[error(
        "{} is in use by another process. Stop that process first, or use a different data directory",
        directory.display()
    )]
    Locked {
        /// The directory asked for.
        directory: PathBuf,
    },
    /// A newer program wrote it.
    #[error(
        "{} has data format {found}, but this binary supports formats up to {known}. Run the version of atoll that wrote \
         the data, or a newer one; nothing was changed",
        directory.display()
    )]
    NewerFormat {
        /// The directory asked for.
        directory: PathBuf,
        /// The format on disk.
        found: u32,
        /// The newest format known here.
        known: u32,
    },
    /// Something else lives there.
    #[error(
        "{} is not an atoll directory: {detail}. Specify an empty or new directory; nothing was changed",
        directory.display()
    )]
    NotAtoll {
        /// The directory asked for.
        directory: PathBuf,
        /// What gives it away.
        detail: String,
    },
    /// The disk failed, is full or damaged.
    #[error(transparent)]
    Engine(#[from] EngineError),
}
