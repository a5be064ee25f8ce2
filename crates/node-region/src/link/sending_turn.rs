//! Lets an outgoing link take turns with large writes and incoming entries, because loading and encoding a huge entry needs three copies.
//!
//! The link keeps sending heartbeats while it waits, and releases the turn before it transmits the entry.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::time::Instant;

use atoll_node_host::memory::{Pool, STANDARD_BYTES};
use atoll_node_raft::large_entries::Header;
use atoll_node_raft::reading_turn::ReadingTurn;
use atoll_store::engine::HUGE_VALUE_BYTES;

use crate::node::LocalRegion;

/// How long a link keeps a turn that it cannot use yet. Its connection may be full, or the target must ask for the entry again.
const UNUSED_MAX: Duration = Duration::from_secs(2);
/// The memory to load the largest entry.
const UNKNOWN_SENDING_BYTES: usize = 96 << 20;

#[derive(Default)]
pub(super) enum SendingTurn {
    #[default]
    Free,
    Requested(Pin<Box<dyn Future<Output = Option<ReadingTurn>> + Send>>),
    Held {
        turn: Option<ReadingTurn>,
        is_used: bool,
        until: Instant,
    },
}

impl SendingTurn {
    /// Whether the entry at an arrival index may be loaded now. Otherwise, try again after [`SendingTurn::changed`].
    pub(super) fn permits(&mut self, node: &LocalRegion, index: u64) -> bool {
        let (large, memory) = (&node.raft.published.large, &node.host.memory);
        let may_send = || large.may_send(index, memory, node.host.clock.elapsed());
        let limit_bytes: Option<usize> = memory.plan().limit_bytes;
        if limit_bytes.is_none_or(|bytes| bytes >= 2 * STANDARD_BYTES) {
            return may_send();
        }
        let is_huge: bool = large.at(index).map_or(0, Header::sending_bytes) > 3 * HUGE_VALUE_BYTES;
        if !is_huge && !large.is_unknown(index) {
            return true;
        }
        self.take(node, index, is_huge, may_send)
    }

    /// Most entries of unknown size are small. They wait only for large writes, and then share one turn until it expires.
    fn take(
        &mut self,
        node: &LocalRegion,
        index: u64,
        is_huge: bool,
        may_send: impl FnOnce() -> bool,
    ) -> bool {
        let memory = &node.host.memory;
        let was_free: bool = matches!(self, SendingTurn::Free);
        let room: usize = memory
            .available_bytes()
            .saturating_sub(UNKNOWN_SENDING_BYTES);
        let may_skip: bool = was_free && !is_huge && memory.reserved_bytes(Pool::Apply) <= room;
        if was_free {
            let raft = Arc::clone(&node.raft);
            *self = SendingTurn::Requested(Box::pin(async move { raft.reading_turn(index).await }));
        }
        if matches!(self, SendingTurn::Requested(_)) {
            self.changed().now_or_never();
        }
        if let SendingTurn::Held { turn, is_used, .. } = self {
            *is_used |= is_huge || was_free;
            // There are no turns while a write waits for disk space.
            return turn.is_some() || may_send();
        }
        if may_skip {
            *self = SendingTurn::Free;
        }
        may_skip
    }

    /// Waits until the turn is granted, or has expired. Must be polled whenever the link waits. Cancel-safe.
    pub(super) async fn changed(&mut self) {
        *self = match self {
            SendingTurn::Free => std::future::pending().await,
            SendingTurn::Requested(granting) => SendingTurn::Held {
                turn: granting.await,
                is_used: false,
                until: Instant::now() + UNUSED_MAX,
            },
            SendingTurn::Held { until, .. } => {
                tokio::time::sleep_until(*until).await;
                SendingTurn::Free
            }
        };
    }

    /// Releases the turn once it has served its purpose.
    pub(super) fn release(&mut self) {
        if matches!(self, SendingTurn::Held { is_used: true, .. }) {
            *self = SendingTurn::Free;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;
    use crate::fixture::Fixture;

    const MIB: usize = 1 << 20;

    #[tokio::test]
    async fn entries_of_unknown_size_wait_only_for_large_writes_and_share_a_turn() {
        let eu = Fixture::small().await;
        let node = LocalRegion::new(Arc::clone(&eu.host), Arc::clone(&eu.raft)).unwrap();
        let (memory, mut turn) = (&eu.host.memory, SendingTurn::default());
        let other_work = [
            memory.charge(Pool::Apply, 20 * MIB),
            memory.charge(Pool::Clients, 100 * MIB),
        ];
        assert!(turn.take(&node, 1, false, || false));
        assert_eq!(memory.reserved_bytes(Pool::Apply), 20 * MIB);
        drop(other_work);

        let write = memory.reserve_replicated(135 * MIB).await;
        assert!(!turn.take(&node, 1, false, || false));
        drop(write);
        turn.changed().await;
        for is_huge in [false, false, true] {
            assert!(turn.take(&node, 1, is_huge, || false));
            turn.release();
            assert_eq!(memory.reserved_bytes(Pool::Apply) == 0, is_huge);
        }
    }
}
