//! Commands that are one entry, and how a request carries them.
//!
//! Its first intent has all of the batch. The others only name keys, so that rights, homes and the majority judge it as any write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use prost::Message;

use super::stored::intent;
use super::{Command, Draft, Outcome, Protocol, names};
use crate::intent::{Action, Intent};
use crate::state::SlotName;
use crate::{CollectionName, Key};

/// No JSON begins so, and so no operation of a client of HTTP.
const SIGN: &[u8] = b"\0R";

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
        let mut text = Some(self.encode());
        let writes = written
            .iter()
            .map(|root| intent(root, Action::Ops(text.take().unwrap_or(SIGN.into()))));
        writes
            .chain(
                read.difference(&written)
                    .map(|root| intent(root, Action::Check)),
            )
            .collect()
    }

    /// The batch that these intents carry, if they do.
    #[must_use]
    pub fn of(intents: &[Intent]) -> Option<Batch> {
        let Action::Ops(text) = &intents.first()?.action else {
            return None;
        };
        let batch = BatchPb::decode(text.slice_ref(text.strip_prefix(SIGN)?)).ok()?;
        let prefixes = batch
            .prefixes
            .into_iter()
            .map(|(prefix, name)| Some((prefix, name.parse().ok()?)));
        let calls = batch.calls.into_iter().map(
            |CallPb {
                 name,
                 arguments,
                 seed,
             }| {
                let command = Command::named(&name).filter(|it| it.takes(arguments.len()))?;
                Some(Call {
                    command,
                    arguments,
                    seed,
                })
            },
        );
        let watched = batch.watched.into_iter().map(
            |WatchedPb {
                 collection,
                 key,
                 tag,
             }| {
                let root = SlotName::root(&collection.parse().ok()?, &Key::new(key).ok()?);
                Some(Watched { root, tag })
            },
        );
        Some(Batch {
            scope: Arc::new(Scope {
                database: batch.database.parse().ok()?,
                prefixes: prefixes.collect::<Option<_>>()?,
            }),
            calls: calls.collect::<Option<_>>()?,
            watched: watched.collect::<Option<_>>()?,
            protocol: if batch.is_resp3 {
                Protocol::Resp3
            } else {
                Protocol::Resp2
            },
        })
    }

    /// Whether it only deletes keys, which a full disk allows.
    #[must_use]
    pub fn makes_room(&self) -> bool {
        self.calls
            .iter()
            .all(|call| matches!(call.command.name, "del" | "unlink"))
    }

    fn encode(&self) -> Bytes {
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
        let mut text = Vec::with_capacity(SIGN.len() + batch.encoded_len());
        text.extend_from_slice(SIGN);
        batch.encode(&mut text).expect("a Vec grows");
        text.into()
    }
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
