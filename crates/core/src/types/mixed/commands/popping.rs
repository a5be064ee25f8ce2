//! Takes from the ends of lists and sorted sets. Nothing waits here: a connection tries again when there is something.

use super::Arguments;
use super::lists;
use crate::types::mixed::element::Element;
use crate::types::mixed::fault::SYNTAX;
use crate::types::mixed::key::KeyDraft;
use crate::types::mixed::{Draft, Kind, Outcome, Reply, Span};

fn take(key: &mut KeyDraft<'_>, is_backward: bool, count: usize) -> Outcome<Vec<Element>> {
    let taken = key.elements(
        Span {
            is_backward,
            count,
            ..Span::ALL
        },
        0,
    )?;
    key.remove_all(&taken)?;
    Ok(taken)
}

fn names_far_end(args: &Arguments<'_>) -> bool {
    args.is("rpop") || args.is("max")
}

/// Whether the next argument says `RIGHT` or `MAX`.
fn says_far_end(args: &mut Arguments<'_>) -> Outcome<bool> {
    match (args.kind(), args.word().as_deref()) {
        (Kind::List, Some("left")) | (Kind::SortedSet, Some("min")) => Ok(false),
        (Kind::List, Some("right")) | (Kind::SortedSet, Some("max")) => Ok(true),
        _ => Err(SYNTAX.into()),
    }
}

pub(super) fn elements(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    if args.rest.len() > 2 {
        return Err(args.command.wrong_arity().into());
    }
    let (name, count) = (args.next()?, args.optional_count()?);
    let key = draft.open(name, Kind::List)?;
    if count.is_some() && !key.exists() {
        return Ok(Reply::NilArray);
    }
    let mut values = take(key, names_far_end(args), count.unwrap_or(1))?
        .into_iter()
        .map(|one| one.value);
    Ok(if count.is_some() {
        Reply::array(values)
    } else {
        values.next().into()
    })
}

pub(super) fn members(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, count) = (args.next()?, args.optional_count()?);
    let taken = take(
        draft.open(name, Kind::SortedSet)?,
        names_far_end(args),
        count.unwrap_or(1),
    )?;
    let pairs = taken
        .into_iter()
        .flat_map(|one| one.pair(Kind::SortedSet))
        .collect();
    Ok(if count.is_some() {
        Reply::Pairs(pairs)
    } else {
        Reply::Array(pairs)
    })
}

pub(super) fn one_of_any(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    args.timeout()?;
    for name in args.rest {
        if let Some(taken) = take(draft.open(name, args.kind())?, names_far_end(args), 1)?.pop() {
            let shown = taken
                .pair(args.kind())
                .into_iter()
                .skip(usize::from(args.kind() == Kind::List));
            return Ok(Reply::array([name.clone().into()].into_iter().chain(shown)));
        }
    }
    Ok(Reply::NilArray)
}

pub(super) fn many_of_any(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (timeout, keys) = (
        args.timeout(),
        args.at_least(1, "ERR numkeys should be greater than 0")?,
    );
    let (names, is_backward, kind) = (args.several(keys)?, says_far_end(args)?, args.kind());
    let count = if args.has("count") {
        args.at_least(1, "ERR count should be greater than 0")?
    } else {
        1
    };
    args.end().and(timeout)?;
    for name in names {
        let taken = take(draft.open(name, kind)?, is_backward, count)?;
        if !taken.is_empty() {
            let shown = |one: Element| {
                if kind == Kind::List {
                    one.value.into()
                } else {
                    Reply::array(one.pair(kind))
                }
            };
            return Ok(Reply::Array(vec![
                name.clone().into(),
                Reply::array(taken.into_iter().map(shown)),
            ]));
        }
    }
    Ok(Reply::NilArray)
}

pub(super) fn move_element(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (timeout, from, to) = (args.timeout(), args.next()?, args.next()?);
    let is_from_right = names_far_end(args) || says_far_end(args)?;
    let is_to_right = !names_far_end(args) && says_far_end(args)?;
    timeout?;
    let span = Span {
        is_backward: is_from_right,
        count: 1,
        ..Span::ALL
    };
    let Some(moved) = draft.open(from, Kind::List)?.elements(span, 0)?.pop() else {
        return Ok(Reply::Nil);
    };
    // In this order, a list that turns is never empty, and keeps its expiry.
    lists::push_all(draft, to, is_to_right, std::slice::from_ref(&moved.value))?;
    draft.open(from, Kind::List)?.remove(&moved.name)?;
    Ok(moved.value.into())
}
