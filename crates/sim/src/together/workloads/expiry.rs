//! Keys that expire: regions with true clocks write, renew and sweep them.

use atoll_core::expiry::{self, Expires};
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::state::SlotName;
use atoll_core::view::Answer;
use atoll_core::{CollectionSpec, DataType, Dot, Entry, Level, Value, sweep};
use atoll_store::engine::Family;
use atoll_store::{Upkeep, query, records};
use bytes::Bytes;
use serde_json::json;

use super::Workload;
use crate::dice::Dice;
use crate::schedule::{declare, region_name};
use crate::together::trio::{REGIONS, Trio, equal, intent};
use crate::{Violation, intents};

const KEY: &str = "session";

pub(in crate::together) struct Expiry {
    dice: Dice,
    collections: Vec<CollectionSpec>,
    barriers: [Option<Barrier>; REGIONS],
    /// Off only where a test wants to see what that breaks.
    pub(in crate::together) awaits_barrier: bool,
}

/// A region's empty entry.
#[derive(Clone, Copy)]
struct Barrier {
    dot: Dot,
    written_ms: u64,
}

impl Workload for Expiry {
    fn level(&self) -> Level {
        Level::EXPIRY
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.declare(place, &self.collections)
    }

    /// A Document is put with `a` and `b`, and renewed by a patch of another field. A Register is only put.
    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.now_ms += self.dice.below(16);
        // Below level 8, apply leaves it to the node to refuse such a write before it sweeps.
        let is_old = store.region(place).catalog().level < Level::EIGHTH;
        if is_old && !store.has(place, &self.collections[0].name) {
            return Ok(());
        }
        let (spec, n) = (self.dice.pick(&self.collections).clone(), store.now_ms);
        let (action, precondition) = match (spec.data_type, self.dice.below(8)) {
            (DataType::Register, _) => (Action::Put(Value::json(n.to_string())), None),
            (DataType::Document, 0) => (Action::Delete, None),
            (DataType::Document, choice @ 1..=3) => (
                Action::Put(Value::json(json!({ "a": n, "b": n }).to_string())),
                (choice == 1).then_some(Precondition::Absent),
            ),
            (DataType::Document, _) => (
                Action::Patch(json!({ "seen": n }).to_string().into()),
                Some(Precondition::Present),
            ),
            (data_type, _) => (intents::change(data_type, n, &mut self.dice), None),
        };
        let intent = Intent {
            precondition,
            expiry: intents::expiry(&mut self.dice),
            ..intent(&spec.name, KEY, action)?
        };
        store.write(place, vec![intent]).map(drop)
    }

    /// As a leader does it: an empty entry, and once that is stable, what had expired before it.
    fn keep(&mut self, store: &mut Trio, place: usize) -> Result<bool, Violation> {
        let (region, now) = (store.region(place), store.now());
        let (me, applied) = (region.replica(), region.applied());
        let due = match self.barriers[place].filter(|barrier| barrier.dot.replica == me) {
            None if due_at(store, place, store.now_ms)?.is_empty() => return Ok(false),
            None => {
                self.barriers[place] = Some(Barrier {
                    dot: Dot::new(me, applied.vector.get(me) + 1),
                    written_ms: store.now_ms,
                });
                Vec::new()
            }
            Some(barrier) if self.awaits_barrier && !applied.stable.covers(barrier.dot) => {
                return Ok(true);
            }
            Some(barrier) => {
                self.barriers[place] = None;
                due_at(store, place, barrier.written_ms)?
            }
        };
        store.finish(place, &Upkeep::Expire { now, due })?;
        Ok(true)
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        if !store.has(place, &self.collections[0].name) {
            return Ok(());
        }
        let key = KEY.parse().map_err(Violation::broken)?;
        let answer = |spec: &CollectionSpec| {
            store.answer(place, &SlotName::root(&spec.name, &key), store.now_ms)
        };
        equal(
            "the-longest-counts",
            &self.is_register_alive(store, place),
            &!matches!(answer(&self.collections[0])?, Answer::Absent),
        )?;
        if let Answer::One(document) = answer(&self.collections[1])? {
            let document: serde_json::Value =
                serde_json::from_slice(&document.data).map_err(Violation::broken)?;
            if document.get("a").and(document.get("b")).is_none() {
                let what = format!("r{place} shows {document}");
                return Err(Violation::new("renewed-whole", what));
            }
        }
        Ok(())
    }

    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        let key = KEY.parse().map_err(Violation::broken)?;
        for place in 0..REGIONS {
            let mut records = store.records(place, Family::Meta, b"expiry/")?;
            records
                .retain(|(record, _)| record.windows(KEY.len()).any(|part| part == KEY.as_bytes()));
            equal("expired-is-gone", &Vec::new(), &records)?;
            for spec in &self.collections {
                let slots = query::slots(&**store.region(place).engine(), &spec.name, &key)?;
                equal("expired-is-gone", &None, &expiry::of_key(&slots))?;
            }
        }
        Ok(())
    }
}

impl Expiry {
    pub(in crate::together) fn new(mut dice: Dice) -> Expiry {
        let types = [
            DataType::Register,
            DataType::Document,
            *dice.pick(&[DataType::Counter, DataType::Set, DataType::Map]),
        ];
        let regions = Vec::from_iter((0..REGIONS).map(region_name));
        let mut collections = declare(&types, &regions, &mut dice);
        for spec in &mut collections {
            spec.rules.expires_after_ms = dice.one_in(3).then_some(50);
        }
        Expiry {
            dice,
            collections,
            barriers: [None; REGIONS],
            awaits_barrier: true,
        }
    }

    /// Whether a put that no other one has seen is still to expire, or stays. Sweeps play no part in it.
    fn is_register_alive(&self, store: &Trio, place: usize) -> bool {
        let is_put = |entry: &&Entry| {
            let mut operations = entry.operations.iter();
            operations.any(|one| {
                one.collection == self.collections[0].name
                    && !one.is_expiry()
                    && !one.is_retraction()
            })
        };
        let puts = Vec::from_iter(store.written_within(store.applied(place)).filter(is_put));
        let mut last = puts
            .iter()
            .filter(|put| puts.iter().all(|other| !other.dependencies.covers(put.dot)));
        last.any(|put| put.operations[0].expires.is_none_or(|at| at > store.now_ms))
    }
}

/// The records of keys that had expired by then, of all origins that a region clears up after.
fn due_at(store: &Trio, place: usize, at: u64) -> Result<Vec<Bytes>, Violation> {
    let (region, mut due) = (store.region(place), Vec::new());
    let members = &region.catalog().regions;
    for (origin, _) in members.iter() {
        if sweep::responsible(origin, members) == Some(region.replica()) {
            let expires = Expires { at, origin };
            due.extend(records::expiry::due(&**region.engine(), expires, b"")?);
        }
    }
    Ok(due)
}
