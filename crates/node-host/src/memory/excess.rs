//! Measures the memory that the process holds beyond its plan and all reservations, such as a large catalog or fragmentation.
//!
//! - A reservation may be unused, so a sample only bounds the excess. A lasting excess changes only as far as those bounds require.
//! - A new excess counts like other work, and causes waits or retryable errors. Only a lasting excess makes a request too large.
//! - The excess holds no permit, and all waits for it have a deadline or end with a write, so it cannot cause a deadlock.

use std::collections::VecDeque;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use super::{MemoryBudget, Plan, Pool};
use crate::chores;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// Outlasts a compaction, or a write that needs no reservation.
const LASTING_SAMPLES: usize = 60;
/// Covers the upload and parsing of a request, whose unused reservation then hides a new excess.
const RECENT_SAMPLES: usize = 3;
/// Keeps the size of the largest request steady.
const STEP_BYTES: usize = 4 << 20;

/// Measures the anonymous resident bytes of the process. If they exceed the argument, it first returns freed pages to the system.
/// It must not block an async worker.
pub type Probe = fn(usize) -> Option<usize>;

#[derive(Debug, Default)]
pub(super) struct Excess {
    probe: OnceLock<Probe>,
    current_bytes: AtomicUsize,
    /// At most `current_bytes`.
    lasting_bytes: AtomicUsize,
    /// The last periodic lower bounds, newest first.
    history: Mutex<VecDeque<usize>>,
}

impl Excess {
    fn history(&self) -> MutexGuard<'_, VecDeque<usize>> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl MemoryBudget {
    /// Enables measurements. The node must be the only one in its process.
    pub fn set_probe(&self, probe: Probe) {
        let _ = self.0.excess.probe.set(probe);
    }

    /// Keeps the measurement current. Never returns.
    pub async fn watch_excess(self) {
        loop {
            self.sample();
            chores::rest(SAMPLE_INTERVAL).await;
        }
    }

    /// The plan with the lasting excess, which decides whether a request is too large.
    pub fn measured_plan(&self) -> Plan {
        self.plan_with(&self.0.excess.lasting_bytes)
    }

    /// What large requests may use at this moment.
    pub fn available_bytes(&self) -> usize {
        self.plan_with(&self.0.excess.current_bytes)
            .request_bytes_max()
    }

    fn plan_with(&self, excess_bytes: &AtomicUsize) -> Plan {
        Plan {
            excess_bytes: excess_bytes.load(Relaxed),
            ..self.0.plan
        }
    }

    fn sample(&self) {
        // An allowance is mostly unused, so each retry of a rejected write would hide the excess.
        if self.reserved_bytes(Pool::Apply) > 0 {
            return;
        }
        let least: usize = self.measure(0);
        let mut history = self.0.excess.history();
        history.truncate(LASTING_SAMPLES - 1);
        history.push_front(least);
    }

    /// Updates the excess, and returns its lower bound. The caller has reserved `unused_bytes`, but has not allocated them.
    pub(super) fn measure(&self, unused_bytes: usize) -> usize {
        let excess: &Excess = &self.0.excess;
        let Some(probe) = excess.probe.get() else {
            return 0;
        };
        let reserved = || -> usize {
            let committed: usize = self.0.committed_bytes.load(Relaxed);
            self.used_bytes()
                .saturating_sub(unused_bytes)
                .max(committed)
        };
        let (fixed, before): (usize, usize) = (self.0.plan.fixed_bytes(), reserved());
        let Some(resident) = probe(fixed + before + STEP_BYTES - 1) else {
            return 0;
        };
        let beyond = |bytes: usize| resident.saturating_sub(bytes) / STEP_BYTES * STEP_BYTES;
        let (least, most): (usize, usize) = (beyond(fixed + before.max(reserved())), beyond(fixed));
        let history = excess.history();
        let mut lasting: usize = excess.lasting_bytes.load(Relaxed).min(most);
        if history.len() == LASTING_SAMPLES {
            lasting = lasting.max(history.iter().copied().fold(least, usize::min));
        }
        let recent = history.iter().copied().take(RECENT_SAMPLES);
        let current: usize = recent.fold(least.max(lasting), usize::max).min(most);
        excess.current_bytes.store(current, Relaxed);
        excess.lasting_bytes.store(lasting, Relaxed);
        least
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::FutureExt as _;

    use super::*;
    use crate::memory::MemoryError;

    const MIB: usize = 1 << 20;

    thread_local! {
        static RESIDENT_MIB: Cell<usize> = const { Cell::new(0) };
    }

    fn settled(limit_mib: usize, resident_mib: usize) -> MemoryBudget {
        let budget = MemoryBudget::new(Plan::new(None, Some(limit_mib * MIB)));
        budget.set_probe(|_| Some(RESIDENT_MIB.get() * MIB));
        settle(&budget, resident_mib);
        budget
    }

    fn settle(budget: &MemoryBudget, resident_mib: usize) {
        RESIDENT_MIB.set(resident_mib);
        for _ in 0..=LASTING_SAMPLES {
            budget.sample();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_excess_rejects_large_requests_only_until_it_is_freed() {
        let budget = settled(512, 128);
        RESIDENT_MIB.set(136);
        let write = budget.admit_to_apply(336 * MIB, 10).await;
        assert_eq!(write.unwrap_err(), MemoryError::Busy);
        let read = budget.admit_now(Pool::Reads, 330 * MIB);
        assert_eq!(read.unwrap_err(), MemoryError::Busy);
        RESIDENT_MIB.set(128);
        assert!(budget.admit_to_apply(336 * MIB, 10).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_lasting_excess_names_a_limit_that_suffices() {
        let budget = settled(512, 184);
        let granted = budget.admit_to_apply(200 * MIB, 10).await;
        assert_eq!(granted.unwrap().bytes(), 264 * MIB);
        let error = budget.admit_to_apply(265 * MIB, 10).await.unwrap_err();
        let MemoryError::NodeTooSmall { needed_bytes, .. } = error else {
            panic!("{error:?}");
        };
        let fixed: usize = Plan::new(None, Some(needed_bytes)).fixed_bytes();
        let larger = settled(needed_bytes / MIB, fixed.div_ceil(MIB) + 56);
        assert!(larger.admit_to_apply(336 * MIB, 10).await.is_ok());
    }

    #[test]
    fn retries_of_a_write_do_not_keep_an_excess_from_lasting() {
        let budget = settled(512, 128);
        RESIDENT_MIB.set(184);
        for _ in 0..=LASTING_SAMPLES {
            budget.sample();
            let _retry = budget.charge(Pool::Apply, 336 * MIB);
            budget.sample();
        }
        assert_eq!(budget.measured_plan().request_bytes_max(), 264 * MIB);
    }

    #[test]
    fn spikes_under_load_leave_no_excess() {
        let budget = settled(512, 128);
        let _read = budget.charge(Pool::Reads, 100 * MIB);
        for _ in 0..2 {
            RESIDENT_MIB.set(300);
            budget.sample();
            assert!(budget.available_bytes() < 300 * MIB);
            settle(&budget, 228);
            assert_eq!(budget.available_bytes(), 336 * MIB);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_entry_does_not_wait_for_a_new_excess_to_end() {
        let budget = settled(256, 96);
        RESIDENT_MIB.set(128);
        budget.sample();
        let reserving = budget.reserve_replicated(144 * MIB);
        assert!(reserving.now_or_never().is_some());
    }

    #[test]
    fn a_reservation_neither_hides_nor_adds_to_the_excess() {
        let budget = settled(512, 184);
        let _read = budget.charge(Pool::Reads, 200 * MIB);
        for (resident_mib, most_mib) in [(184, 264), (384, 264), (100, 336)] {
            settle(&budget, resident_mib);
            assert_eq!(budget.measured_plan().request_bytes_max(), most_mib * MIB);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn small_requests_and_committed_writes_proceed_with_any_excess() {
        let budget = settled(512, 500);
        assert!(budget.admit_now(Pool::Requests, MIB).is_ok());
        assert!(
            budget
                .reserve_committed(336 * MIB, 10)
                .now_or_never()
                .is_some()
        );
    }
}
