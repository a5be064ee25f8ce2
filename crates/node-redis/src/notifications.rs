//! Keyspace notifications.
//!
//! | File | Purpose |
//! |---|---|
//! | [`setting`] | `notify-keyspace-events`, which all nodes share |
//! | [`commands`] | The events of a write. The node that sends the write publishes them to all nodes |
//! | [`expired`] | Expiry events. Each node finds them for its own subscribers |

pub(crate) mod commands;
pub(crate) mod expired;
pub(crate) mod setting;

use bytes::Bytes;

use atoll_core::permission::Verb;
use atoll_core::types::mixed::numbers;

use self::setting::KeyspaceEvents;
use crate::channels::{Audience, Message};
use crate::client::Client;

pub(crate) struct Event {
    /// The letter that enables it.
    class: char,
    name: &'static str,
    pub(crate) key: Bytes,
}

impl Event {
    pub(crate) fn messages(&self, enabled: KeyspaceEvents, database: usize) -> Vec<Message> {
        let name = Bytes::from(self.name);
        let audience = Audience {
            is_global: true,
            database: (database > 0).then_some(database),
        };
        [
            ('K', "keyspace", &self.key, &name),
            ('E', "keyevent", &name, &self.key),
        ]
        .into_iter()
        .filter(|(letter, ..)| enabled.has(*letter) && enabled.has(self.class))
        .map(|(_, kind, suffix, payload)| Message {
            audience,
            channel: [format!("__{kind}@{database}__:").as_bytes(), &suffix[..]]
                .concat()
                .into(),
            payload: payload.clone(),
            pattern: None,
        })
        .collect()
    }
}

/// The database and key of a notification; `None` for any other message.
pub(crate) fn subject(channel: &Bytes, payload: &Bytes) -> Option<(usize, Bytes)> {
    let of_key = channel.strip_prefix(b"__keyspace@");
    let rest = of_key.or_else(|| channel.strip_prefix(b"__keyevent@"))?;
    let (digits, rest) = rest.split_at(rest.iter().position(|byte| *byte == b'_')?);
    let suffix = channel.slice_ref(rest.strip_prefix(b"__:")?);
    let key = if of_key.is_some() {
        suffix
    } else {
        payload.clone()
    };
    Some((numbers::integer(digits)?.try_into().ok()?, key))
}

impl Client {
    /// Whether a message is a notification about a key that the client may not read.
    pub(crate) fn must_not_see(&self, message: &Message) -> bool {
        subject(&message.channel, &message.payload).is_some_and(|(database, key)| {
            let root = self
                .redis
                .databases
                .get(database)
                .and_then(|scope| scope.locate(&key).ok());
            match root {
                Some(root) => self
                    .data
                    .check_right(Verb::Read, &root.collection, root.key.as_str())
                    .is_err(),
                None => self.data.access().is_closed(),
            }
        })
    }
}
