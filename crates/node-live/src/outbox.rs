//! What waits for one connection. A room never waits for a client: one that is too far behind is closed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use tokio::sync::mpsc;

use atoll_node_data::memory::MemoryBudget;

use super::close::Close;

/// Beyond this nothing more is queued. The last message may be as large as a text.
const WAITING_BYTES_MAX: usize = 4 << 20;
/// The same while the memory budget is exhausted.
const WAITING_BYTES_MIN: usize = 64 << 10;

/// What a room tells a member.
pub(super) enum Told {
    Update(Bytes),
    Cursors(Bytes),
    /// Its oldest update that was not, is on the region's disks.
    Durable {
        is_difference: bool,
    },
    /// It is no member any more.
    Removed(Box<Close>),
}

/// For one text of a connection.
#[derive(Clone)]
pub(super) struct Outbox {
    /// Tells the texts of a connection apart.
    pub(super) session: u64,
    sender: mpsc::UnboundedSender<(u64, Told)>,
    waiting: Arc<AtomicUsize>,
}

pub(super) struct Waiting {
    receiver: mpsc::UnboundedReceiver<(u64, Told)>,
    last: Outbox,
}

impl Told {
    fn bytes(&self) -> usize {
        size_of::<(u64, Told)>()
            + if let Told::Update(bytes) | Told::Cursors(bytes) = self {
                bytes.len()
            } else {
                0
            }
    }
}

impl Outbox {
    pub(super) fn is_full(&self, budget: &MemoryBudget) -> bool {
        let bytes: usize = self.waiting.load(Ordering::Relaxed);
        bytes > WAITING_BYTES_MAX
            || (bytes > WAITING_BYTES_MIN && budget.is_exhausted(WAITING_BYTES_MIN))
    }

    pub(super) fn tell(&self, told: Told) {
        self.waiting.fetch_add(told.bytes(), Ordering::Relaxed);
        let _ = self.sender.send((self.session, told));
    }
}

impl Waiting {
    #[allow(
        clippy::disallowed_methods,
        reason = "bounded in bytes, by `Outbox::is_full`"
    )]
    pub(super) fn new() -> Waiting {
        let (sender, receiver) = mpsc::unbounded_channel();
        Waiting {
            receiver,
            last: Outbox {
                session: 0,
                sender,
                waiting: Arc::default(),
            },
        }
    }

    pub(super) fn outbox(&mut self) -> Outbox {
        self.last.session += 1;
        self.last.clone()
    }

    pub(super) async fn next(&mut self) -> Option<(u64, Told)> {
        let next = self.receiver.recv().await?;
        self.last
            .waiting
            .fetch_sub(next.1.bytes(), Ordering::Relaxed);
        Some(next)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.receiver.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use atoll_node_data::memory::{Plan, Pool};

    use super::*;

    #[test]
    fn only_a_client_that_is_behind_gives_way_to_a_large_write() {
        let budget = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let (slow, fast) = (Waiting::new().outbox(), Waiting::new().outbox());
        slow.tell(Told::Update(vec![0_u8; 1 << 20].into()));
        fast.tell(Told::Update("a".into()));
        assert!(!slow.is_full(&budget));
        let _write = budget.charge(Pool::Apply, 336 << 20);
        assert!(slow.is_full(&budget) && !fast.is_full(&budget));
    }
}
