//! The rules of collections, with declarations that change region by region. `writes` draws what clients ask; `checks` has
//! the invariants.

mod checks;
mod writes;

use atoll_core::collection::Rules;
use atoll_core::field::Field;
use atoll_core::home::{HomeBy, Homes};
use atoll_core::{CollectionSpec, DataType, Dot, Level, Path, UpdateDelete, VersionVector};
use atoll_store::Upkeep;

use super::{Workload, plain};
use crate::Violation;
use crate::dice::Dice;
use crate::schedule::region_name;
use crate::together::trio::{REGIONS, Trio};

/// Anywhere, with a unique field and a reference to itself.
const PEOPLE: &str = "people";
/// At home by a unique field.
const ACCOUNTS: &str = "accounts";
/// Registers whose homes come, change and go.
const PAGES: &str = "pages";
const EMAIL: &str = "/contact/email";
const BOSS: &str = "/boss";

pub(super) struct People {
    dice: Dice,
    /// What a client of each region read a while ago.
    contexts: [VersionVector; REGIONS],
    /// The entries that a home has written to [`PAGES`].
    at_home: Vec<Dot>,
    /// What regions take over, one by one.
    manifest: Vec<CollectionSpec>,
    changes_one_in: u64,
}

fn manifest(dice: &mut Dice) -> Result<Vec<CollectionSpec>, Violation> {
    let field = |pointer| Field {
        path: Path::from_pointer(pointer).unwrap_or_default(),
        is_unique: pointer == EMAIL,
        references: PEOPLE.parse().ok().filter(|_| pointer == BOSS),
        is_enforced: true,
        ..Field::default()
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
            update_delete: *dice.pick(&[UpdateDelete::UpdateWins, UpdateDelete::DeleteWins]),
            rules,
            ..plain(name, data_type)?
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

impl Workload for People {
    fn level(&self) -> Level {
        Level::FOURTH
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.declare(place, &self.manifest)?;
        self.keep(store, place).map(drop)
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        if self.dice.one_in(self.changes_one_in) {
            self.manifest = manifest(&mut self.dice)?;
        }
        match self.dice.below(12) {
            0 => self.contexts[place] = store.applied(place).clone(),
            1 => store.declare(place, &self.manifest)?,
            2 | 3 => self.declare(store, place)?,
            _ => self.write(store, place)?,
        }
        Ok(())
    }

    fn keep(&mut self, store: &mut Trio, place: usize) -> Result<bool, Violation> {
        let (now, before) = (store.now(), store.applied(place).total());
        let is_read_only = false;
        store.finish(place, &Upkeep::Declare { now, is_read_only })?;
        Ok(store.applied(place).total() > before)
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        checks::no_address_twice(store, place)
    }

    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        self.never_two_homes(store)?;
        self.indexes_follow_documents(store)
    }
}

impl People {
    pub(super) fn new(mut dice: Dice) -> Result<People, Violation> {
        Ok(People {
            manifest: manifest(&mut dice)?,
            changes_one_in: *dice.pick(&[3, 8, 1000]),
            dice,
            contexts: Default::default(),
            at_home: Vec::new(),
        })
    }

    /// Each region is asked in turn, until one takes it. A write waits for its context, which may never come.
    fn write(&mut self, store: &mut Trio, first: usize) -> Result<(), Violation> {
        let intents = writes::draw(&mut self.dice, &self.contexts[first])?;
        let (collection, context) = (&intents[0].collection, intents[0].context.as_ref());
        for place in (first..first + REGIONS).map(|place| place % REGIONS) {
            if context.is_some_and(|seen| !store.applied(place).covers_all(seen)) {
                continue;
            }
            if let Ok(written) = store.write(place, intents.clone())? {
                let spec = &store.region(place).catalog().collections[collection];
                let is_at_home = spec.rules.homes.is_some() && collection.as_str() == PAGES;
                let entry = written.entry.filter(|_| is_at_home);
                self.at_home.extend(entry.map(|(dot, _)| dot));
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::Value;
    use atoll_core::intent::Action;

    use super::*;
    use crate::together::World;
    use crate::together::trio::intent;

    /// In drawn schedules, regions seldom disagree until both claims are stable.
    #[test]
    fn a_home_does_not_write_while_another_claims_its_key() -> Result<(), Violation> {
        let mut world = World::new(Dice::new(1), Vec::new(), Vec::new(), None)?;
        world.begin()?;
        let (mut people, store) = (People::new(Dice::new(2))?, &mut world.store);
        let mut pages = plain(PAGES, DataType::Register)?;
        let put = vec![intent(&pages.name, "k", Action::Put(Value::json("1")))?];
        for (homes, writers) in [([0, 1, 1], [false; 3]), ([1, 1, 1], [false, true, false])] {
            for (place, home) in homes.into_iter().enumerate() {
                let (by, regions) = (HomeBy::Key, vec![region_name(home)]);
                pages.rules.homes = Some(Homes { by, regions });
                people.manifest = vec![pages.clone()];
                people.declare(store, place)?;
            }
            store.settle()?;
            (0..REGIONS).try_for_each(|place| store.tell_stable(place))?;
            for (place, writes) in writers.into_iter().enumerate() {
                assert_eq!(store.write(place, put.clone())?.is_ok(), writes);
            }
        }
        Ok(())
    }
}
