//! Imports a text that concurrent writes have taken beyond the size limit, as several updates.
//!
//! Each part is a valid update. Parts merge to the original in any order, and a repeated part takes no space.

use bytes::Bytes;

use atoll_api::http::oversized::TEXT_BYTES_MAX;
use atoll_core::intent::Rejection;

use super::clocks::Clocks;
use super::lib0::Malformed;
use super::run::Run;
use super::{decode, encode, folding, footprint, updates};
use crate::{Data, DataError, Text};

/// The size of the parts that imports and restores write.
pub const PART_BYTES: usize = 8 << 20;
/// What one region can add to a text, with the framing of parts.
const REGION_BYTES: usize = 17 << 20;
/// An upper bound for the encoding of a deleted range, and of a run without its parent and content.
const FRAMING_BYTES: usize = 64;

/// Splits a Yjs update into updates of about `part_bytes`, which must be at least 64. Only a single value makes a part larger.
///
/// # Errors
/// If the update cannot be decoded.
pub fn split(update: &[u8], part_bytes: usize) -> Result<Vec<Vec<u8>>, Malformed> {
    let (mut runs, mut deleted) = (Vec::new(), Clocks::default());
    decode::update_within(update, u64::MAX, &mut deleted, |run| {
        cut(run, part_bytes, &mut runs);
    })?;
    runs.sort_unstable_by_key(|run: &Run<'_>| run.id);
    deleted.settle();
    // Deletes come first, so that an interrupted import shows no deleted content.
    let mut parts: Vec<Vec<u8>> = Vec::new();
    for ranges in deleted.0.chunks(part_bytes / FRAMING_BYTES) {
        parts.push(encode::update(&[], &Clocks(ranges.to_vec()), |_, _| false));
    }
    let mut rest: &[Run<'_>] = &runs;
    while !rest.is_empty() {
        let mut bytes = 0_usize;
        let excess = rest.iter().position(|run| {
            bytes += FRAMING_BYTES + run.parent.len() + run.content.len();
            bytes > part_bytes
        });
        let (part, later) = rest.split_at(excess.unwrap_or(rest.len()).max(1));
        parts.push(encode::update(part, &Clocks::default(), |_, _| false));
        rest = later;
    }
    Ok(parts)
}

/// Whether only the number of its changes makes an update invalid.
pub fn has_too_many_changes(update: &[u8]) -> bool {
    decode::update(update, &mut decode::Count::default(), |_| ()).is_err()
        && decode::update_within(update, u64::MAX, &mut decode::Count::default(), |_| ()).is_ok()
}

/// The update to write for a checked part. It is empty if the text already contains the part.
pub async fn admit(text: &Text, part: Bytes) -> Result<Bytes, DataError> {
    // A failed compaction is logged, and the next one does its work.
    let _ = folding::fold(text, None).await;
    text.data.catch_up().await?;
    let data = text.data.clone();
    let read = text.read(move |reader| {
        let mut stored = footprint::load(reader, footprint::CLOCKS)?;
        if updates::covers(&stored, std::slice::from_ref(&part)) {
            return Ok(Bytes::from_static(updates::EMPTY));
        }
        check_room(&data, reader.text.bytes(), part.len())?;
        // This node must be able to read the result.
        stored.push(part.clone());
        footprint::reserve(reader, &stored, footprint::MERGE)?;
        Ok(part)
    });
    Ok(read.await?.0)
}

/// Rejects `more` bytes that would make a text larger than concurrent writes in this store, or in four regions, can.
pub(crate) fn check_room(data: &Data, bytes: u64, more: usize) -> Result<(), Rejection> {
    let regions = data.node().catalog().regions.present().count();
    let bytes_max = TEXT_BYTES_MAX.min(REGION_BYTES * regions.max(4));
    if bytes + more as u64 > bytes_max as u64 {
        return Err(Rejection::TooLarge(format!(
            "the text would exceed this store's limit of {} MiB for imports and restores",
            bytes_max >> 20
        )));
    }
    Ok(())
}

/// Halves a string or a list of values until each piece fits. Never separates a surrogate pair.
fn cut<'a>(mut run: Run<'a>, bytes_max: usize, pieces: &mut Vec<Run<'a>>) {
    while run.length > 1 && run.content.len() > bytes_max {
        let (mut trial, middle) = (run, run.id.clock + run.length / 2);
        let is_in_pair = trial.take_until(middle).halves[1];
        cut(
            run.take_until(middle + u64::from(is_in_pair)),
            bytes_max,
            pieces,
        );
    }
    pieces.push(run);
}

#[cfg(test)]
mod tests {
    use yrs::{Doc, GetString as _, Text as _, Transact as _};

    use super::{Bytes, PART_BYTES, has_too_many_changes, split, updates};
    use crate::yjs::document::with_document;

    fn text_of(doc: &Doc) -> String {
        doc.get_or_insert_text("t").get_string(&doc.transact())
    }

    #[test]
    fn a_text_with_too_many_changes_has_valid_parts() {
        // One client inserts 2^21 empty binary values into the root `t`, and deletes nothing.
        let mut update: Vec<u8> = vec![1, 0x80, 0x80, 0x80, 1, 7, 0];
        update.extend([3, 1, 1, b't', 0].repeat(1 << 21));
        assert!(!has_too_many_changes(&update), "it is truncated");
        update.push(0);
        assert!(has_too_many_changes(&update));
        let parts = split(&update, PART_BYTES).unwrap();
        let parts: Vec<Bytes> = parts.into_iter().map(Bytes::from).collect();
        assert_eq!(
            updates::state_vector(&parts).unwrap(),
            [1, 7, 0x80, 0x80, 0x80, 1]
        );
    }

    #[test]
    fn small_parts_merge_to_the_original_text() {
        let doc = Doc::with_client_id(1);
        let text = doc.get_or_insert_text("t");
        let mut txn = doc.transact_mut();
        text.insert(&mut txn, 0, &format!("abc{}", "🍵".repeat(301)));
        text.remove_range(&mut txn, 1, 1);
        let parts = split(&txn.encode_update_v1(), 100).unwrap();
        drop(txn);
        assert!(parts.iter().all(|part| part.len() < 120));
        let parts: Vec<Bytes> = parts.into_iter().map(Bytes::from).collect();
        let merged = updates::merge(&parts).unwrap();
        assert_eq!(with_document(&merged, text_of).unwrap(), text_of(&doc));
    }
}
