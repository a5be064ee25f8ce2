//! The two values of a conflict, which outlive their entries. Family `ledger`, key: 0x03 · id (16); from level 3 on.
//!
//! They lie apart from the rows, which are scanned and rewritten.

use bytes::Bytes;
use prost::Message;

use atoll_core::content::Class;
use atoll_core::state::{ConflictId, LedgerRow};
use atoll_core::wire::pb;
use atoll_core::{Content, Value};

use super::BadRecord;

const KIND: &str = "ledger values";

pub(crate) fn key(id: ConflictId) -> Vec<u8> {
    [&[3], &id.0.to_be_bytes()[..]].concat()
}

/// In the row's order. A tombstone has none.
pub(crate) fn encode([first, second]: &[Option<Value>; 2]) -> Vec<u8> {
    super::encode(&ValuesPb {
        first: first.as_ref().map(Into::into),
        second: second.as_ref().map(Into::into),
    })
}

/// What the two versions of a row said.
pub(crate) fn decode(row: &LedgerRow, bytes: Bytes) -> Result<[Option<Content>; 2], BadRecord> {
    let ValuesPb { first, second } = super::decode(KIND, bytes)?;
    Ok(
        [(row.classes.0, first), (row.classes.1, second)].map(|(class, value)| match class {
            Class::Tombstone => Some(Content::Tombstone),
            _ => value.map(|value| Content::Value(value.into())),
        }),
    )
}

#[derive(Clone, PartialEq, Message)]
struct ValuesPb {
    #[prost(message, optional, tag = "1")]
    first: Option<pb::Value>,
    #[prost(message, optional, tag = "2")]
    second: Option<pb::Value>,
}
