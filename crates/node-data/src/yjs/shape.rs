//! Which clocks an update inserts and deletes, found in one pass that builds no content.
//!
//! It is also the guard before `yrs`, which reserves memory for any count that an update claims and recurses into any
//! depth, and before other editors, which would throw at what it refuses.

use std::collections::HashSet;

use yrs::encoding::write::Write as _;

use super::lib0::{Malformed, Reader};

/// `yrs` subtracts clocks as `i32`.
const CLOCK_MAX: u64 = i32::MAX as u64;
const DEPTH_MAX: usize = 100;
/// Each takes some hundred bytes while it is merged.
const STRUCTS_MAX: u64 = 2_000_000;

const GARBAGE: u8 = 0;
const SKIP: u8 = 10;
const HAS_ORIGIN: u8 = 0x80;
const HAS_RIGHT_ORIGIN: u8 = 0x40;
const HAS_KEY: u8 = 0x20;

#[derive(Debug, Default)]
pub(crate) struct Shape {
    pub(crate) inserted: Clocks,
    pub(crate) deleted: Clocks,
    /// Its maps, arrays and elements; none lies deeper than this.
    pub(crate) types: usize,
    pub(crate) first: Option<Typed>,
}

/// The first character that an update inserts. Two different ones at one place show that two clients have one id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Typed {
    /// The client and its clock.
    pub place: (u64, u64),
    character: char,
}

/// Ranges as client, first clock and end; in order, and apart from each other.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Clocks(Vec<(u64, u64, u64)>);

impl Shape {
    pub(crate) fn of(update: &[u8]) -> Result<Shape, Malformed> {
        Shape::of_all([update])
    }

    pub(crate) fn of_all<T: AsRef<[u8]>>(
        updates: impl IntoIterator<Item = T>,
    ) -> Result<Shape, Malformed> {
        let mut shape = Shape::default();
        for update in updates {
            let mut reader = Reader(update.as_ref());
            shape.read_structs(&mut reader)?;
            shape.read_deletes(&mut reader)?;
            reader.end()?;
        }
        shape.inserted.settle();
        shape.deleted.settle();
        Ok(shape)
    }

    /// Whether it has all that the other one has.
    pub(crate) fn covers(&self, other: &Shape) -> bool {
        self.inserted.covers(&other.inserted) && self.deleted.covers(&other.deleted)
    }

    /// How far it has each client's clocks without a gap, as Yjs writes that.
    pub(crate) fn state_vector(&self) -> Vec<u8> {
        let (mut vector, whole) = (
            Vec::new(),
            self.inserted.0.iter().filter(|(_, from, _)| *from == 0),
        );
        vector.write_var(whole.clone().count());
        for &(client, _, end) in whole {
            vector.write_var(client);
            vector.write_var(end);
        }
        vector
    }

    fn read_structs(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let (mut clients, mut structs) = (Clients::default(), 0);
        for _ in 0..reader.number()? {
            let (count, client, mut clock) =
                (reader.number()?, clients.read(reader)?, reader.number()?);
            structs += count;
            if structs > STRUCTS_MAX || count == 0 {
                return Err(Malformed(
                    "it has no changes of a client that it names, or over 2,000,000",
                ));
            }
            for _ in 0..count {
                let info = reader.byte()?;
                let length = match info {
                    GARBAGE | SKIP => reader.number()?,
                    _ => self.read_item(reader, info, (client, clock))?,
                };
                let end = end_of(clock, length)?;
                if info != SKIP {
                    self.inserted.add(client, clock, end);
                }
                clock = end;
            }
        }
        Ok(())
    }

    /// Answers with its length in clocks.
    fn read_item(
        &mut self,
        reader: &mut Reader<'_>,
        info: u8,
        place: (u64, u64),
    ) -> Result<u64, Malformed> {
        let origins = (info & (HAS_ORIGIN | HAS_RIGHT_ORIGIN)).count_ones();
        for _ in 0..origins {
            read_reference(reader, place)?;
        }
        if origins == 0 {
            match reader.number()? {
                0 => read_reference(reader, place)?,
                1 => drop(reader.text()?),
                _ => return Err(Malformed("an item has no parent")),
            }
            if info & HAS_KEY != 0 {
                reader.text()?;
            }
        }
        self.read_content(reader, info & 0x1f, place)
    }

    fn read_content(
        &mut self,
        reader: &mut Reader<'_>,
        kind: u8,
        place: (u64, u64),
    ) -> Result<u64, Malformed> {
        match kind {
            // Deleted.
            1 => return reader.number(),
            // Bytes; an embedded object; a format.
            3 => drop(reader.bytes()?),
            5 => drop(reader.text()?),
            6 => drop((reader.text()?, reader.text()?)),
            // A string. Half of a split surrogate pair is U+FFFD.
            4 => {
                let text = reader.text()?;
                let first = text.chars().next().filter(|first| {
                    first.len_utf16() == 1 && *first != char::REPLACEMENT_CHARACTER
                });
                self.first = self
                    .first
                    .or(first.map(|character| Typed { place, character }));
                return Ok(text.encode_utf16().count() as u64);
            }
            // A shared type, of which an XML element has a name.
            7 => {
                self.types += 1;
                match reader.byte()? {
                    0..=2 | 4 | 6 => {}
                    3 => drop(reader.text()?),
                    _ => return Err(Malformed("it has a Y.XmlHook, or a type that is not known")),
                }
            }
            // Values.
            8 => {
                let count = reader.number()?;
                return (0..count)
                    .try_for_each(|_| read_value(reader, 0))
                    .map(|()| count);
            }
            // A subdocument.
            9 => drop((reader.text()?, read_value(reader, 0)?)),
            _ => return Err(Malformed("an item is of an unknown kind")),
        }
        Ok(1)
    }

    fn read_deletes(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let mut clients = Clients::default();
        for _ in 0..reader.number()? {
            let (client, mut end) = (clients.read(reader)?, 0);
            for _ in 0..reader.number()? {
                let clock = reader.number()?;
                if clock < end {
                    return Err(Malformed("its deletes are out of order"));
                }
                end = end_of(clock, reader.number()?)?;
                self.deleted.add(client, clock, end);
            }
        }
        Ok(())
    }
}

/// Refuses a state vector that `yrs` must not see.
pub fn check_state_vector(vector: &[u8]) -> Result<(), Malformed> {
    let mut reader = Reader(vector);
    for _ in 0..reader.number()? {
        reader.number()?;
        end_of(reader.number()?, 1)?;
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
            .ok_or(Malformed("it names a client twice"))
    }
}

fn end_of(clock: u64, length: u64) -> Result<u64, Malformed> {
    let end = Some(clock + length).filter(|end| length > 0 && *end <= CLOCK_MAX);
    end.ok_or(Malformed("a change is empty, or its clock too high"))
}

fn read_reference(
    reader: &mut Reader<'_>,
    (own_client, own_clock): (u64, u64),
) -> Result<(), Malformed> {
    let (client, clock) = (reader.number()?, reader.number()?);
    if client == own_client && clock >= own_clock {
        return Err(Malformed("an item rests on itself, or on a later one"));
    }
    end_of(clock, 1).map(drop)
}

fn read_value(reader: &mut Reader<'_>, depth: usize) -> Result<(), Malformed> {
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
            .try_for_each(|_| reader.text().and_then(|_| read_value(reader, depth + 1))),
        117 => (0..reader.number()?).try_for_each(|_| read_value(reader, depth + 1)),
        116 => reader.bytes().map(drop),
        _ => Err(Malformed("a value is of an unknown kind")),
    }
}

impl Clocks {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn add(&mut self, client: u64, from: u64, end: u64) {
        match self.0.last_mut() {
            Some(last) if last.0 == client && (last.1..=last.2).contains(&from) => {
                last.2 = last.2.max(end);
            }
            _ => self.0.push((client, from, end)),
        }
    }

    fn settle(&mut self) {
        if self.0.len() > 1 {
            let mut ranges = std::mem::take(&mut self.0);
            ranges.sort_unstable();
            ranges
                .into_iter()
                .for_each(|(client, from, end)| self.add(client, from, end));
        }
    }

    fn covers(&self, other: &Clocks) -> bool {
        other.0.iter().all(|&(client, from, end)| {
            let before = &self.0[..self
                .0
                .partition_point(|mine| (mine.0, mine.1) <= (client, from))];
            before
                .last()
                .is_some_and(|mine| mine.0 == client && mine.2 >= end)
        })
    }
}
