//! `SUBSCRIBE`, `PUBLISH` and their kin. For rights, a channel is a key of the first or the selected database.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::permission::Verb;
use atoll_core::types::mixed::{Call, Protocol, Reply, Scope, glob, names};
use atoll_core::{Dot, VersionVector};

use crate::channels::{Audience, Inbox, Listener, Message, Topic};
use crate::client::Client;
use crate::connection::Connection;
use crate::refusals::{self, Answer, lower};
use crate::socket::Socket;
use crate::{Redis, locked};

const NAME_BYTES_MAX: usize = 1024;
const PAYLOAD_BYTES_MAX: usize = 8 << 20;
/// What a subscription takes beside its name.
const TOPIC_BYTES: usize = 256;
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
        let bytes = TOPIC_BYTES + topic.name.len();
        if let Some(audience) = audience {
            if self.topics.insert(topic.clone()) {
                self.bytes += bytes;
            }
            let listener = Listener {
                audience,
                inbox: Arc::clone(&self.inbox),
            };
            self.redis.channels.add(topic, self.id, listener);
        } else if self.topics.remove(topic) {
            self.redis.channels.remove(topic, self.id);
            self.bytes -= bytes;
        }
        self.topics.len()
    }

    fn clear(&mut self) {
        let channels = &self.redis.channels;
        for topic in std::mem::take(&mut self.topics) {
            channels.remove(&topic, self.id);
        }
        self.bytes = 0;
        drop(self.inbox.take());
        channels.census().report_changes(&self.redis.data);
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

    /// Also ends subscriptions. It answers once for each.
    pub(crate) fn subscribe(&mut self, call: &Call) -> Answer<()> {
        let command = call.command.name;
        let (is_pattern, listens, mut names) = (
            command.starts_with('p'),
            !command.contains("un"),
            call.arguments.clone(),
        );
        let mut audiences = Vec::new();
        for name in names.iter().filter(|_| listens) {
            check_length(name)?;
            audiences.push(self.client.check_channels(
                Verb::Read,
                if is_pattern { glob::prefix(name) } else { name },
            )?);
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
        let told =
            |name: Reply, count: usize| Reply::Push(vec![command.into(), name, count.into()]);
        let mut replies =
            Vec::from_iter(names.is_empty().then(|| told(Reply::Nil, own.topics.len())));
        replies.extend(names.into_iter().enumerate().map(|(index, name)| {
            told(
                name.clone().into(),
                own.change(&Topic { is_pattern, name }, audiences.get(index).copied()),
            )
        }));
        self.client
            .redis
            .channels
            .census()
            .report_changes(&self.client.data);
        if !listens {
            self.deliver()?;
        }
        replies.iter().for_each(|reply| self.say(reply));
        Ok(())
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

    /// `PUBSUB`.
    pub(crate) fn about_channels(&self, call: &Call) -> Answer<Reply> {
        let audience = self.check_channels(Verb::Read, b"")?;
        call.arguments
            .iter()
            .try_for_each(|name| check_length(name))?;
        let channels = self.redis.channels.census();
        Ok(match (&*lower(&call.arguments[0]), &call.arguments[1..]) {
            ("channels", pattern @ ([] | [_])) => Reply::array(
                channels
                    .names(false, audience)
                    .into_iter()
                    .filter(|name| pattern.iter().all(|it| glob::matches(it, name))),
            ),
            ("numsub", names) => Reply::array(names.iter().flat_map(|name| {
                [
                    Reply::from(name.clone()),
                    channels.subscribers(name, audience).into(),
                ]
            })),
            ("numpat", []) => channels.names(true, audience).len().into(),
            _ => return Err(refusals::subcommand(call, "CHANNELS, NUMSUB, NUMPAT")),
        })
    }
}

fn check_length(name: &[u8]) -> Answer<()> {
    (name.len() <= NAME_BYTES_MAX)
        .then_some(())
        .ok_or_else(|| "ERR the channel's name is too large: the limit is 1,024 bytes".into())
}
