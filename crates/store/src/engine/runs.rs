//! An ordered map for records that arrive in batches. Unlike a tree, it allocates nothing for each record.
//!
//! Invariant: each family is a list of sorted runs, oldest first, and the newest record of a key counts.

use std::cmp::Ordering;
use std::ops::{Bound, Range};

use bytes::Bytes;

use super::{Direction, EngineError, Family, KeyRange, Read, Visit};

/// A family, a key, and a value in two parts.
pub(super) type NewRecord<'a> = (Family, &'a [u8], [&'a [u8]; 2]);

#[derive(Default)]
pub(super) struct Runs([Vec<Run>; Family::ALL.len()]);

#[derive(Default)]
struct Run {
    bytes: Vec<u8>,
    /// Where each key lies in `bytes`. Its value extends to the next key.
    keys: Vec<Range<usize>>,
}

impl Runs {
    /// `records` must be sorted by family and key, without duplicates.
    pub(super) fn insert(&mut self, records: &[NewRecord<'_>]) {
        for of_family in records.chunk_by(|a, b| a.0 == b.0) {
            let (family, least, _) = of_family[0];
            let runs = &mut self.0[family.ordinal()];
            let mut run = runs
                .pop_if(|last| last.rank(least) == last.keys.len())
                .unwrap_or_default();
            for (_, key, value) in of_family {
                run.push(key, value);
            }
            // Merging runs of similar size keeps their number logarithmic.
            while let Some(older) = runs.pop_if(|older| older.bytes.len() <= 2 * run.bytes.len()) {
                run = Run::merged(&older, &run);
            }
            runs.push(run);
        }
    }

    pub(super) fn remove(&mut self, range: &KeyRange) {
        for run in &mut self.0[range.family.ordinal()] {
            let removed = run.positions(range);
            if !removed.is_empty() {
                let old = std::mem::take(run);
                run.extend(&old, 0..removed.start);
                run.extend(&old, removed.end..old.keys.len());
            }
        }
    }
}

impl Read for Runs {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        Ok(self.0[family.ordinal()].iter().rev().find_map(|run| {
            let position = run.rank(key);
            let is_found = position < run.keys.len() && run.key(position) == key;
            is_found.then(|| Bytes::copy_from_slice(run.value(position)))
        }))
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let range = KeyRange::new(family, from, to);
        let runs = self.0[family.ordinal()].iter();
        let mut unread = Vec::from_iter(runs.map(|run| (run, run.positions(&range))));
        visit_merged(&mut unread, direction, visit);
        Ok(())
    }
}

impl Run {
    fn key(&self, position: usize) -> &[u8] {
        &self.bytes[self.keys[position].clone()]
    }

    fn value(&self, position: usize) -> &[u8] {
        &self.bytes[self.keys[position].end..self.offset(position + 1)]
    }

    /// Where a record starts, or the end of the last one.
    fn offset(&self, position: usize) -> usize {
        self.keys
            .get(position)
            .map_or(self.bytes.len(), |key| key.start)
    }

    /// The number of smaller keys.
    fn rank(&self, key: &[u8]) -> usize {
        self.keys
            .partition_point(|other| self.bytes[other.clone()] < *key)
    }

    fn positions(&self, range: &KeyRange) -> Range<usize> {
        self.rank(&range.from)..self.rank(&range.to)
    }

    fn push(&mut self, key: &[u8], value: &[&[u8]]) {
        self.keys
            .push(self.bytes.len()..self.bytes.len() + key.len());
        self.bytes.extend_from_slice(key);
        for part in value {
            self.bytes.extend_from_slice(part);
        }
    }

    fn merged(older: &Run, newer: &Run) -> Run {
        let mut merged = Run {
            bytes: Vec::with_capacity(older.bytes.len() + newer.bytes.len()),
            keys: Vec::with_capacity(older.keys.len() + newer.keys.len()),
        };
        let (mut old, mut new) = (0_usize, 0_usize);
        while old < older.keys.len() && new < newer.keys.len() {
            match older.key(old).cmp(newer.key(new)) {
                Ordering::Less => old = merged.extend_below(older, old, newer.key(new)),
                Ordering::Greater => new = merged.extend_below(newer, new, older.key(old)),
                Ordering::Equal => old += 1,
            }
        }
        merged.extend(older, old..older.keys.len());
        merged.extend(newer, new..newer.keys.len());
        merged
    }

    /// Copies the record at `start`, and the following ones below `limit`. Returns the next position.
    /// The slots of a key are neighbours, so an exponential search saves most comparisons.
    fn extend_below(&mut self, other: &Run, start: usize, limit: &[u8]) -> usize {
        let (mut end, mut step) = (start + 1, 1_usize);
        while end + step <= other.keys.len() && other.key(end + step - 1) < limit {
            end += step;
            step *= 2;
        }
        let unknown = &other.keys[end..other.keys.len().min(end + step - 1)];
        end += unknown.partition_point(|key| other.bytes[key.clone()] < *limit);
        self.extend(other, start..end);
        end
    }

    fn extend(&mut self, other: &Run, positions: Range<usize>) {
        let (from, to) = (other.offset(positions.start), other.offset(positions.end));
        let base = self.bytes.len();
        self.bytes.extend_from_slice(&other.bytes[from..to]);
        for key in &other.keys[positions] {
            self.keys
                .push(key.start - from + base..key.end - from + base);
        }
    }
}

/// Visits the newest record of each key. `unread` has the oldest run first.
fn visit_merged(unread: &mut [(&Run, Range<usize>)], direction: Direction, visit: &mut Visit<'_>) {
    let advance = |positions: &mut Range<usize>| match direction {
        Direction::Forward => positions.next(),
        Direction::Backward => positions.next_back(),
    };
    let mut previous: Option<&[u8]> = None;
    loop {
        let heads = (0..unread.len()).rev().filter_map(|number| {
            let (run, mut positions) = unread[number].clone();
            advance(&mut positions).map(|position| (run.key(position), number, position))
        });
        // Of equal keys, `min_by` returns the first.
        let next = heads.min_by(|a, b| match direction {
            Direction::Forward => a.0.cmp(b.0),
            Direction::Backward => b.0.cmp(a.0),
        });
        let Some((key, number, position)) = next else {
            return;
        };
        advance(&mut unread[number].1);
        if previous.replace(key) != Some(key)
            && visit(key, unread[number].0.value(position)).is_break()
        {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use atoll_dice::Dice;

    use super::*;

    #[test]
    fn a_merge_keeps_the_newer_record_of_each_key_in_order() {
        for seed in 0..300 {
            let (mut dice, mut model) = (Dice::new(seed), BTreeMap::<Vec<u8>, Vec<u8>>::new());
            let [older, newer] = [1_u8, 2].map(|age| {
                let (mut run, mut is_present) = (Run::default(), false);
                for key in 0..100_u8 {
                    is_present ^= dice.one_in(12);
                    if is_present {
                        let value = vec![age; dice.index(4)];
                        run.push(&[key], &[value.as_slice()]);
                        model.insert(vec![key], value);
                    }
                }
                run
            });
            let merged = Run::merged(&older, &newer);
            let records = (0..merged.keys.len())
                .map(|at| (merged.key(at).to_vec(), merged.value(at).to_vec()));
            assert_eq!(
                Vec::from_iter(records),
                Vec::from_iter(model),
                "seed {seed}"
            );
        }
    }
}
