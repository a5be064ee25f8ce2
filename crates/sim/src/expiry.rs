//! Schedules for keys that expire: three regions with true clocks write, renew and sweep them, while entries arrive late.

use atoll_core::expiry::{self, Expires};
use atoll_core::intent::{Action, Intent, Parsed, Precondition};
use atoll_core::view::Answer;
use atoll_core::{CollectionSpec, DataType, Dot, Entry, Level, Value, types};
use atoll_store::compare::Records;
use atoll_store::engine::Family;
use atoll_store::{Command, Outcome, Request, Upkeep, query, records};
use serde_json::json;

use crate::dice::Dice;
use crate::invariants::no_false_alarm;
use crate::schedule::{declare, region_name};
use crate::trio::{self, REGIONS, Trio, equal};
use crate::{Report, Trace, Violation, intents};

const KEY: &str = "session";

struct World {
    dice: Dice,
    store: Trio,
    collections: Vec<CollectionSpec>,
    /// Each region's empty entry, and when it was written.
    barriers: [Option<(Dot, u64)>; REGIONS],
    /// Off only where a test wants to see what that breaks.
    awaits_barrier: bool,
    compared: Option<Records>,
    report: Report,
}

/// Plays the schedule of a seed.
///
/// # Errors
/// The first [`Violation`].
pub fn simulate(seed: u64, trace: Option<Box<Trace>>) -> Result<Report, Violation> {
    play(seed, trace, true)
}

fn play(seed: u64, trace: Option<Box<Trace>>, awaits_barrier: bool) -> Result<Report, Violation> {
    let mut dice = Dice::new(seed);
    let types = [
        DataType::Register,
        DataType::Document,
        *dice.pick(&[DataType::Counter, DataType::Set, DataType::Map]),
    ];
    let mut collections = declare(
        &types,
        &Vec::from_iter((0..REGIONS).map(region_name)),
        &mut dice,
    );
    for spec in &mut collections {
        spec.rules.expires_after_ms = dice.one_in(3).then_some(50);
    }
    let mut world = World {
        dice,
        store: Trio::new(trace)?,
        collections,
        barriers: [None; REGIONS],
        awaits_barrier,
        compared: None,
        report: Report::default(),
    };
    world.store.begin(Level::NEWEST)?;
    for place in 0..REGIONS {
        world.store.apply(
            place,
            Command::Configure {
                collections: world.collections.clone(),
            },
        )?;
    }
    world.rest()?;
    for _ in 0..world.dice.between(20, 150) {
        let place = world.dice.index(REGIONS);
        world.step(place)?;
        world.check_answers(place)?;
    }
    world.store.now_ms += 1000;
    world.rest()?;
    world.check_at_rest()?;
    Ok(world.report)
}

impl World {
    fn step(&mut self, place: usize) -> Result<(), Violation> {
        self.store.now_ms += self.dice.below(8);
        match self.dice.below(16) {
            0..=3 => self
                .store
                .deliver(self.dice.index(REGIONS), place, self.dice.index(12)),
            4 | 5 => self.store.tell_stable(place),
            6..=8 => self.sweep(place),
            9 => no_false_alarm::check(place, &self.store.seats[place].region, &mut self.compared),
            _ => self.write(place),
        }
    }

    /// A Document is put with `a` and `b`, and renewed by a patch of another field. A Register is only put.
    fn write(&mut self, place: usize) -> Result<(), Violation> {
        let (spec, n) = (self.dice.pick(&self.collections).clone(), self.store.now_ms);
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
        let (key, expiry) = (
            KEY.parse().map_err(Violation::broken)?,
            intents::expiry(&mut self.dice),
        );
        let intent = Intent {
            collection: spec.name,
            key,
            action,
            precondition,
            context: None,
            parsed: Parsed::default(),
            expiry,
        };
        let request = Request {
            intents: vec![intent],
            trace: None,
            idempotency: None,
            generates_key: false,
            is_away: false,
        };
        match self.store.apply(
            place,
            Command::Write {
                now: self.store.now(),
                requests: vec![request],
            },
        )? {
            Outcome::Written(all) if all[0].is_ok() => self.report.acknowledged += 1,
            _ => self.report.refused += 1,
        }
        Ok(())
    }

    /// As a leader does it: an empty entry, and once that is stable, what had expired before it.
    fn sweep(&mut self, place: usize) -> Result<(), Violation> {
        let (region, now) = (&self.store.seats[place].region, self.store.now());
        let origin = region.replica();
        let due = match self.barriers[place] {
            None => {
                self.barriers[place] = Some((
                    Dot::new(origin, region.applied().vector.get(origin) + 1),
                    now.millis(),
                ));
                Vec::new()
            }
            Some((barrier, _))
                if self.awaits_barrier && !region.applied().stable.covers(barrier) =>
            {
                return Ok(());
            }
            Some((_, at)) => {
                self.barriers[place] = None;
                records::expiry::due(&**region.engine(), Expires { at, origin }, b"")?
            }
        };
        self.store
            .apply(place, Command::Upkeep(Upkeep::Expire { now, due }))
            .map(drop)
    }

    fn rest(&mut self) -> Result<(), Violation> {
        for round in 0..7 {
            for place in 0..REGIONS {
                (0..REGIONS).try_for_each(|from| self.store.deliver(from, place, usize::MAX))?;
            }
            for place in (0..REGIONS).filter(|_| round < 6) {
                self.store.tell_stable(place)?;
                self.sweep(place)?;
            }
        }
        Ok(())
    }

    fn check_answers(&self, place: usize) -> Result<(), Violation> {
        let region = &self.store.seats[place].region;
        let answer = |spec: &CollectionSpec| {
            let mut slots = query::slots(
                &**region.engine(),
                &spec.name,
                &KEY.parse().map_err(Violation::broken)?,
            )?;
            expiry::hide(&mut slots, || self.store.now_ms);
            let lens = region
                .catalog()
                .lens(&spec.name)
                .ok_or_else(|| Violation::broken("a collection is not declared"))?;
            Ok::<_, Violation>(types::answer(&lens, &slots))
        };
        equal(
            "the-longest-counts",
            &self.is_register_alive(place),
            &!matches!(answer(&self.collections[0])?, Answer::Absent),
        )?;
        if let Answer::One(document) = answer(&self.collections[1])? {
            let document: serde_json::Value =
                serde_json::from_slice(&document.data).map_err(Violation::broken)?;
            if document.get("a").and(document.get("b")).is_none() {
                return Err(Violation::new(
                    "renewed-whole",
                    format!("r{place} shows {document}"),
                ));
            }
        }
        Ok(())
    }

    /// Whether a put that no other one has seen is still to expire, or stays. Sweeps play no part in it.
    fn is_register_alive(&self, place: usize) -> bool {
        let is_put = |entry: &&Entry| {
            entry
                .operations
                .iter()
                .any(|one| one.collection == self.collections[0].name && !one.is_expiry())
        };
        let puts: Vec<_> = self
            .store
            .entries
            .iter()
            .map(|(entry, _)| entry)
            .filter(|entry| self.store.applied(place).covers(entry.dot))
            .filter(is_put)
            .collect();
        let mut last = puts
            .iter()
            .filter(|put| puts.iter().all(|other| !other.dependencies.covers(put.dot)));
        last.any(|put| {
            put.operations[0]
                .expires
                .is_none_or(|at| at > self.store.now_ms)
        })
    }

    fn check_at_rest(&mut self) -> Result<(), Violation> {
        self.store.check_any_grouping(0)?;
        let rows = |place: usize| {
            trio::records(&self.store.seats[place].region, Family::Ledger, b"")
                .map(|rows| Vec::from_iter(rows.into_iter().map(|(key, _)| key)))
        };
        for place in 0..REGIONS {
            let region = &self.store.seats[place].region;
            self.check_answers(place)?;
            no_false_alarm::check(place, region, &mut self.compared)?;
            equal("convergence", &rows(0)?, &rows(place)?)?;
            equal(
                "expired-is-gone",
                &Vec::new(),
                &trio::records(region, Family::Meta, b"expiry/")?,
            )?;
            for spec in &self.collections {
                let slots = query::slots(
                    &**region.engine(),
                    &spec.name,
                    &KEY.parse().map_err(Violation::broken)?,
                )?;
                equal("expired-is-gone", &None, &expiry::of_key(&slots))?;
            }
        }
        self.report.conflicts = rows(0)?.len() as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::play;

    #[test]
    fn keys_expire_and_renewals_live_on() {
        for seed in 0..200 {
            assert_eq!(play(seed, None, true).err(), None, "seed {seed}");
        }
    }

    #[test]
    fn a_sweep_that_does_not_wait_for_renewals_leaves_half_a_document() {
        let broken = (0..2000).find_map(|seed| play(seed, None, false).err());
        assert_eq!(
            broken.map(|violation| violation.invariant),
            Some("renewed-whole")
        );
    }
}
