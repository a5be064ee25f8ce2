//! What keys of several kinds take.

use bytes::Bytes;

use super::Arguments;
use crate::types::mixed::fault::{NO_KEY, SYNTAX, demand};
use crate::types::mixed::{Draft, Kind, Outcome, Reply, Span};

fn count_of(names: &[Bytes], mut counts: impl FnMut(&Bytes) -> Outcome<bool>) -> Outcome<Reply> {
    names
        .iter()
        .map(|name| counts(name).map(usize::from))
        .sum::<Outcome<usize>>()
        .map(Reply::from)
}

pub(super) fn delete(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    count_of(args.rest, |name| Ok(draft.any(name)?.clear()))
}

pub(super) fn exists(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    count_of(args.rest, |name| Ok(draft.any(name)?.exists()))
}

pub(super) fn kind(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(Reply::Status(
        draft
            .any(args.next()?)?
            .shown()
            .map_or("none", Kind::name)
            .into(),
    ))
}

pub(super) fn length(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(draft.open(args.next()?, args.kind())?.length().into())
}

pub(super) fn has_element(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(draft
        .open(args.next()?, args.kind())?
        .get(args.next()?)?
        .is_some()
        .into())
}

pub(super) fn remove_elements(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.open(args.next()?, args.kind())?;
    count_of(args.rest, |name| Ok(key.remove(name)?.is_some()))
}

pub(super) fn rename(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (from, to, must_be_new) = (args.next()?, args.next()?, args.is("nx"));
    demand(draft.any(from)?.exists(), NO_KEY)?;
    let moves = draft.scope.locate(from)? != draft.scope.locate(to)?
        && copy_key(draft, from, to, must_be_new)?;
    if moves {
        draft.any(from)?.clear();
    }
    Ok(if must_be_new { moves.into() } else { Reply::OK })
}

pub(super) fn copy(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (from, to, must_be_new) = (args.next()?, args.next()?, args.rest.is_empty());
    while let Some(word) = args.word() {
        if word == "db" {
            args.integer()?;
            return Err("ERR COPY to another database is not supported; read the value, then write the copy".into());
        }
        demand(word == "replace", SYNTAX)?;
    }
    demand(
        from != to,
        "ERR source and destination objects are the same",
    )?;
    Ok(copy_key(draft, from, to, must_be_new)?.into())
}

fn copy_key(draft: &mut Draft<'_>, from: &Bytes, to: &Bytes, must_be_new: bool) -> Outcome<bool> {
    let is_taken = must_be_new && draft.any(to)?.exists();
    let source = draft.any(from)?;
    let Some(kind) = source.shown().filter(|_| !is_taken) else {
        return Ok(false);
    };
    let (elements, expires) = (source.all()?, source.expires());
    let last_id = (kind == Kind::Stream)
        .then(|| source.last_id())
        .transpose()?;
    let end = last_id.map(|id| (id, draft.draw()));
    let target = draft.replace(to, kind, elements)?;
    if let Some((id, drawn)) = end {
        target.keep_last_id(id, drawn)?;
    }
    target.expire(expires);
    Ok(true)
}

/// Each kind is stored in one way, which has the name of Redis' way for large keys.
pub(super) fn object(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (word, name) = (args.word(), args.next()?);
    args.end()?;
    let kind = draft.any(name)?.shown();
    match word.as_deref() {
        Some("encoding") => Ok(kind
            .map(|kind| {
                [
                    "raw",
                    "hashtable",
                    "hashtable",
                    "skiplist",
                    "quicklist",
                    "stream",
                ][kind as usize]
            })
            .into()),
        Some("refcount") => Ok(kind.map(|_| Reply::Integer(1)).into()),
        _ => Err(
            "ERR unknown subcommand: OBJECT supports ENCODING or REFCOUNT; reads are not tracked"
                .into(),
        ),
    }
}

/// The bytes of names and values, judged by the first elements.
pub(super) fn memory(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    demand(
        args.has("usage"),
        "ERR unknown subcommand: MEMORY supports USAGE; keys are on disk, see /metrics",
    )?;
    let name = args.next()?;
    let samples = if args.has("samples") {
        args.at_least(0, SYNTAX)?
    } else {
        5
    };
    args.end()?;
    let (key, count) = (
        draft.any(name)?,
        if samples == 0 { usize::MAX } else { samples },
    );
    let sample = key.elements(Span { count, ..Span::ALL }, 0)?;
    let bytes: usize = sample
        .iter()
        .map(|one| name.len() + one.name.len() + one.value.len())
        .sum();
    Ok(bytes
        .saturating_mul(key.length())
        .checked_div(sample.len())
        .or(key.exists().then_some(name.len()))
        .into())
}
