//! A Register with a function that adds differences: clients read it, and write what they read plus something.

use atoll_core::collection::CollectionSpec;
use atoll_core::intent::{Action, Intent};
use atoll_core::merge::{self, Merged, Plan};
use atoll_core::{Content, DataType, Key, Level, Path, Value, VersionVector};
use atoll_dice::Dice;
use atoll_store::query;

use super::super::trio::{REGIONS, Trio, equal, intent};
use super::{Workload, plain};
use crate::Violation;

const KEY: &str = "stock";

pub(super) struct Stock {
    dice: Dice,
    spec: CollectionSpec,
    key: Key,
    /// What two clients of each region have read, and not written yet.
    reads: [[Option<Read>; 2]; REGIONS],
    /// What each write has added.
    added: Vec<(atoll_core::Dot, i64)>,
}

struct Read {
    value: i64,
    context: VersionVector,
}

impl Stock {
    pub(super) fn new(dice: Dice) -> Result<Stock, Violation> {
        let mut spec = plain("stock", DataType::Register)?;
        spec.rules.merge = Some("adds differences".into());
        Ok(Stock {
            dice,
            spec,
            key: KEY.parse().map_err(Violation::broken)?,
            reads: Default::default(),
            added: Vec::new(),
        })
    }

    /// What a reader gets; `None` where the key is not there.
    fn shown(&self, store: &Trio, place: usize) -> Result<Option<i64>, Violation> {
        let region = store.region(place);
        let Some(lens) = region.catalog().lens(&self.spec.name) else {
            return Ok(None);
        };
        let slots = query::slots(&**region.engine(), &self.spec.name, &self.key)?;
        if let Some(contest) = merge::contests(&lens, &slots).pop() {
            let unknown = || Violation::new("base-is-known", format!("{slots:#?}"));
            return Ok(Some(sum(&contest.plan.ok_or_else(unknown)?)));
        }
        let mut versions = slots.iter().flat_map(|(_, slot)| &slot.siblings);
        Ok(versions.find_map(|version| match &version.content {
            Content::Value(value) => Some(number(value)),
            Content::Object | Content::Tombstone => None,
        }))
    }

    /// As a leader does it: with what the function has shown the writer.
    fn write(&mut self, store: &mut Trio, place: usize, read: Read) -> Result<(), Violation> {
        let more = 1 + self.dice.below(3).cast_signed();
        let put = Action::Put(Value::json((read.value + more).to_string()));
        let slots = query::slots(&**store.region(place).engine(), &self.spec.name, &self.key)?;
        let seen = (slots.first()).and_then(|(_, slot)| merge::seen(slot, &read.context));
        let merged = seen.map(|seen| Merged {
            intent: 0,
            path: Path::root(),
            value: (seen.plan).map_or(seen.newest, |plan| Value::json(sum(&plan).to_string())),
            point: seen.point,
        });
        let intent = Intent {
            context: Some(read.context),
            ..intent(&self.spec.name, KEY, put)?
        };
        let written = store.write_merged(place, vec![intent], Vec::from_iter(merged))?;
        let entry = written.ok().and_then(|written| written.entry);
        self.added.extend(entry.map(|(dot, _)| (dot, more)));
        Ok(())
    }
}

impl Workload for Stock {
    fn level(&self) -> Level {
        Level::MERGED_BASES
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.declare(place, std::slice::from_ref(&self.spec))
    }

    fn begin(&mut self, store: &mut Trio) -> Result<(), Violation> {
        let (value, context) = (0, VersionVector::new());
        self.write(store, REGIONS - 1, Read { value, context })
    }

    /// A read is good for a minute, and for a few writes of others.
    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let client = self.dice.index(2);
        let applied = store.applied(place).clone();
        let is_recent = |read: &Read| {
            let unseen = store.written_within(&applied);
            let unseen = Vec::from_iter(unseen.filter(|one| !read.context.covers(one.dot)));
            let is_young = |entry: &&atoll_core::Entry| entry.time.millis() + 60_000 > store.now_ms;
            applied.covers_all(&read.context)
                && unseen.len() < 16
                && (unseen.is_empty() || store.written_within(&applied).all(|one| is_young(&one)))
        };
        let earlier = self.reads[place][client].take().filter(is_recent);
        let now = self.shown(store, place)?.map(|value| Read {
            value,
            context: applied.clone(),
        });
        match earlier {
            Some(read) => self.write(store, place, read),
            None if self.dice.one_in(2) => {
                now.map_or(Ok(()), |read| self.write(store, place, read))
            }
            None => {
                self.reads[place][client] = now;
                Ok(())
            }
        }
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let Some(shown) = self.shown(store, place)? else {
            return Ok(());
        };
        let added = self.added.iter();
        let added = added.filter(|(dot, _)| store.applied(place).covers(*dot));
        equal(
            "sums-as-a-counter",
            &added.map(|(_, more)| more).sum(),
            &shown,
        )
    }

    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        let all = self.added.iter().map(|(_, more)| more).sum();
        equal("sums-as-a-counter", &Some(all), &self.shown(store, 0)?)
    }
}

/// What the function makes of a plan.
fn sum(plan: &Plan) -> i64 {
    let bases = plan.bases.iter().map(|base| {
        let reverts = base.reverts.iter();
        base.value.as_ref().map_or(0, number)
            - reverts
                .map(|one| number(&one.to) - number(&one.from))
                .sum::<i64>()
    });
    let versions = plan.versions.iter().map(|one| number(&one.value));
    versions.sum::<i64>() - bases.sum::<i64>()
}

fn number(value: &Value) -> i64 {
    serde_json::from_slice(&value.data).unwrap_or(i64::MIN / 1024)
}

#[cfg(test)]
mod tests {
    use super::super::super::World;
    use super::*;

    /// All regions write, and one client is held up until its read is about to be forgotten.
    fn write_late(seed: u64) -> Result<(), Violation> {
        let mut world = World::new(Dice::new(seed), Vec::new(), Vec::new(), None)?;
        world.begin()?;
        let (mut stock, store) = (Stock::new(Dice::new(!seed))?, &mut world.store);
        (0..REGIONS).try_for_each(|place| stock.declare(store, place))?;
        stock.begin(store)?;
        store.settle()?;
        let read = |stock: &Stock, store: &Trio, place| {
            let value = stock.shown(store, place)?.expect("the key is there");
            let context = store.applied(place).clone();
            Ok::<_, Violation>(Read { value, context })
        };
        let busy = |stock: &mut Stock, store: &mut Trio, writes| {
            for _ in 0..writes {
                let place = stock.dice.index(REGIONS);
                stock.write(store, place, read(stock, store, place)?)?;
                store.deliver(stock.dice.index(REGIONS), place, usize::MAX)?;
                store.tell_stable(place)?;
            }
            Ok::<_, Violation>(())
        };
        busy(&mut stock, store, 10)?;
        store.deliver(1, 0, usize::MAX)?;
        let early = read(&stock, store, 0)?;
        store.settle()?;
        busy(&mut stock, store, 36 + seed % 16)?;
        store.settle()?;
        stock.write(store, 0, early)?;
        stock.check(store, 0)
    }

    #[test]
    fn a_write_with_a_forgotten_read_fails_the_merge_and_gives_no_wrong_sum() {
        let outcomes = (0..160).map(|seed| write_late(seed).err().map(|it| it.invariant));
        assert_eq!(
            std::collections::BTreeSet::from_iter(outcomes),
            [None, Some("base-is-known")].into()
        );
    }
}
