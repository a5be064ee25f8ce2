//! A Counter, Set or Map whose writers say different things of its expiry, or nothing.

use atoll_core::collection::CollectionSpec;
use atoll_core::expiry::{self, Expiry};
use atoll_core::intent::{Action, Intent};
use atoll_core::{DataType, Dot, Level, VersionVector};
use atoll_dice::Dice;
use atoll_store::query;

use super::super::trio::{Trio, equal, intent};
use super::{Workload, plain};
use crate::Violation;

/// Later than any schedule ends.
const FAR_MS: u64 = 1 << 42;
const KEYS: u64 = 8;

pub(super) struct Logins {
    dice: Dice,
    spec: CollectionSpec,
    writes: Vec<Written>,
}

struct Written {
    key: String,
    dot: Dot,
    seen: VersionVector,
    /// As its region showed it afterwards.
    expires: Option<u64>,
}

impl Logins {
    pub(super) fn new(mut dice: Dice) -> Result<Logins, Violation> {
        let data_type = *dice.pick(&[DataType::Counter, DataType::Set, DataType::Map]);
        Ok(Logins {
            dice,
            spec: plain("logins", data_type)?,
            writes: Vec::new(),
        })
    }

    fn expires(&self, store: &Trio, place: usize, key: &str) -> Result<Option<u64>, Violation> {
        let (read, key) = (&**store.region(place).engine(), key.parse());
        let slots = query::slots(read, &self.spec.name, &key.map_err(Violation::broken)?)?;
        Ok(expiry::of_key(&slots))
    }
}

impl Workload for Logins {
    fn level(&self) -> Level {
        Level::EXPIRY_EVERYWHERE
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.declare(place, std::slice::from_ref(&self.spec))
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let (key, n) = (self.dice.below(KEYS).to_string(), store.now_ms);
        let ops = match self.spec.data_type {
            DataType::Counter => r#"{"increment":1}"#.to_owned(),
            DataType::Set => format!(r#"{{"add":[{n}]}}"#),
            _ => format!(r#"{{"put":{{"{n}":1}}}}"#),
        };
        let expiry = self
            .dice
            .one_in(2)
            .then(|| Expiry::At(FAR_MS + self.dice.below(9)));
        let intent = Intent {
            expiry,
            ..intent(&self.spec.name, &key, Action::Ops(ops.into()))?
        };
        let (seen, before) = (
            store.applied(place).clone(),
            self.expires(store, place, &key)?,
        );
        if let Some((dot, _)) = store
            .write(place, vec![intent])?
            .ok()
            .and_then(|one| one.entry)
        {
            let expires = self.expires(store, place, &key)?;
            if expiry.is_none() {
                equal("operation-keeps-expiry", &before, &expires)?;
            }
            self.writes.push(Written {
                key,
                dot,
                seen,
                expires,
            });
        }
        Ok(())
    }

    fn check(&self, _: &Trio, _: usize) -> Result<(), Violation> {
        Ok(())
    }

    /// Of the writes that no other has seen, one that stays keeps the key; else it lives as long as the longest says.
    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        // Both regions that could object may have taken over another's state instead.
        if store.report.joined > 1 {
            return Ok(());
        }
        for key in (0..KEYS).map(|key| key.to_string()) {
            let all = Vec::from_iter(self.writes.iter().filter(|write| write.key == key));
            let last = all
                .iter()
                .filter(|one| all.iter().all(|other| !other.seen.covers(one.dot)));
            let longest = last.map(|one| one.expires.unwrap_or(u64::MAX)).max();
            let found = self.expires(store, 0, &key)?.unwrap_or(u64::MAX);
            // A region's objection may come after a later expiry, and errs towards staying.
            let has_stayed = all.iter().any(|one| one.expires.is_none());
            if !(has_stayed && found == u64::MAX) {
                equal("the-longest-counts", &longest.unwrap_or(u64::MAX), &found)?;
            }
        }
        Ok(())
    }
}
