//! Transfers between accounts that a majority decides, and a collection that it takes over and gives back region by region.

use atoll_core::collection::CollectionSpec;
use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::view::{self, Answer};
use atoll_core::{DataType, Entry, Level, ReplicaId, Value, types};
use atoll_dice::Dice;
use atoll_store::region::{Fate, Proposed};
use atoll_store::{Request, query};

use super::super::trio::{REGIONS, Trio, equal, intent};
use super::agreeing::{agree, agree_on_all, leader, propose, stand};
use super::{Workload, plain};
use crate::Violation;

const ACCOUNTS: u64 = 4;

pub(super) struct Bank {
    dice: Dice,
    /// Always the majority's. One that is at zero is deleted.
    balances: CollectionSpec,
    /// Written anywhere: each transfer adds one under its number.
    journal: CollectionSpec,
    /// As regions take it over, one by one.
    moving: CollectionSpec,
    under_way: Vec<Round>,
    /// How often each transfer must be in the journal; `None` while its client has not been told.
    told: Vec<Option<i64>>,
}

struct Round {
    place: usize,
    leader: ReplicaId,
    proposed: Proposed,
    /// The number of its first transfer.
    first: usize,
}

/// A number, and the condition that it stays.
struct Read {
    number: i64,
    unchanged: Precondition,
}

fn read(store: &Trio, place: usize, spec: &CollectionSpec, key: &str) -> Result<Read, Violation> {
    let (region, key) = (store.region(place), key.parse().map_err(Violation::broken)?);
    let slots = query::slots(&**region.engine(), &spec.name, &key)?;
    let lens = region.catalog().lens(&spec.name);
    let number = match lens.map(|lens| types::answer(&lens, &slots)) {
        Some(Answer::One(value)) => String::from_utf8_lossy(&value.data).parse(),
        _ => Ok(0),
    };
    Ok(Read {
        number: number.map_err(Violation::broken)?,
        unchanged: Precondition::Matches(view::fingerprint(&slots)),
    })
}

impl Bank {
    pub(super) fn new(dice: Dice) -> Result<Bank, Violation> {
        let mut balances = plain("balances", DataType::Register)?;
        balances.rules.by_majority = true;
        Ok(Bank {
            dice,
            balances,
            journal: plain("journal", DataType::Counter)?,
            moving: plain("moving", DataType::Register)?,
            under_way: Vec::new(),
            told: Vec::new(),
        })
    }

    /// By what a client reads in that region, which may be behind.
    fn transfer(&mut self, store: &Trio, place: usize) -> Result<Request, Violation> {
        let from = self.dice.below(ACCOUNTS);
        let to = (from + self.dice.between(1, ACCOUNTS - 1)) % ACCOUNTS;
        let one = Action::Ops(r#"{"increment":1}"#.into());
        let mut intents = vec![intent(
            &self.journal.name,
            &self.told.len().to_string(),
            one,
        )?];
        for (account, change) in [(from.to_string(), -1), (to.to_string(), 1)] {
            let seen = read(store, place, &self.balances, &account)?;
            let action = match seen.number + change {
                0 => Action::Delete,
                balance => Action::Put(Value::json(balance.to_string())),
            };
            intents.push(Intent {
                precondition: Some(seen.unchanged),
                ..intent(&self.balances.name, &account, action)?
            });
        }
        self.told.push(None);
        Ok(Request::new(intents))
    }

    fn send_transfers(&mut self, store: &mut Trio, from: usize) -> Result<(), Violation> {
        let (first, count) = (self.told.len(), self.dice.between(1, 3));
        let requests = (0..count).map(|_| self.transfer(store, from));
        let requests = requests.collect::<Result<Vec<_>, _>>()?;
        let alone = store.send(from, requests[0].clone())?;
        equal("only-by-majority", &false, &alone.is_ok())?;
        let place = leader(store, from).unwrap_or(from);
        let proposed = propose(store, place, requests)?;
        let taken = proposed.as_ref().map_or(0, |it| it.written.len());
        self.told[first + taken..].fill(Some(0));
        self.under_way.extend(proposed.map(|proposed| Round {
            place,
            leader: store.region(place).replica(),
            proposed,
            first,
        }));
        Ok(())
    }

    fn write_moving(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let put = Action::Put(Value::json(store.now_ms.to_string()));
        let intents = vec![Intent {
            expiry: self.dice.one_in(4).then_some(Expiry::After(50)),
            ..intent(&self.moving.name, &self.dice.below(2).to_string(), put)?
        }];
        if store.write(place, intents.clone())?.is_err() {
            let place = leader(store, place).unwrap_or(place);
            propose(store, place, vec![Request::new(intents)])?;
        }
        Ok(())
    }

    /// A region takes its declaration back and writes, while the leader proposes to take the collection over.
    fn change_its_mind(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        self.moving.rules.by_majority = false;
        (0..REGIONS).try_for_each(|place| self.declare(store, place))?;
        agree_on_all(store)?;
        let Some(leader) = leader(store, place) else {
            return Ok(());
        };
        self.moving.rules.by_majority = true;
        for place in (1..=REGIONS).map(|step| (leader + step) % REGIONS) {
            self.declare(store, place)?;
            agree(store, place)?;
            store.deliver(place, leader, usize::MAX)?;
        }
        self.moving.rules.by_majority = false;
        self.declare(store, place)?;
        agree(store, place)?;
        if self.dice.one_in(2) {
            store.settle()?;
            store.tell_stable(place)?;
        }
        self.write_moving(store, place)?;
        (0..REGIONS).try_for_each(|to| store.deliver(leader, to, usize::MAX))?;
        agree(store, leader)?;
        self.write_moving(store, leader)
    }

    /// Leaders answer what they know the end of.
    fn answer(&mut self, store: &mut Trio) -> Result<(), Violation> {
        for round in std::mem::take(&mut self.under_way) {
            let region = store.region(round.place);
            if region.replica() != round.leader {
                continue;
            }
            let fate = round.proposed.fate(&**region.engine())?;
            if fate == Fate::Pending {
                self.under_way.push(round);
                continue;
            }
            for (told, written) in self.told[round.first..]
                .iter_mut()
                .zip(&round.proposed.written)
            {
                let stands = fate == Fate::Decided && written.is_ok();
                *told = (fate != Fate::Unknown).then_some(stands.into());
                store.report.acknowledged += u64::from(stands);
            }
        }
        Ok(())
    }

    /// A region that was let go does not know that the majority has taken over.
    fn check_never_beside_majority(&self, store: &Trio) -> Result<(), Violation> {
        let moves =
            |entry: &&Entry| (entry.operations.iter()).any(|it| it.collection == self.moving.name);
        let all = Vec::from_iter(store.written_within(store.applied(0)).filter(moves));
        let has_seen = |one: &Entry, other: &Entry| one.dependencies.covers(other.dot);
        for one in all
            .iter()
            .filter(|one| one.dot.replica.is_majority() && !store.has_let_go)
        {
            let is_beside = |other: &&&Entry| {
                other.dot != one.dot && !has_seen(one, other) && !has_seen(other, one)
            };
            let beside = all.iter().find(is_beside).map(|other| other.dot);
            equal("never-beside-majority", &None, &beside)?;
        }
        Ok(())
    }
}

impl Workload for Bank {
    fn level(&self) -> Level {
        Level::MAJORITY
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let specs = [&self.balances, &self.journal, &self.moving];
        store.declare(place, &specs.map(Clone::clone))
    }

    fn begin(&mut self, store: &mut Trio) -> Result<(), Violation> {
        match self.dice.one_in(4) {
            true => Ok(()),
            false => agree_on_all(store),
        }
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        match self.dice.below(24) {
            0 => stand(store, place)?,
            1 => {
                self.moving.rules.by_majority ^= true;
                for place in 0..REGIONS {
                    if !self.dice.one_in(4) {
                        self.declare(store, place)?;
                    }
                }
            }
            2 => self.change_its_mind(store, place)?,
            3 | 4 => agree_on_all(store)?,
            5..=9 => self.write_moving(store, place)?,
            10..=15 => {
                store.deliver(self.dice.index(REGIONS), place, usize::MAX)?;
                agree(store, place)?;
            }
            _ => self.send_transfers(store, place)?,
        }
        self.answer(store)
    }

    fn keep(&mut self, store: &mut Trio, place: usize) -> Result<bool, Violation> {
        agree(store, place)
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let mut sum = 0;
        for account in 0..ACCOUNTS {
            sum += read(store, place, &self.balances, &account.to_string())?.number;
        }
        equal("the-sum-stays", &0, &sum)
    }

    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        agree_on_all(store)?;
        let last = self.told.len();
        self.send_transfers(store, 0)?;
        agree_on_all(store)?;
        self.answer(store)?;
        equal("all-take-writes", &Some(1), &self.told[last])?;
        for (number, told) in self.told.iter().enumerate() {
            let found = read(store, 0, &self.journal, &number.to_string())?.number;
            equal("as-it-was-told", &told.unwrap_or(found.min(1)), &found)?;
        }
        self.check_never_beside_majority(store)
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::trio::Away;
    use super::super::super::{Fault, World};
    use super::*;

    /// Drawn schedules nearly always elect another leader before the old one is back.
    #[test]
    fn what_only_a_returning_leader_knew_as_decided_counts_once() -> Result<(), Violation> {
        let mut world = World::new(Dice::new(1), Vec::new(), vec![Fault::LettingGo], None)?;
        world.begin()?;
        let (mut bank, store) = (Bank::new(Dice::new(2))?, &mut world.store);
        (0..REGIONS).try_for_each(|place| bank.declare(store, place))?;
        agree_on_all(store)?;
        let old = leader(store, 0).expect("a leader is elected");
        bank.send_transfers(store, old)?;
        store.settle()?;
        agree(store, old)?;
        bank.answer(store)?;
        assert_eq!(bank.told[0], Some(1));
        store.away = Some(Away::Cut(old));
        world.let_happen(old)?;
        world.end_faults()?;
        bank.declare(&mut world.store, old)?;
        bank.check_at_rest(&mut world.store)
    }
}
