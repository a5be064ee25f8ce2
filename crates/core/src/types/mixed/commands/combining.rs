//! Unions, intersections and differences of sets and sorted sets.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::Arguments;
use crate::types::mixed::element::Element;
use crate::types::mixed::fault::{SYNTAX, WRONG_TYPE, demand};
use crate::types::mixed::{Draft, Kind, Outcome, Reply, element, numbers};

/// Members with their scores. Those of a set have 1.
type Members = BTreeMap<Bytes, f64>;
type Aggregate = fn(f64, f64) -> f64;

struct Source<'a> {
    name: &'a Bytes,
    length: usize,
    weight: f64,
}

pub(super) fn sets(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let target = args.is("store").then(|| args.next()).transpose()?;
    let sources = sources(draft, args.rest, Kind::Set)?;
    let members = combine(draft, args, sources, sum)?.into_keys();
    let members = members
        .map(|name| Element {
            name,
            value: Bytes::new(),
        })
        .collect();
    Ok(match target {
        Some(target) => draft.replace(target, Kind::Set, members)?.length().into(),
        None => super::sets::listed(members),
    })
}

pub(super) fn sorted_sets(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let target = args.is("store").then(|| args.next()).transpose()?;
    let mut sources = sources(draft, counted_names(args)?, Kind::SortedSet)?;
    let (mut aggregate, mut with_scores): (Aggregate, _) = (sum, false);
    while let Some(word) = args.word() {
        match &*word {
            "withscores" if target.is_none() => with_scores = true,
            "weights" if !args.is("diff") => {
                for (weight, source) in args.several(sources.len())?.iter().zip(&mut sources) {
                    source.weight =
                        numbers::float(weight).ok_or("ERR weight value is not a float")?;
                }
            }
            "aggregate" if !args.is("diff") => {
                aggregate = match args.word().as_deref() {
                    Some("sum") => sum,
                    Some("min") => f64::min,
                    Some("max") => f64::max,
                    _ => return Err(SYNTAX.into()),
                };
            }
            _ => return Err(SYNTAX.into()),
        }
    }
    let mut members = Vec::from_iter(combine(draft, args, sources, aggregate)?);
    members.sort_by_key(|(_, score)| numbers::score_order(*score));
    let members = members
        .into_iter()
        .map(|(name, score)| Element {
            name,
            value: numbers::score_text(score).into(),
        })
        .collect();
    Ok(match target {
        Some(target) => draft
            .replace(target, Kind::SortedSet, members)?
            .length()
            .into(),
        None => element::listed(Kind::SortedSet, members, with_scores),
    })
}

pub(super) fn count(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (names, mut limit) = (counted_names(args)?, 0);
    if args.kind() == Kind::SortedSet {
        sources(draft, names, args.kind())?;
    }
    while args.has("limit") {
        limit = args.at_least(0, "ERR LIMIT can't be negative")?;
    }
    args.end()?;
    let sources = sources(draft, names, args.kind())?;
    let count = combine(draft, args, sources, sum)?.len();
    Ok(if limit == 0 { count } else { count.min(limit) }.into())
}

fn counted_names<'a>(args: &mut Arguments<'a>) -> Outcome<&'a [Bytes]> {
    if args.kind() == Kind::Set {
        let count = args.at_least(1, "ERR numkeys should be greater than 0")?;
        return args
            .several(count)
            .map_err(|_| "ERR Number of keys can't be greater than number of args".into());
    }
    match usize::try_from(args.integer()?) {
        Ok(count @ 1..) => args.several(count),
        _ => Err(format!(
            "ERR at least 1 input key is needed for '{}' command",
            args.command.name
        )
        .into()),
    }
}

fn sources<'a>(draft: &mut Draft<'_>, names: &'a [Bytes], kind: Kind) -> Outcome<Vec<Source<'a>>> {
    let source = |name| {
        let key = draft.any(name)?;
        demand(
            key.shown()
                .is_none_or(|shown| shown == Kind::Set || shown == kind),
            WRONG_TYPE,
        )?;
        Ok(Source {
            name,
            length: key.length(),
            weight: 1.0,
        })
    };
    names.iter().map(source).collect()
}

/// Only a union reads more than one key whole.
fn combine(
    draft: &mut Draft<'_>,
    args: &Arguments<'_>,
    mut sources: Vec<Source<'_>>,
    aggregate: Aggregate,
) -> Outcome<Members> {
    let (is_difference, mut members) = (args.is("diff"), Members::new());
    if !is_difference {
        sources.sort_by_key(|source| source.length);
    }
    for (place, source) in sources.iter().enumerate() {
        let key = draft.any(source.name)?;
        let weighed = |value: &[u8]| source.weight * numbers::float(value).unwrap_or(1.0);
        if place == 0 || args.is("union") {
            for Element { name, value } in key.all()? {
                let score = zero_if_nan(weighed(&value));
                members
                    .entry(name)
                    .and_modify(|all| *all = aggregate(*all, score))
                    .or_insert(score);
            }
            continue;
        }
        for (name, score) in std::mem::take(&mut members) {
            let kept = match key.get(&name)? {
                Some(value) => (!is_difference).then(|| aggregate(score, weighed(&value))),
                None => is_difference.then_some(score),
            };
            members.extend(kept.map(|score| (name, score)));
        }
    }
    Ok(members)
}

fn sum(a: f64, b: f64) -> f64 {
    zero_if_nan(a + b)
}

fn zero_if_nan(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}
