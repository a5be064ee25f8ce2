//! A model of the documented behaviour, which judges what clients saw. No I/O.
//!
//! Every write adds a unique *item* to a key: a value, an element, a field, a word or one bit of a counter. A read
//! returns a set of items. [`items`] decides which items a read must and must not return, and [`stock`] bounds the
//! counters that have a minimum. A write with an unknown outcome may take effect at any later time, or never.

mod items;
mod stock;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use atoll_core::{Dot, VersionVector};

use super::collection::{Collection, Kind};
use super::world::Checked;

pub(super) type Items = BTreeSet<u64>;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Action {
    Write(u64),
    /// A write on the condition that the key is absent.
    Create(u64),
    /// A write that changes no item, but renews the TTL.
    Touch,
    Remove(u64),
    Delete,
    Drop,
    /// Recreates missing keys from a backup that was complete at this time.
    Restore {
        backup_ms: u64,
    },
    Read(Items),
    AdjustStock(i64),
    ReadStock(i64),
}

/// A request with all its retries. Requests that certainly had no effect are not recorded.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    pub(super) collection: usize,
    /// `None` for the whole collection.
    pub(super) key: Option<usize>,
    pub(super) action: Action,
    pub(super) began_ms: u64,
    /// Entries that the operation has certainly seen.
    pub(super) seen: VersionVector,
    /// Whether the key's home region or cross-region consensus orders the operation.
    pub(super) is_ordered: bool,
    /// Whether retries may have logged the request more than once.
    pub(super) may_have_copies: bool,
    /// `None` if the outcome is unknown.
    pub(super) completion: Option<Completion>,
}

#[derive(Clone, Debug)]
pub(super) struct Completion {
    pub(super) at_ms: u64,
    /// Covers the operation, and all that it may have seen.
    pub(super) vector: VersionVector,
    /// Known only for a write with a single copy.
    pub(super) dot: Option<Dot>,
}

#[derive(Default)]
pub(super) struct History {
    pub(super) operations: Vec<Operation>,
    /// At the end of each period, every node had all that was complete at its start.
    pub(super) barriers: Vec<Range<u64>>,
    /// When a region lost its disks.
    pub(super) destroyed_ms: Option<u64>,
}

impl History {
    /// Checks every read of one key.
    pub(super) fn check(&self, collection: &Collection, key: usize) -> Checked {
        let key = self.of_key(collection, key);
        match collection.kind {
            Kind::Stock => stock::check(&key),
            _ => items::check(&key),
        }
    }

    /// Acknowledged values that no write has replaced. Each must be current, or in the conflict ledger.
    pub(super) fn unreplaced(&self, collection: &Collection, key: usize) -> Items {
        items::unreplaced(&self.of_key(collection, key))
    }

    /// Makes the outcome unknown for operations that depend on the entry `first_lost` of a destroyed region.
    /// Consensus has no such exception.
    pub(super) fn lose_from(&mut self, first_lost: Dot) {
        for operation in self.operations.iter_mut().filter(|one| !one.is_ordered) {
            // Without a token, the vector is read from the disks when the response arrives, which can be too late.
            let period = operation.began_ms..=operation.ended_ms();
            let was_in_flight = self.destroyed_ms.is_some_and(|ms| period.contains(&ms));
            operation
                .completion
                .take_if(|end| end.vector.covers(first_lost) || was_in_flight && end.dot.is_none());
        }
    }

    fn of_key<'a>(&'a self, collection: &'a Collection, key: usize) -> KeyHistory<'a> {
        let applies = |one: &&Operation| {
            one.collection == collection.number && one.key.is_none_or(|own| own == key)
        };
        KeyHistory {
            name: format!("{}/k{key}", collection.name()),
            collection,
            operations: self.operations.iter().filter(applies).collect(),
            barriers: &self.barriers,
        }
    }
}

struct KeyHistory<'a> {
    name: String,
    collection: &'a Collection,
    operations: Vec<&'a Operation>,
    barriers: &'a [Range<u64>],
}

impl KeyHistory<'_> {
    fn all(&self) -> impl Iterator<Item = &Operation> + Clone {
        self.operations.iter().copied()
    }

    /// Whether `later` has certainly seen `earlier`.
    fn precedes(&self, earlier: &Operation, later: &Operation) -> bool {
        let Some(end) = earlier
            .completion
            .as_ref()
            .filter(|end| end.at_ms < later.began_ms)
        else {
            return false;
        };
        earlier.is_ordered && later.is_ordered
            || later.seen.covers_all(&end.vector)
            || self
                .barriers
                .iter()
                .any(|barrier| end.at_ms <= barrier.start && barrier.end <= later.began_ms)
    }

    /// Whether `later` may have seen `earlier`.
    fn may_precede(&self, earlier: &Operation, later: &Operation) -> bool {
        let dot = earlier.completion.as_ref().and_then(|end| end.dot);
        earlier.began_ms <= later.ended_ms()
            && dot
                .zip(later.completion.as_ref())
                .is_none_or(|(dot, end)| end.vector.covers(dot) || self.may_have_void_copy(earlier))
    }

    /// After a drop has voided a write, a retry logs it again, even in the same region. The dot names only the last copy.
    fn may_have_void_copy(&self, write: &Operation) -> bool {
        write.may_have_copies
            && self.all().any(|one| {
                one.action == Action::Drop
                    && one.began_ms <= write.ended_ms()
                    && !self.precedes(one, write)
            })
    }
}

impl Operation {
    fn ended_ms(&self) -> u64 {
        self.completion.as_ref().map_or(u64::MAX, |end| end.at_ms)
    }

    fn written(&self) -> Option<u64> {
        if let Action::Write(item) | Action::Create(item) = self.action {
            Some(item)
        } else {
            None
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = self
            .completion
            .as_ref()
            .map_or("?".into(), |end| end.at_ms.to_string());
        write!(f, "{:?} at {}..{end} ms", self.action, self.began_ms)
    }
}
