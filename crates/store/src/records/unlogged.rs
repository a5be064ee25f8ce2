//! Events that change what readers see without a write. The change feed compares its cursors with these records.
//!
//! Family `meta`, from level 10 on. Each region has its own keys `policy-changed/` · collection. The keys
//! `forgotten//repair/` · replica ID (8) · collection are the same everywhere, and lie in a range that state copies include.

use atoll_core::{CollectionName, Entry, ReplicaId, VersionVector, wire::pb};

use crate::engine::{Batch, Family, Read};
use crate::error::StoreError;

const KIND: &str = "unlogged change";
const POLICY: &[u8] = b"policy-changed/";
const REPAIRS: &[u8] = b"/repair/";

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

/// The sequence number of a region's last repair of one collection, or of any. 0 if there was none.
///
/// # Errors
/// When the record cannot be read.
pub fn last_repair(
    read: &dyn Read,
    region: ReplicaId,
    collection: Option<&CollectionName>,
) -> Result<u64, StoreError> {
    match read.get(Family::Meta, &repair_key(region, collection))? {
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

pub(crate) fn note_repairs(entry: &Entry, batch: &mut Batch) {
    for collection in entry.repairs.iter().flat_map(|name| [Some(name), None]) {
        batch.put(
            Family::Meta,
            &repair_key(entry.dot.replica, collection),
            &super::encode(&entry.dot.seq),
        );
    }
}

fn repair_key(region: ReplicaId, collection: Option<&CollectionName>) -> Vec<u8> {
    let name = collection.map_or("", CollectionName::as_str);
    [
        super::forgotten::PREFIX,
        REPAIRS,
        &region.0.to_be_bytes()[..],
        name.as_bytes(),
    ]
    .concat()
}

fn key(prefix: &[u8], collection: &CollectionName) -> Vec<u8> {
    [prefix, collection.as_str().as_bytes()].concat()
}
