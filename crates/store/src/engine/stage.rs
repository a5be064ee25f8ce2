//! A stage holds uncommitted changes, like a batch that can be read and may be on disk.
//!
//! Each changed key has one record, in its own family: empty for a delete, otherwise [`PUT`] and the value.
//! Invariant: the deleted ranges precede all records, so replaying a stage twice has the same result as once.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use super::rocks::DiskRecords;
use super::runs::{NewRecord, Runs};
use super::{Batch, Change, Direction, Engine, EngineError, Family, Read, Visit, flow};

const PUT: &[u8] = &[1];
const EMPTY: &[u8] = &[];
/// Above every key.
const END: [u8; 32] = [u8::MAX; 32];
/// Of the records that are read or copied at once. The last one may go beyond.
const PAGE_BYTES: usize = 1 << 20;
const PAGE_RECORDS: usize = 4096;

/// Changes that [`Engine::commit_stage`] writes atomically. Dropping a stage discards them.
pub struct Stage {
    pub(super) records: Records,
    /// As they were written, and as they are committed.
    pub(super) deleted: Vec<KeyRange>,
    /// Their union, for reads.
    covered: RangeSet,
    /// Both include overwritten records.
    written_bytes: usize,
    written_records: usize,
}

pub(super) enum Records {
    Memory(Runs),
    Disk(Box<DiskRecords>),
}

/// The keys from `from`, included, to `to`, excluded.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyRange {
    pub(crate) family: Family,
    pub(crate) from: Vec<u8>,
    pub(crate) to: Vec<u8>,
}

/// For each family, the end of each range under its start. The ranges neither overlap nor touch.
#[derive(Default)]
struct RangeSet(BTreeMap<Family, BTreeMap<Vec<u8>, Vec<u8>>>);

/// A key and its staged record.
type Record = (Vec<u8>, Vec<u8>);

/// Receives a stage's changes in parts.
type Sink<'a> = dyn FnMut(Batch) -> Result<(), EngineError> + 'a;

impl Stage {
    pub(crate) fn in_memory() -> Stage {
        Stage::new(Records::Memory(Runs::default()))
    }

    pub(super) fn new(records: Records) -> Stage {
        Stage {
            records,
            deleted: Vec::new(),
            covered: RangeSet::default(),
            written_bytes: 0,
            written_records: 0,
        }
    }

    /// An upper bound on its size, if each record takes `overhead_bytes` beside its key and value.
    pub(crate) fn size_bytes(&self, overhead_bytes: usize) -> usize {
        self.written_bytes + self.written_records * overhead_bytes
    }

    /// Adds changes after those that it has.
    pub(crate) fn write(&mut self, batch: Batch) -> Result<(), EngineError> {
        self.written_bytes += batch.size_bytes() + batch.len();
        self.written_records += batch.len();
        let mut records: Vec<NewRecord<'_>> = Vec::with_capacity(batch.len());
        // Each with the number of records before it.
        let mut ranges = Vec::<(usize, KeyRange)>::new();
        for change in batch.changes() {
            match change {
                Change::Put { family, key, value } => records.push((family, key, [PUT, value])),
                Change::Delete { family, key } => records.push((family, key, [EMPTY; 2])),
                Change::DeleteRange { family, from, to } => {
                    let range = KeyRange::new(family, Bound::Included(from), Bound::Excluded(to));
                    self.discard(&range)?;
                    self.add_deleted(&range);
                    ranges.push((records.len(), range));
                }
            }
        }
        records.reverse();
        let (mut later, mut position) = (RangeSet::default(), records.len());
        records.retain(|record| {
            position -= 1;
            while let Some((_, range)) = ranges.pop_if(|(before, _)| *before > position) {
                later.insert(&range);
            }
            !later.contains(record.0, record.1)
        });
        // The sort is stable, so the last change of each key comes first, and stays.
        records.sort_by_key(|record| (record.0, record.1));
        records.dedup_by_key(|record| (record.0, record.1));
        match &mut self.records {
            Records::Memory(runs) => runs.insert(&records),
            Records::Disk(disk) => {
                if batch.has_huge_value() {
                    // Frees the write buffers before the value is copied.
                    disk.engine.flush()?;
                }
                let mut sorted =
                    Batch::with_capacity(batch.len(), batch.size_bytes() + batch.len());
                for (family, key, value) in records {
                    sorted.put_parts(family, key, &value);
                }
                drop(batch);
                disk.write(sorted)?;
            }
        }
        Ok(())
    }

    /// Deletes a range of the older state. The stage's own records stay.
    pub(super) fn add_deleted(&mut self, range: &KeyRange) {
        self.covered.insert(range);
        self.deleted.push(range.clone());
    }

    fn stored(&self) -> &dyn Read {
        match &self.records {
            Records::Memory(runs) => runs,
            Records::Disk(disk) => &disk.engine,
        }
    }

    /// Adds another stage's changes after its own.
    pub(crate) fn append(&mut self, newer: &Stage) -> Result<(), EngineError> {
        newer.replay(&mut |part| self.write(part))
    }

    /// Adds another stage's changes before its own.
    pub(crate) fn prepend(&mut self, older: &Stage) -> Result<(), EngineError> {
        older.replay(&mut |part| {
            let mut visible = Batch::new();
            for change in part.changes() {
                if let Change::Put { family, key, .. } | Change::Delete { family, key } = change
                    && self.get(family, key)?.is_none()
                {
                    visible.add(change);
                }
            }
            self.write(visible)
        })?;
        for range in &older.deleted {
            self.add_deleted(range);
        }
        Ok(())
    }

    /// Discards its records in a range, as if they had never been written.
    pub(crate) fn discard(&mut self, range: &KeyRange) -> Result<(), EngineError> {
        match &mut self.records {
            Records::Memory(runs) => runs.remove(range),
            Records::Disk(disk) => {
                let mut batch = Batch::new();
                batch.delete_range(range.family, &range.from, &range.to);
                disk.engine.commit(&batch)?;
            }
        }
        Ok(())
    }

    /// `None` if the key is unchanged, and `Some(None)` if it is deleted.
    pub(crate) fn get(
        &self,
        family: Family,
        key: &[u8],
    ) -> Result<Option<Option<Bytes>>, EngineError> {
        Ok(match self.stored().get(family, key)? {
            Some(record) => Some((!record.is_empty()).then(|| record.slice(1..))),
            None => self.covered.contains(family, key).then_some(None),
        })
    }

    /// The parts of `range` outside the deleted ranges, in key order.
    pub(crate) fn undeleted(&self, range: &KeyRange) -> Vec<KeyRange> {
        let (mut parts, mut rest) = (Vec::new(), range.clone());
        if let Some(gaps) = self.covered.0.get(&range.family) {
            let start: &[u8] = floor(gaps, &range.from).map_or(EMPTY, |(from, _)| from);
            let later = gaps.range::<[u8], _>((Bound::Included(start), Bound::Unbounded));
            for (from, to) in later.take_while(|(from, _)| **from < range.to) {
                parts.push(KeyRange {
                    family: range.family,
                    from: rest.from.clone(),
                    to: from.clone(),
                });
                if rest.from < *to {
                    rest.from.clone_from(to);
                }
            }
        }
        parts.push(rest);
        parts.retain(|part| part.from < part.to);
        parts
    }

    pub(crate) fn cursor(&self, range: KeyRange, direction: Direction) -> Cursor<'_> {
        Cursor {
            stage: self,
            unread: Some(range),
            direction,
            page: VecDeque::new(),
            page_records: 4,
        }
    }

    /// Adds all its changes to a batch.
    pub(crate) fn into_batch(self, batch: &mut Batch) -> Result<(), EngineError> {
        self.copy_into(batch, usize::MAX, &mut |_| Ok(()))
    }

    pub(super) fn replay(&self, sink: &mut Sink<'_>) -> Result<(), EngineError> {
        let mut part = Batch::new();
        self.copy_into(&mut part, PAGE_BYTES, sink)?;
        sink(part)
    }

    /// Adds its changes to `part`, which moves into `sink` whenever it has reached `bytes_max`.
    fn copy_into(
        &self,
        part: &mut Batch,
        bytes_max: usize,
        sink: &mut Sink<'_>,
    ) -> Result<(), EngineError> {
        for KeyRange { family, from, to } in &self.deleted {
            part.delete_range(*family, from, to);
        }
        for family in Family::ALL
            .into_iter()
            .filter(|family| *family != Family::Raft)
        {
            let mut after: Option<Vec<u8>> = None;
            loop {
                let mut full_at = None;
                let from = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
                self.stored().scan_uncached(
                    family,
                    from,
                    Bound::Unbounded,
                    &mut |key, record| {
                        match record.get(1..) {
                            Some(value) => part.put(family, key, value),
                            None => part.delete(family, key),
                        }
                        full_at = (part.size_bytes() >= bytes_max).then(|| key.to_vec());
                        flow(full_at.is_none())
                    },
                )?;
                if full_at.is_none() {
                    break;
                }
                after = full_at;
                sink(std::mem::take(part))?;
            }
        }
        Ok(())
    }
}

impl KeyRange {
    pub(crate) fn new(family: Family, from: Bound<&[u8]>, to: Bound<&[u8]>) -> KeyRange {
        let from = match from {
            Bound::Included(key) => key.to_vec(),
            Bound::Excluded(key) => [key, &[0]].concat(),
            Bound::Unbounded => Vec::new(),
        };
        let to = match to {
            Bound::Included(key) => [key, &[0]].concat(),
            Bound::Excluded(key) => key.to_vec(),
            Bound::Unbounded => END.to_vec(),
        };
        KeyRange { family, from, to }
    }
}

impl RangeSet {
    fn insert(&mut self, range: &KeyRange) {
        if range.from >= range.to {
            return;
        }
        let ends = self.0.entry(range.family).or_default();
        let (mut from, mut to) = (range.from.clone(), range.to.clone());
        while let Some((start, end)) = floor(ends, &to) {
            if end < from.as_slice() {
                break;
            }
            let (start, end) = (start.to_vec(), end.to_vec());
            ends.remove(&start);
            (from, to) = (from.min(start), to.max(end));
        }
        ends.insert(from, to);
    }

    fn contains(&self, family: Family, key: &[u8]) -> bool {
        let nearest = self.0.get(&family).and_then(|ends| floor(ends, key));
        nearest.is_some_and(|(_, to)| key < to)
    }
}

/// The last range that starts at or before `key`.
fn floor<'a>(ends: &'a BTreeMap<Vec<u8>, Vec<u8>>, key: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let mut earlier = ends.range::<[u8], _>((Bound::Unbounded, Bound::Included(key)));
    earlier
        .next_back()
        .map(|(from, to)| (from.as_slice(), to.as_slice()))
}

/// Merges a stage's records into a scan of the older state.
pub(crate) struct Cursor<'a> {
    stage: &'a Stage,
    unread: Option<KeyRange>,
    direction: Direction,
    page: VecDeque<Record>,
    /// Starts small, because many scans want one record.
    page_records: usize,
}

impl Cursor<'_> {
    /// Visits the staged values up to the `older` pair, and then that pair unless it has changed. `None` visits all that remain.
    pub(crate) fn visit_through(
        &mut self,
        older: Option<(&[u8], &[u8])>,
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>, EngineError> {
        while let Some((key, record)) = self.pop_until(older.map(|(key, _)| key))? {
            let flow = record
                .get(1..)
                .map_or(ControlFlow::Continue(()), |value| visit(&key, value));
            if flow.is_break() || older.is_some_and(|(older, _)| older == key.as_slice()) {
                return Ok(flow);
            }
        }
        Ok(older.map_or(ControlFlow::Continue(()), |(key, value)| visit(key, value)))
    }

    fn pop_until(&mut self, limit: Option<&[u8]>) -> Result<Option<Record>, EngineError> {
        if self.page.is_empty() {
            self.read_page()?;
        }
        let is_beyond = self
            .page
            .front()
            .zip(limit)
            .is_some_and(|((key, _), limit)| match self.direction {
                Direction::Forward => key.as_slice() > limit,
                Direction::Backward => key.as_slice() < limit,
            });
        Ok(if is_beyond {
            None
        } else {
            self.page.pop_front()
        })
    }

    fn read_page(&mut self) -> Result<(), EngineError> {
        let Some(mut range) = self.unread.take() else {
            return Ok(());
        };
        let (page, records_max, mut bytes, mut is_full) =
            (&mut self.page, self.page_records, 0, false);
        let (from, to) = (
            Bound::Included(&range.from[..]),
            Bound::Excluded(&range.to[..]),
        );
        self.stage.stored().scan(
            range.family,
            from,
            to,
            self.direction,
            &mut |key, record| {
                page.push_back((key.to_vec(), record.to_vec()));
                bytes += key.len() + record.len();
                is_full = page.len() >= records_max || bytes >= PAGE_BYTES;
                flow(!is_full)
            },
        )?;
        if let Some((last, _)) = self.page.back().filter(|_| is_full) {
            match self.direction {
                Direction::Forward => range.from = [&last[..], &[0]].concat(),
                Direction::Backward => range.to.clone_from(last),
            }
            self.unread = Some(range);
            self.page_records = PAGE_RECORDS.min(4 * records_max);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_range_deletes_hide_exactly_their_keys_and_earlier_records() {
        let mut dice = atoll_dice::Dice::new(1);
        let mut below = |limit: u64| u8::try_from(dice.below(limit)).unwrap();
        let family = Family::State;
        for _ in 0..200 {
            let (mut stage, mut deleted) = (Stage::in_memory(), Vec::<u8>::new());
            let mut changed = BTreeMap::<u8, Option<Bytes>>::new();
            for _ in 0..3 {
                let mut batch = Batch::new();
                for _ in 0..8 {
                    let key = below(40);
                    if below(2) == 0 {
                        batch.put(family, &[key], b"new");
                        changed.insert(key, Some(Bytes::from_static(b"new")));
                    } else {
                        let end = key + 1 + below(8);
                        batch.delete_range(family, &[key], &[end]);
                        changed.extend((key..end).map(|key| (key, None::<Bytes>)));
                        deleted.extend(key..end);
                    }
                }
                stage.write(batch).unwrap();
            }
            let (from, to) = (below(25), 20 + below(30));
            let parts = stage.undeleted(&KeyRange {
                family,
                from: vec![from],
                to: vec![to],
            });
            assert_eq!(
                Vec::from_iter(parts.iter().flat_map(|part| part.from[0]..part.to[0])),
                Vec::from_iter((from..to).filter(|key| !deleted.contains(key)))
            );
            for key in 0..50_u8 {
                assert_eq!(
                    stage.get(family, &[key]).unwrap().as_ref(),
                    changed.get(&key)
                );
                assert!(stage.get(Family::Meta, &[key]).unwrap().is_none());
            }
        }
    }
}
