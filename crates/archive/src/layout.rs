//! The names and contents of an archive's objects. Field numbers are never reused.

use bytes::Bytes;
use prost::Message;
use serde::{Deserialize, Serialize};

use atoll_api::manifest::BackupName;
use atoll_core::ReplicaId;
use atoll_core::wire::pb;
use atoll_store::copy::Head;

use crate::coverage::Coverage;
use crate::seal::hex;

/// Says whose archive it is. It is plain JSON, and written first.
pub(crate) const LABEL: &str = "archive.json";
/// The one object that is written again and again.
pub(crate) const LATEST: &str = "latest";
pub(crate) const CHUNKS: &str = "chunks";
pub(crate) const WHOLES: &str = "wholes";
pub(crate) const SEGMENTS: &str = "entries";
pub(crate) const POINTS: &str = "backups";
pub(crate) const RESTORES: &str = "restores";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Label {
    pub(crate) format: u8,
    pub(crate) store: String,
    pub(crate) store_id: String,
    /// The replica id of the region that began it: two stores may have one id.
    pub(crate) founder: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) key_check: Option<String>,
}

/// Where the chain of segments begins and ends, so that one which is missing at either end is noticed.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Latest {
    #[prost(message, required, tag = "1")]
    pub(crate) first: WholeId,
    #[prost(uint64, tag = "2")]
    pub(crate) last_segment: u64,
    /// Its region had no other entries at this time.
    #[prost(uint64, tag = "3")]
    pub(crate) until_ms: u64,
    #[prost(message, required, tag = "4")]
    pub(crate) coverage: Coverage,
    /// The region that has written it.
    #[prost(string, tag = "5")]
    pub(crate) region: String,
    /// The last that was found.
    #[prost(message, optional, tag = "6")]
    pub(crate) damage: Option<Damage>,
    /// When all objects were last read, or when the archive began.
    #[prost(uint64, tag = "7")]
    pub(crate) verified_ms: u64,
}

/// Objects were missing or damaged.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Damage {
    #[prost(uint64, tag = "1")]
    pub(crate) found_ms: u64,
    #[prost(string, tag = "2")]
    pub(crate) what: String,
}

/// Names a whole copy.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message)]
pub(crate) struct WholeId {
    /// The segment that follows its checkpoint. The copy counts once a segment names it.
    #[prost(uint64, tag = "1")]
    pub(crate) segment: u64,
    /// The earliest moment that it can be the beginning of.
    #[prost(uint64, tag = "2")]
    pub(crate) time_ms: u64,
    /// Its checkpoint's random number.
    #[prost(fixed64, tag = "3")]
    pub(crate) checkpoint: u64,
}

/// The manifest of a whole copy.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Whole {
    #[prost(message, required, tag = "1")]
    pub(crate) head: Head,
    #[prost(message, required, tag = "2")]
    pub(crate) vector: pb::Vector,
    /// Their digests, in order.
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(crate) chunks: Vec<Bytes>,
    /// The first segment that names it; absent where that is the one which follows its checkpoint.
    #[prost(uint64, optional, tag = "4")]
    pub(crate) named_in: Option<u64>,
}

/// Entries in an order of arrival. Each segment goes on where the one before it ends, unless a whole copy lies between.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Segment {
    #[prost(message, required, tag = "1")]
    pub(crate) from: pb::Vector,
    #[prost(message, required, tag = "2")]
    pub(crate) to: pb::Vector,
    /// The last whole copy.
    #[prost(message, required, tag = "3")]
    pub(crate) whole: WholeId,
    /// Bytes of that copy's records.
    #[prost(uint64, tag = "4")]
    pub(crate) whole_bytes: u64,
    /// Bytes of all entries since.
    #[prost(uint64, tag = "5")]
    pub(crate) bytes_since: u64,
    /// At this time its region had no other entries than those so far; 0 when it had. Beside a whole copy: those before it.
    #[prost(uint64, tag = "6")]
    pub(crate) until_ms: u64,
    /// Every entry of a later segment has seen this.
    #[prost(message, required, tag = "7")]
    pub(crate) stable: pb::Vector,
    /// As [`atoll_store::restore::declared`].
    #[prost(bytes = "bytes", tag = "8")]
    pub(crate) collections: Bytes,
    /// One after the other.
    #[prost(bytes = "bytes", tag = "9")]
    pub(crate) frames: Bytes,
    /// Of this segment and those before it.
    #[prost(message, required, tag = "10")]
    pub(crate) coverage: Coverage,
    /// The replica id that has written it.
    #[prost(fixed64, optional, tag = "11")]
    pub(crate) writer: Option<u64>,
    /// A time by which all its entries were written, whatever their own times say.
    #[prost(uint64, optional, tag = "12")]
    pub(crate) written_ms: Option<u64>,
    /// Whether it goes on from its whole copy alone, and not from the segment before it.
    #[prost(bool, tag = "13")]
    pub(crate) begins_anew: bool,
}

impl Segment {
    /// Decoded fields share their object's buffer. Readers keep `collections`, which must not keep the entries in memory.
    pub(crate) fn detached(self) -> Segment {
        Segment {
            collections: Bytes::copy_from_slice(&self.collections),
            ..self
        }
    }
}

/// A named backup: a whole copy, and the segments up to one.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Point {
    #[prost(uint64, tag = "1")]
    pub(crate) time_ms: u64,
    #[prost(message, required, tag = "2")]
    pub(crate) whole: WholeId,
    #[prost(uint64, tag = "3")]
    pub(crate) last_segment: u64,
    /// The regions that were not heard up to its time.
    #[prost(string, repeated, tag = "4")]
    pub(crate) lacks: Vec<String>,
}

impl Latest {
    /// The last moment that has the writes of all members, unless it is in a gap.
    pub(crate) fn complete_ms(&self) -> u64 {
        let all_until_ms = self.coverage.all_until_ms();
        all_until_ms.map_or(self.until_ms, |all| all.min(self.until_ms))
    }

    /// Whether the whole copy of a named backup is still in the archive.
    pub(crate) fn has(&self, point: &Point) -> bool {
        point.whole.segment >= self.first.segment
    }

    /// The regions of which a named backup lacks writes. A region may have returned some since.
    pub(crate) fn lacks(&self, point: &Point) -> Vec<String> {
        let at_ms = point.time_ms.max(point.whole.time_ms);
        self.coverage.with_gaps_at(at_ms, point.lacks.iter())
    }
}

impl WholeId {
    pub(crate) fn name(self) -> String {
        format!(
            "{WHOLES}/{:012}-{}-{}",
            self.segment, self.time_ms, self.checkpoint
        )
    }

    pub(crate) fn of_name(name: &str) -> Option<WholeId> {
        let mut numbers = below(WHOLES, name)?
            .split('-')
            .map(|number| number.parse().ok());
        Some(WholeId {
            segment: numbers.next()??,
            time_ms: numbers.next()??,
            checkpoint: numbers.next()??,
        })
    }
}

pub(crate) fn chunk_name(digest: &[u8]) -> String {
    format!(
        "{CHUNKS}/{}/{}",
        hex(digest.get(..1).unwrap_or_default()),
        hex(digest)
    )
}

pub(crate) fn segment_name(number: u64) -> String {
    format!("{SEGMENTS}/{number:012}")
}

pub(crate) fn segment_number(name: &str) -> Option<u64> {
    below(SEGMENTS, name)?.parse().ok()
}

pub(crate) fn probe_name(replica: ReplicaId) -> String {
    format!("probes/{replica}")
}

pub(crate) fn point_name(name: &BackupName) -> String {
    format!("{POINTS}/{name}")
}

pub(crate) fn below<'a>(folder: &str, name: &'a str) -> Option<&'a str> {
    name.strip_prefix(folder)?.strip_prefix('/')
}
