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

impl Source<'_> {
    fn weigh(&self, value: &[u8]) -> f64 {
        self.weight * numbers::float(value).unwrap_or(1.0)
    }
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
    let whole_count: usize = if args.is("union") {
        sources.len()
    } else {
        sources.len().min(1)
    };
    let (whole, probed) = sources.split_at(whole_count);
    for source in whole {
        for Element { name, value } in draft.any(source.name)?.all()? {
            let score = zero_if_nan(source.weigh(&value));
            members
                .entry(name)
                .and_modify(|all| *all = aggregate(*all, score))
                .or_insert(score);
        }
    }
    if probed.is_empty() {
        return Ok(members);
    }
    // A miss costs fixed effort, so no lookup may hash or compare a long name.
    let mut candidates: Vec<(Bytes, Bytes, f64)> = members
        .into_iter()
        .map(|(name, score)| (element::id(&name), name, score))
        .collect();
    for source in probed {
        let key = draft.any(source.name)?;
        for (id, name, score) in std::mem::take(&mut candidates) {
            let kept: Option<f64> = match key.by_id(&id)? {
                Some(found) => {
                    (!is_difference).then(|| aggregate(score, source.weigh(&found.value)))
                }
                None => is_difference.then_some(score),
            };
            candidates.extend(kept.map(|score| (id, name, score)));
        }
    }
    Ok(candidates
        .into_iter()
        .map(|(_, name, score)| (name, score))
        .collect())
}

fn sum(a: f64, b: f64) -> f64 {
    zero_if_nan(a + b)
}

fn zero_if_nan(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}
