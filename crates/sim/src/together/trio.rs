//! Three regions' state machines without links, and entries that arrive when a schedule says so.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::intent::{Action, Intent, Rejection};
use atoll_core::state::SlotName;
use atoll_core::text::Notice;
use atoll_core::view::Answer;
use atoll_core::{
    CollectionName, CollectionSpec, Dot, Entry, Level, ReplicaId, StoreId, Timestamp,
    VersionVector, expiry, types, wire,
};
use atoll_store::engine::{Direction, Family, MemoryEngine, cached};
use atoll_store::{
    Command, Identity, Outcome, Region, Request, Upkeep, Written, compare, log, query,
};

use crate::schedule::region_name;
use crate::{Report, Trace, Violation};

pub(super) const REGIONS: usize = 3;
/// So small that items are evicted all the time.
const CACHE_BYTES: usize = 16 << 10;

pub(super) type Records = Vec<(Vec<u8>, Vec<u8>)>;

pub(super) struct Trio {
    pub(super) seats: Vec<Seat>,
    pub(super) away: Option<Away>,
    /// Whether some region has written while it was no member.
    pub(super) has_let_go: bool,
    pub(super) now_ms: u64,
    pub(super) report: Report,
    /// All entries, in the order of writing, which is causal.
    entries: Vec<Logged>,
    pub(super) decided: BTreeMap<Dot, Decided>,
    trace: Option<Box<Trace>>,
}

/// The place of a region that reaches no other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Away {
    Cut(usize),
    LetGo(usize),
}

pub(super) struct Seat {
    pub(super) region: Region,
    /// All that editors there were told.
    pub(super) notices: Vec<Notice>,
    /// Whether it got its state from another region.
    pub(super) has_copied: bool,
    commands: Vec<Command>,
    /// Of each command.
    outcomes: Vec<Outcome>,
}

/// A write of the majority.
pub(super) struct Decided {
    frame: Bytes,
    pub(super) at_ms: u64,
}

struct Logged {
    entry: Entry,
    is_of_client: bool,
}

impl Seat {
    pub(super) fn new(place: usize, replica: ReplicaId) -> Result<Seat, Violation> {
        Seat::with_cache(place, replica, CACHE_BYTES)
    }

    fn with_cache(place: usize, replica: ReplicaId, cache_bytes: usize) -> Result<Seat, Violation> {
        let engine = cached(Arc::new(MemoryEngine::new()), cache_bytes);
        let identity = Identity {
            store: StoreId(1),
            region: region_name(place),
            replica,
        };
        Region::form(&*engine, &identity)?;
        let mut region =
            Region::open(engine)?.ok_or_else(|| Violation::broken("a region is not formed"))?;
        // One region deletes even small keys in bulk or in slices, and expires them in parts, so that both forms meet every fault.
        if place == 1 {
            region.set_bulk_deletes_min(2);
            region.set_deferred_deletes_min(2);
        }
        Ok(Seat {
            region,
            notices: Vec::new(),
            has_copied: false,
            commands: Vec::new(),
            outcomes: Vec::new(),
        })
    }

    fn records(&self, family: Family, prefix: &[u8]) -> Result<Records, Violation> {
        let (engine, mut records) = (self.region.engine(), Records::new());
        engine.scan_prefix(family, prefix, Direction::Forward, &mut |key, value| {
            records.push((key.to_vec(), value.to_vec()));
            ControlFlow::Continue(())
        })?;
        Ok(records)
    }
}

impl Trio {
    pub(super) fn new(trace: Option<Box<Trace>>) -> Result<Trio, Violation> {
        let seats = (0..REGIONS).map(|place| Seat::new(place, ReplicaId(place as u64 + 1)));
        Ok(Trio {
            seats: seats.collect::<Result<_, _>>()?,
            away: None,
            has_let_go: false,
            now_ms: 1 << 40,
            report: Report::default(),
            entries: Vec::new(),
            decided: BTreeMap::new(),
            trace,
        })
    }

    pub(super) fn begin(&mut self, level: Level) -> Result<(), Violation> {
        for place in 0..REGIONS {
            let now = self.now();
            self.apply(place, Command::Announce { now })?;
            self.apply(place, Command::Level { now, level })?;
        }
        self.settle()
    }

    /// Declares these collections in a region, beside those that it has.
    pub(super) fn declare(
        &mut self,
        place: usize,
        specs: &[CollectionSpec],
    ) -> Result<(), Violation> {
        let mut collections = self.declared_without(place, specs);
        collections.extend_from_slice(specs);
        self.apply(place, Command::Configure { collections })
            .map(drop)
    }

    pub(super) fn undeclare(
        &mut self,
        place: usize,
        specs: &[CollectionSpec],
    ) -> Result<(), Violation> {
        let collections = self.declared_without(place, specs);
        self.apply(place, Command::Configure { collections })
            .map(drop)
    }

    pub(super) fn has(&self, place: usize, collection: &CollectionName) -> bool {
        self.region(place)
            .catalog()
            .collections
            .contains_key(collection)
    }

    /// One request of a client.
    pub(super) fn write(
        &mut self,
        place: usize,
        intents: Vec<Intent>,
    ) -> Result<Result<Written, Rejection>, Violation> {
        self.write_merged(place, intents, Vec::new())
    }

    /// The same with what a merge function has shown that client.
    pub(super) fn write_merged(
        &mut self,
        place: usize,
        intents: Vec<Intent>,
        merged: Vec<atoll_core::merge::Merged>,
    ) -> Result<Result<Written, Rejection>, Violation> {
        self.send(
            place,
            Request {
                merged,
                ..Request::new(intents)
            },
        )
    }

    /// Any request.
    pub(super) fn send(
        &mut self,
        place: usize,
        request: Request,
    ) -> Result<Result<Written, Rejection>, Violation> {
        let (now, requests) = (self.now(), vec![request]);
        let Outcome::Written(mut all) = self.apply(place, Command::Write { now, requests })? else {
            return Err(Violation::broken("a write has no outcome"));
        };
        let written = all.remove(0);
        self.report.operations += 1;
        self.report.acknowledged += u64::from(written.is_ok());
        self.report.refused += u64::from(written.is_err());
        Ok(written)
    }

    /// Sends so many entries of a region's log, unless the two are cut off from each other.
    pub(super) fn deliver(&mut self, from: usize, to: usize, most: usize) -> Result<(), Violation> {
        if from == to || !self.reaches(from, to) {
            return Ok(());
        }
        let (read, has, mut frames) = (&**self.region(from).engine(), self.applied(to), Vec::new());
        log::read(read, log::start_for(read, has)?, &mut |arrival| {
            if frames.len() < most && !has.covers(arrival.dot) {
                frames.push(arrival.frame.into());
            }
            frames.len() < most
        })?;
        if frames.is_empty() {
            return Ok(());
        }
        let (now, sender) = (self.now(), self.region(from).replica());
        self.apply(
            to,
            Command::Remote {
                now,
                sender,
                frames,
            },
        )
        .map(drop)
    }

    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        let is_away = |(Away::Cut(away) | Away::LetGo(away))| away == from || away == to;
        from == to || !self.away.is_some_and(is_away)
    }

    /// All that reach each other get all.
    pub(super) fn settle(&mut self) -> Result<(), Violation> {
        (0..REGIONS * REGIONS)
            .try_for_each(|n| self.deliver(n % REGIONS, n / REGIONS, usize::MAX))?;
        for place in 0..REGIONS {
            while self.continue_deletes(place)? {}
        }
        Ok(())
    }

    /// Takes one step of a deferred delete, if there is any. Returns whether more remain.
    pub(super) fn continue_deletes(&mut self, place: usize) -> Result<bool, Violation> {
        Ok(self.has_deferred(place)?
            && self.apply_once(place, Command::Upkeep(Upkeep::ContinueDeletes))?
                == Outcome::Unfinished)
    }

    fn has_deferred(&self, place: usize) -> Result<bool, Violation> {
        Ok(atoll_store::records::deferred::exist(
            &**self.region(place).engine(),
        )?)
    }

    /// What all members have, and what all entries still to come here have seen.
    pub(super) fn tell_stable(&mut self, place: usize) -> Result<(), Violation> {
        let members = self.members();
        if !members.contains(&place) {
            return Ok(());
        }
        let vectors = || members.iter().map(|member| self.applied(*member));
        let to_come = self
            .entries
            .iter()
            .map(|logged| &logged.entry)
            // No region announces those: apply has to mind them.
            .filter(|entry| !entry.dot.replica.is_majority())
            .filter(|entry| {
                !self.applied(place).covers(entry.dot) && vectors().any(|has| has.covers(entry.dot))
            });
        let vector = vectors()
            .chain(to_come.map(|entry| &entry.dependencies))
            .fold(self.applied(place).clone(), |all, one| all.meet(one));
        self.apply(place, Command::Stable { vector }).map(drop)
    }

    /// Applies a step of upkeep for as long as it is unfinished.
    pub(super) fn finish(&mut self, place: usize, upkeep: &Upkeep) -> Result<(), Violation> {
        for _ in 0..1000 {
            if self.apply(place, Command::Upkeep(upkeep.clone()))? != Outcome::Unfinished {
                return Ok(());
            }
        }
        Err(Violation::new(
            "comes-to-rest",
            format!("{upkeep:?} does not end"),
        ))
    }

    /// Repeats a command for as long as apply skips it.
    pub(super) fn apply(&mut self, place: usize, command: Command) -> Result<Outcome, Violation> {
        for attempt in std::iter::repeat_n(command, 1000) {
            let outcome = self.apply_once(place, attempt)?;
            let is_skipped = matches!(&outcome, Outcome::Written(all) if all.is_empty())
                || matches!(&outcome, Outcome::Merged(merged) if merged.skipped > 0);
            if !is_skipped {
                self.now_ms += 1;
                return Ok(outcome);
            }
        }
        Err(Violation::new(
            "comes-to-rest",
            "a command is always skipped",
        ))
    }

    fn apply_once(&mut self, place: usize, command: Command) -> Result<Outcome, Violation> {
        let mut group = self.seats[place].region.apply(&[&command], Bytes::new())?;
        if self.trace.is_some() {
            self.say(&format!(
                "r{place} applies {command:?}\n  {:?}",
                group.outcomes
            ));
        }
        for arrival in group
            .arrivals
            .iter()
            .filter(|arrival| arrival.sender.is_none())
        {
            self.entries.push(Logged {
                entry: wire::decode_entry(&arrival.frame).map_err(Violation::broken)?,
                is_of_client: matches!(
                    command,
                    Command::Write { .. } | Command::Upkeep(Upkeep::Drop { .. })
                ),
            });
        }
        for arrival in &group.arrivals {
            if arrival.dot.replica.is_majority() {
                self.note_decided(arrival.dot, &arrival.frame)?;
            }
        }
        let seat = &mut self.seats[place];
        seat.commands.push(command);
        seat.outcomes.push(group.outcomes[0].clone());
        seat.notices
            .extend(group.texts.into_iter().map(|(_, notice)| notice));
        Ok(group.outcomes.remove(0))
    }

    /// All regions must decide the same entry under one dot.
    fn note_decided(&mut self, dot: Dot, frame: &Bytes) -> Result<(), Violation> {
        if let Some(known) = self.decided.get(&dot) {
            return equal("one-history", &known.frame, frame);
        }
        let (frame, at_ms) = (frame.clone(), self.now_ms);
        self.entries.push(Logged {
            entry: wire::decode_entry(&frame).map_err(Violation::broken)?,
            is_of_client: true,
        });
        self.decided.insert(dot, Decided { frame, at_ms });
        Ok(())
    }

    pub(super) fn say(&mut self, line: &str) {
        if let Some(trace) = &mut self.trace {
            trace(line);
        }
    }

    /// The places of the regions that are not let go.
    pub(super) fn members(&self) -> Vec<usize> {
        Vec::from_iter((0..REGIONS).filter(|place| self.away != Some(Away::LetGo(*place))))
    }

    pub(super) fn region(&self, place: usize) -> &Region {
        &self.seats[place].region
    }

    pub(super) fn applied(&self, place: usize) -> &VersionVector {
        &self.region(place).applied().vector
    }

    pub(super) fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.now_ms)
    }

    /// The entries of clients' requests that a vector covers, as they were first written.
    pub(super) fn written_within(&self, vector: &VersionVector) -> std::vec::IntoIter<&Entry> {
        let of_clients = self.entries.iter().filter(|logged| logged.is_of_client);
        let entries = of_clients.map(|logged| &logged.entry);
        Vec::from_iter(entries.filter(|entry| vector.covers(entry.dot))).into_iter()
    }

    /// What a client reads at that time.
    pub(super) fn answer(
        &self,
        place: usize,
        root: &SlotName,
        now_ms: u64,
    ) -> Result<Answer, Violation> {
        let region = self.region(place);
        let mut slots = query::slots(&**region.engine(), &root.collection, &root.key)?;
        expiry::hide(&mut slots, || now_ms);
        let lens = region.catalog().lens(&root.collection);
        let lens = lens.ok_or_else(|| Violation::broken("a collection is not declared"))?;
        Ok(types::answer(&lens, &slots))
    }

    pub(super) fn records(
        &self,
        place: usize,
        family: Family,
        prefix: &[u8],
    ) -> Result<Records, Violation> {
        self.seats[place].records(family, prefix)
    }

    /// Two regions have the same siblings and sums, also where no reader looks.
    pub(super) fn check_same_slots(&self, first: usize, second: usize) -> Result<(), Violation> {
        let slots = |place: usize| {
            let read = &**self.region(place).engine();
            compare::Records::read(read, Bytes::new(), compare::END)?.decode()
        };
        let (first, second) = (slots(first)?, slots(second)?);
        if first.digest() == second.digest() {
            return Ok(());
        }
        Err(Violation::new(
            "convergence",
            format!("{first:#?} is not {second:#?}"),
        ))
    }

    /// A follower that groups a region's commands otherwise, has no cache, and spills all the time, ends with the same records.
    pub(super) fn check_any_grouping(&self, place: usize) -> Result<(), Violation> {
        let leader = &self.seats[place];
        let mut follower = Seat::with_cache(place, leader.region.identity().replica, 0)?;
        let commands = leader
            .commands
            .iter()
            .map(|command| Command::decode(&command.encode()));
        let commands = commands.collect::<Result<Vec<_>, _>>()?;
        for group in commands.chunk_by(|a, b| !a.stands_alone() && !b.stands_alone()) {
            follower.region.set_decoded_max(1 + group.len() % 7);
            follower.region.apply(group, Bytes::new())?;
            follower.region.reload()?;
        }
        [Family::Meta, Family::State, Family::History, Family::Ledger]
            .into_iter()
            .try_for_each(|family| {
                equal(
                    "any-grouping",
                    &leader.records(family, b"")?,
                    &follower.records(family, b"")?,
                )
            })
    }

    /// A replica without a cache has the same outcomes, and reads the same for every key that was ever written.
    pub(super) fn check_without_cache(&self, place: usize) -> Result<(), Violation> {
        let leader = &self.seats[place];
        let mut plain = Seat::with_cache(place, leader.region.identity().replica, 0)?.region;
        for (command, outcome) in leader.commands.iter().zip(&leader.outcomes) {
            let group = plain.apply(&[command], Bytes::new())?;
            equal("cache", &group.outcomes[0], outcome)?;
        }
        // The keys that were written last are the most likely to be cached.
        let newest_first = self.entries.iter().rev();
        for operation in newest_first.flat_map(|logged| &logged.entry.operations) {
            let (collection, key) = (&operation.collection, &operation.key);
            for read in [query::root, query::slots] {
                equal(
                    "cache",
                    &read(&**plain.engine(), collection, key)?,
                    &read(&**leader.region.engine(), collection, key)?,
                )?;
            }
        }
        Ok(())
    }

    fn declared_without(&self, place: usize, specs: &[CollectionSpec]) -> Vec<CollectionSpec> {
        let declared = self.region(place).catalog().collections.values();
        let others = declared.filter(|other| specs.iter().all(|spec| spec.name != other.name));
        others.cloned().collect()
    }
}

/// An intent without conditions.
pub(super) fn intent(
    collection: &CollectionName,
    key: &str,
    action: Action,
) -> Result<Intent, Violation> {
    Ok(Intent::new(
        collection.clone(),
        key.parse().map_err(Violation::broken)?,
        action,
    ))
}

pub(super) fn equal<T: PartialEq + std::fmt::Debug>(
    invariant: &'static str,
    expected: &T,
    found: &T,
) -> Result<(), Violation> {
    (expected == found)
        .then_some(())
        .ok_or_else(|| Violation::new(invariant, format!("expected {expected:?}, found {found:?}")))
}
