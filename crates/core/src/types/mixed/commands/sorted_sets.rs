//! Single members of sorted sets.

use bytes::Bytes;

use super::Arguments;
use crate::Level;
use crate::types::mixed::fault::{NO_FLOAT, SYNTAX, demand};
use crate::types::mixed::key::KeyDraft;
use crate::types::mixed::{Draft, Kind, Outcome, Reply, Span, index, numbers};

/// Whole numbers up to here add up exactly as doubles.
const EXACT: f64 = 1e15;

pub(super) fn add(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, mut flags) = (
        args.next()?,
        [args.is("incr"), false, false, false, false, false],
    );
    while let Some(at) = ["incr", "nx", "xx", "gt", "lt", "ch"]
        .iter()
        .position(|flag| args.has(flag))
    {
        flags[at] = true;
    }
    let [
        increments,
        if_new,
        if_there,
        if_greater,
        if_less,
        counts_changed,
    ] = flags;
    let pairs = args
        .pairs()
        .ok()
        .filter(|pairs| !pairs.is_empty())
        .ok_or(SYNTAX)?;
    demand(
        !(if_new && if_there),
        "ERR XX and NX options at the same time are not compatible",
    )?;
    demand(
        u8::from(if_new) + u8::from(if_greater) + u8::from(if_less) <= 1,
        "ERR GT, LT, and/or NX options at the same time are not compatible",
    )?;
    demand(
        !increments || pairs.len() == 1,
        "ERR INCR option supports a single increment-element pair",
    )?;
    let scores: Option<Vec<f64>> = pairs
        .iter()
        .map(|[score, _]| numbers::float(score))
        .collect();
    let (scores, mut count) = (scores.ok_or(NO_FLOAT)?, 0);
    let adds_fractions = increments && draft.level >= Level::READ_MODIFY_WRITES;
    let key = draft.open(name, Kind::SortedSet)?;
    for (given, [_, member]) in scores.into_iter().zip(pairs) {
        let before = score_of(key, member)?;
        let score = given + before.filter(|_| increments).unwrap_or(0.0);
        if before.map_or(if_there, |before| {
            if_new || (if_greater && score <= before) || (if_less && score >= before)
        }) {
            continue;
        }
        demand(!score.is_nan(), "ERR resulting score is not a number (NaN)")?;
        let text = numbers::score_text(score).into();
        match increments
            .then(|| counted_delta(before.unwrap_or(0.0), given))
            .flatten()
        {
            _ if adds_fractions => key.add(member, None, text)?,
            Some(delta) => key.add(member, Some(delta), text)?,
            None => drop(key.put(member, text)?),
        }
        if increments {
            return Ok(Reply::Double(score));
        }
        count += usize::from(before.is_none_or(|before| counts_changed && before != score));
    }
    Ok((!increments).then_some(count).into())
}

/// An increment counts beside concurrent ones where no order of adding can round otherwise.
fn counted_delta(before: f64, delta: f64) -> Option<i64> {
    let is_exact = |number: f64| number.fract() == 0.0 && number.abs() < EXACT;
    (is_exact(before) && is_exact(delta)).then(|| delta.to_string().parse().ok())?
}

fn score_of(key: &KeyDraft<'_>, member: &Bytes) -> Outcome<Option<f64>> {
    Ok(key.get(member)?.and_then(|text| numbers::float(&text)))
}

pub(super) fn score(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    Ok(
        score_of(draft.open(args.next()?, Kind::SortedSet)?, args.next()?)?
            .map(Reply::Double)
            .into(),
    )
}

pub(super) fn scores(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let key = draft.open(args.next()?, Kind::SortedSet)?;
    let scores = args
        .rest
        .iter()
        .map(|member| Ok(score_of(key, member)?.map(Reply::Double).into()));
    scores.collect::<Outcome<_>>().map(Reply::Array)
}

pub(super) fn rank(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    if args.rest.len() > 3 {
        return Err(args.command.wrong_arity().into());
    }
    let (name, member, with_score) = (args.next()?, args.next()?, args.has("withscore"));
    args.end()?;
    let key = draft.open(name, Kind::SortedSet)?;
    let Some(score) = key.get(member)? else {
        return Ok(if with_score {
            Reply::NilArray
        } else {
            Reply::Nil
        });
    };
    let row = index::row(Kind::SortedSet, member, &score);
    let rank = key.count(match args.is("rev") {
        true => Span {
            from: index::after(&row),
            ..Span::ALL
        },
        false => Span {
            to: row,
            ..Span::ALL
        },
    })?;
    Ok(match with_score {
        true => Reply::Array(vec![
            rank.into(),
            numbers::float(&score).map(Reply::Double).into(),
        ]),
        false => rank.into(),
    })
}
