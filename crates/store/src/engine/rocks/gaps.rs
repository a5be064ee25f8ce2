//! Remembers key ranges that contain only deleted records, so that scans can jump over them.
//!
//! RocksDB steps through deleted records until it compacts them, so an index whose rows come and go would get slower with age.
//!
//! Invariant: a gap is empty in every state from its epoch on. A commit splits the gaps that it writes to before it becomes visible.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::{ControlFlow, Range};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::successor;
use crate::engine::{Batch, Change, Direction, EngineError, Family, Visit};

/// The family that holds the indexes.
pub(super) const FAMILY: Family = Family::Meta;
/// A run of this many deleted or replaced records costs more than a new iterator.
const RUN_RECORDS: u64 = 32;
/// Beyond this size, all gaps are forgotten.
const BYTES_MAX: usize = 1 << 20;
const OVERHEAD_BYTES: usize = 128;

type Keys = Range<Vec<u8>>;
/// Scans one snapshot. Given a limit, fails with [`EngineError::OverBudget`] at a longer run of deleted records.
type Scan<'a> = dyn Fn(&Keys, Option<u64>, &mut Visit<'_>) -> Result<(), EngineError> + 'a;

/// A number of commits.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Epoch(u64);

#[derive(Default)]
pub(super) struct Gaps {
    known: Mutex<Known>,
    /// All commits up to this epoch are visible.
    visible: AtomicU64,
}

#[derive(Default)]
struct Known {
    /// Disjoint ranges, by their first key.
    gaps: BTreeMap<Vec<u8>, Gap>,
    bytes: usize,
    begun: Epoch,
    commits_in_progress: usize,
}

struct Gap {
    end: Vec<u8>,
    since: Epoch,
}

impl Gaps {
    /// Must be read before the snapshot is taken.
    pub(super) fn epoch(&self) -> Epoch {
        Epoch(self.visible.load(Ordering::SeqCst))
    }

    pub(super) fn begin_commit(&self, batch: &Batch) {
        let mut known = self.known();
        known.begun.0 += 1;
        known.commits_in_progress += 1;
        if known.gaps.is_empty() {
            return;
        }
        for change in batch.changes() {
            if let Change::Put {
                family: FAMILY,
                key,
                ..
            } = change
            {
                known.split(key);
            }
        }
    }

    pub(super) fn end_commit(&self) {
        let mut known = self.known();
        known.commits_in_progress -= 1;
        if known.commits_in_progress == 0 {
            self.visible.store(known.begun.0, Ordering::SeqCst);
        }
    }

    /// Visits the same records as one unlimited call of `scan`.
    pub(super) fn scan(
        &self,
        epoch: Epoch,
        keys: Keys,
        direction: Direction,
        scan: &Scan<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let mut cursor = Cursor {
            rest: keys,
            direction,
        };
        loop {
            // Callers often resume directly behind a row, where a gap begins.
            let gap = self.known().nearest(&cursor, epoch);
            if let Some(gap) = gap.filter(|gap| cursor.before(gap).is_empty()) {
                cursor.pass(gap);
            }
            let result = scan(
                &cursor.rest.clone(),
                Some(RUN_RECORDS),
                &mut |key, value| {
                    cursor.pass_key(key);
                    visit(key, value)
                },
            );
            if !matches!(result, Err(EngineError::OverBudget)) {
                return result;
            }
            if self.cross_run(epoch, &mut cursor, scan, visit)?.is_break() {
                return Ok(());
            }
        }
    }

    /// Visits the next record, and remembers the gap before it. Breaks if the scan is over.
    fn cross_run(
        &self,
        epoch: Epoch,
        cursor: &mut Cursor,
        scan: &Scan<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>, EngineError> {
        let start = cursor.clone();
        while !cursor.rest.is_empty() {
            let gap = self.known().nearest(cursor, epoch);
            let unknown = gap
                .as_ref()
                .map_or_else(|| cursor.rest.clone(), |gap| cursor.before(gap));
            let mut visited = None;
            scan(&unknown, None, &mut |key, value| {
                self.known()
                    .learn(start.before(&(key.to_vec()..successor(key))), epoch);
                cursor.pass_key(key);
                visited = Some(visit(key, value));
                ControlFlow::Break(())
            })?;
            if let Some(flow) = visited {
                return Ok(flow);
            }
            cursor.pass(gap.unwrap_or(unknown));
        }
        self.known().learn(start.rest, epoch);
        Ok(ControlFlow::Break(()))
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Known {
    /// The first gap in the cursor's way, if the gap is valid at `epoch`.
    fn nearest(&self, cursor: &Cursor, epoch: Epoch) -> Option<Keys> {
        let Range { start, end } = &cursor.rest;
        let (first, gap) = match cursor.direction {
            Direction::Forward => self
                .last_up_to(start)
                .filter(|(_, gap)| gap.end > *start)
                .or_else(|| {
                    self.gaps
                        .range::<[u8], _>((Excluded(&start[..]), Unbounded))
                        .next()
                })?,
            Direction::Backward => self
                .gaps
                .range::<[u8], _>((Unbounded, Excluded(&end[..])))
                .next_back()?,
        };
        (gap.since <= epoch && first < end && gap.end > *start)
            .then(|| first.clone()..gap.end.clone())
    }

    /// Adds a range that was empty at `epoch`, unless a commit may have written to it since.
    fn learn(&mut self, mut keys: Keys, epoch: Epoch) {
        if epoch != self.begun || keys.is_empty() {
            return;
        }
        while let Some((start, gap)) = self.remove_if(&keys.end, |gap| gap.end >= keys.start) {
            keys = keys.start.min(start)..keys.end.max(gap.end);
        }
        self.insert(keys, epoch);
    }

    fn split(&mut self, key: &[u8]) {
        if let Some((start, gap)) = self.remove_if(key, |gap| gap.end.as_slice() > key) {
            self.insert(start..key.to_vec(), gap.since);
            self.insert(successor(key)..gap.end, gap.since);
        }
    }

    /// The last gap that starts at or before `key`.
    fn last_up_to(&self, key: &[u8]) -> Option<(&Vec<u8>, &Gap)> {
        self.gaps
            .range::<[u8], _>((Unbounded, Included(key)))
            .next_back()
    }

    /// Removes [that gap](Known::last_up_to), if it matches.
    fn remove_if(&mut self, key: &[u8], matches: impl Fn(&Gap) -> bool) -> Option<(Vec<u8>, Gap)> {
        let start = self
            .last_up_to(key)
            .filter(|(_, gap)| matches(gap))?
            .0
            .clone();
        let gap = self.gaps.remove(&start)?;
        self.bytes -= OVERHEAD_BYTES + start.len() + gap.end.len();
        Some((start, gap))
    }

    fn insert(&mut self, Range { start, end }: Keys, since: Epoch) {
        if self.bytes > BYTES_MAX {
            (self.gaps, self.bytes) = (BTreeMap::new(), 0);
        }
        if start < end {
            self.bytes += OVERHEAD_BYTES + start.len() + end.len();
            self.gaps.insert(start, Gap { end, since });
        }
    }
}

/// The keys that a scan has not passed yet.
#[derive(Clone)]
struct Cursor {
    rest: Keys,
    direction: Direction,
}

impl Cursor {
    /// The keys that the scan reaches before these.
    fn before(&self, keys: &Keys) -> Keys {
        match self.direction {
            Direction::Forward => self.rest.start.clone()..keys.start.clone(),
            Direction::Backward => keys.end.clone()..self.rest.end.clone(),
        }
    }

    fn pass(&mut self, keys: Keys) {
        match self.direction {
            Direction::Forward => self.rest.start = keys.end,
            Direction::Backward => self.rest.end = keys.start,
        }
    }

    /// Reuses the bound's memory, because this runs for every record.
    fn pass_key(&mut self, key: &[u8]) {
        match self.direction {
            Direction::Forward => {
                key.clone_into(&mut self.rest.start);
                self.rest.start.push(0);
            }
            Direction::Backward => key.clone_into(&mut self.rest.end),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use atoll_dice::Dice;

    use super::super::{RocksEngine, Settings};
    use super::*;
    use crate::engine::{Engine as _, Read};

    const DIRECTIONS: [Direction; 2] = [Direction::Forward, Direction::Backward];

    /// Deletes a range of rows one by one, and then adds one row.
    fn replace(engine: &RocksEngine, deleted: Range<u64>, added: u64) {
        let mut batch = Batch::new();
        for row in deleted {
            batch.delete(FAMILY, &row.to_be_bytes());
        }
        batch.put(FAMILY, &added.to_be_bytes(), b"");
        engine.commit(&batch).unwrap();
    }

    /// In ascending order.
    fn rows(read: &dyn Read, range: &Range<u64>, direction: Direction) -> Vec<u64> {
        let ([from, to], mut found) = ([range.start, range.end].map(u64::to_be_bytes), Vec::new());
        read.scan(
            FAMILY,
            Included(&from[..]),
            Excluded(&to[..]),
            direction,
            &mut |key, _| {
                found.push(u64::from_be_bytes(key.try_into().unwrap()));
                ControlFlow::Continue(())
            },
        )
        .unwrap();
        if direction == Direction::Backward {
            found.reverse();
        }
        found
    }

    #[test]
    fn gaps_hide_no_row_from_new_or_old_snapshots() {
        let directory = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        let (mut dice, mut model, mut most_gaps) = (Dice::new(1), BTreeSet::<u64>::new(), 0);
        for _ in 0..300 {
            engine.with_snapshot(&mut |old| {
                let (before, first, added) = (model.clone(), dice.below(600), dice.below(600));
                replace(&engine, first..first + 50, added);
                model.retain(|row| !(first..first + 50).contains(row));
                model.insert(added);
                for (read, expected) in [(&engine as &dyn Read, &model), (old, &before)] {
                    let range = dice.below(300)..300 + dice.below(300);
                    let found = rows(read, &range, *dice.pick(&DIRECTIONS));
                    assert_eq!(found, Vec::from_iter(expected.range(range).copied()));
                }
            });
            most_gaps = most_gaps.max(engine.gaps.known().gaps.len());
        }
        assert!(most_gaps > 1);
    }

    #[test]
    fn a_run_of_deleted_rows_is_crossed_only_once() {
        for direction in DIRECTIONS {
            let directory = tempfile::tempdir().unwrap();
            let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
            let is_short = || {
                let (from, to) = (Included(&[0_u8][..]), Excluded(&[1_u8][..]));
                engine
                    .short_scan(FAMILY, from, to, direction, &mut |_, _| {
                        ControlFlow::Continue(())
                    })
                    .is_ok()
            };
            replace(&engine, 1..5000, 0);
            assert!(!is_short());
            assert_eq!(rows(&engine, &(0..5000), direction), [0]);
            replace(&engine, 5000..5100, 2500);
            assert!(is_short());
        }
    }
}
