//! Schedules for the type Text: people type, delete and restore in any region, folds are written long after they were read,
//! and a region may learn the type late. Apply never looks into an update, so here one is a set of numbers.

use std::collections::BTreeSet;

use bytes::Bytes;

use atoll_core::collection::Rules;
use atoll_core::intent::{Action, Intent};
use atoll_core::text::{Change, Fold, Notice, VERSION_KEYS};
use atoll_core::{
    CollectionName, CollectionSpec, DataType, Dot, Key, Level, Policy, Timestamp, UpdateDelete,
    VersionVector,
};
use atoll_store::engine::Family;
use atoll_store::records::slot_key;
use atoll_store::texts::Reader;
use atoll_store::{Command, Outcome, Request};

use crate::dice::Dice;
use crate::trio::{REGIONS, Trio, equal, records};
use crate::{Report, Trace, Violation};

const HOUR_MS: u64 = 3_600_000;

struct World {
    dice: Dice,
    store: Trio,
    collection: CollectionName,
    key: Key,
    /// Each update, and without a number each restore.
    typed: Vec<(Dot, Option<u64>)>,
    /// Each delete, and what it had seen.
    deletes: Vec<(Dot, VersionVector)>,
    /// The fold that each region has read and not written.
    folds: [Vec<(Key, Change)>; REGIONS],
    /// What a client has read some time ago.
    context: VersionVector,
    report: Report,
}

/// Plays the schedule of a seed.
///
/// # Errors
/// The first [`Violation`].
pub fn simulate(seed: u64, trace: Option<Box<Trace>>) -> Result<Report, Violation> {
    let mut world = World {
        dice: Dice::new(seed),
        store: Trio::new(trace)?,
        collection: "pads".parse().map_err(Violation::broken)?,
        key: Key::new("home".into()).map_err(Violation::broken)?,
        typed: Vec::new(),
        deletes: Vec::new(),
        folds: Default::default(),
        context: VersionVector::new(),
        report: Report::default(),
    };
    world.play()?;
    Ok(world.report)
}

impl World {
    fn play(&mut self) -> Result<(), Violation> {
        self.store
            .begin(*self.dice.pick(&[Level::FIRST, Level::NEWEST]))?;
        let late = self.dice.one_in(4);
        (usize::from(late)..REGIONS).try_for_each(|place| self.declare(place))?;
        let steps = self.dice.between(20, 100);
        let comes_round_at = self.dice.below(16 * steps);
        for step in 0..steps {
            let place = self.dice.index(REGIONS);
            if step == comes_round_at {
                self.come_round(1)?;
            }
            self.step(place)?;
            self.check_region(place)?;
        }
        self.deliver_all()?;
        for place in 0..REGIONS {
            self.declare(place)?;
            self.check_region(place)?;
        }
        self.check_at_rest(usize::from(late))
    }

    fn step(&mut self, place: usize) -> Result<(), Violation> {
        let (other, drawn) = (self.dice.index(REGIONS), self.dice.below(32));
        match drawn {
            0..=8 => self.store.deliver(other, place, self.dice.index(8))?,
            9 => self.declare(place)?,
            10 => self.context = self.store.applied(place).clone(),
            11 => self.store.now_ms += *self.dice.pick(&[HOUR_MS / 4, 20 * HOUR_MS]),
            _ if !self.store.seats[place]
                .region
                .catalog()
                .has_texts(&self.collection) => {}
            12..=19 => self.type_once(place)?,
            20..=23 => self.read_fold(place)?,
            24..=27 => {
                let changes = std::mem::take(&mut self.folds[place]).into_iter();
                self.write(
                    place,
                    changes
                        .map(|(key, change)| change.intent(self.collection.clone(), key))
                        .collect(),
                )?;
            }
            28 | 29 => self.delete(place)?,
            _ => {
                let was_deleted = self.is_deleted(place);
                let dot = self.write(place, vec![self.intent(Change::Restore(()))])?;
                equal("only-deleted-is-restored", &was_deleted, &dot.is_some())?;
                self.typed.extend(dot.map(|dot| (dot, None)));
            }
        }
        Ok(())
    }

    fn type_once(&mut self, place: usize) -> Result<(), Violation> {
        let (number, is_deleted) = (self.typed.len() as u64, self.is_deleted(place));
        let dot = self.write(place, vec![self.intent(Change::Update(update([number])))])?;
        self.typed.extend(dot.map(|dot| (dot, Some(number))));
        equal("deleted-stays-deleted", &is_deleted, &dot.is_none())
    }

    /// Types, and folds some of it, until a region's pieces take paths again that earlier ones had.
    fn come_round(&mut self, place: usize) -> Result<(), Violation> {
        for _ in 0..self.dice.between(240, 270) {
            self.type_once(place)?;
            if self.dice.one_in(40) {
                let (text, me) = (
                    self.reader(place)?,
                    self.store.seats[place].region.replica(),
                );
                let merged = update(numbers(
                    &text.updates(text.text.folded_by(Fold::Bundle(me)))?,
                ));
                self.write(place, vec![self.intent(text.text.bundle(me, merged))])?;
            }
        }
        Ok(())
    }

    fn delete(&mut self, place: usize) -> Result<(), Violation> {
        let context = self
            .dice
            .one_in(4)
            .then(|| self.context.meet(self.store.applied(place)));
        let seen = context
            .clone()
            .unwrap_or_else(|| self.store.applied(place).clone());
        let dot = self.write(
            place,
            vec![Intent {
                action: Action::Delete,
                context,
                ..self.intent(Change::Restore(()))
            }],
        )?;
        self.deletes.extend(dot.map(|dot| (dot, seen)));
        Ok(())
    }

    fn read_fold(&mut self, place: usize) -> Result<(), Violation> {
        let (me, id) = (self.store.seats[place].region.replica(), self.dice.draw());
        let fold = *self.dice.pick(&[Fold::Bundle(me), Fold::Whole]);
        let reader = self.reader(place)?;
        let parts = reader.text.folded_by(fold);
        let merged = update(numbers(&reader.updates(parts.clone())?));
        self.folds[place] = match fold {
            _ if parts.is_empty() => Vec::new(),
            Fold::Bundle(me) => vec![(self.key.clone(), reader.text.bundle(me, merged))],
            Fold::Whole => reader.text.whole(
                &self.key,
                merged,
                id.into(),
                Timestamp::from_millis(self.store.now_ms - 30 * HOUR_MS),
            ),
        };
        Ok(())
    }

    /// By the definition: each update that the region has was seen by a delete that it has.
    fn is_deleted(&self, place: usize) -> bool {
        let applied = self.store.applied(place);
        let deletes = || self.deletes.iter().filter(|(dot, _)| applied.covers(*dot));
        let mut typed = self.typed.iter().filter(|(dot, _)| applied.covers(*dot));
        deletes().next().is_some()
            && typed.all(|(dot, _)| deletes().any(|(_, seen)| seen.covers(*dot)))
    }

    fn expected(&self, place: usize) -> BTreeSet<u64> {
        let applied = self
            .typed
            .iter()
            .filter(|(dot, _)| self.store.applied(place).covers(*dot));
        applied.filter_map(|(_, number)| *number).collect()
    }

    fn check_region(&self, place: usize) -> Result<(), Violation> {
        let reader = self.reader(place)?;
        equal(
            "nothing-typed-is-lost",
            &self.expected(place),
            &numbers(&reader.updates(reader.text.parts())?),
        )?;
        equal(
            "deleted-or-whole",
            &self.is_deleted(place),
            &reader.text.is_deleted(),
        )
    }

    /// The regions from `first_declared` on have had the type all along.
    fn check_at_rest(&mut self, first_declared: usize) -> Result<(), Violation> {
        let state = records(&self.store.seats[0].region, Family::State, b"")?;
        for (place, seat) in self.store.seats.iter().enumerate() {
            equal(
                "convergence",
                &state,
                &records(&seat.region, Family::State, b"")?,
            )?;
            equal("no-ledger-rows", &0, &seat.region.applied().ledger_rows)?;
            let told = seat.notices.iter().filter_map(|notice| {
                if let Notice::Update(update) = notice {
                    Some(update.clone())
                } else {
                    None
                }
            });
            if place >= first_declared {
                equal(
                    "editors-are-told",
                    &self.expected(place),
                    &numbers(&Vec::from_iter(told)),
                )?;
            }
        }
        let text = self.reader(0)?.text;
        let named = BTreeSet::from_iter(text.versions().iter().map(atoll_core::text::Version::key));
        for (place, _) in state {
            let key = slot_key::decode(&place).map_err(Violation::broken)?.key;
            equal(
                "no-version-left",
                &key.as_str().starts_with(VERSION_KEYS),
                &named.contains(&key),
            )?;
        }
        self.report.conflicts += u64::from(text.is_deleted());
        self.store.check_any_grouping(self.dice.index(REGIONS))
    }

    fn deliver_all(&mut self) -> Result<(), Violation> {
        (0..REGIONS * REGIONS)
            .try_for_each(|n| self.store.deliver(n % REGIONS, n / REGIONS, usize::MAX))
    }

    fn declare(&mut self, place: usize) -> Result<(), Violation> {
        let spec = CollectionSpec {
            name: self.collection.clone(),
            data_type: DataType::Text,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Rules::default(),
        };
        self.store
            .apply(
                place,
                Command::Configure {
                    collections: vec![spec],
                },
            )
            .map(drop)
    }

    fn intent(&self, change: Change) -> Intent {
        change.intent(self.collection.clone(), self.key.clone())
    }

    /// Answers with its entry, unless it was refused or changed nothing.
    fn write(&mut self, place: usize, intents: Vec<Intent>) -> Result<Option<Dot>, Violation> {
        if intents.is_empty() {
            return Ok(None);
        }
        let requests = vec![Request {
            intents,
            trace: None,
            idempotency: None,
            generates_key: false,
            is_away: false,
        }];
        let Outcome::Written(mut all) = self.store.apply(
            place,
            Command::Write {
                now: self.store.now(),
                requests,
            },
        )?
        else {
            return Err(Violation::broken("a write has no outcome"));
        };
        let written = all.remove(0);
        self.report.operations += 1;
        *if written.is_ok() {
            &mut self.report.acknowledged
        } else {
            &mut self.report.refused
        } += 1;
        Ok(written
            .ok()
            .and_then(|written| written.entry)
            .map(|(dot, _)| dot))
    }

    fn reader(&self, place: usize) -> Result<Reader<'_>, Violation> {
        Ok(Reader::open(
            &**self.store.seats[place].region.engine(),
            &self.collection,
            &self.key,
        )?)
    }
}

fn update(numbers: impl IntoIterator<Item = u64>) -> Bytes {
    numbers.into_iter().flat_map(u64::to_be_bytes).collect()
}

fn numbers(updates: &[Bytes]) -> BTreeSet<u64> {
    updates
        .iter()
        .flat_map(|update| update.as_chunks().0)
        .copied()
        .map(u64::from_be_bytes)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_hold_in_schedules_that_refuse_and_delete() {
        let mut sum = Report::default();
        for seed in 0..300 {
            sum.add(
                &simulate(seed, None)
                    .unwrap_or_else(|violation| panic!("seed {seed} breaks {violation}")),
            );
        }
        assert!(
            sum.refused > 100 && sum.acknowledged > sum.refused && sum.conflicts > 10,
            "{sum:?}"
        );
    }
}
