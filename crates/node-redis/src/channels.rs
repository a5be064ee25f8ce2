//! Routes pub/sub messages to this node's subscribers, and to other nodes. See docs/develop/messages.md.

mod backlog;
pub(crate) mod census;
mod holding;
mod inbox;
pub(crate) mod wire;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

use atoll_core::VersionVector;
use atoll_core::types::mixed::glob;
use atoll_node_data::Data;
use atoll_node_host::memory::{Backlog::Unread, MemoryBudget, Pool};

use self::backlog::Backlog;
use self::census::Census;
use self::holding::Holding;
pub(crate) use self::inbox::Inbox;
use crate::locked;

/// Stands for this node among the random ids of senders.
const LOCAL: u64 = 0;
/// From this size, a node keeps one copy of a payload for all subscribers.
const SHARED_BYTES_MIN: usize = 8 << 10;
/// The limit on those copies if the clients' pool is smaller.
const BACKLOG_BYTES: usize = 32 << 20;
/// Slow subscribers are disconnected this far below the limit of unread messages, which leaves room for the others.
const HEADROOM_BYTES: usize = 1 << 20;
/// Each round halves the largest backlog, and then pauses for the connections to free their buffers.
const SHED_ROUNDS: usize = 12;
const SHED_PAUSE: Duration = Duration::from_millis(5);

/// The databases in which a client has permission for a channel. A message reaches the subscribers that share one with the publisher.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Audience {
    /// The first database, whichever one the client has selected.
    pub(crate) is_global: bool,
    /// The selected database, unless it is the first.
    pub(crate) database: Option<usize>,
}

impl Audience {
    pub(crate) fn meets(self, other: Audience) -> bool {
        (self.is_global && other.is_global)
            || (self.database.is_some() && self.database == other.database)
    }
}

#[derive(Clone)]
pub(crate) struct Message {
    pub(crate) audience: Audience,
    pub(crate) channel: Bytes,
    pub(crate) payload: Bytes,
    /// By which it has come to a listener.
    pub(crate) pattern: Option<Bytes>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Topic {
    pub(crate) is_pattern: bool,
    pub(crate) name: Bytes,
}

/// A message on its way to this node's subscribers.
pub(crate) struct Delivery {
    message: Message,
    /// Whether global subscribers get another copy.
    skips_global: bool,
    /// The writes that must be visible first.
    after: VersionVector,
}

pub(crate) struct Listener {
    pub(crate) client_id: usize,
    pub(crate) audience: Audience,
    pub(crate) inbox: Arc<Inbox>,
}

/// Locks are taken in the order of the fields.
pub(crate) struct Channels {
    holding: Mutex<Holding>,
    /// Sorted by client. Most topics have one listener, for which a tree would allocate a whole node.
    listeners: Mutex<BTreeMap<Topic, Vec<Listener>>>,
    /// By their clients' ids. A client can still hold unread messages after its last subscription has ended.
    pub(crate) inboxes: Mutex<BTreeMap<usize, Arc<Inbox>>>,
    census: Mutex<Census>,
    pub(crate) has_held: Notify,
    /// Keeps two large messages from claiming the same free capacity.
    large_turn: Semaphore,
    shared: Backlog,
}

impl Message {
    pub(crate) fn is_shared(&self) -> bool {
        self.payload.len() >= SHARED_BYTES_MIN
    }

    /// The memory that each subscriber needs.
    pub(crate) fn private_bytes(&self) -> usize {
        self.bytes()
            - if self.is_shared() {
                self.payload.len()
            } else {
                0
            }
    }

    fn bytes(&self) -> usize {
        size_of::<Delivery>() + self.channel.len() + self.payload.len()
    }
}

impl Channels {
    pub(crate) fn new(memory: &MemoryBudget) -> Channels {
        Channels {
            holding: Mutex::default(),
            listeners: Mutex::default(),
            inboxes: Mutex::default(),
            census: Mutex::new(Census::new(memory)),
            has_held: Notify::new(),
            large_turn: Semaphore::new(1),
            shared: Backlog::default(),
        }
    }

    pub(crate) fn census(&self) -> MutexGuard<'_, Census> {
        locked(&self.census)
    }

    pub(crate) fn has_listeners(&self) -> bool {
        !locked(&self.listeners).is_empty()
    }

    pub(crate) fn add(&self, topic: &Topic, listener: Listener) {
        let (mut all, mut census) = (locked(&self.listeners), self.census());
        census.change(topic, listener.audience, 1);
        let listeners: &mut Vec<Listener> = all
            .entry(topic.clone())
            .or_insert_with(|| Vec::with_capacity(1));
        match listeners.binary_search_by_key(&listener.client_id, |one| one.client_id) {
            Ok(at) => {
                let replaced: Listener = std::mem::replace(&mut listeners[at], listener);
                census.change(topic, replaced.audience, -1);
            }
            Err(at) => listeners.insert(at, listener),
        }
    }

    pub(crate) fn remove(&self, topic: &Topic, client_id: usize) {
        let mut all = locked(&self.listeners);
        if let Some(listeners) = all.get_mut(topic)
            && let Ok(at) = listeners.binary_search_by_key(&client_id, |one| one.client_id)
        {
            let removed: Listener = listeners.remove(at);
            self.census().change(topic, removed.audience, -1);
            if listeners.is_empty() {
                all.remove(topic);
            } else if listeners.capacity() >= 4 * listeners.len() {
                listeners.shrink_to(2 * listeners.len());
            }
        }
    }

    /// Sends a message to all nodes, each of which delivers it once it covers `after`.
    pub(crate) async fn publish(&self, data: &Data, message: Message, after: VersionVector) {
        let _turn = match message.payload.len() > wire::WHOLE_BYTES_MAX {
            true => self.large_turn.acquire().await.ok(),
            false => None,
        };
        self.make_room(data).await;
        data.wait_for_ephemeral_capacity().await;
        data.announce_all(wire::encode(&message, &after));
        self.submit(
            data,
            LOCAL,
            Delivery {
                message,
                skips_global: false,
                after,
            },
        );
    }

    /// If the node is short of memory, lets subscribers catch up, and disconnects the slowest.
    pub(crate) async fn make_room(&self, data: &Data) {
        if !data.memory().is_exhausted(HEADROOM_BYTES) {
            return;
        }
        tokio::task::yield_now().await;
        for _ in 0..SHED_ROUNDS {
            if !data.memory().is_over_limit(Unread, HEADROOM_BYTES) {
                return;
            }
            let dropped: u64 = self.disconnect_slowest(Inbox::lag_bytes);
            if dropped == 0 {
                return;
            }
            data.metrics().ephemeral("dropped", dropped);
            Box::pin(tokio::time::sleep(SHED_PAUSE)).await;
        }
    }

    /// Delivers a message now or later, in the order of its sending node.
    pub(crate) fn submit(&self, data: &Data, sender: u64, delivery: Delivery) {
        let mut holding = locked(&self.holding);
        if !holding.has(sender) && data.applied().covers_all(&delivery.after) {
            self.deliver(data, &delivery.message, delivery.skips_global);
        } else if matching(&locked(&self.listeners), &delivery.message.channel)
            .next()
            .is_some()
        {
            data.metrics()
                .ephemeral("dropped", holding.hold(sender, delivery, data.memory()));
            self.has_held.notify_one();
        }
    }

    /// Delivers the messages whose writes have arrived. Returns whether others remain.
    pub(crate) fn release(&self, data: &Data) -> bool {
        let mut holding = locked(&self.holding);
        let dropped = holding.release(&data.applied(), Instant::now(), |one| {
            self.deliver(data, &one.message, one.skips_global);
        });
        data.metrics()
            .ephemeral("dropped", dropped + holding.shed(data.memory()));
        !holding.is_empty()
    }

    pub(crate) fn deliver(&self, data: &Data, message: &Message, skips_global: bool) {
        let (all, mut dropped) = (locked(&self.listeners), 0);
        let (mut message, mut has_room) = (message.clone(), true);
        if message.is_shared() {
            let memory = data.memory().charge_backlog(Unread, message.payload.len());
            message.payload = self.shared.track(memory.attach(message.payload));
            let limit = data.memory().capacity(Pool::Clients).max(BACKLOG_BYTES);
            if self.shared.bytes() > limit {
                dropped += self.disconnect_slowest(|inbox| inbox.shared.bytes());
            }
            // Their sockets release the memory a little later.
            has_room = self.shared.bytes() <= limit.saturating_mul(2);
        }
        for (topic, listeners) in matching(&all, &message.channel) {
            for Listener {
                audience, inbox, ..
            } in listeners
            {
                if audience.meets(message.audience) && !(skips_global && audience.is_global) {
                    let pattern = topic.is_pattern.then(|| topic.name.clone());
                    dropped += if has_room {
                        inbox.push(Message {
                            pattern,
                            ..message.clone()
                        })
                    } else {
                        inbox.close()
                    };
                }
            }
        }
        data.metrics().ephemeral("dropped", dropped);
    }

    /// Returns the number of dropped messages.
    fn disconnect_slowest(&self, bytes_of: fn(&Inbox) -> usize) -> u64 {
        let all = locked(&self.inboxes);
        let inboxes = || all.values().map(|inbox| &**inbox);
        let most: usize = inboxes().map(bytes_of).max().unwrap_or(0);
        inboxes()
            .filter(|inbox| bytes_of(inbox) > most / 2)
            .fold(0, |dropped, inbox| dropped + inbox.close())
    }
}

/// The topics that get the messages of a channel.
fn matching<'a, T>(
    all: &'a BTreeMap<Topic, T>,
    channel: &'a Bytes,
) -> impl Iterator<Item = (&'a Topic, &'a T)> {
    let named = all.get_key_value(&Topic {
        is_pattern: false,
        name: channel.clone(),
    });
    let patterns = all.range(
        Topic {
            is_pattern: true,
            name: Bytes::new(),
        }..,
    );
    named
        .into_iter()
        .chain(patterns.filter(move |(topic, _)| glob::matches(&topic.name, channel)))
}
