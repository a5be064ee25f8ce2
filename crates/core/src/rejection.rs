//! Why a write is refused.

use crate::constraint::UniqueField;
use crate::member::RolledBack;

/// Why a write is refused. Nothing of its entry is applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// No such collection.
    #[error("collection {0:?} does not exist; declare it in the manifest")]
    UnknownCollection(String),
    /// The collection's type does not have this operation.
    #[error("{0}")]
    TypeMismatch(String),
    /// The value cannot be stored.
    #[error("{0}")]
    InvalidValue(String),
    /// Too many parts, or a part too long.
    #[error("{0}")]
    TooLarge(String),
    /// The request needs at least so many bytes, which exceed its [allowance](crate::Allowance). The leader then tries a larger one.
    #[error("applying the write needs at least {0} bytes of memory")]
    NeedsMemory(usize),
    /// A precondition does not hold.
    #[error("{0}")]
    PreconditionFailed(String),
    /// The time of what was applied leaves no room for a later one.
    #[error(
        "cannot assign a timestamp: this region has applied a log entry with an invalid timestamp in the year 6429, the \
         latest possible time. Rebuild the store without that entry"
    )]
    NoTimeLeft,
    /// The region is joining the store.
    #[error(
        "this region is joining the store and does not accept writes yet; write to another region"
    )]
    Joining,
    /// The region is leaving the store.
    #[error(
        "this region is leaving the store and no longer accepts writes; write to another region"
    )]
    Leaving,
    /// The region has left the store.
    #[error("this region is retired and permanently rejects writes; write to another region")]
    Retired,
    /// The region is behind its own past.
    #[error(transparent)]
    RolledBack(#[from] RolledBack),
    /// The request's idempotency key names another request.
    #[error(
        "the idempotency key {0:?} was used for another request; use a unique key for each request"
    )]
    IdempotencyKeyReused(String),
    /// For one of several intents.
    #[error("{cause}")]
    Of {
        /// Which, counted from 0.
        operation: usize,
        /// Why.
        cause: Box<Rejection>,
    },
    /// By the rules of its collection.
    #[error("{detail}")]
    Rule {
        /// By which.
        refusal: Refusal,
        /// What it names, and what to do.
        detail: String,
        /// The intent at fault, counted from 0.
        operation: Option<usize>,
        /// Set for [`Refusal::NotUnique`], unless a node of version 0.3.0 or older passed the rejection on.
        unique_field: Option<Box<UniqueField>>,
    },
}

impl Rejection {
    /// Names the intent whose condition or value is at fault.
    #[must_use]
    pub fn of(self, operation: usize) -> Rejection {
        match self {
            Rejection::PreconditionFailed(_) | Rejection::InvalidValue(_) => Rejection::Of {
                operation,
                cause: Box::new(self),
            },
            other => other,
        }
    }

    /// The intent at fault, if it is named.
    #[must_use]
    pub fn operation(&self) -> Option<usize> {
        match self {
            Rejection::Of { operation, .. } => Some(*operation),
            Rejection::Rule { operation, .. } => *operation,
            _ => None,
        }
    }

    /// The same without that.
    #[must_use]
    pub fn cause(&self) -> &Rejection {
        match self {
            Rejection::Of { cause, .. } => cause,
            other => other,
        }
    }
}

/// How the rules of a collection refuse. Nodes send each other the numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// Another key holds the value.
    NotUnique = 1,
    /// The Document referred to is not there.
    MissingReference = 2,
    /// A key refers to the Document.
    StillReferenced = 3,
    /// An index that is needed is not whole yet.
    IndexBuilding = 4,
    /// The regions do not agree on the home yet.
    NotInForce = 5,
    /// The home cannot be reached.
    HomeAway = 6,
    /// The keys of a batch have different homes.
    SeveralHomes = 7,
    /// The region has no number left.
    RangeUsedUp = 8,
    /// The store has not reached level 4.
    RegionTooOld = 9,
    /// A record of the key does not fit its checksum.
    Damaged = 10,
    /// A Counter would fall below its minimum, or this region has no right to that much.
    BoundReached = 11,
}

impl Refusal {
    /// All of them.
    pub const ALL: [Refusal; 11] = [
        Refusal::NotUnique,
        Refusal::MissingReference,
        Refusal::StillReferenced,
        Refusal::IndexBuilding,
        Refusal::NotInForce,
        Refusal::HomeAway,
        Refusal::SeveralHomes,
        Refusal::RangeUsedUp,
        Refusal::RegionTooOld,
        Refusal::Damaged,
        Refusal::BoundReached,
    ];

    /// Refuses a request as a whole.
    #[must_use]
    pub fn because(self, detail: String) -> Rejection {
        self.of(None, detail)
    }

    /// Refuses it for one of its intents.
    #[must_use]
    pub fn of(self, operation: Option<usize>, detail: String) -> Rejection {
        Rejection::Rule {
            refusal: self,
            detail,
            operation,
            unique_field: None,
        }
    }
}
