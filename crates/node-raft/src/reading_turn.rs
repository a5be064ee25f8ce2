//! Lets background readers of the replication log and of archives take turns with huge entries and enlarged allowances.

use std::time::Duration;

use tokio::sync::OwnedMutexGuard;

use atoll_node_host::disk_health::DiskHealth;
use atoll_node_host::memory::{LoadTurn, MemoryBudget, Pool, Reservation, STANDARD_BYTES};
use atoll_store::engine::HUGE_VALUE_BYTES;

use crate::Group;
use crate::large_entries::{LargeEntries, UNKNOWN_BYTES};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Its holder must not wait for a commit or for another region.
pub struct ReadingTurn {
    _memory: Reservation,
    _turn: Option<OwnedMutexGuard<()>>,
    _load: LoadTurn,
}

impl Group {
    /// Waits for the memory to load entries from the arrival index `from`. `None` if the reader proceeds without a turn. Cancel-safe.
    pub async fn reading_turn(&self, large: &LargeEntries, from: u64) -> Option<ReadingTurn> {
        let memory: &MemoryBudget = &self.network.memory;
        // Such an entry can reach the log before the read begins.
        let is_arriving: bool =
            self.oversized.is_busy() || memory.reserved_bytes(Pool::Apply) > HUGE_VALUE_BYTES;
        if !is_arriving && !large.may_have_huge_from(from) {
            return None;
        }
        self.loading_turn().await
    }

    /// Waits for the memory to load one huge entry. `None` if the reader proceeds without a turn. Cancel-safe.
    pub async fn loading_turn(&self) -> Option<ReadingTurn> {
        if self.network.memory.plan().limit_bytes? >= 2 * STANDARD_BYTES {
            return None;
        }
        self.turn_of(2 * UNKNOWN_BYTES).await
    }

    /// Waits for a turn with this much memory. `None` if a write waits for disk space. Cancel-safe.
    pub async fn turn_of(&self, bytes: usize) -> Option<ReadingTurn> {
        let memory: &MemoryBudget = &self.network.memory;
        let disk: &DiskHealth = &self.network.own_disk;
        // A leader admits large work through the pool, and a follower through Raft's turn.
        if self.leads() {
            return Some(ReadingTurn {
                _memory: unless_full(disk, Box::pin(memory.reserve_replicated(bytes))).await?,
                _turn: None,
                _load: unless_full(disk, Box::pin(memory.load_turn())).await?,
            });
        }
        let turn: OwnedMutexGuard<()> = unless_full(disk, Box::pin(self.oversized.turn())).await?;
        Some(ReadingTurn {
            _load: unless_full(disk, Box::pin(memory.load_turn())).await?,
            _memory: memory.charge(Pool::Apply, bytes),
            _turn: Some(turn),
        })
    }
}

/// A write that waits for disk space keeps its turn indefinitely, and backups must continue meanwhile.
async fn unless_full<F: Future + Unpin>(disk: &DiskHealth, mut turn: F) -> Option<F::Output> {
    while !disk.lacks_space() {
        if let Ok(granted) = tokio::time::timeout(POLL_INTERVAL, &mut turn).await {
            return Some(granted);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use tokio::time::timeout;

    use atoll_node_host::surroundings::Work;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reader_waits_for_its_turn_unless_apply_lacks_disk_space() {
        let disk = DiskHealth::new(Work::Threads);
        assert_eq!(unless_full(&disk, ready(7_u8)).await, Some(7));
        let mut waiting = Box::pin(unless_full(&disk, pending::<u8>()));
        assert!(timeout(100 * POLL_INTERVAL, &mut waiting).await.is_err());
        let _full = disk.awaiting_space();
        assert_eq!(timeout(2 * POLL_INTERVAL, waiting).await, Ok(None));
    }
}
