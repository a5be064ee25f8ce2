//! The names and contents of an archive's objects. Field numbers are never reused.

use bytes::Bytes;
use prost::Message;
use serde::{Deserialize, Serialize};

use atoll_api::manifest::BackupName;
use atoll_core::wire::pb;
use atoll_store::copy::Head;

use crate::seal::hex;

/// Says whose archive it is. It is plain JSON, and written first.
pub(crate) const LABEL: &str = "archive.json";
/// The one object that is written again and again.
pub(crate) const LATEST: &str = "latest";
pub(crate) const CHUNKS: &str = "chunks";
pub(crate) const WHOLES: &str = "wholes";
pub(crate) const SEGMENTS: &str = "entries";
pub(crate) const POINTS: &str = "backups";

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
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Latest {
    #[prost(message, required, tag = "1")]
    pub(crate) first: WholeId,
    #[prost(uint64, tag = "2")]
    pub(crate) last_segment: u64,
    /// Its region had no other entries at this time.
    #[prost(uint64, tag = "3")]
    pub(crate) until_ms: u64,
}

/// Names a whole copy.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message)]
pub(crate) struct WholeId {
    /// The segment that follows it. The copy counts once that one names it.
    #[prost(uint64, tag = "1")]
    pub(crate) segment: u64,
    /// The greatest time of an entry in it.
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
}

/// A named backup: a whole copy, and the segments up to one.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Point {
    #[prost(uint64, tag = "1")]
    pub(crate) time_ms: u64,
    #[prost(message, required, tag = "2")]
    pub(crate) whole: WholeId,
    #[prost(uint64, tag = "3")]
    pub(crate) last_segment: u64,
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

pub(crate) fn point_name(name: &BackupName) -> String {
    format!("{POINTS}/{name}")
}

pub(crate) fn below<'a>(folder: &str, name: &'a str) -> Option<&'a str> {
    name.strip_prefix(folder)?.strip_prefix('/')
}
