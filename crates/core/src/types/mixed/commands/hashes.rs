//! Hashes.

use super::Arguments;
use super::strings;
use crate::types::mixed::fault::{NO_FLOAT, demand};
use crate::types::mixed::{Draft, Kind, Outcome, Reply, numbers};

pub(super) fn get(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(draft
        .open(args.next()?, Kind::Hash)?
        .get(args.next()?)?
        .into())
}

pub(super) fn get_many(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.open(args.next()?, Kind::Hash)?;
    let values = args
        .rest
        .iter()
        .map(|field| key.get(field).map(Reply::from));
    values.collect::<Outcome<_>>().map(Reply::Array)
}

pub(super) fn value_length(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let value = draft.open(args.next()?, Kind::Hash)?.get(args.next()?)?;
    Ok(value.unwrap_or_default().len().into())
}

pub(super) fn all(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let mut fields = draft.open(args.next()?, Kind::Hash)?.all()?;
    fields.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    let fields = fields.into_iter();
    Ok(match args.command.name {
        "hkeys" => Reply::array(fields.map(|field| field.name)),
        "hvals" => Reply::array(fields.map(|field| field.value)),
        _ => Reply::Map(fields.flat_map(|field| field.pair(Kind::Hash)).collect()),
    })
}

pub(super) fn set(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, pairs) = (args.next()?, args.pairs()?);
    let key = draft.open(name, Kind::Hash)?;
    let before = key.length();
    for [field, value] in pairs {
        key.put(field, value.clone())?;
    }
    Ok(if args.is("hmset") {
        Reply::OK
    } else {
        (key.length() - before).into()
    })
}

pub(super) fn set_new(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (key, field) = (draft.open(args.next()?, Kind::Hash)?, args.next()?);
    let is_new = key.get(field)?.is_none();
    if is_new {
        key.put(field, args.next()?.clone())?;
    }
    Ok(is_new.into())
}

pub(super) fn increment(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, field, delta) = (args.next()?, args.next()?, args.integer()?);
    strings::add_integer(
        draft.open(name, Kind::Hash)?,
        field,
        delta,
        "ERR hash value is not an integer",
    )
}

pub(super) fn increment_by_float(
    draft: &mut Draft<'_>,
    args: &mut Arguments<'_>,
) -> Outcome<Reply> {
    let (name, field, delta) = (args.next()?, args.next()?, args.next()?);
    demand(
        numbers::float(delta).ok_or(NO_FLOAT)?.is_finite(),
        "ERR value is NaN or Infinity",
    )?;
    strings::add_float(
        draft.level,
        draft.open(name, Kind::Hash)?,
        field,
        delta,
        "ERR hash value is not a float",
    )
}
