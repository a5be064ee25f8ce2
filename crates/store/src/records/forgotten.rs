//! The deletes of a collection that have left nothing in the state. Family `meta`, key: `forgotten/` · collection.

use prost::Message;

use atoll_core::wire::pb;
use atoll_core::{CollectionName, VersionVector};

use crate::engine::{Family, Read};
use crate::error::StoreError;

const KIND: &str = "forgotten deletes";
pub(crate) const PREFIX: &[u8] = b"forgotten/";
pub(crate) const END: &[u8] = b"forgotten0";

#[derive(Default)]
pub(crate) struct Forgotten {
    /// Covers the tombstones that were swept.
    pub(crate) swept: VersionVector,
    /// Covers the entries that removed elements of sets or expired keys, which leave no tombstone.
    pub(crate) removed: VersionVector,
    /// Whether a key was given an expiry; from level 9 on.
    pub(crate) has_expiry: bool,
}

pub(crate) fn key(collection: &CollectionName) -> Vec<u8> {
    [PREFIX, collection.as_str().as_bytes()].concat()
}

pub(crate) fn encode(
    Forgotten {
        swept,
        removed,
        has_expiry,
    }: &Forgotten,
) -> Vec<u8> {
    super::encode(&ForgottenPb {
        swept: swept.into(),
        removed: removed.into(),
        has_expiry: *has_expiry,
    })
}

pub(crate) fn read(read: &dyn Read, collection: &CollectionName) -> Result<Forgotten, StoreError> {
    let Some(bytes) = read.get(Family::Meta, &key(collection))? else {
        return Ok(Forgotten::default());
    };
    let ForgottenPb {
        swept,
        removed,
        has_expiry,
    } = super::decode(KIND, bytes)?;
    Ok(Forgotten {
        swept: super::vector(KIND, swept)?,
        removed: super::vector(KIND, removed)?,
        has_expiry,
    })
}

#[derive(Clone, PartialEq, Message)]
struct ForgottenPb {
    #[prost(message, required, tag = "1")]
    swept: pb::Vector,
    #[prost(message, required, tag = "2")]
    removed: pb::Vector,
    #[prost(bool, tag = "3")]
    has_expiry: bool,
}
