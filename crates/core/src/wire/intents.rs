//! The bytes of intents, in commands. Field numbers are never reused.

use super::{BadFrame, actions, malformed};
use crate::expiry::Expiry;
use crate::ids::Key;
use crate::intent::{Action, Intent, Parsed, Precondition};
use crate::merge::Merged;
use crate::path::Path;
use crate::selector::{MergedField, WriteCondition};

/// Follows `if_match` when there is a selector. Older releases would skip the selector's field, but they reject this length.
const SELECTOR_MARK: u8 = 0;

/// The messages.
pub(super) mod pb {
    use prost::Message;
    use prost::bytes::Bytes;

    use super::super::pb::{Value, Vector};

    /// An intent.
    #[derive(Clone, PartialEq, Message)]
    pub struct Intent {
        /// Collection name.
        #[prost(string, tag = "1")]
        pub collection: String,
        /// Key.
        #[prost(bytes = "bytes", tag = "2")]
        pub key: Bytes,
        /// What to do.
        #[prost(oneof = "intent::Action", tags = "3, 4, 5, 6, 14, 15, 20")]
        pub action: Option<intent::Action>,
        /// If-Match fingerprint, 16 bytes little-endian; empty = none.
        #[prost(bytes = "vec", tag = "7")]
        pub if_match: Vec<u8>,
        /// If-None-Match: *.
        #[prost(bool, tag = "8")]
        pub if_absent: bool,
        /// If-Match: *.
        #[prost(bool, tag = "9")]
        pub if_present: bool,
        /// What the client had seen.
        #[prost(message, optional, tag = "10")]
        pub context: Option<Vector>,
        /// When the key expires.
        #[prost(oneof = "intent::Expiry", tags = "11, 12, 13")]
        pub expiry: Option<intent::Expiry>,
        /// The condition as JSON; empty = none.
        #[prost(bytes = "bytes", tag = "30")]
        pub selector: Bytes,
        /// The merged fields of the condition.
        #[prost(message, repeated, tag = "31")]
        pub merged_fields: Vec<MergedField>,
    }

    /// The result of a merge function for a condition.
    #[derive(Clone, PartialEq, Message)]
    pub struct MergedField {
        #[prost(bytes = "vec", tag = "1")]
        pub(super) fingerprint: Vec<u8>,
        #[prost(message, optional, tag = "2")]
        pub(super) value: Option<Value>,
    }

    /// What a merge function has shown.
    #[derive(Clone, PartialEq, Message)]
    pub struct Merged {
        #[prost(uint64, tag = "1")]
        pub(super) intent: u64,
        #[prost(bytes = "bytes", tag = "2")]
        pub(super) path: Bytes,
        #[prost(message, required, tag = "3")]
        pub(super) point: Vector,
        #[prost(message, required, tag = "4")]
        pub(super) value: Value,
    }

    /// Actions of intents.
    pub mod intent {
        /// When the key expires.
        #[derive(Clone, Copy, PartialEq, prost::Oneof)]
        pub enum Expiry {
            /// It stays.
            #[prost(bool, tag = "11")]
            Never(bool),
            /// Milliseconds after the write.
            #[prost(uint64, tag = "12")]
            After(u64),
            /// Milliseconds since 1970.
            #[prost(uint64, tag = "13")]
            At(u64),
        }

        /// What to do.
        #[derive(Clone, PartialEq, prost::Oneof)]
        pub enum Action {
            /// Put.
            #[prost(message, tag = "3")]
            Put(super::Value),
            /// Merge patch text.
            #[prost(bytes = "bytes", tag = "4")]
            Patch(prost::bytes::Bytes),
            /// Delete.
            #[prost(bool, tag = "5")]
            Delete(bool),
            /// Typed operations text.
            #[prost(bytes = "bytes", tag = "6")]
            Ops(prost::bytes::Bytes),
            /// Check.
            #[prost(bool, tag = "14")]
            Check(bool),
            /// Touch.
            #[prost(bool, tag = "15")]
            Touch(bool),
            /// Drop the collection, which stays declared if this is true.
            #[prost(bool, tag = "20")]
            Drop(bool),
        }
    }
}

impl From<&Merged> for pb::Merged {
    fn from(merged: &Merged) -> Self {
        pb::Merged {
            intent: merged.intent as u64,
            path: merged.path.bytes(),
            point: (&merged.point).into(),
            value: (&merged.value).into(),
        }
    }
}

impl TryFrom<pb::Merged> for Merged {
    type Error = BadFrame;
    fn try_from(merged: pb::Merged) -> Result<Self, BadFrame> {
        let path = Path::from_encoded(merged.path);
        Ok(Merged {
            intent: merged.intent.try_into().map_err(malformed)?,
            path: path.ok_or_else(|| malformed("invalid path"))?,
            point: merged.point.try_into()?,
            value: merged.value.into(),
        })
    }
}

impl From<&Intent> for pb::Intent {
    fn from(intent: &Intent) -> Self {
        let Intent {
            collection,
            key,
            action,
            precondition,
            condition,
            context,
            expiry,
            parsed: _,
            is_derived: _,
        } = intent;
        let action = match action {
            Action::Put(value) => pb::intent::Action::Put(value.into()),
            Action::Patch(patch) => pb::intent::Action::Patch(patch.clone()),
            Action::Delete => pb::intent::Action::Delete(true),
            Action::Check => pb::intent::Action::Check(true),
            Action::Touch => pb::intent::Action::Touch(true),
            Action::Drop { stays_declared } => pb::intent::Action::Drop(*stays_declared),
            Action::Ops(ops) => pb::intent::Action::Ops(actions::encode_ops(ops)),
            Action::Redis(batch) => pb::intent::Action::Ops(batch.0.clone()),
            Action::Transfer(encoded) => pb::intent::Action::Ops(encoded.bytes.clone()),
        };
        let mut if_match = match precondition {
            Some(Precondition::Matches(tag)) => tag.to_le_bytes().to_vec(),
            Some(Precondition::Absent | Precondition::Present) | None => vec![],
        };
        if_match.extend(condition.as_ref().map(|_| SELECTOR_MARK));
        let merged = condition.iter().flat_map(|condition| &condition.merged);
        pb::Intent {
            selector: condition
                .as_ref()
                .map(|condition| condition.selector.clone())
                .unwrap_or_default(),
            merged_fields: merged
                .map(|field| pb::MergedField {
                    fingerprint: field.fingerprint.to_le_bytes().to_vec(),
                    value: field.value.as_ref().map(Into::into),
                })
                .collect(),
            collection: collection.as_str().to_owned(),
            key: key.bytes(),
            action: Some(action),
            if_match,
            if_absent: *precondition == Some(Precondition::Absent),
            if_present: *precondition == Some(Precondition::Present),
            context: context.as_ref().map(Into::into),
            expiry: expiry.map(|expiry| match expiry {
                Expiry::Never => pb::intent::Expiry::Never(true),
                Expiry::After(ms) => pb::intent::Expiry::After(ms),
                Expiry::At(ms) => pb::intent::Expiry::At(ms),
            }),
        }
    }
}

impl TryFrom<pb::Intent> for Intent {
    type Error = BadFrame;
    fn try_from(intent: pb::Intent) -> Result<Self, BadFrame> {
        let pb::Intent {
            collection,
            key,
            action,
            mut if_match,
            if_absent,
            if_present,
            context,
            expiry,
            selector,
            merged_fields,
        } = intent;
        let condition = if selector.is_empty() {
            None
        } else if if_match.pop() == Some(SELECTOR_MARK) {
            let merged = merged_fields
                .into_iter()
                .map(merged_field)
                .collect::<Result<_, _>>()?;
            Some(Box::new(WriteCondition { selector, merged }))
        } else {
            return Err(malformed("a selector without its mark"));
        };
        let precondition = match (if_match.as_slice(), if_absent, if_present) {
            ([], false, false) => None,
            ([], true, false) => Some(Precondition::Absent),
            ([], false, true) => Some(Precondition::Present),
            (tag, false, false) => Some(Precondition::Matches(fingerprint(tag)?)),
            _ => return Err(malformed("an intent with two preconditions")),
        };
        let action = match action.ok_or_else(|| malformed("an intent of an unknown kind"))? {
            pb::intent::Action::Put(value) => Action::Put(value.into()),
            pb::intent::Action::Patch(patch) => Action::Patch(patch),
            pb::intent::Action::Delete(_) => Action::Delete,
            pb::intent::Action::Check(_) => Action::Check,
            pb::intent::Action::Touch(_) => Action::Touch,
            pb::intent::Action::Drop(stays_declared) => Action::Drop { stays_declared },
            pb::intent::Action::Ops(ops) => Action::from_logged_ops(ops),
        };
        Ok(Intent {
            collection: crate::CollectionName::stored(&collection).map_err(malformed)?,
            key: Key::new(key).map_err(malformed)?,
            action,
            precondition,
            condition,
            context: context.map(TryInto::try_into).transpose()?,
            expiry: expiry.map(|expiry| match expiry {
                pb::intent::Expiry::Never(_) => Expiry::Never,
                pb::intent::Expiry::After(ms) => Expiry::After(ms),
                pb::intent::Expiry::At(ms) => Expiry::At(ms),
            }),
            parsed: Parsed::default(),
            is_derived: false,
        })
    }
}

fn merged_field(field: pb::MergedField) -> Result<MergedField, BadFrame> {
    Ok(MergedField {
        fingerprint: fingerprint(&field.fingerprint)?,
        value: field.value.map(Into::into),
    })
}

fn fingerprint(bytes: &[u8]) -> Result<u128, BadFrame> {
    let bytes =
        <[u8; 16]>::try_from(bytes).map_err(|_| malformed("a fingerprint that is not 16 bytes"))?;
    Ok(u128::from_le_bytes(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decoder_that_skips_the_selector_rejects_the_intent() {
        for precondition in [
            None,
            Some(Precondition::Present),
            Some(Precondition::Matches(7)),
        ] {
            let merged = vec![MergedField {
                fingerprint: 9,
                value: Some(crate::Value::json("1")),
            }];
            let intent = Intent {
                precondition,
                condition: Some(Box::new(WriteCondition {
                    selector: "{}".into(),
                    merged,
                })),
                ..Intent::for_collection("c".parse().unwrap(), Action::Delete)
            };
            let mut encoded = pb::Intent::from(&intent);
            assert_eq!(Intent::try_from(encoded.clone()).unwrap(), intent);
            encoded.selector.clear();
            assert!(Intent::try_from(encoded).is_err());
        }
    }
}
