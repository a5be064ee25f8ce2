//! The due list: slots to look at before an entry leaves the log. Family `meta`, key: `due/` · arrival index (8) · slot key.

use bytes::Bytes;
use prost::Message;

use super::{BadRecord, number};

const KIND: &str = "due";
/// What all keys begin with.
pub const PREFIX: &[u8] = b"due/";
pub(crate) const END: &[u8] = b"due0";

/// How far the look at a slot with a long history has come. Empty until one is interrupted.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Progress {
    /// The key of the last superseded version that was looked at.
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) after: Vec<u8>,
    /// When the slot is due again, as of the look's beginning.
    #[prost(uint64, optional, tag = "2")]
    pub(crate) again_at: Option<u64>,
}

pub(crate) fn key(arrival: u64, slot_key: &[u8]) -> Vec<u8> {
    [PREFIX, &arrival.to_be_bytes(), slot_key].concat()
}

/// The arrival index and the slot's key.
pub(crate) fn decode_key(key: &[u8]) -> Result<(u64, &[u8]), BadRecord> {
    Ok((number(KIND, key, PREFIX.len())?, &key[PREFIX.len() + 8..]))
}

pub(crate) fn encode(progress: &Progress) -> Vec<u8> {
    super::encode(progress)
}

pub(crate) fn decode(bytes: Bytes) -> Result<Progress, BadRecord> {
    super::decode(KIND, bytes)
}
