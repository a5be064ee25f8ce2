//! Finds what an entry wrote to one key or slot in logarithmic time, for callers that ask about many. Indexes are built on first use.

use std::borrow::Cow;
use std::cell::{OnceCell, RefCell, RefMut};
use std::collections::BTreeMap;
use std::ops::Deref;

use twox_hash::XxHash3_128;

use super::{Entry, Operation, SlotWrite};
use crate::content::Content;
use crate::path::Path;
use crate::state::SlotName;
use crate::version_vector::VersionVector;

/// Up to this many operations on a key are searched one by one.
const SCANNED_OPERATIONS_MAX: usize = 8;
/// The same for the decoded writes of each. Packed writes have their own index.
const SCANNED_WRITES_MAX: usize = 64;

/// An entry with indexes of its operations and writes.
pub struct IndexedEntry {
    entry: Entry,
    /// The positions of its operations, ordered by key.
    by_key: OnceCell<Vec<usize>>,
    /// For each operation, the number of additions in those before it.
    earlier_additions: OnceCell<Vec<u32>>,
    /// The sorted places of a key's writes, under the position of its first operation.
    by_path: RefCell<BTreeMap<usize, Vec<Place>>>,
    /// Under the same position, for keys that are too large to scan.
    replacing: RefCell<BTreeMap<usize, Replacing>>,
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
    /// Also the writes above that [clear](SlotWrite::clears_below) it.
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

/// The position of a write's operation, and its offset there. Sorts in the order of the entry.
type Address = (u32, u32);

/// The writes that replace versions of one key, sorted by the hash of their path.
/// Each kind has its own list, so that no search passes over thousands of other writes to the root.
#[derive(Default)]
struct Replacing {
    assignments: Vec<(u32, Address)>,
    others: Vec<(u32, Address)>,
    /// Those of both lists that clear the slots below.
    clearing: Vec<(u32, Address)>,
    /// The assignments except deletes, sorted by the path itself. Only objects need it.
    live: OnceCell<Vec<Address>>,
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
            replacing: RefCell::default(),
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

    /// About the memory of its operations and decoded writes. Short ones take many times the size of their frame.
    #[must_use]
    pub fn decoded_bytes(&self) -> usize {
        let operations = &self.entry.operations;
        let decoded = operations
            .iter()
            .filter(|one| one.writes.packed_bytes().is_none());
        let writes: usize = decoded.map(|one| one.writes.len()).sum();
        size_of_val(operations.as_slice()) + writes * size_of::<SlotWrite>()
    }

    /// As [`Entry::operations_on`].
    pub fn operations_on(&self, at: &SlotName) -> impl Iterator<Item = &Operation> {
        self.operations_at(self.positions(at))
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

    /// As [`Entry::said`].
    #[must_use]
    pub fn said(&self, at: &SlotName) -> Option<Content> {
        let positions = self.positions(at);
        let Some(index) = self.replacing(positions) else {
            return Entry::said_among(self.operations_at(positions), at);
        };
        let last: Address = self.find(&index.assignments, &at.path).next_back()?;
        let write = self.write_at(last)?;
        if let SlotWrite::Assign { content, .. } = &*write
            && *content != Content::Object
        {
            return Some(content.clone());
        }
        let live: &Vec<Address> = index.live.get_or_init(|| {
            let mut live = Vec::from_iter(index.assignments.iter().map(|&(_, address)| address));
            live.retain(|&address| self.write_at(address).is_some_and(|write| !write.deletes()));
            live.sort_by_cached_key(|&address| self.path_at(address));
            live
        });
        let start = live.partition_point(|&address| self.path_at(address) < at.path);
        let is_within = |address: &Address| {
            self.path_at(*address)
                .as_bytes()
                .starts_with(at.path.as_bytes())
        };
        let mut within = Vec::from_iter(live[start..].iter().copied().take_while(is_within));
        within.sort_unstable();
        let writes = within
            .into_iter()
            .filter_map(|address| self.write_at(address));
        Entry::said_by(writes, at)
    }

    /// As [`Entry::context_at`].
    #[must_use]
    pub fn context_at(&self, at: &SlotName) -> Option<&VersionVector> {
        let positions = self.positions(at);
        let Some(index) = self.replacing(positions) else {
            return self
                .entry
                .context_among(self.operations_at(positions), &at.path);
        };
        let here = [&index.assignments, &index.others].map(|list| self.find(list, &at.path).next());
        let paths: Vec<Path> = at.path.above();
        let above = paths
            .iter()
            .map(|path| self.find(&index.clearing, path).next());
        let (position, _): Address = above.chain(here).flatten().min()?;
        let context = self.entry.operations[position as usize].context.as_ref();
        Some(context.unwrap_or(&self.entry.dependencies))
    }

    /// Whether a write to this slot clears the slots below.
    #[must_use]
    pub fn clears_below(&self, at: &SlotName) -> bool {
        let positions = self.positions(at);
        let Some(index) = self.replacing(positions) else {
            let mut writes = self
                .operations_at(positions)
                .flat_map(|one| one.writes.at(&at.path));
            return writes.any(|write| write.clears_below());
        };
        self.find(&index.clearing, &at.path).next().is_some()
    }

    /// The index of one key's operations. `None` if a scan is cheaper.
    fn replacing(&self, positions: &[usize]) -> Option<RefMut<'_, Replacing>> {
        let is_cheap = |one: &Operation| {
            one.writes.len() <= SCANNED_WRITES_MAX || one.writes.packed_bytes().is_some()
        };
        if positions.len() <= SCANNED_OPERATIONS_MAX && self.operations_at(positions).all(is_cheap)
        {
            return None;
        }
        let first: usize = *positions.first()?;
        Some(RefMut::map(self.replacing.borrow_mut(), |all| {
            all.entry(first)
                .or_insert_with(|| Replacing::new(&self.entry, positions))
        }))
    }

    /// The writes to one path in a list of [`Replacing`], in order.
    fn find<'a>(
        &'a self,
        list: &'a [(u32, Address)],
        path: &'a Path,
    ) -> impl DoubleEndedIterator<Item = Address> {
        let wanted = hash(path);
        let start = list.partition_point(|&(path_hash, _)| path_hash < wanted);
        let end = list.partition_point(|&(path_hash, _)| path_hash <= wanted);
        let addresses = list[start..end].iter().map(|&(_, address)| address);
        addresses.filter(move |&address| self.path_at(address) == *path)
    }

    fn write_at(&self, (position, offset): Address) -> Option<Cow<'_, SlotWrite>> {
        let writes = &self.entry.operations[position as usize].writes;
        writes.read_at(offset as usize).map(|(write, _)| write)
    }

    fn path_at(&self, address: Address) -> Path {
        self.write_at(address)
            .map_or_else(Path::root, |write| write.path().clone())
    }

    fn operations_at<'a>(&'a self, positions: &'a [usize]) -> impl Iterator<Item = &'a Operation> {
        positions
            .iter()
            .map(move |&position| &self.entry.operations[position])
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

impl Replacing {
    fn new(entry: &Entry, positions: &[usize]) -> Replacing {
        let mut index = Replacing::default();
        for &position in positions {
            let mut offset = 0;
            while let Some((write, next)) = entry.operations[position].writes.read_at(offset) {
                let item = (hash(write.path()), (narrow(position), narrow(offset)));
                if write.clears_below() {
                    index.clearing.push(item);
                }
                if matches!(*write, SlotWrite::Assign { .. }) {
                    index.assignments.push(item);
                } else if write.replaces_at(write.path()) {
                    index.others.push(item);
                }
                offset = next;
            }
        }
        for list in [
            &mut index.assignments,
            &mut index.others,
            &mut index.clearing,
        ] {
            list.sort_unstable();
            list.shrink_to_fit();
        }
        index
    }
}

impl SlotWrite {
    /// Whether it also replaces versions in the slots below its path.
    #[must_use]
    pub fn clears_below(&self) -> bool {
        matches!(
            self,
            SlotWrite::Assign { clear: true, .. } | SlotWrite::Sweep { .. }
        )
    }
}

impl Deref for IndexedEntry {
    type Target = Entry;

    fn deref(&self) -> &Entry {
        &self.entry
    }
}

/// An entry is far smaller than 4 GiB.
fn narrow(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn hash(path: &Path) -> u32 {
    let [a, b, c, d, ..] = XxHash3_128::oneshot(path.as_bytes()).to_le_bytes();
    u32::from_le_bytes([a, b, c, d])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::counter::Fraction;
    use crate::provenance::{Births, Keeps};
    use crate::{Level, ReplicaId, Timestamp, Value};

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

    fn any_slot(dice: &mut atoll_dice::Dice) -> SlotName {
        let (key, depth) = (format!("k{}", dice.below(2)), dice.below(4));
        let path = (0..depth).fold(Path::root(), |path, _| {
            path.child(["", "\0", "a", "ab"][dice.index(4)].as_bytes())
        });
        SlotName::root(&"c".parse().unwrap(), &key.parse().unwrap()).at(path)
    }

    fn any_write(dice: &mut atoll_dice::Dice) -> SlotWrite {
        let path = any_slot(dice).path;
        let content = match dice.below(60) {
            0 => {
                return SlotWrite::Sweep {
                    path,
                    tombstones: VersionVector::from_iter([(ReplicaId(9), 1_u64)]),
                };
            }
            1..=5 => return SlotWrite::Mark { path },
            6..=10 => return SlotWrite::Drop { path },
            11..=15 => {
                return SlotWrite::Add {
                    path,
                    delta: 1,
                    fraction: Fraction::ZERO,
                };
            }
            16..=22 => Content::Tombstone,
            23..=42 => Content::Object,
            number => Content::Value(Value::json(number.to_string())),
        };
        SlotWrite::Assign {
            path,
            content,
            clear: dice.one_in(20),
            creates: false,
            births: Births::default(),
            keeps: Keeps::Nothing,
        }
    }

    #[test]
    fn indexed_contents_and_contexts_equal_those_of_a_scan() {
        let (mut dice, mut indexes) = (atoll_dice::Dice::new(1), 0_usize);
        for count in 1..=50_u64 {
            let mut entry = Entry::next(
                ReplicaId(1),
                &VersionVector::new(),
                Timestamp(0),
                Timestamp(1),
                Level::NEWEST,
            );
            for number in 1..=count {
                let writes: Vec<SlotWrite> = (0..10).map(|_| any_write(&mut dice)).collect();
                let mut operation = any_slot(&mut dice).operation(writes);
                if !dice.one_in(4) {
                    operation.context = Some(VersionVector::from_iter([(ReplicaId(9), number)]));
                }
                if dice.one_in(2) {
                    operation.writes.pack();
                }
                entry.operations.push(operation);
            }
            let indexed = IndexedEntry::new(entry.clone());
            for _ in 0..60 {
                let at = any_slot(&mut dice);
                assert_eq!(indexed.said(&at), entry.said(&at));
                assert_eq!(indexed.context_at(&at), entry.context_at(&at));
                let mut writes = entry
                    .operations_on(&at)
                    .flat_map(|one| one.writes.at(&at.path));
                assert_eq!(
                    indexed.clears_below(&at),
                    writes.any(|write| write.clears_below())
                );
            }
            indexes += indexed.replacing.borrow().len();
            assert!(count > 8 || indexes == 0, "a small entry has an index");
        }
        assert!(indexes > 40);
    }
}
