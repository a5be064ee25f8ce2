//! The bits of a string, counted from the highest of its first byte. Each write sets the whole string.

use std::ops::Range;

use bytes::Bytes;

use super::Arguments;
use super::arguments::Indexes;
use super::strings::{self, WHOLE};
use crate::types::mixed::fault::{SYNTAX, demand};
use crate::types::mixed::{Draft, Kind, Outcome, Reply, numbers};

const BAD_OFFSET: &str = "ERR bit offset is not an integer or out of range";

/// Some bits that are one number.
#[derive(Clone, Copy)]
struct Field {
    offset: usize,
    width: usize,
    is_signed: bool,
}

#[derive(Clone, Copy)]
enum Overflow {
    Wrap,
    Saturate,
    Fail,
}

struct Step {
    field: Field,
    change: Option<Change>,
    overflow: Overflow,
}

#[derive(Clone, Copy)]
enum Change {
    Set(i64),
    Add(i64),
}

fn bit(value: &[u8], at: usize) -> bool {
    value
        .get(at / 8)
        .is_some_and(|byte| byte << (at % 8) >= 0x80)
}

fn set_bit(value: &mut [u8], at: usize, is_set: bool) {
    value[at / 8] ^= u8::from(bit(value, at) != is_set) << (7 - at % 8);
}

fn offset(text: &[u8], unit: usize) -> Outcome<usize> {
    let offset = numbers::integer(text).and_then(|it| usize::try_from(it).ok()?.checked_mul(unit));
    Ok(offset
        .filter(|offset| u32::try_from(*offset).is_ok())
        .ok_or(BAD_OFFSET)?)
}

pub(super) fn get(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, at) = (args.next()?, offset(args.next()?, 1)?);
    Ok(bit(&strings::read(draft, name)?.unwrap_or_default(), at).into())
}

pub(super) fn set(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, at, is_set) = (args.next()?, offset(args.next()?, 1)?, args.has("1"));
    demand(
        is_set || args.has("0"),
        "ERR bit is not an integer or out of range",
    )?;
    let before = strings::read(draft, name)?.unwrap_or_default();
    let mut value = strings::grown(&before, at / 8 + 1)?;
    set_bit(&mut value, at, is_set);
    draft.open(name, Kind::String)?.put(&WHOLE, value.into())?;
    Ok(bit(&before, at).into())
}

/// How many bits an index counts, by the last argument.
fn unit(args: &mut Arguments<'_>) -> Outcome<usize> {
    let unit = if !args.has("byte") && args.has("bit") {
        1
    } else {
        8
    };
    args.end().map(|()| unit)
}

fn range(indexes: Indexes, unit: usize, value: &[u8]) -> Range<usize> {
    let range = indexes.within(value.len() * 8 / unit);
    range.start * unit..range.end * unit
}

/// The bytes that a range touches, with those bits set that lie within it and are as wanted.
fn marked(value: &[u8], range: Range<usize>, is_set: bool) -> impl Iterator<Item = u8> {
    (range.start / 8..range.end.div_ceil(8)).map(move |at| {
        let mask = (u8::MAX >> range.start.saturating_sub(8 * at))
            & (u8::MAX << (8 * at + 8).saturating_sub(range.end));
        mask & if is_set { value[at] } else { !value[at] }
    })
}

pub(super) fn count(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let Some(value) = strings::read(draft, args.next()?)? else {
        return Ok(Reply::Integer(0));
    };
    demand(matches!(args.rest.len(), 0 | 2 | 3), SYNTAX)?;
    let indexes = if args.rest.is_empty() {
        Indexes { first: 0, last: -1 }
    } else {
        args.indexes()?
    };
    let range = if indexes.run_backward_from_end() {
        0..0
    } else {
        range(indexes, unit(args)?, &value)
    };
    Ok(Reply::Integer(
        marked(&value, range, true)
            .map(|byte| i64::from(byte.count_ones()))
            .sum(),
    ))
}

pub(super) fn position(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, wanted) = (args.next()?, args.integer()?);
    demand(
        matches!(wanted, 0 | 1),
        "ERR The bit argument must be 1 or 0.",
    )?;
    let Some(value) = strings::read(draft, name)? else {
        return Ok(Reply::Integer(-wanted));
    };
    let given = args.rest.len();
    demand(given <= 3, SYNTAX)?;
    let first = if given > 0 { args.integer()? } else { 0 };
    let last = if given > 1 { args.integer() } else { Ok(-1) };
    let (unit, last) = (unit(args)?, last?);
    let range = range(Indexes { first, last }, unit, &value);
    let found = marked(&value, range.clone(), wanted == 1)
        .zip(range.start / 8..)
        .find(|(byte, _)| *byte != 0);
    Ok(match found {
        Some((byte, at)) => (8 * at + byte.leading_zeros() as usize).into(),
        // Zeros follow a string's end.
        None if wanted == 0 && given < 2 && !range.is_empty() => range.end.into(),
        None => Reply::Integer(-1),
    })
}

pub(super) fn combine(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (word, target) = (args.word(), args.next()?);
    let (neutral, combine): (u8, fn(u8, u8) -> u8) = match word.as_deref() {
        Some("and") => (u8::MAX, |a, b| a & b),
        Some("or") => (0, |a, b| a | b),
        Some("xor") => (0, |a, b| a ^ b),
        Some("not") if args.rest.len() == 1 => (0, |_, b| !b),
        Some("not") => return Err("ERR BITOP NOT must be called with a single source key.".into()),
        _ => return Err(SYNTAX.into()),
    };
    let sources = args
        .rest
        .iter()
        .map(|name| Ok(strings::read(draft, name)?.unwrap_or_default()));
    let sources: Vec<Bytes> = sources.collect::<Outcome<_>>()?;
    let length = sources.iter().map(Bytes::len).max().unwrap_or(0);
    draft.effort.spend(length * sources.len())?;
    let byte = |at| {
        sources
            .iter()
            .map(|source| source.get(at).copied().unwrap_or(0))
            .fold(neutral, combine)
    };
    match length {
        0 => drop(draft.any(target)?.clear()),
        _ => strings::write(draft, target, (0..length).map(byte).collect(), None)?,
    }
    Ok(length.into())
}

pub(super) fn fields(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, steps) = (args.next()?, Step::read_all(args)?);
    let changed = steps.iter().filter(|step| step.change.is_some());
    let end = changed
        .map(|step| step.field.offset + step.field.width)
        .max();
    demand(
        end.is_none() || !args.is("_ro"),
        "ERR BITFIELD_RO only supports the GET subcommand",
    )?;
    let key = draft.open(name, Kind::String)?;
    let mut value = strings::grown(
        &key.get(&WHOLE)?.unwrap_or_default(),
        end.unwrap_or(0).div_ceil(8),
    )?;
    let replies = Reply::array(
        steps
            .iter()
            .map(|step| step.run(&mut value).map(Reply::Integer)),
    );
    if end.is_some() {
        key.put(&WHOLE, value.into())?;
    }
    Ok(replies)
}

impl Step {
    fn read_all(args: &mut Arguments<'_>) -> Outcome<Vec<Step>> {
        let (mut steps, mut overflow) = (Vec::new(), Overflow::Wrap);
        while let Some(word) = args.word() {
            let (field, change) = match (&*word, args.rest.len()) {
                ("get", 2..) => (Field::read(args)?, None),
                ("set", 3..) => (Field::read(args)?, Some(Change::Set(args.integer()?))),
                ("incrby", 3..) => (Field::read(args)?, Some(Change::Add(args.integer()?))),
                ("overflow", 1..) => {
                    overflow = match args.word().as_deref() {
                        Some("wrap") => Overflow::Wrap,
                        Some("sat") => Overflow::Saturate,
                        Some("fail") => Overflow::Fail,
                        _ => return Err("ERR Invalid OVERFLOW type specified".into()),
                    };
                    continue;
                }
                _ => return Err(SYNTAX.into()),
            };
            steps.push(Step {
                field,
                change,
                overflow,
            });
        }
        Ok(steps)
    }

    fn run(&self, value: &mut [u8]) -> Option<i64> {
        let Field {
            offset,
            width,
            is_signed,
        } = self.field;
        let least = if is_signed {
            -(1_i128 << (width - 1))
        } else {
            0
        };
        let wrapped = |number: i128| least + (number - least).rem_euclid(1 << width);
        let before = wrapped(
            (offset..offset + width).fold(0, |all, at| all << 1 | i128::from(bit(value, at))),
        );
        let wanted = match self.change {
            None => return before.try_into().ok(),
            Some(Change::Set(number)) if is_signed => number.into(),
            Some(Change::Set(number)) => number.cast_unsigned().into(),
            Some(Change::Add(delta)) => before + i128::from(delta),
        };
        let after = match self.overflow {
            Overflow::Wrap => wrapped(wanted),
            Overflow::Saturate => wanted.clamp(least, wrapped(least - 1)),
            Overflow::Fail => (wrapped(wanted) == wanted).then_some(wanted)?,
        };
        for place in 0..width {
            set_bit(value, offset + width - 1 - place, after >> place & 1 == 1);
        }
        if matches!(self.change, Some(Change::Set(_))) {
            before
        } else {
            after
        }
        .try_into()
        .ok()
    }
}

impl Field {
    fn read(args: &mut Arguments<'_>) -> Outcome<Field> {
        let (sign, digits) = args.next()?.split_first().unwrap_or((&0, b""));
        let (is_signed, width) = match (sign, numbers::integer(digits).and_then(|it| it.try_into().ok())) {
            (b'i', Some(width @ 1..=64)) => (true, width),
            (b'u', Some(width @ 1..=63)) => (false, width),
            _ => return Err("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.".into()),
        };
        let offset = match &args.next()?[..] {
            [b'#', fields @ ..] => offset(fields, width)?,
            bits => offset(bits, 1)?,
        };
        Ok(Field {
            offset,
            width,
            is_signed,
        })
    }
}
