//! Features together: each seed draws about half of the [workloads] and half of the [faults], and plays them on one [`trio`] of
//! regions. So every pair meets often.

mod archiving;
mod faults;
mod trio;
mod whole_keys;
mod workloads;

use atoll_core::Level;
use atoll_store::compare::Records;
use atoll_store::engine::Family;
use atoll_store::{Command, Upkeep};

use self::archiving::Archiving;
pub use self::faults::Fault;
use self::trio::{REGIONS, Trio, equal};
pub use self::workloads::Kind;
use self::workloads::Workload;
use crate::dice::Dice;
use crate::invariants::no_false_alarm;
use crate::{Report, Trace, Violation};

/// Longer than a key lives, and than a chunk waits for its revision.
const HOURS_MS: u64 = 2 * 3_600_000;
/// Rounds in which regions at rest must have cleared up.
const ROUNDS_MAX: usize = 16;
const ARCHIVED_ONE_IN: u64 = 4;
/// Of the schedules whose level is to rise: workloads that need the newest begin only then.
const UPGRADED_ONE_IN: u64 = 7;
/// The other workloads join by turns, so the seeds that tests name keep their schedules.
const DRAWN_KINDS: usize = 7;
const TURNS: u64 = 5;

/// In how many schedules each [`Kind`] of workload has met each [`Fault`].
pub type Pairs = [[u64; Fault::ALL.len()]; Kind::ALL.len()];

/// Whether every workload has met every fault.
#[must_use]
pub fn have_all_met(pairs: &Pairs) -> bool {
    pairs.as_flattened().iter().all(|schedules| *schedules > 0)
}

struct World {
    dice: Dice,
    store: Trio,
    workloads: Vec<Box<dyn Workload>>,
    /// They join the others once the store is upgraded.
    later: Vec<Box<dyn Workload>>,
    faults: Vec<Fault>,
    /// What the store begins with, unless its level is to rise.
    level: Level,
    /// The faults that have happened.
    met: Vec<Fault>,
    compared: Option<Records>,
    archiving: Option<Archiving>,
}

/// Plays the schedule of a seed.
///
/// # Errors
/// The first [`Violation`].
pub fn simulate(seed: u64, trace: Option<Box<Trace>>) -> Result<Report, Violation> {
    simulate_among(&Kind::ALL, seed, trace)
}

fn simulate_among(
    kinds: &[Kind],
    seed: u64,
    trace: Option<Box<Trace>>,
) -> Result<Report, Violation> {
    let mut dice = Dice::new(seed);
    let (drawn, in_turn) = kinds.split_at(DRAWN_KINDS);
    let first = *dice.pick(drawn);
    let mut kinds = Vec::from_iter(
        drawn
            .iter()
            .copied()
            .filter(|kind| *kind == first || dice.one_in(5)),
    );
    kinds.extend(in_turn.get(((TURNS - seed % TURNS) % TURNS) as usize));
    let faults = Vec::from_iter(Fault::ALL.into_iter().filter(|_| dice.one_in(2)));
    let workloads = kinds.iter().map(|kind| kind.draw(Dice::new(dice.draw())));
    let workloads = workloads.collect::<Result<_, _>>()?;
    let mut world = World::new(dice, workloads, faults, trace)?;
    if seed.is_multiple_of(ARCHIVED_ONE_IN) {
        world.archiving = Some(Archiving::new(Dice::new(!seed))?);
    }
    if seed % UPGRADED_ONE_IN == 1 && world.faults.contains(&Fault::RisingLevel) {
        let is_new = |workload: &mut Box<dyn Workload>| workload.level() >= Level::NINTH;
        world.later = world.workloads.extract_if(.., is_new).collect();
    }
    world.store.say(&format!("{kinds:?} {:?}", world.faults));
    world.play()?;
    let mut report = world.store.report;
    for kind in kinds {
        for fault in &world.met {
            report.pairs[kind as usize][*fault as usize] = 1;
        }
    }
    Ok(report)
}

impl World {
    fn new(
        dice: Dice,
        workloads: Vec<Box<dyn Workload>>,
        faults: Vec<Fault>,
        trace: Option<Box<Trace>>,
    ) -> Result<World, Violation> {
        Ok(World {
            dice,
            store: Trio::new(trace)?,
            workloads,
            later: Vec::new(),
            faults,
            level: Level::NEWEST,
            met: Vec::new(),
            compared: None,
            archiving: None,
        })
    }

    fn play(&mut self) -> Result<(), Violation> {
        self.begin()?;
        self.play_steps()?;
        if !self.later.is_empty() {
            self.upgrade()?;
            self.play_steps()?;
        }
        self.rest(HOURS_MS)?;
        if let Some(archiving) = &mut self.archiving {
            archiving.check_at_rest(&mut self.store)?;
        }
        self.check_at_rest()
    }

    fn begin(&mut self) -> Result<(), Violation> {
        let needed = self.workloads.iter().map(|workload| workload.level()).max();
        self.store
            .begin(match self.faults.contains(&Fault::RisingLevel) {
                true => needed.unwrap_or(Level::FIRST),
                false => self.level,
            })?;
        self.begin_workloads(0)
    }

    /// Raises the level, unless that has happened, and begins what has waited for it.
    fn upgrade(&mut self) -> Result<(), Violation> {
        let (now, level) = (self.store.now(), Level::NEWEST);
        let place = self.dice.index(REGIONS);
        self.store.apply(place, Command::Level { now, level })?;
        self.store.settle()?;
        // Earlier faults have not met all workloads.
        self.met = vec![Fault::RisingLevel];
        let first = self.workloads.len();
        self.workloads.append(&mut self.later);
        self.begin_workloads(first)
    }

    fn begin_workloads(&mut self, first: usize) -> Result<(), Violation> {
        let is_late = self.faults.contains(&Fault::LateDeclaration);
        self.met.extend(is_late.then_some(Fault::LateDeclaration));
        for workload in &mut self.workloads[first..] {
            for place in usize::from(is_late)..REGIONS {
                workload.declare(&mut self.store, place)?;
            }
            workload.begin(&mut self.store)?;
        }
        self.store.settle()?;
        (0..REGIONS).try_for_each(|place| self.store.tell_stable(place))
    }

    /// In the end no region is away.
    fn play_steps(&mut self) -> Result<(), Violation> {
        for _ in 0..self.dice.between(30, 150) * self.workloads.len() as u64 {
            let place = self.dice.index(REGIONS);
            self.step(place)?;
            if let Some(archiving) = &mut self.archiving {
                archiving.step(&mut self.store)?;
            }
        }
        self.end_faults()
    }

    fn step(&mut self, place: usize) -> Result<(), Violation> {
        let chosen = self.dice.index(self.workloads.len());
        let (store, workload) = (&mut self.store, &mut self.workloads[chosen]);
        match self.dice.below(32) {
            0..=6 => store.deliver(self.dice.index(REGIONS), place, self.dice.index(12))?,
            7..=9 => {
                store.continue_deletes(place)?;
                store.tell_stable(place)?;
                return self.stop_awaiting(place);
            }
            10 => workload.declare(store, place)?,
            11..=13 => drop(workload.keep(store, place)?),
            14..=16 => self.let_happen(place)?,
            _ => {
                workload.step(store, place)?;
                return workload.check(store, place);
            }
        }
        self.check(place)
    }

    fn check(&self, place: usize) -> Result<(), Violation> {
        let mut workloads = self.workloads.iter();
        workloads.try_for_each(|workload| workload.check(&self.store, place))
    }

    /// The store's regions exchange all that they have, and clear up, with this much time between two rounds.
    fn rest(&mut self, pause_ms: u64) -> Result<(), Violation> {
        for round in 0..ROUNDS_MAX {
            self.store.settle()?;
            self.store.now_ms += pause_ms;
            let mut has_worked = false;
            for place in self.store.members() {
                self.store.tell_stable(place)?;
                self.stop_awaiting(place)?;
                for workload in &mut self.workloads {
                    if round == 0 {
                        workload.declare(&mut self.store, place)?;
                    }
                    has_worked |= workload.keep(&mut self.store, place)?;
                }
                if self.faults.contains(&Fault::Truncation) {
                    self.truncate(place)?;
                }
            }
            if round > 2 && (!has_worked || self.store.away.is_some()) {
                return self.store.settle();
            }
        }
        Err(Violation::new("comes-to-rest", "the upkeep does not end"))
    }

    /// All three regions stay declared.
    fn stop_awaiting(&mut self, place: usize) -> Result<(), Violation> {
        let region = self.store.region(place);
        let members = &region.catalog().regions;
        if region.retained().known_to_removed.is_empty() || members.awaits_entries(|_| true) {
            return Ok(());
        }
        let retired = members.retired();
        self.store.finish(place, &Upkeep::StopAwaiting { retired })
    }

    fn truncate(&mut self, place: usize) -> Result<(), Violation> {
        let upkeep = Upkeep::Truncate {
            now: self.store.now(),
            old: self.store.applied(place).clone(),
            bytes_max: u64::MAX,
        };
        self.store.finish(place, &upkeep)
    }

    fn check_at_rest(&mut self) -> Result<(), Violation> {
        let rows = |place: usize| {
            let rows = self.store.records(place, Family::Ledger, b"")?;
            Ok::<_, Violation>(Vec::from_iter(rows.into_iter().map(|(key, _)| key)))
        };
        for place in 0..REGIONS {
            self.check(place)?;
            no_false_alarm::check(place, self.store.region(place), &mut self.compared)?;
            self.store.check_same_slots(0, place)?;
            equal("convergence", &rows(0)?, &rows(place)?)?;
        }
        self.store.report.conflicts += self.store.region(0).applied().ledger_rows;
        let place = self.dice.index(REGIONS);
        self.store.check_any_grouping(place)?;
        // A second replay is expensive, so only the region that deletes ranges gets one.
        if place == 1 {
            self.store.check_without_cache(place)?;
        }
        for workload in &mut self.workloads {
            workload.check_at_rest(&mut self.store)?;
        }
        // An empty entry is written only where clients may write.
        for place in 0..REGIONS {
            let (before, now) = (self.store.applied(place).total(), self.store.now());
            let due = Vec::new();
            self.store
                .apply(place, Command::Upkeep(Upkeep::Expire { now, due }))?;
            let after = self.store.applied(place).total();
            equal("all-take-writes", &(before + 1), &after)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::DataType;
    use atoll_store::records::deferred;

    use super::workloads::expiry::Expiry;
    use super::*;

    #[test]
    fn every_workload_holds_under_every_fault() {
        let mut sum = Report::default();
        for seed in 0..600 {
            let played = simulate(seed, None);
            sum.add(&played.unwrap_or_else(|violation| panic!("seed {seed} breaks {violation}")));
        }
        assert!(
            sum.refused > 300
                && sum.acknowledged > sum.refused
                && sum.conflicts > 100
                && sum.moments > 50,
            "{sum:?}"
        );
        assert!(have_all_met(&sum.pairs), "{:?}", sum.pairs);
    }

    #[test]
    fn the_expiry_workload_clears_documents_in_slices() {
        let has_slices = |seed: u64| {
            let expiry = Expiry::new(Dice::new(seed));
            let mut world =
                World::new(Dice::new(!seed), vec![Box::new(expiry)], Vec::new(), None).unwrap();
            world.begin().unwrap();
            world.play_steps().unwrap();
            // The key is collected only once the writes have stopped.
            (0..4).any(|_| {
                world.store.settle().unwrap();
                world.store.now_ms += HOURS_MS;
                world.store.tell_stable(1).unwrap();
                world.workloads[0].keep(&mut world.store, 1).unwrap();
                let region = world.store.region(1);
                region.catalog().collections.values().any(|spec| {
                    spec.data_type == DataType::Document
                        && deferred::exist_in(&**region.engine(), &spec.name).unwrap()
                })
            })
        };
        assert!((0..200).any(has_slices));
    }

    #[test]
    fn an_expiry_that_arrives_late_is_not_swept_before_all_have_it() {
        assert_eq!(simulate(21_326, None).err(), None);
    }

    #[test]
    fn an_objection_that_a_returning_region_has_not_seen_lets_its_key_stay() {
        assert_eq!(simulate(18_225, None).err(), None);
    }

    #[test]
    fn a_deleted_field_that_a_returning_region_knew_of_stays_hidden() {
        assert_eq!(simulate(159_746, None).err(), None);
    }

    #[test]
    fn the_majority_does_not_sell_what_an_absent_region_inherits() {
        for seed in [7408, 40_523, 84_093, 127_678, 147_083, 196_633] {
            assert_eq!(simulate(seed, None).err(), None, "{seed}");
        }
    }

    #[test]
    fn a_region_that_was_back_between_two_whole_copies_leaves_a_gap() {
        assert_eq!(simulate(66_660, None).err(), None);
    }

    #[test]
    fn a_leader_that_decided_unheard_and_was_back_between_two_rounds_leaves_a_gap() {
        for seed in [129_624, 196_984] {
            assert_eq!(simulate(seed, None).err(), None, "{seed}");
        }
    }

    #[test]
    fn a_chunk_waits_for_a_region_that_was_let_go_since_the_last_stable_vector() {
        assert_eq!(simulate(144_577, None).err(), None);
    }

    #[test]
    fn a_returning_increment_shows_once_the_value_that_hid_it_is_deleted() {
        assert_eq!(simulate(137_657, None).err(), None);
    }

    #[test]
    fn a_returning_update_may_lose_to_a_delete_that_its_region_has_heard_of() {
        assert_eq!(
            simulate(20_009, None).map(|report| report.conflicts > 0),
            Ok(true)
        );
    }

    #[test]
    fn a_base_is_found_from_an_earlier_value_where_later_changes_are_forgotten() {
        let drawn = &Kind::ALL[..DRAWN_KINDS];
        assert_eq!(simulate_among(drawn, 175_102, None).err(), None);
    }

    #[test]
    fn a_change_that_replaces_what_it_has_not_read_brings_a_right_back() {
        let play = |seed| {
            let mut users = workloads::users::Users::new(Dice::new(seed));
            users.sends_context = false;
            World::new(Dice::new(!seed), vec![Box::new(users)], Vec::new(), None)?.play()
        };
        let broken = (0..200).find_map(|seed| play(seed).err());
        assert_eq!(
            broken.map(|violation| violation.invariant),
            Some("removal-holds")
        );
    }

    #[test]
    fn a_region_that_sells_all_that_it_sees_goes_below_zero() {
        let play = |seed| {
            let mut tickets = workloads::rights::Tickets::new(Dice::new(seed))?;
            tickets.spec.rules.has_minimum = false;
            World::new(Dice::new(!seed), vec![Box::new(tickets)], Vec::new(), None)?.play()
        };
        let broken = (0..200).find_map(|seed| play(seed).err());
        assert_eq!(broken.map(|it| it.invariant), Some("never-below-zero"));
    }

    #[test]
    fn a_sweep_that_does_not_wait_for_renewals_leaves_half_a_document() {
        let play = |seed| {
            let mut expiry = Expiry::new(Dice::new(seed));
            expiry.awaits_barrier = false;
            let mut world = World::new(Dice::new(!seed), vec![Box::new(expiry)], Vec::new(), None)?;
            // Level 8 also waits for the root to be stable, which makes this too rare to be found here.
            world.level = Level::SEVENTH;
            world.play()
        };
        let broken = (0..2000).find_map(|seed| play(seed).err());
        assert_eq!(
            broken.map(|violation| violation.invariant),
            Some("renewed-whole")
        );
    }
}
