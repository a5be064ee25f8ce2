//! What two regions say to each other while one copies the other's state. Heads and chunks go into the Raft log as they are.

use bytes::Bytes;
use prost::Message;
use twox_hash::XxHash3_128;

use crate::records::recovery::Position;

/// What the asking region has from a position on.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Question {
    /// Where the first range begins; each later one begins where the last has ended.
    #[prost(message, required, tag = "1")]
    pub at: Position,
    #[prost(message, repeated, tag = "2")]
    pub(crate) ranges: Vec<RangeDigest>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct RangeDigest {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) to: Bytes,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) digest: Vec<u8>,
}

/// The ranges that differ, between a position and `to`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Chunk {
    #[prost(message, required, tag = "1")]
    pub(crate) at: Position,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) to: Bytes,
    #[prost(message, repeated, tag = "3")]
    pub(crate) ranges: Vec<Range>,
}

/// All records from `from` to before `to`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Range {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) from: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) to: Bytes,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(crate) keys: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    pub(crate) values: Vec<Bytes>,
}

/// A message, followed by its digest.
#[must_use]
pub fn seal(message: &impl Message) -> Bytes {
    let mut bytes = Vec::with_capacity(message.encoded_len() + 16);
    message.encode_raw(&mut bytes);
    bytes.extend(XxHash3_128::oneshot(&bytes).to_be_bytes());
    bytes.into()
}

/// Reads what [`seal`] has made; `None` when it does not fit its digest.
#[must_use]
pub fn unseal<M: Message + Default>(sealed: &Bytes) -> Option<M> {
    let (message, digest) = sealed.split_last_chunk()?;
    if XxHash3_128::oneshot(message) != u128::from_be_bytes(*digest) {
        return None;
    }
    M::decode(sealed.slice_ref(message)).ok()
}
