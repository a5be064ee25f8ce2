//! Keeps the temporary copies of a huge append apart from those of a read of the replication log.
//!
//! Reads wait only for a running append, so they may nest. An append waits for a limited time, so a visitor may block.

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use crate::engine::{Batch, Family};

/// The whole wait is shorter than an election timeout.
const POLLS_MAX: usize = 150;
const POLL_INTERVAL: Duration = Duration::from_millis(2);

#[derive(Default)]
pub(super) struct Gate(RwLock<()>);

impl Gate {
    /// An entry's size is unknown until the entry is loaded.
    pub(super) fn enter_read(&self, family: Family) -> Option<RwLockReadGuard<'_, ()>> {
        (family == Family::Arrival).then(|| self.0.read().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn enter_append(&self, batch: &Batch) -> Option<RwLockWriteGuard<'_, ()>> {
        if !batch.has_huge_value() {
            return None;
        }
        // A queued writer would block nested reads.
        for _ in 0..POLLS_MAX {
            if let Ok(guard) = self.0.try_write() {
                return Some(guard);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::HUGE_VALUE_BYTES;

    #[test]
    fn a_huge_append_excludes_log_reads_unless_one_never_ends() {
        let (gate, mut batch) = (Gate::default(), Batch::new());
        batch.put(Family::Raft, b"1", b"small");
        assert!(gate.enter_append(&batch).is_none());
        batch.put(Family::Raft, b"2", &vec![0_u8; HUGE_VALUE_BYTES + 1]);
        let reading = gate.enter_read(Family::Arrival);
        assert!(gate.enter_append(&batch).is_none());
        drop(reading);
        let _appending = gate.enter_append(&batch);
        assert!(gate.0.try_read().is_err());
        assert!(gate.enter_read(Family::State).is_none());
    }
}
