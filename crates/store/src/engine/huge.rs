//! Huge records, whose size a reader learns before it loads them.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use super::{Direction, EngineError, Family, Read, Visit};

/// The lower and upper bound of a scan.
pub type Bounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// A record with a value over [`HUGE_VALUE_BYTES`](super::HUGE_VALUE_BYTES).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HugeRecord {
    /// The record's key.
    pub key: Bytes,
    /// The length of its value.
    pub bytes: usize,
}

impl HugeRecord {
    /// A load holds the engine's copy and the reader's.
    #[must_use]
    pub fn load_bytes(&self) -> usize {
        2 * self.bytes
    }

    /// The record with this key, if that record is huge.
    pub fn at(read: &dyn Read, family: Family, key: &[u8]) -> Option<HugeRecord> {
        let only: Bound<&[u8]> = Bound::Included(key);
        read.first_huge(family, (only, only), Direction::Forward)
    }

    /// The first huge slot whose key begins with `prefix`.
    pub fn below(read: &dyn Read, prefix: &[u8]) -> Option<HugeRecord> {
        let rest: Bounds<'_> = (Bound::Included(prefix), Bound::Unbounded);
        read.first_huge(Family::State, rest, Direction::Forward)
            .filter(|record| record.key.starts_with(prefix))
    }
}

/// Runs `scan` in steps, and asks `may_load` on reaching a huge record. The record is skipped on `false`.
/// `read` must be a snapshot, or the steps see different states.
///
/// # Errors
/// Those of `scan` and `may_load`.
pub fn scan_in_steps(
    read: &dyn Read,
    (family, bounds, direction): (Family, Bounds<'_>, Direction),
    scan: impl Fn(Bounds<'_>, &mut Visit<'_>) -> Result<(), EngineError>,
    mut may_load: impl FnMut(&HugeRecord) -> Result<bool, EngineError>,
    visit: &mut Visit<'_>,
) -> Result<(), EngineError> {
    let mut passed: Option<Bytes> = None;
    loop {
        let rest: Bounds<'_> = match (passed.as_deref().map(Bound::Excluded), direction) {
            (None, _) => bounds,
            (Some(start), Direction::Forward) => (start, bounds.1),
            (Some(start), Direction::Backward) => (bounds.0, start),
        };
        let Some(record) = read.first_huge(family, rest, direction) else {
            return scan(rest, visit);
        };
        let key: &[u8] = &record.key;
        let before: Bounds<'_> = match direction {
            Direction::Forward => (rest.0, Bound::Excluded(key)),
            Direction::Backward => (Bound::Excluded(key), rest.1),
        };
        let mut is_stopped_in = |step: Bounds<'_>| -> Result<bool, EngineError> {
            let mut flow: ControlFlow<()> = ControlFlow::Continue(());
            scan(step, &mut |key: &[u8], value: &[u8]| {
                flow = visit(key, value);
                flow
            })?;
            Ok(flow.is_break())
        };
        let only: Bounds<'_> = (Bound::Included(key), Bound::Included(key));
        if is_stopped_in(before)? || (may_load(&record)? && is_stopped_in(only)?) {
            return Ok(());
        }
        passed = Some(record.key);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::super::{Batch, Engine as _, HUGE_VALUE_BYTES, RocksEngine, Settings};
    use super::*;

    #[test]
    fn a_scan_announces_only_the_huge_records_that_it_reaches() {
        let directory = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        let mut batch = Batch::new();
        for key in b"abcde" {
            let bytes = usize::from(b"bd".contains(key)) * (HUGE_VALUE_BYTES + 1);
            batch.put(Family::State, &[*key], &vec![0; bytes]);
        }
        engine.commit(&batch).unwrap();
        for (direction, last, loads, expected) in [
            (Direction::Forward, b'z', true, "aBbcDde"),
            (Direction::Backward, b'z', true, "eDdcBba"),
            (Direction::Forward, b'z', false, "aBcDe"),
            (Direction::Forward, b'a', true, "a"),
            (Direction::Forward, b'b', true, "aBb"),
            (Direction::Backward, b'c', true, "eDdc"),
        ] {
            let events = RefCell::new(Vec::new());
            let all = (Bound::Unbounded, Bound::Unbounded);
            scan_in_steps(
                &engine,
                (Family::State, all, direction),
                |(from, to), visit| engine.scan(Family::State, from, to, direction, visit),
                |record| {
                    events.borrow_mut().push(record.key[0].to_ascii_uppercase());
                    Ok(loads)
                },
                &mut |key, _| {
                    events.borrow_mut().push(key[0]);
                    super::super::flow(key[0] != last)
                },
            )
            .unwrap();
            assert_eq!(events.into_inner(), expected.as_bytes());
        }
    }
}
