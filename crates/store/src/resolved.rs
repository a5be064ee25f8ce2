//! Reads the records of constraint violations and revision conflicts that were resolved on request.
//!
//! The open rows of these kinds are derived from the state, and disappear with their cause.

use atoll_core::CollectionName;
use atoll_core::state::ConflictId;

use crate::StoreError;
use crate::engine::{Family, Read};
use crate::records;
pub use crate::records::resolved::Record;
use crate::records::resolved::{KIND, Keys};
use crate::revisions::Span;

const ROWS_A_SCAN: usize = 256;

/// The record of one conflict.
///
/// # Errors
/// When the ledger cannot be read.
pub fn get(
    read: &dyn Read,
    collection: &CollectionName,
    id: ConflictId,
) -> Result<Option<Record>, StoreError> {
    record_at(read, &Keys::of(collection).by_id(&id.0.to_be_bytes()))
}

/// The records within a span of [positions](crate::ledger::position), until `visit` returns `false`.
///
/// # Errors
/// When the ledger cannot be read, or `visit` fails.
pub fn list(
    read: &dyn Read,
    collection: &CollectionName,
    mut span: Span,
    mut visit: impl FnMut(Record) -> Result<bool, StoreError>,
) -> Result<(), StoreError> {
    let (keys, mut has_more) = (Keys::of(collection), true);
    while has_more {
        let rows = span.read_in(read, Family::Ledger, &keys.by_position(b""), ROWS_A_SCAN)?;
        has_more = rows.len() == ROWS_A_SCAN;
        for (position, _) in rows {
            span.pass(&position);
            if let Some(record) = record_at(read, &keys.by_id(&position))?
                && !visit(record)?
            {
                return Ok(());
            }
        }
    }
    Ok(())
}

fn record_at(read: &dyn Read, key: &[u8]) -> Result<Option<Record>, StoreError> {
    let bytes = read.get(Family::Ledger, key)?;
    Ok(bytes
        .map(|bytes| records::decode::<Record>(KIND, bytes))
        .transpose()?)
}
