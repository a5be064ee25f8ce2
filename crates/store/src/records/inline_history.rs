//! A short history within its slot's record, from level 10 on. It stays encoded, because readers do not need it.
//!
//! Bytes: items in order, and their CRC32C (4). An item is class (1) · replica id (8) · sequence (8) · length (1) · the value of
//! a [`superseded`] record. An empty list has no bytes.
//!
//! Invariant: a slot's superseded versions are either all inline, or all in the family `history`.

use bytes::Bytes;

use atoll_core::content::Class;
use atoll_core::slot::{HistoryEnd, Superseded};
use atoll_core::{Dot, Slot};

use super::BadRecord;
use super::superseded::{self, ID_BYTES};

/// About four versions. Stored bytes depend on this number.
pub const BYTES_MAX: usize = 320;
const HEADER_BYTES: usize = ID_BYTES + 1;
const CHECKSUM_BYTES: usize = 4;

/// Adds or replaces a version. Returns the versions that the caller must write as records instead, in that order.
pub(crate) fn put(
    slot: &mut Slot,
    version: &Superseded,
    bytes_max: usize,
) -> Result<Vec<Superseded>, BadRecord> {
    let may_be_inline = slot.history.is_empty() || !slot.inline_history.is_empty();
    if may_be_inline && let Some(list) = with(&slot.inline_history, version, bytes_max) {
        slot.inline_history = list;
        return Ok(Vec::new());
    }
    let mut versions = decode(&std::mem::take(&mut slot.inline_history))?;
    versions.reserve_exact(1);
    versions.push(version.clone());
    Ok(versions)
}

/// The list with a version added or replaced. `None` if that would be too long.
pub(crate) fn with(list: &[u8], version: &Superseded, bytes_max: usize) -> Option<Bytes> {
    if bytes_max == 0 {
        return None;
    }
    let (id, value) = (id(version.class, version.dot), superseded::encode(version));
    let length = [u8::try_from(value.len()).ok()?];
    let before = items(list).filter(|item| item[..ID_BYTES] < id[..]);
    let after = items(list).filter(|item| item[..ID_BYTES] > id[..]);
    let joined = join(
        before
            .chain([&id[..], &length[..], &value[..]])
            .chain(after),
    );
    (joined.len() <= bytes_max).then_some(joined)
}

pub(crate) fn without(list: &[u8], version: &Superseded) -> Bytes {
    let id = id(version.class, version.dot);
    join(items(list).filter(|item| !item.starts_with(&id)))
}

pub(crate) fn contains(list: &[u8], version: &Superseded) -> bool {
    let id = id(version.class, version.dot);
    items(list).any(|item| item.starts_with(&id))
}

/// Reads all versions.
///
/// # Errors
/// [`BadRecord`].
pub fn decode(list: &Bytes) -> Result<Vec<Superseded>, BadRecord> {
    items(list).map(|item| decode_item(list, item)).collect()
}

/// As [`atoll_core::state::ReadState::history`].
pub(crate) fn scan(
    list: &Bytes,
    end: HistoryEnd,
    seqs: (u64, u64),
    descending: bool,
    visit: &mut dyn FnMut(Superseded) -> bool,
) -> Result<(), BadRecord> {
    let [from, to] = [seqs.0, seqs.1].map(|seq| id(end.class, Dot::new(end.last.replica, seq)));
    let mut found = Vec::from_iter(
        items(list)
            .skip_while(|item| item[..ID_BYTES] < from[..])
            .take_while(|item| item[..ID_BYTES] <= to[..]),
    );
    if descending {
        found.reverse();
    }
    for item in found {
        if !visit(decode_item(list, item)?) {
            break;
        }
    }
    Ok(())
}

/// Recovers the history of a slot whose own checksum does not match, because a repair cannot get history from another node.
///
/// One flipped bit is corrected. After wider corruption, the readable versions stay, as they would in the family `history`:
/// discarding the intact ones would lose their ledger rows.
pub(super) fn salvage(slot: &mut Slot) {
    if join(items(&slot.inline_history)) == slot.inline_history {
        return;
    }
    let list: Bytes = std::mem::take(&mut slot.inline_history);
    if let Some(original) = correct_one_bit(&list) {
        slot.inline_history = original;
        return;
    }
    let ends: Vec<HistoryEnd> = std::mem::take(&mut slot.history);
    for version in items(&list).filter_map(|item| decode_item(&list, item).ok()) {
        let is_expected: bool = ends.iter().any(|end| {
            (end.class, end.last.replica) == (version.class, version.dot.replica)
                && (end.first..=end.last.seq).contains(&version.dot.seq)
        });
        if is_expected && let Some(longer) = with(&slot.inline_history, &version, BYTES_MAX) {
            slot.inline_history = longer;
            slot.note_history(&version);
        }
    }
}

/// At this length, each flipped bit changes a CRC32C differently.
fn correct_one_bit(list: &[u8]) -> Option<Bytes> {
    if list.len() > BYTES_MAX {
        return None;
    }
    let mut candidate: Vec<u8> = list.to_vec();
    for bit in 0..list.len() * 8 {
        let mask: u8 = 1 << (bit % 8);
        candidate[bit / 8] ^= mask;
        let (body, checksum) = candidate.split_last_chunk::<CHECKSUM_BYTES>()?;
        if crc32c::crc32c(body) == u32::from_le_bytes(*checksum) {
            return Some(candidate.into());
        }
        candidate[bit / 8] ^= mask;
    }
    None
}

fn id(class: Class, dot: Dot) -> [u8; ID_BYTES] {
    let mut id = [class.ordinal(); ID_BYTES];
    id[1..9].copy_from_slice(&dot.replica.0.to_be_bytes());
    id[9..].copy_from_slice(&dot.seq.to_be_bytes());
    id
}

fn items(list: &[u8]) -> impl Iterator<Item = &[u8]> + Clone {
    let mut rest = &list[..list.len().saturating_sub(CHECKSUM_BYTES)];
    std::iter::from_fn(move || {
        let length = usize::from(*rest.get(ID_BYTES)?);
        let (item, after) = rest.split_at_checked(HEADER_BYTES + length)?;
        rest = after;
        Some(item)
    })
}

fn decode_item(list: &Bytes, item: &[u8]) -> Result<Superseded, BadRecord> {
    superseded::decode(&item[..ID_BYTES], list.slice_ref(&item[HEADER_BYTES..]))
}

fn join<'a>(parts: impl Iterator<Item = &'a [u8]> + Clone) -> Bytes {
    let bytes: usize = parts.clone().map(<[u8]>::len).sum();
    if bytes == 0 {
        return Bytes::new();
    }
    let mut list: Vec<u8> = Vec::with_capacity(bytes + CHECKSUM_BYTES);
    for part in parts {
        list.extend_from_slice(part);
    }
    let checksum = crc32c::crc32c(&list);
    list.extend_from_slice(&checksum.to_le_bytes());
    list.into()
}

#[cfg(test)]
mod tests {
    use atoll_core::Timestamp;
    use atoll_core::provenance::Provenance;
    use atoll_core::slot::ConflictMark;

    use super::*;
    use crate::records::checks::{self, dot, hex};
    use crate::records::slot::{decode_or_mark, encode_checked};

    fn version(seq: u64) -> Superseded {
        Superseded {
            dot: dot(0xA1, seq),
            time: Timestamp(9),
            class: Class::Value,
            creates: false,
            conflict: ConflictMark::default(),
            provenance: Provenance::default(),
            digest: None,
            by: dot(0xA1, seq + 1),
        }
    }

    fn slot_with(seqs: &[u64]) -> Slot {
        let mut slot = Slot::default();
        for &seq in seqs {
            assert_eq!(put(&mut slot, &version(seq), BYTES_MAX), Ok(Vec::new()));
            slot.note_history(&version(seq));
        }
        slot
    }

    #[test]
    fn the_bytes_are_pinned() {
        insta::assert_snapshot!(hex(&encode_checked(&slot_with(&[7]))), @r"
        02120f080111a100000000000000180720073a2b0100000000000000a1000000
        0000000007150109090000000000000021a10000000000000028085f866f4b3e
        136cd0
        ");
    }

    #[test]
    fn versions_are_sorted_and_unique() {
        let list = slot_with(&[7, 300, 2, 7]).inline_history;
        assert_eq!(decode(&list).unwrap(), [2, 7, 300].map(version));
        assert!(contains(&list, &version(7)) && !contains(&list, &version(8)));
        assert_eq!(
            without(&list, &version(7)),
            slot_with(&[2, 300]).inline_history
        );
        assert!(without(&slot_with(&[7]).inline_history, &version(7)).is_empty());
        checks::survives_damage(&list, |corrupt| drop(decode(&corrupt)));
    }

    #[test]
    fn a_history_that_outgrows_its_slot_moves_out_entirely() {
        let mut slot = slot_with(&[1, 2]);
        let full = slot.inline_history.len();
        assert_eq!(
            put(&mut slot, &version(3), full).unwrap(),
            [1, 2, 3].map(version)
        );
        assert_eq!(put(&mut slot, &version(4), full).unwrap(), [version(4)]);
        assert!(slot.inline_history.is_empty());
    }

    #[test]
    fn a_flipped_bit_in_inline_history_loses_no_version() {
        let mut slot: Slot = slot_with(&[1, 2]);
        let record: Vec<u8> = encode_checked(&slot);
        let start: usize = record.len() - CHECKSUM_BYTES - slot.inline_history.len();
        slot.is_damaged = true;
        for bit in start * 8..record.len() * 8 {
            let mut corrupt: Vec<u8> = record.clone();
            corrupt[bit / 8] ^= 1_u8 << (bit % 8);
            assert_eq!(decode_or_mark(corrupt.into()).unwrap(), slot);
        }
    }

    #[test]
    fn the_other_versions_survive_a_corrupt_one() {
        let slot: Slot = slot_with(&[1, 2, 3]);
        let mut kept: Slot = slot_with(&[2, 3]);
        kept.is_damaged = true;
        // The first version's class, origin, sequence number and format.
        for offset in [0, 1, 9, HEADER_BYTES] {
            let mut record: Vec<u8> = encode_checked(&slot);
            let start: usize = record.len() - CHECKSUM_BYTES - slot.inline_history.len();
            record[start + offset] ^= 0xFF;
            assert_eq!(decode_or_mark(record.into()).unwrap(), kept);
        }
    }
}
