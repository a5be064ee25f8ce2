//! Slots as they are compared between nodes. See docs/develop/comparing.md.
//!
//! Nodes that take writes are never at one vector. So one side's copy is brought to the other's vector in memory, by entries
//! of the log. What is compared is a function of those entries: siblings and sums, not history or marks of conflicts.

mod digest;
mod discounts;
mod sharing;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::ops::Bound;

use bytes::Bytes;
use prost::Message;

use std::sync::Arc;

use crate::detach::Detach as _;
use crate::records::drops;
use atoll_core::Operation;
use atoll_core::apply::EntryWrite;
use atoll_core::counter::Counter;
use atoll_core::drops::Drops;
use atoll_core::revisions::Database;
use atoll_core::revisions::keys::{self, Kind};
use atoll_core::slot::{ConflictMark, HistoryEnd, Superseded, Version};
use atoll_core::state::{ConflictId, LedgerRow, ReadState, SlotName, WriteState};
use atoll_core::wire::{self, pb};
use atoll_core::{Dot, Entry, Path, Slot, VersionVector};

use self::digest::Digest;
pub use self::digest::slot_digest;
pub use self::sharing::SharedValues;
use crate::engine::{Family, Read};
use crate::error::StoreError;
use crate::part::{self, Part, Size};
use crate::records::difference::Difference;
use crate::records::{slot, slot_key};
use crate::transaction::Transaction;
use crate::visible::Visible;
use crate::{footprint, log, query};

/// Above every slot's key.
pub const END: Bytes = Bytes::from_static(part::END);

const CHUNK: Size = Size {
    records: 2048,
    bytes: 256 << 10,
};

/// How much an excerpt may grow while it is advanced. Removed slots stay in it if they have a history.
const GROWTH_BYTES_MAX: usize = 8 << 20;

/// The records of all slots from `from` to before `to`, at one vector.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Records {
    #[prost(bytes = "bytes", tag = "1")]
    from: Bytes,
    /// Where it ends.
    #[prost(bytes = "bytes", tag = "2")]
    pub to: Bytes,
    /// The entries in it.
    #[prost(message, required, tag = "3")]
    pub vector: pb::Vector,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    pub(crate) keys: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "5")]
    pub(crate) values: Vec<Bytes>,
}

/// Slots that are to be as the first copy of each difference had them at a vector.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Repair {
    /// That vector.
    #[prost(message, required, tag = "1")]
    pub vector: pb::Vector,
    /// In order of their slots.
    #[prost(message, repeated, tag = "2")]
    pub differences: Vec<Difference>,
    /// If set, the command only stages this [page](Records::read_discounts) for a later repair. From level 10.
    #[prost(message, optional, boxed, tag = "3")]
    pub discounts: Option<Box<Records>>,
    /// The entries that all copies had before they were [advanced](Excerpt::advance) to `vector`. `None` means `vector`.
    #[prost(message, optional, tag = "4")]
    pub read_at: Option<pb::Vector>,
}

/// A range of slots at one vector, decoded.
#[derive(Clone, Debug)]
pub struct Excerpt {
    from: Bytes,
    to: Bytes,
    vector: VersionVector,
    slots: BTreeMap<Bytes, Slot>,
    drops: Drops,
    limit: Limit,
}

/// What bounds the memory of an excerpt.
#[derive(Clone, Debug)]
enum Limit {
    /// It may grow by this many bytes.
    Growth(usize),
    /// It has ignored a write, and must not be compared.
    Exceeded,
    /// It keeps only these slots and their ancestors. For work that must not fail, such as apply.
    Slots(BTreeSet<Bytes>),
}

/// The digest of consecutive chunks. Unlike an [`Excerpt`], it holds no slots, and cannot be advanced to another vector.
pub struct Span {
    /// The range and its vector, without slots.
    pub bounds: Records,
    /// Independent of where chunks end, which differs between regions. `None` if a slot is corrupt.
    pub digest: Option<u128>,
}

impl Span {
    /// Reads at most `chunks_max` chunks of a range from a snapshot, one at a time.
    ///
    /// # Errors
    /// If they cannot be read.
    pub fn read(
        read: &dyn Read,
        from: &Bytes,
        to: &Bytes,
        chunks_max: usize,
    ) -> Result<Span, StoreError> {
        let (mut end, mut digest, mut is_intact) = (from.clone(), 0_u128, true);
        for _ in 0..chunks_max {
            let chunk = Records::read(read, end, to.clone())?.decode()?;
            is_intact &= !chunk.is_damaged();
            for (key, slot) in chunk.compared() {
                // The order is part of the protocol, and differs from that of an excerpt.
                let mut one = Digest::new();
                one.add_slot(slot);
                one.add_key(key);
                digest ^= one.finish();
            }
            end = chunk.to;
            if end == *to {
                break;
            }
        }
        Ok(Span {
            bounds: Records {
                from: from.clone(),
                to: end,
                vector: (&query::applied(read)?.vector).into(),
                ..Records::default()
            },
            digest: is_intact.then_some(digest),
        })
    }
}

impl Records {
    /// Reads the first slots of a range from a snapshot.
    ///
    /// # Errors
    /// When they cannot be read.
    pub fn read(read: &dyn Read, from: Bytes, to: Bytes) -> Result<Records, StoreError> {
        // The vector already covers the deferred deletes.
        let part = Part::read_uncached(&Visible::new(read)?, Family::State, &from, &to, CHUNK)?;
        let (keys, values) = part.pairs.into_iter().unzip();
        let vector = (&query::applied(read)?.vector).into();
        Ok(Records {
            from,
            to: part.next.unwrap_or(to),
            vector,
            keys,
            values,
        })
    }

    /// The same without its slots.
    #[must_use]
    pub fn bounds(&self) -> Records {
        Records {
            from: self.from.clone(),
            to: self.to.clone(),
            vector: self.vector.clone(),
            ..Records::default()
        }
    }

    /// A record that cannot be read is a damaged slot.
    ///
    /// # Errors
    /// When its vector is none.
    pub fn decode(self) -> Result<Excerpt, StoreError> {
        let decode = |value| {
            slot::decode_or_mark(value).unwrap_or_else(|_| Slot {
                is_damaged: true,
                ..Slot::default()
            })
        };
        let slots = self
            .keys
            .into_iter()
            .zip(self.values.into_iter().map(decode))
            .collect();
        Ok(Excerpt {
            from: self.from,
            to: self.to,
            vector: self.vector.try_into()?,
            slots,
            drops: Drops::default(),
            limit: Limit::Growth(GROWTH_BYTES_MAX),
        })
    }
}

impl Repair {
    /// The right copies.
    pub(crate) fn excerpt(&self) -> Result<Excerpt, StoreError> {
        let right = self
            .differences
            .iter()
            .filter_map(|one| Some((one.slot.clone(), one.copies.first()?.record.clone())));
        let (keys, values): (Vec<_>, _) = right.unzip();
        let (from, to) = (
            keys.first().cloned().unwrap_or_default(),
            keys.last().map(|last| after(last)).unwrap_or_default(),
        );
        Records {
            from,
            to,
            vector: self.vector.clone(),
            keys,
            values,
        }
        .decode()
        .map(Excerpt::with_fixed_slots)
    }
}

impl Excerpt {
    fn with_fixed_slots(mut self) -> Excerpt {
        self.limit = Limit::Slots(self.slots.keys().cloned().collect());
        self
    }

    fn is_exceeded(&self) -> bool {
        matches!(self.limit, Limit::Exceeded)
    }

    /// Where it ends.
    #[must_use]
    pub fn to(&self) -> &Bytes {
        &self.to
    }

    /// The entries in it.
    #[must_use]
    pub fn vector(&self) -> &VersionVector {
        &self.vector
    }

    /// The keys of its slots.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.slots.keys()
    }

    /// One of its slots.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Slot> {
        self.slots.get(key)
    }

    /// Whether a slot in it does not fit its checksum.
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        self.slots.values().any(|slot| slot.is_damaged)
    }

    /// Has it end no later than `to`.
    pub fn cut(&mut self, to: &Bytes) {
        self.to = to.min(&self.to).clone();
        self.slots.split_off(to);
    }

    /// Applies the entries of a later vector, all of which the log has to have. Derives no discounts from their twins.
    ///
    /// # Errors
    /// When the log cannot be read, or no longer reaches back. [`StoreError::Inconclusive`] if the excerpt grows too much.
    pub fn advance(&mut self, log: &dyn Read, to: &VersionVector) -> Result<(), StoreError> {
        let mut failed = None;
        if !self.vector.covers_all(to) {
            // What a drop within `to` voids, it would take later.
            self.drops = Arc::unwrap_or_clone(drops::read(log)?.drops).within(to);
            log::read(log, log::start_for(log, &self.vector)?, &mut |arrival| {
                if to.covers(arrival.dot) && !self.vector.covers(arrival.dot) {
                    failed = wire::decode_entry(&arrival.frame)
                        .map(|entry| self.apply(&entry))
                        .err();
                }
                failed.is_none() && !self.is_exceeded() && !self.vector.covers_all(to)
            })?;
        }
        if self.is_exceeded() {
            return Err(StoreError::Inconclusive);
        }
        self.vector = to.clone();
        self.slots
            .retain(|key, _| (&self.from..&self.to).contains(&key));
        failed.map_or(Ok(()), |error| Err(error.into()))
    }

    /// Takes out what went with one of CouchDB's databases: each node removes that at its own pace. `read` is at its vector.
    ///
    /// # Errors
    /// When the databases cannot be read.
    pub fn hide_deleted_databases(&mut self, read: &dyn Read) -> Result<(), StoreError> {
        let (mut state, mut last) = (Transaction::new(read, 0), None);
        state.damage().is_tolerated = true;
        for (key, slot) in &mut self.slots {
            let Ok(at) = slot_key::decode(key) else {
                continue;
            };
            let Some((name, Kind::Document | Kind::Local)) = keys::parse(&at.key) else {
                continue;
            };
            let root = SlotName::root(&at.collection, name.key());
            let database = match last.take() {
                Some((known, database)) if known == root => database,
                _ => Database::read(&state, &root)?,
            };
            slot.siblings.retain(|version| database.keeps(version.dot));
            last = Some((root, database));
        }
        Ok(())
    }

    /// Equal where nodes with the same entries agree.
    #[must_use]
    pub fn digest(&self) -> u128 {
        let mut digest = Digest::new();
        for (key, slot) in self.compared() {
            digest.add_key(key);
            digest.add_slot(slot);
        }
        digest.finish()
    }

    fn compared(&self) -> impl Iterator<Item = (&Bytes, &Slot)> {
        self.slots.iter().filter(|(_, slot)| {
            !slot.siblings.is_empty() || !slot.counter.is_empty() || slot.is_damaged
        })
    }

    fn apply(&mut self, entry: &Entry) {
        let mut index = 0;
        if let Some(dropping) = &entry.drops
            && !self.drops.has_copy(dropping, &self.vector)
        {
            let prefix = slot_key::collection_prefix(&dropping.collection);
            self.slots.retain(|key, _| !key.starts_with(&prefix));
        }
        for operation in &entry.operations {
            let key = slot_key::key_prefix(&operation.collection, &operation.key);
            if key[..] < self.to && (key[..] >= self.from || self.from.starts_with(&key)) {
                let Ok(_) = EntryWrite { entry, operation }.apply(self, &mut index);
            } else {
                index += operation.additions();
            }
        }
        let Ok(()) = atoll_core::deleted_fields::count(self, entry);
        self.vector.raise(entry.dot);
        self.vector.raise(entry.version_dot());
    }
}

fn held_bytes(key: &[u8], slot: &Slot) -> usize {
    let bytes = |one: &Version| one.content.value_bytes() + one.provenance.keeps.bytes();
    key.len() + footprint::slot_bytes(slot) + slot.siblings.iter().map(bytes).sum::<usize>()
}

/// The record of what is compared of a slot.
#[must_use]
pub fn canonical(slot: &Slot) -> Vec<u8> {
    slot::encode_checked(&compared_part(slot))
}

/// Siblings and sums. History and conflict marks can differ between healthy nodes.
fn compared_part(slot: &Slot) -> Slot {
    let unmarked = |version: &Version| Version {
        conflict: ConflictMark::default(),
        ..version.clone()
    };
    Slot {
        siblings: slot.siblings.iter().map(unmarked).collect(),
        counter: Counter {
            contributions: slot.counter.contributions.clone(),
            ..Counter::default()
        },
        is_damaged: slot.is_damaged,
        ..Slot::default()
    }
}

/// The smallest key above this one.
#[must_use]
pub fn after(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// Without history and ledger, which decide nothing about siblings and sums.
impl ReadState for Excerpt {
    type Error = Infallible;

    fn slot(&self, at: &SlotName) -> Result<Slot, Infallible> {
        Ok(self.get(&slot_key::encode(at)).cloned().unwrap_or_default())
    }

    fn below(&self, at: &SlotName) -> Result<Vec<(Path, Slot)>, Infallible> {
        let prefix = slot_key::encode(at);
        let later = self
            .slots
            .range::<[u8], _>((Bound::Excluded(&prefix[..]), Bound::Unbounded));
        let below = later.take_while(|(key, _)| key.starts_with(&prefix));
        Ok(below
            .filter_map(|(key, slot)| Some((slot_key::decode(key).ok()?.path, slot.clone())))
            .collect())
    }

    fn history(
        &self,
        _: &SlotName,
        _: &Slot,
        _: HistoryEnd,
        _: (u64, u64),
        _: bool,
        _: &mut dyn FnMut(Superseded) -> bool,
    ) -> Result<(), Infallible> {
        Ok(())
    }

    fn context_of(&self, _: &SlotName, _: Dot) -> Result<Option<VersionVector>, Infallible> {
        Ok(None)
    }

    fn is_void(&self, entry: &Entry, operation: &Operation) -> bool {
        self.drops.voids(entry, operation)
    }

    fn ledger_row(&self, _: ConflictId) -> Result<Option<LedgerRow>, Infallible> {
        Ok(None)
    }
}

impl WriteState for Excerpt {
    fn put_slot(&mut self, at: &SlotName, mut slot: Slot) {
        let key: Bytes = slot_key::encode(at).into();
        // A key at the edge of the range can have any number of slots outside it.
        if key >= self.to || (key < self.from && !self.from.starts_with(&key)) {
            return;
        }
        match &self.limit {
            Limit::Growth(room) => {
                let freed: usize = self.get(&key).map_or(0, |old| held_bytes(&key, old));
                let available: usize = *room + freed;
                // An absent slot reads the same, and a busy queue leaves one of these for each element.
                if slot == Slot::default() {
                    self.slots.remove(&key);
                    self.limit = Limit::Growth(available);
                    return;
                }
                let left: Option<usize> = available.checked_sub(held_bytes(&key, &slot));
                self.limit = left.map_or(Limit::Exceeded, Limit::Growth);
            }
            Limit::Exceeded => return,
            Limit::Slots(kept) => {
                let mut later =
                    kept.range::<[u8], _>((Bound::Included(&key[..]), Bound::Unbounded));
                if later.next().is_none_or(|next| !next.starts_with(&key)) {
                    return;
                }
            }
        }
        for version in &mut slot.siblings {
            // Only the versions of the current entry are not covered yet.
            if !self.vector.covers(version.dot) {
                *version = version.detached();
            }
        }
        slot.siblings.shrink_to_fit();
        self.slots.insert(key, slot);
    }

    fn put_history(
        &mut self,
        _: &SlotName,
        _: &mut Slot,
        _: &Superseded,
    ) -> Result<(), Infallible> {
        Ok(())
    }

    fn put_ledger_row(&mut self, _: ConflictId, _: &LedgerRow, _: bool) {}

    fn remove_ledger_row(&mut self, _: ConflictId, _: &LedgerRow) {}
}

#[cfg(test)]
mod tests {
    use atoll_core::provenance::{Ancestor, Keeps};
    use atoll_core::{Content, Level, ReplicaId, SlotWrite, Timestamp, Value};

    use super::*;

    #[test]
    fn an_excerpt_keeps_only_its_own_part_of_a_large_key() {
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let field = |name: u8| root.at(Path::root().child(&[name]));
        let range = Records {
            from: slot_key::encode(&field(b'c')).into(),
            to: slot_key::encode(&field(b'e')).into(),
            ..Records::default()
        };
        let mut excerpt: Excerpt = range.decode().unwrap();
        for name in b'a'..=b'z' {
            excerpt.put_slot(&field(name), swept_slot());
        }
        assert_eq!(excerpt.keys().count(), 2);
    }

    #[test]
    fn an_excerpt_keeps_no_slice_of_an_applied_entry() {
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let ancestors = |data: Bytes| {
            Keeps::Ancestors(Arc::new(vec![Ancestor {
                dot: Dot::new(ReplicaId(2), 1),
                time: Timestamp(1),
                value: Value::json(data),
            }]))
        };
        let buffer = Bytes::from(b"12".to_vec());
        let mut entry = Entry::next(
            ReplicaId(1),
            &VersionVector::new(),
            Timestamp(0),
            Timestamp(2),
            Level::NEWEST,
        );
        entry
            .operations
            .push(root.operation(vec![SlotWrite::Assign {
                path: Path::root(),
                content: Content::Value(Value::json(buffer.slice(1..))),
                clear: false,
                creates: true,
                births: Default::default(),
                keeps: ancestors(buffer.slice(..1)),
            }]));
        let everything = Records {
            to: END,
            ..Records::default()
        };
        let mut excerpt: Excerpt = everything.decode().unwrap();
        excerpt.apply(&entry);
        drop(entry);
        assert!(buffer.is_unique());
        let version: &Version = &excerpt.get(&slot_key::encode(&root)).unwrap().siblings[0];
        assert_eq!(version.content, Content::Value(Value::json("2")));
        assert_eq!(version.provenance.keeps, ancestors(Bytes::from("1")));
    }

    fn swept_slot() -> Slot {
        Slot {
            swept: VersionVector::from_iter([(ReplicaId(1), 1_u64)]),
            ..Slot::default()
        }
    }

    #[test]
    fn slots_that_are_removed_without_a_trace_do_not_count_as_growth() {
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let everything = Records {
            to: END,
            ..Records::default()
        };
        let mut excerpt: Excerpt = everything.decode().unwrap();
        for number in 0..10_000_usize {
            let name: String = format!("{number:x<1000}");
            let at: SlotName = root.at(Path::root().child(name.as_bytes()));
            excerpt.put_slot(&at, swept_slot());
            excerpt.put_slot(&at, Slot::default());
        }
        assert!(!excerpt.is_exceeded());
        assert_eq!(excerpt.keys().count(), 0);
    }

    #[test]
    fn many_removed_slots_make_a_comparison_inconclusive_but_not_a_repair() {
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let churn = |excerpt: &mut Excerpt, distinct: usize| {
            for number in 0..10_000_usize {
                let name: String = format!("{:x<1000}", number % distinct);
                excerpt.put_slot(&root.at(Path::root().child(name.as_bytes())), swept_slot());
            }
            excerpt.advance(&crate::engine::MemoryEngine::new(), &VersionVector::new())
        };
        let everything = Records {
            to: END,
            ..Records::default()
        };
        let mut compared: Excerpt = everything.decode().unwrap();
        assert_eq!(churn(&mut compared, 2), Ok(()));
        let mut repaired: Excerpt = compared.clone().with_fixed_slots();
        assert_eq!(churn(&mut compared, 10_000), Err(StoreError::Inconclusive));
        assert!(compared.keys().count() < GROWTH_BYTES_MAX / 1000);
        // A drop of the collection removes the slots, and later writes must restore them.
        repaired.slots.clear();
        assert_eq!(churn(&mut repaired, 10_000), Ok(()));
        assert_eq!(repaired.keys().count(), 2);
    }
}
