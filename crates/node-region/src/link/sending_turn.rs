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
        let was_free: bool = matches!(self, SendingTurn::Free);
        if was_free {
            let raft = Arc::clone(&node.raft);
            *self = SendingTurn::Requested(Box::pin(async move { raft.reading_turn(index).await }));
        }
        if matches!(self, SendingTurn::Requested(_)) {
            self.changed().now_or_never();
        }
        if let SendingTurn::Held { turn, is_used, .. } = self {
            *is_used = true;
            // There are no turns while a write waits for disk space.
            return turn.is_some() || may_send();
        }
        // Most entries of unknown size are small, so they wait only if memory is short.
        let fits: bool = !is_huge
            && memory.reserved_bytes(Pool::Apply) + UNKNOWN_SENDING_BYTES
                <= memory.available_bytes();
        if fits && was_free {
            *self = SendingTurn::Free;
        }
        fits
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

    /// Releases the turn if an entry has been loaded with it.
    pub(super) fn release(&mut self) {
        if matches!(self, SendingTurn::Held { is_used: true, .. }) {
            *self = SendingTurn::Free;
        }
    }
}
