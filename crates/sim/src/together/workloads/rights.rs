//! Counters that stay at zero or above, while their writes are decided anywhere, at a home or by the majority.

use atoll_core::collection::CollectionSpec;
use atoll_core::home::{HomeBy, Homes};
use atoll_core::intent::Action;
use atoll_core::rights::{PoolStep, Rights, Share};
use atoll_core::{DataType, Level};
use atoll_dice::Dice;
use atoll_store::{Request, query};

use super::super::trio::{Away, REGIONS, Trio, equal, intent};
use super::agreeing::{agree, agree_on_all, leader, propose};
use super::{Workload, plain};
use crate::Violation;
use crate::schedule::region_name;

const KEY: &str = "concert";

pub(in super::super) struct Tickets {
    dice: Dice,
    pub(in super::super) spec: CollectionSpec,
    /// The last request with an idempotency key. Its client may send it to another region.
    named: Option<Request>,
}

impl Tickets {
    pub(in super::super) fn new(dice: Dice) -> Result<Tickets, Violation> {
        let mut spec = plain("tickets", DataType::Counter)?;
        spec.rules.has_minimum = true;
        let named = None;
        Ok(Tickets { dice, spec, named })
    }

    fn value(&self, store: &Trio, place: usize) -> Result<i128, Violation> {
        let (region, key) = (store.region(place), KEY.parse().map_err(Violation::broken)?);
        let slots = query::slots(&**region.engine(), &self.spec.name, &key)?;
        let value = slots.first().filter(|(path, _)| path.is_root());
        let value = value.map_or(0, |(_, root)| root.counter.value());
        let rights = Rights::of(&slots, &region.catalog().regions);
        equal("rights-add-up", &value, &rights.value())?;
        Ok(value)
    }

    fn ops(&self, text: String) -> Result<Request, Violation> {
        let action = Action::Ops(text.into());
        Ok(Request::new(vec![intent(&self.spec.name, KEY, action)?]))
    }

    /// Here, or by the leader of the majority.
    fn send(store: &mut Trio, place: usize, request: Request) -> Result<(), Violation> {
        if store.send(place, request.clone())?.is_err()
            && let Some(place) = leader(store, place)
        {
            propose(store, place, vec![request])?;
        }
        Ok(())
    }

    fn ask(
        &self,
        store: &mut Trio,
        place: usize,
        asked: usize,
        at_least: u64,
    ) -> Result<(), Violation> {
        let with = region_name(place);
        let share = intent(&self.spec.name, KEY, Share { with, at_least }.action())?;
        if store.reaches(place, asked) {
            self.distribute(store, asked, place)?;
            store.write(asked, vec![share]).map(drop)?;
        }
        store.deliver(asked, place, usize::MAX)
    }

    /// Reserves the pool for two regions, and settles the first one's part with the second as its only witness.
    fn distribute(&self, store: &mut Trio, place: usize, witness: usize) -> Result<(), Violation> {
        if store.region(place).catalog().level < Level::ESCROW_QUORUM {
            return Ok(());
        }
        let both = [place, witness]
            .map(|it| region_name(it).to_string())
            .to_vec();
        let reserve = PoolStep::Reserve {
            among: both.clone(),
        };
        store
            .write(place, vec![intent(&self.spec.name, KEY, reserve.action())?])
            .map(drop)?;
        store.deliver(place, witness, usize::MAX)?;
        store.deliver(witness, place, usize::MAX)?;
        let settle = PoolStep::Settle {
            up_to: i128::MAX,
            quorums: [both.clone(), both],
        };
        store
            .write(place, vec![intent(&self.spec.name, KEY, settle.action())?])
            .map(drop)
    }

    /// Every region, and the majority, sells all that it may. Only then does a right too many show.
    fn sell_out(&self, store: &mut Trio) -> Result<(), Violation> {
        let sales = [16, 8, 4, 2, 1].map(|amount| self.ops(format!(r#"{{"decrement":{amount}}}"#)));
        let sales = sales.into_iter().collect::<Result<Vec<_>, _>>()?;
        for place in 0..REGIONS {
            for sale in &sales {
                store.send(place, sale.clone()).map(drop)?;
            }
            propose(store, place, sales.clone())?;
        }
        agree_on_all(store)?;
        (0..REGIONS).try_for_each(|place| self.check(store, place))
    }

    /// Two regions take one increment, which counts once.
    fn restock_twice(&self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let mut request = self.ops(r#"{"increment":9}"#.into())?;
        request.idempotency = format!("twice-{}", store.now_ms).parse().ok();
        Self::send(store, place, request.clone())?;
        Self::send(store, (place + 1) % REGIONS, request)
    }

    /// The others leave the Counter to the majority, and the region that they have let go does not learn of it.
    fn take_over_without(&mut self, store: &mut Trio, away: usize) -> Result<(), Violation> {
        (self.spec.rules.by_majority, self.spec.rules.homes) = (true, None);
        for place in (0..REGIONS).filter(|place| *place != away) {
            self.declare(store, place)?;
        }
        agree_on_all(store)
    }

    fn change_who_decides(&mut self) {
        let (rules, way) = (&mut self.spec.rules, self.dice.below(3));
        rules.by_majority = way == 0;
        rules.homes = (way == 1).then(|| Homes {
            by: HomeBy::Key,
            regions: Vec::new(),
        });
    }
}

impl Workload for Tickets {
    fn level(&self) -> Level {
        Level::MAJORITY
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.declare(place, std::slice::from_ref(&self.spec))
    }

    /// Before the minimum, one region has sold what another has added.
    fn begin(&mut self, store: &mut Trio) -> Result<(), Violation> {
        for (place, ops) in [(1, r#"{"increment":30}"#), (2, r#"{"decrement":12}"#)] {
            store.declare(place, &[plain("tickets", DataType::Counter)?])?;
            store.send(place, self.ops(ops.into())?).map(drop)?;
            self.declare(store, place)?;
        }
        Ok(())
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let amount = self.dice.between(1, 6);
        let mut request = match self.dice.below(32) {
            0 | 19 if self.spec.rules.has_minimum => {
                self.change_who_decides();
                (0..REGIONS).try_for_each(|place| self.declare(store, place))?;
                return match self.dice.one_in(2) {
                    true => agree_on_all(store),
                    false => agree(store, place).map(drop),
                };
            }
            20 | 21 if self.spec.rules.has_minimum => {
                match store.away {
                    Some(Away::LetGo(away)) => self.take_over_without(store, away)?,
                    Some(Away::Cut(_)) | None => self.restock_twice(store, place)?,
                }
                return self.sell_out(store);
            }
            1 | 2 => return agree_on_all(store),
            3..=10 => {
                let asked = self.dice.index(REGIONS);
                return self.ask(store, place, asked, amount);
            }
            11..=13 => {
                return (self.named.clone()).map_or(Ok(()), |it| Self::send(store, place, it));
            }
            14 => self.ops(format!(r#"{{"reset":true,"increment":{amount}}}"#))?,
            15..=18 => self.ops(format!(r#"{{"increment":{amount}}}"#))?,
            _ if !self.spec.rules.has_minimum && self.value(store, place)? < amount.into() => {
                return Ok(());
            }
            _ => self.ops(format!(r#"{{"decrement":{amount}}}"#))?,
        };
        if self.dice.one_in(2) {
            request.idempotency = store.now_ms.to_string().parse().ok();
            self.named = Some(request.clone());
        }
        Self::send(store, place, request)
    }

    fn keep(&mut self, store: &mut Trio, place: usize) -> Result<bool, Violation> {
        agree(store, place)
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let value = self.value(store, place)?;
        equal("never-below-zero", &value.max(0), &value)
    }

    /// Nothing is stuck: one region can get all that is left, and sell it.
    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        if !self.spec.rules.has_minimum {
            return Ok(());
        }
        agree_on_all(store)?;
        for place in 0..REGIONS {
            for asked in (0..2 * REGIONS).map(|asked| asked % REGIONS) {
                self.distribute(store, place, asked)?;
                self.ask(store, place, asked, u64::MAX)?;
                store.settle()?;
            }
            let all = self.ops(format!(r#"{{"decrement":{}}}"#, self.value(store, place)?))?;
            Self::send(store, place, all)?;
            agree_on_all(store)?;
        }
        equal("all-can-be-sold", &0, &self.value(store, 0)?)
    }
}
