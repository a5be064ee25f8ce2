//! The commands of level 3 and later. Each does a bounded piece of work, and nothing if it is out of date.

use bytes::Bytes;
use prost::Message;

use atoll_core::agreement::Term;
use atoll_core::drops::Dropping;
use atoll_core::wire::{pb, read_all};
use atoll_core::{Level, ReplicaId, Timestamp, VersionVector};

use super::{KIND, Request, RequestPb};
use crate::compare::Repair;
use crate::copy::{Chunk, Head};
use crate::error::StoreError;
use crate::records::damaged;
use crate::records::recovery::Damage;
use crate::restore::Step;

/// A step of truncating, recovering or indexing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Upkeep {
    /// Drops stable entries from the beginning of the log, and looks at the slots that are due with them.
    Truncate {
        /// The leader's clock.
        now: Timestamp,
        /// These are old enough.
        old: VersionVector,
        /// Younger ones go while the log is larger.
        bytes_max: u64,
    },
    /// The region joins anew, by a copy of another's state.
    Anew {
        /// The leader's clock.
        now: Timestamp,
        /// The replica id that it has.
        former: ReplicaId,
        /// The one that it gets. It may be the same if the region has done nothing but announce itself.
        replica: ReplicaId,
        /// What the store has, if that may be less than what is stable here: the two have removed each other.
        shared: Option<VersionVector>,
    },
    /// The copy begins, or begins again, with this checkpoint.
    Copy(Box<Head>),
    /// Its next chunk.
    Take(Chunk),
    /// Returns the next entries of the former log.
    Return {
        /// The leader's clock.
        now: Timestamp,
        /// So many members were retired when the leader saw that all of their entries are here.
        retired: u64,
    },
    /// Returns entries of a damaged directory. It is unfinished while it is not this region's turn.
    Salvage {
        /// The leader's clock.
        now: Timestamp,
        /// As for [`Upkeep::Return`].
        retired: u64,
        /// What was damaged.
        damage: Damage,
        /// The entries, in their order of arrival there.
        frames: Vec<Bytes>,
    },
    /// Goes on building indexes, and drops those that are no longer declared.
    Index,
    /// Says in the log which homes this region goes by, if they have changed.
    Declare {
        /// The leader's clock.
        now: Timestamp,
        /// The region's role.
        is_read_only: bool,
    },
    /// Goes on indexing and sweeping collections of type Revisions, and drops chunks that nothing names.
    Revisions {
        /// The leader's clock.
        now: Timestamp,
    },
    /// Sweeps keys that have expired, and that no renewal can reach any more.
    Expire {
        /// The leader's clock.
        now: Timestamp,
        /// Their [records](crate::records::expiry). Without any, an empty entry is written.
        due: Vec<Bytes>,
    },
    /// No removed region is expected back: what was kept for them may be swept.
    StopAwaiting {
        /// So many members were retired when the leader saw that.
        retired: u64,
    },
    /// Drops a collection. Its outcome is that of one write.
    Drop {
        /// The leader's clock.
        now: Timestamp,
        /// Which.
        dropping: Dropping,
    },
    /// Votes for a term, unless this region has voted for a later one.
    Vote {
        /// The leader's clock.
        now: Timestamp,
        /// The term.
        term: Term,
    },
    /// Drafts writes and proposes them to the majority, if it is this region's turn.
    Propose {
        /// The leader's clock.
        now: Timestamp,
        /// The writes, in order.
        requests: Vec<Request>,
    },
    /// Decides a proposal that a majority has accepted, unless somebody has voted for a later term.
    Decide {
        /// The leader's clock.
        now: Timestamp,
        /// This region's sequence that has proposed it.
        proposal: u64,
    },
    /// Goes on removing what drops have left.
    ClearDropped,
    /// Takes the next step of a [deferred delete](crate::records::deferred).
    ContinueDeletes,
    /// Takes the next step of an [index backlog](crate::records::backlog).
    ContinueBacklog,
    /// Puts the right copies in place of slots that differed.
    Repair(Repair),
    /// A step of taking the state from an archive.
    Restore {
        /// A random number, which all steps of one attempt share.
        attempt: u64,
        /// The step.
        step: Step,
    },
}

impl Upkeep {
    pub(super) fn level(&self) -> Level {
        match self {
            Upkeep::Copy(head) => Level::known(head.level).unwrap_or(Level::NEWEST),
            Upkeep::Index | Upkeep::Declare { .. } => Level::FOURTH,
            Upkeep::Revisions { .. } => Level::FIFTH,
            Upkeep::Drop { .. } | Upkeep::ClearDropped => Level::DROPS,
            Upkeep::ContinueDeletes => Level::BULK_DELETES,
            Upkeep::ContinueBacklog => Level::INDEX_BACKLOG,
            Upkeep::Vote { .. } | Upkeep::Propose { .. } | Upkeep::Decide { .. } => Level::MAJORITY,
            Upkeep::Repair(repair) if repair.discounts.is_some() => Level::RETRIES,
            Upkeep::Expire { .. } | Upkeep::Repair(_) | Upkeep::Restore { .. } => Level::SEVENTH,
            Upkeep::StopAwaiting { .. }
            | Upkeep::Anew {
                shared: Some(_), ..
            } => Level::EIGHTH,
            _ => Level::THIRD,
        }
    }
}

impl From<&Upkeep> for UpkeepPb {
    fn from(upkeep: &Upkeep) -> Self {
        let (now, step) = match upkeep {
            Upkeep::Truncate {
                now,
                old,
                bytes_max,
            } => (
                now.0,
                StepPb::Truncate(TruncatePb {
                    old: old.into(),
                    bytes_max: *bytes_max,
                }),
            ),
            Upkeep::Anew {
                now,
                former,
                replica,
                shared,
            } => (
                now.0,
                StepPb::Anew(AnewPb {
                    former: former.0,
                    replica: replica.0,
                    shared: shared.as_ref().map(Into::into),
                }),
            ),
            Upkeep::Copy(head) => (0, StepPb::Copy(head.clone())),
            Upkeep::Take(chunk) => (0, StepPb::Take(chunk.clone())),
            Upkeep::Return { now, retired } => (now.0, StepPb::Return(*retired)),
            Upkeep::Revisions { now } => (now.0, StepPb::Revisions(())),
            Upkeep::Expire { now, due } => (now.0, StepPb::Expire(ExpirePb { due: due.clone() })),
            Upkeep::Repair(repair) => (0, StepPb::Repair(repair.clone())),
            Upkeep::Restore { attempt, step } => (
                0,
                StepPb::Restore(RestorePb {
                    attempt: *attempt,
                    step: Some(step.clone()),
                }),
            ),
            Upkeep::StopAwaiting { retired } => (0, StepPb::StopAwaiting(*retired)),
            Upkeep::Drop { now, dropping } => (now.0, StepPb::Drop(dropping.into())),
            Upkeep::ClearDropped => (0, StepPb::ClearDropped(())),
            Upkeep::ContinueDeletes => (0, StepPb::ContinueDeletes(())),
            Upkeep::ContinueBacklog => (0, StepPb::ContinueBacklog(())),
            Upkeep::Vote { now, term } => (
                now.0,
                StepPb::Vote(pb::Dot {
                    replica: term.leader.0,
                    seq: term.number,
                }),
            ),
            Upkeep::Propose { now, requests } => (
                now.0,
                StepPb::Propose(ProposePb {
                    requests: requests.iter().map(Into::into).collect(),
                }),
            ),
            Upkeep::Decide { now, proposal } => (now.0, StepPb::Decide(*proposal)),
            Upkeep::Index => (0, StepPb::Index(())),
            Upkeep::Declare { now, is_read_only } => (now.0, StepPb::Declare(*is_read_only)),
            Upkeep::Salvage {
                now,
                retired,
                damage,
                frames,
            } => (
                now.0,
                StepPb::Salvage(SalvagePb {
                    retired: *retired,
                    damage: damage.clone(),
                    frames: frames.clone(),
                }),
            ),
        };
        UpkeepPb {
            now,
            step: Some(step),
        }
    }
}

impl TryFrom<UpkeepPb> for Upkeep {
    type Error = StoreError;
    fn try_from(UpkeepPb { now, step }: UpkeepPb) -> Result<Self, StoreError> {
        let now = Timestamp(now);
        Ok(
            match step.ok_or_else(|| damaged(KIND, "unknown command kind; upgrade this node"))? {
                StepPb::Truncate(TruncatePb { old, bytes_max }) => Upkeep::Truncate {
                    now,
                    old: old.try_into()?,
                    bytes_max,
                },
                StepPb::Anew(AnewPb {
                    former,
                    replica,
                    shared,
                }) => Upkeep::Anew {
                    now,
                    former: ReplicaId(former),
                    replica: ReplicaId(replica),
                    shared: shared.map(TryInto::try_into).transpose()?,
                },
                StepPb::Copy(head) => Upkeep::Copy(head),
                StepPb::Take(chunk) => Upkeep::Take(chunk),
                StepPb::Revisions(()) => Upkeep::Revisions { now },
                StepPb::Expire(ExpirePb { due }) => Upkeep::Expire { now, due },
                StepPb::Repair(repair) => Upkeep::Repair(repair),
                StepPb::Restore(RestorePb { attempt, step }) => Upkeep::Restore {
                    attempt,
                    step: step.ok_or_else(|| damaged(KIND, "a restore without a step"))?,
                },
                StepPb::StopAwaiting(retired) => Upkeep::StopAwaiting { retired },
                StepPb::Drop(dropping) => Upkeep::Drop {
                    now,
                    dropping: dropping.try_into()?,
                },
                StepPb::ClearDropped(()) => Upkeep::ClearDropped,
                StepPb::ContinueDeletes(()) => Upkeep::ContinueDeletes,
                StepPb::ContinueBacklog(()) => Upkeep::ContinueBacklog,
                StepPb::Vote(term) => Upkeep::Vote {
                    now,
                    term: Term {
                        number: term.seq,
                        leader: ReplicaId(term.replica),
                    },
                },
                StepPb::Propose(ProposePb { requests }) => Upkeep::Propose {
                    now,
                    requests: read_all(requests, TryInto::try_into)?,
                },
                StepPb::Decide(proposal) => Upkeep::Decide { now, proposal },
                StepPb::Index(()) => Upkeep::Index,
                StepPb::Declare(is_read_only) => Upkeep::Declare { now, is_read_only },
                StepPb::Return(retired) => Upkeep::Return { now, retired },
                StepPb::Salvage(SalvagePb {
                    retired,
                    damage,
                    frames,
                }) => Upkeep::Salvage {
                    now,
                    retired,
                    damage,
                    frames,
                },
            },
        )
    }
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct UpkeepPb {
    #[prost(fixed64, tag = "1")]
    now: u64,
    #[prost(
        oneof = "StepPb",
        tags = "2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21"
    )]
    step: Option<StepPb>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum StepPb {
    #[prost(message, tag = "2")]
    Truncate(TruncatePb),
    #[prost(message, tag = "3")]
    Anew(AnewPb),
    #[prost(message, tag = "4")]
    Copy(Box<Head>),
    #[prost(message, tag = "5")]
    Take(Chunk),
    #[prost(uint64, tag = "6")]
    Return(u64),
    #[prost(message, tag = "7")]
    Salvage(SalvagePb),
    #[prost(message, tag = "8")]
    Index(()),
    #[prost(bool, tag = "9")]
    Declare(bool),
    #[prost(message, tag = "10")]
    Revisions(()),
    #[prost(message, tag = "11")]
    Expire(ExpirePb),
    #[prost(message, tag = "12")]
    Repair(Repair),
    #[prost(message, tag = "13")]
    Restore(RestorePb),
    #[prost(uint64, tag = "14")]
    StopAwaiting(u64),
    #[prost(message, tag = "15")]
    Drop(pb::Dropping),
    #[prost(message, tag = "16")]
    ClearDropped(()),
    /// The leader, and the term's number.
    #[prost(message, tag = "17")]
    Vote(pb::Dot),
    #[prost(message, tag = "18")]
    Propose(ProposePb),
    #[prost(uint64, tag = "19")]
    Decide(u64),
    #[prost(message, tag = "20")]
    ContinueDeletes(()),
    #[prost(message, tag = "21")]
    ContinueBacklog(()),
}

#[derive(Clone, PartialEq, Message)]
struct ProposePb {
    #[prost(message, repeated, tag = "1")]
    requests: Vec<RequestPb>,
}

#[derive(Clone, PartialEq, Message)]
struct ExpirePb {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    due: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct RestorePb {
    #[prost(fixed64, tag = "1")]
    attempt: u64,
    #[prost(oneof = "Step", tags = "2, 3, 4, 5, 6")]
    step: Option<Step>,
}

#[derive(Clone, PartialEq, Message)]
struct SalvagePb {
    #[prost(uint64, tag = "1")]
    retired: u64,
    #[prost(message, required, tag = "2")]
    damage: Damage,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    frames: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct TruncatePb {
    #[prost(message, required, tag = "1")]
    old: pb::Vector,
    #[prost(uint64, tag = "2")]
    bytes_max: u64,
}

#[derive(Clone, PartialEq, Message)]
struct AnewPb {
    #[prost(fixed64, tag = "1")]
    former: u64,
    #[prost(fixed64, tag = "2")]
    replica: u64,
    #[prost(message, optional, tag = "3")]
    shared: Option<pb::Vector>,
}
