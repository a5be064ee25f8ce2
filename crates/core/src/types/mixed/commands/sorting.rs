//! `SORT`.

use bytes::Bytes;

use super::Arguments;
use crate::types::mixed::element::Element;
use crate::types::mixed::fault::{SYNTAX, WRONG_TYPE, demand};
use crate::types::mixed::{Draft, Kind, Outcome, Reply, names, numbers};

pub(super) struct Sort<'a> {
    name: &'a Bytes,
    pub(super) target: Option<&'a Bytes>,
    by: Option<&'a Bytes>,
    gets: Vec<&'a Bytes>,
    is_descending: bool,
    is_by_text: bool,
    skipped: usize,
    count: usize,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    Number(u64),
    Text(Option<Bytes>),
}

impl<'a> Sort<'a> {
    pub(super) fn read(args: &mut Arguments<'a>) -> Outcome<Self> {
        let mut sort = Sort {
            name: args.next()?,
            target: None,
            by: None,
            gets: Vec::new(),
            is_descending: false,
            is_by_text: false,
            skipped: 0,
            count: usize::MAX,
        };
        while let Some(word) = args.word() {
            match &*word {
                "asc" | "desc" => sort.is_descending = word == "desc",
                "alpha" => sort.is_by_text = true,
                "limit" if args.rest.len() >= 2 => {
                    sort.skipped = args.integer()?.try_into().unwrap_or(0);
                    sort.count = args.integer()?.try_into().unwrap_or(usize::MAX);
                }
                "store" if !args.is("_ro") => sort.target = Some(args.next()?),
                "by" => sort.by = Some(args.next()?),
                "get" => sort.gets.push(args.next()?),
                _ => return Err(SYNTAX.into()),
            }
        }
        Ok(sort)
    }

    pub(super) fn has_patterns(&self) -> bool {
        self.by
            .iter()
            .chain(&self.gets)
            .any(|pattern| pattern.contains(&b'*'))
    }

    fn in_order(&self, draft: &mut Draft<'_>) -> Outcome<Vec<Bytes>> {
        let key = draft.any(self.name)?;
        demand(
            !matches!(key.shown(), Some(Kind::String | Kind::Hash | Kind::Stream)),
            WRONG_TYPE,
        )?;
        let (kind, all) = (key.kind, key.all()?.into_iter());
        let mut items = Vec::from_iter(all.map(|one| {
            if kind == Kind::List {
                one.value
            } else {
                one.name
            }
        }));
        if self.by.is_none_or(|by| by.contains(&b'*')) {
            let weighed = items
                .into_iter()
                .map(|item| Ok((self.weight(draft, &item)?, item)));
            let mut weighed = weighed.collect::<Outcome<Vec<_>>>()?;
            weighed.sort_unstable();
            items = weighed.into_iter().map(|(_, item)| item).collect();
        } else if kind == Kind::Set {
            items.sort_unstable();
        }
        if self.is_descending {
            items.reverse();
        }
        Ok(items)
    }

    fn weight(&self, draft: &mut Draft<'_>, item: &Bytes) -> Outcome<Weight> {
        let text = self
            .by
            .map_or(Ok(Some(item.clone())), |by| look_up(draft, by, item))?;
        if self.is_by_text {
            return Ok(Weight::Text(text));
        }
        let number = text
            .filter(|text| !text.is_empty())
            .map_or(Some(0.0), |text| numbers::float(text.trim_ascii_start()));
        Ok(Weight::Number(numbers::score_order(number.ok_or(
            "ERR One or more scores can't be converted into double",
        )?)))
    }
}

pub(super) fn sort(draft: &mut Draft<'_>, args: &mut Arguments<'_>) -> Outcome<Reply> {
    let (sort, mut found) = (Sort::read(args)?, Vec::new());
    for item in sort
        .in_order(draft)?
        .into_iter()
        .skip(sort.skipped)
        .take(sort.count)
    {
        for pattern in &sort.gets {
            found.push(look_up(draft, pattern, &item)?);
        }
        found.extend(sort.gets.is_empty().then_some(Some(item)));
    }
    let Some(target) = sort.target else {
        return Ok(Reply::array(found));
    };
    let elements = found.into_iter().map(|value| Element {
        name: Bytes::new(),
        value: value.unwrap_or_default(),
    });
    Ok(draft
        .replace(target, Kind::List, elements.collect())?
        .length()
        .into())
}

/// What `weight:*` or `user:*->age` names for an item. Rights were checked for the database, so other collections are refused.
fn look_up(draft: &mut Draft<'_>, pattern: &Bytes, item: &Bytes) -> Outcome<Option<Bytes>> {
    draft.effort.read(pattern.len() + item.len())?;
    let Some(star) = pattern.iter().position(|byte| *byte == b'*') else {
        return Ok((pattern == "#").then(|| item.clone()));
    };
    let rest = pattern.slice(star + 1..);
    let (end, kind, field) = match rest.windows(3).position(|part| part.starts_with(b"->")) {
        Some(arrow) => (arrow, Kind::Hash, rest.slice(arrow + 2..)),
        None => (rest.len(), Kind::String, Bytes::new()),
    };
    let name = Bytes::from([&pattern[..star], item, &rest[..end]].concat());
    demand(
        draft.is_in_database(&name),
        "ERR SORT patterns cannot access keys with a declared prefix; read those with MGET",
    )?;
    if names::key(&name).is_err() {
        return Ok(None);
    }
    let key = draft.any(&name)?;
    if key.kind == kind {
        key.get(&field)
    } else {
        Ok(None)
    }
}
