//! The collections that were dropped. Family `meta`, key `drops`; absent until one is.

use std::sync::Arc;

use atoll_core::drops::{DropId, Dropped, Drops, DropsOfName};
use atoll_core::wire::pb;
use atoll_core::{Dot, ReplicaId, Timestamp};
use bytes::Bytes;
use prost::Message;

use super::{BadRecord, damaged, vector};
use crate::engine::{Family, Read};
use crate::error::StoreError;

const KIND: &str = "drops";
pub(crate) const KEY: &[u8] = b"drops";

/// How far the walk is that removes what drops have left among the records of other collections.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Clearing {
    /// The ledger comes first, then the records of expiry.
    #[prost(bool, tag = "1")]
    pub(crate) has_ledger: bool,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) from: Bytes,
}

/// The record.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DropRecord {
    /// The drops.
    pub drops: Arc<Drops>,
    /// Set until nothing is left of them.
    pub clearing: Option<Clearing>,
}

pub(crate) fn read(read: &dyn Read) -> Result<DropRecord, StoreError> {
    Ok(decode(read.get(Family::Meta, KEY)?)?)
}

pub(crate) fn encode(DropRecord { drops, clearing }: &DropRecord) -> Vec<u8> {
    let dropped = |one: &Dropped| DroppedPb {
        replica: one.dot.replica.0,
        seq: one.dot.seq,
        time: one.time.0,
        discarded: one.discarded,
        stays_declared: one.stays_declared,
        request: one.request.map(|id| id.0),
    };
    let names = drops.0.iter().map(|(name, drops)| NamePb {
        collection: name.to_string(),
        all: drops.all.iter().map(dropped).collect(),
        taken: (&drops.taken).into(),
        seen: drops.seen.as_ref().map(Into::into),
    });
    super::encode(&DropsPb {
        names: names.collect(),
        clearing: clearing.clone(),
    })
}

pub(crate) fn decode(bytes: Option<Bytes>) -> Result<DropRecord, BadRecord> {
    let message = bytes.map(|bytes| super::decode(KIND, bytes)).transpose()?;
    let DropsPb { names, clearing } = message.unwrap_or_default();
    let dropped = |one: &DroppedPb| Dropped {
        dot: Dot::new(ReplicaId(one.replica), one.seq),
        time: Timestamp(one.time),
        discarded: one.discarded,
        stays_declared: one.stays_declared,
        request: one.request.map(DropId),
    };
    let mut drops = Drops::default();
    for name in names {
        let dots = name.all.iter().map(|one| (ReplicaId(one.replica), one.seq));
        let of_name = DropsOfName {
            dots: dots.collect(),
            all: name.all.iter().map(dropped).collect(),
            taken: vector(KIND, name.taken)?,
            seen: name.seen.map(|seen| vector(KIND, seen)).transpose()?,
        };
        let collection = name.collection.parse().map_err(|e| damaged(KIND, e))?;
        drops.0.insert(collection, of_name);
    }
    let drops = Arc::new(drops);
    Ok(DropRecord { drops, clearing })
}

#[derive(Clone, PartialEq, Message)]
struct DropsPb {
    #[prost(message, repeated, tag = "1")]
    names: Vec<NamePb>,
    #[prost(message, optional, tag = "2")]
    clearing: Option<Clearing>,
}

#[derive(Clone, PartialEq, Message)]
struct NamePb {
    #[prost(string, tag = "1")]
    collection: String,
    #[prost(message, repeated, tag = "2")]
    all: Vec<DroppedPb>,
    #[prost(message, required, tag = "3")]
    taken: pb::Vector,
    #[prost(message, optional, tag = "4")]
    seen: Option<pb::Vector>,
}

#[derive(Clone, PartialEq, Message)]
struct DroppedPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(fixed64, tag = "3")]
    time: u64,
    #[prost(uint64, tag = "4")]
    discarded: u64,
    #[prost(bool, tag = "5")]
    stays_declared: bool,
    #[prost(fixed64, optional, tag = "6")]
    request: Option<u64>,
}
