//! Imports a Register that was exported with an open conflict.
//!
//! Writes with one context are concurrent, so they become siblings again, or the collection's policy decides with a ledger row.
//! Until then, the siblings travel in `ops`, which a Register does not use.

use atoll_api::http::{BatchItem, BatchItems, RawJson, ReadItem, Sibling};
use atoll_api::manifest::DataType;
use atoll_client::{Client, ClientError, ReadOptions, WriteOptions};

/// The siblings that have a value, oldest first. A concurrent delete is omitted.
pub(super) fn encode(mut siblings: Vec<Sibling>) -> Result<RawJson, String> {
    siblings.retain(|one| !one.deleted);
    let is_value =
        |one: &Sibling| one.field.is_none() && one.value.is_some() != one.value_base64.is_some();
    if siblings.is_empty() || !siblings.iter().all(is_value) {
        return Err(
            "the record has several siblings, but they are not values of a Register".to_owned(),
        );
    }
    siblings.sort_by(|a, b| a.time.cmp(&b.time));
    serde_json::to_string(&siblings)
        .and_then(RawJson::from_string)
        .map_err(|error| error.to_string())
}

pub(super) fn of(record: &BatchItem, data_type: DataType) -> Option<Vec<Sibling>> {
    let encoded = record
        .ops
        .as_ref()
        .filter(|_| data_type == DataType::Register)?;
    serde_json::from_str(encoded.get()).ok()
}

/// Replaces the key's versions. One batch would keep only its last write.
pub(super) async fn write(
    client: &Client,
    record: &BatchItem,
    siblings: Vec<Sibling>,
) -> Result<(), ClientError> {
    let read = client
        .get(&record.collection, &record.key, &ReadOptions::default())
        .await?;
    for sibling in siblings {
        let mut put = record.clone();
        (put.ops, put.context) = (None, read.context.clone());
        (put.put, put.put_base64, put.media_type) =
            (sibling.value, sibling.value_base64, sibling.media_type);
        let batch = BatchItems {
            operations: vec![put],
        };
        client.batch_items(&batch, &WriteOptions::default()).await?;
    }
    Ok(())
}

/// Whether a key shows all these siblings, or one of them as the winner.
pub(super) fn are_stored(siblings: &[Sibling], item: &ReadItem) -> bool {
    match &item.siblings {
        Some(stored) => siblings.iter().all(|one| {
            stored
                .iter()
                .any(|other| one.value == other.value && one.value_base64 == other.value_base64)
        }),
        None => siblings
            .iter()
            .any(|one| one.value == item.value && one.value_base64 == item.value_base64),
    }
}
