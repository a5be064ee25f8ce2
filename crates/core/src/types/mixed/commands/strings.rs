//! Strings, and the numbers in them.

use bytes::Bytes;

use super::Arguments;
use super::expiring::Time;
use crate::Level;
use crate::types::mixed::element::Element;
use crate::types::mixed::fault::{NO_FLOAT, NO_INTEGER, SYNTAX, demand};
use crate::types::mixed::key::KeyDraft;
use crate::types::mixed::{Draft, Kind, Outcome, Reply, VALUE_BYTES_MAX, numbers};

/// The name of a string's one element.
pub(super) static WHOLE: Bytes = Bytes::new();

pub(super) fn read(draft: &mut Draft<'_>, name: &Bytes) -> Outcome<Option<Bytes>> {
    draft.open(name, Kind::String)?.get(&WHOLE)
}

/// In place of whatever the key is.
pub(super) fn write(
    draft: &mut Draft<'_>,
    name: &Bytes,
    value: Bytes,
    expires: Option<u64>,
) -> Outcome<()> {
    draft
        .replace(
            name,
            Kind::String,
            vec![Element {
                name: Bytes::new(),
                value,
            }],
        )?
        .expire(expires);
    Ok(())
}

/// A copy of a value that is at least so long, filled with zeros.
pub(super) fn grown(value: &[u8], length: usize) -> Outcome<Vec<u8>> {
    demand(
        length <= VALUE_BYTES_MAX,
        "ERR string exceeds maximum allowed size (8 MiB); split it over several keys",
    )?;
    let mut grown = value.to_vec();
    grown.resize(length.max(value.len()), 0);
    Ok(grown)
}

pub(super) fn get(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let name = args.next()?;
    match draft.cached_string(name)? {
        Some(value) => Ok(Reply::Bulk(value)),
        None => Ok(read(draft, name)?.into()),
    }
}

pub(super) fn get_many(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let values = args.rest.iter().map(|name| {
        if let Some(value) = draft.cached_string(name)? {
            return Ok(Reply::Bulk(value));
        }
        let key = draft.any(name)?;
        Ok(if key.kind == Kind::String {
            key.get(&WHOLE)?.into()
        } else {
            Reply::Nil
        })
    });
    values.collect::<Outcome<_>>().map(Reply::Array)
}

pub(super) fn get_and_delete(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.open(args.next()?, Kind::String)?;
    let value = key.get(&WHOLE)?;
    key.clear();
    Ok(value.into())
}

pub(super) fn get_and_expire(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, options) = (args.next()?, Options::read(args, &["persist"])?);
    let value = read(draft, name)?;
    if value.is_some() && options.life.is_some() {
        let expires = options.expires(draft, args)?;
        let key = draft.any(name)?;
        if expires.or(key.expires()).is_some() {
            key.expire(expires);
        }
    }
    Ok(value.into())
}

pub(super) fn get_range(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, indexes) = (args.next()?, args.indexes()?);
    let value = read(draft, name)?
        .filter(|_| !indexes.run_backward_from_end())
        .unwrap_or_default();
    Ok(value.slice(indexes.within(value.len())).into())
}

pub(super) fn length(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(read(draft, args.next()?)?.unwrap_or_default().len().into())
}

pub(super) fn set(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, value) = (args.next()?, args.next()?);
    let options = Options::read(args, &["nx", "xx", "get", "keepttl"])?;
    let expires = options.expires(draft, args)?;
    let before = (options.gets || args.is("get"))
        .then(|| read(draft, name))
        .transpose()?;
    let key = draft.any(name)?;
    if options.must_exist.is_some_and(|must| must != key.exists()) {
        return Ok(before.into());
    }
    let kept = key
        .expires()
        .filter(|_| key.exists() && options.life.is_some());
    write(draft, name, value.clone(), expires.or(kept))?;
    Ok(before.map_or(Reply::OK, Reply::from))
}

pub(super) fn set_expiring(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, time) = (args.next()?, Time::named(args.command.name));
    let expires = time.positive(args.next()?, draft, args)?;
    write(draft, name, args.next()?.clone(), Some(expires))?;
    Ok(Reply::OK)
}

pub(super) fn set_many(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (pairs, are_new) = (args.pairs()?, args.is("nx"));
    for [name, _] in pairs {
        if draft.any(name)?.exists() && are_new {
            return Ok(false.into());
        }
    }
    for [name, value] in pairs {
        write(draft, name, value.clone(), None)?;
    }
    Ok(if are_new { true.into() } else { Reply::OK })
}

pub(super) fn append(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.open(args.next()?, Kind::String)?;
    let value = key.get(&WHOLE)?.unwrap_or_default();
    overwrite(key, &value, value.len(), args.next()?)
}

pub(super) fn set_range(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let name = args.next()?;
    let offset = usize::try_from(args.integer()?).map_err(|_| "ERR offset is out of range")?;
    let (key, part) = (draft.open(name, Kind::String)?, args.next()?);
    let value = key.get(&WHOLE)?.unwrap_or_default();
    if part.is_empty() {
        return Ok(value.len().into());
    }
    overwrite(key, &value, offset, part)
}

fn overwrite(key: &mut KeyDraft<'_>, value: &[u8], offset: usize, part: &[u8]) -> Outcome<Reply> {
    let mut value = grown(value, offset.saturating_add(part.len()))?;
    value[offset..][..part.len()].copy_from_slice(part);
    let length = value.len();
    key.put(&WHOLE, value.into())?;
    Ok(length.into())
}

pub(super) fn increment(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let name = args.next()?;
    let mut delta = if args.rest.is_empty() {
        1
    } else {
        args.integer()?
    };
    if args.is("decr") {
        delta = delta.checked_neg().ok_or("ERR decrement would overflow")?;
    }
    add_integer(draft.open(name, Kind::String)?, &WHOLE, delta, NO_INTEGER)
}

pub(super) fn increment_by_float(
    draft: &mut Draft<'_>,
    args: &mut Arguments<'_>,
) -> Outcome<Reply> {
    add_float(
        draft.level,
        draft.open(args.next()?, Kind::String)?,
        &WHOLE,
        args.next()?,
        NO_FLOAT,
    )
}

pub(super) fn add_integer(
    key: &mut KeyDraft<'_>,
    name: &Bytes,
    delta: i64,
    no_number: &'static str,
) -> Outcome<Reply> {
    let before = key
        .get(name)?
        .map_or(Some(0), |text| numbers::integer(&text))
        .ok_or(no_number)?;
    let sum = before
        .checked_add(delta)
        .ok_or("ERR increment or decrement would overflow")?;
    key.add(name, Some(delta), sum.to_string().into())?;
    Ok(Reply::Integer(sum))
}

pub(super) fn add_float(
    level: Level,
    key: &mut KeyDraft<'_>,
    name: &Bytes,
    delta: &[u8],
    no_number: &'static str,
) -> Outcome<Reply> {
    let before = key.get(name)?.unwrap_or_else(|| "0".into());
    numbers::float(&before).ok_or(no_number)?;
    numbers::float(delta).ok_or(NO_FLOAT)?;
    let sum = Bytes::from(
        numbers::decimal_sum(&before, delta)
            .ok_or("ERR increment would produce NaN or Infinity")?,
    );
    if level >= Level::READ_MODIFY_WRITES {
        let integers = numbers::integer(&sum).zip(numbers::integer(&before));
        key.add(
            name,
            integers.and_then(|(sum, before)| sum.checked_sub(before)),
            sum.clone(),
        )?;
    } else {
        key.put(name, sum.clone())?;
    }
    Ok(sum.into())
}

/// Those of `SET` and `GETEX`.
#[derive(Default)]
struct Options<'a> {
    must_exist: Option<bool>,
    gets: bool,
    /// The one option that speaks of expiry.
    life: Option<String>,
    time: Option<&'a Bytes>,
}

impl<'a> Options<'a> {
    /// `flags` are those without a value that the command has.
    fn read(args: &mut Arguments<'a>, flags: &[&str]) -> Outcome<Self> {
        let mut options = Options::default();
        while let Some(word) = args.word() {
            match &*word {
                "ex" | "px" | "exat" | "pxat" => options.time = Some(args.next()?),
                flag => demand(flags.contains(&flag), SYNTAX)?,
            }
            match &*word {
                "get" => options.gets = true,
                "nx" | "xx" => demand(
                    *options.must_exist.get_or_insert(word == "xx") == (word == "xx"),
                    SYNTAX,
                )?,
                _ => demand(
                    *options.life.get_or_insert_with(|| word.clone()) == word,
                    SYNTAX,
                )?,
            }
        }
        Ok(options)
    }

    fn expires(&self, draft: &Draft<'_>, args: &Arguments<'_>) -> Outcome<Option<u64>> {
        let said = self.life.as_ref().zip(self.time);
        said.map(|(word, time)| Time::named(word).positive(time, draft, args))
            .transpose()
    }
}
