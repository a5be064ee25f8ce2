//! Documents for HTTP v1: each as the slot of a Register that holds the winner.

use atoll_core::provenance::Provenance;
use atoll_core::revisions::keys;
use atoll_core::slot::ConflictMark;
use atoll_core::{CollectionName, Content, Key, Path, Slot, Timestamp, Value, Version};

use super::{Reader, Span, check_indexed};
use crate::engine::Read;
use crate::error::StoreError;
use crate::query::{self, Page, PageBounds, Slots};
use crate::records::revisions::{self, Table};

/// The rows that a page holds at once.
const FETCHED_ROWS: usize = 256;

/// One key; no slot if it is no live document.
///
/// # Errors
/// When the state cannot be read.
pub fn slots(read: &dyn Read, collection: &CollectionName, key: &Key) -> Result<Slots, StoreError> {
    let Some(reader) =
        keys::parse(key).map_or(Ok(None), |(name, _)| Reader::open(read, collection, name))?
    else {
        return Ok(Slots::new());
    };
    let Some(document) = reader
        .document(key.clone())?
        .filter(|document| !document.winner.is_deleted)
    else {
        return Ok(Slots::new());
    };
    let winner = &document.winner;
    let mut json = reader
        .body(key, winner)?
        .unwrap_or_default()
        .open_json(document.id(), &winner.rev);
    json.push(b'}');
    let version = Version {
        dot: winner.written.dot(),
        time: Timestamp(winner.time),
        content: Content::Value(Value::json(json)),
        creates: false,
        provenance: Provenance::default(),
        conflict: ConflictMark::default(),
    };
    Ok(vec![(
        Path::root(),
        Slot {
            siblings: vec![version],
            ..Slot::default()
        },
    )])
}

pub(crate) fn page(
    read: &dyn Read,
    collection: &CollectionName,
    bounds: &PageBounds,
) -> Result<Page, StoreError> {
    check_indexed(read, collection)?;
    let mut span = Span::of_prefix(&bounds.prefix);
    span.narrow(bounds.start.to_vec(), true);
    if !bounds.end.is_empty() {
        span.narrow(bounds.end.to_vec(), false);
    }
    let table: Vec<u8> = Table::Documents.key(collection, &[]);
    let (mut page, mut bytes, mut examined) = (Vec::new(), 0_usize, 0_usize);
    loop {
        let count: usize = (bounds.limit - examined)
            .saturating_add(1)
            .min(FETCHED_ROWS);
        let rows = span.read(read, &table, count)?;
        for (row, _) in &rows {
            let (_, key) = revisions::decode_key(row)?;
            if examined == bounds.limit || bytes > bounds.bytes_max {
                return Ok((page, Some(key)));
            }
            let slots = slots(read, collection, &key)?;
            (bytes, examined) = (bytes + query::size_of(&slots), examined + 1);
            page.extend((!slots.is_empty()).then_some((key, slots)));
        }
        match rows.last() {
            Some((last, _)) if rows.len() == count => span.pass(last),
            _ => return Ok((page, None)),
        }
    }
}
