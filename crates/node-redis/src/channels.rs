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

#[derive(Clone)]
pub(crate) struct Message {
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

    pub(crate) fn names(&self, is_pattern: bool) -> Vec<Bytes> {
        locked(&self.0)
            .keys()
            .filter(|topic| topic.is_pattern == is_pattern)
            .map(|topic| topic.name.clone())
            .collect()
    }

    /// Those that name the channel itself.
    pub(crate) fn subscribers(&self, channel: &Bytes) -> usize {
        locked(&self.0)
            .get(&Topic {
                is_pattern: false,
                name: channel.clone(),
            })
            .map_or(0, HashMap::len)
    }

    /// Answers with how many get it on this node.
    pub(crate) fn publish(&self, data: &Data, message: &Message) -> usize {
        let length = (message.channel.len() as u64).to_be_bytes();
        data.announce(
            CARRIER,
            [&length[..], &message.channel, &message.payload]
                .concat()
                .into(),
        );
        self.deliver(message)
    }

    /// Delivers what is published on other nodes.
    pub(crate) async fn relay(&self, data: &Data) {
        loop {
            let mut carried = data.listen(CARRIER);
            while let Some(mut payload) = carried.next().await {
                let length = payload
                    .try_get_u64()
                    .ok()
                    .and_then(|length| usize::try_from(length).ok());
                if let Some(length) = length.filter(|length| *length <= payload.len()) {
                    self.deliver(&Message {
                        channel: payload.split_to(length),
                        payload,
                        pattern: None,
                    });
                }
            }
        }
    }

    fn deliver(&self, message: &Message) -> usize {
        self.for_listeners(&message.channel, |topic, listener| {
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
        channel: &Bytes,
        visit: impl Fn(&Topic, &Listener),
    ) -> usize {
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
            listeners
                .values()
                .for_each(|listener| visit(topic, listener));
            count += listeners.len();
        }
        count
    }
}
