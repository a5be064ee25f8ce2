//! Where the log begins. Family `meta`, key `retained`; from level 3 on.

use bytes::Bytes;
use prost::Message;

use atoll_core::VersionVector;
use atoll_core::wire::pb;

use super::{BadRecord, vector};
use crate::engine::{Family, Read};
use crate::error::StoreError;

const KIND: &str = "retained";
pub(crate) const KEY: &[u8] = b"retained";

/// Where the log begins. What has left it is always a prefix in order of arrival.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Retained {
    /// The last arrival that has left.
    pub dropped: u64,
    /// The entries that have left.
    pub gone: VersionVector,
    /// In place of each origin's sequence, the time of the last of those.
    pub(crate) gone_times: VersionVector,
    /// The due list has no smaller key. Scans begin here, behind what was deleted.
    pub(crate) due_from: Bytes,
    /// The first arrival of level 3. Nothing leaves before it is stable: earlier levels quote no values.
    pub(crate) raised_at: u64,
    /// What the region had until then.
    pub(crate) before_raise: VersionVector,
    /// Set until that is prepared for a log that ends.
    pub backfill: Option<Backfill>,
    /// As [`atoll_core::awaited::Awaited::known`].
    pub known_to_removed: VersionVector,
    /// Set until the counters that were deleted before level 10 are on the due list.
    pub(crate) counter_scan: Option<CounterScan>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct CounterScan {
    /// The first entry of level 10.
    #[prost(message, required, tag = "1")]
    pub(crate) raised_by: pb::Dot,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) from: Bytes,
}

/// How far the walk over the records of earlier levels has come.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Backfill {
    #[prost(uint32, tag = "1")]
    pub(crate) step: u32,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) from: Bytes,
}

/// What the state says.
///
/// # Errors
/// When it cannot be read.
pub fn read(read: &dyn Read) -> Result<Retained, StoreError> {
    Ok(read
        .get(Family::Meta, KEY)?
        .map(decode)
        .transpose()?
        .unwrap_or_default())
}

pub(crate) fn encode(retained: &Retained) -> Vec<u8> {
    let Retained {
        dropped,
        gone,
        gone_times,
        due_from,
        raised_at,
        before_raise,
        backfill,
        known_to_removed,
        counter_scan,
    } = retained;
    super::encode(&RetainedPb {
        dropped: *dropped,
        gone: gone.into(),
        gone_times: gone_times.into(),
        due_from: due_from.clone(),
        raised_at: *raised_at,
        before_raise: before_raise.into(),
        backfill: backfill.clone(),
        counter_scan: counter_scan.clone(),
        known_to_removed: (!known_to_removed.is_empty()).then(|| known_to_removed.into()),
    })
}

pub(crate) fn decode(bytes: Bytes) -> Result<Retained, BadRecord> {
    let record: RetainedPb = super::decode(KIND, bytes)?;
    Ok(Retained {
        dropped: record.dropped,
        gone: vector(KIND, record.gone)?,
        gone_times: vector(KIND, record.gone_times)?,
        due_from: record.due_from,
        raised_at: record.raised_at,
        before_raise: vector(KIND, record.before_raise)?,
        backfill: record.backfill,
        counter_scan: record.counter_scan,
        known_to_removed: vector(KIND, record.known_to_removed.unwrap_or_default())?,
    })
}

#[derive(Clone, PartialEq, Message)]
struct RetainedPb {
    #[prost(uint64, tag = "1")]
    dropped: u64,
    #[prost(message, required, tag = "2")]
    gone: pb::Vector,
    #[prost(message, required, tag = "3")]
    gone_times: pb::Vector,
    #[prost(bytes = "bytes", tag = "4")]
    due_from: Bytes,
    #[prost(uint64, tag = "5")]
    raised_at: u64,
    #[prost(message, required, tag = "6")]
    before_raise: pb::Vector,
    #[prost(message, optional, tag = "7")]
    backfill: Option<Backfill>,
    #[prost(message, optional, tag = "8")]
    known_to_removed: Option<pb::Vector>,
    #[prost(message, optional, tag = "9")]
    counter_scan: Option<CounterScan>,
}
