//! Commands that are one entry, and how a request carries them.
//!
//! Its first intent has all of the batch. The others only name keys, so that rights, homes and the majority judge it as any write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use prost::Message;

use super::{Command, Draft, Outcome, Protocol, names};
use crate::intent::{Action, Intent};
use crate::state::SlotName;
use crate::wire::EncodedBatch;
use crate::{CollectionName, Key, Level};

/// Commands that run at one instant.
#[derive(Debug, Clone)]
pub struct Batch {
    /// Where their keys are.
    pub scope: Arc<Scope>,
    /// In order.
    pub calls: Vec<Call>,
    /// None runs if one of these has changed.
    pub watched: Vec<Watched>,
    /// How to answer.
    pub protocol: Protocol,
}

/// Which collection has which of a client's keys.
#[derive(Debug, Clone)]
pub struct Scope {
    /// It has those without a prefix.
    pub database: CollectionName,
    /// Each has the keys that begin so, without that beginning. The longest counts.
    pub prefixes: BTreeMap<String, CollectionName>,
}

/// One command with as many arguments as it takes.
#[derive(Debug, Clone)]
pub struct Call {
    /// Which.
    pub command: &'static Command,
    /// What follows its name.
    pub arguments: Vec<Bytes>,
    /// A random number: apply draws none.
    pub seed: u64,
}

/// A key as it was read.
#[derive(Debug, Clone)]
pub struct Watched {
    /// Which.
    pub root: SlotName,
    /// Equal in all regions that have the same writes of it.
    pub tag: u64,
}

/// Why a batch in the Raft log cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnreadableBatch {
    /// A newer version wrote the batch.
    #[error(
        "this version does not support the Redis command {name:?} with {arguments} arguments; upgrade this node"
    )]
    UnknownCommand {
        /// The command's name.
        name: String,
        /// The number of its arguments.
        arguments: usize,
    },
    /// No version writes such bytes.
    #[error("invalid batch of Redis commands: {0}")]
    Malformed(String),
}

impl Call {
    /// The absolute expiry time that the call sets, in milliseconds since 1970. A time in the past deletes the key.
    #[must_use]
    pub fn absolute_expiry_ms(&self) -> Option<u64> {
        let option = |name: &[u8], first: usize| {
            let mut options = self.arguments.iter().skip(first);
            options.find(|word| word.eq_ignore_ascii_case(name))?;
            options.next()
        };
        let (seconds, millis) = match self.command.name {
            "expireat" => (self.arguments.get(1), None),
            "pexpireat" => (None, self.arguments.get(1)),
            "getex" => (option(b"exat", 1), option(b"pxat", 1)),
            "set" => (option(b"exat", 2), option(b"pxat", 2)),
            _ => return None,
        };
        let number: u64 = std::str::from_utf8(seconds.or(millis)?)
            .ok()?
            .parse()
            .ok()?;
        number.checked_mul(if seconds.is_some() { 1000 } else { 1 })
    }
}

impl Scope {
    /// The key that a client means.
    ///
    /// # Errors
    /// When the name is too long.
    pub fn locate(&self, name: &Bytes) -> Outcome<SlotName> {
        Ok(match self.prefix_of(name) {
            Some((prefix, collection)) => {
                SlotName::root(collection, &names::key(&name.slice(prefix.len()..))?)
            }
            None => SlotName::root(&self.database, &names::key(name)?),
        })
    }

    /// The entry of `prefixes` that has a name.
    #[must_use]
    pub fn prefix_of(&self, name: &[u8]) -> Option<(&String, &CollectionName)> {
        self.prefixes
            .iter()
            .rfind(|(prefix, _)| name.starts_with(prefix.as_bytes()))
    }
}

impl Batch {
    /// Of one that writes: its replies may have to travel between nodes.
    pub const REPLIES_BYTES_MAX: usize = 16 << 20;

    /// The encoded reply to each call; none if a watched key has changed.
    ///
    /// # Errors
    /// As [`Draft::run`].
    pub fn run(&self, draft: &mut Draft<'_>) -> Outcome<Vec<Bytes>> {
        let (mut replies, mut out) = (
            Vec::with_capacity(self.calls.len()),
            BytesMut::with_capacity(32 * self.calls.len()),
        );
        if draft.finds_unchanged(&self.watched)? {
            for call in &self.calls {
                draft.run(call)?.encode(self.protocol, &mut out);
                draft.keep_reply(out.len())?;
                replies.push(out.split().freeze());
            }
        }
        Ok(replies)
    }

    /// The intents that carry it.
    #[must_use]
    pub fn intents(&self) -> Vec<Intent> {
        let named = |writes: bool| {
            let calls = self.calls.iter().filter(|call| call.writes() == writes);
            BTreeSet::from_iter(
                calls
                    .flat_map(Call::keys)
                    .flat_map(|name| self.scope.locate(name)),
            )
        };
        let (mut written, mut read) = (named(true), named(false));
        read.extend(self.watched.iter().map(|one| one.root.clone()));
        if written.is_empty() {
            written.extend(self.scope.locate(&Bytes::new()));
        }
        let mut encoded = Some(self.encode());
        let writes = written.iter().map(|root| {
            let batch = encoded.take().unwrap_or_else(EncodedBatch::placeholder);
            Intent::for_key(root, Action::Redis(batch))
        });
        writes
            .chain(
                read.difference(&written)
                    .map(|root| Intent::for_key(root, Action::Check)),
            )
            .collect()
    }

    /// The batch that these intents carry, or `None` for any other write.
    ///
    /// # Errors
    /// When this version cannot decode the batch. Apply must then stop: a newer node of the region may have run the batch.
    pub fn of(intents: &[Intent]) -> Result<Option<Batch>, UnreadableBatch> {
        match intents.first().map(|first| &first.action) {
            Some(Action::Redis(batch)) => batch.message().map(Batch::decode).transpose(),
            _ => Ok(None),
        }
    }

    /// The feature level that the store needs before this batch may enter a Raft log.
    #[must_use]
    pub fn level(&self) -> Level {
        let levels = self.calls.iter().map(|call| call.command.level);
        levels.fold(Level::MIXED, Level::max)
    }

    /// Whether it only deletes keys, which a full disk allows.
    #[must_use]
    pub fn makes_room(&self) -> bool {
        self.calls
            .iter()
            .all(|call| matches!(call.command.name, "del" | "unlink" | "exists"))
    }

    /// The keys that the calls name, and the watched keys.
    #[must_use]
    pub fn declared_keys(&self) -> BTreeSet<SlotName> {
        let names = self.calls.iter().flat_map(Call::keys);
        let watched = self.watched.iter().map(|one| one.root.clone());
        names
            .flat_map(|name| self.scope.locate(name))
            .chain(watched)
            .collect()
    }

    /// An intent that is routed and authorized like a Redis write to this key, but carries no commands.
    #[must_use]
    pub fn routing_intent(root: &SlotName) -> Intent {
        Intent::for_key(root, Action::Redis(EncodedBatch::placeholder()))
    }

    /// The input of [`Batch::decode`].
    #[must_use]
    pub fn to_bytes(&self) -> Bytes {
        self.encode().message().unwrap_or_default()
    }

    /// Decodes a batch.
    ///
    /// # Errors
    /// When the bytes are malformed, or contain a command of a newer version.
    pub fn decode(bytes: Bytes) -> Result<Batch, UnreadableBatch> {
        let BatchPb {
            database,
            prefixes,
            calls,
            watched,
            is_resp3,
        } = BatchPb::decode(bytes).map_err(malformed)?;
        let collection = |name: &str| name.parse::<CollectionName>().map_err(malformed);
        let prefixes = prefixes
            .into_iter()
            .map(|(prefix, name)| Ok((prefix, collection(&name)?)));
        let calls = calls.into_iter().map(|call| {
            let CallPb {
                name,
                arguments,
                seed,
            } = call;
            match Command::named(&name).filter(|command| command.takes(arguments.len())) {
                Some(command) => Ok(Call {
                    command,
                    arguments,
                    seed,
                }),
                None => Err(UnreadableBatch::UnknownCommand {
                    name: String::from_utf8_lossy(&name).into_owned(),
                    arguments: arguments.len(),
                }),
            }
        });
        let watched = watched.into_iter().map(|one| {
            let key = Key::new(one.key).map_err(malformed)?;
            let root = SlotName::root(&collection(&one.collection)?, &key);
            Ok(Watched { root, tag: one.tag })
        });
        Ok(Batch {
            scope: Arc::new(Scope {
                database: collection(&database)?,
                prefixes: prefixes.collect::<Result<_, UnreadableBatch>>()?,
            }),
            calls: calls.collect::<Result<_, _>>()?,
            watched: watched.collect::<Result<_, UnreadableBatch>>()?,
            protocol: if is_resp3 {
                Protocol::Resp3
            } else {
                Protocol::Resp2
            },
        })
    }

    fn encode(&self) -> EncodedBatch {
        let call = |call: &Call| CallPb {
            name: call.command.name.into(),
            arguments: call.arguments.clone(),
            seed: call.seed,
        };
        let watched = |Watched { root, tag }: &Watched| WatchedPb {
            collection: root.collection.to_string(),
            key: root.key.bytes(),
            tag: *tag,
        };
        let batch = BatchPb {
            database: self.scope.database.as_str().to_owned(),
            prefixes: (self.scope.prefixes.iter())
                .map(|(prefix, name)| (prefix.clone(), name.to_string()))
                .collect(),
            calls: self.calls.iter().map(call).collect(),
            watched: self.watched.iter().map(watched).collect(),
            is_resp3: self.protocol == Protocol::Resp3,
        };
        EncodedBatch::new(&batch)
    }
}

fn malformed(error: impl std::fmt::Display) -> UnreadableBatch {
    UnreadableBatch::Malformed(error.to_string())
}

#[derive(Message)]
struct BatchPb {
    #[prost(string, tag = "1")]
    database: String,
    #[prost(btree_map = "string, string", tag = "2")]
    prefixes: BTreeMap<String, String>,
    #[prost(message, repeated, tag = "3")]
    calls: Vec<CallPb>,
    #[prost(message, repeated, tag = "4")]
    watched: Vec<WatchedPb>,
    #[prost(bool, tag = "5")]
    is_resp3: bool,
}

#[derive(Message)]
struct CallPb {
    #[prost(bytes = "bytes", tag = "1")]
    name: Bytes,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    arguments: Vec<Bytes>,
    #[prost(fixed64, tag = "3")]
    seed: u64,
}

#[derive(Message)]
struct WatchedPb {
    #[prost(string, tag = "1")]
    collection: String,
    #[prost(bytes = "bytes", tag = "2")]
    key: Bytes,
    #[prost(fixed64, tag = "3")]
    tag: u64,
}
