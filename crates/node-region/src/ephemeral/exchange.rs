//! Carries ephemeral messages within a region. A follower pushes its messages to the leader, and long-polls for all others.
//!
//! Both requests can be repeated, because receivers discard duplicates. Version 0.3.0 combines the two, and never waits.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use tokio::time::{Instant, sleep, timeout_at};

use atoll_node_host::chores;
use atoll_node_raft::group::Leader;
use atoll_node_raft::network;
use atoll_replication::ephemeral::{Message, Reader, Recent};

use super::{Ephemeral, PATH, READ_BYTES};

const POLL_FOR: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_millis(50);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(6);
const LEADER_CHECK_EVERY: Duration = Duration::from_millis(250);
const TRIM_EVERY: Duration = Duration::from_secs(5);

/// A request or a response.
#[derive(prost::Message)]
struct Exchange {
    #[prost(message, repeated, tag = "1")]
    messages: Vec<Message>,
    /// How far the follower has the leader's messages; absent in its first call.
    #[prost(uint64, optional, tag = "2")]
    position: Option<u64>,
    /// The follower's sender id, which the leader echoes. Absent in version 0.3.0.
    #[prost(fixed64, optional, tag = "3")]
    follower: Option<u64>,
    /// The follower has polled an earlier leader, and needs the messages from the time of the election.
    #[prost(bool, tag = "4")]
    resumes: bool,
}

/// The follower's background task.
pub(crate) async fn exchange(ephemeral: Arc<Ephemeral>) {
    let trim = async {
        loop {
            ephemeral.update(Recent::trim);
            chores::rest(TRIM_EVERY).await;
        }
    };
    tokio::join!(Box::pin(ephemeral.push()), Box::pin(ephemeral.pull()), trim);
}

impl Ephemeral {
    /// The leader's response to a follower; `None` if the request cannot be decoded.
    pub async fn serve_exchange(&self, request: Bytes) -> Option<Bytes> {
        let Exchange {
            messages,
            position,
            follower,
            resumes,
        } = Exchange::decode(request).ok()?;
        let mut position = match position {
            Some(position) => position,
            None if resumes => self.update(|recent, _| recent.start()),
            None => self.end(),
        };
        let messages = match follower {
            Some(follower) if messages.is_empty() => self.serve_poll(follower, &mut position).await,
            Some(_) => {
                self.wait_for_capacity().await;
                self.take_ephemeral(&messages, None);
                if messages.iter().any(|message| message.is_regional) {
                    self.flush().await;
                }
                Vec::new()
            }
            None => {
                self.take_ephemeral(&messages, None);
                let sender = messages.first().map(|message| message.sender);
                self.read(&mut position, READ_BYTES, |taken| {
                    Some(taken.message.sender) != sender
                })
            }
        };
        let response = Exchange {
            messages,
            position: Some(position),
            follower,
            resumes: false,
        };
        Some(response.encode_to_vec().into())
    }

    async fn serve_poll(&self, follower: u64, position: &mut u64) -> Vec<Message> {
        let (until, mut news) = (Instant::now() + POLL_FOR, self.news.subscribe());
        let reader = Reader::Follower(follower);
        self.acknowledge(reader, *position);
        loop {
            let messages = self.read(position, READ_BYTES, |taken| {
                taken.message.sender != follower
            });
            if !messages.is_empty() {
                return messages;
            }
            self.acknowledge(reader, *position);
            let changed = self
                .host
                .closing
                .run_until_cancelled(timeout_at(until, news.changed()));
            if !matches!(changed.await, Some(Ok(Ok(())))) || Instant::now() >= until {
                return messages;
            }
        }
    }

    async fn push(&self) {
        let (mut sent, mut news) = (0, self.news.subscribe());
        loop {
            self.acknowledge(Reader::Uplink, sent);
            if sent == self.end() {
                let _ = news.changed().await;
            }
            if self.raft.group.leads() {
                sent = self.end();
                continue;
            }
            // Skips discarded messages first, so that a retry does not count them again.
            self.read(&mut sent, 0, |_| true);
            let mut next = sent;
            let messages = self.read(&mut next, READ_BYTES, |taken| {
                taken.message.sender == self.sender()
            });
            if messages.is_empty() || self.send(messages).await.is_some() {
                sent = next;
            } else {
                sleep(RETRY_AFTER).await;
            }
        }
    }

    async fn send(&self, messages: Vec<Message>) -> Option<Exchange> {
        let leader = self.raft.group.followed()?;
        self.call(
            &leader,
            Exchange {
                messages,
                ..Exchange::default()
            },
        )
        .await
    }

    async fn pull(&self) {
        let (mut received, mut resumes) = (None::<(Leader, u64)>, false);
        loop {
            if self.listeners.is_empty() && !self.has_feed.load(Ordering::Relaxed) {
                (received, resumes) = (None, false);
                self.has_listener.notified().await;
            }
            let Some(leader) = self.raft.group.followed() else {
                resumes |= self.raft.group.leads();
                sleep(RETRY_AFTER).await;
                continue;
            };
            let known = received.as_ref().filter(|(of, _)| *of == leader);
            let request = Exchange {
                position: known.map(|(_, position)| *position),
                resumes,
                ..Exchange::default()
            };
            let began = Instant::now();
            let response = self.call(&leader, request).await.unwrap_or_default();
            self.take_ephemeral(&response.messages, None);
            if let Some(position) = response.position {
                (received, resumes) = (Some((leader, position)), true);
            }
            // An older or stopping leader responds at once.
            if response.follower.is_none() || response.messages.is_empty() {
                sleep(RETRY_AFTER.saturating_sub(began.elapsed())).await;
            }
            self.wait_for_feeds().await;
        }
    }

    async fn call(&self, leader: &Leader, mut request: Exchange) -> Option<Exchange> {
        request.follower = Some(self.sender());
        let envelope = network::envelope(&self.raft.identity, leader.id);
        let body = Bytes::from(request.encode_to_vec());
        let response = self.raft.region_nodes.call(
            &leader.node.address,
            PATH,
            envelope,
            body,
            RESPONSE_TIMEOUT,
        );
        let replaced = async {
            while self.raft.group.followed().as_ref() == Some(leader) {
                sleep(LEADER_CHECK_EVERY).await;
            }
        };
        tokio::select! {
            biased;
            response = Box::pin(response) => Exchange::decode(response.ok()?).ok(),
            () = replaced => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;
    use crate::fixture::Fixture;

    async fn ask(leader: &Ephemeral, request: &Exchange) -> Exchange {
        let response = leader.serve_exchange(request.encode_to_vec().into()).await;
        Exchange::decode(response.unwrap()).unwrap()
    }

    #[tokio::test]
    async fn a_repeated_exchange_delivers_a_message_once_and_does_not_echo_it() {
        let eu = Fixture::new().await;
        let [leader, follower] = [(); 2].map(|()| Ephemeral::new(&eu.host, &eu.raft));
        let mut listener = leader.listen("room".into());
        follower.announce("room".into(), "hello".into());
        for id in [None, None, Some(follower.sender())] {
            let request = Exchange {
                messages: follower.read(&mut 0, READ_BYTES, |_| true),
                follower: id,
                ..Exchange::default()
            };
            assert!(ask(&leader, &request).await.messages.is_empty());
        }
        assert_eq!(listener.next().now_or_never().flatten().unwrap(), "hello");
        assert_eq!(listener.next().now_or_never(), None);
    }

    #[tokio::test]
    async fn a_follower_receives_a_burst_although_responses_are_lost() {
        let eu = Fixture::new().await;
        let leader = Ephemeral::new(&eu.host, &eu.raft);
        leader.acknowledge(Reader::Follower(7), 0);
        for _ in 0..100 {
            leader.announce("room".into(), vec![0_u8; 40_000].into());
        }
        let mut request = Exchange {
            follower: Some(7),
            resumes: true,
            ..Exchange::default()
        };
        let mut numbers = Vec::new();
        while request.position != Some(100) {
            ask(&leader, &request).await;
            let response = ask(&leader, &request).await;
            numbers.extend(response.messages.iter().map(|message| message.number));
            request.position = response.position;
        }
        assert_eq!(numbers, Vec::from_iter(1..=100));
    }
}
