//! Lists.

use bytes::Bytes;

use super::Arguments;
use super::arguments::{Indexes, magnitude};
use crate::Level;
use crate::types::mixed::element::Element;
use crate::types::mixed::fault::{NO_KEY, SYNTAX, demand};
use crate::types::mixed::key::KeyDraft;
use crate::types::mixed::{Draft, Kind, Outcome, Reply, Span, position};

pub(super) fn push(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let name = args.next()?;
    if draft.open(name, Kind::List)?.exists() || !args.is("pushx") {
        push_all(draft, name, args.is("rpush"), args.rest)?;
    }
    Ok(draft.open(name, Kind::List)?.length().into())
}

pub(super) fn push_all(
    draft: &mut Draft<'_>,
    name: &Bytes,
    is_right: bool,
    values: &[Bytes],
) -> Outcome<()> {
    let (level, drawn, key) = (draft.level, draft.draw(), draft.open(name, Kind::List)?);
    let mut end = key.end(is_right)?;
    for value in values {
        end = Some(put_beside(
            key,
            end.as_deref(),
            None,
            is_right,
            drawn,
            level,
            value,
        )?);
    }
    Ok(())
}

/// Puts a value to the right or left of `near`, with `far` on its other side. Answers with its position.
fn put_beside(
    key: &mut KeyDraft<'_>,
    near: Option<&[u8]>,
    far: Option<&[u8]>,
    is_right: bool,
    drawn: u64,
    level: Level,
    value: &Bytes,
) -> Outcome<Bytes> {
    let position = if is_right {
        position::between(near, far, drawn, level)
    } else {
        position::between(far, near, drawn, level)
    };
    let position = position.ok_or("ERR no free list position at this index; RENAME the key and rename it back to renumber the list")?;
    key.put(&position, value.clone())?;
    Ok(position)
}

fn neighbour(key: &mut KeyDraft<'_>, position: &Bytes, is_right: bool) -> Outcome<Option<Bytes>> {
    let mut span = Span {
        is_backward: !is_right,
        ..Span::ALL
    };
    span.pass(position);
    key.first(span)
}

fn at_index(key: &mut KeyDraft<'_>, index: i64) -> Outcome<Option<Element>> {
    Ok(key
        .ranked(
            Indexes {
                first: index,
                last: index,
            }
            .among(key.length()),
        )?
        .pop())
}

/// An element that has a value which was looked for.
struct Match {
    index: usize,
    position: Bytes,
}

/// The first `count` in a span that begins at an end of the list.
fn matches(key: &mut KeyDraft<'_>, value: &Bytes, span: Span, count: usize) -> Outcome<Vec<Match>> {
    let (mut found, mut passed, is_backward) = (Vec::new(), 0, span.is_backward);
    key.walk(span, &mut |key, position| {
        if key.element(position)?.value == value {
            let index = if is_backward {
                key.length() - 1 - passed
            } else {
                passed
            };
            found.push(Match {
                index,
                position: position.clone(),
            });
        }
        passed += 1;
        Ok(found.len() < count)
    })?;
    Ok(found)
}

fn all_if_zero(count: usize) -> usize {
    if count == 0 { usize::MAX } else { count }
}

pub(super) fn get(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.open(args.next()?, Kind::List)?;
    if !key.exists() {
        return Ok(Reply::Nil);
    }
    Ok(at_index(key, args.integer()?)?
        .map(|found| found.value)
        .into())
}

pub(super) fn range(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, indexes) = (args.next()?, args.indexes()?);
    let key = draft.open(name, Kind::List)?;
    Ok(Reply::array(
        key.ranked(indexes.among(key.length()))?
            .into_iter()
            .map(|one| one.value),
    ))
}

/// The new value is another element, so it meets no concurrent write.
pub(super) fn set(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (level, drawn, key) = (
        draft.level,
        draft.draw(),
        draft.open(args.next()?, Kind::List)?,
    );
    demand(key.exists(), NO_KEY)?;
    let old = at_index(key, args.integer()?)?
        .ok_or("ERR index out of range")?
        .name;
    let (left, right) = (neighbour(key, &old, false)?, neighbour(key, &old, true)?);
    put_beside(
        key,
        left.as_deref(),
        right.as_deref(),
        true,
        drawn,
        level,
        args.next()?,
    )?;
    key.remove(&old)?;
    Ok(Reply::OK)
}

pub(super) fn insert(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, is_right) = (args.next()?, args.has("after"));
    demand(is_right || args.has("before"), SYNTAX)?;
    let (level, drawn, key) = (draft.level, draft.draw(), draft.open(name, Kind::List)?);
    let Some(Match { position, .. }) = matches(key, args.next()?, Span::ALL, 1)?.pop() else {
        return Ok(Reply::Integer(-i64::from(key.exists())));
    };
    let far = neighbour(key, &position, is_right)?;
    put_beside(
        key,
        Some(&position),
        far.as_deref(),
        is_right,
        drawn,
        level,
        args.next()?,
    )?;
    Ok(key.length().into())
}

pub(super) fn remove(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, count) = (args.next()?, args.integer()?);
    let key = draft.open(name, Kind::List)?;
    let found = matches(
        key,
        args.next()?,
        Span {
            is_backward: count < 0,
            ..Span::ALL
        },
        all_if_zero(magnitude(count)),
    )?;
    for one in &found {
        key.remove(&one.position)?;
    }
    Ok(found.len().into())
}

pub(super) fn trim(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, indexes) = (args.next()?, args.indexes()?);
    let key = draft.open(name, Kind::List)?;
    let kept = indexes.among(key.length());
    for ranks in [kept.end..key.length(), 0..kept.start] {
        let trimmed = key.ranked(ranks)?;
        key.remove_all(&trimmed)?;
    }
    Ok(Reply::OK)
}

pub(super) fn find(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, value) = (args.next()?, args.next()?);
    let (mut rank, mut count, mut span) = (1, None, Span::ALL);
    while let Some(word) = args.word() {
        match &*word {
            "rank" => rank = args.signed()?,
            "count" => {
                count = Some(all_if_zero(
                    args.at_least(0, "ERR COUNT can't be negative")?,
                ));
            }
            "maxlen" => span.count = all_if_zero(args.at_least(0, "ERR MAXLEN can't be negative")?),
            _ => return Err(SYNTAX.into()),
        }
        demand(
            rank != 0,
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
        )?;
    }
    span.is_backward = rank < 0;
    let skipped = magnitude(rank) - 1;
    let found = matches(
        draft.open(name, Kind::List)?,
        value,
        span,
        skipped.saturating_add(count.unwrap_or(1)),
    )?;
    let mut indexes = found.iter().skip(skipped).map(|one| one.index);
    Ok(if count.is_some() {
        Reply::array(indexes)
    } else {
        indexes.next().into()
    })
}
