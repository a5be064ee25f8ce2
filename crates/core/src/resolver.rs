//! What an entry says about the conflict that it resolves on request; from level 10 on.

use bytes::Bytes;
use prost::Message;

use crate::state::ConflictId;

/// Marks a write as a requested resolution.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Resolver {
    /// Empty if unknown.
    #[prost(string, tag = "1")]
    pub user: String,
    /// Set if the conflict is derived from the state, and so disappears with this write.
    #[prost(message, optional, tag = "2")]
    pub conflict: Option<ResolvedConflict>,
}

/// A constraint violation or revision conflict, as the resolving region saw it.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ResolvedConflict {
    /// The name of its collection.
    #[prost(string, tag = "1")]
    pub collection: String,
    /// Its [`ConflictId`], big-endian.
    #[prost(bytes = "vec", tag = "2")]
    pub id: Vec<u8>,
    /// When it was detected, as a [`Timestamp`](crate::Timestamp).
    #[prost(fixed64, tag = "3")]
    pub detected: u64,
    /// The dot of one of its versions, as text. A drop that takes the version also takes the record.
    #[prost(string, tag = "4")]
    pub version: String,
    /// Its versions and the result, which only readers decode.
    #[prost(bytes = "bytes", tag = "5")]
    pub description: Bytes,
}

impl ResolvedConflict {
    /// Zero if malformed.
    #[must_use]
    pub fn row_id(&self) -> ConflictId {
        ConflictId(<[u8; 16]>::try_from(&self.id[..]).map_or(0, u128::from_be_bytes))
    }
}
