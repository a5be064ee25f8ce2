//! Checks that the records which a resumed import would skip are still in the collection.
//!
//! A checkpoint only shows what was written. A drop, a delete, expiry or a restore may have undone those writes.

use std::collections::{BTreeSet, HashSet};

use atoll_api::http::{BatchItem, KeyRef, ReadItem, ReadRequest, Reason};
use atoll_api::manifest::DataType;
use atoll_client::{Client, ReadOptions};
use serde_json::Value;

use super::reading::Reading;
use super::{counters, line, siblings};
use crate::failure::Failure;

const KEYS_PER_READ: usize = 1000;
/// Bounds the memory for keys that a later record may still explain.
const CHANGED_KEYS_MAX: usize = 100_000;

/// Whether the records up to number `last` can be skipped. Advances `reading` from the start of the file to that record.
///
/// Fails if a key has another value: only the user knows whether to overwrite it.
pub(super) async fn can_skip(
    client: &Client,
    reading: &mut Reading,
    data_type: DataType,
    last: u64,
) -> Result<bool, Failure> {
    // Merging these again overwrites nothing.
    if matches!(data_type, DataType::Revisions | DataType::Text) {
        return Ok(false);
    }
    let (mut is_complete, mut changed) = (true, BTreeSet::<String>::new());
    while changed.len() < CHANGED_KEYS_MAX
        && let Some(batch) = reading.batch_until(KEYS_PER_READ, last)?
    {
        let mut pending = vec![batch.operations.as_slice()];
        while let Some(writes) = pending.pop() {
            let request = ReadRequest {
                keys: writes.iter().map(key_ref).collect(),
            };
            let items = match client.read(&request, &ReadOptions::default()).await {
                Ok(answer) => answer.items,
                Err(error) => match error.reason() {
                    Some(Reason::TooLarge) if writes.len() > 1 => {
                        let (first, second) = writes.split_at(writes.len() / 2);
                        pending.extend([second, first]);
                        continue;
                    }
                    Some(Reason::TooLarge | Reason::Forbidden | Reason::Unauthorized) => {
                        is_complete = false;
                        continue;
                    }
                    _ => return Err(error.into()),
                },
            };
            for (write, item) in writes.iter().zip(&items) {
                if !item.found {
                    is_complete = false;
                } else if is_stored(write, item, data_type) == Some(true) {
                    // Of several records for one key, the last one wins.
                    changed.remove(&write.key);
                } else if data_type == DataType::Set
                    || counters::take_excess(&mut write.clone()).is_some()
                {
                    is_complete = false;
                } else {
                    changed.insert(write.key.clone());
                }
            }
        }
    }
    match changed.first() {
        None => Ok(is_complete),
        Some(key) => Err(Failure::new(format!("cannot resume: key `{key}` has changed since the interrupted import wrote it")).help(format!(
            "pass --from-line 1 to import the whole file again, or --from-line {} to import only the rest",
            last + 1
        ))),
    }
}

fn key_ref(write: &BatchItem) -> KeyRef {
    KeyRef {
        collection: write.collection.clone(),
        key: write.key.clone(),
    }
}

/// `None` if the key has no single JSON value to compare.
fn is_stored(write: &BatchItem, item: &ReadItem, data_type: DataType) -> Option<bool> {
    if let Some(versions) = siblings::of(write, data_type) {
        return Some(siblings::are_stored(&versions, item));
    }
    if write.ops.is_none() && write.put == item.value && write.put_base64 == item.value_base64 {
        return Some(true);
    }
    let stored = item.value.as_ref()?.value().ok()?;
    let is_present = |wanted: &Value| {
        if line::replaces(data_type) {
            stored == *wanted
        } else {
            includes(&stored, wanted)
        }
    };
    if let Some(put) = &write.put {
        return Some(is_present(&put.value().ok()?));
    }
    let operations = write.ops.as_ref()?.value().ok()?;
    Some(
        ["put", "increment", "add"]
            .into_iter()
            .filter_map(|name| operations.get(name))
            .all(is_present),
    )
}

/// Whether `stored` has all fields and elements of `wanted`. Redis keys store numbers as strings.
fn includes(stored: &Value, wanted: &Value) -> bool {
    let text = |value: &Value| {
        value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned)
    };
    match (stored, wanted) {
        (Value::Object(stored), Value::Object(wanted)) => wanted.iter().all(|(name, wanted)| {
            stored
                .get(name)
                .is_some_and(|stored| includes(stored, wanted))
        }),
        (Value::Array(stored), Value::Array(wanted)) => {
            let stored: HashSet<String> = stored.iter().map(text).collect();
            wanted.iter().all(|element| stored.contains(&text(element)))
        }
        _ => text(stored) == text(wanted),
    }
}
