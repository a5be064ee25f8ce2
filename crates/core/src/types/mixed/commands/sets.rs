//! Sets.

use bytes::Bytes;

use super::Arguments;
use crate::types::mixed::element::Element;
use crate::types::mixed::{Draft, Kind, Outcome, Reply, numbers};

/// A member that is there is added again, so that it outlives a concurrent removal.
pub(super) fn add(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.open(args.next()?, Kind::Set)?;
    let before = key.length();
    for member in args.rest {
        key.put(member, Bytes::new())?;
    }
    Ok((key.length() - before).into())
}

pub(super) fn members(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(listed(draft.open(args.next()?, Kind::Set)?.all()?))
}

/// Whole numbers are in their order, as in Redis' small sets.
pub(super) fn listed(mut members: Vec<Element>) -> Reply {
    members.sort_by_cached_key(|member| (numbers::integer(&member.name), member.name.clone()));
    Reply::Set(
        members
            .into_iter()
            .map(|member| member.name.into())
            .collect(),
    )
}

pub(super) fn has_many(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.open(args.next()?, Kind::Set)?;
    let found = args
        .rest
        .iter()
        .map(|member| Ok(key.get(member)?.is_some().into()));
    found.collect::<Outcome<_>>().map(Reply::Array)
}

pub(super) fn move_member(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (from, to, member) = (args.next()?, args.next()?, args.next()?);
    if !draft.any(from)?.exists() {
        return Ok(false.into());
    }
    let is_there = draft.open(from, Kind::Set)?.get(member)?.is_some();
    let is_new = draft.open(to, Kind::Set)?.get(member)?.is_none();
    if is_there && from != to {
        draft.open(from, Kind::Set)?.remove(member)?;
    }
    if is_there && is_new {
        draft.open(to, Kind::Set)?.put(member, Bytes::new())?;
    }
    Ok(is_there.into())
}
