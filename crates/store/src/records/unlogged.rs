//! Events that change what readers see without a log entry. The change feed compares its cursors with these records.
//!
//! Family `meta`, keys `policy-changed/` · collection and `repairs/` · collection; from level 10 on. Each region has its own.

use atoll_core::{CollectionName, VersionVector, wire::pb};

use crate::engine::{Batch, Family, Read};
use crate::error::StoreError;

const KIND: &str = "unlogged change";
const POLICY: &[u8] = b"policy-changed/";
const REPAIRS: &[u8] = b"repairs/";

/// What the region had applied when the collection's conflict policy last changed.
///
/// # Errors
/// When the record cannot be read.
pub fn policy_changed_at(
    read: &dyn Read,
    collection: &CollectionName,
) -> Result<Option<VersionVector>, StoreError> {
    let Some(bytes) = read.get(Family::Meta, &key(POLICY, collection))? else {
        return Ok(None);
    };
    Ok(Some(super::vector(KIND, super::decode(KIND, bytes)?)?))
}

/// How often anti-entropy has repaired the collection.
///
/// # Errors
/// When the record cannot be read.
pub fn repairs(read: &dyn Read, collection: &CollectionName) -> Result<u64, StoreError> {
    match read.get(Family::Meta, &key(REPAIRS, collection))? {
        Some(bytes) => Ok(super::decode(KIND, bytes)?),
        None => Ok(0),
    }
}

pub(crate) fn note_policy_change(
    collection: &CollectionName,
    applied: &VersionVector,
    batch: &mut Batch,
) {
    batch.put(
        Family::Meta,
        &key(POLICY, collection),
        &super::encode(&pb::Vector::from(applied)),
    );
}

/// Calls for one collection in one batch count as one repair.
pub(crate) fn note_repair(
    read: &dyn Read,
    collection: &CollectionName,
    batch: &mut Batch,
) -> Result<(), StoreError> {
    let count = repairs(read, collection)? + 1;
    batch.put(
        Family::Meta,
        &key(REPAIRS, collection),
        &super::encode(&count),
    );
    Ok(())
}

fn key(prefix: &[u8], collection: &CollectionName) -> Vec<u8> {
    [prefix, collection.as_str().as_bytes()].concat()
}
