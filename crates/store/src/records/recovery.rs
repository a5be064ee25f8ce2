//! How far a region has come that began anew. Family `meta`, key `recovery`; absent until one does.

use bytes::Bytes;
use prost::Message;

use atoll_core::ReplicaId;
use atoll_core::wire::pb;

use crate::engine::{Family, Read};
use crate::error::StoreError;

const KIND: &str = "recovery";
pub(crate) const KEY: &[u8] = b"recovery";

/// A region's last recovery: it copies another region's state, then returns what only it had.
#[derive(Clone, PartialEq, Message)]
pub struct Recovery {
    #[prost(fixed64, optional, tag = "1")]
    pub(crate) replica: Option<u64>,
    /// Set until the copy is whole.
    #[prost(message, optional, tag = "2")]
    pub copying: Option<Position>,
    /// The checkpoint that is copied.
    #[prost(message, optional, tag = "3")]
    pub head: Option<Head>,
    /// Set until all has returned.
    #[prost(message, optional, tag = "4")]
    pub former: Option<FormerLog>,
    /// Bytes of the records received.
    #[prost(uint64, tag = "5")]
    pub bytes: u64,
    /// Keys among them.
    #[prost(uint64, tag = "6")]
    pub keys: u64,
    /// Entries returned.
    #[prost(uint64, tag = "7")]
    pub returned: u64,
    /// Those of them that met a conflict.
    #[prost(uint64, tag = "8")]
    pub conflicts: u64,
    /// Set if it began with a damaged file.
    #[prost(message, optional, tag = "9")]
    pub damage: Option<Damage>,
    /// Set, with `copying`, while an archive is [restored](crate::restore): the number of that attempt.
    #[prost(fixed64, optional, tag = "10")]
    pub restoring: Option<u64>,
}

/// Names a checkpoint, and holds those of its records that are taken over at the end.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Head {
    /// A random number.
    #[prost(fixed64, tag = "1")]
    pub checkpoint: u64,
    /// The region that has it.
    #[prost(string, tag = "2")]
    pub source: String,
    /// The source's level.
    #[prost(uint32, tag = "3")]
    pub level: u32,
    #[prost(bytes = "bytes", tag = "4")]
    pub(crate) applied: Bytes,
    #[prost(bytes = "bytes", tag = "5")]
    pub(crate) retained: Bytes,
    #[prost(bytes = "bytes", tag = "6")]
    pub(crate) regions: Bytes,
    #[prost(bytes = "bytes", optional, tag = "7")]
    pub(crate) topology: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "8")]
    pub(crate) claims: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "9")]
    pub(crate) drops: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "10")]
    pub(crate) agreement: Option<Bytes>,
}

/// Where a copy goes on.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Position {
    /// As in [`Head`].
    #[prost(fixed64, tag = "1")]
    pub checkpoint: u64,
    #[prost(uint32, tag = "2")]
    pub(crate) section: u32,
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) from: Bytes,
}

/// What a damaged file has cost.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Damage {
    /// Its name.
    #[prost(string, tag = "1")]
    pub file: String,
    /// At most so many entries that no other region had could not be read. `None` when the damage hides the number.
    #[prost(uint64, optional, tag = "2")]
    pub missing: Option<u64>,
}

/// The log of the region's former incarnation. It stays among the arrivals, before the log's beginning.
#[derive(Clone, PartialEq, Message)]
pub struct FormerLog {
    /// The next arrival to look at.
    #[prost(uint64, tag = "1")]
    pub(crate) next: u64,
    /// One past its last.
    #[prost(uint64, tag = "2")]
    pub(crate) end: u64,
    /// As in [`atoll_core::returning::carry`].
    #[prost(message, repeated, tag = "3")]
    pub(crate) forks: Vec<pb::Dot>,
}

impl Recovery {
    /// The replica id that the region has since. The one in its identity goes on naming its Raft group.
    #[must_use]
    pub fn replica_id(&self) -> Option<ReplicaId> {
        self.replica.map(ReplicaId)
    }

    /// Whether the state lacks something still.
    #[must_use]
    pub fn is_under_way(&self) -> bool {
        self.copying.is_some() || self.former.is_some()
    }
}

pub(crate) fn encode(recovery: &Recovery) -> Vec<u8> {
    super::encode(recovery)
}

/// What the state says.
///
/// # Errors
/// When it cannot be read.
pub fn read(read: &dyn Read) -> Result<Recovery, StoreError> {
    let bytes = read.get(Family::Meta, KEY)?;
    Ok(bytes
        .map(|bytes| super::decode(KIND, bytes))
        .transpose()?
        .unwrap_or_default())
}
