//! An archive in memory, written by the real code. It only reads the regions, so a seed plays the same with it and without.

use std::sync::Arc;

use bytes::Bytes;
use tokio::runtime::{Builder, Runtime};

use atoll_api::manifest::Moment;
use atoll_archive::{Archive, ArchiveError, Hearing, Owner, Replay, Wanted, Writer};
use atoll_core::{Dot, Level, ReplicaId, StoreId, Timestamp, returning};
use atoll_store::restore::{Finish, Step};
use atoll_store::{Command, Outcome, Region, Upkeep, compare};

use super::trio::{Away, REGIONS, Seat, Trio, equal};
use crate::Violation;
use crate::dice::Dice;

/// Of each kind that is restored at the end.
const MOMENTS: usize = 3;
/// The region that a lost store comes back in.
const SUCCESSOR: ReplicaId = ReplicaId(u64::MAX);

pub(super) struct Archiving {
    dice: Dice,
    runtime: Runtime,
    archive: Archive,
    /// The region that writes.
    place: usize,
    writer: Option<Writing>,
    /// The times of all rounds.
    rounds: Vec<u64>,
    /// Named backups, and moments at which all regions were equal, with the digests of their slots.
    known: Vec<(Wanted, u128)>,
}

struct Writing {
    replica: ReplicaId,
    writer: Writer,
    hearing: Hearing,
}

impl Archiving {
    pub(super) fn new(mut dice: Dice) -> Result<Archiving, Violation> {
        let runtime = Builder::new_current_thread().build();
        let runtime = runtime.map_err(Violation::broken)?;
        let owner = Owner {
            name: "shop".into(),
            id: StoreId(1),
            replica: ReplicaId(1),
            members: Vec::new(),
            demands_encryption: false,
        };
        let archive = runtime.block_on(Archive::in_memory(&owner));
        Ok(Archiving {
            place: dice.index(REGIONS),
            dice,
            runtime,
            archive: archive.map_err(Violation::broken)?,
            writer: None,
            rounds: Vec::new(),
            known: Vec::new(),
        })
    }

    /// Now and then a round, which may be another region's.
    pub(super) fn step(&mut self, store: &mut Trio) -> Result<(), Violation> {
        if !self.dice.one_in(16) {
            return Ok(());
        }
        if self.dice.one_in(8) {
            self.place = self.dice.index(REGIONS);
        }
        self.round(store)
    }

    /// Every moment that is offered as complete has exactly the writes that clients had been told of by then.
    pub(super) fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        self.round(store)?;
        if self.rounds.is_empty() {
            return Ok(());
        }
        let all = self.restore(&Wanted::All)?.map(|all| digest(&all));
        equal(
            "restored",
            &Some(digest(store.region(0))?),
            &all.transpose()?,
        )?;
        if self.dice.one_in(2) {
            store.say("all regions are lost, and a new one goes on from the archive");
            self.go_on(store.now_ms)?;
        }
        for _ in 0..MOMENTS.min(self.known.len()) {
            let (wanted, expected) = self.known.swap_remove(self.dice.index(self.known.len()));
            store.say(&format!("{wanted:?} is restored"));
            if let Some(restored) = self.restore(&wanted)? {
                equal("restored", &expected, &digest(&restored)?)?;
            }
        }
        for _ in 0..MOMENTS {
            let at_ms = self.dice.pick(&self.rounds) - self.dice.below(40);
            let Some(restored) = self.restore(&Wanted::At(Moment::from_millis(at_ms)))? else {
                continue;
            };
            store.report.moments += 1;
            let written = store.written_within(store.applied(0));
            for entry in written.filter(|entry| entry.changes_data()) {
                let decided_ms = store.decided.get(&entry.dot).map(|it| it.at_ms);
                let written_ms = decided_ms.unwrap_or(returning::written(entry).millis());
                if restored.applied().vector.covers(entry.dot) != (written_ms <= at_ms) {
                    let what = format!("at {at_ms}: {:?} of {written_ms}", entry.dot);
                    return Err(Violation::new("moment-complete", what));
                }
            }
        }
        Ok(())
    }

    fn round(&mut self, store: &mut Trio) -> Result<(), Violation> {
        let (region, now) = (store.region(self.place), store.now_ms - 1);
        if region.catalog().level < Level::THIRD {
            return Ok(());
        }
        let (me, applied) = (region.replica(), store.applied(self.place));
        let mut writing = match self.writer.take().filter(|one| one.replica == me) {
            Some(writing) => writing,
            None => self.resume(region)?,
        };
        for other in 0..REGIONS {
            let is_away = |(Away::Cut(at) | Away::LetGo(at))| at == other || at == self.place;
            if !store.away.is_some_and(is_away) {
                let theirs = store.region(other);
                let last = Dot::new(theirs.replica(), store.applied(other).get(theirs.replica()));
                (writing.hearing).note(&theirs.identity().region, now, last, applied);
            }
        }
        let (at, catalog) = (Moment::from_millis(now), region.catalog());
        let (round, writer) = (writing.hearing.round(at, me, catalog), &mut writing.writer);
        let name = format!("b{}", self.rounds.len()).parse();
        let name = name.map_err(Violation::broken)?;
        match self.runtime.block_on(writer.back_up(&name, at, &round)) {
            Ok(_) => self.known.push((Wanted::Backup(name), digest(region)?)),
            // It waits for the entries of the region that wrote before.
            Err(ArchiveError::Unreachable(_)) => return Ok(()),
            Err(error) => return Err(Violation::new("archived", error.to_string())),
        }
        if store.away.is_none() && (0..REGIONS).all(|other| store.applied(other) == applied) {
            self.known.push((Wanted::At(at), digest(region)?));
        }
        self.writer = Some(writing);
        self.rounds.push(now);
        store.say(&format!("r{} archives up to {now}", self.place));
        Ok(())
    }

    /// The archive then has the new store, and still all moments of the former one.
    fn go_on(&self, now_ms: u64) -> Result<(), Violation> {
        let replay = self.runtime.block_on(self.archive.replay(&Wanted::All));
        let mut replay = replay.map_err(failed)?;
        let mut region = self.take_in(&mut replay, SUCCESSOR)?;
        let step = Step::Finish(Finish {
            now: Timestamp::from_millis(now_ms).0,
            collections: replay.collections(),
        });
        let finish = Command::Upkeep(Upkeep::Restore { attempt: 1, step });
        region.apply(&[finish], Bytes::new())?;
        let (mut writing, now) = (self.resume(&region)?, Moment::from_millis(now_ms));
        let round = (writing.hearing).round(now, SUCCESSOR, region.catalog());
        let archived = self.runtime.block_on(writing.writer.catch_up(&round));
        archived.map_err(failed)?;
        let again = self.restore(&Wanted::All)?.map(|again| digest(&again));
        equal("restored", &Some(digest(&region)?), &again.transpose()?)
    }

    fn resume(&self, region: &Region) -> Result<Writing, Violation> {
        let (engine, name) = (Arc::clone(region.engine()), &region.identity().region);
        let writer = Writer::resume(self.archive.clone(), engine, name.clone());
        Ok(Writing {
            replica: region.replica(),
            writer: self.runtime.block_on(writer).map_err(Violation::broken)?,
            hearing: Hearing::default(),
        })
    }

    /// `None` for a time that is refused, or partial. A named backup is what its region had, partial or not.
    fn restore(&self, wanted: &Wanted) -> Result<Option<Region>, Violation> {
        let is_time = matches!(wanted, Wanted::At(_));
        let mut replay = match self.runtime.block_on(self.archive.replay(wanted)) {
            Ok(replay) if is_time && !replay.lacks().is_empty() => return Ok(None),
            Err(ArchiveError::Unusable(_)) if is_time => return Ok(None),
            replay => replay.map_err(failed)?,
        };
        self.take_in(&mut replay, ReplicaId(0)).map(Some)
    }

    fn take_in(&self, replay: &mut Replay, replica: ReplicaId) -> Result<Region, Violation> {
        let (mut region, mut next) = (Seat::new(0, replica)?.region, Some(Step::Begin(())));
        while let Some(step) = next {
            let command = Command::Upkeep(Upkeep::Restore { attempt: 1, step });
            let outcomes = region.apply(&[command], Bytes::new())?.outcomes;
            equal("restored", &vec![Outcome::Unfinished], &outcomes)?;
            next = self.runtime.block_on(replay.next()).map_err(failed)?;
        }
        Ok(region)
    }
}

#[allow(
    clippy::needless_pass_by_value,
    reason = "the shape that map_err needs"
)]
fn failed(error: ArchiveError) -> Violation {
    Violation::new("restored", error.to_string())
}

fn digest(region: &Region) -> Result<u128, Violation> {
    let read = &**region.engine();
    let mut slots = compare::Records::read(read, Bytes::new(), compare::END)?.decode()?;
    slots.hide_deleted_databases(read)?;
    Ok(slots.digest())
}
