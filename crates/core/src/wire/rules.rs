//! The bytes of what level 4 adds to entries and records. Field numbers are never reused.

use std::sync::Arc;

use super::{BadFrame, malformed, read_all};
use crate::drops::{DropId, Dropping};
use crate::generated::Generated;
use crate::hlc::Timestamp;
use crate::home::{Declaration, HomeBy, Homes};
use crate::ids::{Dot, ReplicaId};
use crate::path::Path;
use crate::provenance::{Ancestor, Keeps};

/// The messages.
pub(super) mod pb {
    use prost::Message;
    use prost::bytes::Bytes;

    /// What a version keeps of those before it.
    #[derive(Clone, PartialEq, Message)]
    pub struct Keeps {
        #[prost(bool, tag = "1")]
        pub(super) document: bool,
        #[prost(message, repeated, tag = "2")]
        pub(super) ancestors: Vec<Ancestor>,
        #[prost(message, optional, tag = "3")]
        pub(super) changes: Option<crate::wire::changes::ChangesPb>,
    }

    #[derive(Clone, PartialEq, Message)]
    pub(super) struct Ancestor {
        #[prost(fixed64, tag = "1")]
        pub(super) replica: u64,
        #[prost(uint64, tag = "2")]
        pub(super) seq: u64,
        #[prost(fixed64, tag = "3")]
        pub(super) time: u64,
        #[prost(message, required, tag = "4")]
        pub(super) value: crate::wire::pb::Value,
    }

    /// The homes of a collection: by its field, else by its separator, else by key.
    #[derive(Clone, PartialEq, Message)]
    pub struct Homes {
        #[prost(string, repeated, tag = "1")]
        pub(super) regions: Vec<String>,
        #[prost(string, optional, tag = "2")]
        pub(super) separator: Option<String>,
        #[prost(bytes = "bytes", optional, tag = "3")]
        pub(super) field: Option<Bytes>,
    }

    /// What a region goes by.
    #[derive(Clone, PartialEq, Message)]
    pub struct Declaration {
        #[prost(btree_map = "string, message", tag = "1")]
        pub(super) homes: std::collections::BTreeMap<String, Homes>,
        #[prost(bool, tag = "2")]
        pub(super) is_read_only: bool,
        #[prost(string, repeated, tag = "3")]
        pub(super) majority: Vec<String>,
        #[prost(btree_map = "string, bytes", tag = "8")]
        pub(super) rules: std::collections::BTreeMap<String, Vec<u8>>,
    }

    /// A collection that is dropped.
    #[derive(Clone, PartialEq, Message)]
    pub struct Dropping {
        #[prost(string, tag = "1")]
        pub(super) collection: String,
        #[prost(bool, tag = "2")]
        pub(super) stays_declared: bool,
        #[prost(uint64, tag = "3")]
        pub(super) discarded: u64,
        #[prost(fixed64, optional, tag = "4")]
        pub(super) request: Option<u64>,
        #[prost(message, optional, tag = "5")]
        pub(super) seen: Option<crate::wire::pb::Vector>,
    }

    /// A key that the store chose; empty for a UUID.
    #[derive(Clone, PartialEq, Message)]
    pub struct Generated {
        #[prost(string, tag = "1")]
        pub(super) sequence: String,
        #[prost(uint64, tag = "2")]
        pub(super) number: u64,
    }
}

impl From<&Keeps> for Option<Box<pb::Keeps>> {
    fn from(keeps: &Keeps) -> Self {
        let ancestor = |Ancestor { dot, time, value }: &Ancestor| pb::Ancestor {
            replica: dot.replica.0,
            seq: dot.seq,
            time: time.0,
            value: value.into(),
        };
        (*keeps != Keeps::Nothing).then(|| {
            Box::new(pb::Keeps {
                document: *keeps == Keeps::Document,
                ancestors: keeps.ancestors().iter().map(ancestor).collect(),
                changes: match keeps {
                    Keeps::Changes(changes) => Some(changes.as_ref().into()),
                    _ => None,
                },
            })
        })
    }
}

impl From<Option<Box<pb::Keeps>>> for Keeps {
    fn from(keeps: Option<Box<pb::Keeps>>) -> Self {
        let ancestor = |pb::Ancestor {
                            replica,
                            seq,
                            time,
                            value,
                        }| Ancestor {
            dot: Dot::new(ReplicaId(replica), seq),
            time: Timestamp(time),
            value: value.into(),
        };
        match keeps.map(|keeps| *keeps) {
            None => Keeps::Nothing,
            Some(pb::Keeps {
                changes: Some(changes),
                ..
            }) => Keeps::Changes(Arc::new(changes.into())),
            Some(keeps) if keeps.document => Keeps::Document,
            Some(keeps) => Keeps::Ancestors(Arc::new(
                keeps.ancestors.into_iter().map(ancestor).collect(),
            )),
        }
    }
}

impl From<&Homes> for pb::Homes {
    fn from(Homes { by, regions }: &Homes) -> Self {
        let (separator, field) = match by {
            HomeBy::Key => (None, None),
            HomeBy::Prefix(separator) => (Some(separator.clone()), None),
            HomeBy::Field(path) => (None, Some(path.bytes())),
        };
        pb::Homes {
            regions: regions.iter().map(ToString::to_string).collect(),
            separator,
            field,
        }
    }
}

impl TryFrom<pb::Homes> for Homes {
    type Error = BadFrame;
    fn try_from(
        pb::Homes {
            regions,
            separator,
            field,
        }: pb::Homes,
    ) -> Result<Self, BadFrame> {
        let by = match field {
            Some(path) => {
                HomeBy::Field(Path::from_encoded(path).ok_or_else(|| malformed("invalid path"))?)
            }
            None => separator.map_or(HomeBy::Key, HomeBy::Prefix),
        };
        Ok(Homes {
            by,
            regions: read_all(regions, |name| name.parse().map_err(malformed))?,
        })
    }
}

impl From<&Declaration> for pb::Declaration {
    fn from(
        Declaration {
            homes,
            is_read_only,
            majority,
            rules,
        }: &Declaration,
    ) -> Self {
        pb::Declaration {
            homes: homes
                .iter()
                .map(|(name, homes)| (name.to_string(), homes.into()))
                .collect(),
            is_read_only: *is_read_only,
            rules: rules
                .iter()
                .map(|(name, rules)| (name.to_string(), rules.to_vec()))
                .collect(),
            majority: majority.iter().map(ToString::to_string).collect(),
        }
    }
}

impl TryFrom<pb::Declaration> for Declaration {
    type Error = BadFrame;
    fn try_from(
        pb::Declaration {
            homes,
            is_read_only,
            majority,
            rules,
        }: pb::Declaration,
    ) -> Result<Self, BadFrame> {
        let homes = homes
            .into_iter()
            .map(|(name, homes)| Ok((name.parse().map_err(malformed)?, homes.try_into()?)));
        let rules = rules
            .into_iter()
            .map(|(name, rules)| Ok((name.parse().map_err(malformed)?, rules.into())));
        Ok(Declaration {
            rules: rules.collect::<Result<_, BadFrame>>()?,
            homes: homes.collect::<Result<_, BadFrame>>()?,
            is_read_only,
            majority: read_all(majority, |name| name.parse().map_err(malformed))?
                .into_iter()
                .collect(),
        })
    }
}

impl From<&Dropping> for pb::Dropping {
    fn from(dropping: &Dropping) -> Self {
        pb::Dropping {
            collection: dropping.collection.to_string(),
            stays_declared: dropping.stays_declared,
            discarded: dropping.discarded,
            request: dropping.request.map(|id| id.0),
            seen: dropping.seen.as_ref().map(Into::into),
        }
    }
}

impl TryFrom<pb::Dropping> for Dropping {
    type Error = BadFrame;
    fn try_from(dropping: pb::Dropping) -> Result<Self, BadFrame> {
        Ok(Dropping {
            collection: dropping.collection.parse().map_err(malformed)?,
            stays_declared: dropping.stays_declared,
            discarded: dropping.discarded,
            request: dropping.request.map(DropId),
            seen: dropping.seen.map(TryInto::try_into).transpose()?,
        })
    }
}

impl From<&Generated> for pb::Generated {
    fn from(generated: &Generated) -> Self {
        let (sequence, number) = generated.number.clone().unwrap_or_default();
        pb::Generated { sequence, number }
    }
}

impl From<pb::Generated> for Generated {
    fn from(pb::Generated { sequence, number }: pb::Generated) -> Self {
        Generated {
            number: (number > 0).then_some((sequence, number)),
        }
    }
}
