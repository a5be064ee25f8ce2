//! Reads within a budget: work that is usually short is tried where it is asked for, and given up if it is not.

use std::ops::{Bound, ControlFlow};
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use super::{Direction, EngineError, Family, Read, Visit};

// Costs are in bytes read. A record, a lookup and a seek count as the bytes that take about as long.
const RECORD: usize = 256;
const GET: usize = 2 * RECORD;
const SEEK: usize = 16 * RECORD;
/// A few milliseconds of reading.
const BUDGET: usize = 4096 * RECORD;

/// Reads from an engine until the budget is spent, and fails with [`EngineError::OverBudget`] from then on.
pub struct Budgeted<'a> {
    read: &'a dyn Read,
    spent: AtomicUsize,
}

impl<'a> Budgeted<'a> {
    /// What `work` makes of `read`; `None` if it would have read too much.
    pub fn attempt<T>(read: &'a dyn Read, work: impl FnOnce(&dyn Read) -> T) -> Option<T> {
        let spent = AtomicUsize::new(0);
        let budgeted = Budgeted { read, spent };
        let made = work(&budgeted);
        budgeted.spend(0).ok().map(|()| made)
    }

    fn spend(&self, cost: usize) -> Result<(), EngineError> {
        if self.spent.fetch_add(cost, Ordering::Relaxed) + cost > BUDGET {
            return Err(EngineError::OverBudget);
        }
        Ok(())
    }
}

impl Read for Budgeted<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        let value = self.read.get(family, key)?;
        self.spend(GET + value.as_ref().map_or(0, Bytes::len))?;
        Ok(value)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let mut paying =
            |key: &[u8], value: &[u8]| match self.spend(RECORD + key.len() + value.len()) {
                Ok(()) => visit(key, value),
                Err(_) => ControlFlow::Break(()),
            };
        self.read.scan(family, from, to, direction, &mut paying)?;
        self.spend(SEEK)
    }
}
