//! What a client asks for, before it is known what that means for the stored slots.
//!
//! An intent is what the region's log carries; [`crate::expand`] turns it into slot writes when the log
//! entry is applied, against the state of that moment.

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value as Json;

use crate::content::Value;
use crate::expiry::Expiry;
use crate::ids::{CollectionName, Key};
pub use crate::rejection::{Refusal, Rejection};
use crate::rights::Transfer;
use crate::selector::WriteCondition;
use crate::state::SlotName;
use crate::version_vector::VersionVector;
use crate::wire::{EncodedBatch, EncodedTransfer};

/// Most fields, elements or operations of one key in one intent.
pub const PARTS_MAX: usize = 10_000;

/// One change of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Intent {
    /// The collection.
    pub collection: CollectionName,
    /// The key.
    pub key: Key,
    /// What to do.
    pub action: Action,
    /// What must hold for the whole entry to be accepted.
    pub precondition: Option<Precondition>,
    /// What the Document must also match.
    pub condition: Option<Box<WriteCondition>>,
    /// What the client had seen, if it says so.
    pub context: Option<VersionVector>,
    /// When the key expires, if the client says so.
    pub expiry: Option<Expiry>,
    /// What [`Action::check`] read of `action`, or nothing.
    pub parsed: Parsed,
    /// Whether it is the result of a read-modify-write command. Only apply sets this, so it is never logged.
    pub is_derived: bool,
}

/// An action's text as its type has read it, so that the node that checked it need not read it again in apply. It is
/// never stored or sent, and no part of what makes two intents equal.
#[derive(Debug, Clone, Default)]
pub struct Parsed(pub(crate) Option<Arc<dyn Any + Send + Sync>>);

impl PartialEq for Parsed {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Parsed {}

impl Parsed {
    /// Kept only for a short request: parsed JSON takes many times the memory of its text while it waits.
    #[must_use]
    pub fn if_short(self, request_bytes: usize) -> Parsed {
        const BYTES_MAX: usize = 256 << 10;
        Parsed(self.0.filter(|_| request_bytes <= BYTES_MAX))
    }
}

/// What to do with a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Set a Register or a whole Document.
    Put(Value),
    /// Change the named fields of a Document: a JSON Merge Patch (RFC 7396), as text.
    Patch(Bytes),
    /// Delete what is there.
    Delete,
    /// Operations that the collection's type parses: Protocol Buffers for Revisions and Text, otherwise a JSON object.
    /// A client's bytes must pass [`Action::check`] before they are logged.
    Ops(Bytes),
    /// Run Redis commands. A request's first intent carries the whole batch.
    Redis(EncodedBatch),
    /// Move escrow shares of a Counter with a minimum. Only nodes send it.
    Transfer(Box<EncodedTransfer>),
    /// Nothing: only its precondition counts. From level 9 on, as is the next.
    Check,
    /// Give a key that is there another expiry.
    Touch,
    /// Drop the whole collection. It must be a request's only intent, whose key is ignored. From level 10 on.
    Drop {
        /// Whether the collection remains, without keys.
        stays_declared: bool,
    },
}

/// What must hold for a write to be accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Precondition {
    /// The key's state must have this fingerprint (`If-Match`).
    Matches(u128),
    /// The key must be absent (`If-None-Match: *`).
    Absent,
    /// The key must be present (`If-Match: *`).
    Present,
}

impl Intent {
    /// An intent without a precondition, context or expiry.
    #[must_use]
    pub fn new(collection: CollectionName, key: Key, action: Action) -> Intent {
        Intent {
            collection,
            key,
            action,
            precondition: None,
            condition: None,
            context: None,
            expiry: None,
            parsed: Parsed::default(),
            is_derived: false,
        }
    }

    /// An intent on the key of this slot.
    #[must_use]
    pub fn for_key(root: &SlotName, action: Action) -> Intent {
        Intent::new(root.collection.clone(), root.key.clone(), action)
    }

    /// An intent that concerns a collection, and none of its keys in particular.
    #[must_use]
    pub fn for_collection(collection: CollectionName, action: Action) -> Intent {
        Intent::new(collection, "any".parse().expect("it is a key"), action)
    }

    /// About how many bytes it takes in the log.
    #[must_use]
    pub fn size(&self) -> usize {
        let condition = self.condition.as_ref().map_or(0, |condition| {
            let merged = condition
                .merged
                .iter()
                .filter_map(|field| field.value.as_ref());
            condition.selector.len() + merged.map(|value| value.data.len()).sum::<usize>()
        });
        self.key.as_bytes().len() + self.action.size() + condition
    }

    /// Whether it is conditional on the key's value, by an ETag or a selector.
    #[must_use]
    pub fn compares_value(&self) -> bool {
        self.condition.is_some() || matches!(self.precondition, Some(Precondition::Matches(_)))
    }
}

impl Action {
    /// The bytes of its value or text.
    #[must_use]
    pub fn size(&self) -> usize {
        self.payload().len()
    }

    /// Its value or text, as it is logged.
    #[must_use]
    pub fn payload(&self) -> &[u8] {
        match self {
            Action::Put(value) => &value.data[..],
            Action::Patch(text) | Action::Ops(text) => &text[..],
            Action::Redis(batch) => &batch.0[..],
            Action::Transfer(encoded) => &encoded.bytes[..],
            Action::Delete | Action::Check | Action::Touch | Action::Drop { .. } => &[],
        }
    }

    /// The number of fields that a merge patch removes.
    #[must_use]
    pub fn null_fields(&self) -> usize {
        fn nulls(json: &Json) -> usize {
            match json {
                Json::Object(fields) => fields.values().map(nulls).sum(),
                leaf => usize::from(leaf.is_null()),
            }
        }
        let Action::Patch(text) = self else { return 0 };
        crate::depth::parse::<Json>(text).map_or(0, |json| nulls(&json))
    }

    /// Only the removals of a Set or Map operation. `is_wanted` filters a list of elements or of whole fields.
    #[must_use]
    pub fn removals(&self, is_wanted: impl FnMut(&Json) -> bool) -> Option<Action> {
        let Action::Ops(text) = self else { return None };
        let mut operations: Json = crate::depth::parse(text).ok()?;
        let mut removals: Json = operations.get_mut("remove")?.take();
        if let Json::Array(names) = &mut removals {
            names.retain(is_wanted);
        }
        Some(Action::Ops(format!(r#"{{"remove":{removals}}}"#).into()))
    }

    /// The escrow transfer that it requests, if any.
    #[must_use]
    pub fn transfer(&self) -> Option<&Transfer> {
        let Action::Transfer(encoded) = self else {
            return None;
        };
        Some(&encoded.transfer)
    }
}
