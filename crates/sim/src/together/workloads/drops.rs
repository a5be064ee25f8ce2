//! A collection that any region drops at any time, and declares anew with a type of its choice. Each write also counts in a
//! collection that stays.

use std::collections::BTreeMap;

use atoll_core::collection::CollectionSpec;
use atoll_core::drops::Dropping;
use atoll_core::expiry::Expiry;
use atoll_core::field::Field;
use atoll_core::intent::{Action, Intent};
use atoll_core::state::SlotName;
use atoll_core::view::Answer;
use atoll_core::{DataType, Dot, Level, Path, Value, VersionVector};
use atoll_dice::Dice;
use atoll_store::command::{Command, Upkeep};
use atoll_store::engine::Family;
use atoll_store::region::Outcome;
use atoll_store::{Request, query};

use super::super::trio::{REGIONS, Trio, equal, intent};
use super::{Workload, plain};
use crate::Violation;
use crate::intents;

const NAME: &str = "drafts";
const KEY: &str = "a";
/// Longer than any schedule.
const YEAR_MS: u64 = 365 * 86_400_000;

pub(super) struct Drafts {
    dice: Dice,
    specs: Vec<CollectionSpec>,
    total: CollectionSpec,
    /// The copies of each request.
    drops: BTreeMap<String, Vec<Dot>>,
    writes: Vec<Written>,
}

struct Written {
    dot: Dot,
    seen: VersionVector,
}

impl Drafts {
    pub(super) fn new(dice: Dice) -> Result<Drafts, Violation> {
        let specs = DataType::OF_KEYS.map(|data_type| plain(NAME, data_type));
        let mut specs = specs.into_iter().collect::<Result<Vec<_>, _>>()?;
        specs[1].rules.fields.push(Field {
            path: Path::from_pointer("/a").unwrap_or_default(),
            then: Path::from_pointer("/b"),
            is_unique: true,
            ..Field::default()
        });
        Ok(Drafts {
            dice,
            specs,
            total: plain("drafts-total", DataType::Counter)?,
            drops: BTreeMap::new(),
            writes: Vec::new(),
        })
    }

    /// The drops that a region has.
    fn known(&self, store: &Trio, place: usize) -> Vec<&Vec<Dot>> {
        self.drops
            .values()
            .filter(|copies| has_any(store.applied(place), copies))
            .collect()
    }

    /// Regions that know equally many drops use the same idempotency key.
    fn drop_with_key(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let key = format!("drop-{}", self.known(store, place).len());
        let action = Action::Drop {
            stays_declared: false,
        };
        let mut request = Request::new(vec![intent(&self.specs[0].name, KEY, action)?]);
        request.idempotency = key.parse().ok();
        let written = store.send(place, request)?.ok().filter(|one| !one.repeats);
        if let Some((dot, _)) = written.and_then(|one| one.entry) {
            self.drops.entry(key).or_default().push(dot);
        }
        Ok(())
    }

    fn write(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let catalog = store.region(place).catalog();
        let Some(spec) = catalog.collections.get(&self.specs[0].name) else {
            return Ok(());
        };
        let change = intents::change(spec.data_type, store.now_ms, &mut self.dice);
        let is_delete = change == Action::Delete;
        let expires = !is_delete && self.dice.one_in(4);
        let intents = vec![
            Intent {
                expiry: expires.then_some(Expiry::After(YEAR_MS)),
                ..intent(&spec.name, KEY, change)?
            },
            intent(
                &self.total.name,
                KEY,
                Action::Ops(r#"{"increment":1}"#.into()),
            )?,
        ];
        let seen = store.applied(place).clone();
        let entry = store.write(place, intents)?.ok().and_then(|one| one.entry);
        self.writes
            .extend(entry.map(|(dot, _)| Written { dot, seen }));
        Ok(())
    }
}

fn has_any(vector: &VersionVector, copies: &[Dot]) -> bool {
    copies.iter().any(|dot| vector.covers(*dot))
}

impl Workload for Drafts {
    fn level(&self) -> Level {
        Level::DROPS
    }

    /// Regions that know the same drops declare the same type.
    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let spec = self.specs[self.known(store, place).len() % self.specs.len()].clone();
        store.undeclare(place, std::slice::from_ref(&spec))?;
        store.declare(place, &[spec, self.total.clone()])
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        match self.dice.below(12) {
            0 => {
                let dropping = Dropping {
                    collection: self.specs[0].name.clone(),
                    stays_declared: false,
                    discarded: 0,
                    request: None,
                    seen: None,
                };
                let drop = Upkeep::Drop {
                    now: store.now(),
                    dropping,
                };
                if let Outcome::Written(written) = store.apply(place, Command::Upkeep(drop))? {
                    let entries = written.into_iter().flatten().filter_map(|one| one.entry);
                    self.drops
                        .extend(entries.map(|(dot, _)| (dot.to_string(), vec![dot])));
                }
                Ok(())
            }
            4 => self.drop_with_key(store, place),
            1..=3 => self.declare(store, place),
            _ => self.write(store, place),
        }
    }

    fn keep(&mut self, store: &mut Trio, place: usize) -> Result<bool, Violation> {
        let has_work = store.region(place).catalog().dropped.clearing.is_some();
        store.finish(place, &Upkeep::ClearDropped)?;
        store.finish(place, &Upkeep::Index).map(|()| has_work)
    }

    /// Nothing is left of a write that has missed a drop, and the rest of its batch is.
    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let (key, drops) = (
            KEY.parse().map_err(Violation::broken)?,
            self.known(store, place),
        );
        let read = &**store.region(place).engine();
        for (_, slot) in query::slots(read, &self.specs[0].name, &key)? {
            let sums = slot.counter.contributions.iter();
            let sums = sums.map(|sum| Dot::new(sum.replica, sum.position.seq));
            for dot in slot.siblings.iter().map(|version| version.dot).chain(sums) {
                let mut writes = self.writes.iter().filter(|write| write.dot == dot);
                if writes.any(|write| drops.iter().any(|copies| !has_any(&write.seen, copies))) {
                    return Err(Violation::new(
                        "dropped-is-gone",
                        format!("r{place} has {dot}"),
                    ));
                }
            }
        }
        let writes = self.writes.iter();
        let count = writes
            .filter(|one| store.applied(place).covers(one.dot))
            .count();
        if count == 0 || !store.has(place, &self.total.name) {
            return Ok(());
        }
        let total = store.answer(place, &SlotName::root(&self.total.name, &key), store.now_ms)?;
        equal(
            "others-stay",
            &Answer::One(Value::json(count.to_string())),
            &total,
        )
    }

    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        let rows = |place: usize| {
            let drops = &store.region(place).catalog().dropped.drops;
            Vec::from_iter(
                drops
                    .0
                    .get(&self.specs[0].name)
                    .into_iter()
                    .flat_map(|name| name.all.clone()),
            )
        };
        equal(
            "drop-has-a-row",
            &self.drops.values().flatten().count(),
            &rows(0).len(),
        )?;
        for place in 1..REGIONS {
            equal("drop-has-a-row", &rows(0), &rows(place))?;
            for prefix in [&b"expiry/"[..], b"field/drafts"] {
                let records = |place| store.records(place, Family::Meta, prefix);
                equal("dropped-is-gone", &records(0)?, &records(place)?)?;
            }
        }
        Ok(())
    }
}
