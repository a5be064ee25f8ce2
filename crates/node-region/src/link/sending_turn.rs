//! Lets an outgoing link take turns with large writes and incoming entries, because loading and encoding a huge entry needs three copies.
//!
//! The link keeps sending heartbeats while it waits, and releases the turn before it transmits the entry.
//!
//! Most entries of unknown size are small. Links load them whenever large work leaves room, and pause that work to make room.

#[cfg(test)]
mod tests;

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use atoll_node_host::memory::{MemoryBudget, Pool, Reservation, STANDARD_BYTES};
use atoll_node_raft::large_entries::Header;
use atoll_node_raft::reading_turn::ReadingTurn;
use atoll_store::engine::HUGE_VALUE_BYTES;

use crate::node::LocalRegion;
use crate::raft_node::RaftNode;

/// How long a pause or an unused turn lasts. The link's connection may be full, or the target must ask for the entry again.
const HELD_MAX: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The memory to load the largest entry.
const UNKNOWN_SENDING_BYTES: usize = 96 << 20;

#[derive(Default)]
pub(super) enum SendingTurn {
    #[default]
    Free,
    Requested {
        next: BoxFuture<'static, SendingTurn>,
        is_huge: bool,
    },
    Held {
        turn: Option<ReadingTurn>,
        is_used: bool,
        until: Instant,
    },
    /// Keeps large work waiting, but counts no bytes, so all links find room.
    Pausing { _pool: Reservation, until: Instant },
}

impl SendingTurn {
    /// Whether the entry at an arrival index may be loaded now. Otherwise, try again after [`SendingTurn::changed`].
    pub(super) fn permits(&mut self, node: &LocalRegion, index: u64) -> bool {
        let (large, memory) = (&node.raft.published.large, &node.host.memory);
        let may_send = || large.may_send(index, memory, node.host.clock.elapsed());
        if !takes_turns(node) {
            return may_send();
        }
        let is_huge: bool = large.at(index).map_or(0, Header::sending_bytes) > 3 * HUGE_VALUE_BYTES;
        if !is_huge && !large.is_unknown(index) {
            return true;
        }
        self.take(node, index, is_huge, may_send)
    }

    fn take(
        &mut self,
        node: &LocalRegion,
        index: u64,
        is_huge: bool,
        may_send: impl FnOnce() -> bool,
    ) -> bool {
        let has_room = || !is_huge && has_room_for_unknown(&node.host.memory);
        // On a follower, only the turn keeps large Raft messages out.
        let wants_turn: bool = is_huge || !node.raft.group.leads();
        let must_request: bool = match self {
            SendingTurn::Free => wants_turn || !has_room(),
            SendingTurn::Requested { is_huge: false, .. } | SendingTurn::Pausing { .. } => is_huge,
            SendingTurn::Requested { .. } | SendingTurn::Held { .. } => false,
        };
        if must_request {
            let raft = Arc::clone(&node.raft);
            let next: BoxFuture<'static, SendingTurn> = if wants_turn {
                Box::pin(await_turn(raft, index))
            } else {
                Box::pin(await_room(raft, node.host.memory.clone(), index))
            };
            *self = SendingTurn::Requested { next, is_huge };
        }
        if matches!(self, SendingTurn::Requested { .. }) {
            self.changed().now_or_never();
        }
        if let SendingTurn::Held { turn, is_used, .. } = self {
            // Overtaking a write takes too long to repeat it for each small batch.
            *is_used |= wants_turn;
            // There are no turns while a write waits for disk space.
            return turn.is_some() || may_send();
        }
        matches!(self, SendingTurn::Free) || has_room()
    }

    /// The memory to charge while the link loads entries from an arrival index.
    pub(super) fn loading_bytes(&self, node: &LocalRegion, index: u64) -> usize {
        let large = &node.raft.published.large;
        let known: usize = large.at(index).map_or(0, Header::sending_bytes);
        let is_reserved: bool = matches!(self, SendingTurn::Held { turn: Some(_), .. });
        if is_guarded_unknown(node, index) && !is_reserved {
            known.max(UNKNOWN_SENDING_BYTES)
        } else {
            known
        }
    }

    /// Whether large work has begun since [`SendingTurn::permits`]. Check after charging, because later work waits for that charge.
    pub(super) fn has_lost_room(&self, node: &LocalRegion, index: u64) -> bool {
        is_guarded_unknown(node, index)
            && !matches!(self, SendingTurn::Held { .. })
            && !has_room_for_unknown(&node.host.memory)
    }

    /// Waits until there is room, or the turn is granted or has expired. Must be polled whenever the link waits. Cancel-safe.
    pub(super) async fn changed(&mut self) {
        *self = match self {
            SendingTurn::Free => pending().await,
            SendingTurn::Requested { next, .. } => next.await,
            SendingTurn::Held { until, .. } | SendingTurn::Pausing { until, .. } => {
                tokio::time::sleep_until(*until).await;
                SendingTurn::Free
            }
        };
    }

    /// Releases a turn or pause that has served its purpose or has expired.
    pub(super) fn release(&mut self) {
        if matches!(self, SendingTurn::Held { is_used: true, .. })
            || matches!(self, SendingTurn::Held { until, .. } | SendingTurn::Pausing { until, .. } if *until <= Instant::now())
        {
            *self = SendingTurn::Free;
        }
    }
}

fn takes_turns(node: &LocalRegion) -> bool {
    let limit_bytes: Option<usize> = node.host.memory.plan().limit_bytes;
    limit_bytes.is_some_and(|bytes| bytes < 2 * STANDARD_BYTES)
}

fn is_guarded_unknown(node: &LocalRegion, index: u64) -> bool {
    takes_turns(node) && node.raft.published.large.is_unknown(index)
}

/// Clients do not count, because they can be waiting for replication.
fn has_room_for_unknown(memory: &MemoryBudget) -> bool {
    let room: usize = memory
        .available_bytes()
        .saturating_sub(UNKNOWN_SENDING_BYTES);
    memory.reserved_bytes(Pool::Apply) <= room.max(HUGE_VALUE_BYTES)
}

async fn await_turn(raft: Arc<RaftNode>, index: u64) -> SendingTurn {
    let turn: Option<ReadingTurn> = raft.reading_turn(index).await;
    SendingTurn::Held {
        turn,
        is_used: false,
        until: Instant::now() + HELD_MAX,
    }
}

async fn await_room(raft: Arc<RaftNode>, memory: MemoryBudget, index: u64) -> SendingTurn {
    let mut pool: Option<Reservation> = None;
    let pausing = async {
        let reserved: Reservation = memory.reserve(Pool::Apply, UNKNOWN_SENDING_BYTES).await;
        pool.insert(reserved).recharge(0);
        pending::<()>().await;
    };
    let room = async {
        while !has_room_for_unknown(&memory) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        () = pausing => {}
        () = room => {}
        // The turn comes first only if a write waits for votes or disk space.
        held = await_turn(raft, index) => return held,
    }
    pool.map_or(SendingTurn::Free, |pool| SendingTurn::Pausing {
        _pool: pool,
        until: Instant::now() + HELD_MAX,
    })
}
