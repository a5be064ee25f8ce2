//! The homes that each region has declared. Family `meta`, key `claims`; absent until one does.

use bytes::Bytes;
use prost::Message;

use atoll_core::ReplicaId;
use atoll_core::home::Claims;
use atoll_core::wire::pb;

use super::{BadRecord, damaged};

const KIND: &str = "claims";
pub(crate) const KEY: &[u8] = b"claims";

pub(crate) fn encode(claims: &Claims) -> Vec<u8> {
    let all = claims.0.iter().flat_map(|(replica, declarations)| {
        declarations.iter().map(|(seq, declaration)| DeclaredPb {
            replica: replica.0,
            seq: *seq,
            declaration: declaration.into(),
        })
    });
    super::encode(&ClaimsPb { all: all.collect() })
}

pub(crate) fn decode(bytes: Option<Bytes>) -> Result<Claims, BadRecord> {
    let ClaimsPb { all } = bytes
        .map(|bytes| super::decode(KIND, bytes))
        .transpose()?
        .unwrap_or_default();
    let mut claims = Claims::default();
    for DeclaredPb {
        replica,
        seq,
        declaration,
    } in all
    {
        claims
            .0
            .entry(ReplicaId(replica))
            .or_default()
            .push((seq, declaration.try_into().map_err(|e| damaged(KIND, e))?));
    }
    Ok(claims)
}

#[derive(Clone, PartialEq, Message)]
struct ClaimsPb {
    #[prost(message, repeated, tag = "1")]
    all: Vec<DeclaredPb>,
}

#[derive(Clone, PartialEq, Message)]
struct DeclaredPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(message, required, tag = "3")]
    declaration: pb::Declaration,
}
