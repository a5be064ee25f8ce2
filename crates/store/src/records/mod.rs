//! One file per stored record kind: its key, its bytes, its golden snapshot.
//!
//! Values are Protocol Buffers messages after one format byte, now [`FORMAT`] ([`slot`]s have a second one); field numbers are never
//! reused. Two values are bare numbers of eight bytes: an arrival index by dot, a ledger row's time by id.
//! Numbers in keys are big-endian, so byte order is number order. Each kind's tests pin its bytes: a
//! snapshot that has to change is a break of the format.

pub(crate) mod agreement;
pub mod applied;
pub mod arrival;
pub mod backlog;
#[cfg(test)]
pub(crate) mod checks;
pub mod claims;
pub mod collections;
pub mod deferred;
pub mod difference;
pub(crate) mod discounts;
pub mod drops;
pub mod due;
pub mod expiry;
pub mod forgotten;
pub mod idempotency;
pub mod identity;
pub mod index;
pub mod inline_history;
pub mod ledger_row;
pub mod ledger_values;
pub mod level;
pub mod log_index;
pub mod numbers;
pub mod pending_repair;
mod provenance;
pub mod recovery;
pub(crate) mod resolved;
pub mod retained;
pub(crate) mod revisions;
mod rules;
pub mod slot;
pub mod slot_key;
pub mod superseded;
pub mod topology;
pub(crate) mod twins;
pub mod unlogged;

use bytes::{Buf, Bytes};
use prost::Message;

use atoll_core::VersionVector;
use atoll_core::wire::pb;

pub use crate::error::{BadRecord, FORMAT};

pub(crate) fn damaged(kind: &'static str, detail: impl std::fmt::Display) -> BadRecord {
    BadRecord::Damaged {
        kind,
        detail: detail.to_string(),
    }
}

pub(crate) fn encode(message: &impl Message) -> Vec<u8> {
    let mut out = Vec::with_capacity(1 + message.encoded_len());
    out.push(FORMAT);
    message.encode(&mut out).expect("a Vec grows");
    out
}

pub(crate) fn decode<M: Message + Default>(
    kind: &'static str,
    bytes: Bytes,
) -> Result<M, BadRecord> {
    let mut message = bytes;
    match message.first().copied() {
        Some(FORMAT) => {
            message.advance(1);
            M::decode(message).map_err(|e| damaged(kind, e))
        }
        Some(found) => Err(BadRecord::NewerFormat { kind, found }),
        None => Err(damaged(kind, "it is empty")),
    }
}

pub(crate) fn vector(kind: &'static str, vector: pb::Vector) -> Result<VersionVector, BadRecord> {
    vector.try_into().map_err(|e| damaged(kind, e))
}

/// The number at `at` within a key or value.
pub(crate) fn number(kind: &'static str, bytes: &[u8], at: usize) -> Result<u64, BadRecord> {
    let slice = bytes.get(at..at + 8).and_then(|b| b.try_into().ok());
    slice
        .map(u64::from_be_bytes)
        .ok_or_else(|| damaged(kind, "it is too short"))
}

/// A value that is a number and nothing else.
pub(crate) fn bare_number(kind: &'static str, value: &[u8]) -> Result<u64, BadRecord> {
    if value.len() > 8 {
        return Err(damaged(kind, "it is too long"));
    }
    number(kind, value, 0)
}
