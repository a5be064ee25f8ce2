//! Which entries are [twins](atoll_core::retries). Family `meta`, within the section of idempotency keys.
//!
//! - `once/c/` · replica id (8) · sequence (8) → the entry's twins. Deleted with the entry's idempotency key
//! - `once/v` → a vector that covers all entries with twins

use prost::Message;

use atoll_core::retries::Twin;
use atoll_core::wire::pb;
use atoll_core::{CollectionName, Dot, ReplicaId, Timestamp, VersionVector};

use super::{BadRecord, damaged};

const KIND: &str = "twins";
const BY_DOT: &[u8] = b"once/c/";
pub(crate) const VECTOR: &[u8] = b"once/v";

pub(crate) fn prefix(origin: ReplicaId) -> Vec<u8> {
    [BY_DOT, &origin.0.to_be_bytes()].concat()
}

pub(crate) fn key(dot: Dot) -> Vec<u8> {
    [&prefix(dot.replica)[..], &dot.seq.to_be_bytes()].concat()
}

/// Reads the part of a key that follows [`prefix`].
pub(crate) fn decode_seq(rest: &[u8]) -> Result<u64, BadRecord> {
    super::number(KIND, rest, 0)
}

pub(crate) fn encode(twins: &[Twin]) -> Vec<u8> {
    let to_pb = |twin: &Twin| TwinPb {
        replica: twin.dot.replica.0,
        seq: twin.dot.seq,
        time: twin.time.0,
        voided: twin.voided.iter().map(ToString::to_string).collect(),
    };
    super::encode(&TwinsPb {
        twins: twins.iter().map(to_pb).collect(),
    })
}

pub(crate) fn decode(bytes: Vec<u8>) -> Result<Vec<Twin>, BadRecord> {
    let message: TwinsPb = super::decode(KIND, bytes.into())?;
    let from_pb = |twin: &TwinPb| {
        Ok(Twin {
            dot: Dot::new(ReplicaId(twin.replica), twin.seq),
            time: Timestamp(twin.time),
            voided: decode_names(&twin.voided)?,
        })
    };
    message.twins.iter().map(from_pb).collect()
}

pub(super) fn decode_names(names: &[String]) -> Result<Vec<CollectionName>, BadRecord> {
    names
        .iter()
        .map(|name| name.parse::<CollectionName>().map_err(|e| damaged(KIND, e)))
        .collect()
}

pub(crate) fn encode_vector(vector: &VersionVector) -> Vec<u8> {
    super::encode(&pb::Vector::from(vector))
}

pub(crate) fn decode_vector(bytes: Vec<u8>) -> Result<VersionVector, BadRecord> {
    let vector: pb::Vector = super::decode(KIND, bytes.into())?;
    super::vector(KIND, vector)
}

#[derive(Clone, PartialEq, Message)]
struct TwinsPb {
    #[prost(message, repeated, tag = "1")]
    twins: Vec<TwinPb>,
}

#[derive(Clone, PartialEq, Message)]
struct TwinPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(fixed64, tag = "3")]
    time: u64,
    #[prost(string, repeated, tag = "5")]
    voided: Vec<String>,
}
