//! Members of a sorted set from one rank, score or name to another.

use bytes::Bytes;

use super::Arguments;
use super::arguments::Indexes;
use crate::types::mixed::element::Element;
use crate::types::mixed::fault::{NO_INTEGER, SYNTAX, demand};
use crate::types::mixed::key::KeyDraft;
use crate::types::mixed::{Draft, Kind, Outcome, Reply, Span, element, index, numbers};

#[derive(Clone, Copy, PartialEq, Eq)]
enum By {
    Rank,
    Score,
    Name,
}

/// From the first, to before the second.
enum Range {
    Ranks(Indexes),
    Scores(Span),
    Names(Name, Name),
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Name {
    Before(Bytes),
    End,
}

/// Which members of a range, and in which order.
struct Page {
    is_backward: bool,
    skipped: usize,
    count: usize,
}

const WHOLE: Page = Page {
    is_backward: false,
    skipped: 0,
    count: usize::MAX,
};

pub(super) fn range(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let target = args.is("store").then(|| args.next()).transpose()?;
    let (name, mut least, mut most) = (args.next()?, args.next()?, args.next()?);
    let chooses = matches!(args.command.name, "zrange" | "zrangestore");
    let (mut by, mut page) = (
        By::named(args),
        Page {
            is_backward: args.is("rev"),
            ..WHOLE
        },
    );
    let (mut with_scores, mut limit) = (false, -1);
    while let Some(word) = args.word() {
        match &*word {
            "withscores" if target.is_none() => with_scores = true,
            "limit" if args.rest.len() >= 2 => {
                (page.skipped, limit) = (
                    args.integer()?.try_into().unwrap_or(usize::MAX),
                    args.integer()?,
                );
            }
            "rev" if chooses && !page.is_backward => page.is_backward = true,
            "byscore" if chooses && by == By::Rank => by = By::Score,
            "bylex" if chooses && by == By::Rank => by = By::Name,
            _ => return Err(SYNTAX.into()),
        }
    }
    demand(
        limit == -1 || by != By::Rank,
        "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
    )?;
    demand(
        !with_scores || by != By::Name,
        "ERR syntax error, WITHSCORES not supported in combination with BYLEX",
    )?;
    if page.is_backward && by != By::Rank {
        (least, most) = (most, least);
    }
    page.count = limit.try_into().unwrap_or(usize::MAX);
    let members = by
        .range(least, most)?
        .members(draft.open(name, Kind::SortedSet)?, &page)?;
    Ok(match target {
        Some(target) => draft
            .replace(target, Kind::SortedSet, members)?
            .length()
            .into(),
        None => element::listed(Kind::SortedSet, members, with_scores),
    })
}

pub(super) fn count(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, range) = (
        args.next()?,
        By::named(args).range(args.next()?, args.next()?)?,
    );
    let key = draft.open(name, Kind::SortedSet)?;
    let span = range.span(key)?;
    Ok(key.count(span)?.into())
}

pub(super) fn remove(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, range) = (
        args.next()?,
        By::named(args).range(args.next()?, args.next()?)?,
    );
    let key = draft.open(name, Kind::SortedSet)?;
    let members = range.members(key, &WHOLE)?;
    key.remove_all(&members)?;
    Ok(members.len().into())
}

impl By {
    fn named(args: &Arguments<'_>) -> By {
        if args.is("lex") {
            By::Name
        } else if args.is("score") || args.is("count") {
            By::Score
        } else {
            By::Rank
        }
    }

    fn range(self, least: &Bytes, most: &Bytes) -> Outcome<Range> {
        let rank = |text| numbers::integer(text).ok_or(NO_INTEGER);
        Ok(match self {
            By::Rank => Range::Ranks(Indexes {
                first: rank(least)?,
                last: rank(most)?,
            }),
            By::Score => Range::Scores(Span {
                from: score_bound(least, false)?,
                to: score_bound(most, true)?,
                ..Span::ALL
            }),
            By::Name => Range::Names(name_bound(least, false)?, name_bound(most, true)?),
        })
    }
}

fn score_bound(text: &[u8], is_upper: bool) -> Outcome<Bytes> {
    let excluded = text.strip_prefix(b"(");
    let score = numbers::float(excluded.unwrap_or(text)).ok_or("ERR min or max is not a float")?;
    Ok(index::from_head(
        numbers::score_order(score) + u64::from(excluded.is_some() != is_upper),
    ))
}

fn name_bound(text: &Bytes, is_upper: bool) -> Outcome<Name> {
    Ok(match (&text[..], is_upper) {
        (b"+", _) => Name::End,
        (b"-" | [b'[', ..], false) | (b"-" | [b'(', ..], true) => {
            Name::Before(element::id(&text.slice(1..)))
        }
        ([b'[' | b'(', ..], _) => Name::Before(index::after(&element::id(&text.slice(1..)))),
        _ => return Err("ERR min or max not valid string range item".into()),
    })
}

impl Range {
    fn members(self, key: &mut KeyDraft<'_>, page: &Page) -> Outcome<Vec<Element>> {
        let Page {
            is_backward,
            skipped,
            count,
        } = *page;
        match self {
            Range::Ranks(indexes) => key.ranked_from(is_backward, indexes.among(key.length())),
            range => {
                let span = Span {
                    is_backward,
                    count,
                    ..range.span(key)?
                };
                key.elements(span, skipped)
            }
        }
    }

    /// The rows that it lies within.
    fn span(self, key: &mut KeyDraft<'_>) -> Outcome<Span> {
        Ok(match self {
            Range::Ranks(_) => Span::ALL,
            Range::Scores(span) => span,
            Range::Names(from, to) => Span {
                from: from.row(key)?,
                to: to.row(key)?,
                ..Span::ALL
            },
        })
    }
}

impl Name {
    /// Names are in order only where all scores are equal. Elsewhere it is the first row that has reached the name.
    fn row(self, key: &mut KeyDraft<'_>) -> Outcome<Bytes> {
        let (Name::Before(id), Some(first), Some(last)) = (self, key.end(false)?, key.end(true)?)
        else {
            return Ok(index::END);
        };
        if index::head(&first) == index::head(&last) {
            return Ok([index::from_head(index::head(&first)), id].concat().into());
        }
        let mut reached = None;
        key.walk(Span::ALL, &mut |_, row| {
            reached = (index::id_in(Kind::SortedSet, row) >= id).then(|| row.clone());
            Ok(reached.is_none())
        })?;
        Ok(reached.unwrap_or(index::END))
    }
}
