//! The state without the slots that [deferred deletes](crate::records::deferred) hide. Scans seek past those slots.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use atoll_core::DataType;

use crate::compare::{END, after};
use crate::engine::{Direction, EngineError, Family, Read, Visit};
use crate::error::StoreError;
use crate::records::deferred::{self, Deferred};
use crate::records::index::end_of;
use crate::records::slot_key;

/// A snapshot as readers of values see it.
pub(crate) struct Visible<'a> {
    read: &'a dyn Read,
    /// In key order.
    deferred: Deferred,
}

impl<'a> Visible<'a> {
    pub(crate) fn new(read: &'a dyn Read) -> Result<Self, StoreError> {
        let mut deferred = Deferred::read(read)?;
        deferred.deletes.sort_by(|a, b| a.root.cmp(&b.root));
        Ok(Visible { read, deferred })
    }

    /// For reading only keys of one type.
    pub(crate) fn of_type(read: &'a dyn Read, data_type: DataType) -> Result<Self, StoreError> {
        if deferred::applies_to(data_type) {
            return Visible::new(read);
        }
        Ok(Visible {
            read,
            deferred: Deferred::default(),
        })
    }

    fn shows_all(&self, family: Family) -> bool {
        family != Family::State || self.deferred.deletes.is_empty()
    }

    /// The visible parts of a range, in order. Each excludes its end.
    fn ranges(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Vec<(Bytes, Bytes)> {
        let from = match from {
            Bound::Included(key) => Bytes::copy_from_slice(key),
            Bound::Excluded(key) => after(key),
            Bound::Unbounded => Bytes::new(),
        };
        let to = match to {
            Bound::Included(key) => after(key),
            Bound::Excluded(key) => Bytes::copy_from_slice(key),
            Bound::Unbounded => END,
        };
        let (mut ranges, mut start) = (Vec::<(Bytes, Bytes)>::new(), from.clone());
        for delete in &self.deferred.deletes {
            let object = Bytes::from([&delete.root[..], &delete.object[..]].concat());
            let end = Bytes::from(end_of(&object));
            if end <= from || to <= object {
                continue;
            }
            ranges.push((start, after(&object)));
            for path in &delete.visible {
                let key = Bytes::from([&delete.root[..], &path[..]].concat());
                ranges.push((key.clone(), after(&key)));
            }
            start = end;
        }
        ranges.push((start, to.clone()));
        // No range crosses a bound.
        ranges.retain(|(start, end)| from <= *start && start < end && *end <= to);
        ranges
    }
}

impl Read for Visible<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        if !self.shows_all(family) && slot_key::decode(key).is_ok_and(|at| self.deferred.hides(&at))
        {
            return Ok(None);
        }
        self.read.get(family, key)
    }

    fn reserve_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.read.reserve_memory(bytes)
    }

    fn count_rejected(&self, count: &mut dyn FnMut(&dyn Read)) {
        self.read.count_rejected(count);
    }

    fn reject_if_oversized(&self, measure: &dyn Fn(&dyn Read, usize) -> usize) {
        self.read.reject_if_oversized(measure);
    }

    fn keep_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.read.keep_memory(bytes)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        if self.shows_all(family) {
            return self.read.scan(family, from, to, direction, visit);
        }
        let mut ranges = self.ranges(from, to);
        if direction == Direction::Backward {
            ranges.reverse();
        }
        let mut flow = ControlFlow::Continue(());
        for (start, end) in ranges {
            let (start, end) = (Bound::Included(&start[..]), Bound::Excluded(&end[..]));
            self.read
                .scan(family, start, end, direction, &mut |key, value| {
                    flow = visit(key, value);
                    flow
                })?;
            if flow.is_break() {
                break;
            }
        }
        Ok(())
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        if self.shows_all(family) {
            return self.read.scan_uncached(family, from, to, visit);
        }
        self.scan(family, from, to, Direction::Forward, visit)
    }
}
