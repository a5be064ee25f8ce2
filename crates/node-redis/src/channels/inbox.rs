//! The messages that wait for one subscriber. After a dropped message, the subscriber gets no others, and is disconnected.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use atoll_node_host::memory::{Backlog::Unread, MemoryBudget};

use super::Message;
use super::backlog::Backlog;
use crate::locked;
use crate::memory::{Share, UNCOUNTED_BYTES};
use crate::socket::Unsent;

const BYTES_MAX: usize = 32 << 20;

pub(crate) struct Inbox {
    /// `None` after an overflow.
    queue: Mutex<Option<Queue>>,
    changed: Notify,
    pub(super) shared: Backlog,
    /// What the socket did not accept. Shared payloads are included.
    unsent: Arc<Unsent>,
    memory: MemoryBudget,
}

struct Queue {
    messages: VecDeque<Message>,
    bytes: usize,
    share: Share,
}

impl Inbox {
    pub(crate) fn new(memory: &MemoryBudget, unsent: Arc<Unsent>) -> Inbox {
        let queue = Queue {
            messages: VecDeque::new(),
            bytes: 0,
            share: Share::unread(memory),
        };
        Inbox {
            queue: Mutex::new(Some(queue)),
            changed: Notify::new(),
            shared: Backlog::default(),
            unsent,
            memory: memory.clone(),
        }
    }

    /// Returns the number of dropped messages.
    pub(super) fn push(&self, mut message: Message) -> u64 {
        let mut guard = locked(&self.queue);
        let Some(queue) = guard.as_mut() else {
            return 1;
        };
        queue.bytes += message.private_bytes();
        if message.is_shared() {
            message.payload = self.shared.track(message.payload);
        }
        queue.messages.push_back(message);
        self.changed.notify_one();
        if queue.bytes + self.shared.bytes() <= BYTES_MAX
            && queue.share.hold(queue.bytes).is_ok()
            && (self.lag_with(queue.bytes) == 0 || !self.memory.is_over_limit(Unread, 0))
        {
            return 0;
        }
        self.unsent.evict();
        guard.take().map_or(0, |queue| queue.messages.len() as u64)
    }

    /// What the subscriber has not read, or zero if it keeps up.
    pub(super) fn lag_bytes(&self) -> usize {
        self.lag_with(locked(&self.queue).as_ref().map_or(0, |queue| queue.bytes))
    }

    fn lag_with(&self, queued_bytes: usize) -> usize {
        let unsent: usize = self.unsent.bytes();
        let unread: usize = queued_bytes + self.shared.bytes().max(unsent);
        if unread > UNCOUNTED_BYTES || unsent > 0 {
            unread
        } else {
            0
        }
    }

    /// Disconnects the subscriber. Returns the number of dropped messages, where the socket's backlog counts as one.
    pub(super) fn close(&self) -> u64 {
        let queue = locked(&self.queue).take();
        self.unsent.evict();
        self.changed.notify_one();
        queue.map_or(0, |queue| 1 + queue.messages.len() as u64)
    }

    /// Takes all messages. `None` if one was dropped.
    pub(crate) fn take(&self) -> Option<VecDeque<Message>> {
        let mut guard = locked(&self.queue);
        let queue = guard.as_mut()?;
        queue.bytes = 0;
        queue.share.release();
        Some(std::mem::take(&mut queue.messages))
    }

    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }
}
