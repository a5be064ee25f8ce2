//! Reads within a budget: work that is usually short is tried where it is asked for, and given up if it is not.

use std::ops::{Bound, ControlFlow};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use bytes::Bytes;

use super::{Bounds, Decode, Decoded, Direction, EngineError, Family, HugeRecord, Read, Visit};

// Costs are in bytes read. A record, a lookup and a seek count as the bytes that take about as long.
const RECORD: usize = 256;
const GET: usize = 2 * RECORD;
const SEEK: usize = 16 * RECORD;
/// Keeping this many bytes costs as much as reading one, so an attempt keeps at most 4 MiB without a reservation.
const KEPT_PER_BYTE: usize = 4;
/// A few milliseconds of reading.
const BUDGET: usize = 4096 * RECORD;

/// Reads from an engine until the budget is spent, and fails with [`EngineError::OverBudget`] from then on.
pub struct Budgeted<'a> {
    read: &'a dyn Read,
    spent: AtomicUsize,
    deadline: Option<Instant>,
    may_load_entries: bool,
}

impl<'a> Budgeted<'a> {
    /// What `work` makes of `read`; `None` if it would have read too much, or beyond `deadline`, as on a slow disk.
    /// Also `None` if it needs a log entry, whose size is unknown until it is loaded, or could reach a huge record.
    pub fn attempt<T>(
        read: &'a dyn Read,
        deadline: Option<Instant>,
        work: impl FnOnce(&dyn Read) -> T,
    ) -> Option<T> {
        Self::run(read, deadline, false, work)
    }

    /// The same for apply, which may load log entries, because a node applies one group at a time.
    pub(crate) fn attempt_apply<T>(
        read: &'a dyn Read,
        deadline: Option<Instant>,
        work: impl FnOnce(&dyn Read) -> T,
    ) -> Option<T> {
        Self::run(read, deadline, true, work)
    }

    fn run<T>(
        read: &'a dyn Read,
        deadline: Option<Instant>,
        may_load_entries: bool,
        work: impl FnOnce(&dyn Read) -> T,
    ) -> Option<T> {
        let spent = AtomicUsize::new(0);
        let budgeted = Budgeted {
            read,
            spent,
            deadline,
            may_load_entries,
        };
        let made = work(&budgeted);
        (budgeted.spent.into_inner() <= BUDGET).then_some(made)
    }

    fn check(&self, family: Family, bounds: Bounds<'_>) -> Result<(), EngineError> {
        if (family == Family::Arrival && !self.may_load_entries)
            || (self.read.first_huge(family, bounds, Direction::Forward)).is_some()
        {
            return self.give_up();
        }
        Ok(())
    }

    fn spend(&self, cost: usize) -> Result<(), EngineError> {
        let is_late = self
            .deadline
            .is_some_and(|deadline| Instant::now() >= deadline);
        if is_late || self.spent.fetch_add(cost, Ordering::Relaxed) + cost > BUDGET {
            return self.give_up();
        }
        Ok(())
    }

    fn pay_for(&self, value: Option<Bytes>) -> Result<Option<Bytes>, EngineError> {
        self.spend(GET + value.as_ref().map_or(0, Bytes::len))?;
        Ok(value)
    }

    fn give_up(&self) -> Result<(), EngineError> {
        self.spent.store(BUDGET + 1, Ordering::Relaxed);
        Err(EngineError::OverBudget)
    }
}

impl Read for Budgeted<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.check(family, (Bound::Included(key), Bound::Included(key)))?;
        self.pay_for(self.read.get(family, key)?)
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.check(family, (Bound::Included(key), Bound::Included(key)))?;
        self.pay_for(self.read.get_uncached(family, key)?)
    }

    fn keep_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.spend(bytes / KEPT_PER_BYTE)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.check(family, (from, to))?;
        let mut paying =
            |key: &[u8], value: &[u8]| match self.spend(RECORD + key.len() + value.len()) {
                Ok(()) => visit(key, value),
                Err(_) => ControlFlow::Break(()),
            };
        match self
            .read
            .short_scan(family, from, to, direction, &mut paying)
        {
            Err(EngineError::OverBudget) => self.give_up(),
            scanned => scanned.and_then(|()| self.spend(SEEK)),
        }
    }

    fn decoded(&self, prefix: &[u8], decode: &Decode<'_>) -> Result<Option<Decoded>, EngineError> {
        if HugeRecord::below(self.read, prefix).is_some() {
            self.give_up()?;
        }
        let decoded = self.read.decoded(prefix, decode)?;
        if let Some(found) = &decoded {
            self.spend(2 * GET + found.value.len())?;
        }
        Ok(decoded)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Batch, Engine as _, HUGE_VALUE_BYTES, RocksEngine, Settings, cached};
    use super::*;

    #[test]
    fn an_attempt_ends_at_many_records_at_many_deleted_ones_and_at_its_deadline() {
        let directory = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        let mut batch = Batch::new();
        batch.put(Family::State, b"one", b"");
        for number in 0..5000 {
            batch.put(Family::State, format!("many{number}").as_bytes(), b"");
            batch.delete(Family::State, format!("deleted{number}").as_bytes());
        }
        engine.commit(&batch).unwrap();
        let scan = |prefix: &[u8], deadline| {
            Budgeted::attempt(&engine, deadline, |read| {
                read.scan_prefix(Family::State, prefix, Direction::Forward, &mut |_, _| {
                    ControlFlow::Continue(())
                })
            })
        };
        assert_eq!(scan(b"one", None), Some(Ok(())));
        assert_eq!(scan(b"many", None), None);
        assert_eq!(scan(b"deleted", None), None);
        assert_eq!(scan(b"one", Some(Instant::now())), None);
    }

    #[test]
    fn an_attempt_ends_before_it_loads_a_huge_record() {
        let directory = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        let mut batch = Batch::new();
        batch.put(Family::State, b"a", b"small");
        batch.put(Family::State, b"ab", &vec![0; HUGE_VALUE_BYTES + 1]);
        engine.commit(&batch).unwrap();
        let engine = cached(std::sync::Arc::new(engine), 1 << 20);
        let attempt = |work: &dyn Fn(&dyn Read) -> bool| Budgeted::attempt(&*engine, None, work);
        assert_eq!(
            attempt(&|read| read.get(Family::State, b"a").is_ok()),
            Some(true)
        );
        let scan = |read: &dyn Read| {
            let visit: &mut Visit<'_> = &mut |_, _| panic!("the scan has begun");
            read.scan_prefix(Family::State, b"a", Direction::Forward, visit)
                .is_ok()
        };
        assert_eq!(attempt(&scan), None);
        let decode = |read: &dyn Read| read.decoded(b"a", &|_| panic!("the key is read")).is_ok();
        assert_eq!(attempt(&decode), None);
    }

    #[test]
    fn only_an_attempt_of_apply_loads_log_entries() {
        let engine = super::super::MemoryEngine::new();
        let get = |read: &dyn Read| read.get(Family::Arrival, b"1").is_ok();
        let scan = |read: &dyn Read| crate::log::read(read, 0, &mut |_| true).is_ok();
        assert_eq!(Budgeted::attempt(&engine, None, get), None);
        assert_eq!(Budgeted::attempt(&engine, None, scan), None);
        assert_eq!(Budgeted::attempt_apply(&engine, None, get), Some(true));
    }
}
