//! Delivers messages that are never stored. Links carry them between regions, and `exchange` within a region.
//! See docs/develop/messages.md.

mod exchange;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};

use atoll_core::ReplicaId;
pub use atoll_replication::ephemeral::Message;
use atoll_replication::ephemeral::{Reader, Recent, Taken};
use atoll_replication::frame::Encoder;
use atoll_replication::message::Downstream;
use atoll_replication::mux::Sender;
use atoll_replication::source::Source;
use atoll_store::detach::Detach as _;

pub(crate) use self::exchange::exchange;
use crate::raft_node::RaftNode;
use atoll_node_host::host::Host;
use atoll_node_host::memory::{Backlog, Pool, Reservation};
use atoll_node_host::subscribers::{Subscribers, Subscription};

/// Where the leader takes a follower's messages, and answers with all others.
pub const PATH: &str = "/internal/v1/raft/ephemeral";
/// The size of one request, response or frame. The last message can exceed it.
const READ_BYTES: usize = 256 << 10;
/// The smallest buffer holds a message of 8 MiB on top of the backlog at which publishers wait.
const BUFFER_BYTES_MIN: usize = 12 << 20;
const BUFFER_BYTES_MAX: usize = 32 << 20;
const WAIT_MAX: Duration = Duration::from_secs(10);
/// A reader can stop counting as healthy without any event.
const RECHECK_EVERY: Duration = Duration::from_millis(50);

/// The recent messages, and this node's listeners.
pub struct Ephemeral {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    sender: OnceLock<u64>,
    /// The capacity of `recent` while the node has memory to spare.
    buffer_bytes: usize,
    recent: Mutex<(Recent, Reservation)>,
    news: watch::Sender<()>,
    acknowledged: Notify,
    next_reader: AtomicU64,
    listeners: Subscribers<Bytes, Bytes>,
    has_feed: AtomicBool,
    has_listener: Notify,
}

/// Reads the messages of all channels in order. The buffer keeps what a feed has not read.
pub struct Feed {
    ephemeral: Arc<Ephemeral>,
    reader: Reader,
    position: u64,
    news: watch::Receiver<()>,
}

impl Ephemeral {
    pub(crate) fn new(host: &Arc<Host>, raft: &Arc<RaftNode>) -> Arc<Self> {
        let pool_bytes = host.memory.capacity(Pool::Replication);
        let buffer_bytes: usize = pool_bytes.clamp(BUFFER_BYTES_MIN, BUFFER_BYTES_MAX);
        let memory: Reservation = host.memory.charge_backlog(Backlog::Recent, 0);
        Arc::new(Ephemeral {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            sender: OnceLock::default(),
            buffer_bytes,
            recent: Mutex::new((Recent::new(buffer_bytes), memory)),
            news: watch::Sender::default(),
            acknowledged: Notify::default(),
            next_reader: AtomicU64::new(0),
            listeners: Subscribers::default(),
            has_feed: AtomicBool::new(false),
            has_listener: Notify::default(),
        })
    }

    /// What other nodes announce on a channel.
    pub fn listen(&self, channel: Bytes) -> Subscription<Bytes, Bytes> {
        let subscription = self.listeners.subscribe(channel);
        self.has_listener.notify_one();
        subscription
    }

    /// What other nodes announce on any channel.
    pub fn feed(self: &Arc<Self>) -> Feed {
        self.has_feed.store(true, Ordering::Relaxed);
        self.has_listener.notify_one();
        self.feed_as(Reader::Local)
    }

    pub(crate) fn feed_as(self: &Arc<Self>, kind: fn(u64) -> Reader) -> Feed {
        let reader = kind(self.next_reader.fetch_add(1, Ordering::Relaxed));
        let (news, position) = (self.news.subscribe(), self.end());
        self.acknowledge(reader, position);
        Feed {
            ephemeral: Arc::clone(self),
            reader,
            position,
            news,
        }
    }

    /// Tells those who listen on other nodes.
    pub fn announce(&self, channel: Bytes, payload: Bytes) {
        self.announce_all(vec![Message {
            channel,
            payload,
            ..Message::default()
        }]);
    }

    /// Sets the origin and sender of each message, and gives the messages consecutive numbers.
    pub fn announce_all(&self, messages: Vec<Message>) {
        let (origin, sender) = (self.raft.replica().0, self.sender());
        self.host.metrics.ephemeral("sent", messages.len() as u64);
        self.update(|recent, now| {
            for message in messages {
                let message = Message {
                    origin,
                    sender,
                    number: recent.end() + 1,
                    ..message
                };
                recent.take(
                    Taken {
                        message,
                        from: None,
                    },
                    now,
                );
            }
        });
        self.news.send_replace(());
    }

    /// Backpressure: waits while a healthy reader has a large backlog.
    pub async fn wait_for_capacity(&self) {
        self.wait_until(|recent, now| recent.congested(now).next().is_none())
            .await;
    }

    /// Waits until the region's responsive nodes have this node's regional messages.
    pub async fn flush(&self) {
        let end = self.end();
        self.wait_until(|recent, now| recent.is_flushed(end, now))
            .await;
    }

    /// Takes what came from another region, or from a node of this one.
    pub(crate) fn take_ephemeral(&self, messages: &[Message], from: Option<ReplicaId>) {
        let mut new = 0;
        for message in messages {
            // A link's receive buffer can be as large as the log entry that preceded the message.
            let message = Message {
                channel: message.channel.detached(),
                payload: message.payload.detached(),
                after: message.after.detached(),
                ..*message
            };
            let taken = Taken {
                message: message.clone(),
                from,
            };
            if self.update(|recent, now| recent.take(taken, now)) {
                self.listeners.send(&message.channel, message.payload);
                new += 1;
            }
        }
        self.host.metrics.ephemeral("received", new);
        self.host
            .metrics
            .ephemeral("duplicate", messages.len() as u64 - new);
        if new > 0 {
            self.news.send_replace(());
        }
    }

    fn sender(&self) -> u64 {
        *self.sender.get_or_init(rand::random)
    }

    fn end(&self) -> u64 {
        let guard = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        guard.0.end()
    }

    fn update<T>(&self, change: impl FnOnce(&mut Recent, Duration) -> T) -> T {
        let mut guard = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        let (recent, memory) = &mut *guard;
        let bytes_max: usize = self.host.memory.backlog_bytes_max(Backlog::Recent);
        recent.set_capacity(bytes_max.min(self.buffer_bytes));
        let result = change(recent, self.host.clock.elapsed());
        memory.recharge(recent.bytes());
        result
    }

    fn read(
        &self,
        position: &mut u64,
        bytes: usize,
        is_wanted: impl Fn(&Taken) -> bool,
    ) -> Vec<Message> {
        let (messages, dropped) = self.update(|recent, _| recent.read(position, bytes, is_wanted));
        self.host.metrics.ephemeral("dropped", dropped);
        messages
    }

    fn acknowledge(&self, reader: Reader, position: u64) {
        self.update(|recent, now| recent.acknowledge(reader, position, now));
        self.acknowledged.notify_waiters();
    }

    async fn wait_until(&self, is_ready: impl Fn(&Recent, Duration) -> bool) {
        let until = Instant::now() + WAIT_MAX;
        loop {
            let acknowledged = self.acknowledged.notified();
            if self.update(|recent, now| is_ready(recent, now)) || Instant::now() >= until {
                return;
            }
            let _ = timeout(RECHECK_EVERY, acknowledged).await;
        }
    }

    /// Ignores the backlog towards the leader, which may itself be waiting for this node's next poll.
    async fn wait_for_feeds(&self) {
        self.wait_until(|recent, now| recent.congested(now).all(|reader| reader == Reader::Uplink))
            .await;
    }
}

impl Feed {
    /// Acknowledges the previous messages, and waits for more. Cancel-safe.
    pub async fn next(&mut self) -> Vec<Message> {
        let own = self.ephemeral.sender();
        self.ephemeral.acknowledge(self.reader, self.position);
        loop {
            let messages = self
                .ephemeral
                .read(&mut self.position, READ_BYTES, |taken| {
                    taken.message.sender != own
                });
            if !messages.is_empty() {
                return messages;
            }
            self.ephemeral.acknowledge(self.reader, self.position);
            self.changed().await;
        }
    }

    pub(crate) async fn changed(&mut self) {
        // The feed keeps the sender alive.
        let _ = self.news.changed().await;
    }

    /// Gives a link as many messages as its connection accepts now.
    pub(crate) fn send_to(
        &mut self,
        source: &mut Source,
        sender: &mut Sender,
        encoder: &mut Encoder,
    ) {
        let (ephemeral, position) = (&self.ephemeral, &mut self.position);
        if *position == ephemeral.end() {
            return;
        }
        if sender.has_switched() {
            let bytes = sender.batch_bytes().min(READ_BYTES);
            let messages = ephemeral.read(position, bytes, |taken| source.carries_message(taken));
            if !messages.is_empty() {
                sender.push_batch(
                    encoder.encode(&Downstream::Ephemeral(messages)),
                    ephemeral.host.clock.elapsed(),
                );
            }
        } else {
            let dropped = ephemeral.update(|recent, _| source.pass_on(recent, position));
            ephemeral.host.metrics.ephemeral("dropped", dropped);
        }
        ephemeral.acknowledge(self.reader, *position);
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.ephemeral
            .update(|recent, _| recent.remove(self.reader));
        let unread = self.ephemeral.end() - self.position;
        self.ephemeral.host.metrics.ephemeral("dropped", unread);
    }
}

#[cfg(test)]
mod tests {
    use atoll_node_host::memory::{MemoryBudget, Plan};

    use super::*;
    use crate::fixture::Fixture;

    #[tokio::test]
    async fn the_buffer_shrinks_only_while_a_large_write_needs_the_memory() {
        let budget = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let eu = Fixture::with_memory(budget.clone()).await;
        let ephemeral = Ephemeral::new(&eu.host, &eu.raft);
        let _stalled: Feed = ephemeral.feed();
        let mib_after_burst = || -> usize {
            for _ in 0..100 {
                ephemeral.announce("room".into(), vec![0_u8; 40_000].into());
            }
            budget.backlog_bytes(Backlog::Recent).div_ceil(1 << 20)
        };
        assert_eq!(mib_after_burst(), 4);
        let write: Reservation = budget.charge(Pool::Apply, 336 << 20);
        assert_eq!(mib_after_burst(), 2);
        drop(write);
        assert_eq!(mib_after_burst(), 6);
    }
}
