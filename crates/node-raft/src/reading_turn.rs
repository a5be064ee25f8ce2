//! Lets background readers of the replication log take turns with huge entries and enlarged allowances.

use tokio::sync::OwnedMutexGuard;

use atoll_node_host::memory::{MemoryBudget, Pool, Reservation, STANDARD_BYTES};
use atoll_store::engine::HUGE_VALUE_BYTES;

use crate::Group;
use crate::large_entries::{LargeEntries, UNKNOWN_BYTES};

/// Its holder must not wait for a commit or for another region.
pub struct ReadingTurn {
    _memory: Reservation,
    _turn: Option<OwnedMutexGuard<()>>,
}

impl Group {
    /// Waits for the memory to load entries from the arrival index `from`. `None` if the reader needs no turn. Cancel-safe.
    pub async fn reading_turn(&self, large: &LargeEntries, from: u64) -> Option<ReadingTurn> {
        let memory: &MemoryBudget = &self.network.memory;
        if memory.plan().limit_bytes? >= 2 * STANDARD_BYTES {
            return None;
        }
        // Such an entry can reach the log before the read begins.
        let is_arriving: bool =
            self.oversized.is_busy() || memory.reserved_bytes(Pool::Apply) > HUGE_VALUE_BYTES;
        if !is_arriving && !large.may_have_huge_from(from) {
            return None;
        }
        let bytes: usize = 2 * UNKNOWN_BYTES;
        // A leader admits large work through the pool, and a follower through Raft's turn.
        if self.leads() {
            return Some(ReadingTurn {
                _memory: Box::pin(memory.reserve_replicated(bytes)).await,
                _turn: None,
            });
        }
        let turn: OwnedMutexGuard<()> = self.oversized.turn().await;
        Some(ReadingTurn {
            _memory: memory.charge(Pool::Apply, bytes),
            _turn: Some(turn),
        })
    }
}
