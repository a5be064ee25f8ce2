//! The messages that wait for one subscriber. After a dropped message, the subscriber gets no others, and is disconnected.

use std::collections::VecDeque;
use std::sync::Mutex;

use tokio::sync::Notify;

use atoll_node_host::memory::MemoryBudget;

use super::Message;
use super::backlog::Backlog;
use crate::locked;
use crate::memory::Share;

const BYTES_MAX: usize = 32 << 20;

pub(crate) struct Inbox {
    /// `None` after an overflow.
    queue: Mutex<Option<Queue>>,
    changed: Notify,
    pub(super) shared: Backlog,
}

struct Queue {
    messages: VecDeque<Message>,
    bytes: usize,
    share: Share,
}

impl Inbox {
    pub(crate) fn new(memory: &MemoryBudget) -> Inbox {
        let queue = Queue {
            messages: VecDeque::new(),
            bytes: 0,
            share: Share::new(memory),
        };
        Inbox {
            queue: Mutex::new(Some(queue)),
            changed: Notify::new(),
            shared: Backlog::default(),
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
        if queue.bytes + self.shared.bytes() <= BYTES_MAX && queue.share.hold(queue.bytes).is_ok() {
            return 0;
        }
        guard.take().map_or(0, |queue| queue.messages.len() as u64)
    }

    /// Disconnects the subscriber. Returns the number of dropped messages, where the socket's backlog counts as one.
    pub(super) fn close(&self) -> u64 {
        let queue = locked(&self.queue).take();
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
