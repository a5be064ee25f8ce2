//! The bytes of lineages and births, in entries and records. Field numbers are never reused.

use std::sync::Arc;

use crate::expiry::Expires;
use crate::hlc::Timestamp;
use crate::ids::{Dot, ReplicaId};
use crate::lifetime::ExpiringRoot;
use crate::provenance::{Births, Creation, Lineage};
use crate::version_vector::VersionVector;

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
        /// The expired root versions whose fields are still stored.
        #[prost(message, repeated, tag = "3")]
        pub expired: Vec<ExpiringRoot>,
    }

    /// A summary of a root version.
    #[derive(Clone, PartialEq, Message)]
    pub struct ExpiringRoot {
        #[prost(message, repeated, tag = "1")]
        pub(super) births: Vec<Dot>,
        #[prost(message, repeated, tag = "2")]
        pub(super) known: Vec<Dot>,
        #[prost(message, optional, tag = "3")]
        pub(super) creation: Option<Creation>,
        #[prost(uint64, tag = "4")]
        pub(super) written_ms: u64,
        #[prost(uint64, tag = "5")]
        pub(super) expires_ms: u64,
        #[prost(fixed64, tag = "6")]
        pub(super) origin: u64,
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
        let Lineage {
            known,
            creation,
            expired,
        } = &**lineage;
        Box::new(pb::Lineage {
            known: write_known(known),
            creation: creation.map(Into::into),
            expired: expired.iter().map(pb::ExpiringRoot::from).collect(),
        })
    }
}

impl pb::Lineage {
    /// The lineage, to be shared by versions.
    #[must_use]
    pub fn read(&self) -> Arc<Lineage> {
        Arc::new(Lineage {
            known: read_known(&self.known),
            creation: self.creation.map(Into::into),
            expired: self.expired.iter().map(ExpiringRoot::from).collect(),
        })
    }
}

impl From<&ExpiringRoot> for pb::ExpiringRoot {
    fn from(root: &ExpiringRoot) -> Self {
        let ExpiringRoot {
            births,
            known,
            creation,
            written_ms,
            expires,
        } = root;
        pb::ExpiringRoot {
            births: births.into(),
            known: write_known(known),
            creation: creation.map(Into::into),
            written_ms: *written_ms,
            expires_ms: expires.at,
            origin: expires.origin.0,
        }
    }
}

impl From<&pb::ExpiringRoot> for ExpiringRoot {
    fn from(root: &pb::ExpiringRoot) -> Self {
        ExpiringRoot {
            births: root.births.iter().map(Dot::from).collect(),
            known: read_known(&root.known),
            creation: root.creation.map(Into::into),
            written_ms: root.written_ms,
            expires: Expires {
                at: root.expires_ms,
                origin: ReplicaId(root.origin),
            },
        }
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

fn write_known(known: &VersionVector) -> Vec<pb::Dot> {
    known
        .iter()
        .map(|(ReplicaId(replica), seq)| pb::Dot { replica, seq })
        .collect()
}

fn read_known(dots: &[pb::Dot]) -> VersionVector {
    dots.iter()
        .map(|dot| (ReplicaId(dot.replica), dot.seq))
        .collect()
}
