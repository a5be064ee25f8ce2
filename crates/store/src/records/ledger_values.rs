//! The two values of a conflict, which outlive their entries. Family `ledger`, key: 0x03 · id (16); from level 3 on.
//!
//! They lie apart from the rows, which are scanned and rewritten. From level 10 on, the result of a requested resolution is added.

use bytes::Bytes;
use prost::Message;

use atoll_core::content::Class;
use atoll_core::state::{ConflictId, LedgerRow};
use atoll_core::wire::pb;
use atoll_core::{Content, Dot, Value};

use super::BadRecord;
use crate::detach::Detach;

const KIND: &str = "ledger values";

pub(crate) fn key(id: ConflictId) -> Vec<u8> {
    [&[3], &id.0.to_be_bytes()[..]].concat()
}

/// In the row's order. A tombstone has none.
pub(crate) fn encode([first, second]: &[Option<Value>; 2]) -> Vec<u8> {
    super::encode(&ValuesPb {
        first: first.as_ref().map(Into::into),
        second: second.as_ref().map(Into::into),
        result: None,
    })
}

/// What the two versions of a row said.
pub(crate) fn decode(row: &LedgerRow, bytes: Bytes) -> Result<[Option<Content>; 2], BadRecord> {
    let ValuesPb {
        first,
        second,
        result,
    } = super::decode(KIND, bytes)?;
    let contents: [Option<Content>; 2] =
        [(row.classes.0, first), (row.classes.1, second)].map(|(class, value)| match class {
            Class::Tombstone | Class::Swept => Some(Content::Tombstone),
            Class::Value | Class::Object => value.map(|value| Content::Value(value.into())),
        });
    // A page of rows does not count their results.
    Ok(if result.is_some() {
        contents.each_ref().map(Detach::detached)
    } else {
        contents
    })
}

/// The write that replaced both versions of a conflict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvingWrite {
    /// Its entry.
    pub dot: Dot,
    /// Empty if unknown.
    pub user: String,
    /// What it wrote, if known.
    pub content: Option<Content>,
}

pub(crate) fn with_result(record: Bytes, write: ResolvingWrite) -> Result<Vec<u8>, BadRecord> {
    let ResolvingWrite { dot, user, content } = write;
    let mut values: ValuesPb = super::decode(KIND, record)?;
    values.result = Some(ResultPb {
        dot: pb::Dot {
            replica: dot.replica.0,
            seq: dot.seq,
        },
        user,
        is_deleted: content == Some(Content::Tombstone),
        value: match &content {
            Some(Content::Value(value)) => Some(value.into()),
            Some(Content::Object | Content::Tombstone) | None => None,
        },
    });
    Ok(super::encode(&values))
}

pub(crate) fn decode_result(record: Bytes) -> Result<Option<ResolvingWrite>, BadRecord> {
    let values: ValuesPb = super::decode(KIND, record)?;
    Ok(values.result.map(|result| ResolvingWrite {
        dot: Dot::from(&result.dot),
        user: result.user,
        content: match result.value {
            Some(value) => Some(Content::Value(value.into())),
            None => result.is_deleted.then_some(Content::Tombstone),
        },
    }))
}

#[derive(Clone, PartialEq, Message)]
struct ValuesPb {
    #[prost(message, optional, tag = "1")]
    first: Option<pb::Value>,
    #[prost(message, optional, tag = "2")]
    second: Option<pb::Value>,
    #[prost(message, optional, tag = "3")]
    result: Option<ResultPb>,
}

#[derive(Clone, PartialEq, Message)]
struct ResultPb {
    #[prost(message, required, tag = "1")]
    dot: pb::Dot,
    #[prost(string, tag = "2")]
    user: String,
    #[prost(message, optional, tag = "3")]
    value: Option<pb::Value>,
    #[prost(bool, tag = "4")]
    is_deleted: bool,
}
