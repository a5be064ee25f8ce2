//! Three regions' state machines without links, and entries that arrive when a schedule says so.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::text::Notice;
use atoll_core::{Entry, Level, ReplicaId, StoreId, Timestamp, VersionVector, wire};
use atoll_store::engine::{Direction, Family, MemoryEngine};
use atoll_store::{Command, Identity, Outcome, Region};

use crate::schedule::region_name;
use crate::{Trace, Violation};

pub(crate) const REGIONS: usize = 3;

pub(crate) type Records = Vec<(Vec<u8>, Vec<u8>)>;

pub(crate) struct Trio {
    pub(crate) seats: Vec<Seat>,
    /// All entries, in the order of writing, which is causal.
    pub(crate) entries: Vec<(Entry, Bytes)>,
    pub(crate) now_ms: u64,
    trace: Option<Box<Trace>>,
}

pub(crate) struct Seat {
    pub(crate) region: Region,
    commands: Vec<Command>,
    /// All that editors there were told.
    pub(crate) notices: Vec<Notice>,
}

impl Trio {
    pub(crate) fn new(trace: Option<Box<Trace>>) -> Result<Trio, Violation> {
        let seat = |place| {
            Ok(Seat {
                region: empty_region(place)?,
                commands: Vec::new(),
                notices: Vec::new(),
            })
        };
        Ok(Trio {
            seats: (0..REGIONS).map(seat).collect::<Result<_, Violation>>()?,
            entries: Vec::new(),
            now_ms: 1 << 40,
            trace,
        })
    }

    pub(crate) fn begin(&mut self, level: Level) -> Result<(), Violation> {
        for place in 0..REGIONS {
            self.apply(place, Command::Announce { now: self.now() })?;
            self.apply(
                place,
                Command::Level {
                    now: self.now(),
                    level,
                },
            )?;
        }
        Ok(())
    }

    /// A follower that groups a region's commands otherwise ends with the same records.
    pub(crate) fn check_any_grouping(&self, place: usize) -> Result<(), Violation> {
        let (
            Seat {
                region, commands, ..
            },
            mut follower,
        ) = (&self.seats[place], empty_region(place)?);
        let commands = commands
            .iter()
            .map(|command| Command::decode(&command.encode()))
            .collect::<Result<Vec<_>, _>>()?;
        for group in commands.chunk_by(|a, b| !a.stands_alone() && !b.stands_alone()) {
            follower.apply(group, Bytes::new())?;
            follower.reload()?;
        }
        [Family::Meta, Family::State]
            .into_iter()
            .try_for_each(|family| {
                equal(
                    "any-grouping",
                    &records(region, family, b"")?,
                    &records(&follower, family, b"")?,
                )
            })
    }

    pub(crate) fn deliver(&mut self, from: usize, to: usize, most: usize) -> Result<(), Violation> {
        let lacking = self.entries.iter().filter(|(entry, _)| {
            self.applied(from).covers(entry.dot) && !self.applied(to).covers(entry.dot)
        });
        let frames: Vec<_> = lacking
            .take(most)
            .map(|(_, frame)| frame.clone().into())
            .collect();
        if frames.is_empty() {
            return Ok(());
        }
        self.apply(
            to,
            Command::Remote {
                now: self.now(),
                sender: self.seats[from].region.replica(),
                frames,
            },
        )
        .map(drop)
    }

    /// What all have, and what all entries still to come here have seen.
    pub(crate) fn tell_stable(&mut self, place: usize) -> Result<(), Violation> {
        let to_come = self
            .entries
            .iter()
            .filter(|(entry, _)| !self.applied(place).covers(entry.dot))
            .map(|(entry, _)| &entry.dependencies);
        let vector = (0..REGIONS)
            .map(|other| self.applied(other))
            .chain(to_come)
            .fold(self.applied(place).clone(), |all, one| all.meet(one));
        self.apply(place, Command::Stable { vector }).map(drop)
    }

    pub(crate) fn apply(&mut self, place: usize, command: Command) -> Result<Outcome, Violation> {
        let mut group = self.seats[place].region.apply(&[&command], Bytes::new())?;
        if let Some(trace) = &mut self.trace {
            trace(&format!(
                "r{place} applies {command:?}\n  {:?}",
                group.outcomes
            ));
        }
        self.seats[place].commands.push(command);
        self.seats[place]
            .notices
            .extend(group.texts.into_iter().map(|(_, notice)| notice));
        self.now_ms += 1;
        for arrival in group
            .arrivals
            .into_iter()
            .filter(|arrival| arrival.sender.is_none())
        {
            self.entries.push((
                wire::decode_entry(&arrival.frame).map_err(Violation::broken)?,
                arrival.frame,
            ));
        }
        Ok(group.outcomes.remove(0))
    }

    pub(crate) fn applied(&self, place: usize) -> &VersionVector {
        &self.seats[place].region.applied().vector
    }

    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.now_ms)
    }
}

fn empty_region(place: usize) -> Result<Region, Violation> {
    let engine = Arc::new(MemoryEngine::new());
    Region::form(
        &*engine,
        &Identity {
            store: StoreId(1),
            region: region_name(place),
            replica: ReplicaId(place as u64 + 1),
        },
    )?;
    Region::open(engine)?.ok_or_else(|| Violation::broken("a region is not formed"))
}

pub(crate) fn records(
    region: &Region,
    family: Family,
    prefix: &[u8],
) -> Result<Records, Violation> {
    let mut records = Records::new();
    region
        .engine()
        .scan_prefix(family, prefix, Direction::Forward, &mut |key, value| {
            records.push((key.to_vec(), value.to_vec()));
            ControlFlow::Continue(())
        })?;
    Ok(records)
}

pub(crate) fn equal<T: PartialEq + std::fmt::Debug>(
    invariant: &'static str,
    expected: &T,
    found: &T,
) -> Result<(), Violation> {
    (expected == found)
        .then_some(())
        .ok_or_else(|| Violation::new(invariant, format!("expected {expected:?}, found {found:?}")))
}
