//! The bytes of entries and intents, as logged and shipped.
//!
//! An entry is a Protocol Buffers message in a frame: magic `At`, format version (1 byte), codec (1 byte,
//! 0 = plain), length (4, little-endian), CRC32C of the message (4), message. A relay forwards the frame as
//! it came; it never decodes and encodes again, so fields of newer versions survive.

use std::mem::take;

use bytes::{Buf, BufMut, Bytes};
use prost::Message;

use crate::entry::{Entry, Operation, SlotWrite};
use crate::extent;
use crate::hlc::Timestamp;
use crate::idempotency::{Idempotency, IdempotencyKey};
use crate::ids::{CollectionName, Dot, Key, ReplicaId};
use crate::level::Level;
use crate::trace::{TraceContext, halves};
use crate::version_vector::VersionVector;

mod actions;
mod agreement;
mod changes;
mod frame;
mod intents;
mod lineage;
pub mod membership;
mod merging;
mod packed;
mod returning;
mod rules;
mod writes;

pub use actions::{EncodedBatch, EncodedTransfer};
pub use frame::EntryFrame;
pub(crate) use packed::EncodedWrites;
pub use packed::SlotWrites;
pub use returning::{Times, decode_stamp, decode_times};

/// The newest format version of entry frames. A frame's version is its entry's level.
pub const ENTRY_VERSION: u8 = Level::NEWEST.0;
/// Bytes before the message.
pub const FRAME_HEADER_BYTES: usize = 12;
const MAGIC: [u8; 2] = *b"At";
/// Of [`pb::Entry::operations`].
const OPERATIONS_TAG: u32 = 5;
/// From this size of its operations, an entry keeps its writes [packed](SlotWrites).
const PACKED_ENTRY_BYTES: usize = 256 << 10;

/// Bytes that are not an entry of a known version. Named so that a link can stop at it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadFrame {
    /// Fewer bytes than the header says.
    #[error("a truncated entry: {given} of {needed} bytes")]
    Cut {
        /// Bytes there.
        given: usize,
        /// Bytes needed.
        needed: usize,
    },
    /// Another magic.
    #[error("bytes that are not an entry")]
    NotAnEntry,
    /// A newer format.
    #[error(
        "an entry of format version {0}, but this node supports version {ENTRY_VERSION}: upgrade this node"
    )]
    UnknownVersion(u8),
    /// A codec that is not known.
    #[error("an entry of unknown codec {0}: upgrade this node")]
    UnknownCodec(u8),
    /// The checksum does not fit.
    #[error("an entry with a checksum mismatch: the entry was corrupted on disk or in transit")]
    Checksum,
    /// A time that no clock shows.
    #[error(
        "an entry with the impossible timestamp {0}: its writer is faulty or forged the time. Identify the region that \
         serves the entry, and rebuild that region"
    )]
    BeyondClocks(Timestamp),
    /// The message says something impossible.
    #[error("an entry that cannot be read: {0}")]
    Malformed(String),
}

/// An entry's frame.
#[must_use]
pub fn encode_entry(entry: &Entry) -> Bytes {
    let mut rest = without_operations(entry);
    let header = pb::EntryHeader {
        replica: take(&mut rest.replica),
        seq: take(&mut rest.seq),
        time: take(&mut rest.time),
        dependencies: rest.dependencies.take(),
    };
    let operations: usize = entry.operations.iter().map(estimated_bytes).sum();
    let mut out = Vec::with_capacity(
        FRAME_HEADER_BYTES + header.encoded_len() + operations + rest.encoded_len(),
    );
    out.put_slice(&MAGIC);
    out.put_u8(entry.level.0);
    out.put_bytes(0, FRAME_HEADER_BYTES - out.len());
    header.encode(&mut out).expect("a Vec grows");
    // One by one: the messages of all would take as much memory as the entry.
    for operation in &entry.operations {
        encode_operation(operation, &mut out);
    }
    rest.encode(&mut out).expect("a Vec grows");
    let length =
        u32::try_from(out.len() - FRAME_HEADER_BYTES).expect("an entry is far below 4 GiB");
    out[4..8].copy_from_slice(&length.to_le_bytes());
    let sum = crc32c::crc32c(&out[FRAME_HEADER_BYTES..]);
    out[8..FRAME_HEADER_BYTES].copy_from_slice(&sum.to_le_bytes());
    out.into_boxed_slice().into()
}

fn estimated_bytes(operation: &Operation) -> usize {
    match operation.writes.packed_bytes() {
        Some(writes) => 16 + writes.len() + without_writes(operation).encoded_len(),
        None => extent::size(operation),
    }
}

fn encode_operation(operation: &Operation, out: &mut Vec<u8>) {
    let Some(writes) = operation.writes.packed_bytes() else {
        prost::encoding::message::encode(OPERATIONS_TAG, &pb::Operation::from(operation), out);
        return;
    };
    let mut before = without_writes(operation);
    let after = pb::Operation {
        lineage: before.lineage.take(),
        expires: before.expires.take(),
        merging: before.merging.take(),
        ..pb::Operation::default()
    };
    let length = before.encoded_len() + writes.len() + after.encoded_len();
    prost::encoding::encode_key(
        OPERATIONS_TAG,
        prost::encoding::WireType::LengthDelimited,
        out,
    );
    prost::encoding::encode_varint(length as u64, out);
    before.encode(out).expect("a Vec grows");
    out.extend_from_slice(writes);
    after.encode(out).expect("a Vec grows");
}

fn decode_packed(bytes: Bytes) -> Result<Operation, BadFrame> {
    match SlotWrites::split(&bytes) {
        Some((writes, others)) => Ok(Operation {
            writes,
            ..Operation::try_from(others)?
        }),
        None => decode_operation(bytes),
    }
}

fn decode_operation(bytes: Bytes) -> Result<Operation, BadFrame> {
    pb::Operation::decode(bytes).map_err(malformed)?.try_into()
}

/// Splits the first frame off `bytes` and checks it, without decoding the message.
///
/// # Errors
/// [`BadFrame`]; `bytes` is unchanged then.
pub fn split_frame(bytes: &mut Bytes) -> Result<Bytes, BadFrame> {
    let cut = |needed| BadFrame::Cut {
        given: bytes.len(),
        needed,
    };
    if bytes.len() < FRAME_HEADER_BYTES {
        return Err(cut(FRAME_HEADER_BYTES));
    }
    let mut header = &bytes[..FRAME_HEADER_BYTES];
    if header[..2] != MAGIC {
        return Err(BadFrame::NotAnEntry);
    }
    header.advance(2);
    let version = header.get_u8();
    if Level::known(version.into()).is_none() {
        return Err(BadFrame::UnknownVersion(version));
    }
    let codec = header.get_u8();
    if codec != 0 {
        return Err(BadFrame::UnknownCodec(codec));
    }
    let needed = FRAME_HEADER_BYTES + header.get_u32_le() as usize;
    let sum = header.get_u32_le();
    if bytes.len() < needed {
        return Err(cut(needed));
    }
    if crc32c::crc32c(&bytes[FRAME_HEADER_BYTES..needed]) != sum {
        return Err(BadFrame::Checksum);
    }
    Ok(bytes.split_to(needed))
}

/// Reads the entry in a whole frame.
///
/// # Errors
/// [`BadFrame`].
pub fn decode_entry(frame: &Bytes) -> Result<Entry, BadFrame> {
    let mut rest = frame.clone();
    let frame = split_frame(&mut rest)?;
    if !rest.is_empty() {
        return Err(BadFrame::Malformed("bytes after the entry".into()));
    }
    decode_checked(&frame, true)
}

/// As [`decode_entry`], of a frame that [`split_frame`] has split off.
fn decode_checked(frame: &Bytes, keeps_operations: bool) -> Result<Entry, BadFrame> {
    let message = frame.slice(FRAME_HEADER_BYTES..);
    let mut message = pb::Entry::decode(message).map_err(malformed)?;
    if !keeps_operations {
        let mut operations = message.operations.drain(..);
        operations.try_for_each(|bytes| decode_packed(bytes).map(drop))?;
    }
    let entry = Entry::try_from(message)?;
    // The checksum covers the message alone.
    if entry.level != frame_level(frame) {
        return Err(malformed(
            "the feature level does not match the frame version",
        ));
    }
    Ok(entry)
}

/// The level that it takes to read a frame.
#[must_use]
pub fn frame_level(frame: &[u8]) -> Level {
    frame.get(MAGIC.len()).copied().map_or(Level::FIRST, Level)
}

/// Reads only an entry's dot, time and dependencies: what a waiting room needs.
///
/// # Errors
/// [`BadFrame`].
pub fn decode_header(frame: &Bytes) -> Result<(Dot, Timestamp, VersionVector), BadFrame> {
    let message = frame.slice(FRAME_HEADER_BYTES.min(frame.len())..);
    let header =
        pb::EntryHeader::decode(message).map_err(|e| BadFrame::Malformed(e.to_string()))?;
    let dot = Dot {
        replica: ReplicaId(header.replica),
        seq: header.seq,
    };
    let dependencies = header
        .dependencies
        .map(VersionVector::try_from)
        .transpose()?;
    Ok((
        dot,
        Timestamp(header.time),
        dependencies.unwrap_or_default(),
    ))
}

/// The next of several frames, one after the other, which have been checked before or are ours.
#[must_use]
pub fn next_frame(frames: &mut Bytes) -> Option<Bytes> {
    let length = frames.get(4..8)?.try_into().map(u32::from_le_bytes).ok()?;
    let whole = FRAME_HEADER_BYTES.checked_add(usize::try_from(length).ok()?)?;
    (whole <= frames.len()).then(|| frames.split_to(whole))
}

/// What is told of an entry to those who watch: whose it is, when it was written, by which trace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    /// Who wrote it.
    pub replica: ReplicaId,
    /// When.
    pub time: Timestamp,
    /// As in [`Entry`].
    pub trace: Option<TraceContext>,
}

/// Reads only that of an entry.
///
/// # Errors
/// [`BadFrame`].
pub fn decode_origin(frame: &Bytes) -> Result<Origin, BadFrame> {
    let message = frame.slice(FRAME_HEADER_BYTES.min(frame.len())..);
    let origin =
        pb::EntryOrigin::decode(message).map_err(|e| BadFrame::Malformed(e.to_string()))?;
    Ok(Origin {
        replica: ReplicaId(origin.replica),
        time: Timestamp(origin.time),
        trace: origin.trace.and_then(Into::into),
    })
}

/// Protocol Buffers messages. Field numbers are never reused.
pub mod pb {
    use prost::Message;
    use prost::bytes::Bytes;

    pub use super::agreement::pb::*;
    pub use super::intents::pb::*;
    pub use super::lineage::pb::*;
    pub use super::membership::{
        DeclaredTopology, DeclaredTopologyLink, LinkedRegion, MemberChange,
    };
    pub use super::merging::pb::*;
    pub use super::returning::pb::*;
    pub use super::rules::pb::*;
    pub use super::writes::pb::*;

    /// A version vector: two lists of equal length.
    #[derive(Clone, PartialEq, Eq, Message)]
    pub struct Vector {
        /// Replica ids, ascending.
        #[prost(fixed64, repeated, tag = "1")]
        pub replicas: Vec<u64>,
        /// Sequences.
        #[prost(uint64, repeated, tag = "2")]
        pub seqs: Vec<u64>,
    }

    /// An entry without its operations.
    #[derive(Clone, PartialEq, Message)]
    pub struct EntryHeader {
        /// Origin.
        #[prost(fixed64, tag = "1")]
        pub replica: u64,
        /// Sequence.
        #[prost(uint64, tag = "2")]
        pub seq: u64,
        /// HLC.
        #[prost(fixed64, tag = "3")]
        pub time: u64,
        /// Dependencies.
        #[prost(message, optional, tag = "4")]
        pub dependencies: Option<Vector>,
    }

    /// An entry, as far as those who watch are told of it.
    #[derive(Clone, PartialEq, Message)]
    pub struct EntryOrigin {
        /// Origin.
        #[prost(fixed64, tag = "1")]
        pub replica: u64,
        /// HLC.
        #[prost(fixed64, tag = "3")]
        pub time: u64,
        /// The span of its request.
        #[prost(message, optional, tag = "11")]
        pub trace: Option<TraceContext>,
    }

    /// A span of a trace that is kept.
    #[derive(Clone, Copy, PartialEq, Message)]
    pub struct TraceContext {
        /// The first half of the trace's id.
        #[prost(fixed64, tag = "1")]
        pub trace_high: u64,
        /// The second one.
        #[prost(fixed64, tag = "2")]
        pub trace_low: u64,
        /// The span's id; 0 when it is the second half of the trace's, as with spans that traces begin with here.
        #[prost(fixed64, tag = "3")]
        pub span: u64,
    }

    /// An entry. Field 6 was where its request stands in a trace, as text.
    #[derive(Clone, PartialEq, Message)]
    pub struct Entry {
        /// Origin.
        #[prost(fixed64, tag = "1")]
        pub replica: u64,
        /// Sequence.
        #[prost(uint64, tag = "2")]
        pub seq: u64,
        /// HLC.
        #[prost(fixed64, tag = "3")]
        pub time: u64,
        /// Dependencies.
        #[prost(message, optional, tag = "4")]
        pub dependencies: Option<Vector>,
        /// Each an [`Operation`], decoded one by one.
        #[prost(bytes = "bytes", repeated, tag = "5")]
        pub operations: Vec<Bytes>,
        /// Name of the region that this replica id is an incarnation of; empty but in first entries.
        #[prost(string, tag = "7")]
        pub announces: String,
        /// The request's idempotency key.
        #[prost(message, optional, tag = "8")]
        pub idempotency: Option<Idempotency>,
        /// A membership change.
        #[prost(message, optional, tag = "9")]
        pub member: Option<MemberChange>,
        /// A topology declared anew.
        #[prost(message, optional, tag = "10")]
        pub declared_topology: Option<DeclaredTopology>,
        /// The span of its request.
        #[prost(message, optional, tag = "11")]
        pub trace: Option<TraceContext>,
        /// Its level; absent at the first.
        #[prost(uint32, optional, tag = "12")]
        pub level: Option<u32>,
        /// Its region's clock, where the HLC is ahead of it.
        #[prost(fixed64, optional, tag = "13")]
        pub written: Option<u64>,
        /// Values for the ledger.
        #[prost(message, repeated, tag = "14")]
        pub quotes: Vec<Quote>,
        /// The entry that it brings back.
        #[prost(message, optional, tag = "15")]
        pub returns: Option<Returned>,
        /// The homes that its region goes by.
        #[prost(message, optional, boxed, tag = "16")]
        pub declares: Option<Box<Declaration>>,
        /// The store chose its key.
        #[prost(message, optional, boxed, tag = "17")]
        pub generated: Option<Box<Generated>>,
        /// The collection that it drops.
        #[prost(message, optional, boxed, tag = "18")]
        pub drops: Option<Box<Dropping>>,
        /// What it says to the agreement.
        #[prost(message, optional, boxed, tag = "19")]
        pub agrees: Option<Box<Statement>>,
        /// The collections that its origin has repaired.
        #[prost(string, repeated, tag = "30")]
        pub repairs: Vec<String>,
        /// Set if it resolves a conflict on request.
        #[prost(message, optional, boxed, tag = "24")]
        pub resolver: Option<Box<crate::resolver::Resolver>>,
    }

    /// The request that an entry was made of.
    #[derive(Clone, PartialEq, Message)]
    pub struct Idempotency {
        /// Key.
        #[prost(bytes = "bytes", tag = "1")]
        pub key: Bytes,
        /// Hash of the request, 16 bytes little-endian.
        #[prost(bytes = "bytes", tag = "2")]
        pub request: Bytes,
        /// The value of a Counter that it was answered with.
        #[prost(sint64, optional, tag = "3")]
        pub count: Option<i64>,
        /// Where the next page of a delete by prefix starts.
        #[prost(bytes = "bytes", optional, tag = "4")]
        pub next: Option<Bytes>,
    }

    /// An operation.
    #[derive(Clone, PartialEq, Message)]
    pub struct Operation {
        /// Collection name.
        #[prost(string, tag = "1")]
        pub collection: String,
        /// Key.
        #[prost(bytes = "bytes", tag = "2")]
        pub key: Bytes,
        /// Narrowed context.
        #[prost(message, optional, tag = "3")]
        pub context: Option<Vector>,
        /// Slot writes.
        #[prost(message, repeated, tag = "4")]
        pub writes: Vec<SlotWrite>,
        /// What its region knew of the Document.
        #[prost(message, optional, boxed, tag = "5")]
        pub lineage: Option<Box<Lineage>>,
        /// When the key expires.
        #[prost(uint64, optional, tag = "6")]
        pub expires: Option<u64>,
        /// How it merges.
        #[prost(message, optional, tag = "15")]
        pub merging: Option<Merging>,
    }
}

fn malformed(what: impl std::fmt::Display) -> BadFrame {
    BadFrame::Malformed(what.to_string())
}

/// What `read` makes of each message, in a list of just that size. `collect` would make room for four where there
/// mostly is one, or reallocate.
///
/// # Errors
/// The first of `read`.
pub fn read_all<M, T, E>(messages: Vec<M>, read: impl Fn(M) -> Result<T, E>) -> Result<Vec<T>, E> {
    let mut all = Vec::with_capacity(messages.len());
    for message in messages {
        all.push(read(message)?);
    }
    Ok(all)
}

/// The level of that number.
///
/// # Errors
/// When this program does not know it.
pub fn known_level(number: u32) -> Result<Level, BadFrame> {
    Level::known(number)
        .ok_or_else(|| malformed(format!("unknown feature level {number}: upgrade this node")))
}

impl From<&VersionVector> for pb::Vector {
    fn from(vector: &VersionVector) -> Self {
        let (replicas, seqs) = vector.iter().map(|(r, seq)| (r.0, seq)).unzip();
        pb::Vector { replicas, seqs }
    }
}

impl TryFrom<pb::Vector> for VersionVector {
    type Error = BadFrame;
    fn try_from(vector: pb::Vector) -> Result<Self, BadFrame> {
        if vector.replicas.len() != vector.seqs.len() {
            return Err(malformed("a version vector has mismatched lengths"));
        }
        Ok(vector
            .replicas
            .into_iter()
            .map(ReplicaId)
            .zip(vector.seqs)
            .collect())
    }
}

fn without_operations(entry: &Entry) -> pb::Entry {
    let Entry {
        dot,
        time,
        written,
        level,
        dependencies,
        operations: _,
        trace,
        announces,
        member,
        declared_topology,
        idempotency,
        quotes,
        returns,
        declares,
        generated,
        drops,
        agrees,
        repairs,
        resolver,
    } = entry;
    pb::Entry {
        replica: dot.replica.0,
        seq: dot.seq,
        time: time.0,
        written: written.map(|time| time.0),
        level: (*level > Level::FIRST).then_some(level.0.into()),
        dependencies: Some(dependencies.into()),
        operations: Vec::new(),
        trace: trace.map(Into::into),
        announces: announces
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default(),
        member: member.as_ref().map(Into::into),
        declared_topology: declared_topology.as_ref().map(Into::into),
        idempotency: idempotency.as_ref().map(Into::into),
        quotes: quotes.iter().map(Into::into).collect(),
        returns: returns.map(Into::into),
        declares: declares
            .as_deref()
            .map(|declares| Box::new(declares.into())),
        generated: generated
            .as_deref()
            .map(|generated| Box::new(generated.into())),
        drops: drops.as_deref().map(|drops| Box::new(drops.into())),
        agrees: agrees.as_deref().map(|agrees| Box::new(agrees.into())),
        repairs: repairs.iter().map(ToString::to_string).collect(),
        resolver: resolver.clone(),
    }
}

impl From<TraceContext> for pb::TraceContext {
    fn from(TraceContext { trace, span }: TraceContext) -> Self {
        let [trace_high, trace_low] = halves(trace);
        pb::TraceContext {
            trace_high,
            trace_low,
            span: if span == trace_low { 0 } else { span },
        }
    }
}

impl From<pb::TraceContext> for Option<TraceContext> {
    fn from(context: pb::TraceContext) -> Self {
        let pb::TraceContext {
            trace_high,
            trace_low,
            span,
        } = context;
        let trace = u128::from(trace_high) << 64 | u128::from(trace_low);
        TraceContext::new(trace, if span == 0 { trace_low } else { span })
    }
}

impl From<&Idempotency> for pb::Idempotency {
    fn from(idempotency: &Idempotency) -> Self {
        let Idempotency {
            key,
            request,
            count,
            next,
        } = idempotency;
        pb::Idempotency {
            key: key.bytes(),
            request: Bytes::copy_from_slice(&request.to_le_bytes()),
            count: *count,
            next: next.as_ref().map(crate::Key::bytes),
        }
    }
}

impl TryFrom<pb::Idempotency> for Idempotency {
    type Error = BadFrame;
    fn try_from(idempotency: pb::Idempotency) -> Result<Self, BadFrame> {
        let request = idempotency.request[..].try_into();
        Ok(Idempotency {
            key: IdempotencyKey::new(idempotency.key).map_err(malformed)?,
            count: idempotency.count,
            next: idempotency
                .next
                .map(crate::Key::new)
                .transpose()
                .map_err(malformed)?,
            request: request
                .map(u128::from_le_bytes)
                .map_err(|_| malformed("a request's hash is not 16 bytes"))?,
        })
    }
}

impl TryFrom<pb::Entry> for Entry {
    type Error = BadFrame;
    fn try_from(entry: pb::Entry) -> Result<Self, BadFrame> {
        let pb::Entry {
            replica,
            seq,
            time,
            written,
            level,
            dependencies,
            operations,
            trace,
            announces,
            member,
            declared_topology,
            idempotency,
            quotes,
            returns,
            declares,
            generated,
            drops,
            agrees,
            repairs,
            resolver,
        } = entry;
        let time = Timestamp(time);
        if time > Timestamp::LATEST {
            return Err(BadFrame::BeyondClocks(time));
        }
        let dot = Dot {
            replica: ReplicaId(replica),
            seq,
        };
        let dependencies = dependencies
            .map(VersionVector::try_from)
            .transpose()?
            .unwrap_or_default();
        if seq == 0 || dependencies.get(dot.replica) != seq - 1 {
            return Err(malformed(format!(
                "{dot} does not follow its own dependencies"
            )));
        }
        let announces = match announces.as_str() {
            "" => None,
            name => Some(name.parse().map_err(malformed)?),
        };
        let operations =
            match operations.iter().map(Bytes::len).sum::<usize>() >= PACKED_ENTRY_BYTES {
                true => read_all(operations, decode_packed)?,
                false => read_all(operations, decode_operation)?,
            };
        Ok(Entry {
            dot,
            time,
            written: written.map(Timestamp),
            level: level.map_or(Ok(Level::FIRST), known_level)?,
            dependencies,
            operations,
            trace: trace.and_then(Into::into),
            announces,
            member: member.map(TryInto::try_into).transpose()?,
            declared_topology: declared_topology.map(TryInto::try_into).transpose()?,
            idempotency: idempotency.map(TryInto::try_into).transpose()?,
            quotes: quotes.into_iter().map(Into::into).collect(),
            returns: returns.map(TryInto::try_into).transpose()?,
            declares: declares
                .map(|declares| (*declares).try_into().map(Box::new))
                .transpose()?,
            generated: generated.map(|generated| Box::new((*generated).into())),
            drops: drops
                .map(|drops| (*drops).try_into().map(Box::new))
                .transpose()?,
            resolver,
            agrees: agrees
                .map(|agrees| (*agrees).try_into().map(Box::new))
                .transpose()?,
            repairs: repairs
                .iter()
                .map(|name| CollectionName::stored(name).map_err(malformed))
                .collect::<Result<_, _>>()?,
        })
    }
}

impl From<&Operation> for pb::Operation {
    fn from(operation: &Operation) -> Self {
        let mut message = without_writes(operation);
        message.writes = operation.writes.iter().map(Into::into).collect();
        message
    }
}

fn without_writes(operation: &Operation) -> pb::Operation {
    let Operation {
        collection,
        key,
        context,
        lineage,
        expires,
        merging,
        writes: _,
    } = operation;
    pb::Operation {
        collection: collection.as_str().to_owned(),
        key: key.bytes(),
        context: context.as_ref().map(Into::into),
        lineage: lineage.as_ref().map(Into::into),
        expires: *expires,
        merging: merging.clone().into(),
        writes: Vec::new(),
    }
}

impl TryFrom<pb::Operation> for Operation {
    type Error = BadFrame;
    fn try_from(operation: pb::Operation) -> Result<Self, BadFrame> {
        let pb::Operation {
            collection,
            key,
            context,
            lineage,
            expires,
            merging,
            writes,
        } = operation;
        Ok(Operation {
            collection: CollectionName::stored(&collection).map_err(malformed)?,
            key: Key::new(key).map_err(malformed)?,
            context: context.map(TryInto::try_into).transpose()?,
            lineage: lineage.map(|lineage| lineage.read()),
            expires,
            merging: merging.unwrap_or_default().into(),
            writes: read_all(writes, SlotWrite::try_from)?.into(),
        })
    }
}
