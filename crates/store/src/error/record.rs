//! The record format that this version reads, and the error for any other bytes.

/// The format byte of every record.
pub const FORMAT: u8 = 1;

/// A record that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadRecord {
    /// Written by a newer version.
    #[error("a {kind} record of format {found}, newer than {FORMAT}: upgrade this node")]
    NewerFormat {
        /// Which kind.
        kind: &'static str,
        /// Its format byte.
        found: u8,
    },
    /// A slot that was changed behind the store's back.
    #[error("a stored record does not match its checksum")]
    Checksum,
    /// Damaged.
    #[error("a {kind} record that cannot be read: {detail}; restore this node from its peers")]
    Damaged {
        /// Which kind.
        kind: &'static str,
        /// What does not fit.
        detail: String,
    },
}
