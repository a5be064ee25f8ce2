//! Reserves the memory to process a text. A change of a few bytes takes hundreds when it is decoded.

use bytes::Bytes;

use atoll_store::texts::Reader;

use super::decode;
use super::garbage::SNAPSHOT_CUTS_MAX;
use super::run::kind;
use super::updates::SMALL_BYTES;
use crate::DataError;
use crate::metered::VALUE_COPIES;

/// What an operation holds at its peak, for each run and each deleted range.
#[derive(Clone, Copy)]
pub struct Footprint {
    run_bytes: usize,
    pub(super) range_bytes: usize,
    /// The most runs that Yjs snapshots in the text can add.
    snapshot_cuts: usize,
}

/// Finding the clocks of updates, for a state vector or a comparison.
pub const CLOCKS: Footprint = Footprint {
    run_bytes: 64,
    range_bytes: 64,
    snapshot_cuts: 0,
};
/// Merging holds each run twice.
pub const MERGE: Footprint = Footprint {
    run_bytes: 256,
    range_bytes: 64,
    snapshot_cuts: 0,
};
/// Compaction holds each run three times, and a deleted range can add two runs.
pub(super) const COMPACTION: Footprint = Footprint {
    run_bytes: 384,
    range_bytes: 768,
    snapshot_cuts: SNAPSHOT_CUTS_MAX,
};

/// All updates of a text, with the memory to process them.
pub fn load(reader: &Reader<'_>, footprint: Footprint) -> Result<Vec<Bytes>, DataError> {
    load_beside(reader, footprint, 0)
}

/// Like [`load`], for an operation that also needs `other_bytes` for its input.
pub fn load_beside(
    reader: &Reader<'_>,
    footprint: Footprint,
    other_bytes: usize,
) -> Result<Vec<Bytes>, DataError> {
    let updates = reader.updates(reader.text.parts())?;
    reserve_bytes(reader, needed_bytes(&updates, footprint) + other_bytes)?;
    Ok(updates)
}

/// Reserves memory until the read ends. Fails if the node is busy or too small.
pub fn reserve(
    reader: &Reader<'_>,
    updates: &[Bytes],
    footprint: Footprint,
) -> Result<(), DataError> {
    reserve_bytes(reader, needed_bytes(updates, footprint))
}

fn reserve_bytes(reader: &Reader<'_>, bytes: usize) -> Result<(), DataError> {
    if bytes > SMALL_BYTES {
        reader.reserve_memory(bytes)?;
    }
    Ok(())
}

/// The memory to process `updates`. 0 if they are short.
pub fn needed_bytes(updates: &[Bytes], footprint: Footprint) -> usize {
    let encoded_bytes: usize = updates.iter().map(Bytes::len).sum();
    if encoded_bytes <= SMALL_BYTES {
        return 0;
    }
    let mut bytes = VALUE_COPIES * encoded_bytes;
    let mut value_bytes: usize = 0;
    for update in updates {
        let mut deleted = decode::Count::default();
        // The caller's own decoding stops at the same error.
        let _ = decode::update(update, &mut deleted, |run| {
            bytes += footprint.run_bytes;
            if matches!(run.kind, kind::BYTES | kind::VALUES) {
                value_bytes += run.content.len();
            }
        });
        bytes += deleted.0 * footprint.range_bytes;
    }
    // Any value can hold a snapshot, which needs at least one byte for each cut.
    bytes + value_bytes.min(footprint.snapshot_cuts) * footprint.run_bytes
}
