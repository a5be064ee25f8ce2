//! The indexes of declared fields. Each region derives its own from its slots. Family `meta`: key `indexes` lists them, and
//! below `field/` · collection · 0x00 · path lie
//!
//! - `v` · value · that of the second field, if there is one · key → since when the key holds the value (8)
//! - `t` · time (8) · id (16) → the constraint (1) that a value breaks, and the value as JSON
//! - `i` · id (16) → that time (8)
//! - `b` · key → the key's record in the [backlog](super::backlog)
//!
//! A Mixed collection has one index, of the root, with [records of its own](atoll_core::types::mixed::index).

use bytes::Bytes;
use prost::Message;

use atoll_core::constraint::Constraint;
use atoll_core::field::{Field, Held};
use atoll_core::path::{read_segment, write_segment};
use atoll_core::scalar::Scalar;
use atoll_core::state::{ConflictId, ReadState, SlotName};
use atoll_core::{CollectionName, Key, Timestamp, wire};

use super::rules::FieldPb;
use super::{BadRecord, damaged};
use crate::engine::prefix_end;

const KIND: &str = "index";
pub(crate) const KEY: &[u8] = b"indexes";

/// The index of one field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Index {
    /// Its collection.
    pub collection: CollectionName,
    /// The field as it was declared then; whether it is enforced is asked of the collection.
    pub field: Field,
    /// See [`atoll_core::CollectionSpec::guarded_field`].
    pub(crate) is_guarded: bool,
    /// Set until it has all keys that were there before it. Writes keep it up to date from its first moment.
    pub building: Option<Building>,
}

/// How far the walk over a collection is.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Building {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) next: Bytes,
    /// Keys so far.
    #[prost(uint64, tag = "2")]
    pub keys: u64,
    /// The data came from regions where the constraint holds already, so writes that need it wait.
    #[prost(bool, tag = "3")]
    pub(crate) is_inherited: bool,
}

impl Index {
    /// What whoever needs it is told while it is built.
    #[must_use]
    pub fn progress(&self) -> String {
        let keys = self.building.as_ref().map_or(0, |building| building.keys);
        format!(
            "the index of {} in {} is being built ({keys} keys so far); try again",
            if self.is_mixed() {
                "the keys".to_owned()
            } else {
                self.field.path.pointer()
            },
            self.collection
        )
    }

    pub(crate) fn is_mixed(&self) -> bool {
        self.field.path.is_root()
    }

    /// Whether its walk has passed a slot. Counts must take each slot once, so writes leave the others to the walk.
    pub(crate) fn has_reached(&self, at: &SlotName) -> bool {
        (self.building.as_ref()).is_none_or(|building| super::slot_key::encode(at) < building.next)
    }

    /// The field's slot in one key.
    pub(crate) fn slot(&self, key: &Key) -> SlotName {
        SlotName {
            collection: self.collection.clone(),
            key: key.clone(),
            path: self.field.path.clone(),
        }
    }

    /// The values that a key holds in it.
    pub(crate) fn held<S: ReadState>(&self, state: &S, key: &Key) -> Result<Held, S::Error> {
        self.field.held(state, &self.slot(key), self.is_guarded)
    }

    /// What all of its records begin with.
    pub(crate) fn prefix(&self) -> Vec<u8> {
        self.key(&[])
    }

    /// A row, or with less than value and key what rows begin with.
    pub(crate) fn row(&self, value: &[u8], key: &[u8]) -> Vec<u8> {
        self.key(&[b"v", value, key])
    }

    /// The same from both values. `second` is empty in an index on one field.
    pub(crate) fn row_of_pair(&self, first: &[u8], second: &[u8], key: &[u8]) -> Vec<u8> {
        self.key(&[b"v", first, second, key])
    }

    pub(crate) fn violations(&self) -> Vec<u8> {
        self.key(&[b"t"])
    }

    pub(crate) fn violation(&self, detected: Timestamp, id: ConflictId) -> Vec<u8> {
        self.key(&[b"t", &detected.0.to_be_bytes(), &id.0.to_be_bytes()])
    }

    pub(crate) fn violation_time(&self, id: ConflictId) -> Vec<u8> {
        self.key(&[b"i", &id.0.to_be_bytes()])
    }

    pub(crate) fn key(&self, parts: &[&[u8]]) -> Vec<u8> {
        let mut key = Vec::with_capacity(128);
        for part in [b"field/", self.collection.as_str().as_bytes(), &[0]] {
            key.extend_from_slice(part);
        }
        let path = self.field.path.as_bytes();
        match &self.field.then {
            Some(then) => write_segment(&mut key, &[path, &[0, 0], then.as_bytes()].concat()),
            None => write_segment(&mut key, path),
        }
        parts.iter().for_each(|part| key.extend_from_slice(part));
        key
    }
}

/// The first key behind all that begin with one of these prefixes.
pub(crate) fn end_of(prefix: &[u8]) -> Vec<u8> {
    prefix_end(prefix).expect("it begins with a letter")
}

/// The bytes of the value and the key, from what follows the `v` of a row.
pub(crate) fn decode_row<'a>(index: &Index, row: &'a [u8]) -> Result<(&'a [u8], Key), BadRecord> {
    let mut key = row;
    for _ in 0..=usize::from(index.field.then.is_some()) {
        (_, key) = read_segment(key).ok_or_else(|| damaged(KIND, "a row without a value"))?;
    }
    Ok((&row[..row.len() - key.len()], decode_key(key)?))
}

pub(crate) fn decode_key(key: &[u8]) -> Result<Key, BadRecord> {
    Key::new(Bytes::copy_from_slice(key)).map_err(|e| damaged(KIND, e))
}

/// The time that these bytes begin with.
pub(crate) fn decode_time(bytes: &[u8]) -> Result<Timestamp, BadRecord> {
    super::number(KIND, bytes, 0).map(Timestamp)
}

pub(crate) fn encode_violation(constraint: Constraint, value: &Scalar) -> Vec<u8> {
    let letter = match constraint {
        Constraint::Unique => 'u',
        Constraint::Reference => 'r',
    };
    format!("{letter}{value}").into()
}

pub(crate) fn decode_violation(bytes: &[u8]) -> Result<(Constraint, Scalar), BadRecord> {
    match bytes
        .split_first()
        .map(|(letter, json)| (letter, Scalar::parse(json)))
    {
        Some((b'u', Some(value))) => Ok((Constraint::Unique, value)),
        Some((b'r', Some(value))) => Ok((Constraint::Reference, value)),
        _ => Err(damaged(KIND, "a violation of an unknown constraint")),
    }
}

pub(crate) fn encode(indexes: &[Index]) -> Vec<u8> {
    let to_pb = |Index {
                     collection,
                     field,
                     is_guarded,
                     building,
                 }: &Index| IndexPb {
        collection: collection.to_string(),
        field: field.into(),
        is_guarded: *is_guarded,
        building: building.clone(),
    };
    super::encode(&IndexesPb {
        all: indexes.iter().map(to_pb).collect(),
    })
}

pub(crate) fn decode(bytes: Option<Bytes>) -> Result<Vec<Index>, BadRecord> {
    let IndexesPb { all } = bytes
        .map(|bytes| super::decode(KIND, bytes))
        .transpose()?
        .unwrap_or_default();
    wire::read_all(
        all,
        |IndexPb {
             collection,
             field,
             is_guarded,
             building,
         }| {
            Ok(Index {
                collection: collection.parse().map_err(|e| damaged(KIND, e))?,
                field: field.try_into()?,
                is_guarded,
                building,
            })
        },
    )
}

#[derive(Clone, PartialEq, Message)]
struct IndexesPb {
    #[prost(message, repeated, tag = "1")]
    all: Vec<IndexPb>,
}

#[derive(Clone, PartialEq, Message)]
struct IndexPb {
    #[prost(string, tag = "1")]
    collection: String,
    #[prost(message, required, tag = "2")]
    field: FieldPb,
    #[prost(bool, tag = "3")]
    is_guarded: bool,
    #[prost(message, optional, tag = "4")]
    building: Option<Building>,
}
