//! The ledger: `GET /v1/conflicts`, `/v1/conflicts/{id}` and `/v1/inspect/conflicts`.

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream;
use http::StatusCode;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use atoll_api::http::{ConflictList, ConflictSearch, LedgerQuery, Reason};
use atoll_core::Timestamp;
use atoll_core::state::ConflictId;
use atoll_store::ledger::position;
use atoll_store::revisions::Span;

use super::changes::{SILENT_FOR, lines};
use super::head::Head;
use super::ledger_row::{readable, shown, without_values};
use super::query::invalid;
use super::{Answer, V1, inspect, reply, session};
use atoll_node_data::{ConflictFilter, KINDS, NewConflicts};
use atoll_node_http::bounds::ANSWER_BYTES_MAX;
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

/// Bounds the time of one page of a search. See [`ConflictFilter::effort_max`].
const SEARCH_EFFORT: usize = 120_000;

/// [`atoll_api::http::ConflictQuery`], and whether to follow.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ConflictQuery {
    pub(super) collection: Option<String>,
    pub(super) kind: Option<String>,
    pub(super) state: Option<String>,
    pub(super) since: Option<String>,
    pub(super) limit: Option<usize>,
    pub(super) follow: bool,
    pub(super) values: Option<bool>,
}

pub(crate) async fn list_conflicts(http: V1, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    let query: ConflictQuery = super::query::read(&parts.uri)?;
    let wanted = wanted(&query)?;
    session::reach(&http, &head).await?;
    let has_values = query.values.unwrap_or(true);
    if query.follow && !has_values {
        return Err(invalid(
            "a followed conflict stream always includes values; remove values=false",
        ));
    }
    if query.follow {
        return Ok(followed(
            http.clone(),
            http.data().follow_conflicts(wanted)?,
        ));
    }
    let (page, vector) = http
        .data()
        .conflicts(wanted, if has_values { shown } else { without_values })
        .await?;
    let list = ConflictList {
        conflicts: page.rows,
        next: page.next.map(|(detected, id)| cursor(detected, id)),
    };
    let mut response = page_response(&http, &list)?;
    reply::saw(&http, &mut response, &vector);
    Ok(response)
}

pub(crate) async fn search(http: V1, request: Request) -> Answer {
    let query: LedgerQuery = inspect::begin(&http, request).await?;
    if query.take.is_some()
        || query.delete.is_some()
        || query.ids.is_some()
        || query.field.is_some()
    {
        return Err(invalid(
            "take, delete, ids and field apply only to /v1/inspect/resolutions",
        ));
    }
    let has_text: bool = query.values == Some(true);
    let show = if has_text { readable } else { without_values };
    let filter = ConflictFilter {
        has_records: true,
        has_text,
        ..searched(&query)?
    };
    let (page, vector) = http.data().conflicts(filter, show).await?;
    let mut found = ConflictSearch::default();
    found.conflicts = page.rows;
    found.next = page.next.map(|(detected, id)| cursor(detected, id));
    found.restricted = inspect::is_restricted(&http, query.collection.as_deref())?;
    let mut response = page_response(&http, &found)?;
    reply::saw(&http, &mut response, &vector);
    Ok(response)
}

/// One row can hold 100 large values. The page's reservation bounds how many pages are serialized at once.
fn page_response(http: &V1, page: &impl Serialize) -> Answer {
    let work = http.data().work();
    work.run_here(|| reply::json_here(StatusCode::OK, page))
}

pub(super) fn searched(query: &LedgerQuery) -> Result<ConflictFilter, Refused> {
    let mut filter = wanted(&ConflictQuery {
        collection: query.collection.clone(),
        kind: query.kind.clone(),
        state: query.state.clone(),
        limit: query.limit,
        ..ConflictQuery::default()
    })?;
    filter.span.is_descending = match query.order.as_deref() {
        None | Some("newest") => true,
        Some("oldest") => false,
        Some(_) => return Err(invalid("order must be newest or oldest")),
    };
    for (time, is_lower) in [(&query.from, true), (&query.to, false)] {
        let Some(time) = time else { continue };
        let ms = super::query::time_ms(time)
            .ok_or_else(|| invalid("from and to must be times such as 2026-01-02T03:04:05Z"))?;
        filter.span.narrow(
            position(Timestamp::from_millis(ms), ConflictId(0)),
            is_lower,
        );
    }
    match query.since.as_deref().map(since).transpose()? {
        Some((detected, Some(id))) => filter.span.pass(&position(detected, id)),
        Some((from, None)) => filter.span.narrow(position(from, ConflictId(0)), true),
        None => {}
    }
    filter.key = query.key.clone().map(path::key_in_body).transpose()?;
    filter.search = query.search.as_deref().map(str::to_lowercase);
    filter.effort_max = SEARCH_EFFORT;
    Ok(filter)
}

pub(crate) async fn get_conflict(http: V1, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    super::query::none(&parts.uri)?;
    let id = id(path::conflict(parts.uri.path()))
        .ok_or_else(|| invalid("a conflict id must be 32 hexadecimal digits"))?;
    session::reach(&http, &head).await?;
    let (found, vector) = http.data().conflict(id).await?;
    let found = found.ok_or_else(|| {
        let detail = "conflict not found; it may have been removed from the conflict ledger";
        Refused::new(Reason::NotFound, detail)
    })?;
    let _memory = http.data().hold_loaded(found.bytes())?;
    let mut response = reply::json(StatusCode::OK, &shown(&http.node().catalog(), &found))?;
    reply::saw(&http, &mut response, &vector);
    Ok(response)
}

fn followed(http: V1, rows: NewConflicts) -> Response {
    let chunks = stream::try_unfold((http, rows), |(http, mut rows)| async move {
        let next = http
            .stopping()
            .run_until_cancelled(next_lines(&http, &mut rows))
            .await
            .transpose()
            .map_err(|refused| refused.0)?;
        Ok::<_, axum::BoxError>(next.flatten().map(|lines| (lines, (http, rows))))
    });
    lines(Body::from_stream(chunks), true)
}

/// An empty line when there was nothing for a while; `None` at the end.
async fn next_lines(http: &V1, rows: &mut NewConflicts) -> Result<Option<Bytes>, Refused> {
    let (until, mut text) = (Instant::now() + SILENT_FOR, Vec::new());
    while text.is_empty() {
        match tokio::time::timeout_at(until, rows.wait()).await {
            Ok(true) => {}
            Ok(false) => return Ok(None),
            Err(_) if http.data().is_detached() => {
                return Err(atoll_node_data::DataError::Lagging.into());
            }
            Err(_) => text.push(b'\n'),
        }
        for row in rows.read(shown).await? {
            // Values keep their white space, and a line break can only be that.
            let line = serde_json::to_vec(&row).unwrap_or_default();
            text.extend(
                line.into_iter()
                    .filter(|byte| !b"\r\n".contains(byte))
                    .chain(*b"\n"),
            );
        }
    }
    Ok(Some(text.into()))
}

pub(super) fn wanted(query: &ConflictQuery) -> Result<ConflictFilter, Refused> {
    let collection = query.collection.as_deref().map(path::collection_name);
    let is_open = match query.state.as_deref() {
        None => None,
        Some("open") => Some(true),
        Some("resolved") => Some(false),
        Some(_) => return Err(invalid("state must be open or resolved")),
    };
    if let Some(kind) = &query.kind
        && !KINDS.contains(&kind.as_str())
    {
        return Err(invalid(format!("kind must be one of {}", KINDS.join(", "))));
    }
    let since = query.since.as_deref().map(since).transpose()?;
    let mut span = Span::default();
    match since.unwrap_or_default() {
        (detected, Some(id)) => span.pass(&position(detected, id)),
        (from, None) => span.from = position(from, ConflictId(0)),
    }
    Ok(ConflictFilter {
        collection: collection.transpose()?,
        kind: query.kind.clone(),
        is_open,
        has_records: false,
        span,
        key: None,
        search: None,
        effort_max: usize::MAX,
        limit: super::query::limit(query.limit)?,
        bytes_max: ANSWER_BYTES_MAX / 2, // as of a page of keys
        has_text: false,
    })
}

/// Where a page ended: the row's place in the order, the same in every region.
pub(super) fn cursor(detected: Timestamp, id: ConflictId) -> String {
    format!("{:016x}-{:032x}", detected.0, id.0)
}

/// A page's end, or a time.
fn since(text: &str) -> Result<(Timestamp, Option<ConflictId>), Refused> {
    if let Some(ms) = super::query::time_ms(text) {
        return Ok((Timestamp::from_millis(ms + 1), None));
    }
    let cursor = text.split_once('-').and_then(|(detected, row)| {
        let detected = u64::from_str_radix(detected, 16)
            .ok()
            .filter(|_| detected.len() == 16)?;
        Some((Timestamp(detected), Some(id(row)?)))
    });
    cursor.ok_or_else(|| {
        invalid("since must be the `next` value of a previous response, or a time such as 2026-01-02T03:04:05Z")
    })
}

pub(super) fn id(text: &str) -> Option<ConflictId> {
    let is_plain = text.len() == 32 && text.bytes().all(|b| b.is_ascii_hexdigit());
    u128::from_str_radix(text, 16)
        .ok()
        .filter(|_| is_plain)
        .map(ConflictId)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    #[test]
    fn a_page_goes_on_where_the_last_one_ended() {
        let (detected, row) = (Timestamp(77), ConflictId(u128::MAX - 1));
        assert_eq!(
            since(&cursor(detected, row)).unwrap(),
            (detected, Some(row))
        );
        let after = Timestamp::from_millis(1001);
        assert_eq!(since("1970-01-01T00:00:01Z").unwrap(), (after, None));
        for bad in ["", "now", "77-1", "-", "000000000000004d-+1"] {
            assert!(since(bad).is_err(), "{bad}");
        }
    }
}
