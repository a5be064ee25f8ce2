//! Elements by chance.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::Arguments;
use super::arguments::magnitude;
use crate::types::mixed::element::Element;
use crate::types::mixed::fault::{SYNTAX, demand};
use crate::types::mixed::{Draft, Kind, Outcome, Reply, Span, element, index};

/// A draw in a large hash or set chooses among so many rows behind a random spread. One alone would favour those after a gap.
const WINDOW: usize = 16;

pub(super) fn random(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, kind) = (args.next()?, args.kind());
    if args.rest.is_empty() {
        return Ok(sample(draft, name, kind, 1, false)?
            .pop()
            .map(|one| one.name)
            .into());
    }
    demand(kind != Kind::Set || args.rest.len() == 1, SYNTAX)?;
    let (count, with_values) = (
        args.signed()?,
        args.has(if kind == Kind::Hash {
            "withvalues"
        } else {
            "withscores"
        }),
    );
    args.end()?;
    demand(
        !with_values || count.abs() <= i64::MAX / 2,
        "ERR value is out of range",
    )?;
    Ok(element::listed(
        kind,
        sample(draft, name, kind, magnitude(count), count < 0)?,
        with_values,
    ))
}

pub(super) fn pop(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (name, count) = (args.next()?, args.optional_count()?);
    let mut taken = sample(draft, name, Kind::Set, count.unwrap_or(1), false)?;
    draft.open(name, Kind::Set)?.remove_all(&taken)?;
    Ok(if count.is_some() {
        super::sets::listed(taken)
    } else {
        taken.pop().map(|one| one.name).into()
    })
}

fn sample(
    draft: &mut Draft<'_>,
    name: &Bytes,
    kind: Kind,
    count: usize,
    may_repeat: bool,
) -> Outcome<Vec<Element>> {
    let key = draft.open(name, kind)?;
    let count = if may_repeat && key.exists() {
        count
    } else {
        count.min(key.length())
    };
    let is_sparse = kind != Kind::SortedSet && count.saturating_add(8) < key.length() / WINDOW;
    if may_repeat {
        draft.effort.check_reads(count)?;
    }
    draft.effort.pass(count)?;
    let rows = match is_sparse {
        true => by_spreads(draft, name, count, may_repeat)?,
        false => among_all(draft, name, count, may_repeat)?,
    };
    let key = draft.open(name, kind)?;
    rows.iter().map(|row| key.element(row)).collect()
}

fn among_all(
    draft: &mut Draft<'_>,
    name: &Bytes,
    count: usize,
    may_repeat: bool,
) -> Outcome<Vec<Bytes>> {
    let mut rows = draft.any(name)?.rows(Span::ALL)?;
    let drawn = std::iter::from_fn(|| {
        let at = (!rows.is_empty()).then(|| draft.draw_below(rows.len()))?;
        Some(if may_repeat {
            rows[at].clone()
        } else {
            rows.swap_remove(at)
        })
    });
    Ok(drawn.take(count).collect())
}

fn by_spreads(
    draft: &mut Draft<'_>,
    name: &Bytes,
    count: usize,
    may_repeat: bool,
) -> Outcome<Vec<Bytes>> {
    let (mut rows, mut known) = (Vec::new(), BTreeSet::new());
    while rows.len() < count {
        let (from, at) = (
            index::from_head(draft.draw() % index::SPREAD_END),
            draft.draw_below(WINDOW),
        );
        let key = draft.any(name)?;
        let mut window = key.rows(Span {
            from,
            count: at + 1,
            ..Span::ALL
        })?;
        window.extend(key.rows(Span {
            count: at + 1 - window.len(),
            ..Span::ALL
        })?);
        rows.extend(
            window
                .pop()
                .filter(|row| may_repeat || known.insert(row.clone())),
        );
    }
    Ok(rows)
}
