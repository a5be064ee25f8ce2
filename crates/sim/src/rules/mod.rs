//! Schedules for the rules of collections: three regions' state machines, entries that arrive late, declarations that change
//! region by region. `writes` draws what clients ask; `checks` has the invariants.

mod checks;
mod writes;

use atoll_core::collection::Rules;
use atoll_core::field::Field;
use atoll_core::home::{HomeBy, Homes};
use atoll_core::{CollectionSpec, DataType, Level, Path, Policy, UpdateDelete, VersionVector};
use atoll_store::{Command, Outcome, Request, Upkeep};

use crate::dice::Dice;
use crate::schedule::region_name;
use crate::trio::{REGIONS, Trio};
use crate::{Report, Trace, Violation};

/// Anywhere, with a unique field and a reference to itself.
const PEOPLE: &str = "people";
/// At home by a unique field.
const ACCOUNTS: &str = "accounts";
/// Registers whose homes come, change and go.
const PAGES: &str = "pages";
const EMAIL: &str = "/contact/email";
const BOSS: &str = "/boss";

struct World {
    dice: Dice,
    store: Trio,
    /// What a client of each region read a while ago.
    contexts: [VersionVector; REGIONS],
    /// The places of the entries that a home has written to [`PAGES`].
    at_home: Vec<usize>,
    /// What regions take over, one by one.
    manifest: Vec<CollectionSpec>,
    report: Report,
}

/// Plays the schedule of a seed.
///
/// # Errors
/// The first [`Violation`].
pub fn simulate(seed: u64, trace: Option<Box<Trace>>) -> Result<Report, Violation> {
    let mut dice = Dice::new(seed);
    let mut world = World {
        manifest: manifest(&mut dice)?,
        dice,
        store: Trio::new(trace)?,
        contexts: Default::default(),
        at_home: Vec::new(),
        report: Report::default(),
    };
    world.play()?;
    Ok(world.report)
}

fn manifest(dice: &mut Dice) -> Result<Vec<CollectionSpec>, Violation> {
    let field = |pointer| Field {
        path: Path::from_pointer(pointer).unwrap_or_default(),
        is_unique: pointer == EMAIL,
        references: PEOPLE.parse().ok().filter(|_| pointer == BOSS),
        is_enforced: true,
    };
    let homes = |dice: &mut Dice, by| Homes {
        by,
        regions: (0..REGIONS)
            .filter(|_| dice.one_in(2))
            .map(region_name)
            .collect(),
    };
    let fields = [EMAIL, BOSS].map(|pointer| Field {
        is_enforced: !dice.one_in(4),
        ..field(pointer)
    });
    let people = Rules {
        fields: fields.into_iter().filter(|_| !dice.one_in(8)).collect(),
        has_soft_deletes: dice.one_in(2),
        ..Rules::default()
    };
    let accounts = Rules {
        fields: vec![field(EMAIL)],
        homes: Some(homes(dice, HomeBy::Field(field(EMAIL).path))),
        has_soft_deletes: dice.one_in(3),
        ..Rules::default()
    };
    let by = dice
        .pick(&[None, Some(HomeBy::Key), Some(HomeBy::Prefix("-".into()))])
        .clone();
    let pages = Rules {
        homes: by.map(|by| homes(dice, by)),
        keeps_base: true,
        ..Rules::default()
    };
    let spec = |(name, data_type, rules): (&str, _, _)| {
        Ok(CollectionSpec {
            name: name.parse().map_err(Violation::broken)?,
            data_type,
            policy: Policy::LastWriterWins,
            update_delete: *dice.pick(&[UpdateDelete::UpdateWins, UpdateDelete::DeleteWins]),
            rules,
        })
    };
    [
        (PEOPLE, DataType::Document, people),
        (ACCOUNTS, DataType::Document, accounts),
        (PAGES, DataType::Register, pages),
    ]
    .into_iter()
    .map(spec)
    .collect()
}

impl World {
    fn play(&mut self) -> Result<(), Violation> {
        self.store.begin(Level::NEWEST)?;
        self.rest()?;
        let changes_one_in = *self.dice.pick(&[4, 12, 1000]);
        for _ in 0..self.dice.between(20, 120) {
            if self.dice.one_in(changes_one_in) {
                self.manifest = manifest(&mut self.dice)?;
            }
            let place = self.dice.index(REGIONS);
            self.step(place)?;
            checks::no_address_twice(&self.store.seats[place].region)?;
        }
        self.rest()?;
        self.check_at_rest()
    }

    fn step(&mut self, place: usize) -> Result<(), Violation> {
        match self.dice.below(16) {
            0..=3 => {
                let (from, most) = (self.dice.index(REGIONS), self.dice.index(12));
                self.store.deliver(from, place, most)
            }
            4 | 5 => self.store.tell_stable(place),
            6 | 7 => {
                self.configure(place)?;
                if self.dice.one_in(4) {
                    Ok(())
                } else {
                    self.declare(place)
                }
            }
            8 => {
                let old = self.store.applied(place).clone();
                self.contexts[place] = old.clone();
                self.store
                    .apply(
                        place,
                        Command::Upkeep(Upkeep::Truncate {
                            now: self.store.now(),
                            old,
                            bytes_max: u64::MAX,
                        }),
                    )
                    .map(drop)
            }
            _ => self.write(place),
        }
    }

    /// Each region is asked in turn, until one takes it.
    fn write(&mut self, first: usize) -> Result<(), Violation> {
        let request: Request = writes::draw(&mut self.dice, &self.contexts[first])?;
        self.report.operations += 1;
        for place in (first..first + REGIONS).map(|place| place % REGIONS) {
            let (next, collection) = (self.store.entries.len(), &request.intents[0].collection);
            let outcome = self.store.apply(
                place,
                Command::Write {
                    now: self.store.now(),
                    requests: vec![request.clone()],
                },
            )?;
            if matches!(&outcome, Outcome::Written(all) if all[0].is_ok()) {
                self.report.acknowledged += 1;
                let has_homes = self.store.seats[place].region.catalog().collections[collection]
                    .rules
                    .homes
                    .is_some();
                self.at_home.extend(
                    (next..self.store.entries.len())
                        .filter(|_| has_homes && collection.as_str() == PAGES),
                );
                return Ok(());
            }
        }
        self.report.refused += 1;
        Ok(())
    }

    fn rest(&mut self) -> Result<(), Violation> {
        for round in 0..3 {
            for place in 0..REGIONS {
                (0..REGIONS).try_for_each(|from| self.store.deliver(from, place, usize::MAX))?;
                match round {
                    0 => self.configure(place).and_then(|()| self.declare(place))?,
                    _ => self.store.tell_stable(place)?,
                }
            }
        }
        Ok(())
    }

    fn configure(&mut self, place: usize) -> Result<(), Violation> {
        self.store
            .apply(
                place,
                Command::Configure {
                    collections: self.manifest.clone(),
                },
            )
            .map(drop)
    }

    fn declare(&mut self, place: usize) -> Result<(), Violation> {
        self.store
            .apply(
                place,
                Command::Upkeep(Upkeep::Declare {
                    now: self.store.now(),
                    is_read_only: false,
                }),
            )
            .map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rules_hold_in_schedules_that_refuse_writes_and_break_constraints() {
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
