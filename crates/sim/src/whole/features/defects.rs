//! Known defects of the product. Ordinary schedules avoid the combinations that trigger them.
//!
//! `--defect NAME` enables one combination, and selects a fault and collections that provoke the defect. After a fix,
//! add the defect to [`FIXED`], which enables the combination in all schedules.

use clap::ValueEnum;

use super::collection::{Change, Collection, Kind, Placement};
use super::faults::Fault;

pub(super) const FIXED: &[Defect] = &[
    Defect::RetryThenDelete,
    Defect::RetryAcrossDrop,
    Defect::RetriedStockReset,
    Defect::RetriedDrop,
    Defect::MajorityDrop,
    Defect::OutdatedRules,
    Defect::ExpiredUniqueValue,
    Defect::LeaderWithoutRange,
    Defect::RestockWithoutFirstRegion,
    Defect::CompetingOrders,
    Defect::ExpiryBeforeMinimum,
    Defect::ShareAfterLeaderChange,
    Defect::ScriptOnStaleCopy,
    Defect::RedisDoesNotRenew,
    Defect::FractionalIncrements,
    Defect::RedisKeyLifetimes,
    Defect::DeletedFieldReturns,
    Defect::ExpiryWithWrongClock,
    Defect::SlowLeader,
    Defect::DelayAsClockSkew,
    Defect::LosingDeleteInFeed,
];

/// A known defect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Defect {
    /// The first copy of a write that was retried in another region undoes a later delete
    RetryThenDelete,
    /// An increment is lost if a drop voids the first copy, and the retry goes to another region
    RetryAcrossDrop,
    /// A retried drop ignores its idempotency key, and erases later writes
    RetriedDrop,
    /// Setting a stock applies twice if the request is retried in another region
    RetriedStockReset,
    /// A node that starts with its clock ahead discards unexpired values
    ExpiryWithWrongClock,
    /// A drop bypasses consensus, and erases later `Majority` writes
    MajorityDrop,
    /// A consensus leader with an old configuration file does not enforce `unique`
    OutdatedRules,
    /// An expired `Majority` key keeps its unique value while a region is unreachable
    ExpiredUniqueValue,
    /// A consensus leader without an id range of its own cannot generate keys
    LeaderWithoutRange,
    /// New stock cannot be sold while the first region is unreachable
    RestockWithoutFirstRegion,
    /// Concurrent orders are all rejected, although the stock suffices for one
    CompetingOrders,
    /// A key that had an expiry before `min` was declared becomes negative
    ExpiryBeforeMinimum,
    /// An isolated region stops selling its share after a change of Raft leader
    ShareAfterLeaderChange,
    /// Queueing delay on incoming links is mistaken for clock skew
    DelayAsClockSkew,
    /// A consensus leader behind a slow link blocks the healthy regions
    SlowLeader,
    /// A Redis write to a Counter, Set or Map does not restart the collection's `expiresAfter`
    RedisDoesNotRenew,
    /// Concurrent fractional increments in Redis overwrite each other
    FractionalIncrements,
    /// The expiry of a Redis key affects a later key of the same name
    RedisKeyLifetimes,
    /// A script's `DEL` of a home or `Majority` key succeeds on a stale copy, without effect
    ScriptOnStaleCopy,
    /// The change feed reports a key as deleted although the delete lost a conflict
    LosingDeleteInFeed,
    /// A deleted value of a Document returns, and hides a concurrent PUT
    DeletedFieldReturns,
}

impl Defect {
    /// A seed that showed the defect, and the fault and the collections of that schedule.
    pub(super) fn reproduction(self) -> (u64, Fault, Collection) {
        let plain = |kind| Collection {
            kind,
            ..Collection::default()
        };
        let deleting = |kind| Collection {
            has_deletes: true,
            ..plain(kind)
        };
        let majority = |base| Collection {
            placement: Placement::Majority,
            ..base
        };
        let truncated = |kind| Collection {
            change: Some(Change::Truncate),
            ..plain(kind)
        };
        let expiring = |kind, ms| Collection {
            ttl_ms: Some(ms),
            ..plain(kind)
        };
        let unique = Collection {
            is_unique: true,
            ..plain(Kind::Document)
        };
        match self {
            Defect::RetryThenDelete => (6, Fault::Partition, deleting(Kind::Set)),
            Defect::RetryAcrossDrop => (10, Fault::Partition, truncated(Kind::Counter)),
            Defect::RetriedDrop => (3, Fault::Partition, truncated(Kind::Set)),
            Defect::RetriedStockReset => (3, Fault::Partition, plain(Kind::Stock)),
            Defect::ExpiryWithWrongClock => (4, Fault::WrongClock, expiring(Kind::Set, 600_000)),
            Defect::MajorityDrop => (3, Fault::Partition, majority(truncated(Kind::Set))),
            Defect::OutdatedRules => (5, Fault::OldConfiguration, majority(unique)),
            Defect::LeaderWithoutRange => (5, Fault::Partition, plain(Kind::Document)),
            Defect::ExpiredUniqueValue => (3, Fault::Partition, unique),
            Defect::RestockWithoutFirstRegion => (3, Fault::Partition, plain(Kind::Stock)),
            Defect::ExpiryBeforeMinimum => (3, Fault::Partition, plain(Kind::Stock)),
            Defect::ShareAfterLeaderChange => (3, Fault::StaleDisk, plain(Kind::Stock)),
            Defect::CompetingOrders => (3, Fault::Partition, plain(Kind::Stock)),
            Defect::DelayAsClockSkew => (9, Fault::SlowLink, plain(Kind::Register)),
            Defect::SlowLeader => (3, Fault::SlowLink, majority(plain(Kind::Register))),
            Defect::RedisDoesNotRenew => (3, Fault::Partition, expiring(Kind::Counter, 2000)),
            Defect::FractionalIncrements => (3, Fault::Partition, plain(Kind::RedisCounter)),
            Defect::RedisKeyLifetimes => (3, Fault::Partition, expiring(Kind::RedisSet, 2000)),
            Defect::ScriptOnStaleCopy => {
                (3, Fault::Partition, majority(deleting(Kind::RedisString)))
            }
            Defect::LosingDeleteInFeed => (3, Fault::Partition, deleting(Kind::Register)),
            Defect::DeletedFieldReturns => (6, Fault::Partition, deleting(Kind::Document)),
        }
    }

    /// The seed that reproduced the defect when it was recorded.
    #[must_use]
    pub fn seed(self) -> u64 {
        self.reproduction().0
    }
}
