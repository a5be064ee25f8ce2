//! Documents with several live leaves, which stand beside the rows of the ledger.

use twox_hash::XxHash3_128;

use atoll_core::revisions::Stored;
use atoll_core::state::ConflictId;
use atoll_core::{CollectionName, Key, Timestamp, Value};

use super::{Document, Reader, Span, is_indexing};
use crate::engine::{Family, Read};
use crate::error::StoreError;
use crate::records::revisions::{self, Table};
use crate::records::slot_key;

/// Of such a row.
pub const KIND: &str = "revisions";
/// Readers get the winner, and the others when they ask.
pub const OUTCOME: &str = "branches-kept";
/// A row has no more leaves once their bodies are as long.
const ROW_BYTES: usize = 1 << 20;
const ROWS_A_SCAN: usize = 256;

/// A document in conflict.
pub struct Branches {
    /// The same in every region.
    pub id: ConflictId,
    /// Where it is.
    pub collection: CollectionName,
    /// `database:id`.
    pub key: Key,
    /// The time of its newest live leaf.
    pub detected: Timestamp,
    /// Those leaves, the winner first.
    pub leaves: Vec<(Stored, Value)>,
}

/// The id of a document's row.
#[must_use]
pub fn id(collection: &CollectionName, key: &Key) -> ConflictId {
    ConflictId(XxHash3_128::oneshot(&slot_key::key_prefix(collection, key)))
}

/// One row.
///
/// # Errors
/// When the state cannot be read.
pub fn get(
    read: &dyn Read,
    collection: &CollectionName,
    id: ConflictId,
) -> Result<Option<Branches>, StoreError> {
    let (id, mut found) = (id.0.to_be_bytes(), None);
    if let Some(time) = read.get(Family::Meta, &Table::ConflictTimes.key(collection, &[&id]))? {
        each(
            read,
            collection,
            Span::of_prefix(&[&time, &id[..]].concat()),
            |reader, document| {
                found = Some(branches(reader, document)?);
                Ok(false)
            },
        )?;
    }
    Ok(found)
}

/// The rows within a span of [positions](crate::ledger::position), until `visit` answers `false`.
///
/// # Errors
/// When the state cannot be read.
pub fn list(
    read: &dyn Read,
    collection: &CollectionName,
    span: Span,
    visit: &mut dyn FnMut(Branches) -> bool,
) -> Result<(), StoreError> {
    each(read, collection, span, |reader, document| {
        Ok(visit(branches(reader, document)?))
    })
}

/// How many there are.
///
/// # Errors
/// When the state cannot be read.
pub fn count(read: &dyn Read, collection: &CollectionName) -> Result<u64, StoreError> {
    let mut count = 0;
    each(read, collection, Span::default(), |_, _| {
        count += 1;
        Ok(true)
    })?;
    Ok(count)
}

fn each(
    read: &dyn Read,
    collection: &CollectionName,
    mut span: Span,
    mut visit: impl FnMut(&Reader<'_>, Document) -> Result<bool, StoreError>,
) -> Result<(), StoreError> {
    let mut goes_on = !is_indexing(read, collection)?;
    while goes_on {
        let rows = span.read(read, &Table::Conflicts.key(collection, &[]), ROWS_A_SCAN)?;
        goes_on = rows.len() == ROWS_A_SCAN;
        for (place, key) in rows {
            span.pass(&place);
            let (name, key) = revisions::decode_key(&key)?;
            if let Some(reader) = Reader::open(read, collection, name)?
                && let Some(document) = reader
                    .document(key)?
                    .filter(|document| document.summary.conflict_time.is_some())
                && !visit(&reader, document)?
            {
                return Ok(());
            }
        }
    }
    Ok(())
}

fn branches(reader: &Reader<'_>, document: Document) -> Result<Branches, StoreError> {
    let (mut leaves, mut bytes) = (Vec::new(), 0);
    for leaf in reader
        .leaves(&document)?
        .into_iter()
        .filter(|leaf| !leaf.is_deleted)
    {
        if leaves.len() >= 2 && bytes > ROW_BYTES {
            break;
        }
        let mut json = reader
            .body(&document.key, &leaf)?
            .unwrap_or_default()
            .open_json(document.id(), &leaf.rev);
        json.push(b'}');
        bytes += json.len();
        leaves.push((leaf, Value::json(json)));
    }
    let detected = Timestamp(document.summary.conflict_time.unwrap_or_default());
    Ok(Branches {
        id: id(reader.collection, &document.key),
        collection: reader.collection.clone(),
        key: document.key,
        detected,
        leaves,
    })
}
