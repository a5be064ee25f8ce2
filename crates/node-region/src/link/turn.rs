//! The memory for one large entry of another region, from its decompression until it is applied.
//!
//! Writes with an enlarged allowance wait for the turn without a deadline. It is therefore never held for an entry that waits for
//! another region or for disk space.

use std::io;
use std::pin::Pin;
use std::time::Duration;

use tokio::time::Instant;

use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};
use atoll_node_host::surroundings::Work;
use atoll_replication::message::Batch;
use atoll_replication::reserve::OTHER_BYTES_MAX;

use super::proposing::PROPOSAL_BYTES;
use super::spool::Spooled;

/// An entry exists as received, as a command, and in a write to storage.
const COPIES: usize = 3;
/// So many links can each hold a small batch within the replication pool.
const LINKS: usize = 16;
/// The longest pause between turns, in which rejected clients can retry.
const PAUSE_MAX: Duration = Duration::from_secs(1);

type Unpacked = Option<io::Result<Batch>>;
type Granting = Pin<Box<dyn Future<Output = (Reservation, Unpacked)> + Send>>;

pub(super) struct Turn {
    memory: MemoryBudget,
    work: Work,
    small_bytes_max: usize,
    state: State,
    /// Counts the entries that cannot be proposed for now.
    stalled: Reservation,
    /// When the current turn began, or the next one may.
    begins_at: Instant,
    /// The node's total when the turn was requested.
    rejections: u64,
}

enum State {
    Free,
    Requested(Granting),
    Held {
        reservation: Reservation,
        is_proposed: bool,
    },
}

/// The largest batch that needs no turn. `None` without a memory limit.
pub(super) fn small_bytes_max(memory: &MemoryBudget) -> Option<usize> {
    let bytes: usize = PROPOSAL_BYTES.max(memory.capacity(Pool::Replication) / LINKS);
    memory.plan().limit_bytes.and(Some(bytes))
}

impl Turn {
    pub(super) fn new(memory: MemoryBudget, work: Work) -> Turn {
        Turn {
            work,
            small_bytes_max: small_bytes_max(&memory).unwrap_or(usize::MAX),
            state: State::Free,
            stalled: memory.empty(Pool::Replication),
            begins_at: Instant::now(),
            rejections: 0,
            memory,
        }
    }

    pub(super) fn is_large(&self, bytes: usize) -> bool {
        bytes > self.small_bytes_max
    }

    pub(super) fn is_free(&self) -> bool {
        matches!(self.state, State::Free)
    }

    /// Whether the turn is held, but not by a proposal.
    pub(super) fn is_unused(&self) -> bool {
        matches!(
            self.state,
            State::Held {
                is_proposed: false,
                ..
            }
        )
    }

    /// Requests the free turn for an entry, which is either in `frame` or already in memory.
    pub(super) fn request(&mut self, bytes: usize, frame: Option<Spooled>) {
        let pause: Duration = self.begins_at.saturating_duration_since(Instant::now());
        self.begins_at = Instant::now() + pause;
        self.rejections = self.count_rejections();
        let (memory, work) = (self.memory.clone(), self.work);
        self.state = State::Requested(Box::pin(async move {
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            let reservation: Reservation = memory.reserve_replicated(COPIES * bytes).await;
            let unpacked: Unpacked = match frame {
                Some(frame) => Some(work.run(move || frame.unpack()).await.unwrap_or_else(Err)),
                None => None,
            };
            (reservation, unpacked)
        }));
    }

    /// Waits until a request is granted, and returns the batch in its frame. Cancel-safe.
    pub(super) async fn granted(&mut self) -> Unpacked {
        let State::Requested(granting) = &mut self.state else {
            return std::future::pending().await;
        };
        let (reservation, unpacked) = granting.await;
        self.state = State::Held {
            reservation,
            is_proposed: false,
        };
        unpacked
    }

    /// Whether an entry of this size may be proposed now. Otherwise, try again after [`Turn::granted`].
    pub(super) fn begin_proposal(&mut self, bytes: usize) -> bool {
        self.stalled.recharge(0);
        if !self.is_large(bytes) {
            return true;
        }
        match &mut self.state {
            State::Free => self.request(bytes, None),
            State::Requested(_) => {}
            State::Held {
                reservation,
                is_proposed,
            } => {
                // The turn may have been requested for another entry.
                let needed_bytes: usize = reservation.bytes().max(COPIES * bytes);
                reservation.recharge(needed_bytes);
                *is_proposed = true;
                return true;
            }
        }
        false
    }

    pub(super) fn on_proposal_end(&mut self) {
        if let State::Held { is_proposed, .. } = &mut self.state {
            *is_proposed = false;
        }
    }

    /// Releases the turn because nothing can be proposed, and counts the entries that stay in memory.
    pub(super) fn stall(&mut self, ready_bytes: usize) {
        self.stalled.recharge(ready_bytes);
        self.release();
    }

    /// Whether the ready entries are stalled, and few enough for a full disk to apply them before a delete.
    pub(super) fn awaits_delete(&self, ready_bytes: usize) -> bool {
        self.stalled.bytes() > 0 && ready_bytes <= OTHER_BYTES_MAX
    }

    /// Releases the turn if it is unused.
    pub(super) fn release(&mut self) {
        if !self.is_unused() {
            return;
        }
        self.state = State::Free;
        if self.count_rejections() > self.rejections {
            self.begins_at = Instant::now() + self.begins_at.elapsed().min(PAUSE_MAX);
        }
    }

    fn count_rejections(&self) -> u64 {
        Pool::ALL
            .into_iter()
            .map(|pool| self.memory.rejections(pool))
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use atoll_node_host::memory::{Plan, WAIT};

    use super::*;

    const MIB: usize = 1 << 20;
    const ENTRY_BYTES: usize = 45 * MIB;

    fn limited() -> (MemoryBudget, Turn) {
        let memory = MemoryBudget::new(Plan::new(None, Some(256 * MIB)));
        (memory.clone(), Turn::new(memory, Work::Threads))
    }

    #[tokio::test(start_paused = true)]
    async fn large_entries_and_enlarged_writes_alternate() {
        let (memory, mut turn) = limited();
        let first: Reservation = memory.admit_to_apply(50 * MIB, 0).await.unwrap();
        assert!(!turn.begin_proposal(ENTRY_BYTES));
        assert!(turn.granted().now_or_never().is_none());
        assert!(turn.begin_proposal(MIB));
        let mut second = Box::pin(memory.admit_to_apply(50 * MIB, 0));
        assert!(second.as_mut().now_or_never().is_none());
        drop(first);
        assert!(turn.granted().await.is_none());
        assert!(turn.begin_proposal(ENTRY_BYTES));
        turn.release();
        assert!(second.as_mut().now_or_never().is_none());
        turn.on_proposal_end();
        turn.stall(ENTRY_BYTES);
        assert!(second.await.is_ok());
        assert_eq!(memory.reserved_bytes(Pool::Replication), ENTRY_BYTES);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_entry_lets_a_delete_within_reach_be_loaded() {
        let (_memory, mut turn) = limited();
        assert!(turn.is_large(3 * MIB) && !turn.awaits_delete(3 * MIB));
        turn.stall(3 * MIB);
        assert!(turn.awaits_delete(3 * MIB));
        assert!(!turn.awaits_delete(ENTRY_BYTES));
        assert!(!turn.begin_proposal(3 * MIB));
        assert!(!turn.awaits_delete(3 * MIB));
    }

    #[tokio::test(start_paused = true)]
    async fn an_entry_overtakes_only_a_write_that_waits_for_votes() {
        let (memory, mut turn) = limited();
        let _write: Reservation = memory.admit_to_apply(50 * MIB, 0).await.unwrap();
        turn.request(ENTRY_BYTES, None);
        assert!(tokio::time::timeout(WAIT, turn.granted()).await.is_err());
        let _awaiting = memory.awaiting_votes();
        let applying = memory.reserve_committed(50 * MIB, 0).await;
        assert!(tokio::time::timeout(WAIT, turn.granted()).await.is_err());
        drop(applying);
        assert!(tokio::time::timeout(WAIT, turn.granted()).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn neither_large_requests_nor_large_entries_starve() {
        let (memory, mut turn) = limited();
        let _running: Reservation = memory.admit_now(Pool::Clients, 60 * MIB).unwrap();
        let began: Instant = Instant::now();
        turn.request(ENTRY_BYTES, None);
        assert!(turn.granted().await.is_none());
        assert_eq!(began.elapsed().as_secs(), WAIT.as_secs());
        assert!(memory.admit_now(Pool::Requests, 20 * MIB).is_err());
        turn.release();
        turn.request(ENTRY_BYTES, None);
        assert!(turn.granted().now_or_never().is_none());
        assert!(memory.admit_now(Pool::Requests, 20 * MIB).is_ok());
    }
}
