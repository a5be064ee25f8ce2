//! Large log entries on disk, with one record for each write, so that a question about one slot reads only an excerpt.
//!
//! Invariant: within its [`Scope`], an excerpt gives the same answers as the whole entry. The records are never committed.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use bytes::Bytes;
use prost::Message;

use atoll_core::entry::{IndexedEntry, Scope};
use atoll_core::state::SlotName;
use atoll_core::wire::{self, pb};
use atoll_core::{Dot, Entry, Operation, Path, SlotWrite};

use crate::engine::{Batch, Direction, Family, KeyRange, Stage, flow};
use crate::error::StoreError;
use crate::records::index::end_of;
use crate::records::{self, damaged};

const KIND: &str = "entry excerpt";
const BATCH_BYTES: usize = 1 << 20;
/// Followed by the dot and the operation's position.
const OPERATIONS: u8 = b'o';
/// Followed by the dot, a hash of the key, the path, [`PATH_END`] and the write's ordinal.
const WRITES: u8 = b'w';
/// The same, for a second copy of each write that clears. A search above a slot thus skips thousands of marks of the root.
const CLEARS: u8 = b'c';
/// No path segment starts with these bytes.
const PATH_END: &[u8] = &[0, 0];

pub(super) struct Excerpts {
    stage: Stage,
    /// The [`Scope::Header`] of each entry.
    headers: BTreeMap<Dot, Entry>,
}

#[derive(Message)]
struct WritePb {
    #[prost(uint32, tag = "1")]
    ordinal: u32,
    #[prost(uint32, tag = "2")]
    position: u32,
    #[prost(uint32, tag = "3")]
    earlier_additions: u32,
    #[prost(message, optional, tag = "4")]
    write: Option<pb::SlotWrite>,
}

/// By ordinal: the position of its operation, the number of earlier additions, and the write.
type Writes = BTreeMap<u32, (u32, u32, SlotWrite)>;

impl Excerpts {
    pub(super) fn new(stage: Stage) -> Excerpts {
        Excerpts {
            stage,
            headers: BTreeMap::new(),
        }
    }

    pub(super) fn add(&mut self, dot: Dot, mut entry: Entry) -> Result<(), StoreError> {
        let (mut batch, mut ordinal, mut earlier_additions) = (Batch::new(), 0_u32, 0_u32);
        for (position, operation) in (0_u32..).zip(&mut entry.operations) {
            let writes = std::mem::take(&mut operation.writes);
            let record = records::encode(&pb::Operation::from(&*operation));
            batch.put(Family::Meta, &operation_key(dot, position), &record);
            let of_key = key_prefix(WRITES, dot, &operation.slot(&Path::root()));
            for write in writes.stream() {
                let mut key = [
                    &of_key[..],
                    write.path().as_bytes(),
                    PATH_END,
                    &ordinal.to_be_bytes()[..],
                ]
                .concat();
                let record = WritePb {
                    ordinal,
                    position,
                    earlier_additions,
                    write: Some(pb::SlotWrite::from(&*write)),
                };
                batch.put(Family::Meta, &key, &records::encode(&record));
                if write.clears_below() {
                    key[0] = CLEARS;
                    batch.put(Family::Meta, &key, &records::encode(&record));
                }
                ordinal += 1;
                earlier_additions += u32::from(matches!(*write, SlotWrite::Add { .. }));
                if batch.size_bytes() >= BATCH_BYTES {
                    self.stage.write(batch)?;
                    batch = Batch::new();
                }
            }
        }
        self.stage.write(batch)?;
        entry.operations.truncate(1);
        entry.quotes.clear();
        entry.agrees = None;
        // Slices of the frame would keep all of it in memory.
        let header = wire::decode_entry(&wire::encode_entry(&entry))?;
        self.headers.insert(dot, header);
        Ok(())
    }

    /// `None` if the entry was not added, or if the scope is the whole entry.
    pub(super) fn get(
        &self,
        dot: Dot,
        scope: Scope<'_>,
    ) -> Result<Option<IndexedEntry>, StoreError> {
        let Some(mut entry) = self.headers.get(&dot).cloned() else {
            return Ok(None);
        };
        let mut writes = Writes::new();
        match scope {
            Scope::Whole => return Ok(None),
            Scope::Header => {}
            Scope::Operations => {
                entry.operations.clear();
                self.scan(prefix(OPERATIONS, dot), |record| {
                    entry.operations.push(decode_operation(record)?);
                    Ok(())
                })?;
            }
            Scope::Slot(at) => self.find(WRITES, dot, at, PATH_END, &mut writes)?,
            Scope::SlotAndBelow(at) => self.find(WRITES, dot, at, &[], &mut writes)?,
            Scope::SlotAndAbove(at) => {
                self.find(WRITES, dot, at, PATH_END, &mut writes)?;
                for path in at.path.above() {
                    self.find(CLEARS, dot, &at.at(path), PATH_END, &mut writes)?;
                }
            }
        }
        let (mut earlier, mut last) = (vec![0_u32; entry.operations.len()], None::<u32>);
        for (position, earlier_additions, write) in writes.into_values() {
            // An addition keeps its number by starting an operation.
            if last != Some(position) || matches!(write, SlotWrite::Add { .. }) {
                let record = self
                    .stage
                    .get(Family::Meta, &operation_key(dot, position))?;
                let record = record
                    .flatten()
                    .ok_or_else(|| damaged(KIND, "missing operation"))?;
                entry.operations.push(decode_operation(record)?);
                earlier.push(earlier_additions);
                last = Some(position);
            }
            if let Some(operation) = entry.operations.last_mut() {
                operation.writes.push(write);
            }
        }
        Ok(Some(IndexedEntry::excerpt(entry, earlier)))
    }

    fn find(
        &self,
        kind: u8,
        dot: Dot,
        at: &SlotName,
        end: &[u8],
        found: &mut Writes,
    ) -> Result<(), StoreError> {
        let from = [&key_prefix(kind, dot, at)[..], at.path.as_bytes(), end].concat();
        self.scan(from, |record| {
            let one: WritePb = records::decode(KIND, record)?;
            let write = SlotWrite::try_from(one.write.unwrap_or_default())?;
            if *write.path() == at.path || !write.deletes() {
                found.insert(one.ordinal, (one.position, one.earlier_additions, write));
            }
            Ok(())
        })
    }

    /// Visits the records whose keys start with `from`.
    fn scan(
        &self,
        from: Vec<u8>,
        mut visit: impl FnMut(Bytes) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (family, to) = (Family::Meta, end_of(&from));
        let mut cursor = self
            .stage
            .cursor(KeyRange { family, from, to }, Direction::Forward);
        let mut result: Result<(), StoreError> = Ok(());
        let _flow = cursor.visit_through(None, &mut |_, record| {
            result = visit(Bytes::copy_from_slice(record));
            flow(result.is_ok())
        })?;
        result
    }
}

fn decode_operation(record: Bytes) -> Result<Operation, StoreError> {
    let message: pb::Operation = records::decode(KIND, record)?;
    Ok(Operation::try_from(message)?)
}

fn prefix(kind: u8, dot: Dot) -> Vec<u8> {
    let mut key = vec![kind];
    key.extend(dot.replica.0.to_be_bytes());
    key.extend(dot.seq.to_be_bytes());
    key
}

fn operation_key(dot: Dot, position: u32) -> Vec<u8> {
    let mut key = prefix(OPERATIONS, dot);
    key.extend(position.to_be_bytes());
    key
}

/// A collision only adds another key's operations to an excerpt.
fn key_prefix(kind: u8, dot: Dot, at: &SlotName) -> Vec<u8> {
    let hash: u64 =
        BuildHasherDefault::<DefaultHasher>::default().hash_one((&at.collection, &at.key));
    let mut key = prefix(kind, dot);
    key.extend(hash.to_be_bytes());
    key
}

#[cfg(test)]
mod tests {
    use atoll_core::counter::Fraction;
    use atoll_core::provenance::{Births, Keeps};
    use atoll_core::{Content, Level, ReplicaId, Timestamp, Value, VersionVector};
    use atoll_dice::Dice;

    use super::*;

    fn any_root(dice: &mut Dice) -> SlotName {
        SlotName::root(
            &"c".parse().unwrap(),
            &format!("k{}", dice.below(4)).parse().unwrap(),
        )
    }

    fn any_path(dice: &mut Dice) -> Path {
        let depth = dice.below(4);
        (0..depth).fold(Path::root(), |path, _| {
            path.child(["", "\0", "a", "ab"][dice.index(4)].as_bytes())
        })
    }

    fn any_write(dice: &mut Dice) -> SlotWrite {
        let path = any_path(dice);
        let content = match dice.below(6) {
            0 | 1 => {
                return SlotWrite::Add {
                    path,
                    delta: 1,
                    fraction: Fraction::ZERO,
                };
            }
            2 => Content::Tombstone,
            3 => Content::Object,
            number => Content::Value(Value::json(number.to_string())),
        };
        SlotWrite::Assign {
            path,
            content,
            clear: dice.one_in(8),
            creates: false,
            births: Births::default(),
            keeps: Keeps::Nothing,
        }
    }

    fn writes_to(
        entry: &IndexedEntry,
        at: &SlotName,
    ) -> Vec<(SlotWrite, Option<u64>, Option<u32>)> {
        Vec::from_iter(entry.writes_to(at).into_iter().map(|one| {
            let number = matches!(*one.write, SlotWrite::Add { .. }).then_some(one.additions);
            (one.write.into_owned(), one.operation.expires, number)
        }))
    }

    #[test]
    fn an_excerpt_answers_like_the_whole_entry() {
        let (mut dice, mut excerpts) = (Dice::new(1), Excerpts::new(Stage::in_memory()));
        for replica in 1..=10_u64 {
            let mut entry = Entry::next(
                ReplicaId(replica),
                &VersionVector::new(),
                Timestamp(0),
                Timestamp(1),
                Level::NEWEST,
            );
            for number in 1..=12_u64 {
                let writes: Vec<SlotWrite> = (0..15).map(|_| any_write(&mut dice)).collect();
                entry.operations.push(Operation {
                    context: Some(VersionVector::from_iter([(ReplicaId(99), number)])),
                    expires: Some(number),
                    ..any_root(&mut dice).operation(writes)
                });
            }
            excerpts.add(entry.dot, entry.clone()).unwrap();
            let whole = IndexedEntry::new(entry);
            let get = |scope: Scope<'_>| -> IndexedEntry {
                excerpts.get(whole.dot, scope).unwrap().unwrap()
            };
            assert_eq!(get(Scope::Operations).operations.len(), 12);
            assert_eq!(
                get(Scope::Header).operations[0].context,
                whole.operations[0].context
            );
            for _ in 0..200 {
                let at = any_root(&mut dice).at(any_path(&mut dice));
                assert_eq!(
                    writes_to(&get(Scope::Slot(&at)), &at),
                    writes_to(&whole, &at)
                );
                assert_eq!(
                    get(Scope::SlotAndAbove(&at)).context_at(&at),
                    whole.context_at(&at)
                );
                assert_eq!(get(Scope::SlotAndBelow(&at)).said(&at), whole.said(&at));
            }
        }
    }
}
