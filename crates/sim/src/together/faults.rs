//! What goes wrong, and how a region comes back.

use atoll_core::{Level, MemberState, ReplicaId};
use atoll_store::{Command, Upkeep, copy};

use super::trio::{Away, REGIONS, Seat};
use super::{HOURS_MS, World, whole_keys};
use crate::Violation;
use crate::invariants::no_false_alarm;

/// What happens beside the work of clients. Entries arrive late in every schedule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// A region reaches no other for a while.
    Cut,
    /// The others remove it meanwhile. It copies their state, and returns its entries.
    LettingGo,
    /// A region begins with an empty disk.
    LostDisk,
    /// Stable entries leave the log, and tombstones are swept.
    Truncation,
    /// Regions compare their slots.
    Comparing,
    /// The store begins at the lowest level that its workloads allow, or those of them that begin with it.
    RisingLevel,
    /// One region learns of the collections after entries of them.
    LateDeclaration,
    /// All clocks go on by seconds or hours.
    Pause,
}

impl Fault {
    /// In the order of their numbers.
    pub const ALL: [Fault; 8] = [
        Fault::Cut,
        Fault::LettingGo,
        Fault::LostDisk,
        Fault::Truncation,
        Fault::Comparing,
        Fault::RisingLevel,
        Fault::LateDeclaration,
        Fault::Pause,
    ];
}

impl World {
    /// One of the schedule's faults, if it can happen now.
    pub(super) fn let_happen(&mut self, place: usize) -> Result<(), Violation> {
        if self.faults.is_empty() {
            return Ok(());
        }
        let fault = *self.dice.pick(&self.faults);
        let is_newest = |place| self.store.region(place).catalog().level == Level::NEWEST;
        let has_risen = (0..REGIONS).all(is_newest);
        match (fault, self.store.away) {
            (Fault::Cut | Fault::LettingGo, None) => self.store.away = Some(Away::Cut(place)),
            (Fault::Cut, Some(Away::Cut(_))) => self.store.away = None,
            (Fault::LettingGo, Some(Away::Cut(place))) if has_risen => self.let_go(place)?,
            (Fault::LettingGo, Some(Away::LetGo(place))) => self.come_back(place)?,
            (Fault::LostDisk, None) if has_risen && self.dice.one_in(2) => self.lose_disk(place)?,
            (Fault::Truncation, _) => self.truncate(place)?,
            (Fault::Comparing, away) if away != Some(Away::LetGo(place)) => {
                no_false_alarm::check(place, self.store.region(place), &mut self.compared)?;
            }
            (Fault::RisingLevel, _) if !has_risen => {
                let (now, level) = (self.store.now(), Level::NEWEST);
                self.store.apply(place, Command::Level { now, level })?;
            }
            (Fault::Pause, _) => self.store.now_ms += *self.dice.pick(&[20_000, HOURS_MS]),
            _ => return Ok(()),
        }
        if fault != Fault::LettingGo || self.store.has_let_go {
            self.met.push(fault);
        }
        Ok(())
    }

    pub(super) fn end_faults(&mut self) -> Result<(), Violation> {
        if let Some(Away::LetGo(place)) = self.store.away {
            self.come_back(place)?;
        }
        self.store.away = None;
        Ok(())
    }

    fn let_go(&mut self, place: usize) -> Result<(), Violation> {
        self.store.has_let_go = true;
        self.remove(place)
    }

    fn remove(&mut self, place: usize) -> Result<(), Violation> {
        self.store.say(&format!("r{place} is removed"));
        self.store.away = Some(Away::LetGo(place));
        self.store.settle()?;
        let (by, replica) = ((place + 1) % REGIONS, self.store.region(place).replica());
        let last = self.store.applied(by).get(replica);
        self.change(by, replica, MemberState::Retired, last)?;
        self.store.settle()
    }

    /// Mostly the others have cleared up before.
    fn come_back(&mut self, place: usize) -> Result<(), Violation> {
        if !self.dice.one_in(4) {
            let pause_ms = *self.dice.pick(&[0, 30, HOURS_MS]);
            self.rest(pause_ms)?;
        }
        let before = whole_keys::Before::of(&self.store, place)?;
        self.join(place, ReplicaId(self.store.now_ms))?;
        before.check(&self.store, place)?;
        self.declare_anew(place)
    }

    /// Others have all that it wrote.
    fn lose_disk(&mut self, place: usize) -> Result<(), Violation> {
        self.store
            .deliver(place, (place + 1) % REGIONS, usize::MAX)?;
        self.remove(place)?;
        let (replica, now) = (ReplicaId(self.store.now_ms), self.store.now());
        self.store.seats[place] = Seat::new(place, replica)?;
        self.store.apply(place, Command::Join { now })?;
        self.join(place, replica)?;
        self.declare_anew(place)
    }

    /// The steps of a leader's recovery, one after the other.
    fn join(&mut self, place: usize, replica: ReplicaId) -> Result<(), Violation> {
        self.store.say(&format!("r{place} joins as {replica}"));
        // Nobody compares with what a region had before it was removed.
        self.compared = None;
        let source = (place + 1 + self.dice.index(REGIONS - 1)) % REGIONS;
        let anew = Upkeep::Anew {
            now: self.store.now(),
            former: self.store.region(place).replica(),
            replica,
            shared: None,
        };
        self.store.settle()?;
        self.store.finish(place, &anew)?;
        self.store.away = None;
        self.store.seats[place].has_copied = true;
        (0..REGIONS).try_for_each(|to| self.store.deliver(place, to, usize::MAX))?;
        self.copy(source, place)?;
        let (now, catalog) = (self.store.now(), self.store.region(place).catalog());
        let retired = catalog.regions.retired();
        self.store.finish(place, &Upkeep::Return { now, retired })?;
        // It waits for what the majority may still decide.
        if self.store.region(place).recovery().is_under_way() {
            super::workloads::agree_on_all(&mut self.store)?;
            let now = self.store.now();
            self.store.finish(place, &Upkeep::Return { now, retired })?;
        }
        let recovery = self.store.region(place).recovery();
        super::equal("comes-to-rest", &false, &recovery.is_under_way())?;
        self.store.finish(place, &Upkeep::Index)?;
        self.store.finish(place, &Upkeep::Revisions { now })?;
        self.change(place, replica, MemberState::Active, 0)?;
        self.store.report.joined += 1;
        Ok(())
    }

    fn declare_anew(&mut self, place: usize) -> Result<(), Violation> {
        let mut workloads = self.workloads.iter_mut();
        workloads.try_for_each(|workload| workload.declare(&mut self.store, place))
    }

    fn copy(&mut self, from: usize, to: usize) -> Result<(), Violation> {
        // A source has prepared what earlier levels have left.
        let backfill = Upkeep::Truncate {
            now: self.store.now(),
            old: atoll_core::VersionVector::new(),
            bytes_max: u64::MAX,
        };
        self.store.finish(from, &backfill)?;
        let source = self.store.region(from);
        let checkpoint = source.engine().checkpoint()?;
        let head = copy::head(&*checkpoint, self.store.now_ms, &source.identity().region)?;
        self.store.finish(to, &Upkeep::Copy(Box::new(head)))?;
        while let Some(at) = self.store.region(to).recovery().copying.clone() {
            let question = copy::ask(&**self.store.region(to).engine(), at)?;
            let chunk = copy::answer(&*checkpoint, question, 4096)?;
            self.store.finish(to, &Upkeep::Take(chunk))?;
        }
        Ok(())
    }

    fn change(
        &mut self,
        by: usize,
        replica: ReplicaId,
        state: MemberState,
        last: u64,
    ) -> Result<(), Violation> {
        let members = &self.store.region(by).catalog().regions;
        let change = members.change(replica, state, last);
        let (now, change) = (self.store.now(), change.map_err(Violation::broken)?);
        self.store
            .apply(by, Command::Member { now, change })
            .map(drop)
    }
}
