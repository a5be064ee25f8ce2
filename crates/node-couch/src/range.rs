//! Which rows of a list are asked for: of a view, of all documents, or of all databases.

use serde_json::Value as Json;

use atoll_store::engine::prefix_end;
use atoll_store::revisions::Span;

use super::collation::Collation;
use super::error::Error;
use super::params::Params;
use super::{Result, route};

pub(super) struct Range {
    start: End,
    end: End,
    includes_end: bool,
    /// In the order of the answer.
    pub(super) keys: Option<Vec<Json>>,
    pub(super) is_descending: bool,
    pub(super) skip: usize,
    pub(super) limit: usize,
}

struct End {
    key: Option<Json>,
    id: Option<String>,
}

impl End {
    /// `side` is `start` or `end`.
    fn of(params: &Params, side: &str) -> Result<End> {
        let names = ["key", "_key", "key_docid", "_key_doc_id"].map(|name| format!("{side}{name}"));
        Ok(End {
            key: params.json(params.last_of(&["key", &names[0], &names[1]]))?,
            id: (params.text(params.last_of(&[&names[2], &names[3]]))).map(str::to_owned),
        })
    }
}

impl Range {
    pub(super) fn of(params: &Params) -> Result<Range> {
        if params.text("partition").is_some() {
            return Err(route::no_partitions());
        }
        let (start, end) = (End::of(params, "start")?, End::of(params, "end")?);
        let is_descending = params.flag("descending", false)?;
        let keys = match params.json("keys")? {
            None | Some(Json::Null) => None,
            Some(Json::Array(_)) if start.key.is_some() || end.key.is_some() => {
                return Err(Error::bad_query(
                    "`keys` is incompatible with `key`, `start_key` and `end_key`",
                ));
            }
            Some(Json::Array(keys)) if is_descending => Some(keys.into_iter().rev().collect()),
            Some(Json::Array(keys)) => Some(keys),
            Some(_) => return Err(Error::bad_request("`keys` body member must be an array.")),
        };
        Ok(Range {
            start,
            end,
            includes_end: params.flag("inclusive_end", true)?,
            keys,
            is_descending,
            skip: params.number("skip")?.unwrap_or(0),
            limit: params.number("limit")?.unwrap_or(usize::MAX),
        })
    }

    /// Rejects a range of a view whose ends are reversed.
    pub(super) fn check_order(&self, collation: Collation) -> Result<()> {
        if let (Some(start), Some(end)) = (&self.start.key, &self.end.key) {
            let order = collation.compare(start, end);
            if order.is_ne() && order.is_lt() == self.is_descending {
                return Err(Error::bad_query(format!(
                    "No rows can match your key range, reverse your start_key and end_key or set descending={}",
                    !self.is_descending
                )));
            }
        }
        Ok(())
    }

    /// The stretches of a view: one, or one for each of `keys`. They are made on demand, because each repeats the document ids.
    pub(super) fn in_view(
        &self,
        collation: Collation,
    ) -> Box<dyn Iterator<Item = Span> + Send + '_> {
        let between = move |start: Option<&Json>, end: Option<&Json>| {
            let place = |key: &Json, id: Option<&str>| {
                let mut place = collation.bytes(key);
                id.inspect(|id| Collation::Raw.write_text(id, &mut place));
                place
            };
            self.span(
                start.map(|key| place(key, self.start.id.as_deref())),
                end.map(|key| place(key, self.end.id.as_deref())),
                |place| prefix_end(&place).unwrap_or_default(),
            )
        };
        match &self.keys {
            Some(keys) => Box::new(keys.iter().map(move |key| between(Some(key), Some(key)))),
            None => Box::new(std::iter::once(between(
                self.start.key.as_ref(),
                self.end.key.as_ref(),
            ))),
        }
    }

    /// The stretch of a list of names, where each is at its `place`.
    pub(super) fn in_names(&self, place: impl Fn(&str) -> Vec<u8>) -> Span {
        let place = |End { key, id }: &End| match key {
            None | Some(Json::Null) => id.as_deref().map(&place),
            Some(Json::Bool(_) | Json::Number(_)) => Some(Vec::new()),
            Some(Json::String(name)) => Some(place(name)),
            Some(Json::Array(_) | Json::Object(_)) => Some(vec![0xFF]),
        };
        self.span(place(&self.start), place(&self.end), |mut place| {
            place.push(0);
            place
        })
    }

    fn span(
        &self,
        start: Option<Vec<u8>>,
        end: Option<Vec<u8>>,
        behind: fn(Vec<u8>) -> Vec<u8>,
    ) -> Span {
        let mut span = Span {
            is_descending: self.is_descending,
            ..Span::default()
        };
        for (place, is_lower, is_included) in [
            (start, !self.is_descending, true),
            (end, self.is_descending, self.includes_end),
        ] {
            if let Some(place) = place {
                span.narrow(
                    if is_lower == is_included {
                        place
                    } else {
                        behind(place)
                    },
                    is_lower,
                );
            }
        }
        span
    }
}

/// All that is read before a stretch.
pub(super) fn before(span: &Span) -> Span {
    let (from, to) = match (&span.to, span.is_descending) {
        (_, false) => (Vec::new(), Some(span.from.clone())),
        (Some(to), true) => (to.clone(), None),
        (None, true) => (Vec::new(), Some(Vec::new())),
    };
    Span {
        from,
        to,
        is_descending: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contains(span: &Span, place: &[u8]) -> bool {
        *span.from <= *place && span.to.as_ref().is_none_or(|to| *place < **to)
    }

    /// Of the rows 1a, 2a, 2b, 2bb and 3a, in that order.
    fn rows(query: &str) -> Result<String> {
        let params = Params::of(&format!("/?{query}").parse().unwrap())?;
        let range = Range::of(&params)?;
        range.check_order(Collation::Unicode)?;
        let spans = Vec::from_iter(range.in_view(Collation::Unicode));
        let is_in = |row: &&str| {
            let mut place = Collation::Unicode.bytes(&row[..1].parse().unwrap());
            Collation::Raw.write_text(&row[1..], &mut place);
            spans.iter().any(|span| contains(span, &place))
        };
        Ok(Vec::from_iter("1a 2a 2b 2bb 3a".split(' ').filter(is_in)).join(" "))
    }

    #[test]
    fn a_range_has_the_rows_between_its_ends() {
        for (query, expected) in [
            ("", "1a 2a 2b 2bb 3a"),
            ("key=2", "2a 2b 2bb"),
            ("key=2&end_key=3", "2a 2b 2bb 3a"),
            ("end_key=3&key=2", "2a 2b 2bb"),
            ("endkey=2&inclusive_end=false", "1a"),
            ("start_key=2&start_key_doc_id=b", "2b 2bb 3a"),
            ("endkey=2&endkey_docid=b", "1a 2a 2b"),
            ("descending=true&startkey=2&startkey_docid=b", "1a 2a 2b"),
            (
                "descending=true&endkey=2&endkey_docid=b&inclusive_end=false",
                "2bb 3a",
            ),
            ("keys=[3,1]", "1a 3a"),
            ("startkey=null&endkey=[]", "1a 2a 2b 2bb 3a"),
        ] {
            assert_eq!(rows(query).unwrap(), expected, "{query}");
        }
    }

    #[test]
    fn a_range_that_means_nothing_is_refused() {
        for query in [
            "startkey=2&endkey=1",
            "startkey=1&endkey=2&descending=true",
            "keys=[1]&key=1",
            "keys=1",
            "key=x",
            "limit=-1",
            "descending=yes",
        ] {
            assert!(rows(query).is_err(), "{query}");
        }
    }
}
