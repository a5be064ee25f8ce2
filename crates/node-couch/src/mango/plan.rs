//! Chooses the index of a query by CouchDB's rules, so that documents come in the same order.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use axum::body::Body;
use axum::response::Response;
use serde_json::{Value as Json, json};

use atoll_core::scalar::Scalar;
use atoll_store::engine::prefix_end;
use atoll_store::revisions::Span;

use super::indexes::{self, Listed};
use super::query::{NIL, Query};
use super::{Path, Selector};
use crate::call::Call;
use crate::collation::Collation;
use crate::error::Error;
use crate::{Result, out};

/// The store sorts longer ids and values by a hash.
const STORED_BYTES_MAX: usize = 255;

pub(super) struct Plan {
    /// `None`: all documents, by id.
    pub(super) index: Option<Listed>,
    /// The number of a declared field, if the store's own index of it is enough.
    pub(super) stored: Option<u8>,
    pub(super) span: Span,
    /// Whether documents come in the order that is asked for.
    pub(super) is_sorted: bool,
    pub(super) warnings: Vec<String>,
}

impl Plan {
    pub(super) async fn of(call: &Call, query: &Query) -> Result<Plan> {
        let Query {
            selector,
            sort,
            use_index,
            ..
        } = query;
        let is_named = |index: &Listed| {
            let own = index
                .definition
                .design
                .iter()
                .chain([&index.definition.name]);
            !use_index.is_empty() && use_index.iter().zip(own).all(|(a, b)| a == b)
        };
        let (mut usable, _memory) = indexes::all(call).await?;
        let sorted_by = BTreeSet::from_iter(sort.paths.iter().map(|path| path.0.as_slice()));
        let rank = |index: &Listed| {
            let bounded = index
                .paths
                .iter()
                .take_while(|path| !selector.bounds(path).is_empty());
            (
                !is_named(index),
                Reverse(bounded.count()),
                index.paths.len(),
                index.field.is_some(),
            )
        };
        // Each field of each index is compared with each condition.
        let fields: usize = usable.iter().map(|index| index.paths.len()).sum();
        let index = call
            .database
            .data
            .work()
            .run_sized(fields * selector.paths().len(), || {
                usable.retain(|index| {
                    (index.filter().is_none() || is_named(index))
                        && is_usable(index, query, &sorted_by)
                });
                usable.into_iter().min_by_key(rank)
            });
        let mut warnings = Vec::from_iter(match &use_index[..] {
            _ if index.as_ref().is_some_and(is_named) => None,
            [] => None,
            [design] => Some(format!(
                "{design} was not used because it does not contain a valid index for this query."
            )),
            names => Some(format!(
                "{} was not used because it is not a valid index for this query.",
                names.join(", ")
            )),
        });
        if index.is_none() {
            warnings
                .push("No matching index found, create an index to optimize query time.".into());
        }
        if let Some(warning) = warnings.first().filter(|_| !query.allows_fallback) {
            return Err(Error::new(400, "invalid_index", warning));
        }
        let stored = index.as_ref().and_then(|index| {
            Some((
                index.field?,
                stored_span(selector.constant(&index.paths[0])?)?,
            ))
        });
        let is_sorted = index.is_some() || sorts(&[Path::id()], query);
        let span = match (&stored, &index) {
            (Some((_, span)), _) => span.clone(),
            (_, Some(index)) => index_span(selector, &index.paths),
            _ => id_span(selector),
        };
        Ok(Plan {
            stored: stored.map(|(field, _)| field),
            index,
            span: Span {
                is_descending: sort.is_descending,
                ..span
            },
            is_sorted,
            warnings,
        })
    }
}

/// An index lacks the documents that lack one of its fields.
fn is_usable(index: &Listed, query: &Query, sorted_by: &BTreeSet<&[String]>) -> bool {
    let selector = &query.selector;
    let is_there = |path: &Path| {
        sorted_by.contains(path.0.as_slice())
            || selector.requires(path)
            || path.is_id()
            || path.0 == ["_rev"]
    };
    // Nobody has asked for that of a declared field, so it must be of some use.
    let helps = |path: &Path| {
        selector.constant(&Path::id()).is_none()
            && (sorted_by.contains(path.0.as_slice()) || !selector.bounds(path).is_empty())
    };
    index.paths.iter().all(is_there)
        && sorts(&index.paths, query)
        && (index.field.is_none() || helps(&index.paths[0]))
}

/// Fields with one value may come before those that are sorted by.
fn sorts(columns: &[Path], query: &Query) -> bool {
    let constants = columns
        .iter()
        .take_while(|path| query.selector.constant(path).is_some());
    (0..=constants.count()).any(|skipped| columns[skipped..].starts_with(&query.sort.paths))
}

/// The fields with one value, and the bounds of the next.
fn index_span(selector: &Selector, columns: &[Path]) -> Span {
    let constants = Vec::from_iter(columns.iter().map_while(|path| selector.constant(path)));
    let mut span = Span::of_prefix(&Collation::Unicode.prefix(constants.iter().copied()));
    // Ids compare in another order than an index has them.
    let next = columns.get(constants.len()).filter(|path| !path.is_id());
    for bound in next.into_iter().flat_map(|path| selector.bounds(path)) {
        let place = Collation::Unicode.prefix(constants.iter().copied().chain([&bound.argument]));
        narrow(
            &mut span,
            &bound.operator,
            prefix_end(&place).unwrap_or_default(),
            place,
        );
    }
    span
}

fn id_span(selector: &Selector) -> Span {
    let mut span = Span::default();
    for bound in selector.bounds(&Path::id()) {
        if let Some(id) = bound
            .argument
            .as_str()
            .filter(|id| id.len() <= STORED_BYTES_MAX)
        {
            narrow(
                &mut span,
                &bound.operator,
                [id.as_bytes(), &[0]].concat(),
                id.into(),
            );
        }
    }
    span
}

/// What equals the operator's argument begins at `place`, and ends before `behind`.
fn narrow(span: &mut Span, operator: &str, behind: Vec<u8>, place: Vec<u8>) {
    match operator {
        "$gte" => span.narrow(place, true),
        "$gt" => span.narrow(behind, true),
        "$lte" => span.narrow(behind, false),
        "$lt" => span.narrow(place, false),
        _ => {
            span.narrow(place, true);
            span.narrow(behind, false);
        }
    }
}

/// The store's index has strings by code point, so it serves for one value only.
fn stored_span(value: &Json) -> Option<Span> {
    let is_short = value
        .as_str()
        .is_none_or(|text| text.len() <= STORED_BYTES_MAX);
    let scalar = Scalar::new(value.clone()).filter(|_| is_short)?;
    Some(Span::of_prefix(scalar.as_bytes()))
}

pub(crate) async fn explain(call: Call, body: Body) -> Result<Response> {
    let query = Query::read(&call, body).await?;
    let plan = Plan::of(&call, &query).await?;
    let Query {
        selector,
        skip,
        limit,
        ..
    } = &query;
    let fields = match &query.fields[..] {
        [] => json!("all_fields"),
        paths => paths.iter().map(Path::to_string).collect(),
    };
    let use_index = Json::from_iter(
        query
            .use_index
            .iter()
            .map(|name| name.trim_start_matches("_design/")),
    );
    let options = json!({
        "use_index": use_index, "bookmark": NIL, "limit": limit, "skip": skip, "sort": query.sort.directions(), "fields": fields,
        "partition": "", "r": [49], "conflicts": query.extras.conflicts, "stale": false, "update": !query.may_be_stale, "stable": false,
        "execution_stats": query.tells_stats,
    });
    let explained = json!({
        "dbname": call.database.name.as_str(), "index": indexes::describe(plan.index.as_ref()), "partitioned": false,
        "selector": selector.to_json(), "opts": options, "limit": limit, "skip": skip, "fields": fields,
        "mrargs": {"include_docs": true, "view_type": "map", "reduce": false, "direction": if plan.span.is_descending { "rev" } else { "fwd" }},
    });
    Ok(out::json(200, &explained))
}
