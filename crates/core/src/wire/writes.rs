//! The bytes of slot writes and what is in them, in entries and records. Field numbers are never reused.

use std::sync::Arc;

use super::changes::{decode_copies, encode_copies};
use super::{BadFrame, malformed};
use crate::content::{Content, Value};
use crate::counter::{Discount, Floor, Fraction, Position};
use crate::entry::SlotWrite;
use crate::ids::{Dot, ReplicaId};
use crate::path::Path;
use crate::retries::{Retracted, Retraction};

/// The messages.
pub(super) mod pb {
    use prost::Message;
    use prost::bytes::Bytes;

    /// A slot write.
    #[derive(Clone, PartialEq, Message)]
    pub struct SlotWrite {
        /// Encoded path.
        #[prost(bytes = "bytes", tag = "1")]
        pub path: Bytes,
        /// What to do.
        #[prost(
            oneof = "slot_write::Kind",
            tags = "2, 3, 4, 5, 6, 7, 8, 12, 15, 20, 26, 30"
        )]
        pub kind: Option<slot_write::Kind>,
        /// Assign: take what was seen below.
        #[prost(bool, tag = "9")]
        pub clear: bool,
        /// Assign: the writer saw nothing there.
        #[prost(bool, tag = "10")]
        pub creates: bool,
        /// Assign: the births of the object.
        #[prost(message, repeated, tag = "11")]
        pub births: Vec<crate::wire::pb::Dot>,
        /// Assign: what it keeps of earlier versions.
        #[prost(message, optional, boxed, tag = "13")]
        pub keeps: Option<Box<crate::wire::pb::Keeps>>,
    }

    /// Kinds of slot writes.
    pub mod slot_write {
        /// What to do.
        #[derive(Clone, PartialEq, prost::Oneof)]
        pub enum Kind {
            /// Assign a value.
            #[prost(message, tag = "2")]
            Value(super::Value),
            /// Assign an object mark.
            #[prost(bool, tag = "3")]
            Object(bool),
            /// Assign a tombstone.
            #[prost(bool, tag = "4")]
            Tombstone(bool),
            /// Mark an element.
            #[prost(bool, tag = "5")]
            Mark(bool),
            /// Drop an element.
            #[prost(bool, tag = "6")]
            Drop(bool),
            /// Add to a counter.
            #[prost(sint64, tag = "7")]
            Add(i64),
            /// Add a number with a fraction.
            #[prost(message, tag = "15")]
            AddDecimal(super::Decimal),
            /// Reset a counter.
            #[prost(message, tag = "8")]
            Reset(super::Reset),
            /// Sweep these tombstones.
            #[prost(message, tag = "12")]
            Sweep(crate::wire::pb::Vector),
            /// Retract a version or an addition.
            #[prost(message, tag = "20")]
            Retract(super::Retraction),
            /// Drop the elements below.
            #[prost(bool, tag = "26")]
            DropElements(bool),
            /// Garbage-collect sums.
            #[prost(message, tag = "30")]
            Collect(super::Collect),
        }
    }

    /// A value.
    #[derive(Clone, PartialEq, Message)]
    pub struct Value {
        /// Media type; empty for JSON.
        #[prost(string, tag = "1")]
        pub media: String,
        /// Bytes.
        #[prost(bytes = "bytes", tag = "2")]
        pub data: Bytes,
    }

    /// An integer and a fraction.
    #[derive(Clone, PartialEq, Message)]
    pub struct Decimal {
        /// The integer.
        #[prost(sint64, tag = "1")]
        pub delta: i64,
        /// The fraction.
        #[prost(bytes = "vec", tag = "2")]
        pub fraction: Vec<u8>,
    }

    /// What a retraction cancels.
    #[derive(Clone, PartialEq, Message)]
    pub struct Retraction {
        /// Origin of the retracted entry.
        #[prost(fixed64, tag = "1")]
        pub replica: u64,
        /// Its sequence.
        #[prost(uint64, tag = "2")]
        pub seq: u64,
        /// Version: whether it has no successor.
        #[prost(bool, tag = "3")]
        pub is_removed: bool,
        /// Addition: index within the entry, from 1. A version has 0.
        #[prost(uint32, tag = "4")]
        pub index: u32,
        /// Addition: amount.
        #[prost(sint64, tag = "5")]
        pub delta: i64,
        /// Changes: the copies to record in the version. Empty for the other kinds.
        #[prost(message, repeated, tag = "6")]
        pub(super) copies: Vec<crate::wire::changes::CopyPb>,
        /// Version: whether it is a Document's object of level 1.
        #[prost(bool, tag = "7")]
        pub is_level_one_object: bool,
        /// Version: whether it is a root mark that stays visible.
        #[prost(bool, tag = "8")]
        pub is_kept: bool,
        /// Addition: fraction.
        #[prost(bytes = "vec", tag = "15")]
        pub fraction: Vec<u8>,
    }

    /// The garbage collection of a counter.
    #[derive(Clone, PartialEq, Message)]
    pub struct Collect {
        /// Covers the collected additions.
        #[prost(message, required, tag = "1")]
        pub sums: crate::wire::pb::Vector,
        /// Covers their resets.
        #[prost(message, required, tag = "2")]
        pub resets: crate::wire::pb::Vector,
    }

    /// A counter's reset.
    #[derive(Clone, PartialEq, Message)]
    pub struct Reset {
        /// What was seen, by origin.
        #[prost(message, repeated, tag = "1")]
        pub floors: Vec<Floor>,
    }

    /// What a reset has seen of one origin.
    #[derive(Clone, PartialEq, Message)]
    pub struct Floor {
        /// Origin.
        #[prost(fixed64, tag = "1")]
        pub replica: u64,
        /// Position: sequence.
        #[prost(uint64, tag = "2")]
        pub seq: u64,
        /// Position: index within the entry.
        #[prost(uint32, tag = "3")]
        pub index: u32,
        /// Sum, i128 in 16 bytes little-endian.
        #[prost(bytes = "vec", tag = "4")]
        pub total: Vec<u8>,
        /// Sum of the fractions.
        #[prost(bytes = "vec", tag = "15")]
        pub fraction: Vec<u8>,
    }
}

impl From<&Value> for pb::Value {
    fn from(value: &Value) -> Self {
        let media = value.media.as_deref().unwrap_or_default().to_owned();
        pb::Value {
            media,
            data: value.data.clone(),
        }
    }
}

impl From<pb::Value> for Value {
    fn from(value: pb::Value) -> Self {
        let media = (!value.media.is_empty()).then(|| value.media.into());
        Value {
            media,
            data: value.data,
        }
    }
}

impl From<&SlotWrite> for pb::SlotWrite {
    fn from(write: &SlotWrite) -> Self {
        use pb::slot_write::Kind;
        let path = write.path().bytes();
        let plain = |kind| pb::SlotWrite {
            path: path.clone(),
            kind: Some(kind),
            clear: false,
            creates: false,
            births: Vec::new(),
            keeps: None,
        };
        match write {
            SlotWrite::Assign {
                path: _,
                content,
                clear,
                creates,
                births,
                keeps,
            } => {
                let kind = match content {
                    Content::Value(value) => Kind::Value(value.into()),
                    Content::Object => Kind::Object(true),
                    Content::Tombstone => Kind::Tombstone(true),
                };
                pb::SlotWrite {
                    clear: *clear,
                    creates: *creates,
                    births: births.into(),
                    keeps: keeps.into(),
                    ..plain(kind)
                }
            }
            SlotWrite::Sweep { tombstones, .. } => plain(Kind::Sweep(tombstones.into())),
            SlotWrite::Retract { retraction, .. } => {
                plain(Kind::Retract(retraction.clone().into()))
            }
            SlotWrite::Collect { sums, resets, .. } => plain(Kind::Collect(pb::Collect {
                sums: sums.into(),
                resets: resets.into(),
            })),
            SlotWrite::Mark { .. } => plain(Kind::Mark(true)),
            SlotWrite::Drop { .. } => plain(Kind::Drop(true)),
            SlotWrite::DropElements { .. } => plain(Kind::DropElements(true)),
            SlotWrite::Add {
                path: _,
                delta,
                fraction,
            } => plain(match *fraction {
                Fraction::ZERO => Kind::Add(*delta),
                _ => Kind::AddDecimal(pb::Decimal {
                    delta: *delta,
                    fraction: fraction.to_bytes(),
                }),
            }),
            SlotWrite::Reset { path: _, floors } => plain(Kind::Reset(pb::Reset {
                floors: floors.iter().map(Into::into).collect(),
            })),
        }
    }
}

impl TryFrom<pb::SlotWrite> for SlotWrite {
    type Error = BadFrame;
    fn try_from(write: pb::SlotWrite) -> Result<Self, BadFrame> {
        use pb::slot_write::Kind;
        let pb::SlotWrite {
            path,
            kind,
            clear,
            creates,
            births,
            keeps,
        } = write;
        let path = Path::from_encoded(path).ok_or_else(|| malformed("invalid path"))?;
        let assign = |path, content| SlotWrite::Assign {
            path,
            content,
            clear,
            creates,
            births: births.into(),
            keeps: keeps.into(),
        };
        Ok(
            match kind.ok_or_else(|| malformed("a slot write of an unknown kind"))? {
                Kind::Value(value) => assign(path, Content::Value(value.into())),
                Kind::Object(_) => assign(path, Content::Object),
                Kind::Tombstone(_) => assign(path, Content::Tombstone),
                Kind::Sweep(tombstones) => SlotWrite::Sweep {
                    path,
                    tombstones: tombstones.try_into()?,
                },
                Kind::Retract(retraction) => SlotWrite::Retract {
                    path,
                    retraction: retraction.try_into()?,
                },
                Kind::Collect(pb::Collect { sums, resets }) => SlotWrite::Collect {
                    path,
                    sums: sums.try_into()?,
                    resets: resets.try_into()?,
                },
                Kind::Mark(_) => SlotWrite::Mark { path },
                Kind::Drop(_) => SlotWrite::Drop { path },
                Kind::DropElements(_) => SlotWrite::DropElements { path },
                Kind::Add(delta) => SlotWrite::Add {
                    path,
                    delta,
                    fraction: Fraction::ZERO,
                },
                Kind::AddDecimal(pb::Decimal { delta, fraction }) => SlotWrite::Add {
                    path,
                    delta,
                    fraction: read_fraction(&fraction)?,
                },
                Kind::Reset(reset) => {
                    let floors = reset
                        .floors
                        .into_iter()
                        .map(TryInto::try_into)
                        .collect::<Result<_, _>>()?;
                    SlotWrite::Reset { path, floors }
                }
            },
        )
    }
}

impl From<Retraction> for pb::Retraction {
    fn from(retraction: Retraction) -> Self {
        match retraction {
            Retraction::Version(dot, how) => pb::Retraction {
                replica: dot.replica.0,
                seq: dot.seq,
                is_removed: how == Retracted::Removed,
                is_kept: how == Retracted::Kept,
                ..pb::Retraction::default()
            },
            Retraction::LevelOneObject(dot) => pb::Retraction {
                is_level_one_object: true,
                ..Self::from(Retraction::Version(dot, Retracted::Removed))
            },
            Retraction::Changes(dot, copies) => pb::Retraction {
                replica: dot.replica.0,
                seq: dot.seq,
                copies: encode_copies(&copies),
                ..pb::Retraction::default()
            },
            Retraction::Addition(Discount {
                replica,
                position,
                delta,
                fraction,
            }) => pb::Retraction {
                replica: replica.0,
                seq: position.seq,
                index: position.index,
                delta,
                fraction: fraction.to_bytes(),
                ..pb::Retraction::default()
            },
        }
    }
}

impl TryFrom<pb::Retraction> for Retraction {
    type Error = BadFrame;
    fn try_from(retraction: pb::Retraction) -> Result<Self, BadFrame> {
        let pb::Retraction {
            replica,
            seq,
            is_removed,
            index,
            delta,
            copies,
            is_level_one_object,
            is_kept,
            fraction,
        } = retraction;
        let replica = ReplicaId(replica);
        if !copies.is_empty() {
            return Ok(Retraction::Changes(
                Dot::new(replica, seq),
                Arc::new(decode_copies(copies)),
            ));
        }
        Ok(match (index, is_removed) {
            (0, false) if is_kept => Retraction::Version(Dot::new(replica, seq), Retracted::Kept),
            (0, false) => Retraction::Version(Dot::new(replica, seq), Retracted::Replaced),
            (0, true) if is_level_one_object => Retraction::LevelOneObject(Dot::new(replica, seq)),
            (0, true) => Retraction::Version(Dot::new(replica, seq), Retracted::Removed),
            _ => Retraction::Addition(Discount {
                replica,
                position: Position { seq, index },
                delta,
                fraction: read_fraction(&fraction)?,
            }),
        })
    }
}

impl From<&Floor> for pb::Floor {
    fn from(floor: &Floor) -> Self {
        let Floor {
            replica,
            position,
            total,
            fraction,
        } = floor;
        let total = total.to_le_bytes().to_vec();
        pb::Floor {
            replica: replica.0,
            seq: position.seq,
            index: position.index,
            total,
            fraction: fraction.to_bytes(),
        }
    }
}

impl TryFrom<pb::Floor> for Floor {
    type Error = BadFrame;
    fn try_from(floor: pb::Floor) -> Result<Self, BadFrame> {
        let total = floor
            .total
            .try_into()
            .map_err(|_| malformed("a sum that is not 16 bytes"))?;
        Ok(Floor {
            replica: ReplicaId(floor.replica),
            position: Position {
                seq: floor.seq,
                index: floor.index,
            },
            total: i128::from_le_bytes(total),
            fraction: read_fraction(&floor.fraction)?,
        })
    }
}

fn read_fraction(bytes: &[u8]) -> Result<Fraction, BadFrame> {
    Fraction::from_bytes(bytes).ok_or_else(|| malformed("a fraction that is not 16 bytes"))
}
