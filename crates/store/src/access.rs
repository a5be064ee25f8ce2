//! Reads the [collection of users](atoll_core::permission::COLLECTION). It is in no catalog, so nothing that goes by declared
//! collections shows, drops or restores it.

use bytes::Bytes;

use atoll_core::permission::COLLECTION;
use atoll_core::{Content, Key, Version};

use crate::StoreError;
use crate::engine::{Direction, Family, Read, flow};
use crate::records::{slot, slot_key};

/// A key, with the value of each version that stands. A delete has none, and neither has a record that is damaged.
pub struct Record {
    /// What it is about.
    pub key: Key,
    /// Empty when nothing is stored.
    pub versions: Vec<Option<Bytes>>,
}

/// One record.
///
/// # Errors
/// When the engine fails.
pub fn one(read: &dyn Read, key: Key) -> Result<Record, StoreError> {
    let stored = read.get(Family::State, &slot_key::key_prefix(&COLLECTION.name, &key))?;
    let versions = stored.map(versions).unwrap_or_default();
    Ok(Record { key, versions })
}

/// Shows all records.
///
/// # Errors
/// When the engine fails, or a key cannot be read.
pub fn all(read: &dyn Read, visit: &mut dyn FnMut(Record)) -> Result<(), StoreError> {
    let (prefix, mut outcome) = (slot_key::collection_prefix(&COLLECTION.name), Ok(()));
    read.scan_prefix(
        Family::State,
        &prefix,
        Direction::Forward,
        &mut |place, stored| {
            outcome = slot_key::decode(place).map(|at| {
                let versions = versions(Bytes::copy_from_slice(stored));
                visit(Record {
                    key: at.key,
                    versions,
                });
            });
            flow(outcome.is_ok())
        },
    )?;
    Ok(outcome?)
}

/// Shows every current version of every record.
///
/// # Errors
/// When a record cannot be read.
pub fn each_version(
    read: &dyn Read,
    visit: &mut dyn FnMut(&Key, &Version),
) -> Result<(), StoreError> {
    let (prefix, mut outcome) = (slot_key::collection_prefix(&COLLECTION.name), Ok(()));
    let mut show = |place: &[u8], stored: &[u8]| -> Result<(), StoreError> {
        let key = slot_key::decode(place)?.key;
        for version in slot::decode(Bytes::copy_from_slice(stored))?.siblings {
            visit(&key, &version);
        }
        Ok(())
    };
    read.scan_prefix(
        Family::State,
        &prefix,
        Direction::Forward,
        &mut |place, stored| {
            outcome = show(place, stored);
            flow(outcome.is_ok())
        },
    )?;
    outcome
}

fn versions(stored: Bytes) -> Vec<Option<Bytes>> {
    let Some(slot) = slot::decode(stored).ok().filter(|slot| !slot.is_damaged) else {
        return vec![None];
    };
    let values = slot
        .siblings
        .into_iter()
        .map(|version| match version.content {
            Content::Value(value) => Some(value.data),
            Content::Object | Content::Tombstone => None,
        });
    values.collect()
}
