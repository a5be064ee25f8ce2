//! `SUBSCRIBE`, `PUBLISH` and their kin. For rights, a channel is a key of the first or the selected database.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use atoll_core::permission::Verb;
use atoll_core::types::mixed::{Call, Protocol, Reply, Scope, glob, names};
use atoll_core::{Dot, VersionVector};
use atoll_node_data::DataError;

use crate::channels::{Audience, Channels, Inbox, Listener, Message, Topic};
use crate::client::Client;
use crate::connection::Connection;
use crate::memory::{self, Share};
use crate::refusals::{self, Answer, lower};
use crate::socket::Socket;
use crate::{Redis, locked};

const NAME_BYTES_MAX: usize = 1024;
const PAYLOAD_BYTES_MAX: usize = 8 << 20;
/// What a subscription takes beside its name: entries in three half-full trees, and three small allocations.
const TOPIC_BYTES: usize = 512;
/// What a name takes while its command runs, beside a copy in the reply: the rest of that reply, an audience and a count.
const ARGUMENT_BYTES: usize = 128;
/// After so many changes, the census reports them and frees their memory.
const STEP_TOPICS: usize = 1000;
/// The placeholder for a shared payload.
const EMPTY_BULK: &str = "$0\r\n\r\n";

pub(crate) struct Subscriptions {
    redis: Arc<Redis>,
    id: usize,
    topics: BTreeSet<Topic>,
    inbox: Arc<Inbox>,
    pub(crate) bytes: usize,
}

impl Subscriptions {
    fn new(client: &Client, socket: &Socket) -> Box<Subscriptions> {
        let inbox = Arc::new(Inbox::new(client.data.memory(), Arc::clone(&socket.unsent)));
        locked(&client.redis.channels.inboxes).insert(client.id, Arc::clone(&inbox));
        Box::new(Subscriptions {
            redis: Arc::clone(&client.redis),
            id: client.id,
            topics: BTreeSet::new(),
            inbox,
            bytes: 0,
        })
    }

    /// Waits until there may be something to deliver.
    pub(crate) async fn changed(own: Option<&Subscriptions>) {
        match own {
            Some(own) => own.inbox.changed().await,
            None => std::future::pending().await,
        }
    }

    /// Subscribes, or unsubscribes if there is no audience. Returns the number of subscriptions.
    fn change(&mut self, topic: &Topic, audience: Option<Audience>) -> usize {
        let bytes: usize = subscription_bytes(&topic.name);
        if let Some(audience) = audience {
            if self.topics.insert(topic.clone()) {
                self.bytes += bytes;
            }
            let listener = Listener {
                client_id: self.id,
                audience,
                inbox: Arc::clone(&self.inbox),
            };
            self.redis.channels.add(topic, listener);
        } else if self.topics.remove(topic) {
            self.redis.channels.remove(topic, self.id);
            self.bytes -= bytes;
        }
        self.topics.len()
    }

    fn clear(&mut self) {
        for (number, topic) in (1_usize..).zip(std::mem::take(&mut self.topics)) {
            self.redis.channels.remove(&topic, self.id);
            if number.is_multiple_of(STEP_TOPICS) {
                self.report_changes();
            }
        }
        self.bytes = 0;
        drop(self.inbox.take());
        self.report_changes();
    }

    fn report_changes(&self) {
        self.redis
            .channels
            .census()
            .report_changes(&self.redis.data);
    }
}

impl Drop for Subscriptions {
    fn drop(&mut self) {
        self.clear();
        locked(&self.redis.channels.inboxes).remove(&self.id);
    }
}

impl Connection {
    /// Keeps the inbox, through which the messages that remain in the socket can be evicted.
    pub(crate) fn end_subscriptions(&mut self) {
        if let Some(own) = &mut self.subscriptions {
            own.clear();
        }
    }

    /// RESP2 cannot tell answers from messages.
    pub(crate) fn only_listens(&self) -> bool {
        self.client.protocol == Protocol::Resp2
            && self
                .subscriptions
                .as_ref()
                .is_some_and(|own| !own.topics.is_empty())
    }

    /// Also ends subscriptions, which needs no reservation. It answers once for each, or fails without any effect.
    pub(crate) async fn subscribe(&mut self, call: Call) -> Answer<()> {
        let command = call.command.name;
        let (is_pattern, listens, mut names) = (
            command.starts_with('p'),
            !command.contains("un"),
            call.arguments,
        );
        let mut audiences = Vec::new();
        for name in names.iter().filter(|_| listens) {
            check_length(name)?;
            audiences.push(self.client.check_channels(
                Verb::Read,
                if is_pattern { glob::prefix(name) } else { name },
            )?);
        }
        if listens {
            let bytes: usize = self.subscribing_bytes(is_pattern, &names);
            self.reserve_subscriptions(bytes).map_err(DataError::from)?;
        }
        let own = self
            .subscriptions
            .get_or_insert_with(|| Subscriptions::new(&self.client, &self.socket));
        if names.is_empty() {
            names.extend(
                own.topics
                    .iter()
                    .filter(|topic| topic.is_pattern == is_pattern)
                    .map(|topic| topic.name.clone()),
            );
        }
        let mut counts: Vec<usize> = Vec::with_capacity(names.len());
        for (index, name) in names.iter().cloned().enumerate() {
            counts.push(own.change(&Topic { is_pattern, name }, audiences.get(index).copied()));
            if counts.len().is_multiple_of(STEP_TOPICS) {
                own.report_changes();
                tokio::task::yield_now().await;
            }
        }
        own.report_changes();
        let remaining: usize = own.topics.len();
        if !listens {
            self.deliver()?;
        }
        let told =
            |name: Reply, count: usize| Reply::Push(vec![command.into(), name, count.into()]);
        if names.is_empty() {
            self.say(&told(Reply::Nil, remaining));
        }
        for (name, count) in names.into_iter().zip(counts) {
            self.say(&told(name.into(), count));
        }
        Ok(())
    }

    /// The memory that a command needs to subscribe to these names, and to reply.
    fn subscribing_bytes(&self, is_pattern: bool, names: &[Bytes]) -> usize {
        let mut bytes: usize = 0;
        for name in names {
            let is_new: bool = self.subscriptions.as_ref().is_none_or(|own| {
                let name: Bytes = name.clone();
                !own.topics.contains(&Topic { is_pattern, name })
            });
            bytes += ARGUMENT_BYTES + name.len();
            if is_new {
                bytes += subscription_bytes(name);
            }
        }
        bytes
    }

    /// Empties the inbox. Disconnects a subscriber that has missed a message, does not read, or has lost its permission.
    pub(crate) fn deliver(&mut self) -> Answer<()> {
        let Some(mut messages) = self.subscriptions.as_ref().and_then(|own| own.inbox.take())
        else {
            return Err(self.cut_off());
        };
        while let Some(message) = messages.pop_front() {
            if self.client.must_not_see(&message) {
                continue;
            }
            let (is_shared, private_bytes) = (message.is_shared(), message.private_bytes());
            let Message {
                audience,
                channel,
                payload,
                pattern,
            } = message;
            let permitted =
                self.client
                    .audience(Verb::Read, &channel, audience.database.unwrap_or(0))?;
            if !permitted.meets(audience)
                || self.socket.is_full()
                || self.reserve(private_bytes).is_err()
            {
                self.client
                    .data
                    .metrics()
                    .ephemeral("dropped", 1 + messages.len() as u64);
                return Err(self.cut_off());
            }
            let kind = if pattern.is_some() {
                "pmessage"
            } else {
                "message"
            };
            let (copied, shared) = if is_shared {
                (Bytes::new(), Some(payload))
            } else {
                (payload, None)
            };
            self.say(&Reply::Push(
                [kind.into()]
                    .into_iter()
                    .chain(pattern)
                    .chain([channel, copied])
                    .map(Reply::Bulk)
                    .collect(),
            ));
            if let Some(payload) = shared {
                let output = &mut self.socket.output;
                output.tail.truncate(output.tail.len() - EMPTY_BULK.len());
                output.push_shared_bulk(payload);
            }
        }
        Ok(())
    }
}

impl Client {
    /// For all that begin so.
    pub(crate) fn check_channels(&self, verb: Verb, prefix: &[u8]) -> Answer<Audience> {
        self.audience(verb, prefix, self.database)
    }

    /// Fails if the client has the permission neither in the first database nor in the given one.
    fn audience(&self, verb: Verb, prefix: &[u8], number: usize) -> Answer<Audience> {
        let check = |scope: &Scope| {
            self.data
                .check_right(verb, &scope.database, &names::text(prefix))
        };
        let global = check(&self.redis.databases[0]);
        let other = self
            .redis
            .databases
            .get(number)
            .filter(|_| number > 0 && self.data.access().is_closed());
        let database = other.and_then(|scope| check(scope).ok()).map(|()| number);
        match (global, database) {
            (Err(error), None) => Err(error.into()),
            (global, database) => Ok(Audience {
                is_global: global.is_ok(),
                database,
            }),
        }
    }

    /// That of a `PUBLISH`, if it may be sent.
    pub(crate) fn message(&self, call: &Call) -> Answer<Message> {
        let (channel, payload) = (call.arguments[0].clone(), call.arguments[1].clone());
        check_length(&channel)?;
        let audience = self.check_channels(Verb::Write, &channel)?;
        if payload.len() > PAYLOAD_BYTES_MAX {
            return Err("ERR the message is too large: the limit is 8 MiB; store the data under a key, and publish the key".into());
        }
        Ok(Message {
            audience,
            channel,
            payload,
            pattern: None,
        })
    }

    /// `PUBLISH`.
    pub(crate) async fn publish_call(&self, call: &Call) -> Answer<Reply> {
        let message = self.message(call)?;
        // Otherwise a lagging session would hold up the messages of this node's other clients.
        self.reach(&self.session).await?;
        let count = self.redis.channels.census().receivers(&message);
        self.publish(message, VersionVector::new()).await;
        Ok(count.into())
    }

    /// The message follows `after`, the session, and this region's applied writes, which a pool may have sent on other connections.
    pub(crate) async fn publish(&self, message: Message, mut after: VersionVector) {
        let (applied, own) = (self.data.applied(), self.data.replica());
        // The session can name entries that were lost with a removed region.
        after.merge(&self.session.meet(&applied));
        after.raise(Dot::new(own, applied.get(own)));
        Box::pin(self.redis.channels.publish(&self.data, message, after)).await;
    }

    /// The encoded reply to `PUBSUB`.
    pub(crate) fn about_channels(&self, call: &Call) -> Answer<Bytes> {
        let audience = self.check_channels(Verb::Read, b"")?;
        call.arguments
            .iter()
            .try_for_each(|name| check_length(name))?;
        let channels: &Channels = &self.redis.channels;
        match (&*lower(&call.arguments[0]), &call.arguments[1..]) {
            ("channels", pattern @ ([] | [_])) => {
                let mut names: Vec<Bytes> =
                    channels.census().names(false, audience).cloned().collect();
                names.retain(|name| pattern.iter().all(|it| glob::matches(it, name)));
                self.encode_list(&names, |name| [Reply::from(name.clone())])
            }
            ("numsub", names) => self.encode_list(names, |name| {
                let count: usize = channels.census().subscribers(name, audience);
                [Reply::from(name.clone()), Reply::from(count)]
            }),
            ("numpat", []) => {
                let count: usize = channels.census().names(true, audience).count();
                Ok(Reply::from(count).encoded(self.protocol))
            }
            _ => Err(refusals::subcommand(call, "CHANNELS, NUMSUB, NUMPAT")),
        }
    }

    /// Reserves and encodes an array with `N` items for each name. One [`Reply`] for all names would take several times the memory.
    fn encode_list<const N: usize>(
        &self,
        names: &[Bytes],
        items: impl Fn(&Bytes) -> [Reply; N],
    ) -> Answer<Bytes> {
        let bytes: usize = memory::bytes_of(names);
        let mut share: Share = Share::new(self.data.memory());
        share.hold(bytes).map_err(DataError::from)?;
        let mut out: BytesMut = BytesMut::with_capacity(bytes);
        out.extend_from_slice(format!("*{}\r\n", N * names.len()).as_bytes());
        for item in names.iter().flat_map(items) {
            item.encode(self.protocol, &mut out);
        }
        Ok(out.freeze())
    }
}

/// The name counts twice, because the shared trees can keep the copy of an earlier subscriber.
fn subscription_bytes(name: &[u8]) -> usize {
    TOPIC_BYTES + 2 * name.len()
}

fn check_length(name: &[u8]) -> Answer<()> {
    (name.len() <= NAME_BYTES_MAX)
        .then_some(())
        .ok_or_else(|| "ERR the channel's name is too large: the limit is 1,024 bytes".into())
}
