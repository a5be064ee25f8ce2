//! Why a node does not take a write.

use std::time::Duration;

use atoll_api::http::Reason;
use atoll_core::intent::{Refusal, Rejection};

/// Why a write was not accepted. Nothing of it was applied, except where said.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// It cannot be done.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The region is declared to follow only.
    #[error("this region is ReadOnly and does not accept writes; write to {to}")]
    ReadOnly {
        /// Who does, in words.
        to: String,
    },
    /// The region lacks what it had confirmed of others, and gets it again.
    #[error(
        "this region has a stale data directory: {missing} entries that it had acknowledged to other regions are \
         missing. Writes resume once those entries have replicated again; until then, write to another region"
    )]
    Behind {
        /// How many.
        missing: u64,
    },
    /// This region's clock is off.
    #[error("this region's clock is {} ms {}", offset.as_millis(), if *ahead { "ahead" } else { "behind" })]
    ClockSkew {
        /// By how much.
        offset: Duration,
        /// Whether it is ahead of its peers'.
        ahead: bool,
    },
    /// The result depends on whether an expiry time has passed, and no other clock has confirmed that.
    #[error(
        "this region's clock is not confirmed yet, so it is unknown whether the key has expired; try again, or write to another region"
    )]
    ClockUnconfirmed,
    /// The disk is full.
    #[error("{0}")]
    DiskFull(String),
    /// The disk does not complete syncs. Clients get `NoLeader`, on which all released SDKs retry elsewhere.
    #[error(
        "this node's disk is stalled, so the request was not attempted; use another node or region"
    )]
    DiskStalled,
    /// The node is about to stop.
    #[error("this node is shutting down")]
    Draining,
    /// The region has no leader now.
    #[error("the region currently has no leader")]
    NoLeader,
    /// The leader changed, lost its quorum or stalled while the write was under way: it may have been applied.
    #[error(
        "the region's leader changed or could not commit in time; the write may have been applied"
    )]
    LeaderLost,
    /// The write was proposed to the majority, and may still be decided.
    #[error(
        "cross-region consensus timed out, so the outcome of the write is unknown; read the key with Atoll-Consistency: \
         home, or retry with the same Idempotency-Key"
    )]
    Undecided,
    /// Too much is waiting already.
    #[error("too many writes are waiting")]
    Overloaded,
    /// The node stopped before it could answer: the write may have been applied.
    #[error("the node stopped; the write may have been applied")]
    Stopped,
    /// The storage failed: the write may have been applied.
    #[error("{0}")]
    Failed(String),
}

impl WriteError {
    /// The reason that clients and the status are given.
    pub fn reason(&self) -> Reason {
        match self {
            WriteError::Rejected(rejection) => reason_of_rejection(rejection),
            WriteError::ReadOnly { .. } => Reason::WrongState,
            WriteError::Behind { .. } => Reason::RolledBack,
            WriteError::ClockSkew { .. } | WriteError::ClockUnconfirmed => Reason::ClockSkew,
            WriteError::DiskFull(_) => Reason::DiskFull,
            WriteError::Draining => Reason::Draining,
            WriteError::NoLeader | WriteError::DiskStalled => Reason::NoLeader,
            WriteError::LeaderLost | WriteError::Undecided | WriteError::Stopped => {
                Reason::OutcomeUnknown
            }
            WriteError::Overloaded => Reason::Overloaded,
            WriteError::Failed(_) => Reason::StorageFailed,
        }
    }
}

pub fn reason_of_rejection(rejection: &Rejection) -> Reason {
    match rejection {
        Rejection::UnknownCollection(_) => Reason::UnknownCollection,
        Rejection::TypeMismatch(_) => Reason::TypeMismatch,
        Rejection::InvalidValue(_) => Reason::InvalidValue,
        Rejection::TooLarge(_) | Rejection::NeedsMemory(_) => Reason::TooLarge,
        Rejection::PreconditionFailed(_) => Reason::PreconditionFailed,
        Rejection::NoTimeLeft => Reason::ClockSkew,
        Rejection::Joining => Reason::Joining,
        Rejection::Leaving | Rejection::Retired => Reason::Draining,
        Rejection::RolledBack(_) => Reason::RolledBack,
        Rejection::IdempotencyKeyReused(_) => Reason::IdempotencyKeyReused,
        Rejection::Of { cause, .. } => reason_of_rejection(cause),
        Rejection::Rule { refusal, .. } => match refusal {
            Refusal::NotUnique => Reason::NotUnique,
            Refusal::MissingReference => Reason::MissingReference,
            Refusal::StillReferenced => Reason::StillReferenced,
            Refusal::IndexBuilding => Reason::IndexBuilding,
            Refusal::NotInForce => Reason::NotInForce,
            Refusal::HomeAway => Reason::HomeAway,
            Refusal::SeveralHomes => Reason::SeveralHomes,
            Refusal::RangeUsedUp => Reason::RangeUsedUp,
            Refusal::RegionTooOld => Reason::RegionTooOld,
            Refusal::BoundReached => Reason::BoundReached,
            Refusal::Damaged => Reason::StorageFailed,
        },
    }
}
