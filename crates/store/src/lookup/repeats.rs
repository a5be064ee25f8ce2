//! Decides all fetched rows of a key with one read, because an array index has a row for each element.

use std::collections::BTreeSet;

use atoll_core::selector::Projection;
use atoll_core::{Key, Path, Slot};

use crate::error::StoreError;
use crate::query::Slots;
use crate::records::index::{self, Index};

/// The slots of an item whose key is on the page already. The first item of each key has all slots.
#[derive(Debug, Clone, Default)]
pub enum Repeats {
    /// All slots.
    #[default]
    Whole,
    /// The slots that these fields need.
    Fields(Projection),
    /// No slots.
    KeyOnly,
}

impl Repeats {
    pub(super) fn select<'a>(
        &self,
        slots: &'a [(Path, Slot)],
    ) -> impl Iterator<Item = &'a (Path, Slot)> {
        slots.iter().filter(move |(path, _)| match self {
            Repeats::Whole => true,
            Repeats::Fields(fields) => fields.needs(path),
            Repeats::KeyOnly => false,
        })
    }
}

/// A Document that was read for its first row among the fetched ones.
#[derive(Default)]
pub(super) struct Candidate {
    /// The rows that become items. Empty if the Document was rejected.
    pub(super) positions: BTreeSet<usize>,
    /// The first item takes these.
    pub(super) slots: Slots,
    /// The place of its latest item on the page.
    pub(super) last_item: Option<usize>,
}

/// The key, the value and the position of a fetched row.
pub(super) type KeyedRow<'a> = (&'a [u8], &'a [u8], usize);

pub(super) fn sorted_by_key<'a>(
    index: &Index,
    rows: &'a [Vec<u8>],
) -> Result<Vec<KeyedRow<'a>>, StoreError> {
    let mut by_key = Vec::<KeyedRow<'a>>::with_capacity(rows.len());
    for (position, row) in rows.iter().enumerate() {
        let (value, _) = index::decode_row(index, row)?;
        by_key.push((&row[value.len()..], value, position));
    }
    by_key.sort_unstable();
    Ok(by_key)
}

pub(super) fn rows_of<'a>(by_key: &'a [KeyedRow<'a>], key: &Key) -> &'a [KeyedRow<'a>] {
    let key: &[u8] = key.as_bytes();
    let from: usize = by_key.partition_point(|row| row.0 < key);
    &by_key[from..by_key.partition_point(|row| row.0 <= key)]
}

/// The positions of those rows of one key whose values its Document shows.
pub(super) fn shown_positions(
    own: &[KeyedRow<'_>],
    shown: impl Iterator<Item = Vec<u8>>,
) -> BTreeSet<usize> {
    let mut positions = BTreeSet::new();
    for value in shown {
        if let Ok(at) = own.binary_search_by(|row| row.1.cmp(value.as_slice())) {
            positions.insert(own[at].2);
        }
        if positions.len() == own.len() {
            break;
        }
    }
    positions
}
