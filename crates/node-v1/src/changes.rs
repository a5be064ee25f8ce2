//! `GET /v1/changes`: every change in order of arrival, as lines of JSON or as server-sent events.

use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream;
use http::header::CONTENT_TYPE;
use http::{HeaderName, HeaderValue};

use atoll_api::http::{ChangeLine, media_type};
use atoll_core::token::{self, TokenKind};

use super::change_values::Values;
use super::head::Head;
use super::{Answer, V1, session};
use atoll_node_data::{Change, ChangeFilter, Changes, Cursor, More};
use atoll_node_http::problem::Refused;
use atoll_node_http::{event_source, path};

/// A follower that there is nothing for gets an empty line this often: each side learns that the other one is gone.
pub(super) const SILENT_FOR: Duration = Duration::from_secs(20);

/// Whether proxies collect an answer before they pass it on.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

/// Where the changes of an answer begin.
const CURSOR: HeaderName = HeaderName::from_static("atoll-cursor");
const NOW: &str = "now";

#[derive(Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Query {
    since: Option<String>,
    collection: Option<String>,
    prefix: String,
    limit: Option<usize>,
    follow: bool,
    values: bool,
}

/// Changes on their way into an answer.
struct Sending {
    changes: Changes,
    values: Option<Values>,
    are_events: bool,
}

pub(crate) async fn changes(http: V1, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    let mut query: Query = super::query::read(&parts.uri)?;
    let are_events = event_source::is_preferred(&parts.headers);
    if are_events {
        query.follow = true;
        let last = parts.headers.get("last-event-id");
        let last = last.map(|id| String::from_utf8_lossy(id.as_bytes()).into_owned());
        query.since = last.or(query.since);
    }
    let mut filter = filter(&http, &query)?;
    session::reach(&http, &head).await?;
    if query.since.as_deref() == Some(NOW) {
        filter.cursor = Cursor::after((*http.node().vector()).clone());
    }
    let cursor = filter.cursor.write(http.node().identity().store);
    let follow = query.follow.then(|| http.stopping().clone());
    let mut sending = Sending {
        changes: http.data().changes(filter, follow, line)?,
        values: query.values.then(|| Values::new(http.data().clone())),
        are_events,
    };
    // The first chunk decides whether there is an answer at all.
    let first = match (are_events, query.follow) {
        // A browser that connects again before the first change goes on here.
        (true, _) => format!("id: {cursor}\n\n").into(),
        (false, true) => Bytes::new(),
        (false, false) => sending.next().await?.unwrap_or_default(),
    };
    let mut response = lines(body(first, sending), query.follow);
    let headers = response.headers_mut();
    headers.extend(HeaderValue::try_from(cursor).map(|cursor| (CURSOR, cursor)));
    if are_events {
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static(event_source::MEDIA_TYPE),
        );
    }
    Ok(response)
}

/// An answer of one JSON object a line.
pub(super) fn lines(body: Body, follows: bool) -> Response {
    let mut response = Response::new(body);
    let media = HeaderValue::from_static(media_type::NDJSON);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, media);
    if follows {
        // nginx would keep lines back until it has a few kilobytes of them.
        headers.insert(BUFFERING, HeaderValue::from_static("no"));
    }
    response
}

fn filter(http: &V1, query: &Query) -> Result<ChangeFilter, Refused> {
    let store = http.node().identity().store;
    let cursor = match query.since.as_deref() {
        None | Some(NOW) => Cursor::default(),
        Some(text) => match token::read(TokenKind::Session, store, text) {
            Ok(session) => Cursor::after(session),
            Err(_) => Cursor::read(store, text)?,
        },
    };
    let collection = match &query.collection {
        Some(name) => {
            let name = path::collection_name(name)?;
            http.data().check_collection(&name)?;
            Some(name)
        }
        None => None,
    };
    let limit = match query.limit {
        // To the end of the log: it is read and sent in pieces.
        None => usize::MAX,
        given => super::query::limit(given)?,
    };
    Ok(ChangeFilter {
        cursor,
        collection,
        prefix: query.prefix.clone(),
        limit,
    })
}

fn line(change: &Change<'_>, out: &mut Vec<u8>) {
    let Change {
        store,
        catalog,
        collection,
        key,
        dot,
        time,
        cursor,
        deletes_key,
    } = change;
    let line = ChangeLine {
        cursor: cursor.write(*store),
        collection: collection.to_string(),
        key: (*key).to_owned(),
        dot: dot.to_string(),
        region: catalog.regions.shown(dot.replica),
        time: time.to_string(),
        deleted: *deletes_key,
    };
    serde_json::to_writer(&mut *out, &line).expect("a Vec grows, and a line is text");
    out.push(b'\n');
}

impl Sending {
    /// The next piece of the answer; `None` at the end.
    async fn next(&mut self) -> Result<Option<Bytes>, Refused> {
        let lines = loop {
            if let Some(values) = &mut self.values
                && let Some(lines) = values.next().await?
            {
                break lines;
            }
            match (self.changes.next(SILENT_FOR).await?, &mut self.values) {
                (More::Changes(lines), Some(values)) => values.add(&lines),
                (More::Changes(lines), None) => break lines,
                (More::Silence, _) => return Ok(Some(Bytes::from_static(b"\n"))),
                (More::End, _) => return Ok(None),
            }
        };
        Ok(Some(if self.are_events {
            events(&lines)
        } else {
            lines
        }))
    }
}

/// Each line as an event, whose id is its cursor.
fn events(lines: &[u8]) -> Bytes {
    let mut events = Vec::new();
    for line in lines.split_inclusive(|byte| *byte == b'\n') {
        // A line begins `{"cursor":"…"`, and a cursor has nothing that JSON escapes.
        let cursor = line.split(|byte| *byte == b'"').nth(3).unwrap_or_default();
        for part in [b"id: ".as_slice(), cursor, b"\ndata: ", line, b"\n"] {
            events.extend_from_slice(part);
        }
    }
    events.into()
}

fn body(first: Bytes, sending: Sending) -> Body {
    let rest = stream::unfold(Some(sending), |sending| async {
        let mut sending = sending?;
        match sending.next().await {
            Ok(Some(lines)) => Some((Ok(lines), Some(sending))),
            Ok(None) => None,
            // The status is sent already: breaking off is all that is left to say so.
            Err(refused) => Some((Err(refused.0), None)),
        }
    });
    let first = stream::iter((!first.is_empty()).then_some(Ok(first)));
    Body::from_stream(futures_util::StreamExt::chain(first, rest))
}
