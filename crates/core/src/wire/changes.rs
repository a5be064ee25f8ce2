//! The bytes of the changes that a version keeps. Field numbers are never reused.

use bytes::Bytes;
use prost::Message;

use super::pb;
use crate::content::Value;
use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::merge::changes::{Change, Changes};
use crate::merge::copies::{CopiedChange, Copies};
use crate::version_vector::VersionVector;

/// Values and replica ids stand once, and are named by their places.
#[derive(Clone, PartialEq, Message)]
pub(super) struct ChangesPb {
    #[prost(message, repeated, tag = "1")]
    values: Vec<pb::Value>,
    /// Has the origins of all earlier changes.
    #[prost(message, required, tag = "2")]
    seen: pb::Vector,
    #[prost(uint64, tag = "3")]
    previous: u64,
    #[prost(uint64, optional, tag = "4")]
    from: Option<u64>,
    #[prost(fixed64, optional, tag = "5")]
    request: Option<u64>,
    #[prost(message, repeated, tag = "6")]
    earlier: Vec<ChangePb>,
    #[prost(message, repeated, tag = "7")]
    copies: Vec<CopyPb>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct CopyPb {
    #[prost(fixed64, tag = "1")]
    request: u64,
    #[prost(fixed64, tag = "2")]
    replica: u64,
    #[prost(uint64, tag = "3")]
    seq: u64,
    #[prost(fixed64, tag = "4")]
    time: u64,
    #[prost(bytes = "bytes", optional, tag = "5")]
    from: Option<Bytes>,
    #[prost(bytes = "bytes", tag = "6")]
    to: Bytes,
}

#[derive(Clone, PartialEq, Message)]
struct ChangePb {
    #[prost(uint64, tag = "1")]
    origin: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(uint64, tag = "3")]
    first: u64,
    #[prost(uint64, tag = "4")]
    previous: u64,
    #[prost(fixed64, tag = "5")]
    time: u64,
    /// A sequence for each origin.
    #[prost(uint64, repeated, tag = "6")]
    seen: Vec<u64>,
    #[prost(uint64, optional, tag = "7")]
    from: Option<u64>,
    #[prost(uint64, tag = "8")]
    to: u64,
}

impl From<&Changes> for ChangesPb {
    fn from(changes: &Changes) -> Self {
        let values = changes.values();
        let place = |value: &Value| values.iter().take_while(|one| **one != value).count() as u64;
        let origins = || changes.seen.iter().map(|(replica, _)| replica);
        let change = |one: &Change| ChangePb {
            origin: origins().take_while(|r| *r != one.dot.replica).count() as u64,
            seq: one.dot.seq,
            first: one.first,
            previous: one.previous,
            time: one.time.0,
            seen: origins().map(|replica| one.seen.get(replica)).collect(),
            from: one.from.as_ref().map(place),
            to: place(&one.to),
        };
        ChangesPb {
            seen: (&changes.seen).into(),
            previous: changes.previous,
            from: changes.from.as_ref().map(place),
            request: changes.request,
            copies: encode_copies(&changes.copies),
            earlier: changes.earlier.iter().map(change).collect(),
            values: values.iter().copied().map(Into::into).collect(),
        }
    }
}

/// A change that makes no sense is left out, like one that there was no room for.
impl From<ChangesPb> for Changes {
    fn from(message: ChangesPb) -> Self {
        let values = Vec::from_iter(message.values.into_iter().map(Value::from));
        let value = |place: u64| values.get(usize::try_from(place).ok()?).cloned();
        let origins = Vec::from_iter(message.seen.replicas.into_iter().map(ReplicaId));
        let vector = |seqs: Vec<u64>| VersionVector::from_iter(origins.iter().copied().zip(seqs));
        let change = |one: ChangePb| {
            let origin = origins.get(usize::try_from(one.origin).ok()?)?;
            Some(Change {
                dot: Dot::new(*origin, one.seq),
                first: one.first,
                previous: one.previous,
                time: Timestamp(one.time),
                seen: vector(one.seen),
                from: one.from.and_then(value),
                to: value(one.to)?,
            })
        };
        Changes {
            seen: vector(message.seen.seqs),
            previous: message.previous,
            from: message.from.and_then(value),
            request: message.request,
            copies: decode_copies(message.copies),
            earlier: message.earlier.into_iter().filter_map(change).collect(),
        }
    }
}

pub(super) fn encode_copies(copies: &Copies) -> Vec<CopyPb> {
    let encode = |one: &CopiedChange| CopyPb {
        request: one.request,
        replica: one.dot.replica.0,
        seq: one.dot.seq,
        time: one.time.0,
        from: one.from.clone(),
        to: one.to.clone(),
    };
    copies.0.iter().map(encode).collect()
}

pub(super) fn decode_copies(copies: Vec<CopyPb>) -> Copies {
    let decode = |one: CopyPb| CopiedChange {
        request: one.request,
        to: one.to,
        dot: Dot::new(ReplicaId(one.replica), one.seq),
        time: Timestamp(one.time),
        from: one.from,
    };
    Copies(copies.into_iter().map(decode).collect())
}
