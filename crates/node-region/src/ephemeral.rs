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

use crate::raft_node::RaftNode;
use atoll_node_host::chores;
use atoll_node_host::host::Host;
use atoll_node_host::subscribers::{Subscribers, Subscription};
use atoll_node_raft::network;

/// Where the leader takes a follower's messages, and answers with all others.
pub const PATH: &str = "/internal/v1/raft/ephemeral";
const EXCHANGED_EVERY: Duration = Duration::from_millis(50);
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

/// The recent messages, and this node's listeners.
pub struct Ephemeral {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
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
    pub(crate) fn new(host: &Arc<Host>, raft: &Arc<RaftNode>) -> Arc<Self> {
        Arc::new(Ephemeral {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            sender: OnceLock::default(),
            recent: Mutex::default(),
            news: watch::Sender::default(),
            listeners: Subscribers::default(),
            has_listener: Notify::default(),
        })
    }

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

    /// What other nodes announce on a channel.
    pub fn listen(&self, channel: Bytes) -> Subscription<Bytes, Bytes> {
        let subscription = self.listeners.subscribe(channel);
        self.has_listener.notify_one();
        subscription
    }

    /// Tells those who listen on other nodes. A follower sends only while it has a listener itself.
    pub fn announce(&self, channel: Bytes, payload: Bytes) {
        let (origin, sender, mut recent) = (self.raft.replica().0, self.sender(), self.recent());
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
            self.host.clock.elapsed(),
        );
        drop(recent);
        self.host.metrics.ephemeral("sent", 1);
        self.news.send_replace(());
    }

    /// Takes what came from another region, or from a node of this one.
    pub(crate) fn take_ephemeral(&self, messages: &[Message], from: Option<ReplicaId>) {
        let mut new = 0;
        for message in messages {
            if self.recent().take(
                Taken {
                    message: message.clone(),
                    from,
                },
                self.host.clock.elapsed(),
            ) {
                self.listeners
                    .send(&message.channel, message.payload.clone());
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

    /// Gives a link the messages from `position` on.
    pub(crate) fn pass_on_ephemeral(&self, source: &mut Source, position: &mut u64) {
        let dropped = source.pass_on(&self.recent(), position);
        self.host.metrics.ephemeral("dropped", dropped);
    }

    /// The leader's answer to a follower; `None` when the call cannot be read.
    pub fn serve_exchange(&self, call: Bytes) -> Option<Bytes> {
        let Exchange { messages, position } = Exchange::decode(call).ok()?;
        let mut position = position.unwrap_or_else(|| self.recent().end());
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
        let dropped = self.recent().pass_on(position, &mut queue, |taken| {
            is_wanted(taken.message.sender)
        });
        self.host.metrics.ephemeral("dropped", dropped);
        queue.take()
    }
}

/// The follower's part.
pub(crate) async fn exchange(ephemeral: Arc<Ephemeral>) {
    let (mut sent, mut received) = (0, None);
    loop {
        if ephemeral.listeners.is_empty() {
            (sent, received) = (ephemeral.recent().end(), None);
            ephemeral.has_listener.notified().await;
        }
        if let Some(leader) = ephemeral.raft.group.followed() {
            let messages = ephemeral.gather(&mut sent, |sender| sender == ephemeral.sender());
            let position = received
                .take()
                .filter(|(of, _)| *of == leader)
                .and_then(|(_, position)| position);
            let (call, envelope) = (
                Exchange { messages, position }.encode_to_vec(),
                network::envelope(&ephemeral.raft.identity, leader.id),
            );
            let answer = ephemeral
                .raft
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
                ephemeral.take_ephemeral(&answer.messages, None);
                received = Some((leader, answer.position));
            }
        } else {
            sent = ephemeral.recent().end();
        }
        chores::rest(EXCHANGED_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;
    use crate::fixture::Fixture;

    #[tokio::test]
    async fn a_repeated_exchange_delivers_a_message_once_and_does_not_echo_it() {
        let eu = Fixture::new().await;
        let [leader, follower] = [(); 2].map(|()| Ephemeral::new(&eu.host, &eu.raft));
        let mut listener = leader.listen("room".into());
        follower.announce("room".into(), "hello".into());
        let call = Exchange {
            messages: follower.gather(&mut 0, |_| true),
            position: None,
        };
        for _ in 0..2 {
            let response = leader.serve_exchange(call.encode_to_vec().into()).unwrap();
            assert!(Exchange::decode(response).unwrap().messages.is_empty());
        }
        assert_eq!(listener.next().now_or_never().flatten().unwrap(), "hello");
        assert_eq!(listener.next().now_or_never(), None);
    }
}
