//! Lets an outgoing link take turns with large writes and incoming entries, because loading and encoding a huge entry needs three copies.
//!
//! The link keeps sending heartbeats while it waits, and releases the turn before it transmits the entry.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::time::Instant;

use atoll_node_host::memory::STANDARD_BYTES;
use atoll_node_raft::large_entries::Header;
use atoll_node_raft::reading_turn::ReadingTurn;
use atoll_store::engine::HUGE_VALUE_BYTES;

use crate::node::LocalRegion;

/// How long a link keeps a turn that it cannot use yet. Its connection may be full, or the target must ask for the entry again.
const UNUSED_MAX: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) enum SendingTurn {
    #[default]
    Free,
    Requested(Pin<Box<dyn Future<Output = Option<ReadingTurn>> + Send>>),
    Held {
        _turn: Option<ReadingTurn>,
        until: Instant,
    },
}

impl SendingTurn {
    /// Whether the entry at an arrival index may be loaded now. Otherwise, try again after [`SendingTurn::changed`].
    pub(super) fn permits(&mut self, node: &LocalRegion, index: u64) -> bool {
        let (large, memory) = (&node.raft.published.large, &node.host.memory);
        let limit_bytes: Option<usize> = memory.plan().limit_bytes;
        if limit_bytes.is_none_or(|bytes| bytes >= 2 * STANDARD_BYTES) {
            return large.may_send(index, memory, node.host.clock.elapsed());
        }
        let sending_bytes: usize = large.at(index).map_or(0, Header::sending_bytes);
        // An entry of unknown size needs a turn only if memory is short. At a constant time, that wait never expires.
        if sending_bytes <= 3 * HUGE_VALUE_BYTES && large.may_send(index, memory, Duration::ZERO) {
            return true;
        }
        if matches!(self, SendingTurn::Free) {
            let raft = Arc::clone(&node.raft);
            *self = SendingTurn::Requested(Box::pin(async move { raft.reading_turn(index).await }));
        }
        if matches!(self, SendingTurn::Requested(_)) {
            self.changed().now_or_never();
        }
        matches!(self, SendingTurn::Held { .. })
    }

    /// Waits until the turn is granted, or has expired. Must be polled whenever the link waits. Cancel-safe.
    pub(super) async fn changed(&mut self) {
        *self = match self {
            SendingTurn::Free => std::future::pending().await,
            SendingTurn::Requested(granting) => SendingTurn::Held {
                _turn: granting.await,
                until: Instant::now() + UNUSED_MAX,
            },
            SendingTurn::Held { until, .. } => {
                tokio::time::sleep_until(*until).await;
                SendingTurn::Free
            }
        };
    }

    /// Releases the turn if it is held. A request keeps its place in the queue.
    pub(super) fn release(&mut self) {
        if matches!(self, SendingTurn::Held { .. }) {
            *self = SendingTurn::Free;
        }
    }
}
