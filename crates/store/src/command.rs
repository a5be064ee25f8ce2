//! Commands: what a region's Raft log carries. One door: every change, local or remote, is one of these.
//!
//! Bytes: format byte, now [`FORMAT`], then a Protocol Buffers message. Everything that apply may not find
//! out for itself (the time above all) is in the command.

mod upkeep;

use bytes::Bytes;
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};

use atoll_core::drops::Dropping;
use atoll_core::idempotency::Derived;
use atoll_core::intent::{Action, Intent};
use atoll_core::member::RolledBack;
use atoll_core::merge::Merged;
use atoll_core::resolver::Resolver;
use atoll_core::rights::Transfer;
use atoll_core::wire::{self, EntryFrame, pb};
use atoll_core::{
    Allowance, CollectionName, CollectionSpec, DeclaredTopology, IdempotencyKey, Key, Level,
    MemberChange, ReplicaId, SiblingLimit, Timestamp, TraceContext, VersionVector,
};

pub use self::upkeep::Upkeep;
use crate::error::StoreError;
use crate::records::collections::{self, CollectionsPb};
use crate::records::{BadRecord, damaged};

const KIND: &str = "command";
/// The format byte.
pub const FORMAT: u8 = 1;

/// One change of a region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// The region's first entry, which announces its replica id; ignored when there is one already.
    Announce {
        /// The leader's clock.
        now: Timestamp,
    },
    /// The same for a region that joins a store: it is Joining until it says otherwise.
    Join {
        /// The leader's clock.
        now: Timestamp,
    },
    /// Changes how far a member is, when nobody changed it before.
    Member {
        /// The leader's clock.
        now: Timestamp,
        /// The change. For this region's own retirement its `last` is put in here.
        change: MemberChange,
    },
    /// Declares the topology anew, when nobody did before.
    DeclaredTopology {
        /// The leader's clock.
        now: Timestamp,
        /// The topology.
        declared_topology: DeclaredTopology,
    },
    /// Raises the store's level; ignored when it is that high already.
    Level {
        /// The leader's clock.
        now: Timestamp,
        /// The level.
        level: Level,
    },
    /// Writes of clients, each its own entry.
    Write {
        /// The leader's clock.
        now: Timestamp,
        /// The writes, in order.
        requests: Vec<Request>,
    },
    /// Entries of other regions, in an order in which they can be applied.
    Remote {
        /// The leader's clock.
        now: Timestamp,
        /// Who sent them here.
        sender: ReplicaId,
        /// Their frames, as they came.
        frames: Vec<EntryFrame>,
    },
    /// The collections as declared.
    Configure {
        /// All of them.
        collections: Vec<CollectionSpec>,
    },
    /// Below this no concurrent version can arrive any more.
    Stable {
        /// The vector.
        vector: VersionVector,
    },
    /// Drops old ledger rows.
    Trim {
        /// Rows that were here before this go.
        before: Timestamp,
        /// And the oldest beyond this many.
        rows_max: u64,
    },
    /// Forgets idempotency keys.
    Forget {
        /// Those of entries older than this go.
        before: Timestamp,
        /// And the oldest beyond this many.
        keys_max: u64,
    },
    /// The region has lost entries that others hold; the first such finding stays.
    RolledBack(RolledBack),
    /// A step of truncating, recovering or indexing. It is applied as a group of its own.
    Upkeep(Upkeep),
}

/// One atomic write of a client.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Request {
    /// What it changes: all or nothing.
    pub intents: Vec<Intent>,
    /// Its span, if its trace is kept.
    pub trace: Option<TraceContext>,
    /// The client's name for it: a request that was written before is answered and not repeated.
    pub idempotency: Option<IdempotencyKey>,
    /// What that key identifies, if not the intents; from level 10 on.
    pub derived: Option<Box<Derived>>,
    /// Whether the store chooses the key of its first intent, which holds a UUID so far; from level 4 on.
    pub generates_key: bool,
    /// Its home is away: collections that allow it are written here.
    pub is_away: bool,
    /// See [`atoll_core::Entry::resolver`].
    pub resolver: Option<Box<Resolver>>,
    /// A region is unreachable, so new stock stays in this region; from level 10 on.
    pub keeps_stock: bool,
    /// No other region confirms the clock, so a removal that finds its key expired deletes the key; from level 10 on.
    pub deletes_expired: bool,
    /// The memory that the leader grants it in apply; from level 10 on.
    pub allowance: Allowance,
    /// Bounds its values by the leader's memory; from level 10 on.
    pub sibling_limit: SiblingLimit,
    /// What merge functions have shown its writer, in order of the intents; from level 9 on.
    pub merged: Vec<Merged>,
}

impl Request {
    /// A request with no trace, idempotency key or other option.
    #[must_use]
    pub fn new(intents: Vec<Intent>) -> Request {
        Request {
            intents,
            ..Request::default()
        }
    }

    /// About how many bytes it takes in the log.
    #[must_use]
    pub fn size(&self) -> usize {
        let resolver = self.resolver.as_deref().map_or(0, Message::encoded_len);
        let merged: usize = self.merged.iter().map(Merged::size).sum();
        resolver + merged + self.intents.iter().map(Intent::size).sum::<usize>()
    }

    /// Whether it only asks a region to transfer escrow shares, or to distribute the pool.
    #[must_use]
    pub fn is_share(&self) -> bool {
        match &self.intents[..] {
            [] => false,
            [intent] => intent.action.transfer().is_some(),
            intents => intents
                .iter()
                .all(|it| matches!(it.action.transfer(), Some(Transfer::Pool(_)))),
        }
    }

    /// Whether it drops a collection.
    #[must_use]
    pub fn is_drop(&self) -> bool {
        self.as_drop().is_some()
    }

    /// The drop that it asks for, if any.
    #[must_use]
    pub fn as_drop(&self) -> Option<Dropping> {
        let [intent] = &self.intents[..] else {
            return None;
        };
        let Action::Drop { stays_declared } = intent.action else {
            return None;
        };
        Some(Dropping {
            collection: intent.collection.clone(),
            stays_declared,
            discarded: 0,
            request: None,
            seen: None,
        })
    }

    /// The keys that it reads or writes.
    pub(crate) fn keys(&self) -> impl Iterator<Item = (&CollectionName, &Key)> {
        self.intents
            .iter()
            .map(|intent| (&intent.collection, &intent.key))
    }

    /// Whether it writes nothing.
    #[must_use]
    pub fn only_checks(&self) -> bool {
        (self.intents.iter()).all(|intent| intent.action == Action::Check)
    }
}

impl Command {
    /// The bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let message = CommandPb {
            kind: Some(self.to_pb()),
        };
        let mut out = Vec::with_capacity(1 + message.encoded_len());
        out.push(FORMAT);
        message.encode(&mut out).expect("a Vec grows");
        out.into()
    }

    /// The bytes of [`Command::encode`] as parts that share the command's frames, if a frame exceeds `copied_bytes_max`.
    #[must_use]
    pub fn encode_shared(&self, copied_bytes_max: usize) -> Option<Vec<Bytes>> {
        let Command::Remote {
            now,
            sender,
            frames,
        } = self
        else {
            return None;
        };
        if frames.iter().all(|frame| frame.size() <= copied_bytes_max) {
            return None;
        }
        // Both `KindPb::Remote` and `RemotePb::frames` are field 3.
        let field = |bytes: usize| -> Bytes {
            let mut out: Vec<u8> = Vec::new();
            encode_key(3, WireType::LengthDelimited, &mut out);
            encode_varint(bytes as u64, &mut out);
            out.into()
        };
        let head = RemotePb {
            now: now.0,
            sender: sender.0,
            frames: Vec::new(),
        };
        let mut remote: Vec<Bytes> = vec![head.encode_to_vec().into()];
        for frame in frames {
            remote.extend([field(frame.size()), frame.bytes().clone()]);
        }
        let bytes: usize = remote.iter().map(Bytes::len).sum();
        let mut parts: Vec<Bytes> = vec![Bytes::from_static(&[FORMAT]), field(bytes)];
        parts.extend(remote);
        Some(parts)
    }

    /// The level that it takes to read it.
    #[must_use]
    pub fn level(&self) -> Level {
        match self {
            Command::Level { level, .. } => *level,
            Command::Upkeep(upkeep) => upkeep.level(),
            Command::Write { .. } if self.has_drop() => Level::DROP_REQUESTS,
            Command::Configure { collections } => collections
                .iter()
                .map(CollectionSpec::level)
                .max()
                .unwrap_or_default(),
            Command::Remote { frames, .. } => {
                let levels = frames.iter().map(|frame| wire::frame_level(frame.bytes()));
                levels.max().unwrap_or_default()
            }
            Command::Announce { .. }
            | Command::Join { .. }
            | Command::Member { .. }
            | Command::DeclaredTopology { .. }
            | Command::Write { .. }
            | Command::Stable { .. }
            | Command::Trim { .. }
            | Command::Forget { .. }
            | Command::RolledBack(_) => Level::FIRST,
        }
    }

    /// Whether it must be a group of its own: it reads and deletes ranges, past what other commands of a group change.
    #[must_use]
    pub fn stands_alone(&self) -> bool {
        matches!(self, Command::Upkeep(_))
            || self.has_drop()
            || self.declares_rules()
            || self.declares_own_field_index()
    }

    fn has_drop(&self) -> bool {
        matches!(self, Command::Write { requests, .. } if requests.iter().any(Request::is_drop))
    }

    pub(crate) fn declares_own_field_index(&self) -> bool {
        matches!(self, Command::Configure { collections } if collections.iter().any(|spec| spec.data_type.has_own_field_index()))
    }

    pub(crate) fn declares_rules(&self) -> bool {
        matches!(self, Command::Configure { collections } if collections.iter().any(|spec| !spec.rules.is_empty() || spec.data_type.has_key_index()))
    }

    /// The largest memory allowance of its requests, or 0.
    #[must_use]
    pub fn allowance_bytes(&self) -> usize {
        let (Command::Write { requests, .. } | Command::Upkeep(Upkeep::Propose { requests, .. })) =
            self
        else {
            return 0;
        };
        let mib: Option<u32> = requests.iter().map(|request| request.allowance.0).max();
        (mib.unwrap_or(0) as usize) << 20
    }

    /// How many entries with data it may add.
    pub(crate) fn entries(&self) -> usize {
        match self {
            Command::Write { requests, .. } => requests.len(),
            Command::Remote { frames, .. } => frames.len(),
            _ => 0,
        }
    }

    /// Reads a command.
    ///
    /// # Errors
    /// [`StoreError`] when it is of a newer format or damaged.
    pub fn decode(bytes: &Bytes) -> Result<Command, StoreError> {
        match bytes.first() {
            Some(&FORMAT) => {}
            Some(&found) => return Err(BadRecord::NewerFormat { kind: KIND, found }.into()),
            None => return Err(damaged(KIND, "the record is empty").into()),
        }
        let message = CommandPb::decode(bytes.slice(1..)).map_err(|e| damaged(KIND, e))?;
        let kind = message
            .kind
            .ok_or_else(|| damaged(KIND, "unknown command kind; upgrade this node"))?;
        from_pb(kind)
    }

    fn to_pb(&self) -> KindPb {
        match self {
            Command::Announce { now } => KindPb::Announce(now.0),
            Command::Join { now } => KindPb::Join(now.0),
            Command::Member { now, change } => KindPb::Member(MemberPb {
                now: now.0,
                change: Some(change.into()),
            }),
            Command::DeclaredTopology {
                now,
                declared_topology,
            } => KindPb::DeclaredTopology(DeclaredTopologyPb {
                now: now.0,
                declared_topology: Some(declared_topology.into()),
            }),
            Command::Level { now, level } => KindPb::Level(LevelPb {
                now: now.0,
                level: level.0.into(),
            }),
            Command::Write { now, requests } => KindPb::Write(WritePb {
                now: now.0,
                requests: requests.iter().map(Into::into).collect(),
            }),
            Command::Remote {
                now,
                sender,
                frames,
            } => KindPb::Remote(RemotePb {
                now: now.0,
                sender: sender.0,
                frames: frames.iter().map(|f| f.bytes().clone()).collect(),
            }),
            Command::Configure { collections } => {
                KindPb::Configure(collections::to_pb(collections))
            }
            Command::Upkeep(upkeep) => KindPb::Upkeep(upkeep.into()),
            Command::Stable { vector } => KindPb::Stable(vector.into()),
            Command::Trim { before, rows_max } => KindPb::Trim(TrimPb {
                before: before.0,
                rows_max: *rows_max,
            }),
            Command::Forget { before, keys_max } => KindPb::Forget(ForgetPb {
                before: before.0,
                keys_max: *keys_max,
            }),
            Command::RolledBack(RolledBack { has, held }) => KindPb::RolledBack(RolledBackPb {
                has: *has,
                held: *held,
            }),
        }
    }
}

fn from_pb(kind: KindPb) -> Result<Command, StoreError> {
    Ok(match kind {
        KindPb::Announce(now) => Command::Announce {
            now: Timestamp(now),
        },
        KindPb::Join(now) => Command::Join {
            now: Timestamp(now),
        },
        KindPb::Member(MemberPb { now, change }) => Command::Member {
            now: Timestamp(now),
            change: change
                .ok_or_else(|| damaged(KIND, "a membership change without a member"))?
                .try_into()?,
        },
        KindPb::DeclaredTopology(DeclaredTopologyPb {
            now,
            declared_topology,
        }) => Command::DeclaredTopology {
            now: Timestamp(now),
            declared_topology: declared_topology
                .ok_or_else(|| damaged(KIND, "a topology without regions"))?
                .try_into()?,
        },
        KindPb::Level(LevelPb { now, level }) => Command::Level {
            now: Timestamp(now),
            level: wire::known_level(level)?,
        },
        KindPb::Write(write) => Command::Write {
            now: Timestamp(write.now),
            requests: wire::read_all(write.requests, TryInto::try_into)?,
        },
        KindPb::Remote(remote) => Command::Remote {
            now: Timestamp(remote.now),
            sender: ReplicaId(remote.sender),
            frames: remote.frames.into_iter().map(Into::into).collect(),
        },
        KindPb::Configure(message) => Command::Configure {
            collections: collections::from_pb(message)?,
        },
        KindPb::Upkeep(upkeep) => Command::Upkeep(upkeep.try_into()?),
        KindPb::Stable(vector) => Command::Stable {
            vector: vector.try_into()?,
        },
        KindPb::Trim(trim) => Command::Trim {
            before: Timestamp(trim.before),
            rows_max: trim.rows_max,
        },
        KindPb::Forget(forget) => Command::Forget {
            before: Timestamp(forget.before),
            keys_max: forget.keys_max,
        },
        KindPb::RolledBack(RolledBackPb { has, held }) => {
            Command::RolledBack(RolledBack { has, held })
        }
    })
}

impl From<&Request> for RequestPb {
    fn from(request: &Request) -> Self {
        let idempotency = request.idempotency.as_ref();
        RequestPb {
            intents: request.intents.iter().map(Into::into).collect(),
            generates_key: request.generates_key,
            is_away: request.is_away,
            keeps_stock: request.keeps_stock,
            deletes_expired: request.deletes_expired,
            allowance_mib: request.allowance.0,
            sibling_limit_mib: request.sibling_limit.0,
            resolver: request.resolver.clone(),
            derived: request.derived.as_deref().map(derived_to_pb),
            merged: request.merged.iter().map(Into::into).collect(),
            trace: request.trace.map(Into::into),
            idempotency: idempotency.map(IdempotencyKey::bytes).unwrap_or_default(),
        }
    }
}

impl TryFrom<RequestPb> for Request {
    type Error = StoreError;
    fn try_from(request: RequestPb) -> Result<Self, StoreError> {
        Ok(Request {
            intents: wire::read_all(request.intents, TryInto::try_into)?,
            trace: request.trace.and_then(Into::into),
            idempotency: idempotency_key(request.idempotency)?,
            resolver: request.resolver,
            derived: request
                .derived
                .as_deref()
                .map(derived_from_pb)
                .transpose()?,
            generates_key: request.generates_key,
            is_away: request.is_away,
            keeps_stock: request.keeps_stock,
            deletes_expired: request.deletes_expired,
            allowance: Allowance(request.allowance_mib),
            sibling_limit: SiblingLimit(request.sibling_limit_mib),
            merged: wire::read_all(request.merged, TryInto::try_into)?,
        })
    }
}

fn derived_to_pb(derived: &Derived) -> Box<pb::Idempotency> {
    Box::new(pb::Idempotency {
        key: Bytes::new(),
        request: Bytes::copy_from_slice(&derived.request.to_le_bytes()),
        count: derived.count,
        next: derived.next.as_ref().map(atoll_core::Key::bytes),
    })
}

fn derived_from_pb(derived: &pb::Idempotency) -> Result<Box<Derived>, BadRecord> {
    let request = derived.request[..].try_into();
    let next = derived.next.clone().map(atoll_core::Key::new).transpose();
    Ok(Box::new(Derived {
        request: u128::from_le_bytes(
            request.map_err(|_| damaged(KIND, "a hash that is not 16 bytes"))?,
        ),
        count: derived.count,
        next: next.map_err(|e| damaged(KIND, e))?,
    }))
}

fn idempotency_key(bytes: Bytes) -> Result<Option<IdempotencyKey>, BadRecord> {
    if bytes.is_empty() {
        return Ok(None);
    }
    let key = IdempotencyKey::new(bytes).map_err(|e| damaged(KIND, e))?;
    Ok(Some(key))
}

#[derive(Clone, PartialEq, Message)]
struct CommandPb {
    #[prost(oneof = "KindPb", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13")]
    kind: Option<KindPb>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum KindPb {
    #[prost(fixed64, tag = "1")]
    Announce(u64),
    #[prost(message, tag = "2")]
    Write(WritePb),
    #[prost(message, tag = "3")]
    Remote(RemotePb),
    #[prost(message, tag = "4")]
    Configure(CollectionsPb),
    #[prost(message, tag = "5")]
    Stable(pb::Vector),
    #[prost(message, tag = "6")]
    Trim(TrimPb),
    #[prost(message, tag = "7")]
    Forget(ForgetPb),
    #[prost(fixed64, tag = "8")]
    Join(u64),
    #[prost(message, tag = "9")]
    Member(MemberPb),
    #[prost(message, tag = "10")]
    DeclaredTopology(DeclaredTopologyPb),
    #[prost(message, tag = "11")]
    RolledBack(RolledBackPb),
    #[prost(message, tag = "12")]
    Level(LevelPb),
    #[prost(message, tag = "13")]
    Upkeep(upkeep::UpkeepPb),
}

#[derive(Clone, PartialEq, Message)]
struct LevelPb {
    #[prost(fixed64, tag = "1")]
    now: u64,
    #[prost(uint32, tag = "2")]
    level: u32,
}

#[derive(Clone, PartialEq, Message)]
struct MemberPb {
    #[prost(fixed64, tag = "1")]
    now: u64,
    #[prost(message, optional, tag = "2")]
    change: Option<pb::MemberChange>,
}

#[derive(Clone, PartialEq, Message)]
struct DeclaredTopologyPb {
    #[prost(fixed64, tag = "1")]
    now: u64,
    #[prost(message, optional, tag = "2")]
    declared_topology: Option<pb::DeclaredTopology>,
}

#[derive(Clone, PartialEq, Message)]
struct WritePb {
    #[prost(fixed64, tag = "1")]
    now: u64,
    #[prost(message, repeated, tag = "2")]
    requests: Vec<RequestPb>,
}

/// Field 2 was where it stands in a trace, as text.
#[derive(Clone, PartialEq, Message)]
struct RequestPb {
    #[prost(message, repeated, tag = "1")]
    intents: Vec<pb::Intent>,
    #[prost(bytes = "bytes", tag = "3")]
    idempotency: Bytes,
    #[prost(message, optional, tag = "4")]
    trace: Option<pb::TraceContext>,
    #[prost(bool, tag = "5")]
    generates_key: bool,
    #[prost(bool, tag = "6")]
    is_away: bool,
    #[prost(message, repeated, tag = "7")]
    merged: Vec<pb::Merged>,
    #[prost(message, optional, boxed, tag = "12")]
    derived: Option<Box<pb::Idempotency>>,
    #[prost(bool, tag = "13")]
    keeps_stock: bool,
    #[prost(bool, tag = "14")]
    deletes_expired: bool,
    #[prost(uint32, tag = "15")]
    allowance_mib: u32,
    #[prost(uint32, tag = "25")]
    sibling_limit_mib: u32,
    #[prost(message, optional, boxed, tag = "24")]
    resolver: Option<Box<Resolver>>,
}

#[derive(Clone, PartialEq, Message)]
struct RemotePb {
    #[prost(fixed64, tag = "1")]
    now: u64,
    #[prost(fixed64, tag = "2")]
    sender: u64,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    frames: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct TrimPb {
    #[prost(fixed64, tag = "1")]
    before: u64,
    #[prost(uint64, tag = "2")]
    rows_max: u64,
}

#[derive(Clone, PartialEq, Message)]
struct ForgetPb {
    #[prost(fixed64, tag = "1")]
    before: u64,
    #[prost(uint64, tag = "2")]
    keys_max: u64,
}

#[derive(Clone, PartialEq, Message)]
struct RolledBackPb {
    #[prost(uint64, tag = "1")]
    has: u64,
    #[prost(uint64, tag = "2")]
    held: u64,
}

#[cfg(test)]
mod tests;
