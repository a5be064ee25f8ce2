//! Reads an update in one pass that builds no content.
//!
//! It is the guard before other editors, which would throw at what it refuses, and before `yrs`, which reserves memory for any
//! count that an update claims and recurses into any depth.

use std::collections::HashSet;

use super::clocks::{Clocks, Id, Stretch};
use super::lib0::{Malformed, Reader};
use super::run::{HAS_KEY, HAS_LEFT, HAS_RIGHT, HOOK, Run, kind};

/// `yrs` subtracts clocks as `i32`.
const CLOCK_MAX: u64 = i32::MAX as u64;
const DEPTH_MAX: usize = 100;
/// Each takes some hundred bytes while it is merged.
const RUNS_MAX: u64 = 2_000_000;

/// Receives decoded ranges. A range of two bytes takes 24 in a list, so a check only counts them.
pub(crate) trait Stretches {
    fn push(&mut self, stretch: Stretch);
}

impl Stretches for Clocks {
    fn push(&mut self, stretch: Stretch) {
        self.add(stretch);
    }
}

#[derive(Default)]
pub(crate) struct Count(pub(crate) usize);

impl Stretches for Count {
    fn push(&mut self, _: Stretch) {
        self.0 += 1;
    }
}

/// Shows each run, and adds what the update deletes.
pub(crate) fn update<'a>(
    update: &'a [u8],
    deleted: &mut impl Stretches,
    visit: impl FnMut(Run<'a>),
) -> Result<(), Malformed> {
    update_within(update, RUNS_MAX, deleted, visit)
}

/// Like [`update`], with another limit. A whole text can have more runs than one update.
pub(super) fn update_within<'a>(
    update: &'a [u8],
    runs_max: u64,
    deleted: &mut impl Stretches,
    mut visit: impl FnMut(Run<'a>),
) -> Result<(), Malformed> {
    let (reader, mut clients, mut runs) = (&mut Reader(update), Clients::default(), 0);
    for _ in 0..reader.number()? {
        let (count, client) = (reader.number()?, clients.read(reader)?);
        let mut clock = reader.number()?;
        runs += count;
        if runs > runs_max || count == 0 {
            return Err(Malformed(
                "a listed client has no changes, or there are more than 2,000,000 changes",
            ));
        }
        for _ in 0..count {
            let run = run(reader, Id { client, clock })?;
            clock = end_of(clock, run.length)?;
            if run.kind != kind::SKIP {
                visit(run);
            }
        }
    }
    deletes(reader, deleted)?;
    reader.end()
}

fn run<'a>(reader: &mut Reader<'a>, id: Id) -> Result<Run<'a>, Malformed> {
    let info = reader.byte()?;
    let mut run = Run {
        id,
        length: 1,
        kind: info & 0x1f,
        has_key: info & HAS_KEY != 0,
        ..Run::default()
    };
    if matches!(info, kind::GARBAGE | kind::SKIP) {
        run.length = reader.number()?;
        return Ok(run);
    }
    let mut neighbour = |flag| {
        (info & flag != 0)
            .then(|| reference(reader, id))
            .transpose()
    };
    (run.left, run.right) = (neighbour(HAS_LEFT)?, neighbour(HAS_RIGHT)?);
    if run.left.or(run.right).is_none() {
        run.parent = passed(reader, |reader| {
            match reader.number()? {
                0 => drop(reference(reader, id)?),
                1 => drop(reader.text()?),
                _ => return Err(Malformed("an item has no parent")),
            }
            run.has_key.then(|| reader.text()).transpose().map(drop)
        })?;
    }
    match run.kind {
        kind::DELETED => run.length = reader.number()?,
        kind::STRING => {
            let text = reader.text()?;
            (run.length, run.content) = (text.encode_utf16().count() as u64, text.as_bytes());
        }
        kind::VALUES => {
            run.length = reader.number()?;
            run.content = passed(reader, |reader| {
                (0..run.length).try_for_each(|_| value(reader, 0))
            })?;
        }
        other => run.content = passed(reader, |reader| content(reader, other))?,
    }
    Ok(run)
}

/// Of a kind that takes one clock.
fn content(reader: &mut Reader<'_>, of: u8) -> Result<(), Malformed> {
    match of {
        kind::BYTES => reader.bytes().map(drop),
        kind::EMBED => reader.text().map(drop),
        kind::FORMAT => reader.text().and_then(|_| reader.text()).map(drop),
        kind::TYPE => match reader.byte()? {
            0..=2 | 4 | 6 => Ok(()),
            // XML elements and hooks have a name.
            3 | HOOK => reader.text().map(drop),
            _ => Err(Malformed("unknown shared type")),
        },
        kind::DOCUMENT => reader.text().and_then(|_| value(reader, 0)),
        _ => Err(Malformed("an item is of an unknown kind")),
    }
}

/// The bytes that `read` takes.
fn passed<'a>(
    reader: &mut Reader<'a>,
    read: impl FnOnce(&mut Reader<'a>) -> Result<(), Malformed>,
) -> Result<&'a [u8], Malformed> {
    let before = reader.0;
    read(reader)?;
    Ok(&before[..before.len() - reader.0.len()])
}

pub(crate) fn deletes(
    reader: &mut Reader<'_>,
    deleted: &mut impl Stretches,
) -> Result<(), Malformed> {
    let mut clients = Clients::default();
    for _ in 0..reader.number()? {
        let (client, mut end) = (clients.read(reader)?, 0);
        for _ in 0..reader.number()? {
            let clock = reader.number()?;
            if clock < end {
                return Err(Malformed("the deletes are out of order"));
            }
            end = end_of(clock, reader.number()?)?;
            let first = Id { client, clock };
            deleted.push(Stretch { first, end });
        }
    }
    Ok(())
}

/// All clocks that a state vector covers.
pub(crate) fn state_vector(vector: &[u8]) -> Result<Clocks, Malformed> {
    let mut covered = Clocks::default();
    state_vector_into(vector, &mut covered)?;
    covered.settle();
    Ok(covered)
}

pub(crate) fn state_vector_into(
    vector: &[u8],
    covered: &mut impl Stretches,
) -> Result<(), Malformed> {
    let mut reader = Reader(vector);
    for _ in 0..reader.number()? {
        let (client, end) = (reader.number()?, reader.number()?);
        end_of(end, 1)?;
        let first = Id { client, clock: 0 };
        if end > 0 {
            covered.push(Stretch { first, end });
        }
    }
    reader.end()
}

/// The clients that one half of an update has named.
#[derive(Default)]
struct Clients {
    first: Option<u64>,
    others: HashSet<u64>,
}

impl Clients {
    fn read(&mut self, reader: &mut Reader<'_>) -> Result<u64, Malformed> {
        let client = reader.number()?;
        let is_new = self
            .first
            .is_none_or(|first| first != client && self.others.insert(client));
        self.first.get_or_insert(client);
        is_new
            .then_some(client)
            .ok_or(Malformed("a client is listed twice"))
    }
}

fn end_of(clock: u64, length: u64) -> Result<u64, Malformed> {
    let end = Some(clock + length).filter(|end| length > 0 && *end <= CLOCK_MAX);
    end.ok_or(Malformed("a change is empty, or its clock is too high"))
}

fn reference(reader: &mut Reader<'_>, own: Id) -> Result<Id, Malformed> {
    let (client, clock) = (reader.number()?, reader.number()?);
    if client == own.client && clock >= own.clock {
        return Err(Malformed("an item depends on itself or on a later item"));
    }
    end_of(clock, 1).map(|_| Id { client, clock })
}

pub(crate) fn value(reader: &mut Reader<'_>, depth: usize) -> Result<(), Malformed> {
    if depth > DEPTH_MAX {
        return Err(Malformed("a value is nested more than 100 levels deep"));
    }
    match reader.byte()? {
        // true, false, null, undefined
        120 | 121 | 126 | 127 => Ok(()),
        125 => reader.number().map(drop),
        124 => reader.take(4).map(drop),
        122 | 123 => reader.take(8).map(drop),
        119 => reader.text().map(drop),
        118 => (0..reader.number()?)
            .try_for_each(|_| reader.text().and_then(|_| value(reader, depth + 1))),
        117 => (0..reader.number()?).try_for_each(|_| value(reader, depth + 1)),
        116 => reader.bytes().map(drop),
        _ => Err(Malformed("a value is of an unknown kind")),
    }
}
