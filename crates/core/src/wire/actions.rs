//! Maps the `ops` field of a logged intent to and from typed actions.
//!
//! Redis batches and escrow transfers share that field with the operations of data types, and are distinguished by prefixes.
//! Decoding never fails and keeps the original bytes, because a request's hash and its rejection both depend on them.

use bytes::Bytes;
use prost::Message;
use serde_json::{Value as Json, json};

use crate::intent::Action;
use crate::rights::{PoolStep, Share, Transfer};

// `Action::check` rejects all three from clients: two are not JSON, and no data type has a `share` operation.
const REDIS_PREFIX: &[u8] = b"\0R";
const POOL_PREFIX: &[u8] = b"pool:";
const SHARE_PREFIX: &[u8] = br#"{"share":"#;

impl Action {
    /// The action that these bytes mean in the Raft log. Never use it for a client's input.
    #[must_use]
    pub fn from_logged_ops(bytes: Bytes) -> Action {
        if bytes.starts_with(REDIS_PREFIX) {
            Action::Redis(EncodedBatch(bytes))
        } else if let Some(transfer) = decode_transfer(&bytes) {
            transfer_action(transfer, bytes)
        } else {
            Action::Ops(bytes)
        }
    }

    /// The bytes of an action that is logged as operations. Data types parse these, and so reject a misdirected batch or
    /// transfer as any other invalid operation.
    #[must_use]
    pub fn logged_ops(&self) -> Option<&Bytes> {
        match self {
            Action::Ops(bytes) | Action::Redis(EncodedBatch(bytes)) => Some(bytes),
            Action::Transfer(encoded) => Some(&encoded.bytes),
            Action::Put(_)
            | Action::Patch(_)
            | Action::Delete
            | Action::Check
            | Action::Touch
            | Action::Drop { .. } => None,
        }
    }
}

/// A batch of Redis commands, which [`Batch::of`](crate::types::mixed::Batch::of) decodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedBatch(pub(crate) Bytes);

impl EncodedBatch {
    pub(crate) fn new(batch: &impl Message) -> EncodedBatch {
        let mut bytes = Vec::with_capacity(REDIS_PREFIX.len() + batch.encoded_len());
        bytes.extend_from_slice(REDIS_PREFIX);
        batch.encode(&mut bytes).expect("a Vec grows");
        EncodedBatch(bytes.into())
    }

    /// For an intent that only names another key that the batch writes.
    pub(crate) fn placeholder() -> EncodedBatch {
        EncodedBatch(Bytes::from_static(REDIS_PREFIX))
    }

    /// `None` for a placeholder.
    pub(crate) fn message(&self) -> Option<Bytes> {
        (self.0.len() > REDIS_PREFIX.len()).then(|| self.0.slice(REDIS_PREFIX.len()..))
    }
}

/// An escrow transfer with its logged bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedTransfer {
    pub(crate) transfer: Transfer,
    pub(crate) bytes: Bytes,
}

impl Share {
    /// As the action of an intent.
    #[must_use]
    pub fn action(&self) -> Action {
        let share = json!({ "share": [self.with.as_str(), self.at_least] });
        transfer_action(Transfer::Share(self.clone()), share.to_string().into())
    }
}

impl PoolStep {
    /// As the action of an intent.
    #[must_use]
    pub fn action(&self) -> Action {
        let json = serde_json::to_vec(self).expect("a step has only strings and integers");
        transfer_action(
            Transfer::Pool(self.clone()),
            [POOL_PREFIX, &json].concat().into(),
        )
    }
}

fn transfer_action(transfer: Transfer, bytes: Bytes) -> Action {
    Action::Transfer(Box::new(EncodedTransfer { transfer, bytes }))
}

fn decode_transfer(bytes: &[u8]) -> Option<Transfer> {
    if let Some(step) = bytes.strip_prefix(POOL_PREFIX) {
        return serde_json::from_slice(step).ok().map(Transfer::Pool);
    }
    let arguments = bytes.strip_prefix(SHARE_PREFIX)?.strip_suffix(b"}")?;
    let arguments: Json = serde_json::from_slice(arguments).ok()?;
    Some(Transfer::Share(Share {
        with: arguments.get(0)?.as_str()?.parse().ok()?,
        at_least: arguments.get(1)?.as_u64()?,
    }))
}

/// The logged bytes of an [`Action::Ops`], which never decode as another action. Reserved bytes get a leading zero, which is
/// neither JSON nor Protocol Buffers, so apply rejects them even if a caller has skipped [`Action::check`].
pub(super) fn encode_ops(ops: &Bytes) -> Bytes {
    if ops.starts_with(REDIS_PREFIX) || decode_transfer(ops).is_some() {
        std::iter::once(0).chain(ops.iter().copied()).collect()
    } else {
        ops.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DataType;
    use crate::intent::Intent;
    use crate::types::mixed::{Batch, UnreadableBatch};
    use crate::wire::pb;

    /// Also asserts that the intent encodes to the same bytes again.
    fn decode(ops: &'static str) -> Intent {
        let logged = pb::Intent {
            collection: "c".into(),
            key: "k".into(),
            action: Some(pb::intent::Action::Ops(ops.into())),
            ..pb::Intent::default()
        };
        let intent = Intent::try_from(logged.clone()).unwrap();
        assert_eq!(pb::Intent::from(&intent), logged);
        intent
    }

    #[test]
    fn transfers_keep_their_bytes() {
        let share = Share {
            with: "us".parse().unwrap(),
            at_least: 5,
        };
        assert_eq!(decode(r#"{"share":["us",5]}"#).action, share.action());
        assert_eq!(decode(r#"pool:"Sync""#).action, PoolStep::Sync.action());
        let unusual = decode(r#"{"share": ["us", 5, 6]}"#).action;
        assert_eq!(unusual.transfer(), Some(&Transfer::Share(share)));
    }

    #[test]
    fn malformed_transfers_are_ordinary_operations() {
        for ops in ["", "\0", "pool:", "pool:1", r#"{"share":["us"]}"#] {
            assert_eq!(decode(ops).action, Action::Ops(ops.into()));
        }
    }

    #[test]
    fn a_malformed_batch_fails_only_when_it_is_read() {
        let read = |ops| Batch::of(&[decode(ops)]);
        assert!(matches!(read("\0R"), Ok(None)));
        assert!(matches!(read("\0R\n\x01c"), Ok(Some(_))));
        assert!(matches!(read("\0Rx"), Err(UnreadableBatch::Malformed(_))));
    }

    #[test]
    fn every_type_rejects_reserved_bytes_the_same_before_and_after_decoding() {
        for ops in ["\0R", "\0Rx", r#"pool:"Sync""#, r#"{"share":["us",5]}"#] {
            for data_type in DataType::ALL {
                let expected = Action::Ops(ops.into()).check(data_type).unwrap_err();
                assert_eq!(decode(ops).action.check(data_type), Err(expected));
            }
        }
    }

    #[test]
    fn operations_with_a_reserved_prefix_are_logged_as_invalid_operations() {
        for ops in [
            "\0R",
            "\0R\n\x01c",
            r#"pool:"Sync""#,
            r#"{"share":["us",5]}"#,
        ] {
            let intent = Intent::for_collection("c".parse().unwrap(), Action::Ops(ops.into()));
            let logged = Intent::try_from(pb::Intent::from(&intent)).unwrap().action;
            assert_eq!(logged, Action::Ops(format!("\0{ops}").into()));
            for data_type in DataType::ALL {
                assert!(logged.check(data_type).is_err());
            }
        }
    }
}
