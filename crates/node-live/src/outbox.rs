//! What waits for one connection. A room never waits for a client: one that is too far behind is closed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use tokio::sync::mpsc;

use super::close::Close;

/// Beyond this nothing more is queued. The last message may be as large as a text.
const WAITING_BYTES_MAX: usize = 4 << 20;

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
    pub(super) fn is_full(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > WAITING_BYTES_MAX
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
