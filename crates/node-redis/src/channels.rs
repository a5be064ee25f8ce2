//! Who listens to which channel on this node. Messages reach other nodes and regions as ephemeral ones: at most once.

use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;

use bytes::{Buf as _, Bytes};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use atoll_core::types::mixed::glob;
use atoll_node_data::Data;

use crate::locked;

/// The one ephemeral channel of all messages. No text has this name.
const CARRIER: Bytes = Bytes::from_static(b"\0redis");

/// The first word of a relayed message holds the channel's length. The copy for one database has the database's number above this
/// bit. Version 0.3.0 takes that for an invalid length, and drops the copy.
const DATABASE_SHIFT: u32 = 32;
/// Marks the copy for one database if the message was also relayed globally.
const ALSO_GLOBAL: u64 = 1 << 31;

/// The databases in which a client has permission for a channel. A message reaches the subscribers that share one with the publisher.
#[derive(Clone, Copy)]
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

#[derive(Clone)]
pub(crate) struct Listener {
    pub(crate) audience: Audience,
    pub(crate) inbox: mpsc::Sender<Message>,
    /// Cancelled when it has missed a message.
    pub(crate) overrun: CancellationToken,
}

/// Listeners by their clients' ids.
#[derive(Default)]
pub(crate) struct Channels(Mutex<BTreeMap<Topic, HashMap<usize, Listener>>>);

impl Channels {
    pub(crate) fn add(&self, topic: Topic, id: usize, listener: Listener) {
        locked(&self.0)
            .entry(topic)
            .or_default()
            .insert(id, listener);
    }

    pub(crate) fn remove(&self, topic: &Topic, id: usize) {
        let mut all = locked(&self.0);
        if all
            .get_mut(topic)
            .is_some_and(|listeners| listeners.remove(&id).is_some() && listeners.is_empty())
        {
            all.remove(topic);
        }
    }

    pub(crate) fn names(&self, is_pattern: bool, audience: Audience) -> Vec<Bytes> {
        locked(&self.0)
            .iter()
            .filter(|(topic, listeners)| {
                topic.is_pattern == is_pattern
                    && listeners.values().any(|one| one.audience.meets(audience))
            })
            .map(|(topic, _)| topic.name.clone())
            .collect()
    }

    /// Those that name the channel itself.
    pub(crate) fn subscribers(&self, channel: &Bytes, audience: Audience) -> usize {
        locked(&self.0)
            .get(&Topic {
                is_pattern: false,
                name: channel.clone(),
            })
            .map_or(0, |listeners| {
                listeners
                    .values()
                    .filter(|one| one.audience.meets(audience))
                    .count()
            })
    }

    /// Answers with how many get it on this node.
    pub(crate) fn publish(&self, data: &Data, message: &Message) -> usize {
        let Audience {
            is_global,
            database,
        } = message.audience;
        let flag = if is_global { ALSO_GLOBAL } else { 0 };
        let of_database = database.map(|number| ((number as u64) << DATABASE_SHIFT) | flag);
        for route in is_global.then_some(0).into_iter().chain(of_database) {
            let header = (route | message.channel.len() as u64).to_be_bytes();
            data.announce(
                CARRIER,
                [&header[..], &message.channel, &message.payload]
                    .concat()
                    .into(),
            );
        }
        self.deliver(message, false)
    }

    /// Delivers what is published on other nodes.
    pub(crate) async fn relay(&self, data: &Data) {
        loop {
            let mut carried = data.listen(CARRIER);
            while let Some(mut payload) = carried.next().await {
                let Ok(header) = payload.try_get_u64() else {
                    continue;
                };
                let length = usize::try_from(header % ALSO_GLOBAL).unwrap_or(usize::MAX);
                let number = usize::try_from(header >> DATABASE_SHIFT).unwrap_or(usize::MAX);
                if length <= payload.len() {
                    let message = Message {
                        audience: Audience {
                            is_global: number == 0,
                            database: (number > 0).then_some(number),
                        },
                        channel: payload.split_to(length),
                        payload,
                        pattern: None,
                    };
                    self.deliver(&message, header & ALSO_GLOBAL != 0);
                }
            }
        }
    }

    fn deliver(&self, message: &Message, skips_global: bool) -> usize {
        self.for_listeners(message, |topic, listener| {
            if skips_global && listener.audience.is_global {
                return;
            }
            let pattern = topic.is_pattern.then(|| topic.name.clone());
            if listener
                .inbox
                .try_send(Message {
                    pattern,
                    ..message.clone()
                })
                .is_err()
            {
                listener.overrun.cancel();
            }
        })
    }

    /// Answers with how many there are.
    pub(crate) fn for_listeners(
        &self,
        message: &Message,
        visit: impl Fn(&Topic, &Listener),
    ) -> usize {
        let channel = &message.channel;
        let (all, mut count) = (locked(&self.0), 0);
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
        for (topic, listeners) in named
            .into_iter()
            .chain(patterns.filter(|(topic, _)| glob::matches(&topic.name, channel)))
        {
            for listener in listeners
                .values()
                .filter(|one| one.audience.meets(message.audience))
            {
                visit(topic, listener);
                count += 1;
            }
        }
        count
    }
}
