//! What the two ends of a link say to each other, and how each message is laid out.
//!
//! Messages are Protocol Buffers inside [`crate::frame`]s. Field numbers and frame types are never reused.
//! Entries are carried as the bytes that their origin made, never decoded.

use bytes::Bytes;
use prost::Message;

pub use atoll_core::topology::Carries;
use atoll_core::wire::pb::Vector;
use atoll_core::{Level, RegionName, ReplicaId, StoreId, VersionVector};

use crate::ephemeral;
use crate::hearing::Row;
use crate::stamp::Stamp;

/// Version of the conversation, named in Hello and in every frame.
pub const LINK_VERSION: u8 = 1;
/// The newest `min_reader` that this build can read.
pub const READER: u32 = Level::NEWEST.0 as u32;

/// Who has what: replica → its durable vector.
pub type Matrix = Vec<(ReplicaId, VersionVector)>;

/// First frame of a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    /// The conversation's version, [`LINK_VERSION`].
    pub version: u32,
    /// The target's store.
    pub store: StoreId,
    /// The target region.
    pub region: RegionName,
    /// The target's replica id.
    pub replica: ReplicaId,
    /// All that the target has, or has scheduled to apply.
    pub vector: VersionVector,
    /// What it wants to be sent.
    pub carries: Carries,
    /// How many bytes of entries may be under way unconsumed.
    pub credit_bytes: u64,
    /// Origins not to send: another link brings them.
    pub pruned: Vec<ReplicaId>,
    /// Its last entry of each member; none from earlier versions.
    pub stamps: Vec<Stamp>,
    /// Whether it reads [records](crate::mux). Versions before 0.4.0 neither set nor read this.
    pub multiplexes: bool,
}

/// What a target has.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ack {
    /// Durable at the target.
    pub vector: VersionVector,
    /// Bytes of entries consumed since the link was opened.
    pub consumed_bytes: u64,
    /// What the target knows of others; may be empty.
    pub known: Matrix,
    /// Who hears whom, as far as the target knows; may be empty.
    pub hearing: Vec<Row>,
}

/// Entries that the target lacks and something waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Want {
    /// Whose entries.
    pub origin: ReplicaId,
    /// First sequence.
    pub from: u64,
    /// Last sequence.
    pub to: u64,
}

/// Start over from a vector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resume {
    /// All that the target has, or has scheduled to apply.
    pub vector: VersionVector,
    /// What it wants to be sent from now on.
    pub carries: Carries,
    /// Origins not to send: another link brings them.
    pub pruned: Vec<ReplicaId>,
}

/// A clock probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Ping {
    /// Chosen by the target.
    pub id: u64,
    /// The target's wall clock.
    pub sent_ms: u64,
    /// The id of the last pong that the target has received. Zero if none, and from versions before 0.4.0.
    pub last_pong: u64,
    /// The time between receiving that pong and sending this ping.
    pub held_ms: u64,
}

/// Target → source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Upstream {
    /// First.
    Hello(Hello),
    /// Progress.
    Ack(Ack),
    /// A question.
    Want(Want),
    /// Start over.
    Resume(Resume),
    /// Stop sending these origins; replaces the earlier list.
    Prune(Vec<ReplicaId>),
    /// Clock probe.
    Ping(Ping),
}

/// First frame of a source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Welcome {
    /// The source's store.
    pub store: StoreId,
    /// The source region.
    pub region: RegionName,
    /// The source's replica id.
    pub replica: ReplicaId,
    /// Of its own entries and the target's; none from earlier versions.
    pub stamps: Vec<Stamp>,
}

/// Entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// The least [`READER`] that can read them: the greatest level among their frames.
    pub min_reader: u32,
    /// How many.
    pub count: u32,
    /// Their frames, one after the other, as their origins made them.
    pub entries: Bytes,
}

/// The source's state.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Heartbeat {
    /// The source's wall clock.
    pub source_ms: u64,
    /// All that the source has applied.
    pub vector: VersionVector,
    /// What it knows of others.
    pub known: Matrix,
    /// Which replica id is which region.
    pub regions: Vec<(ReplicaId, RegionName)>,
    /// Who hears whom, as far as the source knows.
    pub hearing: Vec<Row>,
    /// Messages that are never stored.
    pub ephemeral: Vec<ephemeral::Message>,
}

/// The answer to a clock probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pong {
    /// The probe's.
    pub id: u64,
    /// The probe's.
    pub sent_ms: u64,
    /// The source's wall clock.
    pub source_ms: u64,
}

/// Source → target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Downstream {
    /// First.
    Welcome(Welcome),
    /// Entries.
    Batch(Batch),
    /// State.
    Heartbeat(Heartbeat),
    /// Clock answer.
    Pong(Pong),
    /// Messages that are never stored. Only for a target that [multiplexes](Hello::multiplexes).
    Ephemeral(Vec<ephemeral::Message>),
}

/// Protocol Buffers messages.
pub(crate) mod pb {
    use super::{Bytes, Message, Stamp, Vector};

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Known {
        #[prost(fixed64, tag = "1")]
        pub(crate) replica: u64,
        #[prost(message, optional, tag = "2")]
        pub(crate) vector: Option<Vector>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Region {
        #[prost(fixed64, tag = "1")]
        pub(crate) replica: u64,
        #[prost(string, tag = "2")]
        pub(crate) name: String,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Heard {
        #[prost(string, tag = "1")]
        pub(crate) region: String,
        #[prost(uint32, tag = "2")]
        pub(crate) carries: u32,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Row {
        #[prost(string, tag = "1")]
        pub(crate) region: String,
        #[prost(uint64, tag = "2")]
        pub(crate) beat: u64,
        #[prost(message, repeated, tag = "3")]
        pub(crate) hears: Vec<Heard>,
        #[prost(string, repeated, tag = "4")]
        pub(crate) silent: Vec<String>,
        #[prost(message, optional, tag = "5")]
        pub(crate) offer: Option<Offer>,
    }

    #[derive(Clone, Copy, PartialEq, Message)]
    pub(crate) struct Offer {
        #[prost(uint32, tag = "1")]
        pub(crate) level: u32,
        #[prost(uint64, tag = "2")]
        pub(crate) uptime_ms: u64,
        #[prost(uint64, tag = "3")]
        pub(crate) window_ms: u64,
        #[prost(bool, tag = "4")]
        pub(crate) is_new: bool,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Hello {
        #[prost(uint32, tag = "1")]
        pub(crate) version: u32,
        #[prost(fixed64, tag = "2")]
        pub(crate) store: u64,
        #[prost(string, tag = "3")]
        pub(crate) region: String,
        #[prost(fixed64, tag = "4")]
        pub(crate) replica: u64,
        #[prost(message, optional, tag = "5")]
        pub(crate) vector: Option<Vector>,
        #[prost(uint32, tag = "6")]
        pub(crate) carries: u32,
        #[prost(uint64, tag = "7")]
        pub(crate) credit_bytes: u64,
        #[prost(fixed64, repeated, tag = "8")]
        pub(crate) pruned: Vec<u64>,
        #[prost(message, repeated, tag = "9")]
        pub(crate) stamps: Vec<Stamp>,
        #[prost(bool, tag = "10")]
        pub(crate) multiplexes: bool,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Ack {
        #[prost(message, optional, tag = "1")]
        pub(crate) vector: Option<Vector>,
        #[prost(uint64, tag = "2")]
        pub(crate) consumed_bytes: u64,
        #[prost(message, repeated, tag = "3")]
        pub(crate) known: Vec<Known>,
        #[prost(message, repeated, tag = "4")]
        pub(crate) hearing: Vec<Row>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Want {
        #[prost(fixed64, tag = "1")]
        pub(crate) origin: u64,
        #[prost(uint64, tag = "2")]
        pub(crate) from: u64,
        #[prost(uint64, tag = "3")]
        pub(crate) to: u64,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Resume {
        #[prost(message, optional, tag = "1")]
        pub(crate) vector: Option<Vector>,
        #[prost(uint32, tag = "2")]
        pub(crate) carries: u32,
        #[prost(fixed64, repeated, tag = "3")]
        pub(crate) pruned: Vec<u64>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Prune {
        #[prost(fixed64, repeated, tag = "1")]
        pub(crate) origins: Vec<u64>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Ping {
        #[prost(uint64, tag = "1")]
        pub(crate) id: u64,
        #[prost(uint64, tag = "2")]
        pub(crate) sent_ms: u64,
        #[prost(uint64, tag = "3")]
        pub(crate) last_pong: u64,
        #[prost(uint64, tag = "4")]
        pub(crate) held_ms: u64,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Welcome {
        #[prost(fixed64, tag = "1")]
        pub(crate) store: u64,
        #[prost(string, tag = "2")]
        pub(crate) region: String,
        #[prost(fixed64, tag = "3")]
        pub(crate) replica: u64,
        #[prost(message, repeated, tag = "4")]
        pub(crate) stamps: Vec<Stamp>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Batch {
        #[prost(uint32, tag = "1")]
        pub(crate) min_reader: u32,
        #[prost(uint32, tag = "2")]
        pub(crate) codec: u32,
        #[prost(uint32, tag = "3")]
        pub(crate) count: u32,
        #[prost(uint32, tag = "4")]
        pub(crate) plain_bytes: u32,
        #[prost(bytes = "bytes", tag = "5")]
        pub(crate) entries: Bytes,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Heartbeat {
        #[prost(uint64, tag = "1")]
        pub(crate) source_ms: u64,
        #[prost(message, optional, tag = "2")]
        pub(crate) vector: Option<Vector>,
        #[prost(message, repeated, tag = "3")]
        pub(crate) known: Vec<Known>,
        #[prost(message, repeated, tag = "4")]
        pub(crate) regions: Vec<Region>,
        #[prost(message, repeated, tag = "5")]
        pub(crate) hearing: Vec<Row>,
        #[prost(message, repeated, tag = "6")]
        pub(crate) ephemeral: Vec<super::ephemeral::Message>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Ephemeral {
        #[prost(message, repeated, tag = "1")]
        pub(crate) messages: Vec<super::ephemeral::Message>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(crate) struct Pong {
        #[prost(uint64, tag = "1")]
        pub(crate) id: u64,
        #[prost(uint64, tag = "2")]
        pub(crate) sent_ms: u64,
        #[prost(uint64, tag = "3")]
        pub(crate) source_ms: u64,
    }
}
