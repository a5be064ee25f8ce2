//! Reads a command's arguments, one after the other.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;

use crate::types::mixed::fault::{NO_INTEGER, SYNTAX, demand};
use crate::types::mixed::{Command, Effect, Keys, Kind, Outcome, names, numbers};

pub(super) struct Arguments<'a> {
    pub(super) command: &'static Command,
    /// Those that are not read yet.
    pub(super) rest: &'a [Bytes],
}

/// From one index to another, both included. Those below zero count from the end.
#[derive(Clone, Copy)]
pub(super) struct Indexes {
    pub(super) first: i64,
    pub(super) last: i64,
}

impl<'a> Arguments<'a> {
    pub(super) fn new(command: &'static Command, rest: &'a [Bytes]) -> Self {
        Arguments { command, rest }
    }

    /// Whether the command's name has this part, such as `store`.
    pub(super) fn is(&self, part: &str) -> bool {
        self.command.name.contains(part)
    }

    /// Of a command on elements, by its letter.
    pub(super) fn kind(&self) -> Kind {
        match self.command.name.trim_start_matches('b').as_bytes() {
            [b'h', ..] => Kind::Hash,
            [b's', ..] => Kind::Set,
            [b'x', ..] => Kind::Stream,
            [b'z', ..] => Kind::SortedSet,
            _ => Kind::List,
        }
    }

    pub(super) fn optional(&mut self) -> Option<&'a Bytes> {
        self.rest.split_off_first()
    }

    pub(super) fn next(&mut self) -> Outcome<&'a Bytes> {
        Ok(self.optional().ok_or(SYNTAX)?)
    }

    pub(super) fn several(&mut self, count: usize) -> Outcome<&'a [Bytes]> {
        Ok(self.rest.split_off(..count).ok_or(SYNTAX)?)
    }

    /// The next one as the name of an option, in lower case.
    pub(super) fn word(&mut self) -> Option<String> {
        self.optional()
            .map(|word| names::quoted(word).to_ascii_lowercase())
    }

    /// Takes the next one if it is this option.
    pub(super) fn has(&mut self, option: &str) -> bool {
        self.rest
            .first()
            .is_some_and(|word| word.eq_ignore_ascii_case(option.as_bytes()))
            && self.optional().is_some()
    }

    pub(super) fn integer(&mut self) -> Outcome<i64> {
        Ok(numbers::integer(self.next()?).ok_or(NO_INTEGER)?)
    }

    /// One whose sign is a direction.
    pub(super) fn signed(&mut self) -> Outcome<i64> {
        let number = Some(self.integer()?).filter(|number| *number != i64::MIN);
        Ok(number.ok_or("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")?)
    }

    pub(super) fn at_least(&mut self, least: usize, otherwise: &'static str) -> Outcome<usize> {
        let number = numbers::integer(self.next()?).and_then(|it| it.try_into().ok());
        Ok(number.filter(|number| *number >= least).ok_or(otherwise)?)
    }

    /// The count that a pop may end with.
    pub(super) fn optional_count(&mut self) -> Outcome<Option<usize>> {
        demand(self.rest.len() <= 1, SYNTAX)?;
        (!self.rest.is_empty())
            .then(|| self.at_least(0, "ERR value is out of range, must be positive"))
            .transpose()
    }

    pub(super) fn indexes(&mut self) -> Outcome<Indexes> {
        Ok(Indexes {
            first: self.integer()?,
            last: self.integer()?,
        })
    }

    pub(super) fn pairs(&self) -> Outcome<&'a [[Bytes; 2]]> {
        match self.rest.as_chunks() {
            (pairs, []) => Ok(pairs),
            _ => Err(self.command.wrong_arity().into()),
        }
    }

    /// Takes that of a command that blocks, before any other argument. `None`: for ever.
    pub(super) fn timeout(&mut self) -> Outcome<Option<Duration>> {
        let text = match (self.command.effect, self.command.keys) {
            (Effect::Blocks(_), Keys::Counted(_)) => self.next()?,
            (Effect::Blocks(_), _) => self.rest.split_off_last().ok_or(SYNTAX)?,
            _ => return Ok(None),
        };
        let seconds = numbers::float(text).ok_or("ERR timeout is not a float or out of range")?;
        demand(seconds >= 0.0, "ERR timeout is negative")?;
        demand(seconds < 9e15, "ERR timeout is out of range")?;
        Ok((seconds > 0.0).then(|| Duration::from_secs_f64(seconds)))
    }

    pub(super) fn end(&self) -> Outcome<()> {
        demand(self.rest.is_empty(), SYNTAX)
    }
}

impl Indexes {
    /// Among so many elements.
    pub(super) fn among(self, length: usize) -> Range<usize> {
        let end = place(self.last, length).map_or(0, |last| length.min(last + 1));
        place(self.first, length).unwrap_or(0).min(end)..end
    }

    /// In a string, where an end before the beginning means the first byte.
    pub(super) fn within(self, length: usize) -> Range<usize> {
        let last = place(self.last, length).map_or(0, |_| self.last);
        Indexes { last, ..self }.among(length)
    }

    pub(super) fn run_backward_from_end(self) -> bool {
        self.last < self.first && self.first < 0
    }
}

/// `None` before the beginning.
fn place(index: i64, length: usize) -> Option<usize> {
    if index < 0 {
        length.checked_sub(magnitude(index))
    } else {
        Some(magnitude(index))
    }
}

pub(super) fn magnitude(number: i64) -> usize {
    number.unsigned_abs().try_into().unwrap_or(usize::MAX)
}
