//! The bytes of lineages and births, in entries and records. Field numbers are never reused.

use std::sync::Arc;

use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::provenance::{Births, Creation, Lineage};

/// The messages.
pub(super) mod pb {
    use prost::Message;

    /// What a region knew of a Document.
    #[derive(Clone, PartialEq, Message)]
    pub struct Lineage {
        /// Covers all births.
        #[prost(message, repeated, tag = "1")]
        pub known: Vec<Dot>,
        /// The greatest exclusive creation.
        #[prost(message, optional, tag = "2")]
        pub creation: Option<Creation>,
    }

    /// A dot.
    #[derive(Clone, Copy, PartialEq, Eq, Message)]
    pub struct Dot {
        /// Origin.
        #[prost(fixed64, tag = "1")]
        pub replica: u64,
        /// Sequence.
        #[prost(uint64, tag = "2")]
        pub seq: u64,
    }

    /// An exclusive creation.
    #[derive(Clone, Copy, PartialEq, Message)]
    pub struct Creation {
        /// Its number.
        #[prost(uint64, tag = "1")]
        pub number: u64,
        /// Its region's priority.
        #[prost(uint64, tag = "2")]
        pub priority: u64,
        /// Its region's clock.
        #[prost(fixed64, tag = "3")]
        pub written: u64,
        /// Its region.
        #[prost(fixed64, tag = "4")]
        pub replica: u64,
    }
}

impl From<&Arc<Lineage>> for Box<pb::Lineage> {
    fn from(lineage: &Arc<Lineage>) -> Self {
        let Lineage { known, creation } = &**lineage;
        Box::new(pb::Lineage {
            known: known
                .iter()
                .map(|(ReplicaId(replica), seq)| pb::Dot { replica, seq })
                .collect(),
            creation: creation.map(Into::into),
        })
    }
}

impl pb::Lineage {
    /// The lineage, to be shared by versions.
    #[must_use]
    pub fn read(&self) -> Arc<Lineage> {
        Arc::new(Lineage {
            known: self
                .known
                .iter()
                .map(|dot| (ReplicaId(dot.replica), dot.seq))
                .collect(),
            creation: self.creation.map(Into::into),
        })
    }
}

impl From<Creation> for pb::Creation {
    fn from(creation: Creation) -> Self {
        let Creation {
            number,
            priority,
            written: Timestamp(written),
            replica: ReplicaId(replica),
        } = creation;
        pb::Creation {
            number,
            priority,
            written,
            replica,
        }
    }
}

impl From<pb::Creation> for Creation {
    fn from(creation: pb::Creation) -> Self {
        Creation {
            number: creation.number,
            priority: creation.priority,
            written: Timestamp(creation.written),
            replica: ReplicaId(creation.replica),
        }
    }
}

impl From<Dot> for pb::Dot {
    fn from(Dot { replica, seq }: Dot) -> Self {
        let replica = replica.0;
        pb::Dot { replica, seq }
    }
}

impl From<&pb::Dot> for Dot {
    fn from(dot: &pb::Dot) -> Self {
        Dot::new(ReplicaId(dot.replica), dot.seq)
    }
}

impl From<&Births> for Vec<pb::Dot> {
    fn from(births: &Births) -> Self {
        births.iter().map(pb::Dot::from).collect()
    }
}

impl From<Vec<pb::Dot>> for Births {
    fn from(births: Vec<pb::Dot>) -> Self {
        births.iter().map(Dot::from).collect()
    }
}
