//! Lets an outgoing link take turns with large writes and incoming entries, because loading and encoding a huge entry needs three copies.
//!
//! The link keeps sending heartbeats while it waits, and releases the turn before it transmits the entry.
//!
//! Most entries of unknown size are small. They need a turn only beside other large work, and all links then share that turn.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use atoll_node_host::memory::{Pool, STANDARD_BYTES};
use atoll_node_raft::large_entries::Header;
use atoll_node_raft::reading_turn::ReadingTurn;
use atoll_store::engine::HUGE_VALUE_BYTES;

use crate::node::LocalRegion;

/// The longest turn. A link may be unable to use its turn at once: its connection is full, or the target must ask for the entry again.
const HELD_MAX: Duration = Duration::from_secs(2);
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
        turn: Option<Arc<ReadingTurn>>,
        until: Instant,
        /// Entries of unknown size use a turn for as long as they waited for it. `None` if a huge entry requested the turn.
        shared_until: Option<Instant>,
    },
}

fn takes_turns(node: &LocalRegion) -> bool {
    let limit_bytes: Option<usize> = node.host.memory.plan().limit_bytes;
    limit_bytes.is_some_and(|bytes| bytes < 2 * STANDARD_BYTES)
}

/// The memory to charge while a link loads entries from an arrival index.
pub(super) fn loading_bytes(node: &LocalRegion, index: u64) -> usize {
    let large = &node.raft.published.large;
    match large.at(index) {
        Some(header) => header.sending_bytes(),
        None if large.is_unknown(index) && takes_turns(node) => UNKNOWN_SENDING_BYTES,
        None => 0,
    }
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
        let may_skip = || !is_huge && has_room_for_unknown(node);
        if matches!(self, SendingTurn::Free) && !may_skip() {
            *self = SendingTurn::request(node, index, is_huge);
        }
        if matches!(self, SendingTurn::Requested { .. }) {
            self.changed().now_or_never();
        }
        match self {
            SendingTurn::Free => !is_huge,
            SendingTurn::Requested { is_huge: true, .. } => may_skip(),
            SendingTurn::Requested { .. } => {
                let has_room: bool = may_skip();
                if has_room {
                    *self = SendingTurn::Free;
                }
                has_room
            }
            SendingTurn::Held {
                turn,
                until,
                shared_until,
            } => {
                let end: Option<Instant> = if is_huge {
                    Some(Instant::now())
                } else {
                    *shared_until
                };
                *until = end.unwrap_or(*until).min(*until);
                // There are no turns while a write waits for disk space.
                turn.is_some() || may_send()
            }
        }
    }

    fn request(node: &LocalRegion, index: u64, is_huge: bool) -> SendingTurn {
        let (raft, peers) = (Arc::clone(&node.raft), Arc::clone(&node.peers));
        let next: BoxFuture<'static, SendingTurn> = Box::pin(async move {
            let began: Instant = Instant::now();
            let mut shared = peers.shared_turn.subscribe();
            let sharing = async {
                shared
                    .wait_for(|turn| turn.strong_count() > 0)
                    .await
                    .is_ok()
            };
            let turn: Option<Arc<ReadingTurn>> = tokio::select! {
                biased;
                true = sharing, if !is_huge => return SendingTurn::Free,
                turn = raft.reading_turn(index) => turn.map(Arc::new),
            };
            if !is_huge && let Some(turn) = &turn {
                peers.shared_turn.send_replace(Arc::downgrade(turn));
            }
            let now: Instant = Instant::now();
            SendingTurn::Held {
                turn,
                until: now + HELD_MAX,
                shared_until: (!is_huge).then_some(now + (now - began)),
            }
        });
        SendingTurn::Requested { next, is_huge }
    }

    /// Waits until the turn is granted, is shared by another link, or has expired. Must be polled whenever the link waits. Cancel-safe.
    pub(super) async fn changed(&mut self) {
        *self = match self {
            SendingTurn::Free => std::future::pending().await,
            SendingTurn::Requested { next, .. } => next.await,
            SendingTurn::Held { until, .. } => {
                tokio::time::sleep_until(*until).await;
                SendingTurn::Free
            }
        };
    }

    /// Releases the turn once it has served its purpose.
    pub(super) fn release(&mut self) {
        if matches!(self, SendingTurn::Held { until, .. } if *until <= Instant::now()) {
            *self = SendingTurn::Free;
        }
    }
}

fn has_room_for_unknown(node: &LocalRegion) -> bool {
    let memory = &node.host.memory;
    let room: usize = memory
        .available_bytes()
        .saturating_sub(UNKNOWN_SENDING_BYTES);
    node.peers.shared_turn.borrow().strong_count() > 0 || memory.reserved_bytes(Pool::Apply) <= room
}
