//! Entries by dot. Family `log`, key: replica id (8) · sequence (8) → arrival index (8).
//!
//! From level 10 on, a record can cover a *run*: consecutive arrivals of one origin. The record is that of the last entry, and ends
//! with the number of earlier ones (1). Truncation therefore deletes it with its last entry.
//!
//! Invariant: runs end with their command, so they depend neither on grouping nor on memory.

use std::ops::{Bound, ControlFlow};

use atoll_core::{Dot, ReplicaId};

use super::{BadRecord, damaged, number};
use crate::engine::{Batch, Direction, Family, Read};
use crate::error::StoreError;

const KIND: &str = "log";

/// Above all keys.
pub(crate) const END: &[u8] = &[0xFF; 17];

/// The records that a group has yet to write.
#[derive(Default)]
pub(crate) struct Runs {
    unwritten: Vec<Run>,
    /// Whether the last run can still grow.
    is_open: bool,
    /// The key under which an open run was written.
    provisional: Option<Dot>,
}

struct Run {
    last: Dot,
    arrival: u64,
    earlier: u8,
}

impl Runs {
    pub(crate) fn add(&mut self, dot: Dot, arrival: u64) {
        let mut run = Run {
            last: dot,
            arrival,
            earlier: 0,
        };
        let is_open = std::mem::replace(&mut self.is_open, true);
        let continued = self.unwritten.pop_if(|open| {
            is_open
                && open.earlier < u8::MAX
                && open.arrival + 1 == arrival
                && Dot::new(open.last.replica, open.last.seq + 1) == dot
        });
        if let Some(open) = continued {
            run.earlier = open.earlier + 1;
        }
        self.unwritten.push(run);
    }

    pub(crate) fn end_run(&mut self) {
        self.is_open = false;
    }

    /// Writes all runs. The next call replaces the record of a run that is still open.
    pub(crate) fn write(&mut self, batch: &mut Batch) {
        if let Some(dot) = self.provisional {
            batch.delete(Family::Log, &key(dot));
        }
        for run in &self.unwritten {
            let earlier = (run.earlier > 0).then_some(run.earlier);
            batch.put_parts(
                Family::Log,
                &key(run.last),
                &[&encode(run.arrival)[..], earlier.as_slice()],
            );
        }
        let open = self.unwritten.pop().filter(|_| self.is_open);
        self.provisional = open.as_ref().map(|run| run.last);
        self.unwritten = Vec::from_iter(open);
    }
}

/// The arrival index of a dot. The entry may have left the log, if the end of its run has not.
pub(crate) fn find(read: &dyn Read, dot: Dot) -> Result<Option<u64>, StoreError> {
    let from = key(dot);
    if let Some(value) = read.get(Family::Log, &from)? {
        return Ok(arrival_in(&from, &value, dot)?);
    }
    let to = key(Dot::new(
        dot.replica,
        dot.seq.saturating_add(u64::from(u8::MAX)),
    ));
    let mut found: Result<Option<u64>, BadRecord> = Ok(None);
    read.scan(
        Family::Log,
        Bound::Included(&from[..]),
        Bound::Included(&to[..]),
        Direction::Forward,
        &mut |key, value| {
            found = arrival_in(key, value, dot);
            ControlFlow::Break(())
        },
    )?;
    Ok(found?)
}

/// The arrival index of a dot, if this record covers it. The record must be of the same origin, and not precede the dot.
fn arrival_in(key: &[u8], value: &[u8], dot: Dot) -> Result<Option<u64>, BadRecord> {
    let (arrival, earlier) = match value.split_at_checked(8) {
        Some((arrival, &[earlier])) => (arrival, earlier),
        _ => (value, 0),
    };
    let distance = decode_key(key)?.seq - dot.seq;
    Ok(decode(arrival)?
        .checked_sub(distance)
        .filter(|_| distance <= u64::from(earlier)))
}

/// The key of a dot.
#[must_use]
pub fn key(dot: Dot) -> Vec<u8> {
    let mut out = Vec::with_capacity(16);
    out.extend_from_slice(&dot.replica.0.to_be_bytes());
    out.extend_from_slice(&dot.seq.to_be_bytes());
    out
}

/// The bytes of an arrival index.
#[must_use]
pub fn encode(arrival: u64) -> [u8; 8] {
    arrival.to_be_bytes()
}

/// Reads an arrival index.
///
/// # Errors
/// [`BadRecord`].
pub fn decode(value: &[u8]) -> Result<u64, BadRecord> {
    super::bare_number(KIND, value)
}

/// Reads the dot in a key.
///
/// # Errors
/// [`BadRecord`].
pub fn decode_key(key: &[u8]) -> Result<Dot, BadRecord> {
    if key.len() != 16 {
        return Err(damaged(KIND, "the key is not 16 bytes long"));
    }
    Ok(Dot::new(
        ReplicaId(number(KIND, key, 0)?),
        number(KIND, key, 8)?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Engine as _, MemoryEngine};
    use crate::records::checks::{dot, dots, hex, holds};
    use proptest::prelude::*;

    #[test]
    fn the_bytes_are_pinned() {
        insta::assert_snapshot!(hex(&key(dot(0xA1, 7))), @"00000000000000a10000000000000007");
        insta::assert_snapshot!(hex(&encode(300)), @"000000000000012c");
    }

    #[test]
    fn a_run_is_one_record_and_covers_only_its_own_dots() {
        let (engine, mut runs, mut batch) = (MemoryEngine::new(), Runs::default(), Batch::new());
        for (seq, arrival) in [(5, 298), (6, 299), (7, 300), (9, 301)] {
            runs.add(dot(0xA1, seq), arrival);
            runs.write(&mut batch);
        }
        engine.commit(&batch).unwrap();
        let record = |seq| engine.get(Family::Log, &key(dot(0xA1, seq))).unwrap();
        assert!(record(5).is_none() && record(6).is_none());
        insta::assert_snapshot!(hex(&record(7).unwrap()), @"000000000000012c02");
        insta::assert_snapshot!(hex(&record(9).unwrap()), @"000000000000012d");
        let found = [4, 5, 6, 7, 8, 9, u64::MAX].map(|seq| find(&engine, dot(0xA1, seq)).unwrap());
        assert_eq!(
            found,
            [None, Some(298), Some(299), Some(300), None, Some(301), None]
        );
        assert_eq!(find(&engine, dot(0xA0, 6)), Ok(None));
    }

    #[test]
    fn an_index_is_eight_bytes_and_a_dot_sixteen() {
        assert_eq!(decode(&encode(300)), Ok(300));
        for length in [0, 7, 9] {
            assert!(decode(&vec![0; length]).is_err(), "{length}");
        }
        for length in [0, 8, 15, 17] {
            assert!(decode_key(&vec![0; length]).is_err(), "{length}");
        }
    }

    #[test]
    fn keys_come_back_and_sort_like_dots() {
        holds(&(dots(), dots()), |(a, b)| {
            prop_assert_eq!(decode_key(&key(a)), Ok(a));
            prop_assert_eq!(key(a).cmp(&key(b)), a.cmp(&b));
            Ok(())
        });
    }
}
