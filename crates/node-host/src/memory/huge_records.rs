//! The memory in which apply rewrites a huge record. Any command can need such a record, whatever its size and allowance.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep, timeout_at};

use super::allowance::POLL_INTERVAL;
use super::{Committed, MemoryBudget, Pool, WAIT};

/// Loading or writing a record takes two copies, and apply can still hold an earlier version.
const COPIES: usize = 3;

/// Keeps a background load apart from apply's work on a huge record. It is the last turn that a task takes.
#[must_use]
pub struct LoadTurn {
    _permit: Option<OwnedSemaphorePermit>,
}

/// The result of [`MemoryBudget::reserve_for_record`].
#[must_use]
pub struct RecordMemory {
    _memory: Committed,
    _turn: Option<LoadTurn>,
}

impl MemoryBudget {
    /// The largest record that apply may load without a reservation.
    pub fn unreserved_record_bytes(&self) -> usize {
        self.first_allowance_bytes()
            .map_or(usize::MAX, |bytes| bytes / COPIES)
    }

    /// First come, first served. Cancel-safe.
    pub async fn load_turn(&self) -> LoadTurn {
        let permit = Arc::clone(&self.0.load_turn).acquire_owned().await;
        LoadTurn {
            _permit: permit.ok(),
        }
    }

    /// Reserves memory for a committed command that loads a record. The caller must release any other [`Committed`] first.
    ///
    /// Keeps new large requests out, and waits up to [`WAIT`] for reads and background loads. Writes and entries are themselves waiting for apply.
    pub async fn reserve_for_record(
        &self,
        record_bytes: usize,
        allowance_bytes: usize,
    ) -> RecordMemory {
        let parts: [usize; 2] = [COPIES * record_bytes, allowance_bytes];
        let enlarged = parts.into_iter().filter_map(|one| self.enlarged_bytes(one));
        let bytes: usize = enlarged.sum();
        let memory: Committed = self.mark_committed(bytes);
        let deadline: Instant = Instant::now() + WAIT;
        let turn: Option<LoadTurn> = timeout_at(deadline, self.load_turn()).await.ok();
        while self.reserved_bytes(Pool::Reads) + self.awaited_bytes(bytes) > self.available_bytes()
            && Instant::now() < deadline
        {
            sleep(POLL_INTERVAL).await;
        }
        RecordMemory {
            _memory: memory,
            _turn: turn,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt as _;
    use tokio::time::timeout;

    use super::super::Plan;
    use super::*;

    const MIB: usize = 1 << 20;

    fn standard() -> MemoryBudget {
        MemoryBudget::new(Plan::new(None, Some(512 * MIB)))
    }

    #[tokio::test(start_paused = true)]
    async fn apply_waits_for_large_reads_and_background_loads_but_not_for_writes() {
        let budget = standard();
        assert_eq!(budget.unreserved_record_bytes(), 16 * MIB);
        let _waiting = [Pool::Clients, Pool::Requests, Pool::Replication]
            .map(|pool| budget.charge(pool, 64 * MIB));
        let (read, load) = (
            budget.charge(Pool::Reads, 256 * MIB),
            budget.load_turn().await,
        );
        let mut reserving = Box::pin(budget.reserve_for_record(100 * MIB, 48 * MIB));
        let second = Duration::from_secs(1);
        assert!(timeout(second, &mut reserving).await.is_err());
        drop(load);
        assert!(timeout(second, &mut reserving).await.is_err());
        drop(read);
        let reserved = timeout(second, reserving).await.unwrap();
        assert!(budget.reserved_bytes(Pool::Apply) > 300 * MIB);
        assert!(budget.load_turn().now_or_never().is_none());
        drop(reserved);
        assert_eq!(budget.reserved_bytes(Pool::Apply), 0);
        assert!(budget.load_turn().now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn work_that_never_ends_delays_apply_only_until_the_deadline() {
        let (budget, began) = (standard(), Instant::now());
        let _stuck = (
            budget.charge(Pool::Reads, 256 * MIB),
            budget.load_turn().await,
        );
        let _reserved = budget.reserve_for_record(100 * MIB, 0).await;
        assert_eq!(began.elapsed().as_secs(), WAIT.as_secs());
    }
}
