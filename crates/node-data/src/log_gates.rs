//! Limits how many reads load log entries at once.
//!
//! A read can reserve memory for a record only after the engine has loaded the record, and a log entry has up to 48 MiB.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use atoll_store::engine::{Family, Read};
use atoll_store::{Arrival, StoreError, log};

/// A node has one gate for this much read memory.
const GATE_BYTES: usize = 64 << 20;

pub(crate) struct LogGates {
    locks: Vec<Arc<Mutex<()>>>,
    next: AtomicUsize,
}

impl LogGates {
    pub(crate) fn new(read_bytes: usize) -> LogGates {
        let count: usize = (read_bytes / GATE_BYTES).clamp(1, crate::READS_MAX);
        LogGates {
            locks: (0..count).map(|_| Arc::default()).collect(),
            next: AtomicUsize::new(0),
        }
    }

    /// [`log::read`] behind a gate, for a reader without a meter. Neither `read` nor `visit` may use a gate.
    pub(crate) fn scan(
        &self,
        read: &dyn Read,
        from: u64,
        visit: &mut dyn FnMut(Arrival) -> bool,
    ) -> Result<(), StoreError> {
        self.assign()
            .pass(Family::Arrival, || log::read(read, from, visit))
    }

    /// The gate for one read, which must run on a thread that may block.
    pub(crate) fn assign(&self) -> LogGate {
        let index: usize = self.next.fetch_add(1, Ordering::Relaxed) % self.locks.len();
        LogGate {
            lock: Arc::clone(&self.locks[index]),
            is_held: AtomicBool::new(false),
        }
    }
}

#[derive(Default)]
pub(crate) struct LogGate {
    lock: Arc<Mutex<()>>,
    is_held: AtomicBool,
}

impl LogGate {
    /// Runs `load`, which reads `family`. Calls may nest, because a scan can look up other entries.
    pub(crate) fn pass<T>(&self, family: Family, load: impl FnOnce() -> T) -> T {
        if family != Family::Arrival || self.is_held.swap(true, Ordering::Relaxed) {
            return load();
        }
        let _guard = self.lock.lock().unwrap_or_else(PoisonError::into_inner);
        let loaded = load();
        self.is_held.store(false, Ordering::Relaxed);
        loaded
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::{Dot, ReplicaId};
    use atoll_store::engine::{Batch, Engine as _, MemoryEngine};
    use atoll_store::records::arrival;

    use super::*;

    #[test]
    fn only_log_reads_of_a_small_node_exclude_each_other() {
        for (read_bytes, family, excludes) in [
            (0, Family::Arrival, true),
            (0, Family::State, false),
            (2 * GATE_BYTES, Family::Arrival, false),
        ] {
            let gates = LogGates::new(read_bytes);
            let (first, second) = (gates.assign(), gates.assign());
            let is_blocked = || second.lock.try_lock().is_err();
            assert_eq!(first.pass(family, is_blocked), excludes);
            let nested = first.pass(family, || first.pass(family, is_blocked));
            assert_eq!(nested, excludes);
            assert!(!is_blocked());
        }
    }

    #[test]
    fn a_scan_holds_the_gate_while_it_visits_an_entry() {
        let (engine, mut batch) = (MemoryEngine::new(), Batch::new());
        let record: Vec<u8> = arrival::encode(&Arrival {
            index: 1,
            dot: Dot::new(ReplicaId(1), 1),
            sender: None,
            frame: "frame".into(),
        });
        batch.put(Family::Arrival, &arrival::key(1), &record);
        engine.commit(&batch).unwrap();
        let (gates, mut was_held) = (LogGates::new(0), false);
        let mut visit = |_: Arrival| {
            was_held = gates.locks[0].try_lock().is_err();
            true
        };
        gates.scan(&engine, 1, &mut visit).unwrap();
        assert!(was_held);
        assert!(gates.locks[0].try_lock().is_ok());
    }
}
