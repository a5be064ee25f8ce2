//! Delivers messages that are never stored. Between regions links carry them. Within one, a follower that has listeners
//! exchanges them with the leader twenty times a second.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use tokio::sync::{Notify, watch};

use atoll_core::ReplicaId;
use atoll_replication::ephemeral::{Message, Queue, Recent, Taken};
use atoll_replication::source::Source;

use crate::node::LocalRegion;
use atoll_node_host::chores;
use atoll_node_host::subscribers::{Subscribers, Subscription};
use atoll_node_raft::network;

/// Where the leader takes a follower's messages, and answers with all others.
pub const PATH: &str = "/internal/v1/raft/ephemeral";
const EXCHANGED_EVERY: Duration = Duration::from_millis(50);
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct Ephemeral {
    sender: OnceLock<u64>,
    recent: Mutex<Recent>,
    news: watch::Sender<()>,
    listeners: Subscribers<Bytes, Bytes>,
    has_listener: Notify,
}

/// Both ways between a follower and its leader.
#[derive(prost::Message)]
struct Exchange {
    #[prost(message, repeated, tag = "1")]
    messages: Vec<Message>,
    /// How far the follower has the leader's messages; absent in its first call.
    #[prost(uint64, optional, tag = "2")]
    position: Option<u64>,
}

impl Ephemeral {
    /// Changes with each new message.
    pub(crate) fn news(&self) -> watch::Receiver<()> {
        self.news.subscribe()
    }

    pub(crate) fn recent(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn sender(&self) -> u64 {
        *self.sender.get_or_init(rand::random)
    }
}

impl LocalRegion {
    /// What other nodes announce on a channel.
    pub fn listen(&self, channel: Bytes) -> Subscription<Bytes, Bytes> {
        let subscription = self.ephemeral.listeners.subscribe(channel);
        self.ephemeral.has_listener.notify_one();
        subscription
    }

    /// Tells those who listen on other nodes. A follower sends only while it has a listener itself.
    pub fn announce(&self, channel: Bytes, payload: Bytes) {
        let (origin, sender, mut recent) = (
            self.replica().0,
            self.ephemeral.sender(),
            self.ephemeral.recent(),
        );
        let message = Message {
            origin,
            sender,
            number: recent.end() + 1,
            channel,
            payload,
        };
        recent.take(
            Taken {
                message,
                from: None,
            },
            self.clock.elapsed(),
        );
        drop(recent);
        self.metrics.ephemeral("sent", 1);
        self.ephemeral.news.send_replace(());
    }

    /// Takes what came from another region, or from a node of this one.
    pub(crate) fn take_ephemeral(&self, messages: &[Message], from: Option<ReplicaId>) {
        let mut new = 0;
        for message in messages {
            if self.ephemeral.recent().take(
                Taken {
                    message: message.clone(),
                    from,
                },
                self.clock.elapsed(),
            ) {
                self.ephemeral
                    .listeners
                    .send(&message.channel, message.payload.clone());
                new += 1;
            }
        }
        self.metrics.ephemeral("received", new);
        self.metrics
            .ephemeral("duplicate", messages.len() as u64 - new);
        if new > 0 {
            self.ephemeral.news.send_replace(());
        }
    }

    /// Gives a link the messages from `position` on.
    pub(crate) fn pass_on_ephemeral(&self, source: &mut Source, position: &mut u64) {
        let dropped = source.pass_on(&self.ephemeral.recent(), position);
        self.metrics.ephemeral("dropped", dropped);
    }

    /// The leader's answer to a follower; `None` when the call cannot be read.
    pub fn serve_exchange(&self, call: Bytes) -> Option<Bytes> {
        let Exchange { messages, position } = Exchange::decode(call).ok()?;
        let mut position = position.unwrap_or_else(|| self.ephemeral.recent().end());
        self.take_ephemeral(&messages, None);
        let follower = messages.first().map(|message| message.sender);
        let messages = self.gather(&mut position, |sender| Some(sender) != follower);
        Some(
            Exchange {
                messages,
                position: Some(position),
            }
            .encode_to_vec()
            .into(),
        )
    }

    fn gather(&self, position: &mut u64, is_wanted: impl Fn(u64) -> bool) -> Vec<Message> {
        let mut queue = Queue::default();
        let dropped = self
            .ephemeral
            .recent()
            .pass_on(position, &mut queue, |taken| {
                is_wanted(taken.message.sender)
            });
        self.metrics.ephemeral("dropped", dropped);
        queue.take()
    }
}

/// The follower's part.
pub(crate) async fn exchange(node: Arc<LocalRegion>) {
    let (mut sent, mut received) = (0, None);
    loop {
        if node.ephemeral.listeners.is_empty() {
            (sent, received) = (node.ephemeral.recent().end(), None);
            node.ephemeral.has_listener.notified().await;
        }
        if let Some(leader) = node.group.followed() {
            let messages = node.gather(&mut sent, |sender| sender == node.ephemeral.sender());
            let position = received
                .take()
                .filter(|(of, _)| *of == leader)
                .and_then(|(_, position)| position);
            let (call, envelope) = (
                Exchange { messages, position }.encode_to_vec(),
                network::envelope(&node.identity, leader.id),
            );
            let answer = node
                .region_nodes
                .call(
                    &leader.node.address,
                    PATH,
                    envelope,
                    call.into(),
                    ANSWERED_WITHIN,
                )
                .await;
            if let Some(answer) = answer.ok().and_then(|answer| Exchange::decode(answer).ok()) {
                node.take_ephemeral(&answer.messages, None);
                received = Some((leader, answer.position));
            }
        } else {
            sent = node.ephemeral.recent().end();
        }
        chores::rest(EXCHANGED_EVERY).await;
    }
}
