//! The bytes of what level 3 adds to an entry: quotes, and the entry that it returns.

use prost::Message;

use super::{BadFrame, FRAME_HEADER_BYTES, known_level, malformed};
use crate::entry::Quote;
use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::returning::Returned;
use crate::state::ConflictId;
use crate::trace::halves;

/// The messages.
pub(super) mod pb {
    use prost::Message;

    /// A value for the ledger.
    #[derive(Clone, PartialEq, Message)]
    pub struct Quote {
        /// The first half of the conflict's id.
        #[prost(fixed64, tag = "1")]
        pub high: u64,
        /// The second one.
        #[prost(fixed64, tag = "2")]
        pub low: u64,
        /// The value.
        #[prost(message, required, tag = "3")]
        pub value: crate::wire::pb::Value,
    }

    /// An entry that is brought back.
    #[derive(Clone, Copy, PartialEq, Message)]
    pub struct Returned {
        /// Origin.
        #[prost(fixed64, tag = "1")]
        pub replica: u64,
        /// Sequence.
        #[prost(uint64, tag = "2")]
        pub seq: u64,
        /// Level.
        #[prost(uint32, tag = "3")]
        pub level: u32,
        /// It does not count.
        #[prost(bool, tag = "4")]
        pub repeats: bool,
    }
}

/// A few fields of an entry.
#[derive(Clone, PartialEq, Message)]
struct Stamp {
    #[prost(fixed64, tag = "3")]
    time: u64,
    #[prost(fixed64, optional, tag = "13")]
    written: Option<u64>,
    #[prost(message, optional, tag = "15")]
    returns: Option<pb::Returned>,
    #[prost(message, optional, tag = "19")]
    agrees: Option<Decision>,
}

/// One field of a statement.
#[derive(Clone, PartialEq, Message)]
struct Decision {
    #[prost(message, optional, tag = "5")]
    last: Option<super::pb::Dot>,
}

/// When an entry was written, and whether it returns another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Times {
    /// Its hybrid time.
    pub time: Timestamp,
    /// As [`crate::returning::written`].
    pub written: Timestamp,
    /// The dot that it returns.
    pub returns: Option<Dot>,
    /// The last write of the majority that it decides.
    pub decides: Option<Dot>,
}

/// Reads only an entry's time, and the dot that it returns.
///
/// # Errors
/// [`BadFrame`].
pub fn decode_stamp(frame: &[u8]) -> Result<(Timestamp, Option<Dot>), BadFrame> {
    decode_times(frame).map(|times| (times.time, times.returns))
}

/// Reads only an entry's [`Times`].
///
/// # Errors
/// [`BadFrame`].
pub fn decode_times(frame: &[u8]) -> Result<Times, BadFrame> {
    let message = frame
        .get(FRAME_HEADER_BYTES..)
        .ok_or(BadFrame::NotAnEntry)?;
    let stamp = Stamp::decode(message).map_err(malformed)?;
    Ok(Times {
        time: Timestamp(stamp.time),
        written: Timestamp(stamp.written.unwrap_or(stamp.time)),
        decides: (stamp.agrees.and_then(|it| it.last))
            .filter(|last| last.seq > 0)
            .map(|last| Dot::from(&last)),
        returns: (stamp.returns).map(|r| Dot::new(ReplicaId(r.replica), r.seq)),
    })
}

impl From<&Quote> for pb::Quote {
    fn from(Quote { conflict, value }: &Quote) -> Self {
        let [high, low] = halves(conflict.0);
        pb::Quote {
            high,
            low,
            value: value.into(),
        }
    }
}

impl From<pb::Quote> for Quote {
    fn from(pb::Quote { high, low, value }: pb::Quote) -> Self {
        Quote {
            conflict: ConflictId(u128::from(high) << 64 | u128::from(low)),
            value: value.into(),
        }
    }
}

impl From<Returned> for pb::Returned {
    fn from(
        Returned {
            dot,
            level,
            repeats,
        }: Returned,
    ) -> Self {
        pb::Returned {
            replica: dot.replica.0,
            seq: dot.seq,
            level: level.0.into(),
            repeats,
        }
    }
}

impl TryFrom<pb::Returned> for Returned {
    type Error = BadFrame;
    fn try_from(returned: pb::Returned) -> Result<Self, BadFrame> {
        Ok(Returned {
            dot: Dot::new(ReplicaId(returned.replica), returned.seq),
            level: known_level(returned.level)?,
            repeats: returned.repeats,
        })
    }
}
