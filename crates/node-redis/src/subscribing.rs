//! `SUBSCRIBE`, `PUBLISH` and their kin. For rights, a channel is a key of the first or the selected database.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use atoll_core::permission::Verb;
use atoll_core::types::mixed::{Call, Protocol, Reply, Scope, glob, names};

use crate::Redis;
use crate::channels::{Audience, Listener, Message, Topic};
use crate::client::Client;
use crate::connection::Connection;
use crate::refusals::{self, Answer, lower};

const INBOX_MAX: usize = 2048;
const NAME_BYTES_MAX: usize = 1024;
/// With its channel, it fits into one batch of ephemeral messages.
const PAYLOAD_BYTES_MAX: usize = 60 << 10;
/// What a subscription takes beside its name.
const TOPIC_BYTES: usize = 256;

pub(crate) struct Subscriptions {
    redis: Arc<Redis>,
    id: usize,
    topics: BTreeSet<Topic>,
    sender: mpsc::Sender<Message>,
    overrun: CancellationToken,
    inbox: mpsc::Receiver<Message>,
    pub(crate) bytes: usize,
}

impl Subscriptions {
    fn new(client: &Client) -> Box<Subscriptions> {
        let (sender, inbox) = mpsc::channel(INBOX_MAX);
        Box::new(Subscriptions {
            redis: Arc::clone(&client.redis),
            id: client.id,
            topics: BTreeSet::new(),
            sender,
            overrun: CancellationToken::new(),
            inbox,
            bytes: 0,
        })
    }

    /// `None` when one was missed.
    pub(crate) async fn next(own: &mut Option<Box<Subscriptions>>) -> Option<Message> {
        match own {
            Some(own) => own.overrun.run_until_cancelled(own.inbox.recv()).await?,
            None => std::future::pending().await,
        }
    }

    /// Subscribes, or unsubscribes if there is no audience. Returns the number of subscriptions.
    fn change(&mut self, topic: Topic, audience: Option<Audience>) -> usize {
        let bytes = TOPIC_BYTES + topic.name.len();
        if let Some(audience) = audience {
            if self.topics.insert(topic.clone()) {
                self.bytes += bytes;
            }
            let listener = Listener {
                audience,
                inbox: self.sender.clone(),
                overrun: self.overrun.clone(),
            };
            self.redis.channels.add(topic, self.id, listener);
        } else if self.topics.remove(&topic) {
            self.redis.channels.remove(&topic, self.id);
            self.bytes -= bytes;
        }
        self.topics.len()
    }
}

impl Drop for Subscriptions {
    fn drop(&mut self) {
        self.topics
            .iter()
            .for_each(|topic| self.redis.channels.remove(topic, self.id));
    }
}

impl Connection {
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
            .get_or_insert_with(|| Subscriptions::new(&self.client));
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
                own.change(Topic { is_pattern, name }, audiences.get(index).copied()),
            )
        }));
        if !listens && let Ok(earlier) = own.inbox.try_recv() {
            self.deliver(Some(earlier))?;
        }
        replies.iter().for_each(|reply| self.say(reply));
        Ok(())
    }

    /// This message, and those that wait. A subscriber that has missed one, does not read, or has lost its right is cut off.
    pub(crate) fn deliver(&mut self, mut next: Option<Message>) -> Answer<()> {
        while let Some(Message {
            audience,
            channel,
            payload,
            pattern,
        }) = next.filter(|_| !self.socket.is_full())
        {
            if !self
                .client
                .audience(Verb::Read, &channel, audience.database.unwrap_or(0))?
                .meets(audience)
            {
                break;
            }
            let kind = if pattern.is_some() {
                "pmessage"
            } else {
                "message"
            };
            self.say(&Reply::Push(
                [kind.into()]
                    .into_iter()
                    .chain(pattern)
                    .chain([channel, payload])
                    .map(Reply::Bulk)
                    .collect(),
            ));
            next = self
                .subscriptions
                .as_mut()
                .and_then(|own| own.inbox.try_recv().ok());
            if next.is_none() {
                return Ok(());
            }
        }
        Err(self.cut_off())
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
            return Err("ERR the message is too large: the limit is 60 KiB; store the data under a key, and publish the key".into());
        }
        Ok(Message {
            audience,
            channel,
            payload,
            pattern: None,
        })
    }

    pub(crate) fn publish(&self, message: &Message) -> usize {
        self.redis.channels.publish(&self.data, message)
    }

    /// `PUBSUB`.
    pub(crate) fn about_channels(&self, call: &Call) -> Answer<Reply> {
        let audience = self.check_channels(Verb::Read, b"")?;
        call.arguments
            .iter()
            .try_for_each(|name| check_length(name))?;
        let channels = &self.redis.channels;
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
