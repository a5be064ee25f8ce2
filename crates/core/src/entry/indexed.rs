//! Finds what an entry wrote to one key or slot in logarithmic time, for callers that ask about many. Indexes are built on first use.

use std::borrow::Cow;
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::ops::Deref;

use twox_hash::XxHash3_128;

use super::{Entry, Operation, SlotWrite};
use crate::path::Path;
use crate::state::SlotName;

/// An entry with indexes of its operations and writes.
pub struct IndexedEntry {
    entry: Entry,
    /// The positions of its operations, ordered by key.
    by_key: OnceCell<Vec<usize>>,
    /// For each operation, the number of additions in those before it.
    earlier_additions: OnceCell<Vec<u32>>,
    /// The sorted places of a key's writes, under the position of its first operation.
    by_path: RefCell<BTreeMap<usize, Vec<Place>>>,
}

/// The part of an entry that a reader needs. The rest may be missing. Each scope includes the header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope<'a> {
    /// The entry's own fields except `quotes` and `agrees`, and its first operation without writes.
    Header,
    /// All operations, without writes.
    Operations,
    /// The writes to one slot, with their operations.
    Slot(&'a SlotName),
    /// Also the writes to the slots above.
    SlotAndAbove(&'a SlotName),
    /// Also the writes to the slots below, except deletes.
    SlotAndBelow(&'a SlotName),
    /// Everything. A large entry may be decoded for each such read.
    Whole,
}

/// One write within its entry.
pub struct FoundWrite<'a> {
    /// The operation that contains the write.
    pub operation: &'a Operation,
    /// The write.
    pub write: Cow<'a, SlotWrite>,
    /// For an addition, the number of the entry's additions up to and including this one.
    pub additions: u32,
}

/// Narrow, because an entry can have millions of writes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    path_hash: u32,
    operation: u32,
    offset: u32,
    additions: u32,
}

impl IndexedEntry {
    /// Builds no index yet.
    #[must_use]
    pub fn new(entry: Entry) -> IndexedEntry {
        IndexedEntry {
            entry,
            by_key: OnceCell::new(),
            earlier_additions: OnceCell::new(),
            by_path: RefCell::default(),
        }
    }

    /// A [part](Scope) of an entry. For each operation, `earlier_additions` counts the whole entry's additions before its first write.
    #[must_use]
    pub fn excerpt(entry: Entry, earlier_additions: Vec<u32>) -> IndexedEntry {
        IndexedEntry {
            earlier_additions: OnceCell::from(earlier_additions),
            ..IndexedEntry::new(entry)
        }
    }

    /// As [`Entry::operations_on`].
    pub fn operations_on(&self, at: &SlotName) -> impl Iterator<Item = &Operation> {
        let positions = self.positions(at).iter();
        positions.map(move |&position| &self.entry.operations[position])
    }

    /// The writes to one slot, in order.
    pub fn writes_to(&self, at: &SlotName) -> Vec<FoundWrite<'_>> {
        let (positions, mut found) = (self.positions(at), Vec::new());
        let Some(&first) = positions.first() else {
            return found;
        };
        let mut by_path = self.by_path.borrow_mut();
        let places = by_path
            .entry(first)
            .or_insert_with(|| self.places(positions));
        let wanted = hash(&at.path);
        let start = places.partition_point(|place| place.path_hash < wanted);
        for place in places[start..]
            .iter()
            .take_while(|place| place.path_hash == wanted)
        {
            let operation = &self.entry.operations[place.operation as usize];
            if let Some((write, _)) = operation.writes.read_at(place.offset as usize)
                && *write.path() == at.path
            {
                found.push(FoundWrite {
                    operation,
                    write,
                    additions: place.additions,
                });
            }
        }
        found
    }

    fn positions(&self, at: &SlotName) -> &[usize] {
        let operations = &self.entry.operations;
        let key = |position: usize| (&operations[position].key, &operations[position].collection);
        let by_key = self.by_key.get_or_init(|| {
            let mut positions = Vec::from_iter(0..operations.len());
            positions.sort_by_key(|&position| key(position));
            positions
        });
        let wanted = (&at.key, &at.collection);
        let start = by_key.partition_point(|&position| key(position) < wanted);
        let end = by_key.partition_point(|&position| key(position) <= wanted);
        &by_key[start..end]
    }

    fn places(&self, positions: &[usize]) -> Vec<Place> {
        let operations = &self.entry.operations;
        let earlier = self.earlier_additions.get_or_init(|| {
            let (mut all, mut total) = (Vec::new(), 0_u32);
            for operation in operations {
                all.push(total);
                total += operation.additions();
            }
            all
        });
        // An entry is far smaller than 4 GiB.
        let narrow = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let lengths = positions
            .iter()
            .map(|&position| operations[position].writes.len());
        let mut places = Vec::<Place>::with_capacity(lengths.sum());
        for &position in positions {
            let (mut offset, mut additions) = (0, earlier[position]);
            while let Some((write, next)) = operations[position].writes.read_at(offset) {
                additions += u32::from(matches!(*write, SlotWrite::Add { .. }));
                places.push(Place {
                    path_hash: hash(write.path()),
                    operation: narrow(position),
                    offset: narrow(offset),
                    additions,
                });
                offset = next;
            }
        }
        places.sort_unstable();
        places
    }
}

impl Deref for IndexedEntry {
    type Target = Entry;

    fn deref(&self) -> &Entry {
        &self.entry
    }
}

fn hash(path: &Path) -> u32 {
    let [a, b, c, d, ..] = XxHash3_128::oneshot(path.as_bytes()).to_le_bytes();
    u32::from_le_bytes([a, b, c, d])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::counter::Fraction;
    use crate::{Level, ReplicaId, Timestamp, VersionVector};

    #[test]
    fn the_index_finds_what_a_scan_finds_in_packed_and_decoded_operations() {
        let mut dice = atoll_dice::Dice::new(1);
        let mut entry = Entry::next(
            ReplicaId(1),
            &VersionVector::new(),
            Timestamp(0),
            Timestamp(1),
            Level::NEWEST,
        );
        let (mut expected, mut additions) =
            (BTreeMap::<SlotName, Vec<(SlotWrite, u32)>>::new(), 0_u32);
        for _ in 0..40 {
            let key = format!("k{}", dice.below(8));
            let root = SlotName::root(&"c".parse().unwrap(), &key.parse().unwrap());
            let mut writes = Vec::new();
            for delta in 0..20_i64 {
                let path = Path::root().child(&dice.below(50).to_be_bytes());
                let of_slot = expected.entry(root.at(path.clone())).or_default();
                let write = if dice.one_in(2) {
                    additions += 1;
                    SlotWrite::Add {
                        path,
                        delta,
                        fraction: Fraction::ZERO,
                    }
                } else {
                    SlotWrite::Mark { path }
                };
                of_slot.push((write.clone(), additions));
                writes.push(write);
            }
            let mut operation = root.operation(writes);
            if dice.one_in(2) {
                operation.writes.pack();
            }
            entry.operations.push(operation);
            expected.insert(root, Vec::new());
        }
        let indexed = IndexedEntry::new(entry);
        for (at, writes) in expected {
            let found = indexed.writes_to(&at).into_iter();
            assert_eq!(
                Vec::from_iter(found.map(|one| (one.write.into_owned(), one.additions))),
                writes
            );
        }
    }
}
