//! The bytes of merge options and lifetimes, in entries and records. Field numbers are never reused.

use crate::entry::Merging;
use crate::hlc::Timestamp;
use crate::ids::Dot;
use crate::lifetime::{Discarded, Lifetime};
use crate::slot::Partner;

/// The messages.
pub(super) mod pb {
    use prost::Message;

    /// How an operation merges.
    #[derive(Clone, PartialEq, Message)]
    pub struct Merging {
        #[prost(message, optional, tag = "1")]
        pub(super) lifetime: Option<Lifetime>,
        #[prost(bool, tag = "2")]
        pub(super) is_derived: bool,
        #[prost(bool, tag = "3")]
        pub(super) counts_deletes: bool,
        #[prost(uint64, optional, tag = "4")]
        pub(super) spares_until_ms: Option<u64>,
        #[prost(fixed64, optional, tag = "5")]
        pub(super) ledger_note: Option<u64>,
        #[prost(message, optional, boxed, tag = "6")]
        pub(super) discarded: Option<Box<Discarded>>,
        #[prost(fixed64, optional, tag = "7")]
        pub(super) clears_expired: Option<u64>,
        #[prost(bool, tag = "8")]
        pub(super) is_discounted: bool,
    }

    /// Data for the ledger row of a removal.
    #[derive(Clone, PartialEq, Message)]
    pub struct Discarded {
        #[prost(message, required, tag = "1")]
        pub(super) dot: crate::wire::pb::Dot,
        #[prost(fixed64, tag = "2")]
        pub(super) time: u64,
        #[prost(message, optional, tag = "3")]
        pub(super) value: Option<crate::wire::pb::Value>,
        #[prost(message, optional, tag = "4")]
        pub(super) removal: Option<crate::wire::pb::Dot>,
        #[prost(fixed64, tag = "5")]
        pub(super) removal_time: u64,
    }

    /// One lifetime of a key.
    #[derive(Clone, Copy, PartialEq, Message)]
    pub struct Lifetime {
        #[prost(fixed64, tag = "1")]
        pub(super) first: u64,
        #[prost(uint64, tag = "2")]
        pub(super) span: u64,
        #[prost(bool, tag = "3")]
        pub(super) is_passive: bool,
    }
}

impl From<Merging> for Option<pb::Merging> {
    fn from(merging: Merging) -> Self {
        let is_set = merging != Merging::default();
        let Merging {
            lifetime,
            is_derived,
            counts_deletes,
            spares_until_ms,
            ledger_note,
            discarded,
            clears_expired,
            is_discounted,
        } = merging;
        is_set.then(|| pb::Merging {
            lifetime: lifetime.map(Into::into),
            is_derived,
            counts_deletes,
            spares_until_ms,
            ledger_note: ledger_note.map(|time| time.0),
            discarded: discarded.map(|data| Box::new(pb::Discarded::from(*data))),
            clears_expired,
            is_discounted,
        })
    }
}

impl From<pb::Merging> for Merging {
    fn from(message: pb::Merging) -> Self {
        Merging {
            lifetime: message.lifetime.map(Into::into),
            is_derived: message.is_derived,
            counts_deletes: message.counts_deletes,
            spares_until_ms: message.spares_until_ms,
            ledger_note: message.ledger_note.map(Timestamp),
            discarded: message
                .discarded
                .map(|data| Box::new(Discarded::from(*data))),
            clears_expired: message.clears_expired,
            is_discounted: message.is_discounted,
        }
    }
}

impl From<Discarded> for pb::Discarded {
    fn from(
        Discarded {
            version,
            value,
            removal,
        }: Discarded,
    ) -> Self {
        pb::Discarded {
            dot: version.dot.into(),
            time: version.time.0,
            value: value.as_ref().map(Into::into),
            removal: removal.map(|entry| entry.dot.into()),
            removal_time: removal.map_or(0, |entry| entry.time.0),
        }
    }
}

impl From<pb::Discarded> for Discarded {
    fn from(message: pb::Discarded) -> Self {
        Discarded {
            version: Partner {
                time: Timestamp(message.time),
                dot: Dot::from(&message.dot),
            },
            removal: message.removal.map(|dot| Partner {
                time: Timestamp(message.removal_time),
                dot: Dot::from(&dot),
            }),
            value: message.value.map(Into::into),
        }
    }
}

impl From<Lifetime> for pb::Lifetime {
    fn from(lifetime: Lifetime) -> Self {
        let Lifetime {
            first,
            last,
            is_passive,
        } = lifetime;
        pb::Lifetime {
            first,
            span: last.saturating_sub(first),
            is_passive,
        }
    }
}

impl From<pb::Lifetime> for Lifetime {
    fn from(message: pb::Lifetime) -> Self {
        Lifetime {
            first: message.first,
            last: message.first.saturating_add(message.span),
            is_passive: message.is_passive,
        }
    }
}
