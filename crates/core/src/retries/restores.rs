//! Orders the restores of one Counter or Map, so that concurrent restores do not add up. See docs/develop/retries.md.
//!
//! Invariant: a restore has a greater generation than every restore that it has seen, whichever records have expired.

use std::cmp::Ordering;

use super::{Addition, TwinState, additions};
use crate::entry::{Entry, Scope};
use crate::idempotency::{Application, Applications};

const VALUE_TAG: u64 = u64::from_be_bytes(*b"restoreV");
const STOCK_TAG: u64 = u64::from_be_bytes(*b"restoreS");

/// Numbers the restores of one key. It takes the place of the request hash, so restores of one generation are twins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Generation {
    number: u64,
    /// A restore of an escrow counter adds a difference, so it replaces no earlier restore.
    is_stock: bool,
}

impl Generation {
    /// Marks a request as a restore. The region that writes it assigns the [actual generation](Self::after).
    #[must_use]
    pub fn first(is_stock: bool) -> Generation {
        Generation {
            number: 0,
            is_stock,
        }
    }

    /// Decodes a request hash. `None` unless the request is a restore.
    #[must_use]
    pub fn of(request: u128) -> Option<Generation> {
        let is_stock = match u64::try_from(request >> 64).ok()? {
            VALUE_TAG => false,
            STOCK_TAG => true,
            _ => return None,
        };
        let number = u64::try_from(request & u128::from(u64::MAX)).ok()?;
        Some(Generation { number, is_stock })
    }

    /// As a request hash.
    #[must_use]
    pub fn request(self) -> u128 {
        let tag = if self.is_stock { STOCK_TAG } else { VALUE_TAG };
        (u128::from(tag) << 64) | u128::from(self.number)
    }

    /// The generation that follows all known restores.
    #[must_use]
    pub fn after(self, known: &Applications) -> Generation {
        let latest = known.0.iter().filter_map(number_of).max();
        Generation {
            number: latest.map_or(0, |number| number.saturating_add(1)),
            ..self
        }
    }

    /// Given an `entry` of this generation and a concurrent restore, returns the additions of the lower generation.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn superseded<S: TwinState>(
        self,
        state: &S,
        entry: &Entry,
        other: &Application,
    ) -> Result<Vec<Addition>, S::Error> {
        let Some(rival) = Generation::of(other.request).filter(|it| !it.is_stock && !self.is_stock)
        else {
            return Ok(Vec::new());
        };
        let own = additions(state, entry);
        let logged = state.read_entry(other.dot, Scope::Whole, |one| additions(state, one))?;
        let theirs = logged.unwrap_or_else(|| {
            let (mut recorded, twin) = (other.stock.clone(), other.as_twin());
            recorded.retain(|(at, _)| !state.may_be_dropped(&at.collection, &twin));
            recorded
        });
        Ok(match self.number.cmp(&rival.number) {
            Ordering::Less if !theirs.is_empty() => own,
            Ordering::Greater if !own.is_empty() => theirs,
            Ordering::Less | Ordering::Equal | Ordering::Greater => Vec::new(),
        })
    }
}

impl Applications {
    /// If a removed entry was the latest restore, keeps its generation as a pinned no-op, which replaces the previous one.
    pub fn keep_generation(&mut self, removed: Application) {
        let number = number_of(&removed);
        if number <= self.0.iter().filter_map(number_of).max() {
            return;
        }
        self.0
            .retain(|one| !(one.is_pinned && one.is_noop && number_of(one).is_some()));
        self.insert(Application {
            counts: false,
            stock: Vec::new(),
            has_twins: false,
            is_pinned: true,
            is_noop: true,
            ..removed
        });
    }
}

fn number_of(application: &Application) -> Option<u64> {
    Generation::of(application.request).map(|generation| generation.number)
}
